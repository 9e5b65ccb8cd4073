//! Karpenter 1.14 (kubernetes-sigs/karpenter): orders the cheapest nodes for Pending pods, and
//! removes or replaces nodes that are not needed, too expensive, outdated or interrupted.
//!
//! | files | job |
//! | --- | --- |
//! | `pool`, `budget`, `class`, `overlay` | the objects that Karpenter reads |
//! | `setup`, `offers`, `gaps`, `market`, `node_labels` | what the NodePools allow |
//! | `preferences`, `hosts`, `claim`, `packing` | where pods would go |
//! | `pods`, `savings`, `survey` | which nodes should go |
//! | `provisioning`, `disruption`, `lifecycle`, `events` | the loops, which alone have effects |
//!
//! This file passes each change to the loops for which it may matter. Without a change, the loops
//! sleep.

pub mod budget;
mod claim;
mod class;
mod disruption;
mod events;
mod fleet;
mod gaps;
mod hosts;
mod lifecycle;
mod market;
mod node_labels;
mod offers;
mod overlay;
mod packing;
mod pods;
mod pool;
mod preferences;
mod provisioning;
mod savings;
mod setup;
mod survey;

use std::sync::Arc;

pub use class::NodeClass;
use clustersim_base::{Cause, Duration, Name, SortedMap, SortedSet, Stream, Time, stable_hash};
use clustersim_objects::{Key, Kind, Labels, Object, Pod};
use clustersim_protocol::client::Change;
use clustersim_protocol::wire::scaling::{Owner, Refusal, Removal};
use disruption::DisruptionLoop;
use fleet::PoolMachines;
pub use gaps::Gap;
use market::Market;
pub use node_labels::inherited_labels;
pub use offers::{Offers, unoffered};
pub use overlay::NodeOverlay;
pub use pool::{Consolidation, NodePool, is_of_provider};
pub use preferences::requirements as requirements_of;
use provisioning::Provisioning;
pub use savings::{PriceAndCost, balance};
pub use setup::{Sample, Setup};

use crate::catalog::sizes::Overheads;
use crate::{CloudEvent, Context, NodeEdit, Policy, ScalingNotice, is_of_daemon_set, is_unschedulable};

/// The major and minor version of the simulated Karpenter.
pub const VERSION: (u32, u32) = (1, 14);

/// The variables of the controller that change which nodes it orders or removes.
pub const DECISIVE_VARIABLES: [&str; 5] =
    ["FEATURE_GATES", "MIN_VALUES_POLICY", "PREFERENCE_POLICY", "RESERVED_ENIS", "VM_MEMORY_OVERHEAD_PERCENT"];

/// A machine whose node has not registered after this time is returned (upstream
/// `nodeclaim/lifecycle/liveness.go`).
pub const REGISTRATION_TIMEOUT: Duration = Duration::from_secs(15 * 60);

/// A node's last pod event is renewed at most this often (upstream `nodeclaim/podevents`).
const POD_EVENT_PAUSE: Duration = Duration::from_secs(10);

/// The settings of Karpenter. `file::Karpenter` of the scenario crate describes them.
#[derive(Clone, Debug)]
pub struct Config {
    pub deployment: Option<Key>,
    pub batch_idle: Duration,
    pub batch_max: Duration,
    pub spot_to_spot: bool,
    pub interruption_queue: bool,
    pub ignores_preferences: bool,
    pub relaxes_min_values: bool,
    pub applies_overlays: bool,
    /// The time after which a node that is not Ready is replaced. `None`: never.
    pub repairs_after: Option<Duration>,
    pub overheads: Overheads,
    /// The version of the real controller. It has no effect on decisions.
    pub version: (u32, u32),
    pub expire_after: SortedMap<Name, Duration>,
    pub drifted: SortedSet<Name>,
    /// The NodePools with which the run begins. A step may change or delete them before Karpenter
    /// has listed them.
    pub first_pools: SortedMap<Name, Arc<Object>>,
    /// The same for node classes.
    pub first_classes: Vec<NodeClass>,
    pub samples: Vec<Sample>,
    /// By pool: the labels of the provider that all its first nodes have. New nodes get them, too.
    pub inherited_labels: SortedMap<Name, Labels>,
}

impl Default for Config {
    fn default() -> Config {
        Config {
            deployment: None,
            batch_idle: Duration::from_secs(1),
            batch_max: Duration::from_secs(10),
            spot_to_spot: false,
            interruption_queue: true,
            ignores_preferences: false,
            relaxes_min_values: false,
            applies_overlays: true,
            repairs_after: None,
            overheads: Overheads::default(),
            version: VERSION,
            expire_after: SortedMap::new(),
            drifted: SortedSet::new(),
            first_pools: SortedMap::new(),
            first_classes: Vec::new(),
            samples: Vec::new(),
            inherited_labels: SortedMap::new(),
        }
    }
}

/// Something that is due at a time. At one instant, they run in this order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Timer {
    Restock,
    Registration,
    Repair,
    Remove(Removal),
    Replacements,
}

/// The controllers of Karpenter.
#[derive(Clone)]
pub struct Karpenter {
    config: Config,
    stream: Stream,
    seed: u64,
    market: Market,
    /// Whether the market has to be rebuilt before the next decision.
    is_stale: bool,
    fleet: PoolMachines,
    /// The number of machines that have been ordered.
    orders: u64,
    /// The PodDisruptionBudgets that allow no disruption.
    exhausted: SortedSet<Key>,
    /// Each timer has the name of its node, if it has one.
    timers: SortedMap<(Time, Timer, Name), Cause>,
    /// `Some` while `keep_nodes` is on: the nodes that have expired meanwhile.
    kept: Option<Vec<(Name, Cause)>>,
    provisioning: Provisioning,
    disruption: DisruptionLoop,
}

impl Karpenter {
    pub fn new(config: Config, mut stream: Stream) -> Karpenter {
        Karpenter {
            market: Market::new(config.ignores_preferences),
            config,
            seed: stream.next_u64(),
            stream,
            is_stale: false,
            fleet: PoolMachines::new(),
            orders: 0,
            exhausted: SortedSet::new(),
            timers: SortedMap::new(),
            kept: None,
            provisioning: Provisioning::default(),
            disruption: DisruptionLoop {
                due: Time::NEVER,
                phase: Time::ZERO,
                proposed: None,
                cause: Cause::NONE,
                replacing: Vec::new(),
            },
        }
    }

    /// A random number that changes only with an order, so that a pass that orders nothing has no
    /// effect.
    fn draw(&self) -> usize {
        (stable_hash(&(self.seed, self.orders)) >> 40) as usize
    }

    /// Wakes provisioning and disruption after a change that matters to both.
    fn reconsider(&mut self, cx: &Context<'_>) {
        self.provisioning.wake(cx);
        self.disruption.wake(cx.now);
    }

    fn pod_changed(&mut self, key: &Key, old: Option<&Pod>, new: Option<&Pod>, cx: &mut Context<'_>) {
        let Some(pod) = new.or(old) else { return };
        self.is_stale |= old.is_none() && self.market.learn(pod);
        let waits =
            |pod: &Pod| is_unschedulable(pod).then(|| (pod.status.nominated_node_name.clone(), pod.spec.clone()));
        let has_begun_or_ended_waiting = old.and_then(waits) != new.and_then(waits);
        if has_begun_or_ended_waiting && cx.pending.contains_key(key) {
            return self.provisioning.trigger(cx.now, &self.config);
        }
        let state = |pod: &Pod| pod.node.is_some().then(|| (pod.meta.is_deleting(), pod.status.phase.is_terminal()));
        let has_moved = old.and_then(state) != new.and_then(state);
        if has_moved || has_begun_or_ended_waiting {
            self.end_nomination(key, cx.now);
            self.reconsider(cx);
        }
        let Some(node) = &pod.node else { return };
        let is_event = has_moved && !is_of_daemon_set(pod) && old.is_none_or(Pod::is_active);
        if is_event && new.is_none_or(|pod| !pod.is_active()) && !cx.is_going(node) {
            self.disruption.cause = cx.out.cause();
        }
        let is_edited = old.zip(new).is_some_and(|(old, new)| pods::differs(old, new, cx));
        if is_edited {
            self.reconsider(cx);
        }
        let Some(member) = self.fleet.get_mut(node).filter(|_| has_moved || is_edited) else { return };
        member.tenants = None;
        if member.blamed_pod() == Some(key) {
            member.verdict = None;
        }
        if is_event && !member.is_going() {
            member.cause = cx.out.cause();
            member.last_pod_event = member.last_pod_event.filter(|at| cx.now < *at + POD_EVENT_PAUSE).or(Some(cx.now));
        }
    }

    fn node_changed(&mut self, name: &Name, old: Option<&Object>, new: Option<&Object>, cx: &mut Context<'_>) {
        let (old, new) = (old.and_then(Object::as_node), new.and_then(Object::as_node));
        let is_same = old.zip(new).is_some_and(|(old, new)| {
            (&old.meta, &old.spec, &old.status.allocatable, old.is_ready())
                == (&new.meta, &new.spec, &new.status.allocatable, new.is_ready())
        });
        match new {
            _ if is_same => return,
            Some(node) => self.follow_node(node, cx),
            None => self.remove_soon(name, Removal::Deleted, cx),
        }
        self.reconsider(cx);
    }

    fn budget_changed(&mut self, key: &Key, old: Option<&Object>, new: Option<&Object>, cx: &Context<'_>) {
        let [old, new] = [old, new].map(|it| it.and_then(Object::as_pod_disruption_budget));
        let has_turned = match new.is_some_and(|it| it.status.disruptions_allowed == 0) {
            true => self.exhausted.insert(key.clone()),
            false => self.exhausted.remove(key),
        };
        if old.map(|it| &it.spec) != new.map(|it| &it.spec) {
            self.fleet.values_mut().for_each(|member| member.tenants = None);
            self.disruption.cause = cx.out.cause();
            self.reconsider(cx);
        } else if has_turned {
            self.disruption.wake(cx.now);
        }
    }

    fn pool_changed(&mut self, change: &Change, cx: &Context<'_>) {
        let meta = change.object().meta();
        if change.new.is_none() && !meta.finalizers.iter().any(|it| it == "orphan") {
            let own = self.fleet.iter().filter(|(_, member)| member.pool_name == meta.name);
            for name in own.map(|(name, _)| name.clone()).collect::<Vec<_>>() {
                self.remove_soon(&name, Removal::Deleted, cx);
            }
        }
        (self.is_stale, self.disruption.cause) = (true, change.cause);
        self.reconsider(cx);
    }

    fn rebuild(&mut self, cx: &mut Context<'_>) {
        self.market.rebuild(cx.cache, cx.cloud.catalog(), &self.config);
        // A claim has indexes of the old offers.
        self.disruption.proposed.take_if(|(command, ..)| !command.claims.is_empty());
        self.fleet.keys().cloned().collect::<Vec<_>>().iter().for_each(|name| self.follow_pool(name, cx));
    }
}

impl Policy for Karpenter {
    fn boxed_clone(&self) -> Box<dyn Policy> {
        Box::new(self.clone())
    }

    fn component(&self) -> &'static str {
        "karpenter"
    }

    fn deployment(&self) -> Option<&Key> {
        self.config.deployment.as_ref()
    }

    fn watches(&self, kind: Kind) -> bool {
        kind.is_read_by_karpenter()
    }

    fn changed(&mut self, change: &Change, cx: &mut Context<'_>) {
        let [old, new] = [&change.old, &change.new].map(|it| it.as_ref().map(|stored| &*stored.object));
        let (key, kind) = (&change.key, change.kind());
        if kind == Kind::Pod {
            self.pod_changed(key, old.and_then(Object::as_pod), new.and_then(Object::as_pod), cx);
        } else if kind == Kind::Node {
            self.node_changed(&change.object().meta().name, old, new, cx);
        } else if kind == Kind::PodDisruptionBudget {
            self.budget_changed(key, old, new, cx);
        } else if kind == Kind::node_pool() {
            self.pool_changed(change, cx);
        } else if kind.is_read_by_karpenter() {
            (self.is_stale, self.disruption.cause) = (true, change.cause);
            self.reconsider(cx);
        } else if kind == Kind::DaemonSet && old.and_then(Object::pod_spec) != new.and_then(Object::pod_spec) {
            self.market.daemon_requests.remove(&change.object().meta().uid);
            self.is_stale = true;
            self.reconsider(cx);
        } else if kind.is_of_volumes() || kind == Kind::Namespace {
            self.reconsider(cx);
        } else if self.deployment() == Some(key) {
            // While Karpenter is down, the actor records that as the reason why nodes stay.
            self.fleet.values_mut().for_each(|member| member.reported = None);
            self.reconsider(cx);
        }
    }

    fn noticed(&mut self, notice: &ScalingNotice, cx: &mut Context<'_>) {
        match notice {
            ScalingNotice::Cloud(CloudEvent::Ordered(node)) => self.adopt(node, None, cx),
            ScalingNotice::Cloud(CloudEvent::Interrupted { node, .. }) => {
                let Some(member) = self.fleet.get(node).filter(|_| self.config.interruption_queue) else { return };
                let until = self.market.sell_out(cx.now, vec![(member.instance.offering.clone(), Refusal::NoCapacity)]);
                self.timers.insert((until, Timer::Restock, Name::default()), cx.out.cause());
                let message = "Spot interruption warning was triggered".to_owned();
                events::warning(&Key::node(node), "SpotInterrupted", message, cx);
                self.remove_soon(node, Removal::Interrupted, cx);
            }
            ScalingNotice::Cloud(CloudEvent::Gone { node, .. }) => {
                let Some(member) = self.fleet.remove(node) else { return };
                if member.is_registered {
                    cx.edit(node, NodeEdit::Finalizer(lifecycle::FINALIZER.into(), false));
                }
                self.timers.insert((cx.now, Timer::Replacements, Name::default()), Cause::NONE);
                self.reconsider(cx);
            }
            // Karpenter's drains don't give up.
            ScalingNotice::DrainFailed(_) => {}
        }
    }

    fn start(&mut self, cx: &mut Context<'_>) {
        self.disruption.phase = self.stream.instant(cx.now, disruption::PERIOD);
        for pod in cx.cache.list(Kind::Pod).filter_map(|(_, stored)| stored.object.as_pod()) {
            self.market.learn(pod);
        }
        for (key, stored) in cx.cache.list(Kind::PodDisruptionBudget) {
            self.budget_changed(key, None, Some(&stored.object), cx);
        }
        self.rebuild(cx);
        let owners: Vec<_> = cx.cloud.instances().iter().map(|(name, it)| (name.clone(), it.owner.clone())).collect();
        for (name, owner) in owners {
            if let Some(Owner::Pool(pool)) = owner {
                self.inherit(&name, &pool, cx);
            }
        }
        // A step may have changed a pool before the first list.
        let pools = cx.cache.list(Kind::node_pool()).map(|(_, stored)| stored.cause);
        self.disruption.cause = pools.filter(|cause| *cause != Cause::NONE).last().unwrap_or(Cause::NONE);
        if !cx.pending.is_empty() {
            self.provisioning.trigger(cx.now, &self.config);
        }
    }

    fn keep_nodes(&mut self, keeps: bool, now: Time) {
        if keeps {
            self.kept.get_or_insert_default();
            self.disruption.proposed = None;
        } else if let Some(expired) = self.kept.take() {
            self.timers
                .extend(expired.into_iter().map(|(node, cause)| ((now, Timer::Remove(Removal::Expired), node), cause)));
            self.disruption.wake(now);
        }
    }

    fn deadline(&self) -> Time {
        let timer = self.timers.first_key_value().map_or(Time::NEVER, |((at, ..), _)| *at);
        timer.min(self.provisioning.due()).min(self.disruption.due)
    }

    fn run(&mut self, cx: &mut Context<'_>) {
        if std::mem::take(&mut self.is_stale) {
            self.rebuild(cx);
        }
        while let Some(((_, timer, node), cause)) = self.timers.pop_first_if(|(at, ..), _| *at <= cx.now) {
            cx.out.because(cause);
            match timer {
                Timer::Restock => {
                    self.market.restock(cx.now);
                    self.reconsider(cx);
                }
                Timer::Registration => self.end_registration(&node, cx),
                Timer::Repair => self.repair(&node, cx),
                Timer::Remove(why) => match &mut self.kept {
                    Some(expired) if why == Removal::Expired => expired.push((node, cause)),
                    _ => self.terminate(&node, why, cx),
                },
                Timer::Replacements => self.follow_replacements(cx),
            }
        }
        if self.provisioning.due() <= cx.now {
            self.provision(cx);
        }
        if self.disruption.due <= cx.now {
            self.disrupt(cx);
        }
    }
}
