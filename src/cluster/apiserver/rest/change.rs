//! Makes objects of the documents of creates, replaces, patches and applies (apiserver
//! `registry/generic/registry/store.go`).

use std::sync::Arc;

use clustersim_base::{Revision, Time};
use clustersim_fields::apply::Versions;
use clustersim_objects::intake::paths::{part, put, take};
use clustersim_objects::intake::{Intake, complete};
use clustersim_objects::meta::{CORRECTIONS, MANAGED_FIELDS};
use clustersim_objects::print::look::Look;
use clustersim_objects::validation::{NOT_NEGATIVE, Violation};
use clustersim_objects::{Edition, Object, Stored};
use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::api::{Part, Reason, Verb};
use clustersim_protocol::wire::submission::{Change, Submission};
use serde_json::Value;

use super::managed::{self, Writer};
use super::{SubmittedWrite, errors, exact, pod_parts, storage, view};
use crate::admission::Specs;
use crate::write::{self, Outcome};

impl SubmittedWrite {
    fn writer(&self, now: Time) -> Writer<'_> {
        let conversions = self.conversions.as_ref().filter(|_| self.edition >= Edition::Fourth);
        let versions = conversions.map(|conversions| conversions as &dyn Versions);
        Writer { resource: &self.resource, part: self.part, manager: &self.manager, now, versions }
    }

    /// The create that a replace or an apply becomes if its object is absent. `None` if it fails
    /// with 404.
    pub fn creation_by(&mut self, now: Time, submission: &Submission) -> Result<Option<Verb>, ApiError> {
        let (mut document, is_applied) = match &submission.change {
            _ if self.part != Part::Main => return Ok(None),
            Change::Replace(document) if self.resource.storage.is_created_by_replace => (document.clone(), false),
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
    pub(super) fn creation(&mut self, now: Time, mut document: Value, is_applied: bool) -> Result<Verb, ApiError> {
        if !self.is_dry_run && !matches!(document.text("metadata.resourceVersion"), "" | "0") {
            let why = "resourceVersion should not be set on objects to be created";
            return Err(ApiError::new(Reason::InternalError, why));
        }
        self.refuse_while_terminating(&document)?;
        let managers = take(part(&mut document, "metadata"), MANAGED_FIELDS);
        let mut object = self.object(&mut document, None)?;
        let held = object.to_json();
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
        view::encode_redacted_values(self.resource.kind, &mut shown);
        let converted = (shown["apiVersion"] != *self.resource.api_version)
            .then(|| view::in_version(&self.resource, shown.clone()));
        let live = converted.as_ref().unwrap_or(&shown);
        if self.part == Part::Scale {
            return self.change_scale(specs, now, submission, current, live);
        }
        let (mut document, is_applied) = self.changed(now, submission, current, live)?;
        let managers = take(part(&mut document, "metadata"), MANAGED_FIELDS);
        pod_parts::narrow(self.part, &mut document, live);
        let mut object = self.object(&mut document, Some((&current.object, &shown)))?;
        pod_parts::check(specs.release, self.part, &object, &current.object, &mut self.violations);
        let held = object.as_served(current.revision);
        let held = self.keep_exact(&mut object, &document, held);
        self.keep_managers(now, &mut object, managers, (!is_applied).then_some((Some(live), held)));
        self.set_storage_version(&mut object);
        self.draft = Some(object.clone());
        let outcome = store(specs, now, self.part, object, current);
        let outcome = errors::with_violations(&self.resource, current.key.name(), outcome, &self.violations, true)?;
        Ok(match outcome {
            Outcome::Put(mut new) => {
                let changed = Arc::make_mut(&mut new);
                storage::finish_update(&self.resource, &current.object, changed, &shown, &document);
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
                return Ok((document.clone(), self.keeps_managers));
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
            Ok(0) if is_replace && resource.storage.needs_version => {
                let causes = vec![Violation::invalid(path, 0, "must be specified for an update")];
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
            let causes = vec![Violation::invalid("spec.replicas", sent, NOT_NEGATIVE)];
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

    pub(super) fn intake(&self) -> Intake<'_> {
        let mut intake = Intake::new(
            self.resource.kind,
            self.resource.custom.as_ref().map(|custom| custom.version()),
            self.resource.release,
        );
        intake.is_of_status = matches!(self.part, Part::Status | Part::Approval);
        intake.edition = self.edition;
        intake
    }

    /// The object for a decoded document, with its defaults. `document` becomes the stored form.
    /// `old` is the stored object and its view. The violations are reported after admission.
    pub(super) fn object(&mut self, document: &mut Value, old: Option<(&Object, &Value)>) -> Result<Object, ApiError> {
        let mut intake = self.intake();
        intake.old = old;
        let reading = intake.read(document);
        self.violations = reading.violations;
        self.flawed = (!self.violations.is_empty()).then(|| document.clone());
        self.warnings.extend(reading.warnings.into_iter().chain(reading.unevaluated));
        let Some(mut object) = reading.object else {
            let (group, name) = (self.resource.kind.group(), document.text("metadata.name"));
            return Err(errors::invalid(group, &self.resource.kind_name, name, self.violations.clone()));
        };
        object.set_defaults();
        if object.pod_spec() != old.and_then(|(old, _)| old.pod_spec()) {
            object.set_all_defaults();
        }
        Ok(object)
    }

    /// Stores the corrections for what `held`, the JSON of the object, lacks of its document.
    /// Returns the corrected JSON.
    fn keep_exact(&self, object: &mut Object, document: &Value, mut held: Value) -> Value {
        complete(self.resource.kind, self.resource.release, &mut held);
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
}

/// Sets a list in the metadata, or removes an empty one.
fn set(object: &mut Object, field: &str, list: Value) {
    let rest = &mut object.meta_mut().rest;
    if list.list("").is_empty() { rest.remove(field) } else { rest.insert(field, list) }
}

/// The effect of the new version of an object. Unlike the write of a simulated client, a write of
/// the status also changes the metadata.
fn store(specs: &mut Specs, now: Time, part: Part, object: Object, current: &Stored) -> Result<Outcome, ApiError> {
    if matches!(part, Part::Status | Part::Approval) {
        return write::replace_status(specs.release, current, object);
    }
    write::mutate(specs, now, &Verb::Update { object: Arc::new(object), part, revision: None }, current)
}
