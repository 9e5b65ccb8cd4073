//! The node lifecycle controller (k/k `pkg/controller/nodelifecycle/node_lifecycle_controller.go`).
//! It sets the conditions of silent nodes to Unknown and marks their pods as not ready. Nodes get
//! NoSchedule taints as soon as their conditions change, and NoExecute taints at a limited rate per
//! zone.
//!
//! Two controllers share the client `node-controller`: [`NodeLifecycleController`] runs the monitor
//! pass and the NoExecute queues, and [`NodeTaintController`] sets the NoSchedule taints. A pass
//! starts five seconds after the end of the last one and takes time itself (`Work::MonitorPass`),
//! so ten passes last longer than the grace period of 50 s. The NoExecute queues are served every
//! 100 ms by a loop of its own, which drifts against the passes.
//!
//! A pass works on the nodes as they were when it began, like upstream's. If they change meanwhile,
//! [`Watched::listed`] has the old version.
//!
//! Most nodes of a large cluster are ready, untainted and unchanged since the last pass. A pass
//! only looks at the renewal times of their Leases (`next_to_judge` in `pass.rs`).
//!
//! Not modelled: the node labels that upstream reconciles, and marking pods that are bound to a
//! node which is already not ready.
//!
//! Invariant: a node is in the NoExecute queue of its own zone at most once.

mod events;
mod health;
mod no_schedule;
mod pass;
mod taint_change;
#[cfg(test)]
mod tests;
mod zones;

use std::sync::Arc;

use clustersim_base::digest::BuildStable;
use clustersim_base::{Cause, Duration, Name, SortedMap, SortedSet, Stream, Time};
use clustersim_objects::kinds::lease::NODE_LEASES;
use clustersim_objects::node::labels;
use clustersim_objects::{ConditionStatus, Conditions, Key, Kind, Node, Stored, Taint, TaintEffect};
use clustersim_protocol::client::{Cache, Change};
use health::NodeHealth;
use indexmap::IndexMap;
pub use no_schedule::NodeTaintController;
use pass::MonitorPass;
use taint_change::{TaintChange, TaintStep};
use zones::Zone;
pub use zones::stops_evictions;

use super::{Answers, Config, Controller, Heartbeats, Items, Requests, SyncResult, WorkItem};

/// The name under which upstream's node lifecycle controller talks to the API server.
const CLIENT: &str = "node-controller";
/// `NodeEvictionPeriod`: how often the NoExecute queues are served.
const EVICTION_PERIOD: Duration = Duration::from_millis(100);

/// Region and zone. All nodes without these labels form one zone.
type ZoneKey = (Name, Name);

/// An item of the work queue.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Item {
    /// The monitor pass.
    Pass,
    /// The NoExecute queues of all zones.
    Evictions,
}

/// The controller that finds silent nodes and evicts their pods by taints.
#[derive(Clone)]
pub struct NodeLifecycleController {
    config: Arc<Config>,
    /// Every node that exists or has a Lease. A pass sorts them by name if it finds a new node.
    /// Entries keep their places during a pass.
    nodes: IndexMap<Name, Watched, BuildStable>,
    /// Whether an entry of `nodes` has changed since the last pass began, other than by a renewal.
    nodes_changed: bool,
    zones: SortedMap<ZoneKey, Zone>,
    /// A number for each zone that ever had a ready node, for [`Watched::calm_in`].
    zone_numbers: SortedMap<ZoneKey, usize>,
    /// Nodes with pods that could not be marked as not ready (`nodesToRetry`).
    pods_to_mark: SortedSet<Name>,
    /// A tick of the loop that serves the NoExecute queues. The other ticks are counted from it.
    phase: Time,
    /// Draws a new phase for each pass.
    drift: Stream,
    /// When the last pass began to judge.
    last_pass: Time,
}

/// What the controller knows about a node between passes.
#[derive(Clone, Default)]
struct Watched {
    /// The cache has the node.
    exists: bool,
    /// The node existed when the current pass began, so the pass judges it.
    in_pass: bool,
    /// The node as it was when the current pass began. Set if it has changed since then.
    listed: Option<Box<Stored>>,
    /// The last renewal of its Lease in the cache, and the revision that brought it.
    lease: Option<(Time, Cause)>,
    /// `None` before the first pass has judged the node.
    health: Option<NodeHealth>,
    /// The number of the node's zone. Set if the last pass found the node ready and had nothing to
    /// do, and the node has not changed since then.
    calm_in: Option<usize>,
    /// See [`Heartbeats::Asleep`].
    is_asleep: bool,
}

impl Watched {
    /// The last renewal that a pass sees. The Lease of a sleeping node is always new.
    fn renewed(&self, now: Time) -> Option<Time> {
        if self.is_asleep { Some(now) } else { self.lease.map(|(renewed, _)| renewed) }
    }
}

/// The state of an item that waits for answers.
#[derive(Clone)]
pub enum NodeWait {
    /// The pass has started, and the time for its computation is passing.
    Begin,
    Pass(Box<MonitorPass>),
    Evictions(Vec<NodeEviction>),
}

/// A node that is getting its NoExecute taint.
#[derive(Clone)]
pub struct NodeEviction {
    zone: ZoneKey,
    node: Name,
    because: Cause,
    change: TaintChange,
}

impl NodeLifecycleController {
    /// `drift` decides when the NoExecute queues are served between two passes.
    pub fn new(config: Arc<Config>, drift: Stream) -> NodeLifecycleController {
        NodeLifecycleController {
            config,
            nodes: IndexMap::default(),
            nodes_changed: false,
            zones: SortedMap::new(),
            zone_numbers: SortedMap::new(),
            pods_to_mark: SortedSet::new(),
            phase: Time::ZERO,
            drift,
            last_pass: Time::ZERO,
        }
    }

    /// Updates the stored state of a node.
    fn update(&mut self, node: &str, change: impl FnOnce(&mut Watched)) {
        match self.nodes.get_mut(node) {
            Some(watched) => change(watched),
            None => change(self.nodes.entry(Name::new(node)).or_default()),
        }
    }

    /// The node as the current pass lists it.
    fn listed(&self, node: &Name, cache: &Cache) -> Option<Stored> {
        self.nodes
            .get(node)
            .and_then(|watched| watched.listed.as_deref())
            .or_else(|| cache.get(&Key::node(node)))
            .cloned()
    }

    /// Schedules the next run of the NoExecute queues, at the first tick at which a node may leave
    /// its queue.
    fn arm_evictions(&self, now: Time, out: &mut Requests<Item>) {
        let due = self.zones.values().map(|zone| zone.next_due(now)).min().unwrap_or(Time::NEVER);
        if due != Time::NEVER {
            let tick = due.max(now + Duration::from_nanos(1)).next_tick(self.phase, EVICTION_PERIOD);
            out.enqueue_after(Item::Evictions, tick.since(now));
        }
    }

    /// Taints the nodes that may leave their queues now (`doNoExecuteTaintingPass`).
    fn serve_queues(&mut self, now: Time, cache: &Cache, out: &mut Requests<Item>) -> SyncResult<NodeWait> {
        let mut evictions = Vec::new();
        for (key, zone) in &mut self.zones {
            while let Some((name, because)) = zone.take_due(now) {
                let Some(node) = cache.node(&name) else { continue };
                let Some(change) = no_execute_change(node, now) else { continue };
                evictions.push(NodeEviction { zone: key.clone(), node: name, because, change });
            }
        }
        self.await_evictions(now, evictions, out)
    }

    fn await_evictions(
        &mut self,
        now: Time,
        evictions: Vec<NodeEviction>,
        out: &mut Requests<Item>,
    ) -> SyncResult<NodeWait> {
        if evictions.is_empty() {
            self.arm_evictions(now, out);
            return SyncResult::Done;
        }
        for eviction in &evictions {
            out.send_because(eviction.change.request(), eviction.because);
        }
        SyncResult::Await(NodeWait::Evictions(evictions))
    }

    fn evictions_answered(
        &mut self,
        now: Time,
        evictions: Vec<NodeEviction>,
        answers: &Answers,
        out: &mut Requests<Item>,
    ) -> SyncResult<NodeWait> {
        let mut going_on = Vec::new();
        for (number, mut eviction) in evictions.into_iter().enumerate() {
            match eviction.change.answered(answers.get(number)) {
                TaintStep::Send => going_on.push(eviction),
                TaintStep::Done => {
                    if let Some(zone) = self.zones.get_mut(&eviction.zone) {
                        zone.leave_queue(&eviction.node);
                    }
                }
                TaintStep::Failed => {
                    if let Some(zone) = self.zones.get_mut(&eviction.zone) {
                        zone.put_back(eviction.node, now, eviction.because);
                    }
                }
            }
        }
        self.await_evictions(now, going_on, out)
    }
}

impl WorkItem for Item {
    fn object(&self) -> Option<&Key> {
        None
    }
}

impl Controller for NodeLifecycleController {
    type Item = Item;
    type Progress = NodeWait;

    const JUDGES_HEARTBEATS: bool = true;

    fn name(&self) -> &'static str {
        "node-lifecycle-controller"
    }

    fn client(&self) -> &'static str {
        CLIENT
    }

    fn event_source(&self) -> &'static str {
        "node-controller"
    }

    /// One worker for the pass and one for the queues.
    fn workers(&self) -> usize {
        2
    }

    fn watches(&self) -> &'static [Kind] {
        &[Kind::Node, Kind::Lease, Kind::Pod]
    }

    fn start(&mut self, _now: Time, _cache: &Cache, items: &mut Items<Item>) {
        items.add_loop(Item::Pass, self.config.node_monitor_period);
    }

    /// A change only updates what the next pass will see. No item becomes due.
    fn items_for(&mut self, _now: Time, change: &Change, _cache: &Cache, _items: &mut Items<Item>) {
        if change.kind() == Kind::Node {
            self.nodes_changed = true;
            self.update(change.key.name(), |node| {
                (node.exists, node.calm_in) = (change.new.is_some(), None);
                if node.in_pass && node.listed.is_none() {
                    node.listed = change.old.clone().map(Box::new);
                }
            });
        } else if change.kind() == Kind::Lease && change.key.namespace() == NODE_LEASES {
            let lease = change.new.as_ref().and_then(|stored| stored.object.as_lease());
            let renewed = lease.and_then(|lease| lease.spec.renew_time);
            self.nodes_changed |= renewed.is_none();
            self.update(change.key.name(), |node| node.lease = renewed.map(|renewed| (renewed, change.cause)));
        }
    }

    fn heartbeats_changed(&mut self, now: Time, node: &Name, heartbeats: Heartbeats) {
        let period = self.config.node_monitor_period;
        // Idle passes may have been left out since the last one.
        let has_rested = now > self.last_pass + period * 2;
        let last_pass = if has_rested { (now - period).next_tick(self.last_pass, period) } else { self.last_pass };
        self.update(node, |node| match heartbeats {
            Heartbeats::Asleep => node.is_asleep = true,
            Heartbeats::Awake { sent, arrived } => {
                let (renewed, cause) = (sent.truncate_to_micro(), node.lease.map_or(Cause::NONE, |(_, cause)| cause));
                node.lease = Some((renewed, cause));
                if let Some(health) = node.health.as_mut().filter(|_| node.is_asleep) {
                    health.catch_up(renewed, arrived, last_pass, period);
                }
                node.is_asleep = false;
            }
        });
    }

    fn reconcile(&mut self, now: Time, item: &Item, cache: &Cache, out: &mut Requests<Item>) -> SyncResult<NodeWait> {
        match item {
            Item::Pass => {
                out.work(clustersim_protocol::wire::Work::MonitorPass { nodes: cache.count(Kind::Node) as u32 });
                SyncResult::Await(NodeWait::Begin)
            }
            Item::Evictions => self.serve_queues(now, cache, out),
        }
    }

    fn resume(
        &mut self,
        now: Time,
        _item: &Item,
        progress: NodeWait,
        answers: &Answers,
        cache: &Cache,
        out: &mut Requests<Item>,
    ) -> SyncResult<NodeWait> {
        match progress {
            NodeWait::Begin => {
                let pass = self.begin_pass(now);
                self.go_on(now, pass, cache, out)
            }
            NodeWait::Pass(pass) => self.pass_answered(now, pass, answers, cache, out),
            NodeWait::Evictions(evictions) => self.evictions_answered(now, evictions, answers, out),
        }
    }
}

fn zone_of(node: &Node) -> ZoneKey {
    let label = |key| node.meta.label(key).cloned().unwrap_or_default();
    (label(labels::REGION), label(labels::ZONE))
}

fn ready_status(node: &Node) -> Option<ConditionStatus> {
    node.status.conditions.get("Ready").map(|ready| ready.status)
}

/// The NoExecute taint that belongs to a status of the Ready condition, and the one that must go.
fn no_execute_taints(ready: ConditionStatus) -> Option<(&'static str, &'static str)> {
    use clustersim_objects::node::taints::{NOT_READY, UNREACHABLE};
    match ready {
        ConditionStatus::False => Some((NOT_READY, UNREACHABLE)),
        ConditionStatus::Unknown => Some((UNREACHABLE, NOT_READY)),
        ConditionStatus::True => None,
    }
}

/// The change that adds a node's NoExecute taint and removes the opposite one; `None` if the node
/// is ready.
fn no_execute_change(node: &Node, now: Time) -> Option<TaintChange> {
    let (wanted, opposite) = no_execute_taints(ready_status(node)?)?;
    let add = taint(wanted, TaintEffect::NoExecute, now);
    Some(TaintChange::new(&node.meta.name, vec![add], vec![(opposite.into(), TaintEffect::NoExecute)]))
}

fn taint(key: &str, effect: TaintEffect, now: Time) -> Taint {
    Taint { key: key.into(), value: Name::default(), effect, time_added: Some(now.truncate_to_second()) }
}
