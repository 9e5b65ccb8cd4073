//! A pod on a stopped node stays an endpoint until the control plane notices the loss.

use clustersim_simulator::engine::plan::Impact;

use super::{Failure, Found};

pub fn find(failure: &Failure) -> Option<Found> {
    let (model, pod) = (failure.model, failure.pod);
    let stops = model.levels().stops.of_number(pod.bound?.1);
    let stop =
        stops.iter().rfind(|stop| stop.from <= failure.at && failure.at <= stop.until && pod.created < stop.from)?;
    let stops_machine = model.faults()[model.fault_of(stop.fact)?].variant.has(Impact::StopsMachine);
    let is_lost = stops_machine && pod.deleted.is_none_or(|deleted| deleted.at > stop.from);
    is_lost.then(|| Found::new("pods on a lost node get requests until the node counts as not Ready").general())
}
