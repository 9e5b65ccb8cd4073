//! Counts the active pods of a ReplicaSet for its status. The counts of a large set are kept and
//! follow the changes of its pods, because each such change causes a sync.
//!
//! Invariant: a kept tally equals a new count, and its set has no pod that it must release.

use clustersim_base::{Map, SortedMap, Time};
use clustersim_objects::workload::ReplicaSetStatus;
use clustersim_objects::{Key, Pod, ReplicaSet, Uid};
use clustersim_protocol::client::Change;

use crate::ownership::{Claim, is_terminating};

/// Sets with fewer pods are counted in each sync, which needs no memory.
pub(super) const KEPT_FROM: usize = 50;

#[derive(Clone, Default)]
pub(super) struct ReplicaTally {
    active: i64,
    fully_labeled: i64,
    ready: i64,
    terminating: i64,
    /// The number of ready pods by the time from which they are available. Empty unless the set has
    /// `minReadySeconds`.
    available_at: SortedMap<Time, i64>,
}

impl ReplicaTally {
    pub(super) fn count(set: &ReplicaSet, active: &[(&Key, &Pod)]) -> ReplicaTally {
        let mut tally = ReplicaTally::default();
        for (_, pod) in active {
            tally.add(set, pod, 1);
        }
        tally
    }

    /// Like [`ReplicaTally::count`], with the terminating pods.
    pub(super) fn of_claim(set: &ReplicaSet, claim: &Claim) -> ReplicaTally {
        ReplicaTally { terminating: claim.terminating as i64, ..ReplicaTally::count(set, &claim.pods) }
    }

    /// `sign` is 1 for a pod that comes and -1 for one that goes.
    fn add(&mut self, set: &ReplicaSet, pod: &Pod, sign: i64) {
        let template = &set.spec.template.meta.labels;
        self.active += sign;
        if pod.meta.labels.ptr_eq(template) || template.iter().all(|(key, value)| pod.meta.label(key) == Some(value)) {
            self.fully_labeled += sign;
        }
        if pod.is_ready() {
            self.ready += sign;
        }
        if set.spec.min_ready_seconds > 0
            && let Some(at) = pod.available_at(set.spec.min_ready_seconds)
        {
            let pods = self.available_at.entry(at).or_default();
            *pods += sign;
            if *pods == 0 {
                self.available_at.remove(&at);
            }
        }
    }

    /// The conditions are copied from the old status.
    pub(super) fn status(&self, set: &ReplicaSet, now: Time) -> ReplicaSetStatus {
        let available = match set.spec.min_ready_seconds {
            0 => self.ready,
            _ => self.available_at.range(..=now).map(|(_, pods)| pods).sum(),
        };
        ReplicaSetStatus {
            replicas: self.active as u64,
            fully_labeled_replicas: self.fully_labeled as u64,
            ready_replicas: self.ready as u64,
            available_replicas: available as u64,
            terminating_replicas: self.terminating as u64,
            observed_generation: set.meta.generation,
            conditions: set.status.conditions.clone(),
        }
    }
}

/// The kept tallies, each with the version of the set for which it was counted.
#[derive(Clone, Default)]
pub(super) struct Tallies(Map<Uid, (ReplicaSet, ReplicaTally)>);

impl Tallies {
    /// The status of the set, if a tally is kept that holds for this version of it.
    pub(super) fn status(&self, set: &ReplicaSet, now: Time) -> Option<ReplicaSetStatus> {
        let (counted, tally) = self.0.get(&set.meta.uid)?;
        let holds = counted.spec.selector == set.spec.selector
            && counted.spec.template.meta.labels == set.spec.template.meta.labels
            && counted.spec.min_ready_seconds == set.spec.min_ready_seconds;
        holds.then(|| tally.status(set, now))
    }

    /// The status of a set that has these pods and none to release. Keeps the tally of a large set,
    /// and of one whose failed pods pile up.
    pub(super) fn count(&mut self, set: &ReplicaSet, claim: &Claim, now: Time) -> ReplicaSetStatus {
        let tally = ReplicaTally::of_claim(set, claim);
        let status = tally.status(set, now);
        if claim.pods.len() + claim.ignored >= KEPT_FROM {
            self.0.insert(set.meta.uid.clone(), (set.clone(), tally));
        } else {
            self.forget(&set.meta.uid);
        }
        status
    }

    pub(super) fn forget(&mut self, set: &Uid) {
        self.0.remove(set);
    }

    pub(super) fn pod_changed(&mut self, change: &Change) {
        if self.0.is_empty() {
            return;
        }
        for (version, sign) in [(&change.old, -1), (&change.new, 1)] {
            if let Some(pod) = version.as_ref().and_then(|stored| stored.object.as_pod())
                && let Some(owner) = pod.meta.controller()
                && let Some((set, tally)) = self.0.get_mut(&owner.uid)
            {
                match (set.spec.selector.matches(&pod.meta.labels), pod.is_active()) {
                    (true, true) => tally.add(set, pod, sign),
                    (true, false) if is_terminating(pod) => tally.terminating += sign,
                    (false, true) => self.forget(&owner.uid),
                    (_, false) => {}
                }
            }
        }
    }
}
