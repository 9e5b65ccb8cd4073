//! Functions for objects of any kind, and the type of a stored object.

use std::sync::Arc;

use clustersim_base::{Cause, Revision};
use serde_json::Value;

use super::key::Key;
use super::kinds::{CustomKinds, Kind, Object};
use super::meta::Labels;
use super::pod::PodSpec;
use super::shared::Shared;
use super::without_effect::WithoutEffect;

impl Object {
    pub fn key(&self) -> Key {
        let meta = self.meta();
        Key::new(self.kind(), &meta.namespace, &meta.name)
    }

    /// A field beside the metadata of an object without behaviour. Null if it has no such field.
    pub fn field(&self, name: &str) -> &Value {
        let Object::Data(data) = self else { return &Value::Null };
        data.fields.get(name).unwrap_or(&Value::Null)
    }

    /// Sets such a field. Null removes it.
    pub fn set_field(&mut self, name: &str, value: Value) {
        if let Object::Data(data) = self {
            if value.is_null() { data.fields.remove(name) } else { data.fields.insert(name, value) }
        }
    }

    /// The number of pods that the object requests: 1 for a pod, the replicas for a workload.
    pub fn pods(&self) -> u64 {
        self.workload().map_or(u64::from(self.as_pod().is_some()), |workload| workload.replicas)
    }

    /// The new number of replicas, if a client has changed it since the version `old`.
    pub(super) fn scaled_to(&self, old: Option<&Object>) -> Option<u64> {
        let replicas = self.workload()?.replicas;
        (self.kind().is_scalable() && old?.workload()?.replicas != replicas).then_some(replicas)
    }

    /// The spec of a pod, or of a workload's pods.
    pub fn pod_spec(&self) -> Option<&Shared<PodSpec>> {
        self.workload().map(|workload| &workload.template.spec).or_else(|| self.as_pod().map(|pod| &pod.spec))
    }

    /// The labels of the pod, or of a workload's pods.
    pub fn pod_labels(&self) -> Option<&Labels> {
        match self {
            Object::Pod(pod) => Some(&pod.meta.labels),
            object => object.workload().map(|workload| &*workload.template.meta.labels),
        }
    }

    /// Whether this Service or PodDisruptionBudget selects a pod, or the pods of a workload.
    pub fn covers(&self, other: &Object) -> bool {
        let Some(labels) = other.pod_labels() else { return false };
        self.meta().namespace == other.meta().namespace
            && (self.as_service().is_some_and(|service| crate::service::selects(&service.spec.selector, labels))
                || self.as_pod_disruption_budget().is_some_and(|budget| budget.selects(labels)))
    }

    /// Sets the defaults of the kind, and those of the pod spec.
    pub fn set_all_defaults(&mut self) {
        self.set_defaults();
        if let Object::Pod(pod) = self {
            pod.spec.update(|spec| spec.set_defaults(true));
        } else if let Some(template) = self.template_mut() {
            template.spec.update(|spec| spec.set_defaults(false));
        }
    }

    /// The spec of [`Object::pod_spec`] with its path.
    pub(super) fn pod_spec_to_validate(&self) -> Option<(&PodSpec, String)> {
        let kind = self.kind();
        let path = kind.template_path().map_or_else(|| "spec".to_owned(), |template| format!("{template}.spec"));
        self.pod_spec().map(|spec| (&**spec, path))
    }

    /// The fields of the manifest that have no effect, in no particular order. Each one is given as
    /// the path of the object that contains the field, and the field's name.
    pub fn without_effect(&self) -> Vec<(String, String)> {
        let mut found = WithoutEffect::default();
        found.meta(self.meta());
        self.fields_without_effect(&mut found);
        if let (Some(workload), Some(path)) = (self.workload(), self.kind().template_path()) {
            found.template(workload.template, path);
        }
        found.fields
    }

    /// The object as JSON in the format of Kubernetes, with `apiVersion` and `kind`.
    pub fn to_json(&self) -> Value {
        let mut value = self.to_value().expect("an object has string keys and finite numbers");
        let api_version = match self {
            Object::Data(object) => object.api_version.as_str(),
            modelled => modelled.kind().api_version(),
        };
        value["apiVersion"] = api_version.into();
        value["kind"] = self.kind().name().into();
        value
    }

    /// The object as the API server returns it. It has a `resourceVersion`, and it has the fields
    /// that a real cluster sets but no simulated component reads.
    pub fn as_served(&self, revision: Revision) -> Value {
        let mut value = self.to_json();
        value["metadata"]["resourceVersion"] = revision.0.to_string().into();
        if let Some(metadata) = value["metadata"].as_object_mut() {
            metadata.remove(super::meta::CORRECTIONS);
        }
        self.fill_in(&mut value);
        value
    }

    /// The inverse of [`Object::to_json`]. A custom resource gets namespaces and the plural that
    /// kubectl guesses, because its CustomResourceDefinition is not known here.
    pub fn from_json(value: Value) -> Result<Object, String> {
        let api_version = value["apiVersion"].as_str().unwrap_or_default();
        let Some(name) = value["kind"].as_str() else { return Err("the object has no \"kind\"".to_owned()) };
        let kind = CustomKinds::default().find(api_version, name);
        let kind = kind.ok_or_else(|| format!("\"{name}\" is not a known kind of \"{api_version}\""))?;
        Object::from_json_as(kind, value)
    }

    /// The inverse of [`Object::to_json`] for a known kind. Drops `managedFields`, and also
    /// `resourceVersion`, which is not part of an object ([`Stored`]).
    pub fn from_json_as(kind: Kind, value: Value) -> Result<Object, String> {
        let Value::Object(mut fields) = value else { return Err("the object is not a JSON object".to_owned()) };
        let api_version = match fields.remove("apiVersion") {
            Some(Value::String(version)) => version,
            _ => kind.api_version().to_owned(),
        };
        fields.remove("kind");
        if let Some(Value::Object(meta)) = fields.get_mut("metadata") {
            meta.remove("resourceVersion");
            meta.remove("managedFields");
        }
        Object::from_value(kind, &api_version, Value::Object(fields)).map_err(|error| error.to_string())
    }
}

/// Sets a field of an object's JSON if the field is absent and there is a value for it.
pub(super) fn fill(object: &mut Value, part: &str, field: &str, value: Option<Value>) {
    let Some(value) = value else { return };
    if object[part].is_null() {
        object[part] = Value::Object(serde_json::Map::new());
    }
    if let Some(part) = object[part].as_object_mut() {
        part.entry(field).or_insert(value);
    }
}

/// An object as it is stored in etcd.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Stored {
    /// All holders of the object share the key's text with the store.
    pub key: Key,
    /// The revision that wrote this version (`resourceVersion`).
    pub revision: Revision,
    /// The cause of the write.
    pub cause: Cause,
    pub object: Arc<Object>,
}

impl Stored {
    /// Creates the key from the object.
    pub fn new(revision: Revision, cause: Cause, object: Arc<Object>) -> Stored {
        Stored { key: object.key(), revision, cause, object }
    }

    /// The cause to use for reactions to this version.
    pub fn because(&self) -> Cause {
        Cause::revision(self.revision)
    }
}
