//! The ready pods of each workload, the ready endpoints of each Service and the healthy pods of
//! each PodDisruptionBudget, over time. A pod on a stopped machine is missing at once, although the
//! control plane still counts it.

mod gauge;
mod selections;
mod stops;

use clustersim_base::{Map, Order, SortedMap, SortedSet, Time};
use clustersim_objects::{Key, Kind};
use clustersim_simulator::engine::record::statuses::{PodCounts, Version};
pub use gauge::{Dip, Floor, Gauge, Level};
use selections::Selections;
use stops::{Stop, Stops};

use crate::model::{Model, Pod, PodState, Replicas};

pub(crate) struct Levels {
    pub all: SortedMap<Key, TracedGauge>,
    pub stops: Stops,
    pub selections: Selections,
}

/// A gauge with the position of the fact behind each of its levels.
#[derive(Default)]
pub(crate) struct TracedGauge {
    pub gauge: Gauge,
    pub facts: Vec<Option<usize>>,
}

impl TracedGauge {
    fn set(&mut self, at: Time, counts: PodCounts, fact: Option<usize>) {
        self.gauge.set(at, counts.ready, counts.wanted, counts.needed);
        self.facts.resize(self.gauge.levels.len(), fact);
    }
}

/// How the pods of an object change in one instant.
#[derive(Default)]
struct Delta {
    /// The pods that count as ready, and those among them that are stopped.
    ready: i64,
    stopped: i64,
    stopped_by: Option<usize>,
}

type Deltas = SortedMap<Time, Delta>;

fn add_stop(deltas: &mut Deltas, stop: Stop) {
    if stop.from < stop.until {
        let first = deltas.entry(stop.from).or_default();
        first.stopped += 1;
        first.stopped_by = Some(stop.fact);
        deltas.entry(stop.until).or_default().stopped -= 1;
    }
}

fn by_object<T>(versions: &[Version<T>]) -> Map<&Key, Vec<&Version<T>>> {
    let mut all: Map<&Key, Vec<_>> = Map::default();
    for version in versions {
        all.entry(&version.object).or_default().push(version);
    }
    all
}

fn version_at<'v, T>(versions: &[&'v Version<T>], at: Time) -> Option<&'v Version<T>> {
    versions[..versions.partition_point(|version| version.at <= at)].last().copied()
}

impl Model<'_> {
    pub(crate) fn levels(&self) -> &Levels {
        self.levels.get_or_init(|| Levels::new(self))
    }

    /// The ready pods of a workload that really run. `None` for a Job or a CronJob.
    pub fn serving(&self, workload: &Key) -> Option<&Gauge> {
        self.levels().all.get(workload).map(|traced| &traced.gauge)
    }

    /// Each change of a workload's counts, with the number of pods that really serve.
    pub fn replicas_over_time(&self, workload: usize) -> Vec<(Replicas, Option<u64>)> {
        let steps = &self.workloads[workload].steps;
        let gauge = self.serving(self.workloads[workload].key);
        let of_gauge = gauge.iter().flat_map(|gauge| &gauge.levels).map(|(at, _)| *at);
        let mut changes = Vec::new();
        let mut last = None;
        for at in SortedSet::from_iter(steps.iter().map(|step| step.at).chain(of_gauge)) {
            let Some(step) = steps[..steps.partition_point(|step| step.at <= at)].last() else { continue };
            let serving = gauge.and_then(|gauge| gauge.level_at(at)).map(|level| level.ready);
            let counts = (step.wanted, step.ready, step.available, serving);
            if last.replace(counts) != Some(counts) {
                changes.push((Replicas { at, ..*step }, serving));
            }
        }
        changes
    }

    /// The times in which a pod counts as ready although its node is stopped.
    pub fn unnoticed_stops(&self, pod: &Pod) -> Vec<(Time, Time)> {
        self.levels().stops.unnoticed(pod).iter().map(|stop| (stop.from, stop.until.min(self.end))).collect()
    }

    /// The separate times in which a node is stopped, or is not Ready.
    pub fn failures_of(&self, node: usize) -> Vec<(Time, Time)> {
        let own = &self.nodes[node];
        let first_ready = own.ready.iter().find(|(_, status)| *status == "True").map(|(at, _)| *at);
        let mut times = own.not_ready(self.end);
        times.retain(|(from, _)| Some(*from) >= first_ready);
        let end = self.end.min(own.lifetime.end);
        times.extend(self.levels().stops.of_number(node).iter().map(|stop| (stop.from, stop.until.min(end))));
        times.retain(|(from, until)| from < until);
        times.order();
        let mut joined: Vec<(Time, Time)> = Vec::new();
        for (from, until) in times {
            match joined.last_mut() {
                Some((_, last)) if from <= *last => *last = until.max(*last),
                _ => joined.push((from, until)),
            }
        }
        joined
    }
}

impl Levels {
    fn new(model: &Model) -> Levels {
        let statuses = &model.record.inventory.statuses;
        let mut levels = Levels { all: SortedMap::new(), stops: Stops::new(model), selections: Selections::new(model) };
        let mut allowances = by_object(&statuses.allowances);
        for (number, workload) in model.workloads.iter().enumerate() {
            if !workload.key.kind().is_finite() {
                let gauge = levels.of_workload(model, number, &allowances.remove(workload.key).unwrap_or_default());
                levels.all.insert(workload.key.clone(), gauge);
            }
        }
        let has_stops = !levels.stops.is_empty();
        for (key, versions) in by_object(&statuses.counts) {
            let deltas = if has_stops { levels.deltas_if_stopped(model, key) } else { Deltas::new() };
            levels.all.insert(key.clone(), of_selection(model, &versions, deltas));
        }
        levels
    }

    /// While a workload rolls out, it needs the pods that its strategy promises.
    fn of_workload(&self, model: &Model, workload: usize, allowances: &[&Version<u64>]) -> TracedGauge {
        let steps = &model.workloads[workload].steps;
        let times = steps.iter().map(|step| step.at).chain(allowances.iter().map(|version| version.at));
        let mut deltas: Deltas = times.map(|at| (at, Delta::default())).collect();
        for stop in model.pods_of(workload).flat_map(|pod| self.stops.unnoticed(pod)) {
            add_stop(&mut deltas, stop);
        }
        let mut traced = TracedGauge::default();
        let mut stopped = 0;
        for (at, delta) in deltas.into_iter().filter(|(at, _)| *at <= model.end) {
            stopped += delta.stopped;
            let Some(step) = steps[..steps.partition_point(|step| step.at <= at)].last() else { continue };
            let ready = step.ready.saturating_sub(stopped as u64);
            let needed = match version_at(allowances, at).and_then(|version| version.value) {
                Some(allowance) if ready < step.wanted => step.wanted.saturating_sub(allowance),
                Some(_) | None => 0,
            };
            traced.set(at, PodCounts { ready, wanted: step.wanted, needed }, delta.stopped_by.or(Some(step.fact)));
        }
        traced
    }

    /// The changes of the pods that an object selects. Empty unless one of them was stopped.
    fn deltas_if_stopped(&self, model: &Model, object: &Key) -> Deltas {
        let pods = self.selections.pods(model, object);
        let mut deltas = Deltas::new();
        for (pod, time) in &pods {
            for stop in self.stops.unnoticed(&model.pods[*pod]) {
                add_stop(
                    &mut deltas,
                    Stop { from: stop.from.max(time.start), until: stop.until.min(time.end), ..stop },
                );
            }
        }
        if deltas.is_empty() {
            return deltas;
        }
        for (pod, time) in &pods {
            for (from, until) in model.pods[*pod].times_in(Time::NEVER, |state| state == PodState::Ready) {
                if from < time.end && time.start < until {
                    deltas.entry(from.max(time.start)).or_default().ready += 1;
                    deltas.entry(until.min(time.end)).or_default().ready -= 1;
                }
            }
        }
        deltas
    }
}

/// The status of a Service or a PodDisruptionBudget. From the stop of a pod until the status has
/// caught up with it, the pods themselves count.
fn of_selection(model: &Model, versions: &[&Version<PodCounts>], mut deltas: Deltas) -> TracedGauge {
    for version in versions {
        deltas.entry(version.at).or_default();
    }
    let mut traced = TracedGauge::default();
    let mut sum = Delta::default();
    let mut is_stale = false;
    for (at, delta) in deltas.into_iter().filter(|(at, _)| *at <= model.end) {
        sum.ready += delta.ready;
        sum.stopped += delta.stopped;
        let Some(version) = version_at(versions, at) else { continue };
        // The clients of a deleted Service still need it.
        let needed = if version.object.kind() == Kind::Service { traced.gauge.last().needed } else { 0 };
        let mut counts = version.value.unwrap_or(PodCounts { ready: 0, wanted: needed, needed });
        let serving = (sum.ready - sum.stopped) as u64;
        is_stale = sum.stopped > 0 || (is_stale && counts.ready > serving);
        if is_stale {
            counts.ready = counts.ready.min(serving);
        }
        traced.set(at, counts, delta.stopped_by.or_else(|| model.position(version.cause?)));
    }
    traced
}
