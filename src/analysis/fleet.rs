//! The machines of a run with a cloud: what they cost, and whom their coming and going disturbed.

use std::cmp::Reverse;

use clustersim_base::{Duration, Map, Order, SortedMap, Time};
use clustersim_objects::Key;
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::scaling::Scaling;
use clustersim_simulator::engine::record::{Bill, Disruption, Entry, Record, Rental};

/// The most points of a run. They are at least one second apart.
const MOST_POINTS: u64 = 3600;

/// Cost beside disruption.
pub struct Fleet<'r> {
    pub rentals: &'r [Rental],
    /// The start, the end, and the instants between them at which a figure had changed.
    pub points: Vec<Point>,
    /// The most machines at one time.
    pub peak: usize,
    /// The longest time that one pod was unschedulable.
    pub longest_pending: Duration,
    /// How many pods of each workload or bare pod were evicted, the highest number first.
    pub moved: Vec<(&'r Key, u64)>,
    /// [`reasons`] at the end.
    pub reasons: SortedMap<&'r Key, &'r Entry>,
}

/// The figures from the start until an instant.
#[derive(Clone, Copy)]
pub struct Point {
    pub at: Time,
    pub bill: Bill,
    /// The number of billed machines that have not joined yet.
    pub starting: usize,
    pub pods_moved: u64,
    pub pending_pods: usize,
    pub pending_time: Duration,
    pub failed_requests: u64,
}

impl Point {
    /// The dollars so far. `None` if a machine had no price.
    pub fn cost(&self) -> Option<f64> {
        (self.bill.unpriced == 0).then_some(self.bill.dollars)
    }

    pub fn hourly_cost(&self) -> Option<f64> {
        self.cost().map(|_| self.bill.hourly.dollars())
    }
}

impl<'r> Fleet<'r> {
    /// `None` if the run had no cloud.
    pub fn new(record: &'r Record) -> Option<Fleet<'r>> {
        let rentals = record.rentals.as_slice();
        if rentals.is_empty() && !record.scenario.nodes.is_empty() {
            return None;
        }
        // A cluster that begins without nodes may never get one.
        let reasons = reasons(record, Time::NEVER);
        if rentals.is_empty() && reasons.is_empty() {
            return None;
        }
        let (start, end) = (record.scenario.start, record.scenario.end);
        let period = Duration::from_secs(end.since(start).as_secs().div_ceil(MOST_POINTS).max(1));
        let point = |at: Time, disruption: &Disruption, failed_requests: u64| Point {
            at,
            bill: Bill::of(rentals, start, at),
            starting: Rental::starting(rentals, at),
            pods_moved: disruption.pods_moved,
            pending_pods: disruption.pending_pods(),
            pending_time: disruption.pending_time(at),
            failed_requests,
        };
        let (mut disruption, mut failed) = (Disruption::default(), 0);
        let mut points = vec![point(start, &disruption, 0)];
        let mut machines = rentals.iter().filter(|rental| rental.ordered.is_none()).count();
        let (mut peak, mut due) = (machines, Time::NEVER);
        let (mut owners, mut moved): (Map<&Key, &Key>, SortedMap<&Key, u64>) = Default::default();
        for entry in &record.facts {
            if due < entry.at.min(end) {
                points.push(point(std::mem::replace(&mut due, Time::NEVER), &disruption, failed));
            }
            let before = (machines, disruption.pods_moved, disruption.pending_pods(), failed);
            disruption.add(entry);
            match (&entry.fact.subject, &entry.fact.what, entry.fact.what.scaling()) {
                (Subject::Object(key), What::Created { owner: Some(owner), .. }, _) => _ = owners.insert(key, owner),
                (Subject::Object(pod), _, Some(what)) if what.is_move() => {
                    *moved.entry(owners.get(pod).copied().unwrap_or(pod)).or_default() += 1;
                }
                (_, What::Traffic { refused, reset, timeout, .. }, _) => failed += u64::from(refused + reset + timeout),
                (.., Some(Scaling::Ordered { .. })) => machines += 1,
                (.., Some(Scaling::Returned { .. })) => machines = machines.saturating_sub(1),
                _ => {}
            }
            peak = peak.max(machines);
            let has_changed = before != (machines, disruption.pods_moved, disruption.pending_pods(), failed);
            if entry.at > start && (has_changed || matches!(entry.fact.what, What::NodeReady { .. })) {
                due = due.min(entry.at.next_tick(start, period));
            }
        }
        points.extend((due < end).then(|| point(due, &disruption, failed)));
        points.push(point(end, &disruption, failed));
        let mut moved: Vec<(&Key, u64)> = moved.into_iter().collect();
        moved.order_by_key(|(_, pods)| Reverse(*pods));
        Some(Fleet { rentals, points, peak, longest_pending: disruption.longest_pending(end), moved, reasons })
    }

    /// The figures of the whole run.
    pub fn total(&self) -> &Point {
        self.points.last().expect("the end is a point")
    }
}

/// For each node the fact that says why it stays, and for each Pending pod the one that says
/// whether a node comes for it, as far as they hold at this time.
pub fn reasons(record: &Record, at: Time) -> SortedMap<&Key, &Entry> {
    let mut reasons = SortedMap::new();
    for entry in record.facts.iter().take_while(|entry| entry.at <= at) {
        let Subject::Object(key) = &entry.fact.subject else { continue };
        match (&entry.fact.what, entry.fact.what.scaling()) {
            (_, Some(Scaling::Stays(_) | Scaling::NoNode(_) | Scaling::Awaits { .. })) => {
                _ = reasons.insert(key, entry)
            }
            (What::PodBound { .. } | What::Removed { .. }, _)
            | (_, Some(Scaling::Removing { .. } | Scaling::Returned { .. })) => _ = reasons.remove(&key),
            _ => {}
        }
    }
    reasons
}
