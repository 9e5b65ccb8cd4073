//! The steps of a write that only CustomResourceDefinitions and custom objects take.

use clustersim_objects::kinds::data::CUSTOM_MAX;
use clustersim_objects::print::look::Look;
use clustersim_objects::validation::{Flaw, Violation};
use clustersim_objects::{Definition, Edition, Key, Object, Stored};
use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::api::{Part, Reason};
use serde_json::{Map, Value};

use super::errors::{self, bad_request};
use super::{SubmittedWrite, view};
use crate::Resource;
use crate::admission::forbidden;

impl SubmittedWrite {
    /// Unlike a built-in object, a custom one must name its kind and version.
    pub(super) fn check_custom_kind(&self, document: &Value) -> Result<(), ApiError> {
        if self.resource.custom.is_none() || self.part == Part::Scale || !document.is_object() {
            return Ok(());
        }
        let Resource { kind_name, api_version, .. } = &self.resource;
        let (kind, version) = (document.text("kind"), document.text("apiVersion"));
        if kind.is_empty() {
            let why = format!("the object provided is unrecognized (must be of type {kind_name})");
            Err(bad_request(format!("{why}: Object 'Kind' is missing")))
        } else if *api_version != *version {
            let why = format!("the API version in the data ({version}) does not match the expected API version");
            Err(bad_request(format!("{why} ({api_version})")))
        } else if *kind_name != *kind {
            let causes = vec![Violation::invalid("kind", kind, &format!("must be {kind_name}"))];
            Err(errors::invalid(self.resource.group(), kind, document.text("metadata.name"), causes))
        } else {
            Ok(())
        }
    }

    /// Refuses a new custom object whose definition is being deleted.
    pub(super) fn refuse_while_terminating(&self, document: &Value) -> Result<(), ApiError> {
        if self.resource.custom.as_ref().is_some_and(|custom| custom.definition().meta.is_deleting()) {
            let key = Key::new(self.resource.kind, "", document.text("metadata.name"));
            return Err(forbidden(&key, "create not allowed while custom resource definition is terminating"));
        }
        Ok(())
    }

    /// Gives a custom object the version in which it is stored.
    pub(super) fn set_storage_version(&self, object: &mut Object) {
        if let (Some(custom), Object::Data(data)) = (&self.resource.custom, object) {
            data.api_version = custom.storage_version();
        }
    }

    /// An object after a write that changes nothing, which still moves it to a new storage version.
    /// A conversion webhook does that in the review of the write.
    pub(super) fn rewritten(&self, object: &Object) -> Object {
        let mut object = object.clone();
        let has_webhook = self.resource.custom.as_ref().is_some_and(|it| it.definition().has_conversion_webhook());
        if self.edition >= Edition::Fourth && !has_webhook {
            self.set_storage_version(&mut object);
        }
        object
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
        if document == *live {
            return Some(Ok(self.rewritten(&current.object)));
        }
        Some(self.object(&mut document, Some((&current.object, live))).and_then(|mut object| {
            object.meta_mut().clone_from(current.object.meta());
            object.meta_mut().generation = current.object.meta().generation.max(1) + 1;
            self.set_storage_version(&mut object);
            errors::with_violations(&self.resource, current.key.name(), Ok(object), &self.violations, true)
        }))
    }
}

/// Sets the value at a path such as `.spec.size`, and makes objects of all values on the way.
fn set_at_path(document: &mut Value, path: &str, new: Value) {
    /// No document may be deeper.
    const DEPTH_MAX: usize = 64;
    let place = path.split('.').skip(1).take(DEPTH_MAX).fold(document, |value, name| {
        if !value.is_object() {
            *value = Value::Object(Map::new());
        }
        &mut value[name]
    });
    *place = new;
}

/// Refuses to read the `scale` of a custom object that lacks its number of replicas.
pub fn check_scale(resource: &Resource, stored: &Stored) -> Result<(), ApiError> {
    let path = resource.custom.as_ref().and_then(|custom| Some(&custom.scale.as_ref()?.spec_replicas));
    let Some(path) = path.filter(|path| !view::view(resource, stored).has(path)) else { return Ok(()) };
    let why = format!("the spec replicas field {path:?} does not exist");
    let error = ApiError::new(Reason::InternalError, format!("Internal error occurred: {why}"));
    Err(errors::with_cause(error, Flaw::Unclassified, "", why))
}

/// The subresource `scale` of a custom object. A missing number counts as 0.
pub(super) fn scale_view(resource: &Resource, stored: &Stored) -> Option<Value> {
    let paths = resource.custom.as_ref()?.scale.as_ref()?;
    let document = view::view(resource, stored);
    let count = |path: &str| document.at(path).as_u64().unwrap_or(0);
    let selector = paths.label_selector.as_ref().and_then(|path| document.at(path).as_str());
    Some(view::scale(stored, count(&paths.spec_replicas), count(&paths.status_replicas), selector))
}
