//! Bounds what a workload could get with any victims. Kueue has no such step. It spares the search
//! for victims in most cases in which that would fail, and changes no decision.

use clustersim_base::SortedMap;
use smallvec::SmallVec;

use super::{Need, highest_victim};
use crate::Kueue;
use crate::demand::{Class, GroupRequest};
use crate::quota::{Amounts, FlavorResource, Member, add_to, amount_in};
use crate::setup::specs::Victims;

/// The usage of the admitted workloads in a queue or a tree.
#[derive(Clone, Default)]
pub struct UsageByPriority(SortedMap<i64, Amounts>);

impl UsageByPriority {
    pub fn count(&mut self, priority: i64, amounts: &Amounts, sign: i64) {
        let sums = self.0.entry(priority).or_default();
        for (resource, amount) in amounts {
            add_to(sums, *resource, sign * amount);
        }
        if sums.iter().all(|(_, sum)| *sum == 0) {
            self.0.remove(&priority);
        }
    }

    fn up_to(&self, highest: Option<i64>, resource: FlavorResource) -> i64 {
        let low = self.0.iter().take_while(|(priority, _)| Some(**priority) <= highest);
        low.map(|(_, amounts)| amount_in(amounts, resource)).sum()
    }
}

/// Keeps the results of [`Kueue::ceiling`] for one queue, while no usage changes.
#[derive(Default)]
pub struct Ceilings {
    priority: i64,
    known: SmallVec<(FlavorResource, i64), 8>,
    /// The highest weighted share among the children of the queue's cohort.
    highest_share: Option<f64>,
}

impl Ceilings {
    /// For another queue of the same tree.
    pub fn forget_queue(&mut self) {
        self.known.clear();
    }
}

impl Kueue {
    pub(super) fn is_below_ceilings(&self, need: &Need) -> bool {
        let priority = self.class_of(need.id).priority;
        let mut ceilings = Ceilings::default();
        need.quota
            .iter()
            .all(|(resource, amount)| self.may_get(need.queue, priority, *resource, *amount, &mut ceilings))
    }

    /// False if a workload of this class can neither be admitted now, nor preempt.
    pub(crate) fn has_prospects(&self, queue: Member, class: &Class, ceilings: &mut Ceilings) -> bool {
        let mut has_flavor = |request: &GroupRequest| {
            request.flavors.iter().filter(|(_, mismatch)| mismatch.is_none()).any(|(flavor, _)| {
                request.amounts.iter().all(|(resource, amount)| {
                    let resource = self.quotas.flavor_resource(*flavor, *resource);
                    self.may_get(queue, class.priority, resource, *amount, ceilings)
                })
            })
        };
        class.unfit.is_none() && class.requests.iter().all(&mut has_flavor)
    }

    fn may_get(
        &self,
        queue: Member,
        priority: i64,
        resource: FlavorResource,
        amount: i64,
        ceilings: &mut Ceilings,
    ) -> bool {
        if ceilings.priority != priority {
            ceilings.priority = priority;
            ceilings.known.clear();
        }
        if let Some((_, ceiling)) = ceilings.known.iter().find(|(known, _)| *known == resource) {
            return amount <= *ceiling;
        }
        let ceiling = self.ceiling(queue, priority, resource, &mut ceilings.highest_share);
        ceilings.known.push((resource, ceiling));
        amount <= ceiling
    }

    fn ceiling(&self, queue: Member, priority: i64, resource: FlavorResource, highest_share: &mut Option<f64>) -> i64 {
        let policies = self.setup.queues[queue.0].spec.preemption;
        let account = self.quotas.account(queue, resource);
        let of_own_victims =
            self.by_priority[queue.0].up_to(highest_victim(policies.within_cluster_queue, priority), resource);
        let without_others = self.quotas.available(queue, resource) + of_own_victims;
        let root = self.quotas.root(queue);
        let highest = highest_victim(policies.reclaim_within_cohort, priority);
        if root == queue || highest.is_none() {
            return without_others.min(account.potential);
        }
        let of_others =
            self.by_priority[root.0].up_to(highest, resource) - self.by_priority[queue.0].up_to(highest, resource);
        let with_all = (without_others + of_others).min(account.potential);
        // In a flat cohort, a workload takes from others only what its quota or its share allows.
        if self.quotas.branch(root).height > 1 || policies.borrow_within_cohort.policy != Victims::Never {
            return with_all;
        }
        let mut most = account.nominal - account.usage + of_own_victims;
        if self.shares_fairly() {
            let shares = self.quotas.branch(root).queues.iter().map(|queue| self.quotas.share(*queue).weighted());
            let share = *highest_share.get_or_insert_with(|| shares.fold(0.0, f64::max));
            let lendable = self.quotas.branch(root).lendable[self.quotas.resource_of(resource).0];
            let borrowable = share * self.quotas.branch(queue).weight * lendable as f64 / 1000.0;
            most =
                if share.is_infinite() { with_all } else { most.saturating_add((borrowable * 1.000_001) as i64 + 1) };
        }
        most.clamp(without_others.min(with_all), with_all)
    }
}
