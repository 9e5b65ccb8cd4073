//! How much a container's processes are protected when the node is out of memory (k/k
//! `pkg/kubelet/qos/policy.go`).

use clustersim_base::Name;
use clustersim_objects::pod::ResourceList;
use clustersim_objects::{Container, Pod, Quantity};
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

/// The `emptyDir` volume that holds a container's local storage, and its `sizeLimit`. That is the
/// largest one on disk to which the container can write. `None` if that one has no limit.
pub fn empty_dir<'p>(pod: &'p Pod, container: &Container) -> Option<(&'p Name, Quantity)> {
    let mounts = container.rest.get("volumeMounts")?.as_array()?;
    let is_written = |name: &str| mounts.iter().any(|mount| mount["name"] == name && mount["readOnly"] != true);
    let limits = pod.spec.volumes.iter().filter_map(|volume| {
        let source = volume.rest.get("emptyDir").filter(|it| it["medium"].as_str().is_none_or(str::is_empty))?;
        let limit = &source["sizeLimit"];
        let limit = Quantity::parse(&limit.as_str().map_or_else(|| limit.to_string(), str::to_owned));
        is_written(&volume.name).then(|| Some((&volume.name, limit.filter(|limit| limit.value() > 0)?)))
    });
    limits.collect::<Option<Vec<_>>>()?.into_iter().max_by_key(|(_, limit)| limit.value())
}

/// The use of local storage from which the kubelet has to look at a container's `emptyDir`. The
/// containers that share it can't exceed its limit until one of them exceeds its share.
pub fn empty_dir_share(pod: &Pod, container: &Container) -> Option<u64> {
    let volume = empty_dir(pod, container)?;
    let all = pod.spec.containers.iter().chain(&pod.spec.init_containers);
    Some(volume.1.value().unsigned_abs() / all.filter(|it| empty_dir(pod, it) == Some(volume)).count().max(1) as u64)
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
