//! The steps of a write that only CustomResourceDefinitions and custom objects take.

use clustersim_fields::custom::Problem;
use clustersim_objects::kinds::data::CUSTOM_MAX;
use clustersim_objects::{Definition, Key, Kind, Object, Stored};
use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::api::{Part, Reason};
use clustersim_protocol::wire::submission::StatusCause;
use serde_json::Value;

use super::errors::{self, bad_request};
use super::{Pending, view};
use crate::Resource;
use crate::admission::forbidden;
use crate::custom::objects::{self, at_path, set_at_path};
use crate::custom::{definition, text};

impl Pending {
    /// Unlike a built-in object, a custom one must name its kind and version.
    pub(super) fn check_custom_kind(&self, document: &Value) -> Result<(), ApiError> {
        if self.resource.custom.is_none() || self.part == Part::Scale || !document.is_object() {
            return Ok(());
        }
        let Resource { kind_name, api_version, .. } = &self.resource;
        let (kind, version) = (text(&document["kind"]), text(&document["apiVersion"]));
        if kind.is_empty() {
            let why = format!("the object provided is unrecognized (must be of type {kind_name})");
            Err(bad_request(format!("{why}: Object 'Kind' is missing")))
        } else if *api_version != *version {
            let why = format!("the API version in the data ({version}) does not match the expected API version");
            Err(bad_request(format!("{why} ({api_version})")))
        } else if *kind_name != *kind {
            let problem = Problem::invalid("kind", &document["kind"], &format!("must be {kind_name}"));
            Err(errors::invalid(
                self.resource.group(),
                kind,
                text(&document["metadata"]["name"]),
                vec![cause(&problem)],
            ))
        } else {
            Ok(())
        }
    }

    /// Completes and checks the document that will be stored. `old` is the view of the stored one.
    /// [`Pending::with_problems`] reports what is invalid.
    pub(super) fn admit_custom(&mut self, document: &mut Value, old: Option<&Value>) -> Result<(), ApiError> {
        let found = if let Some(custom) = &self.resource.custom {
            if old.is_none() && custom.definition().meta.is_deleting() {
                let key = Key::new(self.resource.kind, "", text(&document["metadata"]["name"]));
                let why = "create not allowed while custom resource definition is terminating";
                return Err(forbidden(&key, why));
            }
            objects::check(custom, document, old, self.part == Part::Status)
        } else if self.resource.kind == Kind::DEFINITION {
            if self.part == Part::Main {
                definition::set_defaults(document);
                definition::set_status(document, old.map(|old| &old["status"]));
            }
            definition::check(document, old)
        } else {
            return Ok(());
        };
        self.warnings.extend(found.warnings);
        self.problems = found.problems;
        Ok(())
    }

    /// Gives a custom object the version in which it is stored.
    pub(super) fn set_storage_version(&self, object: &mut Object) {
        if let (Some(custom), Object::Data(data)) = (&self.resource.custom, object) {
            data.api_version = custom.storage_version();
        }
    }

    /// Adds the problems that [`Pending::admit_custom`] has found to the result of a validation.
    pub(super) fn with_problems<T>(&self, name: &str, result: Result<T, ApiError>) -> Result<T, ApiError> {
        let mut causes = match result {
            _ if self.problems.is_empty() => return result,
            Ok(_) => Vec::new(),
            Err(ApiError { reason: Reason::Invalid, details: Some(details), .. }) => details.causes,
            Err(other) => return Err(other),
        };
        causes.extend(self.problems.iter().map(cause));
        Err(errors::invalid(self.resource.group(), &self.resource.kind_name, name, causes))
    }

    /// Refuses a valid definition if the process cannot know one more kind.
    pub(super) fn reserve_kind(&self, object: &Object) -> Result<(), ApiError> {
        match Definition::of(object) {
            Some(definition) if !self.is_dry_run && definition.kind().is_none() => {
                let why =
                    format!("the simulator has seen {CUSTOM_MAX} custom kinds since its start, which is its limit");
                Err(forbidden(&object.key(), why))
            }
            _ => Ok(()),
        }
    }

    /// The custom object with this number of replicas. `live` is its view. `None` for other kinds.
    pub(super) fn scaled_custom(
        &mut self,
        live: &Value,
        current: &Stored,
        replicas: i64,
    ) -> Option<Result<Object, ApiError>> {
        let paths = self.resource.custom.as_ref()?.scale.as_ref()?;
        let mut document = live.clone();
        set_at_path(&mut document, &paths.spec_replicas, replicas.into());
        let is_changed = document != *live;
        let scaled = self.admit_custom(&mut document, Some(live)).and_then(|()| {
            let mut object = Object::from_json_as(self.resource.kind, document).map_err(bad_request)?;
            object.meta_mut().clone_from(current.object.meta());
            object.meta_mut().generation = current.object.meta().generation.max(1) + 1;
            self.set_storage_version(&mut object);
            self.with_problems(current.key.name(), Ok(object))
        });
        Some(if is_changed { scaled } else { Ok(Object::clone(&current.object)) })
    }
}

fn cause(problem: &Problem) -> StatusCause {
    StatusCause { reason: problem.reason.to_owned(), message: problem.message.clone(), field: problem.field.clone() }
}

/// Refuses to read the `scale` of a custom object that lacks its number of replicas.
pub fn check_scale(resource: &Resource, stored: &Stored) -> Result<(), ApiError> {
    let path = resource.custom.as_ref().and_then(|custom| Some(&custom.scale.as_ref()?.spec_replicas));
    let Some(path) = path.filter(|path| at_path(&view::view(resource, stored), path).is_null()) else { return Ok(()) };
    let why = format!("the spec replicas field {path:?} does not exist");
    let error = ApiError::new(Reason::InternalError, format!("Internal error occurred: {why}"));
    Err(errors::with_cause(error, "", "", why))
}

/// The subresource `scale` of a custom object. A missing number counts as 0.
pub(super) fn scale_view(resource: &Resource, stored: &Stored) -> Option<Value> {
    let paths = resource.custom.as_ref()?.scale.as_ref()?;
    let document = view::view(resource, stored);
    let count = |path: &str| at_path(&document, path).as_u64().unwrap_or(0);
    let selector = paths.label_selector.as_ref().and_then(|path| at_path(&document, path).as_str());
    Some(view::scale(stored, count(&paths.spec_replicas), count(&paths.status_replicas), selector))
}
