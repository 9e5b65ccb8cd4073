//! Preemption with fair sharing (`fairPreemptions`, and the package `fairsharing`). Victims come
//! from the subtree with the highest share. The shares count the waiting workload.

use std::cmp::{Ordering, Reverse};

use clustersim_protocol::wire::queueing::PreemptionReason;

use super::{Candidate, Need, Target};
use crate::Kueue;
use crate::quota::Member;
use crate::setup::configuration::FairStrategy;
use crate::shares::Share;

/// The candidates that are left (`TargetClusterQueueOrdering`).
struct Remaining {
    /// By [`Member`]. The next candidate of a queue is its last.
    candidates: Vec<Vec<Candidate>>,
    /// By [`Member`]: whether it has no more victims to give.
    is_pruned: Vec<bool>,
}

impl Remaining {
    fn new(members: usize, all: Vec<Candidate>) -> Remaining {
        let mut remaining = Remaining { candidates: vec![Vec::new(); members], is_pruned: vec![false; members] };
        for candidate in all {
            remaining.candidates[candidate.queue.0].push(candidate);
        }
        for candidates in &mut remaining.candidates {
            candidates.sort_unstable_by_key(|candidate| Reverse(*candidate));
        }
        remaining
    }
}

/// The state of one search.
#[derive(Default)]
struct Search {
    targets: Vec<Target>,
    /// The candidates that the first strategy has refused.
    refused: Vec<Candidate>,
}

impl Kueue {
    pub(super) fn fair_targets(&mut self, need: &Need) -> Vec<Target> {
        let mut all = Vec::new();
        for queue in &self.quotas.branch(self.quotas.root(need.queue)).all_queues {
            if *queue == need.queue || self.quotas.borrows_any(*queue, need.contested) {
                all.extend(self.candidates_in(*queue, need));
            }
        }
        if all.is_empty() {
            return Vec::new();
        }
        let mut search = Search::default();
        self.quotas.count(need.queue, need.quota, 1);
        let has_second_strategy = self.setup.configuration.fair_sharing.len() > 1;
        let fits = self.first_strategy(need, all, &mut search)
            || (has_second_strategy && self.second_strategy(need, &mut search));
        self.quotas.count(need.queue, need.quota, -1);
        if !fits {
            self.count_targets(&search.targets, 1);
            return Vec::new();
        }
        self.spare_needless(need, search.targets, true)
    }

    /// Returns whether the workload fits (`runFirstFsStrategy`).
    fn first_strategy(&mut self, need: &Need, all: Vec<Candidate>, search: &mut Search) -> bool {
        let mut remaining = Remaining::new(self.quotas.members(), all);
        let is_within_nominal = !self.quotas.borrows_any(need.queue, need.contested);
        while let Some(queue) = self.next_queue(need, &mut remaining) {
            let candidates = &mut remaining.candidates[queue.0];
            let target = if queue == need.queue {
                candidates.pop().map(|it| it.target(PreemptionReason::InClusterQueue))
            } else if is_within_nominal {
                candidates.pop().map(|it| it.target(PreemptionReason::InCohortReclamation))
            } else {
                self.first_fair_victim(need, queue, candidates, &mut search.refused)
            };
            if target.is_some_and(|target| self.take(need, target, search)) {
                return true;
            }
        }
        false
    }

    fn first_fair_victim(
        &mut self,
        need: &Need,
        queue: Member,
        candidates: &mut Vec<Candidate>,
        refused: &mut Vec<Candidate>,
    ) -> Option<Target> {
        let [own, other] = self.rivals(need.queue, queue);
        let own_share = self.quotas.share(own);
        let to_initial_share = own_share.compare(self.quotas.share(other));
        while let Some(candidate) = candidates.pop() {
            let is_fair = match self.setup.configuration.fair_sharing[0] {
                FairStrategy::LessThanInitialShare => to_initial_share.is_lt(),
                FairStrategy::LessThanOrEqualToFinalShare => {
                    to_initial_share.is_le() && own_share.compare(self.share_without(other, candidate)).is_le()
                }
            };
            if is_fair {
                return Some(candidate.target(PreemptionReason::InCohortFairSharing));
            }
            refused.push(candidate);
        }
        None
    }

    fn share_without(&mut self, member: Member, candidate: Candidate) -> Share {
        self.count_usage(candidate.id, -1);
        let share = self.quotas.share(member);
        self.count_usage(candidate.id, 1);
        share
    }

    /// Takes at most one victim from each queue (`runSecondFsStrategy`).
    fn second_strategy(&mut self, need: &Need, search: &mut Search) -> bool {
        let mut remaining = Remaining::new(self.quotas.members(), std::mem::take(&mut search.refused));
        while let Some(queue) = self.next_queue(need, &mut remaining) {
            remaining.is_pruned[queue.0] = true;
            let [own, other] = self.rivals(need.queue, queue);
            if self.quotas.share(own).compare(self.quotas.share(other)).is_lt()
                && let Some(candidate) = remaining.candidates[queue.0].pop()
                && self.take(need, candidate.target(PreemptionReason::InCohortFairSharing), search)
            {
                return true;
            }
        }
        false
    }

    /// Subtracts the usage of a victim. Returns whether the workload fits then.
    fn take(&mut self, need: &Need, target: Target, search: &mut Search) -> bool {
        self.count_usage(target.id, -1);
        search.targets.push(target);
        self.quotas.count(need.queue, need.quota, -1);
        let fits = self.has_room(need, true);
        self.quotas.count(need.queue, need.quota, 1);
        fits
    }

    /// The members above two queues whose parent is their lowest common cohort (`getAlmostLCAs`).
    fn rivals(&self, one: Member, other: Member) -> [Member; 2] {
        let highest_without = |queue, other| {
            let apart = self.quotas.path(queue).take_while(|member| self.quotas.path(other).all(|it| it != *member));
            apart.last().unwrap_or(queue)
        };
        [highest_without(one, other), highest_without(other, one)]
    }

    /// The queue from which the next victim comes.
    fn next_queue(&self, need: &Need, remaining: &mut Remaining) -> Option<Member> {
        let root = self.quotas.root(need.queue);
        if root == need.queue {
            return Some(root).filter(|root| !remaining.candidates[root.0].is_empty());
        }
        while !remaining.is_pruned[root.0] {
            if let Some(queue) = self.descend(need, root, remaining) {
                return Some(queue);
            }
        }
        None
    }

    /// Follows the highest shares down. `None` if that has only pruned a cohort (`nextTarget`).
    fn descend(&self, need: &Need, cohort: Member, remaining: &mut Remaining) -> Option<Member> {
        let branch = self.quotas.branch(cohort);
        let mut highest: Option<(Member, Share)> = None;
        for child in branch.queues.iter().chain(&branch.cohorts).copied() {
            let is_queue = child.0 < self.queues.len();
            if remaining.is_pruned[child.0] || (is_queue && remaining.candidates[child.0].is_empty()) {
                continue;
            }
            let share = self.quotas.share(child);
            if !share.is_borrowing && self.quotas.path(need.queue).all(|member| member != child) {
                remaining.is_pruned[child.0] = true;
                continue;
            }
            let next = |member: Member| remaining.candidates[member.0].last();
            let is_higher = highest.is_none_or(|(other, other_share)| match share.compare(other_share) {
                Ordering::Equal => !is_queue || next(child) < next(other),
                order => order.is_gt(),
            });
            if is_higher {
                highest = Some((child, share));
            }
        }
        match highest {
            Some((queue, _)) if queue.0 < self.queues.len() => Some(queue),
            Some((cohort, _)) => self.descend(need, cohort, remaining),
            None => {
                remaining.is_pruned[cohort.0] = true;
                None
            }
        }
    }
}
