//! Lets a scenario know the Jobs of its JobSets, and the StatefulSets of its LeaderWorkerSets. A
//! served cluster leaves both kinds to their real controllers.

use std::sync::Arc;

use clustersim_manifest::{Concern, Warning};
use clustersim_objects::job_set::{self, JobSetSpec};
use clustersim_objects::leader_worker_set::LeaderWorkerSet;
use clustersim_objects::{Key, Kind, Object, validation};

use super::Lowering;
use crate::undecided::Undecided;

fn has_parts(kind: Kind) -> bool {
    kind.is_job_set() || kind.is_leader_worker_set()
}

/// The workloads that the controller of an object creates.
fn parts_of(object: &Object) -> Vec<Object> {
    if let Some(set) = LeaderWorkerSet::of(object) {
        return set.stateful_sets();
    }
    let jobs = JobSetSpec::of(object).map(|spec| spec.jobs(object.meta(), 0));
    jobs.into_iter().flatten().map(|(_, job)| job.into()).collect()
}

/// Returns the Jobs that a JobSet must complete, or the StatefulSets of a LeaderWorkerSet.
pub(crate) fn needed_parts(object: &Object) -> Vec<Object> {
    let mut parts = parts_of(object);
    parts.iter_mut().for_each(|part| part.meta_mut().owner_references = Default::default());
    if let Some(JobSetSpec { success_policy: policy, .. }) = JobSetSpec::of(object) {
        let targets = &policy.target_replicated_jobs;
        let is_target =
            |job: &Object| job.meta().label(job_set::REPLICATED_JOB_LABEL).is_some_and(|it| targets.contains(it));
        parts.retain(|job| targets.is_empty() || is_target(job));
        // No single Job has to complete if any of several will do.
        if policy.operator == job_set::SuccessOperator::Any && parts.len() > 1 {
            parts.clear();
        }
    }
    parts
}

impl Lowering<'_> {
    /// Corrects the reader's warnings, which take these kinds for any custom ones.
    pub fn correct_gang_warnings(&self, warnings: &mut Vec<Warning>) {
        let simulated = || [Kind::job_set(), Kind::leader_worker_set()].into_iter().flatten();
        warnings.retain(|warning| {
            let (Concern::CustomKind(kind) | Concern::Workload(kind)) = &warning.concern else { return true };
            self.is_served || simulated().all(|own| *kind != own.qualified_name())
        });
    }

    /// Does nothing for other kinds.
    pub fn note_gang(&mut self, object: &Object) {
        if !has_parts(object.kind()) || self.is_served {
            return;
        }
        let key = object.key();
        if let Some(gap) = LeaderWorkerSet::of(object).map_or_else(|| job_set::gap(object), |set| set.gap()) {
            self.doubt(&key, "spec", format!("the simulated controller of {key} can't follow {gap}"));
        }
        let place = self.places.get(&key).cloned().unwrap_or_default();
        let mut doubt = None;
        for mut part in parts_of(object) {
            self.places.insert(part.key(), place.clone());
            self.objects.insert(part.key(), Arc::new(part.clone()));
            part.meta_mut().owner_references = Default::default();
            let invalid =
                || validation::validate(&part).first().map(|why| format!("{} is not valid: {why}", part.key()));
            doubt = doubt.or_else(invalid).or_else(|| Undecided::of(&part).map(|rule| rule.sentence(key.name())));
        }
        if let Some(message) = doubt {
            self.doubt(&key, "spec", message);
        }
    }

    /// The workloads of the JobSets and LeaderWorkerSets for which the name of a behaviour stands.
    pub fn parts_of_gang(&self, name: &str) -> Vec<Key> {
        let named = self.objects.values().filter(|object| has_parts(object.kind()) && object.meta().name == name);
        let parts = named.flat_map(|object| parts_of(object)).map(|part| part.key());
        parts.filter(|part| self.objects.contains_key(part)).collect()
    }
}
