//! Makes objects of the documents of creates, replaces, patches and applies (apiserver
//! `registry/generic/registry/store.go`).

use std::sync::Arc;

use clustersim_base::{Revision, Time};
use clustersim_objects::meta::{CORRECTIONS, MANAGED_FIELDS};
use clustersim_objects::print::look::Look;
use clustersim_objects::validation::{Flaw, Violation};
use clustersim_objects::{Kind, Object, Stored};
use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::api::{Part, Reason, Verb};
use clustersim_protocol::wire::submission::{Change, Submission};
use serde_json::Value;

use super::managed::{self, Writer};
use super::paths::{part, put, take};
use super::{Pending, errors, exact, form, kinds, rules, values, versions, view};
use crate::admission::Specs;
use crate::write::{self, Outcome};

/// The fields of the metadata that only the server sets.
const OF_SERVER: [&str; 6] =
    ["uid", "creationTimestamp", "deletionTimestamp", "deletionGracePeriodSeconds", "generation", "resourceVersion"];

impl Pending {
    fn writer(&self, now: Time) -> Writer<'_> {
        Writer { resource: &self.resource, part: self.part, manager: &self.manager, now }
    }

    /// The create that a replace or an apply becomes if its object is absent. `None` if it fails
    /// with 404.
    pub fn creation_by(&mut self, now: Time, submission: &Submission) -> Result<Option<Verb>, ApiError> {
        let (mut document, is_applied) = match &submission.change {
            _ if self.part != Part::Main => return Ok(None),
            Change::Replace(document) if kinds::is_created_by_replace(&self.resource) => (document.clone(), false),
            Change::Apply { config, force } => {
                let mut document = self.writer(now).apply(None, config, *force)?;
                self.read_patched(&submission.key, &mut document)?;
                (document, true)
            }
            _ => return Ok(None),
        };
        if let Some(uid) = document["metadata"]["uid"].as_str().filter(|uid| !uid.is_empty()) {
            let why =
                format!("uid mismatch: the provided object specified UID {uid}, and no existing object was found");
            return Err(write::conflict(&submission.key, &why));
        }
        take(part(&mut document, "metadata"), "resourceVersion");
        self.creation(now, document, is_applied).map(Some)
    }

    /// `document` has been read. An applied one has its `managedFields` already.
    pub(super) fn creation(&mut self, now: Time, document: Value, is_applied: bool) -> Result<Verb, ApiError> {
        if !self.is_dry_run && !matches!(document.text("metadata.resourceVersion"), "" | "0") {
            let why = "resourceVersion should not be set on objects to be created";
            return Err(ApiError::new(Reason::InternalError, why));
        }
        let mut document = self.stored_form(document, &Value::Null);
        let metadata = part(&mut document, "metadata");
        let managers = take(metadata, MANAGED_FIELDS);
        let generation = metadata["generation"].as_u64().filter(|_| kinds::keeps_generation(&self.resource));
        OF_SERVER.iter().for_each(|field| drop(take(metadata, field)));
        put(metadata, "generation", generation.into());
        kinds::prepare_creation(&self.resource, &mut document);
        self.admit_custom(&mut document, None)?;
        let mut found = Vec::new();
        rules::check(&self.resource, &document, None, &mut found);
        let mut object = self.object(document.clone(), None, &mut found)?;
        self.violations = found;
        let held = view::completed(&self.resource, object.to_json());
        let held = self.keep_exact(&mut object, &document, held);
        self.keep_managers(now, &mut object, managers, (!is_applied).then_some((None, held)));
        self.set_storage_version(&mut object);
        Ok(super::create(object))
    }

    /// Applies a replace, a patch or an apply to a version of its object.
    pub(super) fn change(
        &mut self,
        specs: &mut Specs,
        now: Time,
        submission: &Submission,
        current: &Stored,
    ) -> Result<Outcome, ApiError> {
        let mut shown = view::whole(&self.resource, &current.object, current.revision);
        self.resource.custom.iter().for_each(|custom| custom.view(&mut shown));
        let converted = versions::differs(&self.resource).then(|| view::in_version(&self.resource, shown.clone()));
        let live = converted.as_ref().unwrap_or(&shown);
        if self.part == Part::Scale {
            return self.change_scale(specs, now, submission, current, live);
        }
        let (document, is_applied) = self.changed(now, submission, current, live)?;
        let mut document = self.stored_form(document, &shown);
        let managers = take(part(&mut document, "metadata"), MANAGED_FIELDS);
        let mut found = keep_server_fields(&mut document, &shown);
        kinds::prepare_update(&self.resource, self.part, &mut document, &shown);
        self.admit_custom(&mut document, Some(&shown))?;
        let mut object = self.updated(&document, &shown, current, &mut found)?;
        let held = view::completed(&self.resource, object.as_served(current.revision));
        let held = self.keep_exact(&mut object, &document, held);
        self.keep_managers(now, &mut object, managers, (!is_applied).then_some((Some(live), held)));
        self.set_storage_version(&mut object);
        let outcome = store(specs, now, self.part, object, current);
        let outcome = self.with_violations(current.key.name(), outcome, &found);
        let outcome = outcome.map_err(|error| kinds::repeat_causes(&self.resource, error));
        let outcome = self.with_problems(current.key.name(), outcome)?;
        Ok(match outcome {
            Outcome::Put(mut new) => {
                let changed = Arc::make_mut(&mut new);
                kinds::finish_update(&self.resource, &current.object, changed, &shown, &document);
                managed::keep_times(&current.object, changed);
                if new == current.object { Outcome::Unchanged } else { Outcome::Put(new) }
            }
            other => other,
        })
    }

    /// The document that the request makes of `live`, and whether it has its `managedFields`.
    fn changed(
        &mut self,
        now: Time,
        submission: &Submission,
        current: &Stored,
        live: &Value,
    ) -> Result<(Value, bool), ApiError> {
        let key = &submission.key;
        let (mut document, is_applied) = match &submission.change {
            Change::Replace(document) => {
                write::same_uid(key, current.object.meta(), &document.text("metadata.uid").into())?;
                self.check_version(document, current, self.part != Part::Scale)?;
                return Ok((document.clone(), false));
            }
            Change::Patch(patch) => {
                let mut document = live.clone();
                self.writer(now).patch(&mut document, patch)?;
                (document, false)
            }
            Change::Apply { config, force } => (self.writer(now).apply(Some(live), config, *force)?, true),
            Change::Create(_) | Change::Delete(_) | Change::Bind(_) | Change::Evict(_) => {
                unreachable!("these submissions have become typed verbs")
            }
        };
        self.read_patched(key, &mut document)?;
        self.check_version(&document, current, false)?;
        Ok((document, is_applied))
    }

    /// Checks the precondition `metadata.resourceVersion`, which a replace of some kinds must have.
    fn check_version(&self, document: &Value, current: &Stored, is_replace: bool) -> Result<(), ApiError> {
        let (sent, resource, path) =
            (document.text("metadata.resourceVersion"), &self.resource, "metadata.resourceVersion");
        match if sent.is_empty() { Ok(0) } else { sent.parse() } {
            Ok(0) if is_replace && kinds::needs_version(resource) => {
                let causes = errors::causes(&[Violation::invalid(path, 0, "must be specified for an update")]);
                Err(errors::invalid(resource.group(), &resource.plural, current.key.name(), causes))
            }
            Ok(sent) if sent == 0 || Revision(sent) == current.revision => Ok(()),
            Ok(_) => Err(write::modified(&current.key)),
            Err(_) => {
                let why = format!("strconv.ParseUint: parsing {}: invalid syntax", Value::from(sent));
                Err(ApiError::new(Reason::InternalError, why))
            }
        }
    }

    fn change_scale(
        &mut self,
        specs: &mut Specs,
        now: Time,
        submission: &Submission,
        current: &Stored,
        parent: &Value,
    ) -> Result<Outcome, ApiError> {
        let mut live = view::scale_view(&self.resource, current);
        self.writer(now).lend_to_scale(parent, &mut live);
        let (mut scale, is_applied) = self.changed(now, submission, current, &live)?;
        write::same_uid(&current.key, current.object.meta(), &scale.text("metadata.uid").into())?;
        let sent = scale.int("spec.replicas");
        let custom = self.scaled_custom(parent, current, sent).transpose()?;
        let Ok(replicas) = u64::try_from(sent) else {
            let causes = errors::causes(&[Violation::invalid("spec.replicas", sent, values::NOT_NEGATIVE)]);
            return Err(errors::invalid("autoscaling", "Scale", current.key.name(), causes));
        };
        if !is_applied {
            put(part(&mut scale, "spec"), "replicas", Some(replicas).filter(|count| *count > 0).into());
            self.writer(now).update(Some(&live), &mut scale);
        }
        let mut parent = parent.clone();
        self.writer(now).take_from_scale(&mut parent, &scale);
        let is_custom = custom.is_some();
        let mut object = custom.unwrap_or_else(|| Object::clone(&current.object));
        if !is_custom && !object.scale(replicas) {
            return Err(write::no_part(&current.key, "scale"));
        }
        set(&mut object, MANAGED_FIELDS, take(part(&mut parent, "metadata"), MANAGED_FIELDS));
        managed::keep_times(&current.object, &mut object);
        // `store` would undo the new generation of a custom object.
        if is_custom {
            return Ok(if object == *current.object { Outcome::Unchanged } else { Outcome::Put(Arc::new(object)) });
        }
        store(specs, now, Part::Main, object, current)
    }

    /// A document of the request's version in the stored version, in its normal form and with the
    /// defaults of `defaults`.
    fn stored_form(&self, mut document: Value, live: &Value) -> Value {
        if versions::differs(&self.resource) {
            self.resource.schema().inspect(|schema| form::normalize(schema, &mut document));
            versions::to_stored(&self.resource, &mut document, live);
        }
        take(part(&mut document, "metadata"), "selfLink");
        view::completed(&self.resource, document)
    }

    /// The object for the new document of an existing one. Adds the violations that `shown`, the
    /// old document, did not have.
    fn updated(
        &self,
        document: &Value,
        shown: &Value,
        current: &Stored,
        found: &mut Vec<Violation>,
    ) -> Result<Object, ApiError> {
        let old = &*current.object;
        let is_modelled = old.kind().number().is_some();
        let mut stored = if is_modelled { exact::unfill(document, shown, &old.to_json()) } else { document.clone() };
        take(part(&mut stored, "metadata"), CORRECTIONS);
        let mut new = Vec::new();
        let object = self.object(stored, Some(old), &mut new)?;
        rules::check(&self.resource, document, Some(shown), &mut new);
        if !new.is_empty() {
            // The objects of a scenario have not passed these checks.
            let mut before = Vec::new();
            rules::check(&self.resource, shown, Some(shown), &mut before);
            values::repair(&self.resource, &mut shown.clone(), &mut before);
            found.extend(new.into_iter().filter(|violation| !before.contains(violation)));
        }
        Ok(object)
    }

    /// The object for a document of the stored version, with its defaults. Invalid values that the
    /// object cannot hold are added to `found` and replaced, so that its validation can go on.
    fn object(
        &self,
        mut document: Value,
        old: Option<&Object>,
        found: &mut Vec<Violation>,
    ) -> Result<Object, ApiError> {
        let (kind, name) = (self.resource.kind, document.text("metadata.name").to_owned());
        values::repair(&self.resource, &mut document, found);
        exact::simplify(kind, &mut document);
        let mut object = Object::from_json_as(kind, document).map_err(|why| {
            if found.is_empty() {
                found.push(Violation::new(Flaw::Invalid, "spec", why));
            }
            self.invalid(&name, found)
        })?;
        object.set_defaults();
        if object.pod_spec() != old.and_then(Object::pod_spec) {
            if let Object::Pod(pod) = &mut object {
                pod.spec.update(|spec| spec.set_defaults(true));
            } else if let Some(template) = object.template_mut() {
                template.spec.update(|spec| spec.set_defaults(false));
            }
        }
        Ok(object)
    }

    /// Stores the corrections for what `held`, the JSON of the object, lacks of its document.
    /// Returns the corrected JSON.
    fn keep_exact(&self, object: &mut Object, document: &Value, mut held: Value) -> Value {
        let corrections = exact::corrections(self.resource.kind, document, &held);
        exact::correct(&mut held, &corrections);
        set(object, CORRECTIONS, corrections.into());
        held
    }

    /// Stores `managedFields`. Except for an apply, `update` has the live and the new document,
    /// from which they follow.
    fn keep_managers(
        &self,
        now: Time,
        object: &mut Object,
        mut managers: Value,
        update: Option<(Option<&Value>, Value)>,
    ) {
        if let Some((live, new)) = update {
            let mut new = view::in_version(&self.resource, new);
            put(part(&mut new, "metadata"), MANAGED_FIELDS, managers);
            self.writer(now).update(live, &mut new);
            managers = take(part(&mut new, "metadata"), MANAGED_FIELDS);
        }
        set(object, MANAGED_FIELDS, managers);
    }

    fn invalid(&self, name: &str, violations: &[Violation]) -> ApiError {
        errors::invalid(self.resource.kind.group(), &self.resource.kind_name, name, errors::causes(violations))
    }

    /// Adds the violations of a document to the result of its object's validation.
    pub(super) fn with_violations<T>(
        &self,
        name: &str,
        result: Result<T, ApiError>,
        violations: &[Violation],
    ) -> Result<T, ApiError> {
        match result {
            Err(ApiError { reason: Reason::Invalid, details: Some(mut details), .. }) => {
                // The simulator's kinds take an empty selector for a missing one.
                if violations.iter().any(|violation| violation.path == "spec.selector") {
                    let fields = ["spec.selector", "spec.template.metadata.labels"];
                    details.causes.retain(|cause| !fields.contains(&cause.field.as_str()));
                }
                details.causes.extend(errors::causes(violations));
                // Upstream reports a changed selector of a StatefulSet only as a change of the
                // spec.
                if self.resource.kind == Kind::StatefulSet && details.causes.iter().any(|cause| cause.field == "spec") {
                    details.causes.retain(|cause| cause.field != "spec.selector");
                }
                values::as_upstream(&mut details.causes);
                Err(errors::invalid(
                    self.resource.kind.group(),
                    &self.resource.kind_name,
                    &details.name,
                    details.causes,
                ))
            }
            Ok(_) if !violations.is_empty() => {
                let mut causes = errors::causes(violations);
                values::as_upstream(&mut causes);
                Err(errors::invalid(self.resource.kind.group(), &self.resource.kind_name, name, causes))
            }
            other => other,
        }
    }
}

/// Sets a list in the metadata, or removes an empty one.
fn set(object: &mut Object, field: &str, list: Value) {
    let rest = &mut object.meta_mut().rest;
    if list.list("").is_empty() { rest.remove(field) } else { rest.insert(field, list) }
}

/// Restores the metadata that only the server sets. Returns the changes that are errors.
fn keep_server_fields(document: &mut Value, shown: &Value) -> Vec<Violation> {
    let mut found = Vec::new();
    let metadata = part(document, "metadata");
    for field in OF_SERVER {
        let (sent, kept) = (take(metadata, field), &shown["metadata"][field]);
        let is_refused = match field {
            "uid" | "deletionGracePeriodSeconds" => sent != *kept,
            "deletionTimestamp" => kept.is_null(),
            _ => false,
        };
        if is_refused && !sent.is_null() {
            found.push(Violation::invalid(format!("metadata.{field}"), sent, "field is immutable"));
        }
        put(metadata, field, kept.clone());
    }
    found
}

/// The effect of the new version of an object. Unlike the write of a simulated client, a write of
/// the status also changes the metadata.
fn store(specs: &mut Specs, now: Time, part: Part, object: Object, current: &Stored) -> Result<Outcome, ApiError> {
    if part == Part::Status {
        return write::replace_status(current, object);
    }
    write::mutate(specs, now, &Verb::Update { object: Arc::new(object), part, revision: None }, current)
}
