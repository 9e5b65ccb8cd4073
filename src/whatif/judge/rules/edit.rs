//! The input of a rule.

use std::cell::OnceCell;

use clustersim_base::{SortedMap, SortedSet, Time};
use clustersim_objects::{Key, Kind, Object, Pod};
use clustersim_simulator::engine::plan::{Action, Behaviour};

use super::calls::ChangedCalls;
use super::masked;
use crate::change::arrival::changes_manifests;
use crate::change::experiment::Experiment;
use crate::coverage::Coverage;
use crate::state::{self, Objects};

/// The objects of a cluster before and after the changes.
#[derive(Clone, Copy)]
pub struct Edit<'e> {
    /// The question, and what is known about the cluster.
    pub experiment: &'e Experiment,
    pub before: &'e Objects,
    pub after: &'e Objects,
    /// The objects that the changes have created, altered or deleted.
    pub written: &'e SortedSet<Key>,
    /// For each pod before or after: its workload, or the pod itself.
    pub owners: &'e SortedMap<Key, Key>,
    /// The numbers of the experiment's steps that were made.
    pub steps: &'e [u32],
    /// The time of `after`.
    pub now: Time,
    pub indexes: &'e Indexes,
}

/// What several rules derive from an [`Edit`]. The first that needs a part computes it.
#[derive(Default)]
pub struct Indexes {
    coverage: OnceCell<Coverage>,
    /// The pods of each workload after the changes.
    pods: OnceCell<SortedMap<Key, Vec<Key>>>,
    pub(super) restored: OnceCell<SortedMap<Key, Object>>,
    pub(super) calls: OnceCell<Option<ChangedCalls>>,
}

impl<'e> Edit<'e> {
    /// An object before the changes.
    pub fn old(&self, key: &Key) -> Option<&'e Object> {
        self.before.get(key).map(|stored| &*stored.object)
    }

    /// An object after the changes.
    pub fn get(&self, key: &Key) -> Option<&'e Object> {
        self.after.get(key).map(|stored| &*stored.object)
    }

    /// An object after the changes, or before them if it is gone.
    pub fn object(&self, key: &Key) -> Option<&'e Object> {
        self.get(key).or_else(|| self.old(key))
    }

    pub fn all(&self, kind: Kind) -> impl Iterator<Item = (&'e Key, &'e Object)> + use<'e> {
        state::of_kind(self.after, kind)
    }

    pub fn workloads(&self) -> impl Iterator<Item = (&'e Key, &'e Object)> + use<'e> {
        state::workloads(self.after)
    }

    /// The objects that the changes have created or altered, each with its version before. That of
    /// a new object may have another generated name.
    pub fn altered(&self) -> impl Iterator<Item = (&'e Key, Option<&'e Object>, &'e Object)> {
        let predecessor = |key: &Key| {
            let removal = self.experiment.arrival.removals.iter().find(|it| it.successor.as_ref() == Some(key))?;
            self.old(&removal.key)
        };
        self.written.iter().filter_map(move |key| {
            let old = masked::restored(self, key).or_else(|| self.old(key)).or_else(|| predecessor(key));
            Some((key, old, self.get(key)?))
        })
    }

    fn actions(&self) -> impl Iterator<Item = &'e Action> + use<'e> {
        let experiment = self.experiment;
        self.steps.iter().map(move |step| experiment.action(*step))
    }

    /// Whether a change applies or deletes objects.
    pub fn changes_manifests(&self) -> bool {
        self.actions().any(changes_manifests)
    }

    /// The manifests that the changes apply.
    pub fn applied(&self) -> impl Iterator<Item = &'e Object> + use<'e> {
        let objects = |action: &'e Action| if let Action::Apply(objects) = action { &objects[..] } else { &[] };
        self.actions().flat_map(objects).map(|object| &**object)
    }

    /// Whether manifests meet a cluster that has only what the old ones need.
    pub fn lacks_dump(&self) -> bool {
        self.experiment.question.manifests.is_some() && self.applied().next().is_some()
    }

    pub fn behaviour(&self, workload: &Key) -> Option<&'e Behaviour> {
        self.experiment.behaviour(workload)
    }

    /// The pods of a workload after the changes.
    pub fn pods(&self, workload: &Key) -> impl Iterator<Item = &'e Pod> {
        let by_workload = self.indexes.pods.get_or_init(|| {
            let mut all: SortedMap<Key, Vec<Key>> = SortedMap::new();
            for (pod, owner) in self.owners {
                all.entry(owner.clone()).or_default().push(pod.clone());
            }
            all
        });
        by_workload.get(workload).into_iter().flatten().filter_map(|pod| self.get(pod)?.as_pod())
    }

    /// Whether a workload has a pod that it did not have before. The runs of a CronJob don't count.
    pub fn has_new_pod(&self, workload: &Key) -> bool {
        let is_new = |pod: &Pod| self.old(&pod.key()).is_none_or(|old| old.meta().uid != pod.meta.uid);
        workload.kind() != Kind::CronJob && self.pods(workload).any(is_new)
    }

    pub fn coverage(&self) -> &'e Coverage {
        self.indexes.coverage.get_or_init(|| Coverage::new(self))
    }

    /// The workloads, and pods without one, that a Service or a budget selects or has selected.
    pub fn behind(&self, key: &Key) -> Vec<&'e Key> {
        self.coverage().behind(self.get(key).into_iter().chain(self.old(key)))
    }

    pub fn has_budget(&self, workload: &Object) -> bool {
        self.coverage().has(Kind::PodDisruptionBudget, workload)
    }
}
