//! The objects that outside clients expect in a cluster and that its scenario need not have.

use clustersim_base::{SortedMap, SortedSet};
use clustersim_objects::volume::annotations::DEFAULT_CLASS;
use clustersim_objects::{Definition, Key, Kind, Object};
use clustersim_simulator::engine::plan::Plan;
use serde_json::{Value, json};

/// A default StorageClass, unless the cluster is imported or its scenario deals with volumes.
pub(in crate::lower) fn storage_class(plan: &Plan) -> Option<Object> {
    let has_volumes = plan.timings.apiserver.kinds.iter().any(|kind| kind.is_of_volumes());
    let class = json!({
        "metadata": { "name": "standard", "annotations": { DEFAULT_CLASS: "true" } },
        "provisioner": "disks.example.com",
        "volumeBindingMode": "WaitForFirstConsumer",
    });
    (plan.imported.is_none() && !has_volumes).then(|| object(Kind::StorageClass, class))
}

/// A definition for each custom kind that has objects and no definition. It accepts all fields, and
/// serves the versions of these objects.
pub(in crate::lower) fn definitions(plan: &Plan) -> Vec<Object> {
    let mut versions: SortedMap<Kind, SortedSet<&str>> = SortedMap::new();
    for object in plan.manifests().filter(|object| object.kind().is_custom()) {
        if let Object::Data(data) = object {
            versions.entry(object.kind()).or_default().extend(data.api_version.rsplit('/').next());
        }
    }
    let defined: SortedSet<Kind> = plan.manifests().filter_map(|object| Definition::of(object)?.kind()).collect();
    let version = |(nth, name): (usize, &&str)| {
        let schema = json!({ "openAPIV3Schema": { "type": "object", "x-kubernetes-preserve-unknown-fields": true } });
        json!({ "name": name, "served": true, "storage": nth == 0, "schema": schema, "subresources": { "status": {} } })
    };
    let definition = |(kind, versions): (&Kind, &SortedSet<&str>)| {
        let spec = json!({
            "group": kind.group(),
            "scope": if kind.namespaced() { "Namespaced" } else { "Cluster" },
            "names": { "kind": kind.name(), "plural": kind.resource() },
            "versions": Value::from_iter(versions.iter().enumerate().map(version)),
        });
        object(Kind::DEFINITION, json!({ "metadata": { "name": kind.qualified_resource() }, "spec": spec }))
    };
    versions.iter().filter(|(kind, _)| !defined.contains(*kind)).map(definition).collect()
}

/// The ConfigMaps and Secrets that are assumed to exist: those that the scenario's own pods refer
/// to and that it lacks. Those of a dump may lack their keys, too.
pub(in crate::lower) fn references(plan: &Plan) -> SortedSet<Key> {
    let given: SortedSet<Key> = plan.manifests().map(Object::key).filter(|_| plan.imported.is_none()).collect();
    let of_pods = plan.manifests().filter(|_| !plan.timings.kubelet.strict_references).flat_map(|object| {
        let references = object.pod_spec().map(|spec| spec.references()).unwrap_or_default();
        references.into_iter().map(move |it| Key::new(it.kind, &object.meta().namespace, &it.name))
    });
    of_pods.filter(|key| !given.contains(key)).collect()
}

fn object(kind: Kind, manifest: Value) -> Object {
    Object::from_json_as(kind, manifest).expect("an implied manifest is valid")
}
