//! The ready endpoints of each Service, the healthy pods of each budget and the ready pods of each
//! workload, over time. A pod on a lost node is not ready, whatever the control plane believes.
//! The gauge of a drained node has the pods that the drain must evict.

use clustersim_base::{Duration, Map, Name, SortedMap, SortedSet, Time};
use clustersim_controllers::deployment;
use clustersim_objects::kinds::deployment::StrategyKind;
use clustersim_objects::service::SERVICE_NAME_LABEL;
use clustersim_objects::{IntOrPercent, Key, Kind, Object, Pod, Stored};
use clustersim_simulator::engine::observer::Observer;
use clustersim_simulator::engine::plan::{Action, Drain};

use super::experiment::Experiment;
use super::state;

/// The numbers of an object's pods.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Level {
    pub ready: u64,
    pub wanted: u64,
    /// Fewer ready pods are harm.
    pub needed: u64,
    /// The most ready pods so far. Pods that an object has never had are no loss.
    pub peak: u64,
}

/// The levels of one object, each from its time on. It has at least one.
#[derive(Clone, Debug, Default)]
pub struct Gauge {
    pub levels: Vec<(Time, Level)>,
    /// When the level was last set.
    seen: Time,
}

/// The times in which an object had too few pods.
#[derive(Clone, Copy, Debug)]
pub struct Dip {
    pub lowest: Level,
    /// The time at the lowest level.
    pub lowest_lasts: Duration,
    /// The time at all levels that are too low.
    pub lasts: Duration,
    pub is_over: bool,
    /// Whether the run ends at the lowest level.
    pub ends_lowest: bool,
}

impl Gauge {
    pub fn last(&self) -> Level {
        self.levels.last().map(|(_, level)| *level).unwrap_or_default()
    }

    /// Each level with its beginning and its end.
    pub fn spans(&self, end: Time) -> impl Iterator<Item = (Time, Time, Level)> {
        let ends = self.levels.iter().skip(1).map(|(at, _)| *at).chain([end]);
        self.levels.iter().zip(ends).map(|((from, level), until)| (*from, until, *level))
    }

    /// When pods were lost and fewer than `least` were ready. `None` if never.
    pub fn dip(&self, end: Time, least: fn(&Level) -> u64) -> Option<Dip> {
        let is_low = |level: &Level| level.ready < least(level).min(level.peak);
        let low = || self.spans(end).filter(|(.., level)| is_low(level));
        let lowest = low().map(|(.., level)| level).min_by_key(|level| level.ready)?;
        let add = |sum: Duration, (from, until, _): (Time, Time, Level)| sum + until.since(from);
        Some(Dip {
            lowest,
            lowest_lasts: low().filter(|(.., level)| level.ready == lowest.ready).fold(Duration::ZERO, add),
            lasts: low().fold(Duration::ZERO, add),
            ends_lowest: is_low(&self.last()) && self.last().ready == lowest.ready,
            is_over: !is_low(&self.last()),
        })
    }

    fn set(&mut self, now: Time, ready: u64, wanted: u64, needed: u64) {
        let level = Level { ready, wanted, needed, peak: self.last().peak.max(ready) };
        if self.levels.is_empty() || self.last() != level {
            self.levels.push((now, level));
        }
        self.seen = now;
    }
}

/// By the key of the Service, budget, workload or node.
pub type Gauges = SortedMap<Key, Gauge>;

/// The state that one reading leaves for the next.
pub struct Readings {
    /// The ready, wanted and needed pods of each object.
    last: Vec<(Key, [u64; 3])>,
    lost_nodes: SortedSet<Name>,
    /// The pods that were ready when their node was lost.
    dead: Vec<Key>,
    /// The drains of the changes.
    drains: Vec<Drain>,
}

impl Readings {
    pub fn new(experiment: &Experiment) -> Readings {
        let steps = experiment.changes.iter().flat_map(|change| &change.steps);
        let drains = steps.flat_map(|step| drains(experiment.action(*step))).cloned().collect();
        Readings { last: Vec::new(), lost_nodes: SortedSet::new(), dead: Vec::new(), drains }
    }

    /// Notes that these nodes have no power from now on.
    pub fn lose(&mut self, nodes: &SortedSet<Name>, observer: &Observer) {
        let pods = state::pods(observer).filter(|(_, pod)| is_dead(pod, nodes));
        self.dead = pods.map(|(key, _)| key.clone()).collect();
        self.lost_nodes = nodes.clone();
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

/// Adds the levels that differ from the `last` ones. `before` has the objects before the change.
pub fn read(gauges: &mut Gauges, kept: &mut Readings, now: Time, observer: &Observer, before: &SortedMap<Key, Stored>) {
    let Readings { last, lost_nodes, dead, drains } = kept;
    let pod =
        |key: &Key| state::get(observer, key).filter(|it| it.as_pod().is_some_and(|pod| is_dead(pod, lost_nodes)));
    dead.retain(|key| pod(key).is_some());
    let (mut dead_of_workload, mut dead_in) = (Map::<&Key, u64>::default(), Map::<&str, Vec<&Object>>::default());
    for key in dead.iter() {
        *dead_of_workload.entry(observer.workload_of_pod(key).unwrap_or(key)).or_default() += 1;
        dead_in.entry(key.namespace()).or_default().extend(pod(key));
    }
    let mut readings = Vec::with_capacity(last.len());
    let mut set =
        |key: &Key, ready: u64, wanted: u64, needed: u64| readings.push((key.clone(), [ready, wanted, needed]));
    let mut endpoints: Map<(&str, &str), u64> = Map::default();
    for slice in state::all(observer, Kind::EndpointSlice).filter_map(|(_, object)| object.as_endpoint_slice()) {
        let Some(service) = slice.meta.label(SERVICE_NAME_LABEL) else { continue };
        let ready = slice.endpoints.iter().filter(|endpoint| endpoint.conditions.ready);
        let ready = ready.filter(|it| it.node_name.as_ref().is_none_or(|node| !lost_nodes.contains(node))).count();
        *endpoints.entry((slice.meta.namespace.as_str(), service.as_str())).or_default() += ready as u64;
    }
    for (key, object) in state::all(observer, Kind::Service) {
        let Some(service) = object.as_service() else { continue };
        let needed = u64::from(!service.spec.selector.is_empty() && service.spec.kind != "ExternalName");
        set(key, endpoints.get(&(key.namespace(), key.name())).copied().unwrap_or(0), needed, needed);
    }
    for (key, object) in state::all(observer, Kind::PodDisruptionBudget) {
        let Some(status) = object.as_pod_disruption_budget().map(|budget| &budget.status) else { continue };
        let dead = dead_in.get(key.namespace()).into_iter().flatten().filter(|pod| state::covers(object, pod)).count();
        set(key, status.current_healthy.saturating_sub(dead as u64), status.expected_pods, status.desired_healthy);
    }
    for drain in drains.iter() {
        let Some(node) = state::node(observer, &drain.node) else { continue };
        // Only one node is cordoned at a time, as a rule. The others keep their first count.
        let key = Key::node(&drain.node);
        let known = gauges.get(&key).filter(|_| !node.spec.unschedulable).map(|gauge| gauge.last().ready);
        let pods =
            || state::pods(observer).filter(|(_, pod)| pod.node.as_ref() == Some(&drain.node) && drain.deletes(pod));
        let pods = known.unwrap_or_else(|| pods().count() as u64);
        set(&key, pods, if node.spec.unschedulable { 0 } else { pods }, 0);
    }
    for (key, object) in state::workloads(observer) {
        let mut tally = observer.tally(key);
        tally.ready = tally.ready.saturating_sub(dead_of_workload.get(key).copied().unwrap_or(0));
        let is_updated = || before.get(key).is_some_and(|old| !state::same_template(&old.object, object));
        let rolls = tally.ready < tally.wanted && is_updated() && object.rollout().is_some_and(|it| it.is_update);
        let needed = if rolls { tally.wanted.saturating_sub(max_unavailable(object, tally.wanted)) } else { 0 };
        set(key, tally.ready, tally.wanted, needed);
    }
    let has_same_keys = readings.iter().map(|(key, _)| key).eq(last.iter().map(|(key, _)| key));
    for (index, (key, numbers @ [ready, wanted, needed])) in readings.iter().enumerate() {
        if !has_same_keys || last[index].1 != *numbers {
            gauges.entry(key.clone()).or_default().set(now, *ready, *wanted, *needed);
        }
    }
    *last = readings;
    if has_same_keys {
        return;
    }
    // The clients of a deleted Service still need it.
    for (key, gauge) in gauges.iter_mut().filter(|(_, gauge)| gauge.seen != now) {
        let needed = if key.kind() == Kind::Service { gauge.last().needed } else { 0 };
        gauge.set(now, 0, needed, needed);
    }
}

/// How many pods the strategy of a workload allows to be missing in a roll-out.
pub fn max_unavailable(workload: &Object, wanted: u64) -> u64 {
    let of = |most: Option<&IntOrPercent>, up: bool| most.and_then(|most| most.of(wanted, up)).unwrap_or(1);
    if let Some(it) = workload.as_deployment().filter(|it| it.spec.strategy.kind != StrategyKind::Recreate) {
        deployment::scaling::max_unavailable(it)
    } else if let Some(set) = workload.as_stateful_set() {
        of(set.spec.update_strategy.rolling_update.as_ref().and_then(|it| it.max_unavailable.as_ref()), false).max(1)
    } else if let Some(set) = workload.as_daemon_set() {
        of(set.spec.update_strategy.rolling_update.as_ref().and_then(|it| it.max_unavailable.as_ref()), true)
    } else {
        wanted
    }
}
