//! A drain leaves the pods of DaemonSets, so they are still endpoints when their node is removed.

use super::{Failure, Found};

pub fn find(failure: &Failure) -> Option<Found> {
    let by_fault = failure.cause.and_then(|cause| failure.model.fault_of(failure.model.position(cause.id)?));
    let stops = failure.model.levels().stops.of_number(failure.pod.bound?.1);
    let mut ends = stops.iter().map(|stop| stop.from).chain(failure.node_removed);
    let is_removed = by_fault.is_none() && ends.any(|end| end <= failure.at);
    if !failure.workload.kind().has_pod_per_node() || !is_removed {
        return None;
    }
    Some(Found::new(format!("pods of {} still get requests after their node is removed", failure.name())))
}
