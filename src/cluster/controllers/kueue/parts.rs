//! The state of a job that Kueue manages, from its object, its Jobs and its pods.

use clustersim_base::Time;
use clustersim_kueue::Demand;
use clustersim_kueue::jobs::{ADMISSION_GATE, Framework, has_gate};
use clustersim_objects::job_set::{self, JobSetSpec};
use clustersim_objects::print::look::Look;
use clustersim_objects::{Job, Key, Kind, Object, Pod, Stored};
use clustersim_protocol::client::Cache;

pub struct Parts<'c> {
    pub stored: &'c Stored,
    pub framework: Framework,
    cache: &'c Cache,
    /// The Job itself, or those of a JobSet, each with the position of its pod set.
    jobs: Vec<(usize, &'c Job)>,
}

/// The JobSet, Job or StatefulSet that an object belongs to.
pub fn owner(object: &Object, kinds: &[Kind]) -> Option<Key> {
    let meta = object.meta();
    let job_set = meta.label(job_set::NAME_LABEL).zip(kinds.iter().find(|kind| kind.is_job_set()));
    match job_set {
        Some((name, kind)) => Some(Key::new(*kind, &meta.namespace, name)),
        None => meta.controller()?.key(&meta.namespace),
    }
}

/// Whether a job needs no quota any more. A pod needs it until it has stopped.
pub fn has_ended(object: &Object) -> bool {
    match object.as_pod() {
        Some(pod) => pod.status.phase.is_terminal(),
        None => {
            let is_finished = object.as_job().is_some_and(|job| job.finished().is_some());
            is_finished || job_set::is_finished(object) || object.meta().is_deleting()
        }
    }
}

/// When a job began to run, or else when it was created.
pub fn since(object: &Object) -> Option<Time> {
    object.as_job().and_then(|job| job.status.start_time).or(object.meta().creation_timestamp)
}

impl<'c> Parts<'c> {
    pub fn of(stored: &'c Stored, framework: Framework, cache: &'c Cache) -> Parts<'c> {
        let mut jobs = Vec::from_iter(stored.object.as_job().map(|job| (0, job)));
        if let Some(spec) = JobSetSpec::of(&stored.object) {
            for job in
                cache.controlled_by(&stored.object.meta().uid, Kind::Job).filter_map(|(_, it)| it.object.as_job())
            {
                let name = job.meta.label(job_set::REPLICATED_JOB_LABEL);
                jobs.extend(spec.replicated_jobs.iter().position(|it| Some(&it.name) == name).map(|set| (set, job)));
            }
        }
        Parts { stored, framework, cache, jobs }
    }

    /// The pods that have not ended and are not being deleted, each with the position of its set.
    pub fn pods(&self) -> Vec<(usize, &'c Stored, &'c Pod)> {
        let of = |set: usize, owner| self.cache.controlled_by(owner, Kind::Pod).map(move |(_, stored)| (set, stored));
        let all = match self.framework {
            Framework::Pod => vec![(0, self.stored)],
            Framework::StatefulSet => of(0, &self.stored.object.meta().uid).collect(),
            Framework::Job | Framework::JobSet => {
                self.jobs.iter().flat_map(|(set, job)| of(*set, &job.meta.uid)).collect()
            }
        };
        let active = |(set, stored): (usize, &'c Stored)| {
            Some((set, stored, stored.object.as_pod().filter(|it| it.is_active())?))
        };
        all.into_iter().filter_map(active).collect()
    }

    /// Whether nothing holds its pods back.
    pub fn is_running(&self) -> bool {
        match self.framework {
            Framework::Job => !self.jobs[0].1.is_suspended(),
            Framework::JobSet => !self.stored.object.field("spec").flag("suspend"),
            Framework::StatefulSet | Framework::Pod => {
                self.pods().iter().any(|(.., pod)| !has_gate(&pod.spec, ADMISSION_GATE))
            }
        }
    }

    /// Whether a stopped job still needs its quota. That of a Job is free while its pods terminate.
    pub fn is_active(&self) -> bool {
        match self.framework {
            Framework::Job | Framework::JobSet => self.jobs.iter().any(|(_, job)| job.status.active > 0),
            Framework::StatefulSet => self.is_running(),
            Framework::Pod => self.stored.object.as_pod().is_some_and(|pod| !has_gate(&pod.spec, ADMISSION_GATE)),
        }
    }

    /// Whether all pods are ready or have succeeded.
    pub fn are_ready(&self, demand: &Demand) -> bool {
        let ready: u64 = match self.framework {
            Framework::Job | Framework::JobSet => {
                let of_job = |job: &Job| {
                    let uncounted =
                        job.status.uncounted_terminated_pods.as_ref().map_or(0, |pods| pods.succeeded.len());
                    (job.status.ready.unwrap_or(0) + job.status.succeeded + uncounted as u64)
                        .min(job.spec.pods_at_once().into())
                };
                self.jobs.iter().map(|(_, job)| of_job(job)).sum()
            }
            Framework::StatefulSet | Framework::Pod => {
                self.pods().iter().filter(|(.., pod)| pod.is_ready()).count() as u64
            }
        };
        ready >= demand.pod_sets.iter().map(|set| u64::from(set.count)).sum()
    }

    /// For each pod set, the number of pods that the job will not need again (`ReclaimablePods`).
    pub fn done(&self) -> Vec<u32> {
        let mut done = vec![0; self.jobs.iter().map(|(set, _)| set + 1).max().unwrap_or(0)];
        for (set, job) in &self.jobs {
            let at_once = job.spec.pods_at_once();
            let remaining = job.spec.completions.unwrap_or(at_once.into()).saturating_sub(job.status.succeeded);
            let needless = u64::from(at_once).saturating_sub(remaining) as u32;
            // A JobSet gives back only whole Jobs, and a Job of one pod only when it finishes.
            let counts = if self.framework == Framework::Job { at_once > 1 } else { remaining == 0 };
            done[*set] += if counts { needless } else { 0 };
        }
        done
    }
}
