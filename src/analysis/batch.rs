//! The jobs of a run: those of a trace, other pods without a controller, and the pods of Jobs.
//!
//! A gang is one job, and so is a Job in a queue of Kueue. It waits while any of its pods does. A
//! job that is interrupted and begins again counts once, with the sum of its waits. Otherwise
//! preemptions would make the mean look better.

use clustersim_base::ranks::percentile;
use clustersim_base::{Duration, Map, Name, SortedMap, Time};
use clustersim_objects::{Key, Kind, Phase};
use clustersim_scheduler::trace::{QUEUE_LABEL, TRACE_LABEL};

use crate::model::{Model, Pod};
use crate::queued::QueuedJob;

/// The usual bound of the bounded slowdown.
const SHORTEST_TASK: Duration = Duration::from_secs(10);

/// How long some jobs have waited for a node, or until their deletion or the end. Sorted.
#[derive(Default)]
pub struct Waits(pub Vec<Duration>);

pub struct BatchPods {
    /// In the order of their first pods. Those that never had one follow.
    pub jobs: Vec<BatchJob>,
    pub waits: Waits,
    /// The waits in the cluster that the trace is from, for the jobs that have one.
    pub recorded_waits: Waits,
    /// Empty unless jobs have queues.
    pub queues: SortedMap<Name, Waits>,
    /// From the arrival of a job until its end, or that of the run.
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

/// A job with all its pods and attempts.
#[derive(Default)]
pub struct BatchJob {
    pub namespace: Name,
    pub name: Name,
    pub queue: Option<Name>,
    /// The flavors of its last admission by Kueue.
    pub flavors: Vec<Name>,
    /// The number of its pods, without those that replace others.
    pub pods: u32,
    /// The thousandths of GPUs of those pods.
    pub gpu_milli: i64,
    pub arrived: Time,
    pub wait: Duration,
    pub recorded_wait: Option<Duration>,
    /// When a pod of it first had a node.
    pub bound: Option<Time>,
    /// When its last pod or the run ended.
    pub until: Time,
    pub has_ended: bool,
    pub interruptions: u32,
    /// The time of its last attempt with a node, and the work that earlier ones had saved.
    running: Duration,
    /// The end of the last wait that [`BatchJob::wait`] includes.
    waited_until: Time,
    /// The work that its pods have kept, and their time from the first start on, in weighted
    /// seconds.
    kept: f64,
    spent: f64,
}

/// A pod with the attempts before it.
#[derive(Clone, Copy, Default)]
struct Attempts {
    position: usize,
    /// When the last one that had started came to its end.
    ran_until: Option<Time>,
    saved: Duration,
    count: u32,
}

impl BatchJob {
    pub fn completion(&self) -> Duration {
        self.until.since(self.arrived)
    }

    /// Very short jobs would dominate the mean, so they count as [`SHORTEST_TASK`].
    pub fn bounded_slowdown(&self) -> f64 {
        (self.completion().as_secs_f64() / self.running.max(SHORTEST_TASK).as_secs_f64()).max(1.0)
    }

    /// The share of its time since its first start that went into work that it has kept.
    pub fn goodput(&self) -> Option<f64> {
        (self.spent > 0.0).then(|| self.kept / self.spent)
    }

    /// Adds a pod that follows `earlier`. Pods must come in the order of their creation.
    fn add(&mut self, model: &Model, position: usize, earlier: Option<Attempts>) -> Attempts {
        let pod = &model.pods[position];
        let deleted = pod.deleted.map(|deleted| deleted.at);
        let bound = pod.bound.map(|(at, _)| at);
        let ended = pod.finished().or(deleted).unwrap_or(model.end);
        let waited_until = bound.or(deleted).unwrap_or(model.end);
        self.wait += waited_until.since(pod.created.max(self.waited_until));
        self.waited_until = self.waited_until.max(waited_until);
        self.bound = self.bound.into_iter().chain(bound).min();
        let mut attempts = Attempts { position, ..earlier.unwrap_or_default() };
        if ended >= self.until {
            self.until = ended;
            self.running = ended.since(bound.unwrap_or(ended)) + attempts.saved;
            self.has_ended = pod.phase.is_terminal();
        }
        if earlier.is_none() {
            self.pods += 1;
            self.gpu_milli += pod.requests.map_or(0, |requests| requests.gpu_milli);
        }
        self.interruptions = self.interruptions.max(attempts.count);
        attempts.count += 1;
        self.add_work(model, pod, ended, &mut attempts);
        attempts
    }

    /// A pod weighs as much as its GPUs. Its CPU counts a millionth of that, so it only decides in
    /// a trace without GPUs.
    fn add_work(&mut self, model: &Model, pod: &Pod, ended: Time, attempts: &mut Attempts) {
        let weight = pod.requests.map_or(1.0, |it| it.gpu_milli as f64 + it.cpu_milli.max(1) as f64 * 1e-6);
        let Some(since) = attempts.ran_until.or(pod.started) else { return };
        let checkpoints = model.record.inventory.checkpoints.unwrap_or_default();
        let progress = checkpoints.progress(ended.since(pod.started.unwrap_or(ended)), attempts.ran_until.is_some());
        let kept = if pod.is_interrupted() { progress.saved } else { progress.done };
        self.kept += weight * kept.as_secs_f64();
        self.spent += weight * ended.since(since).as_secs_f64();
        attempts.saved += progress.saved;
        attempts.ran_until = Some(ended);
    }

    fn add_queue(&mut self, queued: &QueuedJob, end: Time) {
        self.queue = Some(queued.queue.clone());
        self.flavors.clone_from(&queued.flavors);
        // A pod waits in its queue, and a Job has none meanwhile.
        if queued.key.kind() != Kind::Pod {
            self.arrived = self.arrived.min(queued.submitted);
            self.wait += queued.wait;
            if queued.waits_since.is_some() {
                self.until = end;
                self.has_ended = false;
            }
        }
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
    pub(crate) fn is_of_trace(&self, pod: &Pod) -> bool {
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

impl<'r> Pod<'r> {
    pub fn gang(&self) -> Option<&'r Name> {
        self.job?.gang.as_ref()
    }

    #[doc(hidden)]
    pub fn is_interrupted(&self) -> bool {
        self.phase == Phase::Failed || (self.deleted.is_some() && self.finished().is_none())
    }
}

fn place_of(key: &Key) -> (&str, &str) {
    (key.namespace(), key.name())
}

fn is_finite(key: &Key) -> bool {
    key.kind().is_finite() || key.kind().is_job_set()
}

impl BatchPods {
    /// Whether the run has a trace, and no other pods.
    pub fn is_only_trace(model: &Model) -> bool {
        let of_trace = BatchPods::of(model).map_or(0, |it| it.firsts_of_trace.len() + it.replaced.len());
        of_trace > 0 && of_trace == model.pods.len()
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
            jobs: Vec::new(),
            waits: Waits::default(),
            recorded_waits: Waits::default(),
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
        let jobs = found.follow_jobs(model);
        found.mean_completion = Waits(jobs.iter().map(BatchJob::completion).collect()).mean();
        found.mean_slowdown = jobs.iter().map(BatchJob::bounded_slowdown).sum::<f64>() / jobs.len().max(1) as f64;
        for job in &jobs {
            found.waits.0.push(job.wait);
            found.recorded_waits.0.extend(job.recorded_wait);
            found.bound += usize::from(job.bound.is_some());
            found.ended += usize::from(job.has_ended);
            found.first_arrival = found.first_arrival.min(job.arrived);
            if let Some(queue) = &job.queue {
                found.queues.entry(queue.clone()).or_default().0.push(job.wait);
            }
        }
        for waits in found.queues.values_mut().chain([&mut found.waits, &mut found.recorded_waits]) {
            waits.0.sort_unstable();
        }
        BatchPods { jobs, ..found }
    }

    fn follow_jobs(&mut self, model: &Model) -> Vec<BatchJob> {
        let mut jobs: Vec<BatchJob> = Vec::new();
        let mut queued = Map::from_iter(model.queued_jobs().iter().map(|job| (place_of(&job.key), job)));
        // The jobs that may get further pods, by their namespaces and names.
        let mut open: Map<(&str, &str), usize> = Map::default();
        // By the key of the pod or of its Job.
        let mut interrupted: Map<&Key, Attempts> = Map::default();
        for (position, pod) in model.pods.iter().enumerate().filter(|(_, pod)| model.is_batch(pod)) {
            let is_of_trace = model.is_of_trace(pod);
            if !is_of_trace && pod.bound.is_some_and(|(at, _)| at <= model.start) {
                continue;
            }
            let key = pod.workload.map_or(pod.key, |workload| model.workloads[workload].key);
            let place = (key.namespace(), pod.gang().map_or(key.name(), Name::as_str));
            let number = open.get(&place).copied().unwrap_or(jobs.len());
            let in_queue = queued.remove(&place).or_else(|| queued.remove(&place_of(key)));
            let begins_again = is_of_trace || pod.gang().is_some();
            if pod.gang().is_some() || in_queue.is_some() || (begins_again && pod.is_interrupted()) {
                open.insert(place, number);
            }
            if number == jobs.len() {
                jobs.push(BatchJob {
                    namespace: place.0.into(),
                    name: if is_of_trace || open.contains_key(&place) { place.1 } else { pod.key.name() }.into(),
                    queue: model.queue_of(pod).cloned(),
                    arrived: pod.created,
                    recorded_wait: pod.job.and_then(|job| job.recorded_wait),
                    ..BatchJob::default()
                });
            }
            let earlier = interrupted.remove(key);
            let attempts = jobs[number].add(model, position, earlier);
            if let Some(in_queue) = in_queue {
                jobs[number].add_queue(in_queue, model.end);
            }
            if begins_again && pod.is_interrupted() {
                interrupted.insert(key, attempts);
            }
            if is_of_trace {
                self.replaced.extend(earlier.map(|earlier| (position, earlier.position)));
                self.firsts_of_trace.extend(earlier.is_none().then_some(position));
            }
            let ended = pod.finished().or(pod.deleted.map(|deleted| deleted.at));
            self.last_end = self.last_end.zip(ended).map(|(last, own)| last.max(own));
        }
        for job in model.queued_jobs().iter().filter(|job| job.waits_since.is_some() && is_finite(&job.key)) {
            self.last_end = None;
            if queued.contains_key(&place_of(&job.key)) {
                let (namespace, name) = (job.key.namespace().into(), job.key.name().into());
                jobs.push(BatchJob { namespace, name, arrived: job.submitted, ..BatchJob::default() });
                jobs.last_mut().expect("a job was just added").add_queue(job, model.end);
            }
        }
        jobs
    }

    /// The mean of the jobs' goodputs, weighted by their GPUs and their times.
    pub fn goodput(&self) -> Option<f64> {
        let spent: f64 = self.jobs.iter().map(|job| job.spent).sum();
        (spent > 0.0).then(|| self.jobs.iter().map(|job| job.kept).sum::<f64>() / spent)
    }

    pub fn makespan(&self) -> Option<Duration> {
        Some(self.last_end?.since(self.first_arrival))
    }
}
