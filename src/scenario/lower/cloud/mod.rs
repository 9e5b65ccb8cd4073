//! Lowers `cloud` and `autoscaling`.

mod assumed;
mod expectations;
pub(super) mod node_groups;
pub(super) mod node_pools;
mod prices;

mod types;

use std::sync::Arc;

use clustersim_autoscalers::catalog::{self, CAPACITY_TYPE, Catalog, InstanceType, NODE_POOL, Provider, tables};
use clustersim_base::{Duration, Name, SortedMap, SortedSet};
use clustersim_kubelet::NodeShape;
use clustersim_manifest::InputError;
use clustersim_objects::{Key, Kind, Labels, Taint, validation};
use clustersim_protocol::wire::scaling::CapacityType;
use clustersim_simulator::engine::plan::{Assumed, CloudPlan, Offerings, Timings};
use clustersim_simulator::models::distribution::Distribution;
use prices::PriceList;
use types::Amounts;
pub use types::Types;

use super::cluster::{DEFAULT_REGION, LABEL};
use super::{Lowering, at, short};
use crate::file::{self, Scenario, UsedAutoscalers};
use crate::units::format_duration;

pub const WINDOWS_PRICES: &str = "Windows nodes cost as much as Linux nodes";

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
            let first = cluster.nodes.iter().find_map(|group| group.instance_type.as_deref());
            self.types = Some(self.instance_types(&scenario.cloud.clone().unwrap_or_default(), first));
        }
    }

    /// The labels that the nodes of a group get from their offering, and the size of their type.
    pub fn group_offering(&mut self, group: &file::NodeGroup, path: &str) -> (Labels, Option<(Amounts, Amounts)>) {
        let (mut labels, mut size) = (Labels::new(), None);
        let Some(types) = &self.types else { return (labels, size) };
        let provider = types.provider;
        if group.labels.contains_key(NODE_POOL) {
            let kind = if group.spot { CapacityType::Spot } else { CapacityType::OnDemand };
            labels.insert(CAPACITY_TYPE.into(), kind.name().into());
        } else if group.spot {
            labels.insert(provider.spot_label().0.into(), provider.spot_label().1.into());
        }
        let Some(name) = &group.instance_type else { return (labels, size) };
        match types.sized(name, None) {
            Some(kind) => {
                labels.extend((*kind.labels).clone());
                size = Some(((*kind.capacity).clone(), (*kind.allocatable).clone()));
                if group.capacity != file::Capacity::default() || !group.reserved.is_empty() {
                    self.error(&at(path, "instanceType"), "the group has two sizes".to_owned(), |error| {
                        error.expecting("instanceType, or capacity and reserved")
                    });
                }
            }
            None if types.own.contains_key(name) => _ = labels.insert(catalog::INSTANCE_TYPE.into(), Name::new(name)),
            None => {
                let known: Vec<String> = types.names().into_iter().map(str::to_owned).collect();
                self.unknown("instance type", name, &at(path, "instanceType"), &known);
            }
        }
        (labels, size)
    }

    /// The taint that the provider gives the nodes of a group.
    pub fn provider_taint(&self, group: &file::NodeGroup) -> Option<Taint> {
        self.types.as_ref().filter(|_| group.spot && !group.labels.contains_key(NODE_POOL))?.provider.spot_taint()
    }

    /// Call this when all nodes and manifests are known.
    pub fn lower_cloud(&mut self, scenario: &Scenario, cluster: &file::Cluster, timings: &mut Timings) {
        let (written, scaling) =
            (scenario.cloud.clone().unwrap_or_default(), scenario.autoscaling.clone().unwrap_or_default());
        let has_pools = scenario.imported.is_none() && self.objects.keys().any(|key| key.kind() == Kind::node_pool());
        if scaling.karpenter.is_none() && !has_pools {
            self.idle_node_pools();
        }
        let Some(mut types) = self.types.take().or_else(|| has_pools.then(|| self.instance_types(&written, None)))
        else {
            return;
        };
        if types.is_provider_open {
            types.provider = self.provider_of_pools().unwrap_or(types.provider);
        }
        if self.topology.is_etcd_only() {
            return self.error("cloud", "a cluster of etcd alone has no nodes to order".to_owned(), |error| error);
        }
        let (catalog, mut assumptions) = self.catalog(&written, &types, cluster);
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
        let pools = karpenter
            .filter(|_| uses_pools)
            .map(|it| self.node_pools(&it, (&catalog, &types), &mut owners, &mut assumptions));
        let groups = groups.filter(|_| uses_groups);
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
        let mut seen = SortedSet::new();
        assumptions.retain(|(_, text)| seen.insert(text.clone()));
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

    /// Also returns what the run assumes about the prices.
    fn catalog(
        &mut self,
        written: &file::Cloud,
        types: &Types,
        cluster: &file::Cluster,
    ) -> (Catalog, Vec<(Assumed, Name)>) {
        let regions = tables::regions;
        if let Some(region) =
            written.price_region.as_ref().filter(|it| !regions(types.provider).contains(&Name::new(it)))
        {
            let known: Vec<String> = regions(types.provider).iter().map(Name::to_string).collect();
            self.unknown("region with prices", region, "cloud.priceRegion", &known);
        }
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
            // The size of a NodePool's node depends on its class.
            if !node.shape.labels.contains_key(NODE_POOL) && model.labels.contains_key(NODE_POOL) {
                *model = &node.shape;
            }
        }
        // A label that repeats the zone of each node has the name of any other zone, too.
        let repeats = |key: &Name| zone_labels.iter().all(|(zone, it)| it.get(key).is_none_or(|value| value == zone));
        let aliases: SortedSet<Name> =
            zone_labels.values().flat_map(|it| it.keys()).filter(|key| repeats(key)).cloned().collect();
        let mut zones: SortedSet<Name> = written.zones.iter().map(|zone| Name::new(zone)).collect();
        if zones.is_empty() {
            zones.extend(cluster.nodes.iter().flat_map(|group| &group.zones).map(|zone| Name::new(zone)));
            zones.extend(zone_labels.keys().cloned());
            zones.extend(self.class_versions.iter().flat_map(|class| class.zones.clone()));
        }
        let first = &machines[self.topology.nodes.first().map_or(0, |node| node.machine.0 as usize)];
        let zones: Vec<Name> = if zones.is_empty() { vec![first.zone.clone()] } else { zones.into_iter().collect() };
        for zone in &zones {
            zone_labels.entry(zone.clone()).or_default().extend(aliases.iter().map(|key| (key.clone(), zone.clone())));
        }
        // The name of a zone begins with that of its region.
        let of_zone = regions(types.provider).iter().filter(|it| first.zone.starts_with(it.as_str()));
        let of_zone = of_zone.max_by_key(|it| it.len()).filter(|_| first.region == DEFAULT_REGION);
        let mut prices = PriceList::new(types.provider, of_zone.unwrap_or(&first.region), written);
        let mut catalog = Catalog {
            provider: types.provider,
            region: first.region.clone(),
            price_region: prices.region.clone(),
            zones,
            zone_labels: zone_labels.into_iter().collect(),
            ..Catalog::default()
        };
        if types.uses_shipped {
            catalog.label_keys.clone_from(&tables::shipped(types.provider).label_keys);
        }
        for name in types.names() {
            let (own, model) = (types.own.get(name), models.get(name).copied());
            let mut priced = |kind| prices.price(kind, own.map(|it| &it.fields), model.is_some());
            let kind = types.sized(name, model);
            let Some(own) = own else {
                let kind = kind.and_then(&mut priced).map(|kind| InstanceType { zones: catalog.zones.clone(), ..kind });
                catalog.types.extend(kind);
                continue;
            };
            let has_size = kind.is_some();
            let kind = checked(&own.fields, kind, &catalog).and_then(|kind| {
                priced(kind).ok_or_else(|| ("has no price".to_owned(), "dollars per hour".to_owned()))
            });
            match kind {
                Ok(kind) => {
                    catalog.label_keys.extend(kind.labels.keys().cloned());
                    catalog.types.push(kind);
                }
                Err((what, expected)) => {
                    let message = format!("the instance type \"{}\" {what}", short(name));
                    let error = InputError { message, ..own.place.clone() }.expecting(expected);
                    let others = types.names().into_iter().filter(|other| !has_size && *other != name);
                    self.errors.push(error.suggesting(name, others));
                }
            }
        }
        (catalog, prices.assumptions())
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

/// Checks a type that the user has written, and gives it its zones. An error says what the type has
/// or lacks, and what was expected.
fn checked(
    own: &file::InstanceType,
    kind: Option<InstanceType>,
    catalog: &Catalog,
) -> Result<InstanceType, (String, String)> {
    let wrong = |what: &str, expected: &str| (what.to_owned(), expected.to_owned());
    if [&own.name].into_iter().chain(&own.arch).any(|it| it.is_empty() || validation::label_value(it).is_some()) {
        return Err(wrong("has an invalid name or architecture", LABEL));
    }
    let kind = kind.ok_or_else(|| wrong("has no size", "cpu and memory"))?;
    if let Some(name) =
        ["cpu", "memory", "pods"].iter().find(|name| kind.allocatable.get(**name).is_none_or(|it| it.is_zero()))
    {
        return Err(wrong(&format!("has no allocatable {name}"), "a size such as cpu 2, memory 8Gi"));
    }
    if let Some(zone) = own.zones.iter().find(|zone| !catalog.zones.contains(&Name::new(zone))) {
        let known: Vec<&str> = catalog.zones.iter().map(Name::as_str).collect();
        return Err(wrong(&format!("has the unknown zone \"{}\"", short(zone)), &known.join(", ")));
    }
    let zones = catalog.zones.iter().filter(|zone| own.zones.is_empty() || own.zones.contains(&zone.to_string()));
    Ok(InstanceType { zones: zones.cloned().collect(), ..kind })
}
