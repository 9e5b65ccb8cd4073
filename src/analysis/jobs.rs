//! The Jobs of a run, for `jobs.csv` and the summary.

use clustersim_base::{Name, SortedMap, Time};
use clustersim_objects::{CronJob, Key, Kind};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_simulator::engine::obstacle::Obstacle;
use clustersim_simulator::engine::record::Record;

use super::model::Model;
use crate::model::Pod;

/// What happened to a Job. Another Job with the same name gets its own `Job`.
#[derive(Clone, Debug)]
pub struct Job<'r> {
    pub key: &'r Key,
    /// The CronJob that created it.
    pub cron_job: Option<&'r Key>,
    /// The time for which the CronJob had scheduled it.
    pub scheduled: Option<Time>,
    pub created: Time,
    /// When its first pod was created.
    pub started: Option<Time>,
    pub end: Option<End<'r>>,
    /// The number of its pods, and of restarts of their containers.
    pub attempts: u64,
    /// The exit code of the last container that failed.
    pub exit_code: Option<i32>,
}

/// How a Job ended.
#[derive(Clone, Copy, Debug)]
pub struct End<'r> {
    pub at: Time,
    pub result: JobResult,
    pub reason: &'r str,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum JobResult {
    Complete,
    Failed,
    /// It was deleted before it finished.
    Deleted,
}

impl JobResult {
    pub fn name(self) -> &'static str {
        match self {
            JobResult::Complete => "complete",
            JobResult::Failed => "failed",
            JobResult::Deleted => "deleted",
        }
    }
}

impl<'r> Job<'r> {
    /// The top-level workload: the CronJob, or the Job itself.
    pub fn workload(&self) -> &'r Key {
        self.cron_job.unwrap_or(self.key)
    }
}

/// All Jobs, in order of creation.
pub fn all<'r>(model: &Model<'r>) -> Vec<Job<'r>> {
    let mut jobs: Vec<Job<'r>> = Vec::new();
    // All Jobs that had a name, in order of creation.
    let mut named: SortedMap<&'r Key, Vec<usize>> = SortedMap::new();
    for entry in model.record.notable_entries() {
        let Subject::Object(key) = &entry.fact.subject else { continue };
        if key.kind() != Kind::Job {
            continue;
        }
        let at = entry.at;
        if let What::Created { owner, .. } = &entry.fact.what {
            named.entry(key).or_default().push(jobs.len());
            let cron_job = owner.as_ref().filter(|owner| owner.kind() == Kind::CronJob);
            let scheduled = cron_job.and_then(|_| CronJob::scheduled_time(key.name()));
            jobs.push(Job {
                key,
                cron_job,
                scheduled,
                created: at,
                started: None,
                end: None,
                attempts: 0,
                exit_code: None,
            });
            continue;
        }
        let Some(job) = named.get(key).and_then(|all| all.last()).map(|&job| &mut jobs[job]) else { continue };
        let end = match &entry.fact.what {
            What::JobFinished { succeeded: true, reason, .. } => (JobResult::Complete, &**reason),
            What::JobFinished { reason, .. } => (JobResult::Failed, &**reason),
            What::Removed { .. } => (JobResult::Deleted, ""),
            _ => continue,
        };
        job.end.get_or_insert(End { at, result: end.0, reason: end.1 });
    }
    for pod in &model.pods {
        let owner = pod.workload.map(|workload| model.workloads[workload].key);
        let Some(all) = owner.and_then(|owner| jobs_of(pod.key, owner, &named)) else { continue };
        // The last Job that was created before the pod.
        let Some(&job) = all.iter().rev().find(|&&job| jobs[job].created <= pod.created) else { continue };
        let job = &mut jobs[job];
        job.started.get_or_insert(pod.created);
        job.attempts += 1 + u64::from(pod.restarts);
        let code = |exit: &usize| match model.record.facts[*exit].fact.what {
            What::ContainerExited { code, .. } => Some(code).filter(|code| *code != 0),
            _ => None,
        };
        job.exit_code = pod.exits.iter().rev().find_map(code).or(job.exit_code);
    }
    jobs
}

/// The Jobs that had the name of a pod's Job. The record names the CronJob as the owner of a run's
/// pods, so their Job is recognised by its name: `JOB-SUFFIX`, or `JOB-INDEX-SUFFIX`.
fn jobs_of<'a>(pod: &Key, owner: &Key, jobs: &'a SortedMap<&Key, Vec<usize>>) -> Option<&'a Vec<usize>> {
    if owner.kind() != Kind::CronJob {
        return jobs.get(owner);
    }
    let above = |name: &Name| name.rsplit_once('-').map(|(above, _)| Name::new(above));
    std::iter::successors(above(&Name::new(pod.name())), above)
        .take(2)
        .find_map(|name| jobs.get(&Key::new(Kind::Job, pod.namespace(), &name)))
}

/// Whether the concurrency policy of a CronJob has held back a run until this time.
pub fn was_forbidden(record: &Record, cron_job: &Key, until: Time) -> bool {
    let mut events = record.events.iter().filter(|event| event.about.key == *cron_job);
    events.any(|event| *event.reason == "JobAlreadyActive" && event.first <= until)
}

impl Model<'_> {
    /// Whether one container keeps the pod of a Job running until the end, after another has
    /// succeeded.
    pub fn outlived(&self, pod: &Pod) -> Option<Obstacle> {
        let job =
            Some(self.workloads[pod.workload?].key).filter(|key| key.kind().is_finite() && pod.alive_at(self.end))?;
        let has_ended = |name: &&Name| {
            let mut exits = pod.exits.iter().map(|exit| &self.record.facts[*exit].fact.what);
            exits.any(|exit| matches!(exit, What::ContainerExited { container, code: 0, .. } if container == *name))
        };
        let names = self.record.object(job)?.pod_spec()?.containers.iter().map(|container| &container.name);
        let (ended, running): (Vec<&Name>, Vec<&Name>) = names.partition(has_ended);
        Some(Obstacle::Outlived { ended: (*ended.first()?).clone(), runs: (*running.first()?).clone() })
    }
}
