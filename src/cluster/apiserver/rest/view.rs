//! Objects as REST clients see them.

use clustersim_base::{KubernetesVersion, Revision};
use clustersim_objects::imported::REDACTED;
use clustersim_objects::intake::paths::{fill, part, put, take};
use clustersim_objects::intake::{complete, normalize};
use clustersim_objects::meta::CORRECTIONS;
use clustersim_objects::print::look::{self, Look};
use clustersim_objects::{Kind, Object, Stored, node};
use serde_json::{Value, json};

use super::{custom, exact};
use crate::Resource;

/// The object in the version of the resource, with all defaults of a real server. An object of
/// revision 0 has not been stored and has no `resourceVersion`.
pub fn view(resource: &Resource, stored: &Stored) -> Value {
    let mut document = in_version(resource, whole(resource, &stored.object, stored.revision));
    add_node_address(resource.kind, &mut document);
    encode_redacted_values(resource.kind, &mut document);
    document
}

/// An import replaces the values of a Secret by a text that is no base64. Clients could not decode
/// the object.
pub(super) fn encode_redacted_values(kind: Kind, document: &mut Value) {
    const SECRET: Kind = Kind::of_data("Secret");
    const ENCODED: &str = "PHJlZGFjdGVkPg==";
    if kind != SECRET {
        return;
    }
    let values = document.get_mut("data").and_then(Value::as_object_mut).into_iter().flat_map(|data| data.values_mut());
    for value in values.filter(|value| **value == REDACTED) {
        *value = ENCODED.into();
    }
}

/// Simulated kubelets report no address, so it is added to a node that has reported, and to a pod
/// that has started.
fn add_node_address(kind: Kind, document: &mut Value) {
    if kind == Kind::Node && document.has("status.conditions") {
        let address = node::address(document.text("metadata.name"));
        if let Some(Value::Array(all)) = part(document, "status").get_mut("addresses")
            && all.iter().all(|address| address["type"] == "Hostname")
        {
            all.insert(0, json!({"type": "InternalIP", "address": address}));
        }
    } else if kind == Kind::Pod
        && document.has("spec.nodeName")
        && document.has("status.startTime")
        && !document.has("status.hostIP")
    {
        let address = node::address(document.text("spec.nodeName"));
        let status = part(document, "status");
        put(status, "hostIPs", json!([{ "ip": address }]));
        put(status, "hostIP", address.into());
    }
}

/// The view in the stored version.
pub(crate) fn whole(resource: &Resource, object: &Object, revision: Revision) -> Value {
    document(resource.release, object, revision, resource.storage.counts_generations)
}

/// The view of an object whose resource may not be served.
pub(crate) fn shown(release: KubernetesVersion, object: &Object, revision: Revision) -> Value {
    document(release, object, revision, object.kind().is_custom())
}

fn document(release: KubernetesVersion, object: &Object, revision: Revision, counts_generations: bool) -> Value {
    let mut document = object.as_served(revision);
    complete(object.kind(), release, &mut document);
    let metadata = part(&mut document, "metadata");
    if revision == Revision::ZERO {
        take(metadata, "resourceVersion");
    }
    if counts_generations {
        fill(metadata, "generation", 1.into());
    }
    if let Some(Value::Array(corrections)) = object.meta().rest.get(CORRECTIONS) {
        exact::correct(&mut document, corrections);
    }
    document
}

/// Converts a document of the stored version.
pub(super) fn in_version(resource: &Resource, mut document: Value) -> Value {
    if let Some(custom) = &resource.custom {
        custom.view(&mut document);
    } else if let Some(other) =
        resource.kind.strategy().other_version.filter(|it| resource.api_version == *it.api_version)
    {
        put(&mut document, "apiVersion", other.api_version.into());
        (other.from_stored)(&mut document);
        resource.schema().inspect(|schema| normalize(schema, &mut document));
    }
    document
}

/// Converts a document of any version, without a webhook. `earlier` is null, or a document with the
/// fields that the version of this one lacks.
pub(crate) fn in_other_version(resource: &Resource, mut document: Value, earlier: &Value) -> Value {
    if let Some(other) = resource.kind.strategy().other_version.filter(|it| document["apiVersion"] == it.api_version) {
        put(&mut document, "apiVersion", resource.kind.api_version().into());
        (other.to_stored)(&mut document, earlier);
    }
    in_version(resource, document)
}

/// The subresource `scale` of an object.
pub fn scale_view(resource: &Resource, stored: &Stored) -> Value {
    scale_of(Some(resource), stored)
}

/// The same. Only a custom object needs its resource.
pub(crate) fn scale_of(resource: Option<&Resource>, stored: &Stored) -> Value {
    if let Some(scale) = resource.and_then(|resource| custom::scale_view(resource, stored)) {
        return scale;
    }
    let object = &stored.object;
    let workload = object.workload();
    let selector = workload.and_then(|workload| serde_json::to_value(workload.selector?).ok());
    let selector = selector.map(|selector| look::selector(&selector));
    scale(stored, workload.map_or(0, |it| it.replicas), object.observed_replicas().unwrap_or(0), selector.as_deref())
}

pub(super) fn scale(stored: &Stored, wanted: u64, observed: u64, selector: Option<&str>) -> Value {
    let meta = stored.object.meta();
    let mut scale = json!({
        "apiVersion": "autoscaling/v1",
        "kind": "Scale",
        "metadata": {
            "name": meta.name,
            "uid": meta.uid,
            "resourceVersion": stored.revision.to_string(),
            "creationTimestamp": meta.creation_timestamp,
        },
        "spec": {},
        "status": { "replicas": observed },
    });
    put(&mut scale["metadata"], "namespace", Some(meta.namespace.as_str()).filter(|it| !it.is_empty()).into());
    put(&mut scale["spec"], "replicas", Some(wanted).filter(|wanted| *wanted > 0).into());
    put(&mut scale["status"], "selector", selector.filter(|selector| !selector.is_empty()).into());
    scale
}
