//! The order of the workloads of a scenario with `initial: running`.
//!
//! Their pods get their nodes in that order, and in the same way in each seed. So another order
//! lets a fault hit other pods, and no number of seeds shows that this is chance.

use std::sync::Arc;

use clustersim_analysis::Analysis;
use clustersim_base::{Map, Order};
use clustersim_simulator::engine::plan::{Initial, Plan};
use clustersim_simulator::engine::record::Record;

/// Empty if the order is no matter of chance: the scheduler places the pods, or the order decides
/// which of them find no room.
pub(super) fn of(plan: &Plan, record: &Record) -> Vec<String> {
    let order = written(plan);
    if order.is_empty() || all_have_room(record) { order } else { Vec::new() }
}

/// Empty if the scheduler places the pods.
pub(super) fn written(plan: &Plan) -> Vec<String> {
    if plan.initial != Initial::Running {
        return Vec::new();
    }
    plan.workload.iter().filter(|it| it.pod_spec().is_some()).map(|it| it.key().to_string()).collect()
}

fn all_have_room(record: &Record) -> bool {
    let analysis = Analysis::new(record);
    let start = analysis.model.start;
    analysis.model.pods.iter().all(|pod| pod.created > start || pod.bound.is_some_and(|(at, _)| at <= start))
}

/// Whether the workloads that both lists have stand in another order.
pub(super) fn differs(was: &[String], is: &[String]) -> bool {
    !was.iter().filter(|name| is.contains(name)).eq(is.iter().filter(|name| was.contains(name)))
}

/// Gives the listed workloads of a plan this order. All other objects keep their places.
pub(super) fn restore(plan: &mut Plan, order: &[String]) {
    let ranks: Map<&String, usize> = order.iter().zip(0..).collect();
    let mut places = Vec::new();
    let mut workloads = Vec::new();
    for (place, object) in plan.workload.iter().enumerate() {
        if let Some(rank) = ranks.get(&object.key().to_string()) {
            places.push(place);
            workloads.push((*rank, Arc::clone(object)));
        }
    }
    workloads.order_by_key(|(rank, _)| *rank);
    for (place, (_, workload)) in places.into_iter().zip(workloads) {
        plan.workload[place] = workload;
    }
}
