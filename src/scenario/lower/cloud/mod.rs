//! Lowers `cloud` and `autoscaling`.

mod assumed;
mod expectations;
mod providers;
mod types;

use std::sync::Arc;

use clustersim_autoscalers::catalog::{self, CAPACITY_TYPE, Catalog, DISK, GPU, InstanceType, NODE_POOL, Provider};
use clustersim_base::{Duration, Name, SortedMap, SortedSet};
use clustersim_kubelet::NodeShape;
use clustersim_manifest::InputError;
use clustersim_objects::{Key, Kind, Labels, Quantity, Shared, validation};
use clustersim_protocol::wire::scaling::{CapacityType, Price};
use clustersim_simulator::engine::plan::{Assumed, CloudPlan, Offerings, Timings};
use clustersim_simulator::models::distribution::Distribution;
pub use types::Types;
use types::{Amounts, Entry};

use super::cluster::LABEL;
use super::{Lowering, at, short};
use crate::file::{self, Scenario, UsedAutoscalers};
use crate::units::{Amount, format_duration};

/// The share of the on-demand price that a spot machine costs (our choice).
const SPOT_SHARE: f64 = 0.35;

/// The median seconds from an order until the node is Ready, and the figures that we chose it by.
fn join_preset(provider: Provider, is_karpenter: bool) -> (u64, &'static str) {
    match (provider, is_karpenter) {
        (Provider::Eks, true) => (40, "EKS with Karpenter, after karpenter-provider-aws issue 6165"),
        (Provider::Eks, false) => (90, "EKS node groups, after karpenter-provider-aws issue 6165"),
        (Provider::Gke, _) => (100, "GKE, after its documentation of capacity provisioning"),
        (Provider::Aks, _) => (180, "AKS, after Azure/AKS issue 1898 and a published burst"),
    }
}

impl Lowering<'_> {
    /// Reads the instance types, if the fields of the scenario need a cloud.
    pub fn prepare_cloud(&mut self, scenario: &Scenario, cluster: &file::Cluster) {
        let has_types = cluster.nodes.iter().any(|group| group.instance_type.is_some() || group.spot);
        if scenario.cloud.is_some() || scenario.autoscaling.is_some() || has_types {
            self.types = Some(self.instance_types(&scenario.cloud.clone().unwrap_or_default()));
        }
    }

    /// The labels that the nodes of a group get from their offering, and the size of their type.
    pub fn group_offering(&mut self, group: &file::NodeGroup, path: &str) -> (Labels, Option<(Amounts, Amounts)>) {
        let (mut labels, mut size) = (Labels::new(), None);
        let Some(Types { provider, entries, .. }) = &self.types else { return (labels, size) };
        if group.labels.contains_key(NODE_POOL) {
            let kind = if group.spot { CapacityType::Spot } else { CapacityType::OnDemand };
            labels.insert(CAPACITY_TYPE.into(), kind.name().into());
        } else if group.spot {
            labels.insert(provider.spot_label().0.into(), provider.spot_label().1.into());
        }
        let Some(name) = &group.instance_type else { return (labels, size) };
        match entries.get(name).map(|entry| types::shape(*provider, &entry.fields)) {
            Some(Some((capacity, allocatable, of_type))) => {
                labels.extend(of_type);
                size = Some((capacity, allocatable));
                if group.capacity != file::Capacity::default() || !group.reserved.is_empty() {
                    self.error(&at(path, "instanceType"), "the group has two sizes".to_owned(), |error| {
                        error.expecting("instanceType, or capacity and reserved")
                    });
                }
            }
            Some(None) => _ = labels.insert(catalog::INSTANCE_TYPE.into(), Name::new(name)),
            None => {
                let known: Vec<String> = entries.keys().cloned().collect();
                self.unknown("instance type", name, &at(path, "instanceType"), &known);
            }
        }
        (labels, size)
    }

    /// Call this when all nodes and manifests are known.
    pub fn lower_cloud(&mut self, scenario: &Scenario, cluster: &file::Cluster, timings: &mut Timings) {
        let (written, scaling) =
            (scenario.cloud.clone().unwrap_or_default(), scenario.autoscaling.clone().unwrap_or_default());
        let has_pools = scenario.imported.is_none() && self.objects.keys().any(|key| key.kind() == Kind::node_pool());
        if scaling.karpenter.is_none() && !has_pools {
            self.idle_node_pools();
        }
        let Some(types) = self.types.take().or_else(|| has_pools.then(|| self.instance_types(&written))) else {
            return;
        };
        if self.topology.is_etcd_only() {
            return self.error("cloud", "a cluster of etcd alone has no nodes to order".to_owned(), |error| error);
        }
        let catalog = self.catalog(&written, &types, cluster);
        let karpenter = scaling.karpenter.or_else(|| has_pools.then(file::Karpenter::default));
        let (uses_groups, uses_pools, is_missing) = match scaling.used {
            UsedAutoscalers::All => (true, true, false),
            UsedAutoscalers::ClusterAutoscaler => (true, false, scaling.cluster_autoscaler.is_none()),
            UsedAutoscalers::Karpenter => (false, true, karpenter.is_none()),
            UsedAutoscalers::None => (false, false, false),
        };
        if is_missing {
            self.error("autoscaling.use", "the scenario does not have this autoscaler".to_owned(), |error| {
                error.expecting("autoscaling.clusterAutoscaler, or for Karpenter a NodePool")
            });
        }
        let mut owners = SortedMap::new();
        let groups = scaling.cluster_autoscaler.map(|it| self.node_groups(&it, cluster, &catalog, &mut owners));
        self.owner_names
            .extend(self.objects.keys().filter(|key| key.kind() == Kind::node_pool()).map(|key| key.name().to_owned()));
        owners.retain(|_, _| uses_groups);
        let pools = karpenter.filter(|_| uses_pools).map(|it| self.node_pools(&it, &catalog, &mut owners));
        let groups = groups.filter(|_| uses_groups);
        let mut assumptions = assumed::of_prices(&written, &types);
        assumptions.extend(assumed::of_nodes(&self.topology.nodes));
        let all_groups = groups.iter().flat_map(|config| &config.groups);
        assumptions.extend(all_groups.filter_map(|group| assumed::of_group(group, &self.topology.nodes, &owners)));
        let own_delay = written.join_delay.as_ref().map(|delay| self.distribution(delay, "cloud.joinDelay"));
        let [group_delay, pool_delay] =
            [(false, groups.is_some()), (true, pools.is_some())].map(|(is_karpenter, runs)| {
                let (seconds, source) = join_preset(types.provider, is_karpenter);
                let median = Duration::from_secs(seconds);
                let text = format!(
                    "new nodes are Ready after about {} ({source}; set cloud.joinDelay)",
                    format_duration(median)
                );
                assumptions.extend((runs && own_delay.is_none()).then(|| (Assumed::JoinDelay, text.into())));
                own_delay.clone().unwrap_or(Distribution::LogNormal { median, sigma: 0.25 })
            });
        assumptions.dedup();
        let notice = Duration::from_secs(if types.provider == Provider::Eks { 120 } else { 30 });
        let shutdown = &mut timings.kubelet.shutdown;
        // On GKE, the notice is a graceful shutdown of the node. Ordinary pods get half of it.
        if types.provider == Provider::Gke && shutdown.total() == Duration::ZERO {
            (shutdown.grace_period, shutdown.critical_pods) = (notice, notice.scale(1, 2));
        }
        self.cloud = Some(Arc::new(CloudPlan {
            catalog: Arc::new(catalog),
            group_delay,
            pool_delay,
            spot_notice: written.spot_notice.map_or(notice, |span| span.0),
            max_machines: written.max_machines,
            max_cores: written.max_cores,
            owners,
            autoscalers: clustersim_autoscalers::Config { groups, pools, planted: timings.controllers.planted },
            assumptions,
        }));
    }

    /// Whether an autoscaler may add nodes that the plan does not have.
    pub fn grows(&self) -> bool {
        self.cloud.as_ref().is_some_and(|cloud| cloud.autoscalers.groups.is_some() || cloud.autoscalers.pools.is_some())
    }

    fn catalog(&mut self, written: &file::Cloud, types: &Types, cluster: &file::Cluster) -> Catalog {
        for (index, zone) in written.zones.iter().enumerate() {
            self.topology_name(zone, &format!("cloud.zones[{index}]"));
        }
        let machines = &self.topology.machines;
        let mut zone_labels: SortedMap<Name, Labels> = SortedMap::new();
        let mut models: SortedMap<Name, &NodeShape> = SortedMap::new();
        for node in &self.topology.nodes {
            let of_place = node.shape.labels.iter().filter(|(key, _)| catalog::is_of_zone(key));
            let zone = zone_labels.entry(machines[node.machine.0 as usize].zone.clone()).or_default();
            zone.extend(of_place.map(|(key, value)| (key.clone(), value.clone())));
            let model = models.entry(catalog::offering_of(&node.shape.labels).instance_type).or_insert(&node.shape);
            // Only Karpenter takes the sizes of present types from the catalogue.
            if node.shape.labels.contains_key(NODE_POOL) && !model.labels.contains_key(NODE_POOL) {
                *model = &node.shape;
            }
        }
        let mut zones: SortedSet<Name> = written.zones.iter().map(|zone| Name::new(zone)).collect();
        if zones.is_empty() {
            zones.extend(cluster.nodes.iter().flat_map(|group| &group.zones).map(|zone| Name::new(zone)));
            zones.extend(zone_labels.keys().cloned());
        }
        let first = &machines[self.topology.nodes.first().map_or(0, |node| node.machine.0 as usize)];
        let zones: Vec<Name> = if zones.is_empty() { vec![first.zone.clone()] } else { zones.into_iter().collect() };
        let (region, zone_labels) = (first.region.clone(), zone_labels.into_iter().collect());
        let mut catalog = Catalog { provider: types.provider, region, zones, types: Vec::new(), zone_labels };
        let share = written.spot_share.map_or(SPOT_SHARE, |share| share.0);
        // A disk comes from the node class, not from the type.
        let of_pools =
            self.topology.nodes.iter().map(|node| &node.shape).filter(|it| it.labels.contains_key(NODE_POOL));
        let disks = of_pools.filter_map(|node| Some([*node.capacity.get(DISK)?, *node.allocatable.get(DISK)?]));
        let disk = disks.min_by_key(|[_, usable]| usable.value());
        for (name, entry) in &types.entries {
            match (instance_type(entry, models.get(name.as_str()).copied(), disk, &catalog, share), &entry.own) {
                (Ok(it), _) => catalog.types.push(it),
                (Err((message, expected)), Some((_, place))) => {
                    let sized =
                        types.entries.iter().filter(|(_, it)| it.fields.cpu.is_some() && entry.fields.cpu.is_none());
                    let error = InputError { message, ..place.clone() }.expecting(expected);
                    self.errors.push(error.suggesting(name, sized.map(|(name, _)| name.as_str())));
                }
                // The node that gives a shipped type its size has no room for pods.
                (Err(_), None) => {}
            }
        }
        catalog
    }

    /// The Deployment that runs an autoscaler, written as `NAMESPACE/NAME`.
    pub fn autoscaler_deployment(&mut self, written: &Option<String>, path: &str) -> Option<Key> {
        let written = written.as_deref()?;
        let (namespace, name) =
            written.split_once('/').map_or((None, written), |(it, name)| (Some(it.to_owned()), name));
        self.workload_key(name, &namespace, path, &[Kind::Deployment])
    }

    /// The cloud, for a field that needs one.
    pub fn needed_cloud(&mut self, path: &str) -> Option<Arc<CloudPlan>> {
        if self.cloud.is_none() && !self.has_unknown_names && self.rejected_names.is_empty() {
            self.error(path, "the scenario has no cloud".to_owned(), |error| {
                error.expecting("the field \"cloud\" or \"autoscaling\", or a NodePool")
            });
        }
        self.cloud.clone()
    }

    /// Checks the names in a selection. Also returns words that follow a noun: ` in zone a`.
    pub fn offerings(&mut self, written: &file::Offerings, path: &str) -> Option<(Offerings, String)> {
        let catalog = self.needed_cloud(path)?.catalog.clone();
        let present = || self.topology.nodes.iter().map(|node| catalog::offering_of(&node.shape.labels));
        let zones: SortedSet<Name> = present().map(|it| it.zone).chain(catalog.zones.iter().cloned()).collect();
        let types =
            present().map(|it| it.instance_type).chain(catalog.types.iter().map(|it| it.name.clone())).collect();
        let groups = self.topology.nodes.iter().map(|node| node.group.clone());
        let groups = groups.chain(self.owner_names.iter().map(|name| Name::new(name))).collect();
        let mut words = String::new();
        let mut names = |names: &[String], field: &str, what: &str, before: &str, known: SortedSet<Name>| {
            let known: Vec<String> = known.iter().filter(|it| !it.is_empty()).map(Name::to_string).collect();
            for (index, name) in names.iter().enumerate() {
                words += &format!("{} {name}", if index == 0 { before } else { "," });
                if !known.contains(name) && !self.rejected_names.contains(name) {
                    // An expectation has one name in place of each list.
                    let single = Some(at(path, field.trim_end_matches('s'))).filter(|it| self.root.at(it).is_some());
                    self.unknown(what, name, &single.unwrap_or(format!("{path}.{field}[{index}]")), &known);
                }
            }
            names.iter().map(|name| Name::new(name)).collect()
        };
        let selected = Offerings {
            instance_types: names(&written.instance_types, "instanceTypes", "instance type", " of type", types),
            groups: names(&written.groups, "groups", "node group or NodePool", " of", groups),
            zones: names(&written.zones, "zones", "zone", " in zone", zones),
            capacity_type: written
                .spot
                .map(|is_spot| if is_spot { CapacityType::Spot } else { CapacityType::OnDemand }),
        };
        Some((selected, words))
    }
}

/// Completes a type. It has the size of `model`, a node of the cluster, unless the user gives one.
/// `disk` has the capacity and the allocatable amount for a type that no NodePool has yet.
/// An error has the message and what was expected.
fn instance_type(
    entry: &Entry,
    model: Option<&NodeShape>,
    disk: Option<[Quantity; 2]>,
    catalog: &Catalog,
    spot_share: f64,
) -> Result<InstanceType, (String, String)> {
    let mut it = entry.fields.clone();
    let wrong = |what: &str, expected: &str| {
        (format!("the instance type \"{}\" {what}", short(&entry.fields.name)), expected.to_owned())
    };
    if [&it.name].into_iter().chain(&it.arch).any(|it| it.is_empty() || validation::label_value(it).is_some()) {
        return Err(wrong("has an invalid name or architecture", LABEL));
    }
    if let Some(model) = model {
        let amount = |name: &str| model.capacity.get(name).copied().map(Amount);
        (it.cpu, it.memory) = (it.cpu.or(amount("cpu")), it.memory.or(amount("memory")));
        it.gpus = it.gpus.or(amount(GPU).map(|count| count.0.value().unsigned_abs()));
        it.arch = it.arch.or(model.labels.get("kubernetes.io/arch").map(Name::to_string));
    }
    let (mut capacity, mut allocatable, mut labels) =
        types::shape(catalog.provider, &it).ok_or_else(|| wrong("has no size", "cpu and memory"))?;
    let is_sized = |own: &file::InstanceType| {
        own.cpu.or(own.memory).or(own.allocatable_cpu).or(own.allocatable_memory).is_some()
            || own.pods.or(own.gpus).is_some()
    };
    if let Some(model) = model.filter(|_| !entry.own.as_ref().is_some_and(|(own, _)| is_sized(own))) {
        (capacity, allocatable) = ((*model.capacity).clone(), (*model.allocatable).clone());
        labels.iter_mut().for_each(|(key, value)| *value = model.labels.get(key).unwrap_or(value).clone());
    }
    let disk = disk.filter(|_| model.is_none_or(|it| !it.labels.contains_key(NODE_POOL))).map(|it| (DISK, it));
    for (name, [all, usable]) in disk.into_iter().chain(it.resources.iter().map(|(name, it)| (&**name, [it.0; 2]))) {
        capacity.insert(name.into(), all);
        allocatable.insert(name.into(), usable);
    }
    if let Some(name) =
        ["cpu", "memory", "pods"].iter().find(|name| allocatable.get(**name).is_none_or(|it| it.is_zero()))
    {
        return Err(wrong(&format!("has no allocatable {name}"), "a size such as cpu 2, memory 8Gi"));
    }
    if let Some(zone) = it.zones.iter().find(|zone| !catalog.zones.contains(&Name::new(zone))) {
        let known: Vec<&str> = catalog.zones.iter().map(Name::as_str).collect();
        return Err(wrong(&format!("has the unknown zone \"{}\"", short(zone)), &known.join(", ")));
    }
    let price = it.price.ok_or_else(|| wrong("has no price", "dollars per hour"))?;
    Ok(InstanceType {
        name: Name::new(&it.name),
        capacity: Shared::new(capacity),
        allocatable: Shared::new(allocatable),
        labels,
        zones: catalog
            .zones
            .iter()
            .filter(|zone| it.zones.is_empty() || it.zones.contains(&zone.to_string()))
            .cloned()
            .collect(),
        on_demand: Price::from_dollars(price),
        spot: Price::from_dollars(it.spot_price.unwrap_or(price * spot_share)),
    })
}
