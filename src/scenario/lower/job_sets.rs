//! Lets a scenario know the Jobs that its JobSets will have.

use std::sync::Arc;

use clustersim_manifest::{Concern, Warning};
use clustersim_objects::job_set::{self, JobSetSpec};
use clustersim_objects::{Key, Kind, Object};

use super::Lowering;

fn jobs_of(job_set: &Object) -> Vec<Object> {
    let jobs = JobSetSpec::of(job_set).map(|spec| spec.jobs(job_set.meta(), 0));
    jobs.into_iter().flatten().map(|(_, job)| job.into()).collect()
}

impl Lowering<'_> {
    /// Corrects the reader's warnings, which take JobSet for any custom kind. A served cluster is
    /// left to the real controller.
    pub fn correct_job_set_warnings(&self, warnings: &mut Vec<Warning>) {
        let job_set = Kind::job_set().filter(|_| !self.is_served).map(Kind::qualified_name);
        warnings.retain(|warning| {
            let (Concern::CustomKind(kind) | Concern::Workload(kind)) = &warning.concern else { return true };
            Some(kind) != job_set.as_ref()
        });
    }

    /// Does nothing for other kinds.
    pub fn note_job_set(&mut self, object: &Object) {
        if !object.kind().is_job_set() || self.is_served {
            return;
        }
        if let Some(gap) = job_set::gap(object) {
            let message = format!("the simulated controller can't follow {gap} of the JobSet {}", object.meta().name);
            self.doubt(&object.key(), "spec", message);
        }
        let place = self.places.get(&object.key()).cloned().unwrap_or_default();
        for job in jobs_of(object) {
            self.places.insert(job.key(), place.clone());
            self.objects.insert(job.key(), Arc::new(job));
        }
    }

    /// The Jobs of the JobSets for which the name of a behaviour stands.
    pub fn jobs_of_job_set(&self, name: &str) -> Vec<Key> {
        let name = name.strip_prefix("jobset/").unwrap_or(name);
        let named = self.objects.values().filter(|object| object.kind().is_job_set() && object.meta().name == name);
        named
            .flat_map(|job_set| jobs_of(job_set))
            .map(|job| job.key())
            .filter(|job| self.objects.contains_key(job))
            .collect()
    }
}
