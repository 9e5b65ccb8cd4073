//! The monitor pass (`monitorNodeHealth`). First it judges all nodes: it writes the status of
//! silent ones, adds and removes taints and marks pods. Then it judges the zones
//! (`handleDisruption`).
//!
//! Up to eight nodes that need requests are processed in parallel. They advance in rounds, with at
//! most one request per node and round.

use std::collections::VecDeque;
use std::sync::Arc;

use clustersim_base::{Cause, Duration, Name, Order, SortedMap, Time};
use clustersim_objects::node::taints::{NOT_READY, UNREACHABLE};
use clustersim_objects::{Condition, ConditionStatus, Key, Node, NodeStatus, Object, Stored, TaintEffect};
use clustersim_protocol::client::{Cache, Reply};
use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::api::{Part, Patch, Reason, Verb};
use clustersim_protocol::wire::fact::{Fact, Subject, What};

use super::taint_change::{TaintChange, TaintStep};
use super::zones::{Zone, ZoneState, judge, rate_milli};
use super::{
    EVICTION_PERIOD, Item, NodeLifecycleController, NodeWait, Watched, ZoneKey, events, health, no_execute_change,
    no_execute_taints, ready_status, zone_of,
};
use crate::{Answers, Requests, SyncResult};

/// `nodeUpdateWorkerSize`
const WIDTH: usize = 8;
/// `NodeHealthUpdateRetry`
const ATTEMPTS: u32 = 5;
const EXCLUDE_DISRUPTION: &str = "node.kubernetes.io/exclude-disruption";

/// The state of a running pass.
#[derive(Clone)]
pub struct MonitorPass {
    phase: Phase,
    /// The nodes whose taints still have to be removed, in the phases `Added` and `Pardon`.
    waiting: VecDeque<Name>,
    /// The number of nodes that the pass has looked at, in the phase `Judging`.
    judged: usize,
    tasks: Vec<Task>,
    /// Ready and not ready nodes by zone.
    counts: SortedMap<ZoneKey, (usize, usize)>,
    /// The number of calm nodes in each zone, by the number of the zone. Calm nodes are ready. They
    /// are added to `counts` at the end of the phase `Judging`.
    calm: Vec<usize>,
    /// All zones are down, and all evictions end with this pass.
    all_down: bool,
    has_sent_requests: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Phase {
    /// Removes NoExecute taints that an earlier manager left on nodes that are new to this one.
    Added,
    /// Judges all nodes.
    Judging,
    /// If all zones are down, removes all NoExecute taints, because no pod must be evicted then.
    Pardon,
}

/// A node that needs requests, with the next request.
#[derive(Clone)]
struct Task {
    node: Name,
    zone: ZoneKey,
    /// The Ready condition before and after this pass judged it.
    observed: Option<ConditionStatus>,
    current: Option<ConditionStatus>,
    because: Cause,
    step: Step,
}

#[derive(Clone)]
enum Step {
    /// Writes the new status of a silent node.
    Write {
        stored: Stored,
        status: Box<NodeStatus>,
        silent: Duration,
        attempt: u32,
    },
    Reread {
        silent: Duration,
        attempt: u32,
    },
    Taint(TaintChange),
    Pods {
        pods: VecDeque<Key>,
        failed: bool,
    },
}

/// Whether the node has a taint that was added at this time or earlier.
fn has_taint_from(node: &Stored, at: Time) -> bool {
    let taints = node.object.as_node().into_iter().flat_map(|node| &node.spec.taints);
    taints.filter_map(|taint| taint.time_added).any(|added| added <= at)
}

impl NodeLifecycleController {
    pub(super) fn begin_pass(&mut self, now: Time) -> Box<MonitorPass> {
        self.last_pass = now;
        self.phase = self.drift.instant(now, EVICTION_PERIOD);
        let added = if self.nodes_changed { self.list_nodes() } else { VecDeque::new() };
        // The pass may not get to judge a new node.
        self.nodes_changed = !added.is_empty();
        Box::new(MonitorPass {
            phase: Phase::Added,
            waiting: added,
            judged: 0,
            tasks: Vec::new(),
            counts: SortedMap::new(),
            calm: vec![0; self.zone_numbers.len()],
            all_down: false,
            has_sent_requests: false,
        })
    }

    /// Decides which nodes the pass judges. Returns those that no pass has judged before.
    fn list_nodes(&mut self) -> VecDeque<Name> {
        let mut added = VecDeque::new();
        self.nodes.retain(|name, node| {
            (node.in_pass, node.listed) = (node.exists, None);
            if !node.exists {
                node.health = None;
            } else if node.health.is_none() {
                added.push_back(name.clone());
            }
            node.exists || node.lease.is_some() || node.is_asleep
        });
        // Only the order of nodes that exist matters.
        if !added.is_empty() {
            added.make_contiguous().order();
            self.nodes.sort_keys();
        }
        added
    }

    /// The next node that the current phase has to process.
    fn next_node(&mut self, now: Time, pass: &mut MonitorPass) -> Option<Name> {
        match pass.phase {
            Phase::Judging => self.next_to_judge(now, pass),
            Phase::Added | Phase::Pardon => pass.waiting.pop_front(),
        }
    }

    /// Counts calm nodes up to the next one that has to be judged.
    fn next_to_judge(&mut self, now: Time, pass: &mut MonitorPass) -> Option<Name> {
        let rest = self.nodes[pass.judged..].iter_mut().inspect(|_| pass.judged += 1);
        rest.filter(|(_, node)| node.in_pass).find_map(|(name, node)| {
            let renewed = node.renewed(now);
            let health = node.health.as_mut();
            match node.calm_in.filter(|_| health.is_some_and(|health| health.update(renewed, now, &self.config))) {
                Some(zone) => {
                    pass.calm[zone] += 1;
                    None
                }
                None => Some(name.clone()),
            }
        })
    }

    /// The nodes that the pass covers.
    fn all_in_pass(&self) -> VecDeque<Name> {
        self.nodes.iter().filter(|(_, node)| node.in_pass).map(|(name, _)| name.clone()).collect()
    }

    /// Processes nodes until the pass has to wait for answers or is over.
    pub(super) fn go_on(
        &mut self,
        now: Time,
        mut pass: Box<MonitorPass>,
        cache: &Cache,
        out: &mut Requests<Item>,
    ) -> SyncResult<NodeWait> {
        loop {
            let width = if pass.phase == Phase::Judging { WIDTH } else { 1 };
            while pass.tasks.len() < width
                && let Some(node) = self.next_node(now, &mut pass)
            {
                let Some(stored) = self.listed(&node, cache) else { continue };
                if pass.phase == Phase::Added {
                    events::registered(&stored, out);
                }
                let task = match pass.phase {
                    Phase::Judging => self.judge(now, &stored, &mut pass.counts, cache, out),
                    // The controller of an imported cluster already knew the node.
                    Phase::Added if self.config.imported_at.is_some_and(|at| has_taint_from(&stored, at)) => None,
                    Phase::Added | Phase::Pardon => self.clear(&stored),
                };
                pass.tasks.extend(task);
            }
            if !pass.tasks.is_empty() {
                pass.tasks.iter().for_each(|task| task.send(now, out));
                pass.has_sent_requests = true;
                return SyncResult::Await(NodeWait::Pass(pass));
            }
            match pass.phase {
                Phase::Added => pass.phase = Phase::Judging,
                Phase::Judging => {
                    for (zone, number) in &self.zone_numbers {
                        match pass.calm.get(*number) {
                            None | Some(0) => {}
                            Some(calm) => pass.counts.entry(zone.clone()).or_default().0 += calm,
                        }
                    }
                    pass.all_down = self.judge_zones(now, &pass.counts);
                    if pass.all_down {
                        pass.waiting = self.all_in_pass();
                    }
                    pass.phase = Phase::Pardon;
                }
                Phase::Pardon => {
                    if pass.all_down {
                        self.zones.values_mut().for_each(|zone| zone.set_state(now, ZoneState::Full, 0));
                    }
                    out.repeat(
                        Item::Pass,
                        self.config.node_monitor_period,
                        !pass.has_sent_requests && self.is_settled(),
                    );
                    self.arm_evictions(now, out);
                    return SyncResult::Done;
                }
            }
        }
    }

    /// Whether each node either sleeps or has been judged as silent, so that time changes nothing.
    fn is_settled(&self) -> bool {
        let grace = self.config.node_monitor_grace_period.max(self.config.node_startup_grace_period);
        let is_judged = |health: &health::NodeHealth| health.probe + grace < self.last_pass;
        let is_settled =
            |node: &Watched| !node.in_pass || node.is_asleep || node.health.as_ref().is_some_and(is_judged);
        !self.nodes_changed && self.pods_to_mark.is_empty() && self.nodes.values().all(is_settled)
    }

    pub(super) fn pass_answered(
        &mut self,
        now: Time,
        mut pass: Box<MonitorPass>,
        answers: &Answers,
        cache: &Cache,
        out: &mut Requests<Item>,
    ) -> SyncResult<NodeWait> {
        for (number, task) in std::mem::take(&mut pass.tasks).into_iter().enumerate() {
            let task = self.answered(now, task, answers.get(number), &mut pass.counts, cache, out);
            pass.tasks.extend(task);
        }
        self.go_on(now, pass, cache, out)
    }

    /// Judges a node. Returns a task if it needs requests.
    fn judge(
        &mut self,
        now: Time,
        stored: &Stored,
        counts: &mut SortedMap<ZoneKey, (usize, usize)>,
        cache: &Cache,
        out: &mut Requests<Item>,
    ) -> Option<Task> {
        let node = stored.object.as_node().expect("a node's key names a node");
        let name = &node.meta.name;
        let watched = self.nodes.get_mut(name).expect("the pass found the node here");
        let lease = watched.lease;
        let renewed = watched.renewed(now);
        let finding = health::examine(watched.health.as_ref(), node, renewed, now, &self.config);
        let probe = finding.health.probe;
        watched.health = Some(finding.health);
        let observed = ready_status(node);
        let zone = zone_of(node);
        let task =
            |step, because, current| Task { node: name.clone(), zone: zone.clone(), observed, current, because, step };
        if let Some(status) = finding.write {
            // The silence began with the last renewal, or else with the last pass that found a
            // heartbeat.
            let silent = now.since(lease.map_or(probe, |(renewed, _)| renewed));
            let because = lease.map_or(stored.because(), |(_, because)| because);
            let step = Step::Write { stored: stored.clone(), status: Box::new(status), silent, attempt: 1 };
            return Some(task(step, because, Some(ConditionStatus::Unknown)));
        }
        let quiet = task(Step::Pods { pods: VecDeque::new(), failed: false }, stored.because(), observed);
        let task = self.after_judgement(now, quiet, node, counts, cache, out);
        if task.is_none() && observed == Some(ConditionStatus::True) && node.meta.label(EXCLUDE_DISRUPTION).is_none() {
            let next = self.zone_numbers.len();
            let number = *self.zone_numbers.entry(zone).or_insert(next);
            // A node that has changed since the pass began must be judged again.
            self.update(name, |node| node.calm_in = node.listed.is_none().then_some(number));
        }
        task
    }

    /// Counts the node for its zone, and adds or removes its NoExecute taint
    /// (`processTaintBaseEviction`).
    fn after_judgement(
        &mut self,
        now: Time,
        mut task: Task,
        node: &Node,
        counts: &mut SortedMap<ZoneKey, (usize, usize)>,
        cache: &Cache,
        out: &mut Requests<Item>,
    ) -> Option<Task> {
        events::judged(node, task.observed, task.current, out);
        if node.meta.label(EXCLUDE_DISRUPTION).is_none() {
            let ready = task.current == Some(ConditionStatus::True);
            match counts.get_mut(&task.zone) {
                Some((yes, no)) => *if ready { yes } else { no } += 1,
                None => drop(counts.insert(task.zone.clone(), (usize::from(ready), usize::from(!ready)))),
            }
        }
        let config = self.config.clone();
        let zone = match self.zones.get_mut(&task.zone) {
            Some(zone) => zone,
            None => self.zones.entry(task.zone.clone()).or_insert_with(|| Zone::new(&config)),
        };
        let change = match task.current.map(no_execute_taints) {
            None => None,
            Some(None) => {
                zone.remove(&task.node);
                clearing(node)
            }
            Some(Some((wanted, opposite))) if node.taint(opposite, TaintEffect::NoExecute).is_some() => {
                // The node has the opposite taint: replace it at once. `node` may not show the
                // status that was just written.
                let mut as_written = node.clone();
                as_written.status.conditions.retain(|condition| condition.kind != "Ready");
                let status = if wanted == UNREACHABLE { ConditionStatus::Unknown } else { ConditionStatus::False };
                as_written.status.conditions.push(Condition::new("Ready", status, "", now));
                no_execute_change(&as_written, now)
            }
            Some(Some((wanted, _))) => {
                if node.taint(wanted, TaintEffect::NoExecute).is_none() {
                    zone.remove(&task.node);
                }
                if zone.add(&task.node, now, task.because) {
                    let tick = (now + Duration::from_nanos(1)).next_tick(self.phase, EVICTION_PERIOD);
                    out.enqueue_after(Item::Evictions, tick.since(now));
                }
                None
            }
        };
        match change {
            Some(change) => {
                task.step = Step::Taint(change);
                Some(task)
            }
            None => self.pods_of(task, cache),
        }
    }

    /// The task that marks the pods of a node as not ready. Only a node that has just become silent
    /// needs it, or one where this failed in the last pass.
    fn pods_of(&mut self, mut task: Task, cache: &Cache) -> Option<Task> {
        let unready = task.current.is_some() && task.current != Some(ConditionStatus::True);
        let retry = self.pods_to_mark.contains(&task.node);
        if !(unready && task.observed == Some(ConditionStatus::True)
            || retry && task.observed != Some(ConditionStatus::True))
        {
            if retry {
                self.pods_to_mark.remove(&task.node);
            }
            return None;
        }
        let ready = |stored: &Stored| stored.object.as_pod().is_some_and(clustersim_objects::Pod::is_ready);
        let pods: VecDeque<Key> =
            cache.pods_on(&task.node).filter(|(_, stored)| ready(stored)).map(|(key, _)| key.clone()).collect();
        if pods.is_empty() {
            self.pods_to_mark.remove(&task.node);
            return None;
        }
        task.step = Step::Pods { pods, failed: false };
        Some(task)
    }

    /// Removes the node from its queue, and returns a task that removes its NoExecute taints
    /// (`markNodeAsReachable`).
    fn clear(&mut self, stored: &Stored) -> Option<Task> {
        let node = stored.object.as_node().expect("a node's key names a node");
        let zone = zone_of(node);
        if let Some(zone) = self.zones.get_mut(&zone) {
            zone.remove(&node.meta.name);
        }
        let step = Step::Taint(clearing(node)?);
        // Without a status, `pods_of` doesn't mark the node's pods afterwards.
        Some(Task {
            node: node.meta.name.clone(),
            zone,
            observed: None,
            current: None,
            because: stored.because(),
            step,
        })
    }

    fn answered(
        &mut self,
        now: Time,
        mut task: Task,
        result: &Result<Reply, ApiError>,
        counts: &mut SortedMap<ZoneKey, (usize, usize)>,
        cache: &Cache,
        out: &mut Requests<Item>,
    ) -> Option<Task> {
        match task.step {
            Step::Write { silent, attempt, .. } => match result {
                Ok(Reply::Object(written)) => {
                    task.because = written.because();
                    task.step = Step::Pods { pods: VecDeque::new(), failed: false };
                    let node = written.object.as_node()?.clone();
                    self.after_judgement(now, task, &node, counts, cache, out)
                }
                _ if attempt < ATTEMPTS => {
                    task.step = Step::Reread { silent, attempt: attempt + 1 };
                    Some(task)
                }
                // The next pass tries again.
                _ => None,
            },
            Step::Reread { silent, attempt } => {
                let Ok(Reply::Object(live)) = result else { return None };
                let node = live.object.as_node()?;
                let watched = self.nodes.entry(task.node.clone()).or_default();
                let renewed = watched.lease.map(|(renewed, _)| renewed);
                let finding = health::examine(watched.health.as_ref(), node, renewed, now, &self.config);
                watched.health = Some(finding.health);
                task.observed = ready_status(node);
                match finding.write {
                    Some(status) => {
                        task.step = Step::Write { stored: live.clone(), status: Box::new(status), silent, attempt };
                        Some(task)
                    }
                    None => {
                        task.current = task.observed;
                        task.step = Step::Pods { pods: VecDeque::new(), failed: false };
                        let node = node.clone();
                        self.after_judgement(now, task, &node, counts, cache, out)
                    }
                }
            }
            Step::Taint(mut change) => match change.answered(result) {
                TaintStep::Send => {
                    task.step = Step::Taint(change);
                    Some(task)
                }
                TaintStep::Done | TaintStep::Failed => {
                    task.step = Step::Pods { pods: VecDeque::new(), failed: false };
                    self.pods_of(task, cache)
                }
            },
            Step::Pods { mut pods, failed } => {
                if let Some(pod) = pods.pop_front().and_then(|pod| cache.get(&pod)).filter(|_| result.is_ok()) {
                    events::marked(pod, out);
                }
                let failed = failed || result.as_ref().is_err_and(|error| error.reason != Reason::NotFound);
                if pods.is_empty() {
                    if failed {
                        self.pods_to_mark.insert(task.node);
                    } else {
                        self.pods_to_mark.remove(&task.node);
                    }
                    return None;
                }
                task.step = Step::Pods { pods, failed };
                Some(task)
            }
        }
    }

    /// Sets the eviction rate of each zone by its state (`handleDisruption`). Returns true if the
    /// last zone has gone down. Then all NoExecute taints that the pass has listed must be removed,
    /// and evictions end after that.
    fn judge_zones(&mut self, now: Time, counts: &SortedMap<ZoneKey, (usize, usize)>) -> bool {
        let config = self.config.clone();
        let states: SortedMap<&ZoneKey, ZoneState> =
            counts.iter().map(|(key, (ready, not))| (key, judge(*ready, *not, &config))).collect();
        self.zones.retain(|key, _| counts.contains_key(key));
        let all_full = states.values().all(|state| *state == ZoneState::Full);
        let all_were_full = self.zones.values().all(|zone| zone.state == ZoneState::Full);
        if all_full {
            return !all_were_full;
        }
        let size = |key: &ZoneKey| counts.get(key).map_or(0, |(ready, not)| ready + not);
        for (key, zone) in &mut self.zones {
            let state = states[key];
            if all_were_full || zone.state != state {
                zone.set_state(now, state, rate_milli(state, size(key), &config));
            }
        }
        if all_were_full {
            // All zones were down before this pass, so the nodes themselves were not the problem.
            // All grace periods start again.
            self.nodes.values_mut().filter_map(|node| node.health.as_mut()).for_each(|health| health.probe = now);
        }
        false
    }
}

impl Task {
    fn send(&self, now: Time, out: &mut Requests<Item>) {
        match &self.step {
            Step::Write { stored, status, silent, .. } => {
                let of = Subject::Object(Key::node(&self.node));
                out.record_because(Fact::new(of.clone(), What::Silent { of, since: *silent }), self.because);
                let mut node = stored.object.as_node().expect("a node's key names a node").clone();
                node.status = (**status).clone();
                out.send(Verb::Update {
                    object: Arc::new(Object::Node(node)),
                    part: Part::Status,
                    revision: Some(stored.revision),
                });
            }
            Step::Reread { .. } => {
                out.send_because(Verb::Get { key: Key::node(&self.node), fresh: true }, self.because);
            }
            Step::Taint(change) => {
                out.send_because(change.request(), self.because);
            }
            Step::Pods { pods, .. } => {
                let key = pods.front().expect("a task without pods is over").clone();
                let condition = Condition::new("Ready", false, "NodeNotReady", now);
                out.send_because(
                    Verb::Patch {
                        key,
                        patch: Patch::Condition { condition, nominated_node: None },
                        part: Part::Status,
                    },
                    self.because,
                );
            }
        }
    }
}

/// The change that removes this controller's NoExecute taints; `None` if the node has none.
fn clearing(node: &Node) -> Option<TaintChange> {
    let present = [NOT_READY, UNREACHABLE].into_iter().filter(|key| node.taint(key, TaintEffect::NoExecute).is_some());
    let remove: Vec<(Name, TaintEffect)> = present.map(|key| (key.into(), TaintEffect::NoExecute)).collect();
    (!remove.is_empty()).then(|| TaintChange::new(&node.meta.name, Vec::new(), remove))
}
