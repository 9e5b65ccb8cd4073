//! Test traffic, and the requests to a Service that failed in its worst minute.

use clustersim_base::{Duration, SortedMap};
use clustersim_objects::{Key, Object, Service};
use clustersim_protocol::wire::MachineId;
use clustersim_protocol::wire::usage::Level;
use clustersim_simulator::engine::plan::{Balancer, Behaviour, Machine, Plan, Traffic};

use super::Measured;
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
pub fn end_after_failures(plan: &mut Plan, with: &Measured) {
    if plan.behaviours.values().any(needs_all_requests) {
        return;
    }
    for source in &mut plan.traffic {
        let last = with.requests.get(&source.service).and_then(|all| all.iter().rposition(|it| it.failed > 0));
        source.end = with.begin + Duration::from_secs(last.map_or(0, |last| last as u64 + 62));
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

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Requests {
    pub sent: u32,
    pub failed: u32,
}

/// The requests to each Service, in each second since the first change.
pub type RequestLog = SortedMap<Key, Vec<Requests>>;

/// Adds the requests of one more client, second by second.
pub fn add(all: &mut Vec<Requests>, more: &[Requests]) {
    all.iter_mut().zip(more).for_each(|(all, more)| *all = sum(&[*all, *more]));
    all.extend_from_slice(more.get(all.len()..).unwrap_or_default());
}

pub fn sum(seconds: &[Requests]) -> Requests {
    let add = |sum: Requests, more: &Requests| Requests {
        sent: sum.sent.saturating_add(more.sent),
        failed: sum.failed.saturating_add(more.failed),
    };
    seconds.iter().fold(Requests::default(), add)
}

/// The requests of the 60 seconds with the most failures that the run without the change lacks.
/// Minutes in which they are harm come first. Also returns whether they are.
pub fn worst_minute(with: &[Requests], without: &[Requests], max_failed: f64) -> Option<(bool, Requests)> {
    let length = with.len().clamp(1, 60);
    // The sums up to each second: sent, failed, and failed without the change.
    let mut sums = vec![[0; 3]];
    for (second, requests) in with.iter().enumerate() {
        let ([sent, failed, anyway], more) = (sums[second], without.get(second).map_or(0, |it| it.failed));
        sums.push([sent + u64::from(requests.sent), failed + u64::from(requests.failed), anyway + u64::from(more)]);
    }
    let minutes = sums.iter().zip(sums.iter().skip(length)).map(|(from, until)| {
        let count = |index: usize| u32::try_from(until[index] - from[index]).unwrap_or(u32::MAX);
        let (sent, failed) = (count(0), count(1).saturating_sub(count(2)));
        (clustersim_analysis::harms::are_too_many(failed.into(), sent.into(), max_failed), Requests { sent, failed })
    });
    minutes.max_by_key(|(is_harm, minute)| (*is_harm, minute.failed))
}
