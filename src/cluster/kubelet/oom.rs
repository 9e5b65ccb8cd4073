//! How much a container's processes are protected when the node is out of memory (k/k
//! `pkg/kubelet/qos/policy.go`).

use clustersim_objects::pod::ResourceList;
use clustersim_objects::{Container, Pod};
use clustersim_protocol::wire::container::MemoryRules;
use clustersim_protocol::wire::usage::Resource;

use super::NodeShape;

const GUARANTEED: i64 = -997;
const BEST_EFFORT: i64 = 1000;

/// How the kernel limits a container's memory on a node of this shape.
pub fn memory_rules(pod: &Pod, container: &Container, shape: &NodeShape) -> MemoryRules {
    let node_memory = shape.capacity.get("memory").map_or(0, |memory| memory.value());
    let oom_score_adj = score_adjustment(pod, container, node_memory);
    MemoryRules { limit: limit(&container.resources.limits, Resource::Memory), oom_score_adj }
}

/// The limit of a resource. 0 counts as none.
pub fn limit(limits: &ResourceList, resource: Resource) -> Option<u64> {
    let limit = limits.get(resource.name())?;
    u64::try_from(limit.value()).ok().filter(|limit| *limit > 0)
}

/// The limit of a whole pod's local storage.
pub fn pod_storage_limit(pod: &Pod) -> Option<u64> {
    // Adding up all limits is expensive, and this one can only come from containers.
    let mut containers = pod.spec.containers.iter().chain(&pod.spec.init_containers);
    let is_limited = containers.any(|container| container.resources.limits.contains_key(Resource::Storage.name()));
    if is_limited { limit(&pod.spec.limits(), Resource::Storage) } else { None }
}

/// The `oom_score_adj` of a container: -1000 to 1000. The kernel first kills what has the highest
/// score: the share of the memory that it uses, in thousandths, plus this value.
///
/// Between the two extremes, a container that requests more of the node's memory has a lower value.
/// A sidecar has at most the highest value of the app containers.
pub fn score_adjustment(pod: &Pod, container: &Container, node_memory: i64) -> i64 {
    if pod.spec.priority_class_name == "system-node-critical" {
        return GUARANTEED;
    }
    match pod.spec.qos_class() {
        "Guaranteed" => return GUARANTEED,
        "BestEffort" => return BEST_EFFORT,
        _ => {}
    }
    let by_request = |container: &Container| {
        let request = container.resources.requests.get("memory").map_or(0, |request| request.value());
        let share = i128::from(request) * 1000 / i128::from(node_memory.max(1));
        1000 - i64::try_from(share).unwrap_or(i64::MAX)
    };
    let own = by_request(container);
    let is_sidecar = container.is_sidecar() && pod.spec.init_containers.iter().any(|init| init.name == container.name);
    // Upstream takes the value of the app container with the smallest request.
    let most = pod.spec.containers.iter().map(by_request).max().filter(|_| is_sidecar);
    own.min(most.unwrap_or(own)).clamp(1000 + GUARANTEED, BEST_EFFORT - 1)
}
