//! Preemption without fair sharing (`classicalPreemptions`, and the package `classical`).

use clustersim_protocol::wire::queueing::PreemptionReason;

use super::{Candidate, Need, Target};
use crate::Kueue;
use crate::quota::Member;
use crate::setup::specs::Victims;

/// The right of the preemptor to a candidate's quota, from the strongest to the weakest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Claim {
    /// The preemptor fits the quota of a subtree that does not have the candidate.
    Hierarchy,
    Priority,
    SameQueue,
}

struct Claimed {
    claim: Claim,
    candidate: Candidate,
    /// The lowest cohort above both queues.
    common: Member,
}

impl Kueue {
    pub(super) fn classical_targets(&mut self, need: &Need) -> Vec<Target> {
        let all = self.claimed_candidates(need);
        for may_borrow in self.attempts(need, &all) {
            let mut targets = Vec::new();
            for claimed in &all {
                let Some(reason) = self.reason_to_take(need, claimed, *may_borrow) else { continue };
                self.count_usage(claimed.candidate.id, -1);
                targets.push(claimed.candidate.target(reason));
                if self.has_room(need, *may_borrow) {
                    return self.spare_needless(need, targets, *may_borrow);
                }
            }
            self.count_targets(&targets, 1);
        }
        Vec::new()
    }

    /// Whether the preemptor may borrow, in each attempt.
    fn attempts(&self, need: &Need, all: &[Claimed]) -> &'static [bool] {
        let has = |claim| all.iter().any(|claimed| claimed.claim == claim);
        let policy = self.setup.queues[need.queue.0].spec.preemption.borrow_within_cohort.policy;
        let mut accounts = need.contested.iter().map(|resource| self.quotas.account(need.queue, *resource));
        let is_below_nominal = accounts.all(|account| account.usage < account.nominal);
        let has_others = has(Claim::Hierarchy) || has(Claim::Priority);
        if !has_others || (policy == Victims::Never && !is_below_nominal) {
            &[true]
        } else if policy == Victims::Never && !has(Claim::Hierarchy) {
            &[false, true]
        } else {
            &[true, false]
        }
    }

    /// All candidates, in the order in which they are taken (`NewCandidateIterator`).
    fn claimed_candidates(&self, need: &Need) -> Vec<Claimed> {
        let own = |candidate| Claimed { claim: Claim::SameQueue, candidate, common: need.queue };
        let mut all = Vec::from_iter(self.candidates_in(need.queue, need).map(own));
        let mut rest = need.quota.clone();
        let mut claim = Claim::Priority;
        for below in self.quotas.path(need.queue) {
            let Some(common) = self.quotas.branch(below).parent else { break };
            if rest.iter().all(|(resource, amount)| !self.quotas.account(below, *resource).borrows_with(*amount)) {
                claim = Claim::Hierarchy;
            }
            for (resource, amount) in rest.iter_mut() {
                *amount = (*amount - self.quotas.account(below, *resource).local_available()).max(0);
            }
            for queue in &self.quotas.branch(common).all_queues {
                let is_elsewhere = self.quotas.path(*queue).all(|member| member != below);
                if is_elsewhere && self.borrows_up_to(*queue, common, need) {
                    all.extend(self.candidates_in(*queue, need).map(|candidate| Claimed { claim, candidate, common }));
                }
            }
        }
        all.sort_unstable_by_key(|claimed| (claimed.candidate.is_running, claimed.claim, claimed.candidate));
        all
    }

    /// Whether a queue and each of its cohorts below `common` borrow a contested resource.
    fn borrows_up_to(&self, queue: Member, common: Member, need: &Need) -> bool {
        let mut below = self.quotas.path(queue).take_while(|member| *member != common);
        below.all(|member| self.quotas.borrows_any(member, need.contested))
    }

    /// `None` if the candidate can't be taken now (`candidateIsValid`).
    fn reason_to_take(&self, need: &Need, claimed: &Claimed, may_borrow: bool) -> Option<PreemptionReason> {
        let Claimed { claim, candidate, common } = claimed;
        let borrowing = self.setup.queues[need.queue.0].spec.preemption.borrow_within_cohort;
        let is_low = borrowing.policy != Victims::Never
            && candidate.priority < self.class_of(need.id).priority
            && borrowing.max_priority_threshold.is_none_or(|highest| candidate.priority <= highest);
        match claim {
            Claim::SameQueue => Some(PreemptionReason::InClusterQueue),
            Claim::Hierarchy | Claim::Priority if !self.borrows_up_to(candidate.queue, *common, need) => None,
            Claim::Priority if is_low => Some(PreemptionReason::InCohortReclaimWhileBorrowing),
            Claim::Priority if may_borrow => None,
            Claim::Hierarchy | Claim::Priority => Some(PreemptionReason::InCohortReclamation),
        }
    }
}
