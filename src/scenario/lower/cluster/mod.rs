//! Lowers `cluster`: machines, network, disks, images and the container runtime. Defaults that
//! belong to no component are in `models::presets`.

pub(super) mod admission;
pub(super) mod autoscalers;
pub(super) mod capacity;
pub(super) mod etcd;
pub(super) mod implied;
pub(super) mod imported;
pub(super) mod kubelet;
pub(super) mod node_needs;
pub(super) mod policies;
pub(super) mod policy;
pub(super) mod pull_secrets;
pub(super) mod scheduler;
pub(super) mod topology;

use std::collections::BTreeMap;

use clustersim_base::{Duration, Name, SortedMap, SortedSet};
use clustersim_kubelet::NodeShape;
use clustersim_objects::node::labels;
use clustersim_objects::{Node, Quantity, Shared, Taint, TaintEffect, validation};
use clustersim_protocol::wire::address::{MachineId, NodeId};
use clustersim_simulator::engine::plan;
use clustersim_simulator::models::disk::StallPattern;
use clustersim_simulator::models::distribution::Distribution;
use clustersim_simulator::models::presets;

use super::{Lowering, MAX_NODES, at, is_label, short};
use crate::file::{self, Cluster, Disk, NodeGroup};
use topology::NodeEntry;

/// The valid form of a label's value, and of the name in a label's key, for error messages.
pub const LABEL: &str = "up to 63 letters, digits, '-', '_' and '.', with a letter or digit at both ends";

/// The parts of the plan that are not machines, and the disk and bandwidth of machines that are
/// added later.
pub struct Parts {
    pub disk: MachineDisk,
    pub bandwidth: u64,
    pub network: plan::Network,
    pub images: plan::Images,
    pub runtime: plan::Runtime,
}

/// The location of a node.
pub struct Spot<'a> {
    pub region: &'a str,
    pub zone: &'a str,
    pub rack: &'a str,
}

/// The disk of a machine: all machines have the same.
pub struct MachineDisk {
    fsync: Distribution,
    stalls: Option<StallPattern>,
}

impl Lowering<'_> {
    pub fn cluster(&mut self, cluster: &Cluster) -> Parts {
        let disk = self.disk(cluster);
        let bandwidth = cluster.bandwidth.map_or(presets::NIC_10G, |bandwidth| bandwidth.0);
        self.control_plane(cluster, &disk, bandwidth);
        self.stored_objects(&cluster.stored);
        let is_etcd_only = self.topology.is_etcd_only();
        self.worker_groups(&cluster.nodes, is_etcd_only, &disk, bandwidth);
        let (network, images, runtime) =
            (self.network(&cluster.network), self.images(&cluster.images), self.runtime(&cluster.runtime));
        Parts { disk, bandwidth, network, images, runtime }
    }

    fn disk(&mut self, cluster: &Cluster) -> MachineDisk {
        let fsync = match &cluster.disk {
            Disk::Nvme => presets::nvme_fsync(),
            Disk::Ssd => presets::ssd_fsync(),
            Disk::Hdd => presets::hdd_fsync(),
            Disk::Fsync(own) => self.distribution(own, "cluster.disk.fsync"),
        };
        let stalls = cluster.disk_stalls.as_ref().map(|written| {
            let mean_interval = written.mean_interval.map_or(presets::DISK_STALL_INTERVAL, |span| span.0);
            // Time must pass between two stalls.
            if mean_interval < Duration::from_millis(1) {
                self.error("cluster.diskStalls.meanInterval", "the interval is too short".to_owned(), |error| {
                    error.expecting("1ms or more")
                });
            }
            let lasts = self.distribution_or(&written.lasts, "cluster.diskStalls.lasts", presets::disk_stall());
            StallPattern { mean_interval, lasts }
        });
        MachineDisk { fsync, stalls }
    }

    fn control_plane(&mut self, cluster: &Cluster, disk: &MachineDisk, bandwidth: u64) {
        let written = &cluster.control_plane;
        let path = |field: &str| format!("cluster.controlPlane.{field}");
        let is_etcd_only = [written.api_servers, written.controller_managers, written.schedulers] == [0; 3]
            && cluster.nodes.is_empty();
        let (sound, expected) = if is_etcd_only {
            ((1..=9).contains(&written.etcd), "1 to 9")
        } else {
            ([1, 3, 5].contains(&written.etcd), "1, 3 or 5")
        };
        if !sound {
            self.error(&path("etcd"), format!("{} etcd members", written.etcd), |error| error.expecting(expected));
        }
        if written.etcd_spares > 9 {
            self.error(&path("etcdSpares"), format!("{} spare processes of etcd", written.etcd_spares), |error| {
                error.expecting("0 to 9")
            });
        }
        for (field, count) in [
            ("apiServers", written.api_servers),
            ("controllerManagers", written.controller_managers),
            ("schedulers", written.schedulers),
        ] {
            if !is_etcd_only && !(1..=9).contains(&count) {
                self.error(&path(field), format!("{count} instances"), |error| {
                    error.expecting(
                        "1 to 9; for a cluster of etcd alone set apiServers, controllerManagers and schedulers to 0, without nodes",
                    )
                });
            }
        }
        let cores = written.cores.unwrap_or(4);
        if !(1..=1024).contains(&cores) {
            self.error(&path("cores"), format!("{cores} cores"), |error| error.expecting("1 to 1024"));
        }
        for (index, zone) in written.zones.iter().enumerate() {
            self.topology_name(zone, &path(&format!("zones[{index}]")));
        }
        let group = cluster.nodes.first();
        let mut zones = written.zones.clone();
        if zones.is_empty() {
            zones = group.map_or_else(Vec::new, zones_of);
        }
        if zones.is_empty() {
            zones.push("zone-1".to_owned());
        }
        let region = group.and_then(|group| group.region.as_deref()).unwrap_or(DEFAULT_REGION);
        // Errors are already reported. Later steps need at least one machine.
        let spares = written.etcd_spares.min(9);
        let count = (written.etcd.min(9) + spares)
            .max(written.api_servers)
            .max(written.controller_managers)
            .max(written.schedulers)
            .clamp(1, 18);
        for index in 0..count as usize {
            let zone = &zones[index % zones.len()];
            self.topology.machines.push(plan::Machine {
                name: format!("control-plane-{}", index + 1).into(),
                region: Name::new(region),
                zone: Name::new(zone),
                rack: format!("{zone}-control-plane").into(),
                cores: cores.min(1024) as u32,
                fsync: disk.fsync.clone(),
                stalls: disk.stalls.clone(),
                bandwidth,
            });
        }
        let first = |n: u64| (0..n.min(count) as u32).map(MachineId).collect::<Vec<_>>();
        self.topology.etcd = first(written.etcd + spares);
        self.topology.etcd_initial = written.etcd.min(count) as usize;
        self.topology.api_servers = first(written.api_servers);
        self.topology.managers = first(written.controller_managers);
        self.topology.schedulers = first(written.schedulers);
    }

    fn worker_groups(&mut self, groups: &[NodeGroup], is_etcd_only: bool, disk: &MachineDisk, bandwidth: u64) {
        if groups.is_empty() && !is_etcd_only && !self.needs_no_nodes && self.types.is_none() {
            self.error("cluster.nodes", "the cluster has no nodes".to_owned(), |error| {
                error.expecting("at least one group of nodes")
            });
        }
        let total = groups.iter().fold(0u64, |sum, group| sum.saturating_add(group.count));
        if total > MAX_NODES {
            let path = if groups.len() == 1 { "cluster.nodes[0].count" } else { "cluster.nodes" };
            return self.error(path, format!("{total} nodes are beyond the limit"), |error| {
                error.expecting(format!("{MAX_NODES} or less"))
            });
        }
        let mut names = SortedSet::new();
        for (index, group) in groups.iter().enumerate() {
            let path = format!("cluster.nodes[{index}]");
            if !is_label(&group.name) || group.name.len() > 50 {
                let message = format!("\"{}\" is not a valid prefix for node names", short(&group.name));
                self.error(&at(&path, "name"), message, |error| {
                    error.expecting("up to 50 lower-case letters, digits and dashes")
                });
            } else if matches!(group.name.as_str(), "control-plane" | "client") {
                let message = format!("\"{}\" is the name of other machines", group.name);
                self.error(&at(&path, "name"), message, |error| error.expecting("another name"));
            } else if !names.insert(group.name.as_str()) {
                self.error(&at(&path, "name"), format!("another group has the name \"{}\"", group.name), |error| {
                    error.expecting("a different name for each group")
                });
            } else {
                self.worker_group(group, &path, disk, bandwidth);
            }
        }
    }

    fn worker_group(&mut self, group: &NodeGroup, path: &str, disk: &MachineDisk, bandwidth: u64) {
        if group.count == 0 && self.types.is_none() {
            self.error(&at(path, "count"), "the group has no nodes".to_owned(), |error| error.expecting("1 or more"));
        }
        for (index, zone) in group.zones.iter().enumerate() {
            let place = format!("{path}.zones[{index}]");
            self.topology_name(zone, &place);
            if group.zones[..index].contains(zone) {
                self.error(&place, format!("the zone \"{zone}\" is listed twice"), |error| {
                    error.expecting("each zone once")
                });
            }
        }
        let racks = group.racks.unwrap_or(1);
        if !(1..=MAX_NODES).contains(&racks) {
            self.error(&at(path, "racks"), format!("{racks} racks"), |error| {
                error.expecting(format!("1 to {MAX_NODES}"))
            });
        }
        let region = group.region.as_deref().unwrap_or(DEFAULT_REGION);
        self.topology_name(region, &at(path, "region"));
        let (of_offering, size) = self.group_offering(group, path);
        let (capacity, allocatable) = size.unwrap_or_else(|| self.capacity(group, path));
        let mut all_labels: SortedMap<String, String> =
            of_offering.iter().map(|(key, value)| (key.to_string(), value.to_string())).collect();
        let mut taints = self.taints(&group.taints, &at(path, "taints"));
        let of_provider = self.provider_taint(group).filter(|new| taints.iter().all(|it| it.key != new.key));
        taints.extend(of_provider);
        let static_pods = self.static_pods(&group.static_pods, &at(path, "staticPods"));
        let mut labels = group.labels.clone();
        let own_name = (group.count == 1).then(|| labels.remove(labels::HOSTNAME)).flatten();
        if let Some((name, why)) = own_name.as_ref().and_then(|name| Some((name, validation::dns_subdomain(name)?))) {
            let message = format!("\"{}\" is not a valid name for a node: {why}", short(name));
            self.error(&at(&at(path, "labels"), labels::HOSTNAME), message, |error| error);
        }
        self.node_labels(&labels, path);
        all_labels.extend(labels);
        let mut node = Node::default();
        node.meta.labels =
            Shared::new(all_labels.iter().map(|(key, value)| (Name::new(key), Name::new(value))).collect());
        node.spec.taints.clone_from(&taints);
        [node.status.capacity, node.status.allocatable] = [&capacity, &allocatable].map(|it| Shared::new(it.clone()));
        self.topology.entries.insert(Name::new(&group.name), NodeEntry { node, zones: group.zones.clone() });
        let zones = zones_of(group);
        let group_name = Name::new(&group.name);
        for index in 0..group.count as usize {
            let name: Name = own_name.clone().unwrap_or_else(|| format!("{}-{}", group.name, index + 1)).into();
            let zone = &zones[index % zones.len()];
            let rack = format!("{zone}-rack-{}", index / zones.len() % racks.max(1) as usize + 1);
            let place = Spot { region, zone, rack: &rack };
            let added = self.add_node(
                &name,
                &place,
                (&capacity, &allocatable),
                &all_labels,
                taints.clone(),
                &group_name,
                disk,
                bandwidth,
            );
            if !added {
                self.error(&at(path, "name"), format!("another node has the name \"{name}\""), |error| {
                    error.expecting("a different prefix for each group")
                });
            }
            static_pods.iter().for_each(|pod| self.mirror_pod(pod, &name));
            if let Some(node) = self.topology.nodes.last_mut() {
                node.shape.static_pods.clone_from(&static_pods);
            }
        }
    }

    /// Checks the field `labels` of a group of nodes.
    pub fn node_labels(&mut self, written: &SortedMap<String, String>, path: &str) {
        for (key, value) in written {
            let path = at(&at(path, "labels"), key);
            self.label_key(key, &path);
            self.label_value(value, &path);
            if let labels::HOSTNAME | labels::ZONE | labels::REGION | labels::RACK = key.as_str() {
                let message = "each node gets this label from its place".to_owned();
                self.error(&path, message, |error| error.expecting("name, zones, region and racks instead"));
            }
        }
    }

    /// Adds a worker node on its own machine. Returns false if another node has the same name.
    #[expect(clippy::too_many_arguments, reason = "the properties of a node have different types")]
    pub fn add_node(
        &mut self,
        name: &Name,
        spot: &Spot<'_>,
        (capacity, allocatable): (&BTreeMap<Name, Quantity>, &BTreeMap<Name, Quantity>),
        own_labels: &SortedMap<String, String>,
        taints: Vec<Taint>,
        group: &Name,
        disk: &MachineDisk,
        bandwidth: u64,
    ) -> bool {
        let cores = capacity.get("cpu").map_or(1, |cpu| cpu.value().clamp(1, 1 << 20)) as u32;
        let machine = MachineId(self.topology.machines.len() as u32);
        self.topology.machines.push(plan::Machine {
            name: name.clone(),
            region: Name::new(spot.region),
            zone: Name::new(spot.zone),
            rack: Name::new(spot.rack),
            cores,
            fsync: disk.fsync.clone(),
            stalls: disk.stalls.clone(),
            bandwidth,
        });
        let platform = labels::PLATFORM.into_iter();
        let written = own_labels.iter().map(|(key, value)| (key.as_str(), value.as_str()));
        let mut all_labels: BTreeMap<Name, Name> =
            platform.chain(written).map(|(key, value)| (Name::new(key), Name::new(value))).collect();
        let own = [
            (labels::HOSTNAME, name.as_str()),
            (labels::ZONE, spot.zone),
            (labels::REGION, spot.region),
            (labels::RACK, spot.rack),
        ];
        for (key, value) in own {
            all_labels.insert(Name::new(key), Name::new(value));
        }
        let [mut capacity, mut allocatable] = [capacity, allocatable].map(|list| Shared::new(list.clone()));
        if let Some(previous) = self.topology.nodes.last() {
            capacity.share_with(&previous.shape.capacity);
            allocatable.share_with(&previous.shape.allocatable);
        }
        let shape = NodeShape {
            name: name.clone(),
            capacity,
            allocatable,
            labels: all_labels,
            taints,
            static_pods: Vec::new(),
        };
        let id = NodeId(self.topology.nodes.len() as u32);
        self.topology.nodes.push(plan::NodePlan { machine, shape, group: group.clone(), joins_later: false });
        self.topology.node_by_name.insert(name.clone(), id).is_none()
    }

    /// The API server refuses a Node with an invalid label or taint: the node would never register.
    pub fn label_key(&mut self, key: &str, path: &str) {
        if validation::qualified_name(key).is_some() {
            let message = format!("\"{}\" is not a valid key", short(key));
            self.error(path, message, |error| {
                error.expecting(format!(
                    "{LABEL}, after a domain and a slash if it has one, such as \"example.com/role\""
                ))
            });
        }
    }

    pub fn label_value(&mut self, value: &str, path: &str) {
        if validation::label_value(value).is_some() {
            let message = format!("\"{}\" is not a valid label value", short(value));
            self.error(path, message, |error| error.expecting(LABEL));
        }
    }

    /// A zone or region, which is the value of a label and the beginning of others.
    pub fn topology_name(&mut self, name: &str, path: &str) {
        if name.is_empty() || name.len() > 50 {
            let message = format!("\"{}\" has {} characters", short(name), name.len());
            self.error(path, message, |error| error.expecting("1 to 50 characters"));
        } else {
            self.label_value(name, path);
        }
    }

    fn capacity(&mut self, group: &NodeGroup, path: &str) -> (BTreeMap<Name, Quantity>, BTreeMap<Name, Quantity>) {
        let written = &group.capacity;
        let gibibytes = |n: i64| Quantity::from_bytes(n << 30);
        let or = |written: Option<crate::units::Amount>, default| written.map_or(default, |amount| amount.0);
        let mut capacity = BTreeMap::from([
            (Name::new("cpu"), or(written.cpu, Quantity::from_units(4))),
            (Name::new("memory"), or(written.memory, gibibytes(16))),
            // 110: the kubelet's maxPods.
            (Name::new("pods"), Quantity::from_units(i64::try_from(written.pods.unwrap_or(110)).unwrap_or(i64::MAX))),
            (Name::new("ephemeral-storage"), or(written.ephemeral_storage, gibibytes(100))),
        ]);
        if capacity["cpu"].is_zero() {
            self.error(&at(&at(path, "capacity"), "cpu"), "a node needs CPU".to_owned(), |error| {
                error.expecting("more than 0")
            });
        }
        for (name, amount) in &written.extended {
            if !name.contains('/') {
                let message = format!("\"{}\" is not a valid name for an extended resource", short(name));
                let path = at(&format!("{path}.capacity.extended"), name);
                self.error(&path, message, |error| {
                    error.expecting("a name with a domain, such as \"example.com/gpu\"")
                });
            }
            capacity.insert(Name::new(name), amount.0);
        }
        let mut allocatable = capacity.clone();
        for (name, amount) in &group.reserved {
            let path = at(&at(path, "reserved"), name);
            match allocatable.get_mut(name.as_str()) {
                None => {
                    let known: Vec<String> = capacity.keys().map(|name| name.to_string()).collect();
                    self.unknown("resource", name, &path, &known);
                }
                Some(left) if amount.0 > *left => {
                    let message = format!("{} are reserved, but the node has {left}", amount.0);
                    self.error(&path, message, |error| error.expecting("at most the capacity"));
                }
                Some(left) if name == "cpu" => {
                    *left = Quantity::from_milli(left.milli_value() - amount.0.milli_value())
                }
                Some(left) => *left = Quantity::from_bytes(left.value() - amount.0.value()),
            }
        }
        (capacity, allocatable)
    }

    pub fn taints(&mut self, written: &[file::Taint], path: &str) -> Vec<Taint> {
        let mut taints: Vec<Taint> = Vec::new();
        for (index, taint) in written.iter().enumerate() {
            let taint = self.taint(taint, &format!("{path}[{index}]"));
            if taints.iter().any(|other| other.key == taint.key && other.effect == taint.effect) {
                self.error(
                    &format!("{path}[{index}]"),
                    "another taint has the same key and effect".to_owned(),
                    |error| error,
                );
            }
            taints.push(taint);
        }
        taints
    }

    pub fn taint(&mut self, taint: &file::Taint, path: &str) -> Taint {
        let effect = match taint.effect {
            file::Effect::NoSchedule => TaintEffect::NoSchedule,
            file::Effect::PreferNoSchedule => TaintEffect::PreferNoSchedule,
            file::Effect::NoExecute => TaintEffect::NoExecute,
        };
        self.label_key(&taint.key, &at(path, "key"));
        self.label_value(&taint.value, &at(path, "value"));
        Taint { key: Name::new(&taint.key), value: Name::new(&taint.value), effect, time_added: None }
    }

    fn network(&mut self, written: &file::Network) -> plan::Network {
        let preset = plan::Network::default();
        let path = |field: &str| format!("cluster.network.{field}");
        plan::Network {
            same_machine: self.distribution_or(&written.same_machine, &path("sameMachine"), preset.same_machine),
            same_rack: self.distribution_or(&written.same_rack, &path("sameRack"), preset.same_rack),
            same_zone: self.distribution_or(&written.same_zone, &path("sameZone"), preset.same_zone),
            between_zones: self.distribution_or(&written.between_zones, &path("betweenZones"), preset.between_zones),
            between_regions: self.distribution_or(
                &written.between_regions,
                &path("betweenRegions"),
                preset.between_regions,
            ),
            loss: written.loss.map_or(preset.loss, |loss| loss.0),
        }
    }

    fn runtime(&mut self, written: &file::Runtime) -> plan::Runtime {
        let preset = plan::Runtime::default();
        let path = |field: &str| format!("cluster.runtime.{field}");
        plan::Runtime {
            sandbox: self.distribution_or(&written.sandbox, &path("sandbox"), preset.sandbox),
            create: self.distribution_or(&written.create, &path("create"), preset.create),
            start: self.distribution_or(&written.start, &path("start"), preset.start),
            stop: self.distribution_or(&written.stop, &path("stop"), preset.stop),
            remove: self.distribution_or(&written.remove, &path("remove"), preset.remove),
            probe: self.distribution_or(&written.probe, &path("probe"), preset.probe),
            exit: preset.exit,
            sharing: None,
        }
    }

    /// The machine `client`, from which traffic comes by default. It is in the first zone, and not
    /// a node.
    pub fn client_machine(&mut self) -> MachineId {
        if let Some(index) = self.topology.machines.iter().position(|machine| machine.name == "client") {
            return MachineId(index as u32);
        }
        let like = self.topology.nodes.first().map_or(0, |node| node.machine.0 as usize);
        let mut machine = self.topology.machines[like].clone();
        machine.name = Name::new("client");
        machine.rack = format!("{}-client", machine.zone).into();
        self.topology.machines.push(machine);
        MachineId(self.topology.machines.len() as u32 - 1)
    }
}

pub const DEFAULT_REGION: &str = "region-1";

fn zones_of(group: &NodeGroup) -> Vec<String> {
    if group.zones.is_empty() { vec!["zone-1".to_owned()] } else { group.zones.clone() }
}
