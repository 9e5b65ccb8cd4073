//! Finds the fault behind a delay or a silence. Nothing passes a cause on when a message is only
//! late, so these functions choose among the faults that were under way where it mattered.
//!
//! A timeout or a missed heartbeat is blamed on the fault on its network path. Of several that
//! delay it, the one that adds the most counts, and never a slow link that adds less than 10 ms.

use std::ops::RangeInclusive;

use clustersim_base::{Duration, Name, Time};
use clustersim_protocol::wire::Address;
use clustersim_simulator::engine::plan::Impact;
use clustersim_simulator::engine::record::{Delay, FaultInfo, FaultKind, Record};

use crate::model::targets_kubelet;

/// A node's last heartbeat before a fault is at most this much older.
const HEARTBEAT: Duration = Duration::from_secs(15);

/// TCP repeats a lost segment after at most this time.
const RETRANSMISSION: Duration = Duration::from_secs(120);

/// An autoscaler shrinks its target within this time after the usage fell, by default.
const STABILIZATION: Duration = Duration::from_secs(400);

/// A smaller delay explains no failure.
const NEGLIGIBLE: Duration = Duration::from_millis(10);

/// What a fault does to the processes that it hits.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Reach {
    /// It delays only those that write to their disks: the members of etcd.
    SlowsDisk,
    Slows,
    StopsDisk,
    Stops,
}

fn reach(kind: FaultKind) -> Option<Reach> {
    let reaches = [
        (Impact::StopsProcesses, Reach::Stops),
        (Impact::StopsDisk, Reach::StopsDisk),
        (Impact::SlowsProcesses, Reach::Slows),
        (Impact::SlowsEtcd, Reach::SlowsDisk),
    ];
    reaches.into_iter().find(|(impact, _)| kind.has(*impact)).map(|(_, reach)| reach)
}

/// Whether a fault only delays, and so little that no timeout is about that.
pub(crate) fn is_negligible(fault: &FaultInfo) -> bool {
    let changes_more = fault.variant.has(Impact::ChangesUsage);
    let is_tiny = |delay: Delay| {
        delay.added() < NEGLIGIBLE && (fault.variant.has(Impact::OnlyDelays) || delay.added() * 9 < delay.usual)
    };
    !changes_more && fault.delay.is_some_and(is_tiny)
}

/// What a fault adds to the time of a request. One that adds an unknown amount counts as the least
/// that matters.
fn added_delay(fault: &FaultInfo) -> Duration {
    fault.delay.map_or(NEGLIGIBLE, Delay::added)
}

/// The position of the fault that best explains trouble in this time, among those that `hits`
/// accepts: the gravest one, and of these the last that was there when the trouble began. Of those
/// that only slow down, the one with the largest delay counts.
fn best(record: &Record, time: RangeInclusive<Time>, hits: &dyn Fn(&FaultInfo, Reach) -> bool) -> Option<usize> {
    let rank = |(position, fault): (usize, &FaultInfo)| {
        let is_latent = fault.variant.has(Impact::Latent);
        let end = if is_latent { Time::NEVER } else { fault.end(Time::NEVER) };
        let reach = reach(fault.variant).filter(|_| fault.at <= *time.end() && *time.start() <= end)?;
        let is_grave = reach >= Reach::StopsDisk && !is_latent;
        let delay = if is_grave { Duration::ZERO } else { added_delay(fault) };
        let was_there = fault.at <= *time.start() + HEARTBEAT;
        (hits(fault, reach) && !is_negligible(fault)).then_some((is_grave, was_there, delay, position))
    };
    record.scenario.faults.iter().enumerate().filter_map(rank).max().map(|(.., position)| position)
}

fn hits_control_plane(record: &Record, fault: &FaultInfo) -> bool {
    let is_hit = |(process, machine): &(Address, Name)| {
        !matches!(process, Address::Scheduler(_))
            && fault.targets.iter().any(|target| target == machine || **target == *process.to_string())
    };
    record.inventory.processes.iter().any(is_hit)
}

fn hits_machine(fault: &FaultInfo, reach: Reach, machine: &str) -> bool {
    matches!(reach, Reach::Slows | Reach::Stops) && fault.targets.iter().any(|target| **target == *machine)
}

/// Whether a fault hits the machine of a node, or only the process of its kubelet.
fn hits_kubelet(record: &Record, fault: &FaultInfo, reach: Reach, node: &str) -> bool {
    hits_machine(fault, reach, node) || targets_kubelet(record, fault, node)
}

/// A fault of a node's kubelet, or of its machine.
pub(super) fn of_kubelet(record: &Record, time: RangeInclusive<Time>, node: &str) -> Option<usize> {
    best(record, time, &|fault, reach| hits_kubelet(record, fault, reach, node))
}

/// A fault of etcd, an API server or a controller manager.
pub fn of_control_plane(record: &Record, time: RangeInclusive<Time>) -> Option<usize> {
    best(record, time, &|fault, _| hits_control_plane(record, fault))
}

/// A fault between a node's kubelet and the controller that waits for its heartbeats.
pub(super) fn of_heartbeats(record: &Record, time: RangeInclusive<Time>, node: &str) -> Option<usize> {
    best(record, time, &|fault, reach| hits_kubelet(record, fault, reach, node) || hits_control_plane(record, fault))
}

/// A fault that held a write which was `sent` in about this time, and ended before it `arrived`.
/// The sender is the kubelet of `node`, or else a controller.
pub(super) fn of_late_write(
    record: &Record,
    sent: RangeInclusive<Time>,
    arrived: Time,
    node: Option<&str>,
) -> Option<usize> {
    best(record, *sent.start()..=*sent.end() + HEARTBEAT, &|fault, reach| {
        fault.variant.has(Impact::HoldsWrites)
            && (arrived - RETRANSMISSION..=arrived).contains(&fault.end(Time::NEVER))
            && (node.is_some_and(|node| hits_kubelet(record, fault, reach, node)) || hits_control_plane(record, fault))
    })
}

/// A fault with this impact, or with any, on one of these machines.
pub(crate) fn of_machines(
    record: &Record,
    time: RangeInclusive<Time>,
    impact: Option<Impact>,
    machines: &[&str],
) -> Option<usize> {
    let hits = |fault: &FaultInfo, reach| machines.iter().any(|machine| hits_machine(fault, reach, machine));
    best(record, time, &|fault, reach| impact.is_none_or(|impact| fault.variant.has(impact)) && hits(fault, reach))
}

/// The fault in this time that delays requests most, at a target that `matters`. One that has not
/// ended comes first.
pub(crate) fn of_delay(record: &Record, time: RangeInclusive<Time>, matters: &dyn Fn(&str) -> bool) -> Option<usize> {
    let rank = |(position, fault): (usize, &FaultInfo)| {
        let delays = fault.variant.has(Impact::DelaysRequests) && !is_negligible(fault);
        let silences = fault.variant.has(Impact::DropsRequests);
        let end = fault.end(Time::NEVER);
        let is_under_way = fault.at <= *time.end() && *time.start() <= end;
        let hits = target_names(fault).any(matters);
        ((delays || silences) && is_under_way && hits).then_some((
            end >= *time.end(),
            delays,
            added_delay(fault),
            position,
        ))
    };
    record.scenario.faults.iter().enumerate().filter_map(rank).max().map(|(.., position)| position)
}

/// The last fault that has given a workload another usage, if an autoscaler may still react to it.
pub(super) fn of_usage(record: &Record, at: Time, workload: &str) -> Option<usize> {
    record.scenario.faults.iter().rposition(|fault| {
        let is_recent = fault.at <= at && at - STABILIZATION <= fault.end(Time::NEVER);
        fault.variant.has(Impact::ChangesUsage) && is_recent && target_names(fault).any(|name| name == workload)
    })
}

/// The targets of a fault, without their namespaces.
fn target_names(fault: &FaultInfo) -> impl Iterator<Item = &str> {
    fault.targets.iter().filter_map(|target| target.rsplit('/').next())
}
