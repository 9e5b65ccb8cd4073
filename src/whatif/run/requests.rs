//! Test traffic, for a cluster whose real clients are not known.

use clustersim_analysis::difference::Course;
use clustersim_analysis::metrics::HarmKind;
use clustersim_base::{Duration, SortedMap};
use clustersim_objects::{Key, Object, Service};
use clustersim_protocol::wire::MachineId;
use clustersim_protocol::wire::usage::Level;
use clustersim_simulator::engine::plan::{Balancer, Behaviour, Machine, Plan, Traffic};

use crate::change::experiment::Experiment;

/// Test requests per second to each Service, in thousandths.
const RATE: u64 = 5_000;
/// The same for all Services together. It keeps the runs of large clusters short.
const TOTAL_RATE: u64 = 200_000;
/// No Service gets fewer.
const LEAST_RATE: u64 = 500;

/// Adds a client for each Service with a selector and an address. Returns whether there is any.
pub fn add_test_traffic(plan: &mut Plan) -> bool {
    let is_served = |service: &Service| {
        !service.spec.selector.is_empty() && !service.is_headless() && service.spec.kind != "ExternalName"
    };
    let services = plan.manifests().filter(|object| object.as_service().is_some_and(is_served));
    let is_balanced = |object: &Object| object.as_service().is_some_and(Balancer::is_implied_by);
    let services: SortedMap<Key, bool> = services.map(|object| (object.key(), is_balanced(object))).collect();
    let Some(share) = TOTAL_RATE.checked_div(services.len() as u64) else { return false };
    // The faults have their machines already, so none hits this one.
    let machine = MachineId(plan.machines.len() as u32);
    plan.machines.push(Machine { name: "test-client".into(), ..plan.machines[0].clone() });
    // It stands for the real clients. If a policy dropped all its requests, it would show no harm.
    plan.networking.unfiltered = Some(machine);
    let start = plan.start;
    let rate_milli = (share / 100 * 100).clamp(LEAST_RATE, RATE);
    let client = |service| Traffic { is_countable: true, ..Traffic::new(service, rate_milli, start, vec![machine]) };
    plan.traffic.extend(services.keys().cloned().map(client));
    for (service, _) in services.into_iter().filter(|(_, is_balanced)| *is_balanced) {
        plan.networking.balancers.entry(service).or_default();
    }
    true
}

/// Ends the test traffic to each Service a minute after its last failure in the run `with` the
/// change. Later requests of the other run could excuse nothing, and are most of its cost.
pub fn end_after_failures(plan: &mut Plan, with: &Course) {
    if plan.behaviours.values().any(needs_all_requests) {
        return;
    }
    // A Service may be slow without the change too.
    for source in plan.traffic.iter_mut().filter(|it| !with.has_harm(HarmKind::SlowSeconds, &it.service)) {
        let last = with.requests.get(&source.service).and_then(|all| all.failing().last());
        source.end = with.begin + Duration::from_secs(last.map_or(0, |last| last + 62));
    }
}

/// Removes the test traffic from a run whose requests are not judged, unless it has an effect.
pub fn end_needless(experiment: &Experiment, plan: &mut Plan) {
    if experiment.has_test_traffic && !plan.behaviours.values().any(needs_all_requests) {
        plan.traffic.clear();
    }
}

/// Whether requests affect the containers, or fail at random times.
fn needs_all_requests(behaviour: &Behaviour) -> bool {
    let usage = &behaviour.usage;
    let levels = [&usage.cpu, &usage.memory, &usage.storage, &usage.inodes, &usage.pids];
    levels.iter().any(|level| matches!(level, Some(Level::PerRequest { .. })))
        || behaviour.serving.is_some()
        || behaviour.failures.is_some()
        || behaviour.error_rate > 0.0
        || behaviour.calls.is_some()
        || behaviour.containers.values().any(needs_all_requests)
}
