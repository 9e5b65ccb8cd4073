//! Finds the machines and processes that a scenario names.

use clustersim_base::{Name, Order, SortedMap, SortedSet};
use clustersim_objects::Key;
use clustersim_protocol::wire::address::{Address, MachineId, Member, NodeId, Replica, Server};
use clustersim_simulator::engine::plan::{
    Area, Choice, Fault, Leader, Lookup, LookupOf, Machine, Machines, NodePlan, Processes,
};

use crate::file::Places;
use crate::lower::faults::Draft;
use crate::lower::workload::workloads_and_pods;
use crate::lower::{Lowering, at, short};

/// The machines of the cluster, by role and by name.
#[derive(Default)]
pub struct Topology {
    pub machines: Vec<Machine>,
    pub etcd: Vec<MachineId>,
    /// How many of `etcd` are members at the start: the first ones.
    pub etcd_initial: usize,
    pub api_servers: Vec<MachineId>,
    pub managers: Vec<MachineId>,
    pub schedulers: Vec<MachineId>,
    pub nodes: Vec<NodePlan>,
    pub node_by_name: SortedMap<Name, NodeId>,
    /// The nodes that the steps so far replace.
    pub replaced: SortedSet<Name>,
    /// The entries of `cluster.nodes` by name.
    pub entries: SortedMap<Name, NodeEntry>,
}

/// What the nodes of an entry of `cluster.nodes` have in common. It may have no nodes.
pub struct NodeEntry {
    pub node: clustersim_objects::Node,
    pub zones: Vec<String>,
}

/// The processes that a component's name refers to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Component {
    Process(Address),
    /// The process that leads when a fault begins.
    Leader(Leader),
}

/// The machines that a fault hits.
pub struct Hit<'w> {
    written: &'w Places,
    /// The machines that are known from the start.
    pub machines: Machines,
    pub lookup: Option<Lookup>,
    area: Area,
}

impl Topology {
    /// Whether the cluster is etcd without Kubernetes.
    pub fn is_etcd_only(&self) -> bool {
        self.api_servers.is_empty() && self.managers.is_empty() && self.schedulers.is_empty()
    }

    pub fn component(&self, name: &str) -> Option<Component> {
        if let Some(leader) = Leader::ALL.into_iter().find(|leader| leader.name() == name) {
            return Some(Component::Leader(leader));
        }
        if let Some(node) = name.strip_prefix("kubelet-") {
            return self.node_by_name.get(node).map(|id| Component::Process(Address::Kubelet(*id)));
        }
        let (kind, number) = name.rsplit_once('-')?;
        let number: u16 = number.parse().ok().filter(|number| *number > 0)?;
        let (count, address) = match kind {
            "etcd" => (self.etcd.len(), Address::Etcd(Member(number))),
            "apiserver" => (self.api_servers.len(), Address::Api(Server(number))),
            "controller-manager" => (self.managers.len(), Address::Manager(Replica(number))),
            "scheduler" => (self.schedulers.len(), Address::Scheduler(Replica(number))),
            _ => return None,
        };
        (usize::from(number) <= count).then_some(Component::Process(address))
    }

    /// All names that [`Topology::component`] knows, except those of kubelets.
    pub fn component_names(&self) -> Vec<String> {
        let mut names = Vec::new();
        for (kind, machines) in [
            ("etcd", &self.etcd),
            ("apiserver", &self.api_servers),
            ("controller-manager", &self.managers),
            ("scheduler", &self.schedulers),
        ] {
            names.extend((1..=machines.len()).map(|number| format!("{kind}-{number}")));
        }
        names.extend(Leader::ALL.map(|leader| leader.name().to_owned()));
        names
    }

    fn machine_of(&self, address: Address) -> Option<MachineId> {
        match address {
            Address::Etcd(Member(n)) => self.etcd.get(usize::from(n) - 1).copied(),
            Address::Api(Server(n)) => self.api_servers.get(usize::from(n) - 1).copied(),
            Address::Manager(Replica(n)) => self.managers.get(usize::from(n) - 1).copied(),
            Address::Scheduler(Replica(n)) => self.schedulers.get(usize::from(n) - 1).copied(),
            Address::Kubelet(NodeId(n)) => self.nodes.get(n as usize).map(|node| node.machine),
            _ => None,
        }
    }

    /// The name of a process in scenarios.
    pub fn process_name(&self, address: Address) -> String {
        match address {
            Address::Kubelet(node) => format!("kubelet-{}", self.nodes[node.0 as usize].shape.name),
            other => other.to_string(),
        }
    }

    fn machines_where(&self, holds: impl Fn(&Machine) -> bool) -> Vec<MachineId> {
        let ids = (0..self.machines.len() as u32).map(MachineId);
        ids.filter(|id| holds(&self.machines[id.0 as usize])).collect()
    }
}

impl Lowering<'_> {
    /// The machines that `places` names, sorted, without duplicates. Reports an error if it names
    /// no machine, an unknown one, or machines that are known only while the cluster runs.
    pub fn places(&mut self, places: &Places, path: &str) -> Machines {
        let hit = self.hit(places, path);
        if hit.lookup.is_some() {
            let field = if places.nodes_of.is_empty() { "components" } else { "nodesOf" };
            let message = "these machines are known only when a fault begins".to_owned();
            self.error(&at(path, field), message, |error| {
                error.expecting("nodes, groups, racks, zones, regions or machines")
            });
        }
        hit.machines
    }

    /// The same for a fault that stops whole machines. Clients of Services don't share the fate of
    /// the zone that their machine is in, unless the scenario names that machine.
    pub fn hit_servers<'w>(&mut self, places: &'w Places, path: &str) -> Hit<'w> {
        let mut hit = self.hit(places, path);
        let is_named = places.machines.iter().any(|name| name == "client");
        if !is_named && !self.topology.nodes.is_empty() {
            let machines = &self.topology.machines;
            hit.machines.retain(|machine| *machines[machine.0 as usize].name != *"client");
        }
        hit
    }

    /// The same for a fault, which can also hit machines that are known only when it begins.
    pub fn hit<'w>(&mut self, places: &'w Places, path: &str) -> Hit<'w> {
        let (mut found, mut of) = (Vec::new(), Vec::new());
        let mut added = Vec::new();
        for (index, name) in places.nodes.iter().enumerate() {
            let is_live = self.workloads_of_clients.as_ref().is_some_and(|keys| keys.contains(&Key::node(name)));
            if is_live && !self.topology.node_by_name.contains_key(name.as_str()) {
                added.push(Name::new(name));
                continue;
            }
            if let Some(id) = self.node(name, &format!("{path}.nodes[{index}]")) {
                found.push(self.topology.nodes[id.0 as usize].machine);
            }
        }
        for (index, name) in places.groups.iter().enumerate() {
            let nodes = self
                .topology
                .nodes
                .iter()
                .filter(|node| {
                    node.group == **name
                        || self
                            .cloud
                            .iter()
                            .filter_map(|it| it.owners.get(&node.shape.name))
                            .any(|it| *it.name() == **name)
                })
                .map(|node| node.machine)
                .collect::<Vec<_>>();
            if nodes.is_empty() && !self.owner_names.contains(name) {
                let known = distinct(self.topology.nodes.iter().map(|node| &node.group));
                self.unknown("node group", name, &format!("{path}.groups[{index}]"), &known);
            }
            found.extend(nodes);
        }
        type Field = fn(&Machine) -> &Name;
        let fields: [(&str, &str, &Vec<String>, Field); 4] = [
            ("racks", "rack", &places.racks, |machine| &machine.rack),
            ("zones", "zone", &places.zones, |machine| &machine.zone),
            ("regions", "region", &places.regions, |machine| &machine.region),
            ("machines", "machine", &places.machines, |machine| &machine.name),
        ];
        for (field, what, names, of) in fields {
            for (index, name) in names.iter().enumerate() {
                let machines = self.topology.machines_where(|machine| *of(machine) == **name);
                let is_offered = field == "zones"
                    && self.cloud.as_ref().is_some_and(|it| it.catalog.zones.contains(&Name::new(name)));
                if machines.is_empty() && !is_offered {
                    let known = distinct(self.topology.machines.iter().map(of));
                    self.unknown(what, name, &format!("{path}.{field}[{index}]"), &known);
                }
                found.extend(machines);
            }
        }
        for (index, name) in places.components.iter().enumerate() {
            let path = format!("{path}.components[{index}]");
            match self.component(name, &path) {
                None => {}
                Some(Component::Process(address)) => found.extend(self.topology.machine_of(address)),
                Some(Component::Leader(leader)) => of.push(LookupOf::Leader(leader)),
            }
        }
        for (index, name) in places.nodes_of.iter().enumerate() {
            let path = format!("{path}.nodesOf[{index}]");
            let workload = self.workload_key(name, &None, &path, &workloads_and_pods());
            of.extend(workload.map(LookupOf::Pods));
        }
        let choice = self.choice(places, path);
        let named = [
            &places.nodes,
            &places.groups,
            &places.racks,
            &places.zones,
            &places.regions,
            &places.machines,
            &places.components,
            &places.nodes_of,
        ];
        let names_none = named.iter().all(|names| names.is_empty());
        if names_none && (choice.is_some() || places.random_nodes.is_some()) {
            found.extend(self.topology.nodes.iter().map(|node| node.machine));
        } else if names_none {
            self.error(path, "no machines are named".to_owned(), |error| {
                error.expecting(
                    "nodes, groups, racks, zones, regions, machines, components, nodesOf, randomNodes or randomShare",
                )
            });
        }
        found.order();
        found.dedup();
        let [regions, zones, racks, groups] = [&places.regions, &places.zones, &places.racks, &places.groups]
            .map(|names| names.iter().map(|name| Name::new(name)).collect());
        let mut area = Area { everywhere: names_none, regions, zones, racks, groups, nodes: added };
        if !of.is_empty() || (choice.is_some() && self.grows()) {
            return Hit { written: places, area, machines: found, lookup: Some(Lookup { of, choose: choice }) };
        }
        if let Some(choice) = choice {
            (found, area) = (self.choose_nodes(&found, choice, path), Area::default());
        }
        Hit { written: places, area, machines: found, lookup: None }
    }

    /// The worker nodes that a fault hits. `runs`: what runs only on them, for the error if there
    /// is none.
    pub fn hit_nodes<'w>(&mut self, places: &'w Places, path: &str, runs: &str) -> Hit<'w> {
        let mut hit = self.hit(places, path);
        hit.machines.retain(|machine| self.topology.nodes.iter().any(|node| node.machine == *machine));
        if hit.machines.is_empty() && hit.lookup.is_none() && (hit.area == Area::default() || !self.grows()) {
            let message = format!("{} runs no {runs}", self.shown(places, &[]));
            self.error(path, message, |error| error.expecting("worker nodes"));
        }
        hit
    }

    /// A fault of machines. `what`: what happens to them, as in `power loss of`.
    pub fn draft<F: Into<Fault>>(&self, what: &str, hit: Hit<'_>, fault: impl FnOnce(Machines) -> F) -> Draft {
        let random = match (hit.written.random_nodes, hit.written.random_share) {
            (Some(1), _) => Some("a random node".to_owned()),
            (Some(count), _) => Some(format!("{count} random nodes")),
            (None, Some(share)) => Some(format!("{} % of the nodes", share.0 * 100.0)),
            (None, None) => None,
        };
        let is_open = hit.lookup.as_ref().is_some_and(|lookup| lookup.of.is_empty());
        let whom = random.clone().filter(|_| is_open).unwrap_or_else(|| self.shown(hit.written, &hit.machines));
        Draft { lookup: hit.lookup, area: hit.area, random, ..Draft::new(what, whom, fault(hit.machines)) }
    }

    /// The processes that a fault hits, with their names: first all that are named one by one, then
    /// each leader.
    pub fn processes(&mut self, names: &[String], path: &str) -> Vec<(Processes, String)> {
        if names.is_empty() {
            self.error(path, "no processes are named".to_owned(), |error| {
                error.expecting("for example [\"etcd-leader\"]")
            });
        }
        let mut named = Vec::new();
        let mut all = Vec::new();
        for (index, name) in names.iter().enumerate() {
            let path = format!("{path}[{index}]");
            if names[..index].contains(name) {
                self.error(&path, format!("{name} is named twice"), |error| error);
                continue;
            }
            match self.component(name, &path) {
                None => {}
                Some(Component::Process(address)) => named.push((address, name.as_str())),
                Some(Component::Leader(leader)) => all.push((Processes::Leader(leader), name.clone())),
            }
        }
        if !named.is_empty() {
            named.order();
            let names = named.iter().map(|(_, name)| *name).collect::<Vec<_>>().join(", ");
            all.insert(0, (Processes::Named(named.into_iter().map(|(address, _)| address).collect()), names));
        }
        all
    }

    /// The targets as shown in a fault's description: `worker-3`, `zone b`, `12 machines`.
    pub fn shown(&self, places: &Places, machines: &[MachineId]) -> String {
        let random = places.random_nodes.is_some() || places.random_share.is_some();
        if random && places.nodes_of.is_empty() && places.components.is_empty() {
            return self.machine_names(machines);
        }
        let words = [
            ("", &places.nodes),
            ("group ", &places.groups),
            ("rack ", &places.racks),
            ("zone ", &places.zones),
            ("region ", &places.regions),
            ("", &places.machines),
            ("the machine of ", &places.components),
            ("a node of ", &places.nodes_of),
        ];
        if machines.is_empty() && places.nodes_of.len() == 1 && !random {
            return format!("the nodes of {}", places.nodes_of[0]);
        }
        let names: Vec<String> =
            words.iter().flat_map(|(word, names)| names.iter().map(move |name| format!("{word}{name}"))).collect();
        if names.len() <= 4 { names.join(", ") } else { format!("{} machines", machines.len()) }
    }

    /// `worker-3, worker-4`; more than four are `12 machines`.
    pub fn machine_names(&self, machines: &[MachineId]) -> String {
        if machines.len() > 4 {
            return format!("{} machines", machines.len());
        }
        machines.iter().map(|id| self.topology.machines[id.0 as usize].name.to_string()).collect::<Vec<_>>().join(", ")
    }

    /// Some of the worker nodes among these machines, chosen by the seed.
    fn choose_nodes(&mut self, machines: &[MachineId], choice: Choice, path: &str) -> Machines {
        let nodes = self.topology.nodes.iter().filter(|node| !node.joins_later).map(|node| node.machine);
        let mut nodes: Machines = nodes.filter(|machine| machines.contains(machine)).collect();
        if let Choice::Count(count) = choice
            && count > nodes.len() as u64
        {
            let most = nodes.len();
            let message = format!("{count} is more than the {most} worker nodes to choose from");
            self.error(&at(path, "randomNodes"), message, |error| error.expecting(format!("at most {most}")));
            return nodes;
        }
        nodes.order();
        let mut stream = self.random_stream("random nodes");
        stream.shuffle(&mut nodes);
        nodes.truncate(choice.count_among(nodes.len()));
        nodes.order();
        nodes
    }

    pub fn choice(&mut self, places: &Places, path: &str) -> Option<Choice> {
        match (places.random_nodes, places.random_share) {
            (None, None) => None,
            (Some(_), Some(_)) => {
                let message = "both randomNodes and randomShare are given".to_owned();
                self.error(path, message, |error| error.expecting("one of them"));
                None
            }
            (Some(count), None) => {
                if count == 0 {
                    self.error(&at(path, "randomNodes"), "no node would be hit".to_owned(), |error| {
                        error.expecting("1 or more")
                    });
                }
                Some(Choice::Count(count))
            }
            (None, Some(share)) => {
                if share.0 <= 0.0 {
                    self.error(&at(path, "randomShare"), "no node would be hit".to_owned(), |error| {
                        error.expecting("more than 0%")
                    });
                }
                Some(Choice::Share(share.0))
            }
        }
    }

    /// The other side of a link: the machines that are named, or all others.
    pub fn other_side(&mut self, from: &[MachineId], to: &Option<Places>, path: &str) -> Machines {
        let path = at(path, "to");
        match to {
            None => {
                let machines = (0..self.topology.machines.len() as u32).map(MachineId);
                let rest: Vec<MachineId> = machines.filter(|id| from.binary_search(id).is_err()).collect();
                if rest.is_empty() && !from.is_empty() {
                    let message = "\"from\" names all machines, so that none is on the other side".to_owned();
                    self.error(path.trim_end_matches(".to"), message, |error| error);
                }
                rest
            }
            Some(places) => {
                let to = self.places(places, &path);
                if let Some(both) = to.iter().find(|id| from.binary_search(id).is_ok()) {
                    let name = self.topology.machines[both.0 as usize].name.clone();
                    self.error(&path, format!("{name} is on both sides"), |error| error);
                }
                to
            }
        }
    }

    pub fn node(&mut self, name: &str, path: &str) -> Option<NodeId> {
        let found = self.topology.node_by_name.get(name).copied();
        if found.is_none() {
            let known: Vec<String> = self.topology.node_by_name.keys().map(|name| name.to_string()).collect();
            self.unknown("node", name, path, &known);
        }
        found
    }

    pub fn component(&mut self, name: &str, path: &str) -> Option<Component> {
        let found = self.topology.component(name);
        if found.is_none() {
            let mut known = self.topology.component_names();
            if name.starts_with("kubelet") {
                known = self.topology.node_by_name.keys().map(|name| format!("kubelet-{name}")).collect();
            }
            self.unknown("component", name, path, &known);
        }
        found
    }

    /// Reports an unknown name. Suggests the nearest known name, and lists all known names if they
    /// are few.
    pub fn unknown(&mut self, what: &str, name: &str, path: &str, known: &[String]) {
        let message = format!("there is no {what} \"{}\"", short(name));
        self.error(path, message, |error| {
            // Comparing names is slow for large clusters, so compare only the first 5,000.
            let error = error.suggesting(name, known.iter().take(5_000).map(String::as_str));
            match known.len() {
                0 => error.expecting("one that the scenario defines"),
                1 if error.suggestion.is_some() => error,
                1..=16 => error.expecting(known.join(", ")),
                count => error.expecting(format!("one of {count}: {}, ..., {}", known[0], known[count - 1])),
            }
        });
    }
}

fn distinct<'n>(names: impl Iterator<Item = &'n Name>) -> Vec<String> {
    let names: clustersim_base::SortedSet<&str> = names.map(Name::as_str).collect();
    names.into_iter().map(str::to_owned).collect()
}
