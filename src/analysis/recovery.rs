//! What each fault and step did to pods and to clients: the rows of `recovery.csv`.
//!
//! A fault has one row for each workload that lost pods or available replicas because of it. A
//! fault that affected no workload has one row without a workload. A step has a row for each
//! workload that it left with fewer available replicas than before.
//!
//! The chain of causes decides which fault a loss belongs to. A deletion or shortfall that was
//! caused by a step or by another fault is not counted. If the chain contains neither, the loss
//! belongs to the last fault before it, if that is still under way.
//!
//! These figures are those of the control plane, which notices a lost node only after some time.
//! What clients saw is in [`Recovery::requests`]: the failed requests to the Service that has the
//! name of the workload. Those to other Services have rows of their own.

mod hits;

use clustersim_base::{Duration, Order, SortedMap, Time};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_simulator::engine::record::FaultInfo;

use super::availability::{self, SLOW, Shortage, Span};
use super::failures::{self, ByOrigin, Failures};
use super::model::{Model, Pod, path_name};
use super::origin::Origin;

/// How long a workload must have all its replicas before it counts as ready again. The value is our
/// choice.
pub const STEADY: Duration = Duration::from_secs(10);

/// A row of `recovery.csv`. Times are `None` if it never happened.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Recovery {
    pub origin: Origin,
    pub workload: Option<usize>,
    /// When the fault or step began.
    pub at: Time,
    /// When the control plane first noticed that the workload had lost a node or a pod. Without a
    /// workload: when it first reacted to the fault.
    pub detected: Option<Time>,
    /// The first and last deletion of an affected pod.
    pub evicted: Option<Time>,
    pub evicted_last: Option<Time>,
    /// The number of affected pods that were deleted.
    pub lost: usize,
    /// When as many new pods were bound to nodes as had been deleted.
    pub replaced: Option<Time>,
    pub ready_again: Option<Time>,
    /// The integral of the missing replicas over time, in pod-nanoseconds.
    pub unavailable: u128,
    /// The total time without any available replica.
    pub down: Duration,
    /// The requests that failed.
    pub requests: Option<Failures>,
}

/// All rows.
pub struct Recoveries {
    /// The rows of the faults, in the order of faults and workloads.
    pub faults: Vec<Recovery>,
    /// The rows of steps, of other Services, and of requests that failed for another reason.
    pub others: Vec<Recovery>,
}

/// Computes all rows.
pub fn recoveries(model: &Model) -> Recoveries {
    let mut failed = failures::by_origin(model);
    let mut faults = of_faults(model);
    let mut others = of_steps(model);
    let services = model.traffic.iter().map(|traffic| path_name(traffic.service)).zip(0..).collect();
    for row in faults.iter_mut().chain(&mut others) {
        row.requests = take_requests(model, row, &services, &mut failed);
    }
    others.extend(failed.into_iter().map(|((origin, _), requests)| Recovery {
        requests: Some(requests),
        ..Recovery::new(origin, model.began(origin), None)
    }));
    Recoveries { faults, others }
}

/// Removes the failed requests that belong into a row: those to the Service with the name of the
/// workload, or, without a workload, those to the first Service.
fn take_requests(
    model: &Model,
    row: &Recovery,
    services: &clustersim_base::Map<String, usize>,
    failed: &mut ByOrigin,
) -> Option<Failures> {
    let found = match row.workload {
        Some(workload) => (row.origin, *services.get(&path_name(model.workloads[workload].key))?),
        None => failed.keys().copied().find(|(origin, _)| *origin == row.origin)?,
    };
    failed.remove(&found)
}

fn of_faults(model: &Model) -> Vec<Recovery> {
    let mut rows = Vec::new();
    for ((number, fault), hit) in model.faults().iter().enumerate().zip(hits::by_fault(model)) {
        if fault.at > model.end {
            continue;
        }
        let origin = Origin::Fault(number);
        let before = rows.len();
        for (&workload, pods) in &hit.workloads {
            let mut row = Recovery { workload: Some(workload), ..Recovery::new(origin, fault.at, None) };
            count_replacements(model, &mut row, pods.iter().map(|&pod| &model.pods[pod]));
            measure_shortages(model, &mut row, workload, fault.at);
            // Every run of a Job lacks its pods while they start.
            let mut spans = caused_by(model, origin, workload, fault.at).flat_map(|(_, spans)| spans);
            let is_usual = model.workloads[workload].key.kind().is_finite() && spans.all(|span| span.length() <= SLOW);
            if !pods.is_empty() || row.unavailable > 0 && !is_usual {
                row.detected = hit.detected(model, workload, fault.at);
                rows.push(row);
            }
        }
        if rows.len() == before {
            rows.push(Recovery::new(origin, fault.at, detected(model, number, fault)));
        }
    }
    rows
}

/// The rows of the steps, requests and loads that made a workload lose pods that it wanted.
fn of_steps(model: &Model) -> Vec<Recovery> {
    // The first loss of each workload because of each step.
    let mut hurt: SortedMap<(Origin, usize), Time> = SortedMap::new();
    // The pods of a Job stop being available when their work is done.
    for (workload, of) in model.workloads.iter().enumerate().filter(|(_, of)| !of.key.kind().is_finite()) {
        for span in model.shortages(workload).iter().flat_map(|shortage| &shortage.spans).filter(|span| span.is_loss) {
            let origin = model.origin(of.steps[span.index].fact);
            if origin.is_change() {
                hurt.entry((origin, workload)).or_insert(span.from);
            }
        }
    }
    let row = |((origin, workload), first)| {
        let mut row = Recovery { workload: Some(workload), ..Recovery::new(origin, model.began(origin), None) };
        count_replacements(model, &mut row, model.pods_of(workload));
        // Replicas that the step itself added are not missing before they start.
        measure_shortages(model, &mut row, workload, first);
        row
    };
    hurt.into_iter().map(row).collect()
}

impl Recovery {
    fn new(origin: Origin, at: Time, detected: Option<Time>) -> Recovery {
        Recovery {
            origin,
            workload: None,
            at,
            detected,
            evicted: None,
            evicted_last: None,
            lost: 0,
            replaced: None,
            ready_again: None,
            unavailable: 0,
            down: Duration::ZERO,
            requests: None,
        }
    }

    /// The number of the fault; `None` for a step.
    pub fn fault(&self) -> Option<usize> {
        if let Origin::Fault(fault) = self.origin { Some(fault) } else { None }
    }

    /// The number of requests that failed.
    pub fn failed_requests(&self) -> u64 {
        self.requests.map_or(0, |failed| failed.requests)
    }
}

/// When the control plane first noticed a fault that hurt no workload: an affected node is not
/// Ready, a target is given up as silent, a new leader replaces an affected one, or there is any
/// other reaction that the fault caused.
fn detected(model: &Model, number: usize, fault: &FaultInfo) -> Option<Time> {
    let nodes = model.nodes_hit(fault);
    let is_target = |subject: &Subject| match subject {
        Subject::Object(key) => nodes.iter().any(|&node| model.nodes[node].name == key.name()),
        other => fault.targets.iter().any(|target| *target == other.to_string().as_str()),
    };
    let targets_are = |prefix: &str| fault.targets.iter().any(|target| target.starts_with(prefix));
    let reacts = |&&index: &&usize| {
        let entry = &model.record.facts[index];
        match &model.root(index).what {
            What::FaultInjected { fault: by, .. } => return model.fault_order(*by) == number,
            What::StepBegan { .. } | What::StepDone { .. } | What::StepFailed { .. } => return false,
            _ => {}
        }
        match &entry.fact.what {
            What::NodeReady { .. } => is_target(&entry.fact.subject),
            What::Silent { of, .. } => is_target(of),
            What::BecameLeader { .. } => targets_are("etcd-"),
            What::Leading => targets_are("controller-manager-") || targets_are("scheduler-"),
            _ => false,
        }
    };
    let earlier = model.reactions.partition_point(|&index| model.record.facts[index].at < fault.at);
    model.reactions[earlier..].iter().find(reacts).map(|&index| model.record.facts[index].at)
}

/// Fills `evicted`, `evicted_last`, `lost` and `replaced`.
fn count_replacements<'m>(model: &Model, row: &mut Recovery, pods: impl Iterator<Item = &'m Pod<'m>>) {
    let mut evictions: Vec<Time> = pods
        .filter_map(|pod| pod.deleted)
        .filter(|deleted| deleted.at >= row.at && model.responsible(deleted.fact) == row.origin)
        .map(|deleted| deleted.at)
        .collect();
    evictions.order();
    row.lost = evictions.len();
    row.evicted = evictions.first().copied();
    row.evicted_last = evictions.last().copied();
    let (Some(first), Some(workload)) = (row.evicted, row.workload) else { return };
    let mut successors: Vec<Time> = model
        .pods_of(workload)
        .filter(|pod| pod.created >= first)
        .filter_map(|pod| pod.bound.map(|(at, _)| at))
        .collect();
    successors.order();
    row.replaced = successors.get(row.lost - 1).copied();
}

/// Fills `ready_again`, `unavailable` and `down` from the shortages since `from`.
fn measure_shortages(model: &Model, row: &mut Recovery, workload: usize, from: Time) {
    let mut deciding = None;
    for (number, spans) in caused_by(model, row.origin, workload, from) {
        let pod_time = |span: &Span| u128::from(span.missing()) * u128::from(span.length().nanos());
        let all = &model.shortages(workload)[number].spans;
        let is_other = |span: usize| {
            let origin = model.responsible(model.workloads[workload].steps[all[span].index].fact);
            origin != row.origin && (matches!(origin, Origin::Fault(_)) || (origin.is_change() && all[span].is_loss))
        };
        // Records before 0.4.0 keep their figures.
        let own =
            availability::shares(all).into_iter().filter(|(span, _)| !(model.record.has_reasons && is_other(*span)));
        row.unavailable += spans.iter().map(pod_time).sum::<u128>().min(own.map(|(_, share)| share).sum());
        row.down += availability::length(spans.iter().filter(|span| span.has == 0));
        // A step or an autoscaler may take pods away several times, as one node follows another.
        let is_repeated = matches!(row.origin, Origin::Autoscaler | Origin::Step(_));
        if deciding.is_none() || is_repeated {
            deciding = Some(number);
        }
    }
    let is_steady = |shortage: &&Shortage| shortage.recovered_for.is_some_and(|time| time >= STEADY);
    row.ready_again = deciding.and_then(|number| model.shortages(workload)[number..].iter().find(is_steady)?.until);
}

/// The parts of a workload's shortages since `from` that belong to a fault or step, each with the
/// number of its shortage. A part lasts from when the origin begins or deepens the shortage until
/// all replicas are available again.
fn caused_by<'m>(
    model: &'m Model,
    origin: Origin,
    workload: usize,
    from: Time,
) -> impl Iterator<Item = (usize, &'m [Span])> {
    let (steps, all) = (&model.workloads[workload].steps, model.shortages(workload));
    let earlier = all.partition_point(|shortage| shortage.until.is_some_and(|until| until <= from));
    (earlier..all.len()).filter_map(move |number| {
        let spans = &all[number].spans;
        let is_worse = |at: usize| at == 0 || spans[at].is_loss || spans[at].missing() > spans[at - 1].missing();
        let is_due = |at: &usize| is_worse(*at) && model.responsible(steps[spans[*at].index].fact) == origin;
        Some((number, &spans[(spans.partition_point(|span| span.from < from)..spans.len()).find(is_due)?..]))
    })
}
