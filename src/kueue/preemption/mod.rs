//! Chooses the workloads that must stop for another one (`scheduler/preemption`).
//!
//! Both algorithms take victims until the workload fits. They then go backwards, and spare each
//! victim that they don't need.

mod ceiling;
mod classical;
mod fair;

use std::cmp::Reverse;

pub use ceiling::{Ceilings, UsageByPriority};
use clustersim_protocol::wire::queueing::PreemptionReason;

use crate::quota::{Amounts, FlavorResource, Member};
use crate::setup::specs::Victims;
use crate::topology::{Occupancy, SetRequest};
use crate::{Kueue, WorkloadId};

/// What a waiting workload needs.
pub struct Need<'a> {
    pub id: WorkloadId,
    pub queue: Member,
    pub quota: &'a Amounts,
    /// A victim must use one of these.
    pub contested: &'a [FlavorResource],
    pub sets: &'a [SetRequest],
}

/// A chosen victim.
#[derive(Clone, Copy, Debug)]
pub struct Target {
    pub id: WorkloadId,
    pub queue: Member,
    pub reason: PreemptionReason,
}

/// A possible victim. The first in this order goes first (`CandidatesOrdering`).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
struct Candidate {
    is_running: bool,
    is_own: bool,
    priority: i64,
    admission: Reverse<u64>,
    id: WorkloadId,
    queue: Member,
}

impl Candidate {
    fn target(self, reason: PreemptionReason) -> Target {
        Target { id: self.id, queue: self.queue, reason }
    }
}

impl Kueue {
    /// Empty if no allowed victims make room.
    pub(crate) fn find_targets(&mut self, need: &Need) -> Vec<Target> {
        let may_succeed = self.is_below_ceilings(need);
        // The tests check that this shortcut changes nothing.
        if !may_succeed && !cfg!(test) {
            return Vec::new();
        }
        let targets = if self.shares_fairly() { self.fair_targets(need) } else { self.classical_targets(need) };
        assert!(may_succeed || targets.is_empty(), "{:?} has victims beyond its ceiling: {targets:?}", need.id);
        targets
    }

    /// The workloads of a queue that the policies of the preemptor allow as victims.
    fn candidates_in(&self, queue: Member, need: &Need) -> impl Iterator<Item = Candidate> {
        let is_own = queue == need.queue;
        let policies = self.setup.queues[need.queue.0].spec.preemption;
        let policy = if is_own { policies.within_cluster_queue } else { policies.reclaim_within_cohort };
        let policy = if self.setup.queues[queue.0].inactive.is_some() { Victims::Never } else { policy };
        let own_priority = self.class_of(need.id).priority;
        let own_age = self.workload(need.id).queued_at;
        let highest = highest_victim(policy, own_priority);
        let admitted =
            self.queues[queue.0].admitted.iter().take_while(move |(priority, ..)| Some(*priority) <= highest);
        admitted.filter_map(move |&(priority, admission, id)| {
            let workload = self.workload(id);
            let grant = workload.grant();
            let is_too_old = policy != Victims::Any && priority == own_priority && workload.queued_at <= own_age;
            let is_in_the_way = grant.quota.iter().any(|(resource, _)| need.contested.contains(resource));
            let is_running = grant.eviction.is_none();
            (is_in_the_way && !is_too_old).then_some(Candidate { is_running, is_own, priority, admission, id, queue })
        })
    }

    /// `workloadFits`
    fn has_room(&mut self, need: &Need, may_borrow: bool) -> bool {
        let fits = |&(resource, amount): &(FlavorResource, i64)| {
            amount <= self.quotas.available(need.queue, resource)
                && (may_borrow || !self.quotas.account(need.queue, resource).borrows_with(amount))
        };
        need.quota.iter().all(fits) && self.topologies.place_all(need.sets, Occupancy::Present).is_ok()
    }

    /// Spares the needless ones among victims whose usage is subtracted (`fillBackWorkloads`), and
    /// counts all of them again.
    fn spare_needless(&mut self, need: &Need, mut targets: Vec<Target>, may_borrow: bool) -> Vec<Target> {
        for position in (0..targets.len().saturating_sub(1)).rev() {
            self.count_usage(targets[position].id, 1);
            if self.has_room(need, may_borrow) {
                targets.swap_remove(position);
            } else {
                self.count_usage(targets[position].id, -1);
            }
        }
        self.count_targets(&targets, 1);
        targets
    }

    pub(crate) fn count_targets(&mut self, targets: &[Target], sign: i64) {
        for target in targets {
            self.count_usage(target.id, sign);
        }
    }
}

/// The highest priority that a victim may have. `None` if there are no victims.
fn highest_victim(policy: Victims, priority: i64) -> Option<i64> {
    match policy {
        Victims::Never => None,
        Victims::LowerPriority => priority.checked_sub(1),
        Victims::LowerOrNewerEqualPriority => Some(priority),
        Victims::Any => Some(i64::MAX),
    }
}
