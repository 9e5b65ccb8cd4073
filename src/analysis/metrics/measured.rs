//! The functions that the rows of the table name.

use clustersim_base::{Duration, Histogram, Map, Order, Set, SortedMap, Time};
use clustersim_objects::{Change, Key};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::load::{ApiVerb, percentile};
use clustersim_protocol::wire::reasons::StepRole;
use clustersim_simulator::engine::record::statuses::PodRequests;
use clustersim_simulator::engine::record::{Column, NodeInfo, Sample};

use super::{Millionths, ONE};
use crate::Analysis;
use crate::batch::BatchPods;
use crate::containers::{self, Condition};
use crate::incidents::Uptime;
use crate::model::{Bucket, Model, path_name};

pub(super) type Values = Vec<(Option<String>, Option<Millionths>)>;

fn seconds(duration: Duration) -> Millionths {
    duration.nanos() / 1_000
}

/// Gives the second and each later value of a subject a number: `default/web#2`.
fn add_numbered(all: &mut Values, found: impl Iterator<Item = (String, Option<Duration>)>) {
    let mut counts: Map<String, usize> = Map::default();
    for (subject, duration) in found {
        let count = counts.entry(subject.clone()).or_default();
        *count += 1;
        let subject = if *count == 1 { subject } else { format!("{subject}#{count}") };
        all.push((Some(subject), duration.map(seconds)));
    }
}

/// A change of a workload's pod template, and the replacement of its pods.
pub struct Rollout<'r> {
    pub workload: &'r Key,
    pub began: Time,
    /// The position of the fact that reports the new template.
    pub fact: usize,
    /// When the last old pod was deleted and all new ones were available. `None` if the run ended,
    /// or another rollout began, before that.
    pub finished: Option<Time>,
}

/// All rollouts, in the order in which they began.
pub fn rollouts<'r>(model: &Model<'r>) -> Vec<Rollout<'r>> {
    let mut changes: SortedMap<&Key, Vec<(Time, usize)>> = SortedMap::new();
    for (fact, entry) in model.record.notable_facts() {
        if let (Subject::Object(key), What::Changed { .. }) = (&entry.fact.subject, &entry.fact.what)
            && *entry.fact.change() == Change::Template
            && key.kind().has_rollouts()
        {
            changes.entry(key).or_default().push((entry.at, fact));
        }
    }
    let mut all = Vec::new();
    for (number, workload) in model.workloads.iter().enumerate() {
        let times = changes.get(workload.key).map_or(&[][..], Vec::as_slice);
        for (position, &(began, fact)) in times.iter().enumerate() {
            let next = times.get(position + 1).map_or(Time::NEVER, |(at, _)| *at);
            let finished = end_of_rollout(model, number, began).filter(|finished| *finished <= next);
            all.push(Rollout { workload: workload.key, began, fact, finished });
        }
    }
    all.order_by_key(|rollout| rollout.began);
    all
}

fn end_of_rollout(model: &Model, workload: usize, began: Time) -> Option<Time> {
    // A rollback keeps the pods that already have its template, so only the controller can tell.
    let key = model.workloads[workload].key;
    let later = &model.record.facts[model.record.facts.partition_point(|entry| entry.at <= began)..];
    let own = later.iter().filter(|entry| matches!(&entry.fact.subject, Subject::Object(subject) if subject == key));
    let complete = Change::Progress(clustersim_objects::Deployment::COMPLETE.into());
    for entry in own.filter(|entry| matches!(entry.fact.what, What::Changed { .. })) {
        if *entry.fact.change() == complete || *entry.fact.change() == Change::UpdateComplete {
            return Some(entry.at);
        } else if *entry.fact.change() == Change::Template {
            break;
        }
    }
    let mut last_deletion = began;
    for pod in model.pods_of(workload).filter(|pod| pod.created < began && pod.alive_at(began)) {
        last_deletion = last_deletion.max(pod.deleted?.at);
    }
    let steps = &model.workloads[workload].steps;
    let after = &steps[steps.partition_point(|step| step.at < last_deletion)..];
    after.iter().find(|step| step.available >= step.wanted).map(|step| step.at)
}

pub fn rollout_durations(run: &Analysis, all: &mut Values) {
    let duration = |rollout: Rollout| (path_name(rollout.workload), rollout.finished.map(|at| at.since(rollout.began)));
    add_numbered(all, rollouts(&run.model).into_iter().map(duration));
}

pub fn drain_durations(run: &Analysis, all: &mut Values) {
    let drains = run.model.steps.iter().filter(|step| step.role == StepRole::Drain);
    let durations = drains.map(|step| {
        let ended = step.ended.filter(|_| !step.has_failed);
        (step.description.replace(' ', "_"), ended.map(|ended| ended.since(step.began)))
    });
    add_numbered(all, durations);
}

/// The times of all responses of each Service.
pub fn response_times<'r>(run: &Analysis<'r>) -> SortedMap<&'r Key, Histogram> {
    let record = run.model.record;
    let mut by_service: SortedMap<&Key, Histogram> = SortedMap::new();
    for (service, times) in record.scenario.traffic.iter().zip(&record.ending.response_times) {
        by_service.entry(service).or_default().join(times);
    }
    by_service
}

pub fn latency<const PERCENT: u64>(run: &Analysis, all: &mut Values) {
    for (service, times) in response_times(run) {
        let place = (times.count() * PERCENT).div_ceil(100).saturating_sub(1);
        // A millionth of a millisecond is a nanosecond.
        all.push((Some(path_name(service)), times.nth(place).map(Duration::nanos)));
    }
}

pub fn api_latency<const LISTS: bool>(run: &Analysis, all: &mut Values) {
    let mut latencies = Histogram::default();
    for (class, tally) in &run.model.record.ending.api_requests {
        if (class.verb == ApiVerb::List) == LISTS {
            latencies.join(&tally.latencies);
        }
    }
    all.extend(percentile(&latencies, 99).map(|latency| (None, Some(latency.nanos()))));
}

pub fn api_refusals(run: &Analysis, all: &mut Values) {
    let refused =
        run.model.record.ending.api_requests.iter().map(|(_, tally)| tally.refused).reduce(|sum, it| sum + it);
    all.extend(refused.map(|refused| (None, Some(refused * ONE))));
}

pub fn mean_wait(run: &Analysis, all: &mut Values) {
    all.extend(BatchPods::of(&run.model).map(|pods| (None, Some(seconds(pods.waits.mean())))));
}

pub fn wait<const PERCENT: usize>(run: &Analysis, all: &mut Values) {
    all.extend(BatchPods::of(&run.model).map(|pods| (None, Some(seconds(pods.waits.percentile(PERCENT))))));
}

pub fn mean_wait_of_queue(run: &Analysis, all: &mut Values) {
    for (queue, waits) in BatchPods::of(&run.model).iter().flat_map(|pods| &pods.queues) {
        all.push((Some(queue.to_string()), Some(seconds(waits.mean()))));
    }
}

pub fn wait_of_queue<const PERCENT: usize>(run: &Analysis, all: &mut Values) {
    for (queue, waits) in BatchPods::of(&run.model).iter().flat_map(|pods| &pods.queues) {
        all.push((Some(queue.to_string()), Some(seconds(waits.percentile(PERCENT)))));
    }
}

pub fn mean_completion(run: &Analysis, all: &mut Values) {
    all.extend(BatchPods::of(&run.model).map(|pods| (None, Some(seconds(pods.mean_completion)))));
}

pub fn mean_slowdown(run: &Analysis, all: &mut Values) {
    all.extend(BatchPods::of(&run.model).map(|pods| (None, Some((pods.mean_slowdown * 1e6).round() as Millionths))));
}

pub fn makespan(run: &Analysis, all: &mut Values) {
    all.extend(BatchPods::of(&run.model).map(|pods| (None, pods.makespan().map(seconds))));
}

pub fn cpu_utilisation(run: &Analysis, all: &mut Values) {
    utilisation(run, all, |node| node.cpu_milli, |pod| pod.cpu_milli as f64, |sample| sample.total().1);
}

pub fn memory_utilisation(run: &Analysis, all: &mut Values) {
    utilisation(run, all, |node| node.memory_bytes, |pod| pod.memory_bytes as f64, |sample| sample.total().2);
}

pub fn gpu_utilisation(run: &Analysis, all: &mut Values) {
    utilisation(run, all, |node| node.gpus, |pod| pod.gpu_milli as f64 / 1000.0, |sample| sample.gpus);
}

/// The mean over the run. If all its pods are batch pods that end, only their makespan counts,
/// because the idle time after it would make all policies look alike.
fn utilisation(
    run: &Analysis,
    all: &mut Values,
    allocatable: fn(&NodeInfo) -> i64,
    of_pod: fn(&PodRequests) -> f64,
    requested: fn(&Sample) -> i64,
) {
    let model = &run.model;
    let is_batch_only = model.workloads.iter().all(|workload| workload.key.kind().is_finite());
    let batch = if is_batch_only { BatchPods::of(model) } else { None };
    let (from, until) = batch.and_then(|it| Some((it.first_arrival, it.last_end?))).unwrap_or((model.start, model.end));
    // Nothing is known about the time before the first sample.
    let from = model.record.samples.first().map_or(from, |first| first.at.max(from));
    let mut offered = 0.0;
    for (info, node) in model.record.scenario.nodes.iter().zip(&model.nodes) {
        let lifetime = node.lifetime.end.min(until).since(node.lifetime.start.max(from));
        offered += allocatable(info) as f64 * lifetime.as_secs_f64();
    }
    if offered > 0.0 && !model.record.samples.is_empty() {
        // The samples of a long trace are far apart, but its pods never change their requests.
        let is_trace = BatchPods::is_only_trace(model);
        let used = if is_trace {
            used_by_pods(model, from, until, of_pod)
        } else {
            used_in_samples(model, from, until, requested)
        };
        all.push((None, Some((used / offered * 1e8).round() as Millionths)));
    }
}

fn used_by_pods(model: &Model, from: Time, until: Time, amount: fn(&PodRequests) -> f64) -> f64 {
    let mut used = 0.0;
    for pod in &model.pods {
        if let Some(((bound, _), requests)) = pod.bound.zip(pod.requests) {
            let freed = pod.finished().or(pod.removed).unwrap_or(until);
            used += amount(requests) * freed.min(until).since(bound.max(from)).as_secs_f64();
        }
    }
    used
}

fn used_in_samples(model: &Model, from: Time, until: Time, requested: fn(&Sample) -> i64) -> f64 {
    let mut used = 0.0;
    let mut last: Option<(&Sample, i64)> = None;
    for sample in &model.record.samples {
        if let Some((earlier, amount)) = last {
            used += amount as f64 * sample.at.min(until).since(earlier.at.max(from)).as_secs_f64();
        }
        // Samples share their nodes while no request changes.
        let unchanged = last.filter(|(earlier, _)| std::sync::Arc::ptr_eq(&earlier.nodes, &sample.nodes));
        last = Some((sample, unchanged.map_or_else(|| requested(sample), |(_, amount)| amount)));
    }
    used
}

pub fn pod_start(run: &Analysis, all: &mut Values) {
    let model = &run.model;
    let mut starts = Vec::new();
    for pod in model.pods.iter().filter(|pod| pod.created > model.start) {
        if pod.workload.is_some_and(|workload| !model.workloads[workload].key.kind().is_finite()) {
            starts.extend(pod.ready.map(|ready| seconds(ready.since(pod.created))));
        }
    }
    if !starts.is_empty() {
        all.push((None, Some(starts.iter().sum::<Millionths>() / starts.len() as u64)));
    }
}

pub fn ready_workloads(run: &Analysis, all: &mut Values) {
    let gauges = Vec::from_iter(run.model.workloads.iter().filter_map(|workload| run.model.serving(workload.key)));
    if gauges.iter().any(|gauge| gauge.last().peak > 0 || gauge.last().wanted > 0) {
        all.push((None, Some(gauges.iter().filter(|gauge| gauge.last().ready > 0).count() as u64 * ONE)));
    }
}

pub fn containers_up(run: &Analysis, all: &mut Values) {
    let Some(hosts) = run.docker() else { return };
    let mut last = None;
    for lane in containers::lanes(&hosts.record.facts) {
        last = last.max(lane.changes.iter().find(|(_, it)| *it == Some(Condition::Serving)).map(|(at, _)| *at));
    }
    // The clock of a host begins at zero.
    all.extend(last.map(|at| (None, Some(seconds(at.since(Time::ZERO))))));
}

pub fn failed_steps(run: &Analysis, all: &mut Values) {
    let record = run.model.record;
    let steps = record.failed_steps.len() + record.unfinished.len();
    if steps > 0 {
        all.push((None, Some(steps as u64 * ONE)));
    }
}

pub fn etcd_operations(run: &Analysis, all: &mut Values, count: fn(&Bucket) -> u32) {
    if run.has_clients() {
        all.push((None, Some(run.clients.sum(count) * ONE)));
    }
}

pub fn write_gap(run: &Analysis, all: &mut Values) {
    all.extend(run.clients.longest_write_gap.map(|(_, gap)| (None, Some(seconds(gap)))));
}

/// Adds a value for each Service, or for each workload. Workloads of two kinds may have one name.
fn of_uptimes(run: &Analysis, all: &mut Values, of_services: bool, value: fn(&Uptime) -> Millionths) {
    let mut names = Set::default();
    for uptime in run.uptimes().iter().filter(|uptime| uptime.is_of_service() == of_services) {
        let mut name = path_name(&uptime.object);
        if !names.insert(name.clone()) {
            name = format!("{name} ({})", uptime.object.kind());
        }
        all.push((Some(name), Some(value(uptime))));
    }
}

pub fn availability<const OF_SERVICES: bool>(run: &Analysis, all: &mut Values) {
    of_uptimes(run, all, OF_SERVICES, Uptime::availability);
}

pub fn incidents<const OF_SERVICES: bool>(run: &Analysis, all: &mut Values) {
    of_uptimes(run, all, OF_SERVICES, |uptime| uptime.incidents.len() as u64 * ONE);
}

pub fn longest_incident<const OF_SERVICES: bool>(run: &Analysis, all: &mut Values) {
    of_uptimes(run, all, OF_SERVICES, |uptime| seconds(uptime.longest()));
}

pub fn requests(run: &Analysis, all: &mut Values, count: fn(&Bucket) -> u32) {
    all.extend(
        run.model.traffic.iter().map(|it| (Some(path_name(it.service)), Some(it.sum(count).saturating_mul(ONE)))),
    );
}

pub fn placed(run: &Analysis, all: &mut Values) {
    let placed = run.study().map(|study| study.placements.iter().filter(|placement| placement.node.is_some()).count());
    all.extend(placed.map(|placed| (None, Some(placed as u64 * ONE))));
}

/// The loads that the terminal shows, in per cent: every ten from 50 on, 85, 95 and the last one.
pub fn shown_loads(columns: usize) -> Vec<usize> {
    let last = columns.saturating_sub(1);
    let mut loads: Vec<usize> = (50..last).filter(|percent| percent % 10 == 0 || [85, 95].contains(percent)).collect();
    loads.push(last);
    loads
}

/// A column of a study's curve, which is in hundredths of a per cent.
pub fn curve(run: &Analysis, all: &mut Values, hundredths: fn(Column) -> Option<u32>) {
    let Some(study) = run.study() else { return };
    for percent in shown_loads(study.curve.columns.len()) {
        let column = study.curve.columns.get(percent).copied().unwrap_or_default();
        all.push((Some(percent.to_string()), hundredths(column).map(|value| u64::from(value) * ONE / 100)));
    }
}

pub fn docker_starts(run: &Analysis, all: &mut Values) {
    for life in run.docker().into_iter().flat_map(|hosts| hosts.lives()) {
        all.push((Some(life.name.to_string()), Some(life.starts.len() as u64 * ONE)));
    }
}

pub fn docker_failures(run: &Analysis, all: &mut Values) {
    for served in run.docker().into_iter().flat_map(|hosts| &hosts.requests) {
        all.push((Some(served.container.to_string()), Some(served.failed.len() as u64 * ONE)));
    }
}

/// Adds a count that only a run without a study and without Docker hosts has.
pub fn count(run: &Analysis, all: &mut Values, count: u64) {
    if run.study().is_none() && run.docker().is_none() {
        all.push((None, Some(count.saturating_mul(ONE))));
    }
}

pub fn restarts(run: &Analysis, all: &mut Values) {
    count(run, all, run.model.pods.iter().map(|pod| u64::from(pod.restarts)).sum());
}

pub fn elections(run: &Analysis, all: &mut Values) {
    let facts = run.model.record.notable_entries();
    count(run, all, facts.filter(|entry| matches!(entry.fact.what, What::BecameLeader { .. })).count() as u64);
}
