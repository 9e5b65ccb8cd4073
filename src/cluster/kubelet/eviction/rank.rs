//! The order in which pods are evicted, and the message that each of them gets
//! (`eviction/helpers.go`).

use std::cmp::Reverse;
use std::fmt::Write as _;

use clustersim_base::Order;
use clustersim_objects::{Pod, Quantity};
use clustersim_protocol::wire::reasons::Eviction;

use super::thresholds::{Observations, Resource, Threshold};

/// A pod that may be evicted, with its usage and request of the resource that is short.
#[derive(Clone, Debug, PartialEq)]
pub struct Candidate<P> {
    pub pod: P,
    pub priority: i64,
    pub usage: i64,
    /// 0 for inodes and processes, which can't be requested.
    pub request: i64,
}

/// Sorts pods by the order in which they are evicted: pods that use more than they request, then
/// those with a lower priority, then those that exceed their request by more.
///
/// Process numbers have no requests, so priority comes first and then the number of processes.
pub fn rank<P>(resource: Resource, pods: &mut [Candidate<P>]) {
    pods.order_by_key(|pod| {
        let over = pod.usage - pod.request;
        (resource != Resource::Pids && over <= 0, pod.priority, Reverse(over))
    });
}

/// The message of an evicted pod. `usage` has what each container uses of the resource, by its
/// name. Upstream mentions containers only for resources that they can request.
pub fn message(threshold: &Threshold, observed: &Observations, pod: &Pod, usage: &[(&str, i64)]) -> String {
    let resource = threshold.signal.resource();
    let is_in_bytes = matches!(resource, Resource::Memory | Resource::Storage);
    let mut text = format!("{}. ", Eviction::LowOn(resource.name().into()));
    if let Some(observation) = observed.get(&threshold.signal) {
        let (quantity, available) = (threshold.quantity(observation.capacity), observation.available);
        let quantity =
            if threshold.is_share() || is_in_bytes { Quantity::from_bytes } else { Quantity::from_units }(quantity);
        let available = if is_in_bytes { Quantity::from_bytes } else { Quantity::from_units }(available);
        let _ = write!(text, "Threshold quantity: {quantity}, available: {available}. ");
    }
    for (name, used) in usage.iter().filter(|_| is_in_bytes) {
        let containers = pod.spec.init_containers.iter().chain(&pod.spec.containers);
        let request = containers
            .into_iter()
            .find(|container| container.name == **name)
            .and_then(|container| container.resources.requests.get(resource.name()).copied());
        let request = request.unwrap_or_default();
        let used = Quantity::from_bytes(*used);
        if used > request {
            let _ = write!(
                text,
                "Container {name} was using {used}, request is {request}, has larger consumption of {}. ",
                resource.name()
            );
        }
    }
    text
}
