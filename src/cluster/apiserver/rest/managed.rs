//! Applies the patches of REST clients, and records who owns which field (`managedFields`).

use std::sync::Arc;

use clustersim_base::Time;
use clustersim_fields::apply::{self, Conflict, Request, Versions};
use clustersim_fields::{Flaw, Schema, Violations, patch};
use clustersim_objects::meta::{CORRECTIONS, MANAGED_FIELDS};
use clustersim_objects::{Kind, Object};
use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::api::{Part, Patch, Reason, Verb};
use clustersim_protocol::wire::submission::Details;
use serde_json::Value;

use crate::Resource;
use crate::write::Outcome;

/// The manager of all writes of simulated clients, which send no name.
const SIMULATED: &str = "kube-controller-manager";

/// A client that writes to a resource. All documents have the form that this client sees.
pub struct Writer<'a> {
    pub resource: &'a Resource,
    pub part: Part,
    pub manager: &'a str,
    pub now: Time,
    /// `None` unless the kind is a custom one.
    pub versions: Option<&'a dyn Versions>,
}

impl Writer<'_> {
    /// Applies a merge patch, a JSON patch or a strategic merge patch.
    pub fn patch(&self, document: &mut Value, change: &Patch) -> Result<(), ApiError> {
        patched(self.schema(), document, change).map_err(|error| match error {
            patch::Error::Malformed(why) => ApiError::new(Reason::BadRequest, why),
            patch::Error::TooLarge(why) => {
                ApiError::new(Reason::BadRequest, format!("Request entity too large: {why}"))
            }
            patch::Error::Failed(_) => ApiError {
                details: Some(Box::default()),
                ..ApiError::new(Reason::Invalid, "the server rejected our request due to an error in our request")
            },
            patch::Error::Unmergeable(why) => ApiError::new(Reason::InternalError, why),
        })
    }

    /// The document after a server-side apply, with its `managedFields`.
    pub fn apply(&self, live: Option<&Value>, config: &Value, force: bool) -> Result<Value, ApiError> {
        let (api_version, kind) = self.names();
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        if config["apiVersion"] != api_version || config["kind"] != kind {
            let sent = type_text(&text(&config["apiVersion"]), &text(&config["kind"]));
            return Err(ApiError::new(Reason::BadRequest, format!("invalid object type: {sent}")));
        }
        let meta = &config["metadata"];
        if !meta[MANAGED_FIELDS].is_null() {
            return Err(ApiError::new(Reason::BadRequest, "metadata.managedFields must be nil"));
        }
        let is_of_controller = self.part == Part::Status && self.resource.kind.is_workload();
        let owned = live.filter(|_| is_of_controller).map(|live| self.with_owned_status(live));
        let live = owned.as_ref().or(live);
        apply::apply(&self.request(&seconds(self.now)), live, config, force).map_err(|error| match error {
            apply::Error::Conflicts(conflicts) => conflict_error(&conflicts),
            apply::Error::VersionGone(version) => {
                let why = format!("request to convert CR to an invalid group/version: {version}");
                ApiError::new(Reason::InternalError, why)
            }
            apply::Error::Mismatch(errors) => {
                let object =
                    format!("{}/{}; {}", text(&meta["namespace"]), text(&meta["name"]), type_text(api_version, kind));
                let heading = if errors.len() > 1 { "errors:\n  " } else { "" };
                let why = format!("failed to create typed patch object ({object}): {heading}{}", errors.join("\n  "));
                ApiError::new(Reason::InternalError, why)
            }
        })
    }

    /// Records any other write in the `managedFields` of `new`. That document has its defaults, but
    /// admission has not changed it yet.
    pub fn update(&self, live: Option<&Value>, new: &mut Value) {
        apply::update(&self.request(&seconds(self.now)), live, new);
    }

    /// Shows the owners of the replicas in the `Scale` that a write will change.
    pub fn lend_to_scale(&self, parent: &Value, scale: &mut Value) {
        apply::lend_to_scale(parent, &|version| self.replicas_path(version), scale);
    }

    /// Records the owners of the replicas after a write to the `Scale`.
    pub fn take_from_scale(&self, parent: &mut Value, scale: &Value) {
        apply::take_from_scale(parent, &|version| self.replicas_path(version), scale);
    }

    fn replicas_path(&self, api_version: &str) -> Option<&str> {
        let Some(custom) = &self.resource.custom else { return Some(".spec.replicas") };
        let scale = &custom.definition().version(api_version)?["subresources"]["scale"];
        Some(scale["specReplicasPath"].as_str().unwrap_or_default())
    }

    /// Simulated controllers write a status too often to record that. So they get the unowned
    /// fields of a workload's status when a client applies it.
    fn with_owned_status(&self, live: &Value) -> Value {
        let mut live = live.clone();
        let now = seconds(self.now);
        let ignored: &[&[&str]] = &[&["spec"], &["metadata"]];
        apply::adopt(&Request { manager: SIMULATED, ignored, ..self.request(&now) }, &mut live);
        live
    }

    /// The `apiVersion` and `kind` of the documents.
    fn names(&self) -> (&str, &str) {
        match self.part {
            Part::Scale => ("autoscaling/v1", "Scale"),
            Part::Main | Part::Status | Part::Finalize | Part::Approval | Part::Resize | Part::EphemeralContainers => {
                (&self.resource.api_version, &self.resource.kind_name)
            }
        }
    }

    fn schema(&self) -> &Schema {
        let scale = || Schema::of_kind("autoscaling/v1", "Scale");
        if self.part == Part::Scale { scale() } else { self.resource.schema() }.unwrap_or(&Schema::Any)
    }

    fn request<'a>(&'a self, now: &'a str) -> Request<'a> {
        let is_custom = self.resource.custom.is_some() && self.part != Part::Scale;
        let (subresource, ignored): (_, &[&[&str]]) = match self.part {
            Part::Main if self.resource.subresource("status").is_some() => ("", &[&["status"]]),
            Part::Main => ("", &[]),
            Part::Status if !is_custom && self.resource.kind.strategy().kept_by_status.contains(&"labels") => {
                ("status", &[&["spec"], &["metadata", "labels"]])
            }
            Part::Status => ("status", &[&["spec"]]),
            Part::Resize => ("resize", &[&["status"]]),
            Part::EphemeralContainers => ("ephemeralcontainers", &[&["status"]]),
            Part::Approval => ("approval", &[&["spec"]]),
            Part::Scale => ("scale", &[]),
            Part::Finalize => ("finalize", &[&["status"]]),
        };
        let (schema, (api_version, _)) = (self.schema(), self.names());
        let versions = self.versions.filter(|_| is_custom);
        Request { schema, is_custom, api_version, versions, subresource, ignored, manager: self.manager, now }
    }
}

/// Applies a patch that is a JSON document.
pub fn patched(schema: &Schema, document: &mut Value, change: &Patch) -> Result<(), patch::Error> {
    match change {
        Patch::Merge(change) if change.is_object() => {
            patch::merge(document, change);
            Ok(())
        }
        Patch::Json(operations) => patch::json(document, operations),
        Patch::Strategic(change) => patch::strategic(schema, document, change),
        Patch::Merge(_) | Patch::Status { .. } | Patch::Condition { .. } => {
            Err(patch::Error::Malformed("the patch must be a JSON object".to_owned()))
        }
    }
}

/// The schema of the stored objects of a kind. Simulated clients know none for custom kinds.
pub fn schema_of(kind: Kind) -> &'static Schema {
    Schema::of_kind(kind.api_version(), kind.name()).unwrap_or(&Schema::Any)
}

/// Makes a simulated client the owner of the fields that it has changed, if the object has
/// `managedFields`. Writes of the status are too frequent for that.
pub fn attributed(now: Time, verb: &Verb, old: &Object, mut outcome: Outcome) -> Outcome {
    let (Verb::Update { part, .. } | Verb::Patch { part, .. }, Outcome::Put(new)) = (verb, &mut outcome) else {
        return outcome;
    };
    let is_tracked = matches!(part, Part::Main | Part::Scale);
    let Some(entries) = old.meta().rest.get(MANAGED_FIELDS).filter(|_| is_tracked) else { return outcome };
    let request = Request {
        schema: schema_of(old.kind()),
        is_custom: old.kind().is_custom(),
        api_version: old.kind().api_version(),
        versions: None,
        subresource: if *part == Part::Scale { "scale" } else { "" },
        ignored: &[&["status"], &["metadata", CORRECTIONS]],
        manager: SIMULATED,
        now: &seconds(now),
    };
    let mut document = new.to_json();
    document["metadata"][MANAGED_FIELDS] = entries.clone();
    apply::update(&request, Some(&old.to_json()), &mut document);
    let rest = &mut Arc::make_mut(new).meta_mut().rest;
    match document["metadata"][MANAGED_FIELDS].take() {
        Value::Null => rest.remove(MANAGED_FIELDS),
        entries => rest.insert(MANAGED_FIELDS, entries),
    }
    outcome
}

/// Gives `new` the old `managedFields` if only their times make it differ from `old`.
pub fn keep_times(old: &Object, new: &mut Object) {
    let (Some(before), Some(after)) = (old.meta().rest.get(MANAGED_FIELDS), new.meta().rest.get(MANAGED_FIELDS)) else {
        return;
    };
    if before != after && apply::differ_only_in_times(before, after) {
        let written = new.meta().rest.clone();
        new.meta_mut().rest.insert(MANAGED_FIELDS, before.clone());
        if new != old {
            new.meta_mut().rest = written;
        }
    }
}

fn seconds(now: Time) -> String {
    now.truncate_to_second().to_rfc3339()
}

/// For example `apps/v1, Kind=Deployment`, or `/v1, Kind=Pod`.
fn type_text(api_version: &str, kind: &str) -> String {
    format!("{}{api_version}, Kind={kind}", if api_version.contains('/') { "" } else { "/" })
}

fn conflict_error(conflicts: &[Conflict]) -> ApiError {
    let (mut causes, mut lines) = (Vec::new(), Vec::new());
    for Conflict { owner, paths } in conflicts {
        lines.push(format!("conflicts with {owner}:"));
        for path in paths {
            lines.push(format!("- {path}"));
            causes.add(Flaw::ManagerConflict, path, format!("conflict with {owner}"));
        }
    }
    let message = match &causes[..] {
        [only] => format!("Apply failed with 1 conflict: {}: {}", only.message, only.path),
        all => format!("Apply failed with {} conflicts: {}", all.len(), lines.join("\n")),
    };
    let details = Some(Box::new(Details { causes, ..Details::default() }));
    ApiError { details, ..ApiError::new(Reason::Conflict, message) }
}
