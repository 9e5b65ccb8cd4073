//! The marks in objects that come from a dump of a real cluster.

use serde_json::Value;

use super::{Object, PodSpec};

/// Stands for a value that was removed because it may be confidential. It equals any value.
pub const REDACTED: &str = "<redacted>";

/// Annotation with the last manifest that a real kubectl has applied.
pub const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

/// Annotation of a pod that was not ready in the dump, with the reason. The cause is not simulated,
/// so the kubelet leaves the pod as it is until it is deleted.
pub const UNHEALTHY: &str = "clustersim.io/unhealthy";

/// Annotation of a Service whose cluster IP the import has invented. It equals any address.
pub const INVENTED_ADDRESS: &str = "clustersim.io/invented-address";

/// Annotation of a PodDisruptionBudget for which the simulated controller disagrees with the real
/// one. Its value is [`FEWER`] or [`MORE`]: the disruptions that the real one allowed.
pub const REAL_DISRUPTIONS: &str = "clustersim.io/real-disruptions";
pub const FEWER: &str = "fewer";
pub const MORE: &str = "more";

/// Begins the uid of an object that had none in the dump, or that the dump lacks.
pub const INVENTED_UID: &str = "imported-";

/// Field of a pod's spec in an imported scenario: the name of an earlier pod of the namespace that
/// has the same spec, apart from its node.
pub const SAME_SPEC: &str = "sameAs";

/// Labels that name the pool of a node, which becomes its group.
pub const POOL_LABELS: [&str; 6] = [
    "cloud.google.com/gke-nodepool",
    "eks.amazonaws.com/nodegroup",
    "alpha.eksctl.io/nodegroup-name",
    "kubernetes.azure.com/agentpool",
    "karpenter.sh/nodepool",
    "node.cluster.x-k8s.io/pool",
];

/// Why an object can't be simulated. Imported objects are not validated like manifests, because a
/// real API server of another release has accepted them.
pub fn defect(object: &Object) -> Option<&'static str> {
    if let Some(node) = object.as_node() {
        let status = &node.status;
        return (status.allocatable.is_empty() && status.conditions.is_empty())
            .then_some("it has no status, so its size is unknown");
    }
    let spec = &object.as_pod()?.spec;
    if spec.containers.is_empty() {
        return Some("it has no containers");
    }
    spec.requests().values().any(|amount| amount.is_negative()).then_some("it requests a negative amount")
}

/// The JSON of a spec, with one of its containers under the key `container`. It lacks the volumes
/// in which the pods of one template differ: claims, and the token of the ServiceAccount.
pub fn comparable_spec(spec: &PodSpec, container: &str) -> Value {
    let mut json = serde_json::json!(spec);
    let own = spec.init_containers.iter().chain(&spec.containers).find(|it| *it.name == *container);
    json["container"] = serde_json::json!(own);
    let is_shared = |item: &Value| {
        item.get("persistentVolumeClaim").is_none()
            && !item["name"].as_str().is_some_and(|name| name.starts_with("kube-api-access"))
    };
    for pointer in ["/volumes", "/container/volumeMounts"] {
        let Some(list) = json.pointer_mut(pointer) else { continue };
        let shared = Vec::from_iter(list.as_array().into_iter().flatten().filter(|it| is_shared(it)).cloned());
        *list = if shared.is_empty() { Value::Null } else { shared.into() };
    }
    json
}

/// Whether two values are equal, apart from those in `known` that an import has removed.
pub fn may_equal(known: &Value, new: &Value) -> bool {
    match (known, new) {
        (Value::Array(known), Value::Array(new)) => {
            known.len() == new.len() && known.iter().zip(new).all(|(known, new)| may_equal(known, new))
        }
        (Value::Object(known), Value::Object(new)) => {
            known.len() == new.len()
                && known.iter().all(|(name, known)| new.get(name).is_some_and(|new| may_equal(known, new)))
        }
        // An import keeps the beginning of some texts: `sleep 5 <redacted>`.
        (Value::String(known), Value::String(new)) => {
            known == new || known.strip_suffix(REDACTED).is_some_and(|beginning| new.starts_with(beginning))
        }
        _ => known == new || known == REDACTED,
    }
}
