//! The waits of batch pods: those of a trace, other pods without a controller, and those of Jobs.
//!
//! A pod of a trace that is interrupted and begins again counts once, with the sum of its waits.
//! Otherwise preemptions would make the mean look better.

use std::ops::Range;

use clustersim_base::ranks::percentile;
use clustersim_base::{Duration, Map, Name, SortedMap, Time};
use clustersim_objects::{Key, Kind, Phase};
use clustersim_scheduler::trace::{QUEUE_LABEL, TRACE_LABEL};

use crate::model::{Model, Pod};

/// The usual bound of the bounded slowdown.
const SHORTEST_TASK: Duration = Duration::from_secs(10);

/// How long some pods have waited for a node, or until their deletion or the end. Sorted.
#[derive(Default)]
pub struct Waits(pub Vec<Duration>);

pub struct BatchPods {
    pub waits: Waits,
    /// Empty unless pods have queues.
    pub queues: SortedMap<Name, Waits>,
    /// From the arrival of a pod until its end, or that of the run.
    pub mean_completion: Duration,
    /// The mean bounded slowdown.
    pub mean_slowdown: f64,
    pub bound: usize,
    pub ended: usize,
    /// The position in [`Model::pods`] of the first attempt of each pod of a trace.
    pub firsts_of_trace: Vec<usize>,
    /// For each pod that has begun again: the position of the pod that it replaces.
    pub replaced: SortedMap<usize, usize>,
    pub first_arrival: Time,
    /// `None` unless all have ended.
    pub last_end: Option<Time>,
}

/// A batch pod with all its attempts.
struct Task<'r> {
    queue: Option<&'r Name>,
    wait: Duration,
    arrived: Time,
    /// When its last attempt got a node, and when that attempt or the run ended.
    last_attempt: Range<Time>,
    is_bound: bool,
    has_ended: bool,
}

impl Task<'_> {
    fn completion(&self) -> Duration {
        self.last_attempt.end.since(self.arrived)
    }

    /// Very short tasks would dominate the mean, so they count as [`SHORTEST_TASK`].
    fn bounded_slowdown(&self) -> f64 {
        let running = self.last_attempt.end.since(self.last_attempt.start).max(SHORTEST_TASK);
        (self.completion().as_secs_f64() / running.as_secs_f64()).max(1.0)
    }
}

impl Waits {
    pub fn mean(&self) -> Duration {
        let sum: u128 = self.0.iter().map(|wait| u128::from(wait.nanos())).sum();
        Duration::from_nanos((sum / self.0.len().max(1) as u128) as u64)
    }

    pub fn percentile(&self, percent: usize) -> Duration {
        percentile(&self.0, percent)
    }
}

impl<'r> Model<'r> {
    /// Always false in records up to 0.5.0, which lack labels.
    fn is_of_trace(&self, pod: &Pod) -> bool {
        let label = self.labels_of(pod).and_then(|labels| labels.get(TRACE_LABEL.0));
        self.is_batch(pod) && label.is_some_and(|value| *value == *TRACE_LABEL.1)
    }

    #[doc(hidden)]
    pub fn queue_of(&self, pod: &Pod) -> Option<&'r Name> {
        self.labels_of(pod)?.get(QUEUE_LABEL)
    }

    fn is_batch(&self, pod: &Pod) -> bool {
        pod.workload.is_none_or(|workload| self.workloads[workload].key.kind().is_finite())
    }
}

impl Pod<'_> {
    #[doc(hidden)]
    pub fn is_interrupted(&self) -> bool {
        self.phase == Phase::Failed || (self.deleted.is_some() && self.finished().is_none())
    }
}

impl BatchPods {
    /// Whether the run has a trace, and no other pods.
    pub fn is_only_trace(model: &Model) -> bool {
        BatchPods::of(model).is_some_and(|it| it.firsts_of_trace.len() + it.replaced.len() == model.pods.len())
    }

    /// Whether a workload is a Job that only lets a pod of a trace begin again. Its pods are
    /// measured as those without a controller.
    pub(crate) fn only_resubmits(model: &Model, workload: usize) -> bool {
        model.workloads[workload].key.kind() == Kind::Job
            && model.pods_of(workload).next().is_some()
            && BatchPods::is_only_trace(model)
    }

    /// `None` if the run had no such pods. Those that had a node before its start don't count.
    pub fn of<'m>(model: &'m Model) -> Option<&'m BatchPods> {
        Some(model.batch.get_or_init(|| BatchPods::new(model))).filter(|found| !found.waits.0.is_empty())
    }

    fn new(model: &Model) -> BatchPods {
        let mut found = BatchPods {
            waits: Waits::default(),
            queues: SortedMap::new(),
            mean_completion: Duration::ZERO,
            mean_slowdown: 0.0,
            bound: 0,
            ended: 0,
            firsts_of_trace: Vec::new(),
            replaced: SortedMap::new(),
            first_arrival: Time::NEVER,
            last_end: Some(Time::ZERO),
        };
        let tasks = found.tasks(model);
        found.mean_completion = Waits(tasks.iter().map(Task::completion).collect()).mean();
        found.mean_slowdown = tasks.iter().map(Task::bounded_slowdown).sum::<f64>() / tasks.len().max(1) as f64;
        for task in tasks {
            found.waits.0.push(task.wait);
            found.bound += usize::from(task.is_bound);
            found.ended += usize::from(task.has_ended);
            if let Some(queue) = task.queue {
                found.queues.entry(queue.clone()).or_default().0.push(task.wait);
            }
        }
        for waits in found.queues.values_mut().chain([&mut found.waits]) {
            waits.0.sort_unstable();
        }
        found
    }

    fn tasks<'r>(&mut self, model: &Model<'r>) -> Vec<Task<'r>> {
        let mut tasks: Vec<Task> = Vec::new();
        // The task and the last pod, by the key of the pod or of its Job.
        let mut interrupted: Map<&Key, (usize, usize)> = Map::default();
        for (position, pod) in model.pods.iter().enumerate().filter(|(_, pod)| model.is_batch(pod)) {
            let is_of_trace = model.is_of_trace(pod);
            if !is_of_trace && pod.bound.is_some_and(|(at, _)| at <= model.start) {
                continue;
            }
            let key = pod.workload.map_or(pod.key, |workload| model.workloads[workload].key);
            let (task, earlier) = interrupted.get(key).copied().unzip();
            self.replaced.extend(earlier.map(|earlier| (position, earlier)));
            let task = task.unwrap_or_else(|| {
                tasks.push(Task {
                    queue: model.queue_of(pod),
                    wait: Duration::ZERO,
                    arrived: pod.created,
                    last_attempt: pod.created..pod.created,
                    is_bound: false,
                    has_ended: false,
                });
                tasks.len() - 1
            });
            let deleted = pod.deleted.map(|deleted| deleted.at);
            tasks[task].wait += pod.bound.map(|(at, _)| at).or(deleted).unwrap_or(model.end).since(pod.created);
            let ended = pod.finished().or(deleted).unwrap_or(model.end);
            tasks[task].last_attempt = pod.bound.map_or(ended, |(at, _)| at)..ended;
            tasks[task].is_bound |= pod.bound.is_some();
            tasks[task].has_ended = pod.phase.is_terminal();
            if is_of_trace && pod.is_interrupted() {
                interrupted.insert(key, (task, position));
            }
            if is_of_trace && earlier.is_none() {
                self.firsts_of_trace.push(position);
            }
            self.first_arrival = self.first_arrival.min(pod.created);
            self.last_end = self.last_end.zip(pod.finished().or(deleted)).map(|(last, own)| last.max(own));
        }
        tasks
    }

    pub fn makespan(&self) -> Option<Duration> {
        Some(self.last_end?.since(self.first_arrival))
    }
}
