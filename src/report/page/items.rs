//! Lists the items of a cluster: nodes, workloads, pods, processes, zones, faults and steps.

use std::ops::{Index, IndexMut};

use clustersim_base::words::grouped;
use clustersim_base::{Map, Order, SortedMap, Time};
use clustersim_objects::{Key, Phase, Reference};
use clustersim_protocol::wire::fact::Subject;
use clustersim_protocol::wire::reasons::StepRole;
use clustersim_protocol::wire::{Address, Member};

use super::{Group, Item, ItemId, Look, Millis, Page, states};
use crate::model::{Model, Pod, PodState, path_name};
use crate::story::{Led, Topic};

/// A run with more pods shows only those to which something happened, and at most so many.
const MOST_PODS: usize = 10_000;

/// The kind of the items for etcd's members.
pub const ETCD: &str = "etcd";
/// The id of the item for the scenario's `etcdClients`.
pub const CLIENTS_OF_ETCD: &str = "etcd-clients";

pub struct Items<'m, 'r> {
    pub model: &'m Model<'r>,
    /// The nodes come first and the workloads next, both in the order of the model.
    pub all: Vec<Item>,
    /// The story of each item.
    pub topics: Vec<Option<Topic>>,
    /// The pods that are shown. Those with the same name share an item.
    pub pods: Vec<(ItemId, &'m Pod<'r>)>,
    pub processes: SortedMap<Address, ItemId>,
    /// In the order in which they began.
    pub faults: Vec<ItemId>,
    /// By their numbers in the plan.
    pub steps: SortedMap<u32, ItemId>,
    /// The item of each fact's subject, if it had one when the states were read.
    pub subjects: Vec<Option<ItemId>>,
    objects: Map<Key, ItemId>,
}

/// `order` counts the faults in the order in which they began, from 0.
pub fn fault_id(order: usize) -> String {
    format!("fault/{}", order + 1)
}

fn zone_id(name: &str) -> String {
    format!("zone/{name}")
}

impl<'m, 'r> Items<'m, 'r> {
    pub fn new(model: &'m Model<'r>, page: &mut Page) -> Items<'m, 'r> {
        let mut items = Items {
            model,
            all: Vec::new(),
            topics: Vec::new(),
            pods: Vec::new(),
            processes: SortedMap::new(),
            faults: Vec::new(),
            steps: SortedMap::new(),
            subjects: Vec::new(),
            objects: Map::default(),
        };
        let nodes = model.nodes.iter().map(|node| Key::node(node.name));
        for key in nodes.chain(model.workloads.iter().map(|workload| workload.key.clone())) {
            items.add_object(&key);
        }
        for traffic in &model.traffic {
            items.object(traffic.service);
        }
        items.add_faults_and_steps();
        let members = (1..=model.record.scenario.etcd_members).map(|number| Address::Etcd(Member(number)));
        for address in members.chain(model.record.inventory.processes.iter().map(|(address, _)| *address)) {
            items.process(address);
        }
        items.add_zones(page);
        items.add_pods(page);
        items
    }

    pub fn millis(&self, at: Time) -> Millis {
        Millis::between(self.model.start, at)
    }

    /// The item of a workload of the model.
    pub fn workload(&self, number: usize) -> ItemId {
        ItemId(self.model.nodes.len() + number)
    }

    pub fn known(&self, key: &Key) -> Option<ItemId> {
        self.objects.get(key).copied()
    }

    /// Finds or adds the item of an object.
    pub fn object(&mut self, key: &Key) -> ItemId {
        self.known(key).unwrap_or_else(|| self.add_object(key))
    }

    /// The item that stands for the subject of a fact. Adds processes, but no objects.
    pub fn subject(&mut self, subject: &Subject) -> Option<ItemId> {
        let scenario = &self.model.record.scenario;
        match subject {
            Subject::Object(key) => self.known(key),
            Subject::Actor(Address::Kubelet(node)) => {
                Some(node.0 as usize).filter(|node| *node < scenario.nodes.len()).map(ItemId)
            }
            Subject::Actor(Address::Traffic(client)) => self.known(scenario.traffic.get(*client as usize)?),
            Subject::Actor(address) => self.process(*address),
            Subject::Place(_) | Subject::Run => None,
        }
    }

    pub fn components(&self) -> Vec<Group> {
        let all: Vec<ItemId> = self.processes.values().copied().collect();
        let group = |ids: &[ItemId]| Group { title: self[ids[0]].kind.to_owned(), item: None, members: ids.to_vec() };
        all.chunk_by(|a, b| self[*a].kind == self[*b].kind).map(group).collect()
    }

    pub fn add_clients_of_etcd(&mut self) -> ItemId {
        self.add(Item::new(CLIENTS_OF_ETCD.to_owned(), "Clients", "of etcd".to_owned()), Some(Topic::Etcd))
    }

    fn add(&mut self, item: Item, topic: Option<Topic>) -> ItemId {
        self.all.push(item);
        self.topics.push(topic);
        ItemId(self.all.len() - 1)
    }

    fn add_object(&mut self, key: &Key) -> ItemId {
        let name = if key.namespace() == "default" { key.name().to_owned() } else { path_name(key) };
        let id = self.add(Item::new(Reference::to(key), key.kind().name(), name), Some(Topic::Object(key.clone())));
        self.objects.insert(key.clone(), id);
        id
    }

    /// `None` outside of the control plane.
    fn process(&mut self, address: Address) -> Option<ItemId> {
        // A member of etcd appears with its first role.
        let (kind, topic, look) = match address {
            Address::Etcd(_) => (ETCD, Some(Topic::Etcd), Look::Absent),
            Address::Api(_) => ("API server", None, Look::Running),
            Address::Manager(_) => ("Controllers", Some(Topic::Lease(Led::ControllerManager)), Look::Running),
            Address::Scheduler(_) => ("Scheduler", Some(Topic::Lease(Led::Scheduler)), Look::Running),
            _ => return None,
        };
        if !self.processes.contains_key(&address) {
            let id = self.add(Item::new(address.to_string(), kind, address.to_string()), topic);
            self[id].enter(Millis(0), look);
            self.processes.insert(address, id);
        }
        self.processes.get(&address).copied()
    }

    fn add_faults_and_steps(&mut self) {
        let model = self.model;
        let lasting = |mut item: Item, look: Look, from: Time, until: Option<Time>| {
            let from = Millis::between(model.start, from);
            item.enter(from, look);
            if let Some(until) = until.filter(|until| *until <= model.end) {
                item.enter(Millis::between(model.start, until).max(Millis(from.0 + 1)), Look::Absent);
            }
            item
        };
        for (order, fault) in model.faults().iter().enumerate() {
            let item = Item::new(fault_id(order), "Fault", fault.description.to_string());
            let item = lasting(item, Look::Fault, fault.at, Some(fault.end(Time::NEVER)));
            let id = self.add(item, Some(Topic::Fault(order)));
            self.faults.push(id);
        }
        for (order, step) in model.steps.iter().filter(|step| step.role != StepRole::Workload).enumerate() {
            let item = Item::new(format!("step/{}", order + 1), "Step", step.description.to_owned());
            let id = self.add(
                lasting(item, if step.has_failed { Look::Failed } else { Look::Step }, step.began, step.ended),
                Some(Topic::Step(order)),
            );
            self.steps.insert(step.number, id);
        }
    }

    fn add_zones(&mut self, page: &mut Page) {
        let mut zones: SortedMap<&str, Vec<ItemId>> = SortedMap::new();
        for (number, node) in self.model.nodes.iter().enumerate() {
            zones.entry(node.zone).or_default().push(ItemId(number));
        }
        for (name, members) in zones {
            let item = (!name.is_empty()).then(|| self.add(Item::new(zone_id(name), "Zone", name.to_owned()), None));
            members.iter().for_each(|node| self[*node].owner = item);
            let title = if name.is_empty() { "No zone".to_owned() } else { format!("Zone {name}") };
            page.zones.push(Group { title, item, members });
        }
    }

    fn add_pods(&mut self, page: &mut Page) {
        let model = self.model;
        page.has_all_pods = model.pods.len() <= MOST_PODS;
        let shown = if page.has_all_pods { (0..model.pods.len()).collect() } else { notable_pods(model) };
        if !page.has_all_pods {
            let [others, all] = [model.pods.len() - shown.len(), model.pods.len()].map(|it| grouped(it as u64));
            page.left_out.push(match shown.len() {
                MOST_PODS => format!("{others} of {all} pods are only counted. Some of them may have been harmed"),
                _ => format!("{others} of {all} pods are only counted: they started, and nothing disturbed them"),
            });
        }
        for pod in shown.into_iter().map(|number| &model.pods[number]) {
            let id = self.object(pod.key);
            self[id].owner = pod.workload.map(|workload| self.workload(workload));
            self.pods.push((id, pod));
        }
    }
}

/// The positions of the pods that were harmed, and then of those that came or went.
fn notable_pods(model: &Model) -> Vec<usize> {
    let mut is_hit = vec![false; model.nodes.len()];
    model.faults().iter().flat_map(|fault| model.nodes_hit(fault)).for_each(|node| is_hit[node] = true);
    let steps = model.steps.iter().filter(|step| step.role != StepRole::Workload).map(|step| step.began);
    let first_change = model.faults().iter().map(|fault| fault.at).chain(steps).min().unwrap_or(Time::NEVER);
    let (mut harmed, mut moved) = (Vec::new(), Vec::new());
    for (number, pod) in model.pods.iter().enumerate() {
        if pod.bound.is_none_or(|(_, node)| is_hit[node])
            || pod.restarts > 0
            || pod.phase == Phase::Failed
            || (pod.ready.is_none() && pod.phase != Phase::Succeeded)
            || states::of_pod(pod).any(|(_, state)| *state == PodState::NotReady)
        {
            harmed.push(number);
        } else if pod.deleted.is_some() || pod.created >= first_change {
            moved.push(number);
        }
    }
    harmed.append(&mut moved);
    harmed.truncate(MOST_PODS);
    harmed.order();
    harmed
}

impl Index<ItemId> for Items<'_, '_> {
    type Output = Item;

    fn index(&self, id: ItemId) -> &Item {
        &self.all[id.0]
    }
}

impl IndexMut<ItemId> for Items<'_, '_> {
    fn index_mut(&mut self, id: ItemId) -> &mut Item {
        &mut self.all[id.0]
    }
}
