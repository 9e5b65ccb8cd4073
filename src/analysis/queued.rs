//! What has happened to each job in the queues of Kueue.

use clustersim_base::{Duration, Map, Name, Time};
use clustersim_objects::{Key, Kind};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::queueing::{Hold, QueueEviction, QueueStep};
use clustersim_simulator::engine::record::Entry;

use crate::model::Model;

pub struct QueuedJob {
    /// A Job, a JobSet, a StatefulSet or a pod. With the scheduler alone, it is a job's first pod.
    pub key: Key,
    pub queue: Name,
    pub cluster_queue: Name,
    /// The flavors of its last admission.
    pub flavors: Vec<Name>,
    pub submitted: Time,
    /// The time without an admission, until the end of the run.
    pub wait: Duration,
    pub preemptions: u32,
    /// Since when it has no admission at the end of the run.
    pub waits_since: Option<Time>,
    /// Whether only a change of the manifests can end that wait.
    pub is_stuck: bool,
    /// Whether Kueue would go on preempting it for ever.
    pub is_in_loop: bool,
    /// The position of the last fact that says why it waits.
    pub reason: Option<usize>,
}

impl QueuedJob {
    fn new(key: &Key, submitted: Time) -> QueuedJob {
        QueuedJob {
            key: key.clone(),
            queue: Name::default(),
            cluster_queue: Name::default(),
            flavors: Vec::new(),
            submitted,
            wait: Duration::ZERO,
            preemptions: 0,
            waits_since: Some(submitted),
            is_stuck: false,
            is_in_loop: false,
            reason: None,
        }
    }

    fn stop_waiting(&mut self, at: Time) {
        self.wait += at.since(self.waits_since.take().unwrap_or(at));
        self.is_stuck = false;
    }

    fn take(&mut self, step: &QueueStep, at: Time, fact: usize) {
        match step {
            QueueStep::Waits(holds) => {
                self.waits_since.get_or_insert(at);
                self.is_stuck = holds.iter().all(Hold::is_permanent);
                self.is_in_loop |= holds.contains(&Hold::Loop);
                self.reason = Some(fact);
            }
            QueueStep::Admitted { flavors, .. } => {
                self.stop_waiting(at);
                self.flavors.clone_from(flavors);
            }
            QueueStep::Evicted(eviction) => {
                self.waits_since = Some(at);
                self.preemptions += u32::from(matches!(eviction, QueueEviction::Preempted { .. }));
                self.reason = Some(fact);
            }
            QueueStep::NodeReplaced(_) => {}
        }
    }
}

impl Model<'_> {
    /// In the order of Kueue's first decisions about them.
    pub fn queued_jobs(&self) -> &[QueuedJob] {
        self.queued.get_or_init(|| follow(self))
    }
}

fn follow(model: &Model) -> Vec<QueuedJob> {
    let mut jobs: Vec<QueuedJob> = Vec::new();
    let mut numbers: Map<&Key, usize> = Map::default();
    for (position, entry) in model.record.notable_facts() {
        let Subject::Object(key) = &entry.fact.subject else { continue };
        if let Some(queueing) = entry.fact.what.queueing() {
            let number = *numbers.entry(key).or_insert(jobs.len());
            if number == jobs.len() {
                jobs.push(QueuedJob::new(key, entry.at));
            }
            let job = &mut jobs[number];
            job.queue.clone_from(&queueing.queue);
            job.cluster_queue.clone_from(&queueing.cluster_queue);
            job.take(&queueing.step, entry.at, position);
        } else if !jobs.is_empty()
            && has_ended(entry, model)
            && let Some(number) = numbers.get(key)
        {
            jobs[*number].stop_waiting(entry.at);
        }
    }
    for job in &mut jobs {
        job.wait += model.end.since(job.waits_since.unwrap_or(model.end));
    }
    jobs
}

/// The pod that stands for a job of a trace is removed when it is preempted, and comes back.
fn has_ended(entry: &Entry, model: &Model) -> bool {
    let is_pod = matches!(&entry.fact.subject, Subject::Object(key) if key.kind() == Kind::Pod);
    let comes_back = || is_pod && model.pods.first().is_some_and(|pod| model.is_of_trace(pod));
    matches!(entry.fact.what, What::Removed { .. } | What::JobFinished { .. }) && !comes_back()
}
