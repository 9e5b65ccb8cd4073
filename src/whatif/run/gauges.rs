//! The ready endpoints of each Service, the healthy pods of each budget and the ready pods of each
//! workload, over time. A pod on a lost node is not ready, whatever the control plane believes.
//! The gauge of a drained node has the pods that the drain must evict.

use clustersim_analysis::availability::{self, Shortage};
use clustersim_base::{Duration, Map, Name, Set, SortedMap, SortedSet, Time};
use clustersim_objects::service::SERVICE_NAME_LABEL;
use clustersim_objects::{Key, Kind, LabelIndex, Labels, Object, Pod, Shared, Stored};
use clustersim_simulator::engine::plan::{Action, Drain};
use clustersim_simulator::engine::run::observer::{Changes, Observer, Tally};

use super::state;
use crate::change::experiment::Experiment;

/// The numbers of an object's pods.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Level {
    pub ready: u64,
    pub wanted: u64,
    /// Fewer ready pods are harm.
    pub needed: u64,
    /// The most ready pods so far.
    pub peak: u64,
}

/// The levels of one object, each from its time on. It has at least one.
#[derive(Clone, Debug, Default)]
pub struct Gauge {
    pub levels: Vec<(Time, Level)>,
}

/// The times in which an object had too few pods.
#[derive(Clone, Copy, Debug)]
pub struct Dip {
    pub lowest: Level,
    /// The time at the lowest level.
    pub lowest_lasts: Duration,
    /// The time at all levels that are too low.
    pub lasts: Duration,
    /// The number of separate times.
    pub times: usize,
    pub is_over: bool,
    /// Whether the run ends at the lowest level.
    pub ends_lowest: bool,
}

impl Gauge {
    pub fn last(&self) -> Level {
        self.levels.last().map(|(_, level)| *level).unwrap_or_default()
    }

    /// The gauge of a run that ends earlier. `None` if the object does not exist by then.
    pub fn until(&self, end: Time) -> Option<Gauge> {
        let levels: Vec<_> = self.levels.iter().copied().take_while(|(at, _)| *at <= end).collect();
        (!levels.is_empty()).then_some(Gauge { levels })
    }

    /// When the fewest pods were first ready from a time on, and their number.
    pub fn lowest_since(&self, from: Time) -> (Time, u64) {
        let spans = self.spans(Time::NEVER).filter(|(_, until, _)| *until > from);
        spans.map(|(at, _, level)| (at, level.ready)).min_by_key(|(_, ready)| *ready).unwrap_or((from, 0))
    }

    /// Forgets the levels after a time.
    pub fn level_out(&mut self, from: Time) {
        self.levels.truncate(self.levels.partition_point(|(at, _)| *at <= from).max(1));
    }

    /// Each level with its beginning and its end.
    pub fn spans(&self, end: Time) -> impl Iterator<Item = (Time, Time, Level)> {
        let ends = self.levels.iter().skip(1).map(|(at, _)| *at).chain([end]);
        self.levels.iter().zip(ends).map(|((from, level), until)| (*from, until, *level))
    }

    /// The losses in the shortages below `least` ready pods. `None` if there are none.
    pub fn dip(&self, end: Time, least: fn(&Level) -> u64) -> Option<Dip> {
        let counts: Vec<_> = self.levels.iter().map(|(at, level)| (*at, level.ready, least(level))).collect();
        let shortages = availability::shortages(&counts, end);
        let spans = || shortages.iter().flat_map(Shortage::loss);
        let lowest = self.levels[spans().min_by_key(|span| span.has)?.index].1;
        let is_over = spans().all(|span| span.index + 1 < counts.len());
        Some(Dip {
            lowest,
            lowest_lasts: availability::length(spans().filter(|span| span.has == lowest.ready)),
            lasts: availability::length(spans()),
            times: shortages.iter().filter(|it| !it.loss().is_empty()).count(),
            ends_lowest: !is_over && self.last().ready == lowest.ready,
            is_over,
        })
    }

    fn set(&mut self, now: Time, ready: u64, wanted: u64, needed: u64) {
        let level = Level { ready, wanted, needed, peak: self.last().peak.max(ready) };
        if self.levels.is_empty() || self.last() != level {
            self.levels.push((now, level));
        }
    }
}

/// By the key of the Service, budget, workload or node.
pub type Gauges = SortedMap<Key, Gauge>;

type Objects = SortedMap<Key, Stored>;

/// The state that one reading leaves for the next, which then looks only at what has changed.
#[derive(Default)]
pub struct Readings {
    /// Whether the other fields cover all objects.
    is_complete: bool,
    lost_nodes: SortedSet<Name>,
    /// The pods that were ready when their node was lost, and still count as ready.
    dead: Map<Key, DeadPod>,
    dead_by_label: LabelIndex<Key>,
    /// Their number, by workload.
    dead_of: Map<Key, u64>,
    /// The ready endpoints by Service and EndpointSlice.
    endpoints: Map<Key, Map<Key, u64>>,
    /// The Service of each EndpointSlice.
    services: Map<Key, Key>,
    /// The drains of the changes by node, each with the pods that it must evict.
    drains: Map<Name, (Drain, Set<Key>)>,
}

struct DeadPod {
    workload: Key,
    labels: Shared<Labels>,
}

impl Readings {
    pub fn new(experiment: &Experiment) -> Readings {
        let drains = experiment
            .actions()
            .flat_map(drains)
            .map(|drain| (drain.node.clone(), (drain.clone(), Set::default())))
            .collect();
        Readings { drains, ..Readings::default() }
    }

    /// Notes that these nodes have no power from now on.
    pub fn lose(&mut self, nodes: &SortedSet<Name>, observer: &Observer) {
        for (key, pod) in state::pods(observer) {
            if is_dead(pod, nodes) && !self.dead.contains_key(key) {
                let workload = observer.workload_of_pod(key).unwrap_or(key).clone();
                *self.dead_of.entry(workload.clone()).or_default() += 1;
                self.dead_by_label.insert(key.namespace(), &pod.meta.labels, key);
                self.dead.insert(key.clone(), DeadPod { workload, labels: pod.meta.labels.clone() });
            }
        }
        (self.lost_nodes, self.is_complete) = (nodes.clone(), false);
    }

    /// Adds the levels that the `changes` since the last reading have brought. `before` has the
    /// objects before the first change.
    pub fn read(&mut self, gauges: &mut Gauges, changes: &Changes, now: Time, observer: &Observer, before: &Objects) {
        let mut affected = changes.workloads.clone();
        changes.objects.iter().for_each(|stored| self.note(stored, observer, &mut affected));
        if !std::mem::replace(&mut self.is_complete, true) {
            observer.objects().values().for_each(|stored| self.note(stored, observer, &mut affected));
        }
        for key in affected {
            if let Some([ready, wanted, needed]) = self.level(&key, observer, before) {
                gauges.entry(key).or_default().set(now, ready, wanted, needed);
            } else if let Some(gauge) = gauges.get_mut(&key) {
                // The clients of a deleted Service still need it.
                let needed = if key.kind() == Kind::Service { gauge.last().needed } else { 0 };
                gauge.set(now, 0, needed, needed);
            }
        }
    }

    /// Takes in a changed or deleted object, and adds the keys of the gauges that depend on it.
    fn note(&mut self, Stored { key, object, .. }: &Stored, observer: &Observer, affected: &mut Vec<Key>) {
        if let Some(seen) = object.as_pod() {
            let pod = || state::get(observer, key).and_then(Object::as_pod);
            if self.dead.contains_key(key)
                && !pod().is_some_and(|pod| is_dead(pod, &self.lost_nodes))
                && let Some(DeadPod { workload, labels }) = self.dead.remove(key)
            {
                // The status of its budget follows.
                self.dead_by_label.remove(key.namespace(), &labels, key);
                *self.dead_of.entry(workload).or_default() -= 1;
            }
            if let Some((drain, pods)) = seen.node.as_ref().and_then(|node| self.drains.get_mut(node)) {
                let goes = |pod: &Pod| pod.node == seen.node && !pod.status.phase.is_terminal() && drain.deletes(pod);
                _ = if pod().is_some_and(goes) { pods.insert(key.clone()) } else { pods.remove(key) };
                affected.push(Key::node(&drain.node));
            }
        } else if key.kind() == Kind::EndpointSlice {
            if let Some(service) = self.services.remove(key) {
                self.endpoints.entry(service.clone()).or_default().remove(key);
                affected.push(service);
            }
            let Some(slice) = state::get(observer, key).and_then(Object::as_endpoint_slice) else { return };
            let Some(service) = slice.meta.label(SERVICE_NAME_LABEL) else { return };
            let ready = slice.endpoints.iter().filter(|endpoint| endpoint.conditions.ready);
            let ready = ready.filter(|it| it.node_name.as_ref().is_none_or(|node| !self.lost_nodes.contains(node)));
            let service = Key::new(Kind::Service, key.namespace(), service);
            self.endpoints.entry(service.clone()).or_default().insert(key.clone(), ready.count() as u64);
            self.services.insert(key.clone(), service.clone());
            affected.push(service);
        } else {
            affected.push(key.clone());
        }
    }

    /// The ready, wanted and needed pods of an object. `None` if it is gone, or has no gauge.
    fn level(&self, key: &Key, observer: &Observer, before: &Objects) -> Option<[u64; 3]> {
        let object = state::get(observer, key)?;
        if let Some(service) = object.as_service() {
            let needed = u64::from(!service.spec.selector.is_empty() && service.spec.kind != "ExternalName");
            return Some([self.endpoints.get(key).map_or(0, |slices| slices.values().sum()), needed, needed]);
        }
        if let Some(budget) = object.as_pod_disruption_budget() {
            let selectors = budget.spec.selector.iter();
            let dead = selectors.flat_map(|it| self.dead_by_label.candidates(key.namespace(), it.required()));
            let (dead, status) = (dead.filter(|pod| budget.selects(&self.dead[*pod].labels)).count(), &budget.status);
            let healthy = status.current_healthy.saturating_sub(dead as u64);
            return Some([healthy, status.expected_pods, status.desired_healthy]);
        }
        if let Some(node) = object.as_node() {
            let pods = self.drains.get(&node.meta.name)?.1.len() as u64;
            return Some([pods, if node.spec.unschedulable { 0 } else { pods }, 0]);
        }
        if !state::keeps_pods_running(object) {
            return None;
        }
        let Tally { ready, wanted, .. } = observer.tally(key);
        let ready = ready.saturating_sub(self.dead_of.get(key).copied().unwrap_or(0));
        let is_updated = || before.get(key).is_some_and(|old| !state::same_template(&old.object, object));
        let rolls = ready < wanted && is_updated() && object.rollout().is_some_and(|it| it.is_update);
        Some([ready, wanted, if rolls { wanted.saturating_sub(state::max_unavailable(object, wanted)) } else { 0 }])
    }
}

fn is_dead(pod: &Pod, lost: &SortedSet<Name>) -> bool {
    pod.is_active() && pod.is_ready() && pod.node.as_ref().is_some_and(|node| lost.contains(node))
}

/// The drains that are part of an action.
pub fn drains(action: &Action) -> Vec<&Drain> {
    if let Action::ReplaceNodes(replacement) = action {
        return replacement.pairs.iter().map(|pair| &pair.drain).collect();
    }
    if let Action::Drain(drain) = action { vec![drain] } else { Vec::new() }
}

/// Whether an amount of trouble is clearly greater with the change. Trouble that both runs have
/// differs a little by chance.
pub fn is_worse(with: u64, without: u64) -> bool {
    with > without + without / 4
}
