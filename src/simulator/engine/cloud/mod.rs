//! The simulated cloud: it accepts or refuses orders, starts machines after a delay, and takes
//! spot machines back. Steps and autoscalers get their machines from it.
//!
//! It decides, and the engine passes each [`MachineChange`] to the host. A plan without `cloud` has
//! neither limits nor prices, and its orders leave no facts.
//!
//! `Plan::nodes` has the nodes that are known before the run. Code that needs all nodes reads
//! `Run::nodes` or the record. The `MachineTable` only grows, so the id of a returned machine stays
//! valid.
//!
//! - The cloud is a model, not an actor. The autoscaler gets it as an argument of each step, and
//!   the operator sends `Effect::Machine`.
//! - A `Policy` only decides. It records a typed reason (`wire/scaling/`) for each node that stays
//!   and each pod that gets no node, whenever that reason changes.
//! - `Ledger` derives the rentals from the facts. Expectations, reports and `whatif` all compute
//!   costs with `Bill`.
//!
//! No provider publishes a distribution of the time until a node joins. The defaults are lognormal
//! with a sigma of 0.25, and their medians are estimates from these reports. EKS takes 30 to 40 s
//! with Karpenter, and 1 to 2 min with a node group (the issue tracker of
//! aws/karpenter-provider-aws). GKE takes 80 to 120 s (its documentation of capacity provisioning).
//! AKS took 5 min in 2020 (the issue tracker of Azure/AKS), and 78 s and 348 s in one published
//! burst.
//!
//! A step repeats a refused order every 30 s, and so does a node group that is below its minimum.

pub mod bill;
mod faults;
pub mod ledger;
pub(super) mod plan;
mod table;

use std::collections::VecDeque;
use std::sync::Arc;

use clustersim_autoscalers::catalog::{Catalog, is_reserved, offering_of};
use clustersim_autoscalers::cluster_autoscaler::Group;
use clustersim_autoscalers::{Cloud, CloudEvent, Instance, Order};
use clustersim_base::random::Seed;
use clustersim_base::{Cause, Duration, Map, Name, SortedMap, SortedSet, Time};
use clustersim_kubelet::NodeShape;
use clustersim_objects::node::labels;
use clustersim_objects::{Key, Meta, Node, Shared};
use clustersim_protocol::wire::fact::{Fact, Subject, What};
use clustersim_protocol::wire::scaling::{Need, Offering, Owner, Price, Refusal, Removal, Scaling};
use clustersim_protocol::wire::{Address, MachineOp, NodeId, Outbox};
pub use table::MachineTable;

use super::plan::{CloudPlan, Machine, NodePlan, Plan};

/// The pause before a step or a node group repeats a refused order (our choice).
const REORDER: Duration = Duration::from_secs(30);

/// The most nodes that a run can ever have had. Each needs a block of pod addresses.
const MOST_NODES: usize = 40_000;

/// What the host must do with the machine of a node.
#[derive(Clone, Copy, Debug)]
pub enum MachineChange {
    /// The table has a new machine, which is off.
    Add,
    Start,
    /// The kubelet may end its pods before the machine is off.
    ShutDown,
    Stop,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Timer {
    /// Repeats the order of a step, with its time of provisioning.
    Order(Duration),
    Start,
    ShutDown,
    TakeBack,
    /// Repeats the order of a successor.
    Replace,
}

#[derive(Clone)]
pub struct SimCloud {
    plan: Arc<Plan>,
    pub table: MachineTable,
    /// Empty in a plan without `cloud`, and so is `ids`.
    instances: SortedMap<Name, Instance>,
    /// All nodes of the table.
    ids: Map<Name, NodeId>,
    /// The cores of `instances`.
    cores: u64,
    /// The last number in the names with each prefix.
    numbers: Map<Name, u64>,
    troubles: Vec<faults::Trouble>,
    interrupted: SortedSet<Name>,
    /// The refused orders of successors, by the interrupted node.
    successors: SortedMap<NodeId, Order>,
    timers: SortedMap<(Time, NodeId, Timer), Cause>,
    events: VecDeque<(CloudEvent, Cause)>,
    pub(super) changes: Vec<(NodeId, MachineChange, Cause)>,
    /// When the engine will call [`SimCloud::wake`].
    pub(super) armed: Time,
}

fn cores_of(node: &Node) -> u64 {
    node.status.capacity.get("cpu").map_or(1, |cpu| cpu.value().clamp(1, 1 << 20).unsigned_abs())
}

fn record(node: &str, what: Scaling, out: &mut Outbox) -> Cause {
    out.record(Fact::new(Subject::Object(Key::node(node)), What::Scaling(Box::new(what))))
}

impl SimCloud {
    pub fn new(plan: Arc<Plan>) -> SimCloud {
        let mut cloud = SimCloud {
            table: MachineTable::new(plan.clone()),
            plan: plan.clone(),
            instances: SortedMap::new(),
            ids: Map::default(),
            cores: 0,
            numbers: Map::default(),
            troubles: Vec::new(),
            interrupted: SortedSet::new(),
            successors: SortedMap::new(),
            timers: SortedMap::new(),
            events: VecDeque::new(),
            changes: Vec::new(),
            armed: Time::NEVER,
        };
        if plan.cloud.is_some() {
            let imported = plan.imported.iter().flat_map(|it| &it.objects).filter_map(|object| object.as_node());
            let created: Map<&Name, Time> =
                imported.filter_map(|node| Some((&node.meta.name, node.meta.creation_timestamp?))).collect();
            cloud.ids = plan.nodes.iter().map(|node| node.shape.name.clone()).zip((0..).map(NodeId)).collect();
            for node in plan.first_nodes() {
                let ordered = created.get(&node.shape.name).map_or(plan.start, |at| plan.start.min(*at));
                cloud.insert(cloud.planned_instance(node, ordered));
            }
        }
        cloud
    }

    fn settings(&self) -> &CloudPlan {
        self.plan.cloud.as_ref().expect("only a plan with a cloud has instances")
    }

    fn planned_instance(&self, planned: &NodePlan, ordered: Time) -> Instance {
        let (shape, settings) = (&planned.shape, self.settings());
        let node = shape.node();
        let offering =
            Offering { zone: self.table.machine(planned.machine).zone.clone(), ..offering_of(&shape.labels) };
        let owner = settings.owners.get(&shape.name).cloned();
        let price = if is_reserved(&shape.labels) { Some(Price(0)) } else { settings.catalog.price(&offering) };
        Instance {
            owner,
            offering,
            price,
            node: Arc::new(node),
            startup_taints: Vec::new(),
            ordered,
            cause: Cause::NONE,
        }
    }

    fn insert(&mut self, instance: Instance) {
        self.cores += cores_of(&instance.node);
        self.instances.insert(instance.node.meta.name.clone(), instance);
    }

    /// The node group or NodePool of a node, or else its group in the scenario.
    pub fn group_of(&self, node: &str) -> &Name {
        let owner = self.instances.get(node).and_then(|instance| instance.owner.as_ref());
        owner.map_or_else(|| &self.table.node(self.ids[node]).group, Owner::name)
    }

    /// Whether the machine of a node has been ordered and not returned, as far as that is known.
    pub fn has(&self, node: &str) -> bool {
        self.plan.cloud.is_none() || self.instances.contains_key(node)
    }

    pub fn has_events(&self) -> bool {
        !self.events.is_empty()
    }

    pub(super) fn deadline(&self) -> Time {
        self.timers.first_key_value().map_or(Time::NEVER, |((at, ..), _)| *at)
    }

    /// Handles the request of a step.
    pub(super) fn request(&mut self, now: Time, op: MachineOp, out: &mut Outbox) {
        match (op, self.plan.cloud.is_some()) {
            (MachineOp::Order(id, takes), false) => {
                _ = self.timers.insert((now + takes, id, Timer::Start), out.cause())
            }
            (MachineOp::Return(id), false) => self.changes.push((id, MachineChange::Stop, out.cause())),
            (MachineOp::Order(id, takes), true) => {
                let (planned, cause) = (self.table.node(id), out.cause());
                let (instance, name) = (self.planned_instance(planned, now), planned.shape.name.clone());
                let group = instance.owner.as_ref().map_or(&planned.group, Owner::name);
                if self.admit(Address::Operator, &instance, group, out).is_ok() {
                    self.launch(id, instance, Need::Step, takes, out);
                    self.events.push_back((CloudEvent::Ordered(name), out.cause()));
                } else {
                    self.timers.insert((now + REORDER, id, Timer::Order(takes)), cause);
                }
            }
            (MachineOp::Return(id), true) => {
                self.give_back(now, &self.table.node(id).shape.name.clone(), Removal::Step, out);
            }
        }
    }

    /// Orders a machine with the shape and the place of another one, for an outside client.
    pub(super) fn order_like(&mut self, now: Time, like: &str, out: &mut Outbox) {
        let Some(mut planned) = self.table.nodes().find(|node| *node.shape.name == *like).cloned() else { return };
        self.ids = self.table.nodes().map(|node| node.shape.name.clone()).zip((0..).map(NodeId)).collect();
        let name = self.new_name(&Owner::Group(planned.group.clone()));
        let machine = Machine { name: name.clone(), ..self.table.machine(planned.machine).clone() };
        planned.shape.labels.insert(labels::HOSTNAME.into(), name.clone());
        let shape = NodeShape { name: name.clone(), static_pods: Vec::new(), ..planned.shape };
        let id = self
            .table
            .add(machine, NodePlan { machine: self.table.next_machine(), shape, joins_later: true, ..planned });
        self.ids.insert(name, id);
        self.changes.push((id, MachineChange::Add, Cause::NONE));
        self.request(now, MachineOp::Order(id, Duration::ZERO), out);
    }

    /// Why an order is refused, and the fault behind that.
    fn refusal(&self, offering: &Offering, node: &Node, group: &Name) -> Option<(Refusal, Option<Cause>)> {
        let settings = self.settings();
        let is_over_limit = settings.max_machines.is_some_and(|most| self.instances.len() as u64 >= most)
            || settings.max_cores.is_some_and(|most| self.cores + cores_of(node) > most)
            || self.table.node_count() >= MOST_NODES;
        let is_elsewhere = settings.catalog.zones.contains(&offering.zone)
            && settings.catalog.find(&offering.instance_type).is_some_and(|it| !it.zones.contains(&offering.zone));
        match self.trouble(faults::OrderEffect::Refuses, offering, group) {
            None if !is_elsewhere => is_over_limit.then_some((Refusal::Quota, None)),
            fault => Some((Refusal::NoCapacity, fault)),
        }
    }

    /// Decides about an order, and records a refusal.
    fn admit(&self, by: Address, wanted: &Instance, group: &Name, out: &mut Outbox) -> Result<(), Refusal> {
        let offering = &wanted.offering;
        let Some((why, fault)) = self.refusal(offering, &wanted.node, group) else { return Ok(()) };
        out.because(fault.unwrap_or(out.cause()));
        let what = Scaling::Refused { owner: wanted.owner.clone(), offering: offering.clone(), why };
        out.record(Fact::new(Subject::Actor(by), What::Scaling(Box::new(what))));
        Err(why)
    }

    /// Records an accepted order, and plans the start of its machine.
    fn launch(&mut self, id: NodeId, instance: Instance, need: Need, takes: Duration, out: &mut Outbox) {
        let Instance { owner, offering, price, ordered, node, .. } = instance.clone();
        let name = &node.meta.name;
        let cause = record(name, Scaling::Ordered { owner, offering: offering.clone(), price, need }, out);
        self.insert(Instance { cause, ..instance });
        match self.trouble(faults::OrderEffect::NeverJoins, &offering, self.group_of(name)) {
            Some(fault) => {
                out.because(fault);
                record(name, Scaling::NeverJoins, out);
                out.because(cause);
            }
            None => _ = self.timers.insert((ordered + takes, id, Timer::Start), cause),
        }
    }

    pub(super) fn wake(&mut self, now: Time, out: &mut Outbox) {
        while self.deadline() <= now
            && let Some(((_, id, timer), cause)) = self.timers.pop_first()
        {
            let name = self.table.node(id).shape.name.clone();
            out.because(cause);
            match timer {
                Timer::Order(takes) => self.request(now, MachineOp::Order(id, takes), out),
                Timer::Replace => {
                    if let Some(order) = self.successors.remove(&id).filter(|it| self.is_below_minimum(&it.owner)) {
                        self.replace(now, id, order, out);
                    }
                }
                Timer::Start | Timer::ShutDown | Timer::TakeBack if !self.has(&name) => {}
                Timer::Start => self.changes.push((id, MachineChange::Start, cause)),
                Timer::ShutDown => self.changes.push((id, MachineChange::ShutDown, cause)),
                Timer::TakeBack => self.give_back(now, &name, Removal::Interrupted, out),
            }
        }
    }

    fn node_group(&self, owner: &Owner) -> Option<&Group> {
        self.settings().autoscalers.groups.as_ref()?.groups.iter().find(|group| group.name == *owner.name())
    }

    fn is_below_minimum(&self, owner: &Owner) -> bool {
        let size = self.instances.values().filter(|it| it.owner.as_ref() == Some(owner)).count();
        self.node_group(owner).is_some_and(|group| size < group.min)
    }

    /// Orders the successor of an interrupted machine in its zone, or else in another of its group.
    fn replace(&mut self, now: Time, old: NodeId, order: Order, out: &mut Outbox) {
        let (own, cause) = (&order.offering.zone, out.cause());
        let others = self.node_group(&order.owner).into_iter().flat_map(|it| &it.zones).filter(|zone| *zone != own);
        for zone in [own].into_iter().chain(others).cloned().collect::<Vec<_>>() {
            let mut order = order.clone();
            order.offering.zone = zone;
            out.because(cause);
            if let Ok(successor) = self.order(now, order, out) {
                return self.events.push_back((CloudEvent::Ordered(successor), out.cause()));
            }
        }
        self.successors.insert(old, order);
        self.timers.insert((now + REORDER, old, Timer::Replace), cause);
    }

    /// `web-7`: the name of the owner, and the lowest number that no node has had.
    fn new_name(&mut self, owner: &Owner) -> Name {
        let letter = |letter: char| if letter.is_ascii_alphanumeric() { letter.to_ascii_lowercase() } else { '-' };
        let prefix: String = owner.name().chars().take(50).map(letter).collect();
        let prefix = Some(prefix.trim_matches('-')).filter(|it| !matches!(*it, "" | "control-plane")).unwrap_or("node");
        let number = self.numbers.entry(prefix.into()).or_default();
        loop {
            *number += 1;
            let name = Name::from(format!("{prefix}-{number}"));
            if !self.ids.contains_key(&name) {
                return name;
            }
        }
    }

    /// Names the Node of an accepted order, and adds its machine to the table.
    fn add_machine(&mut self, instance: &mut Instance, owner: &Owner) -> NodeId {
        let (name, zone, catalog) = (self.new_name(owner), &instance.offering.zone, self.catalog());
        let node = Arc::make_mut(&mut instance.node);
        let rack = Name::from(format!("{zone}-rack-1"));
        let mut all = (*node.meta.labels).clone();
        all.extend(catalog.labels_in(zone));
        all.extend([(labels::HOSTNAME.into(), name.clone()), (labels::RACK.into(), rack.clone())]);
        node.meta = Meta { labels: Shared::new(all.clone()), ..Meta::named("", &name) };
        let shape = NodeShape {
            name: name.clone(),
            capacity: node.status.capacity.clone(),
            allocatable: node.status.allocatable.clone(),
            labels: all,
            taints: node.spec.taints.iter().chain(&instance.startup_taints).cloned().collect(),
            static_pods: Vec::new(),
        };
        let (region, zone, cores) = (catalog.region.clone(), zone.clone(), cores_of(node) as u32);
        // All machines of a scenario have the same disk and network interface.
        let machine = Machine { name: name.clone(), region, zone, rack, cores, ..self.plan.machines[0].clone() };
        let planned =
            NodePlan { machine: self.table.next_machine(), shape, group: owner.name().clone(), joins_later: true };
        let id = self.table.add(machine, planned);
        self.ids.insert(name, id);
        self.changes.push((id, MachineChange::Add, Cause::NONE));
        id
    }
}

impl Cloud for SimCloud {
    fn catalog(&self) -> &Arc<Catalog> {
        &self.settings().catalog
    }

    fn instances(&self) -> &SortedMap<Name, Instance> {
        &self.instances
    }

    fn order(&mut self, now: Time, order: Order, out: &mut Outbox) -> Result<Name, Refusal> {
        let Order { owner, offering, template, startup_taints, need } = order;
        let (price, node) = (self.catalog().price(&offering), Arc::new(template));
        let mut instance = Instance {
            owner: Some(owner.clone()),
            offering,
            price,
            node,
            startup_taints,
            ordered: now,
            cause: Cause::NONE,
        };
        self.admit(Address::Autoscaler, &instance, owner.name(), out)?;
        let id = self.add_machine(&mut instance, &owner);
        let name = instance.node.meta.name.clone();
        let delay = match owner {
            Owner::Group(_) => &self.settings().group_delay,
            Owner::Pool(_) => &self.settings().pool_delay,
        };
        let takes = delay.sample(&mut Seed(self.plan.seed).stream(&format!("provisioning of {name}")));
        self.launch(id, instance, need, takes, out);
        Ok(name)
    }

    fn would_refuse(&self, order: &Order) -> Option<Refusal> {
        self.refusal(&order.offering, &order.template, order.owner.name()).map(|(why, _)| why)
    }

    fn give_back(&mut self, now: Time, node: &str, why: Removal, out: &mut Outbox) {
        let Some(Instance { owner, offering, node: old, startup_taints, .. }) = self.instances.remove(node) else {
            return;
        };
        self.cores -= cores_of(&old);
        self.interrupted.remove(node);
        let cause = record(node, Scaling::Returned { why }, out);
        self.changes.push((self.ids[node], MachineChange::Stop, cause));
        self.events.push_back((CloudEvent::Gone { node: node.into(), owner: owner.clone(), why }, cause));
        // A node group keeps its size by itself.
        if let (Some(owner @ Owner::Group(_)), Removal::Interrupted) = (owner, why) {
            let need = Need::Replaces { nodes: vec![node.into()], why };
            let order = Order { owner, offering, template: (*old).clone(), startup_taints, need };
            self.replace(now, self.ids[node], order, out);
            out.because(cause);
        }
    }

    fn next_event(&mut self) -> Option<(CloudEvent, Cause)> {
        self.events.pop_front()
    }
}
