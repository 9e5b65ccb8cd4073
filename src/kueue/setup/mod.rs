//! The objects that configure Kueue, with numbers in the place of names.

pub mod checks;
pub mod configuration;
pub mod specs;

use clustersim_base::{Name, SortedMap};
use clustersim_objects::{Kind, Labels, Object, Quantity};
use clustersim_protocol::wire::queueing::Hold;
pub use configuration::Configuration;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use specs::{ClusterQueueSpec, CohortSpec, FlavorSpec, LocalQueueSpec, StopPolicy, TopologySpec};

use crate::quota::Member;

pub const GROUP: &str = "kueue.x-k8s.io";

/// A larger amount counts as this one, so that the sum over a cohort fits an `i64`.
const MOST_AMOUNT: i64 = 1 << 52;

/// The kinds of Kueue that the simulation reads.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum KueueKind {
    ClusterQueue,
    Cohort,
    LocalQueue,
    ResourceFlavor,
    Topology,
    WorkloadPriorityClass,
    /// Only a dump has these. They say how its jobs were admitted.
    Workload,
}

impl KueueKind {
    pub fn of(kind: Kind) -> Option<KueueKind> {
        if !kind.is_custom() || kind.group() != GROUP {
            return None;
        }
        Some(match kind.name() {
            "ClusterQueue" => KueueKind::ClusterQueue,
            "Cohort" => KueueKind::Cohort,
            "LocalQueue" => KueueKind::LocalQueue,
            "ResourceFlavor" => KueueKind::ResourceFlavor,
            "Topology" => KueueKind::Topology,
            "WorkloadPriorityClass" => KueueKind::WorkloadPriorityClass,
            "Workload" => KueueKind::Workload,
            _ => return None,
        })
    }
}

/// A position in [`Setup::flavors`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct FlavorId(pub usize);

/// A position in [`Setup::resources`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct ResourceId(pub usize);

#[derive(Clone, Debug, Default)]
pub struct Setup {
    pub configuration: Configuration,
    /// The resources that have a quota anywhere.
    pub resources: Vec<Name>,
    /// The flavors that have a quota anywhere, whether they exist or not.
    pub flavors: Vec<Flavor>,
    pub queues: Vec<ClusterQueue>,
    pub(crate) cohorts: SortedMap<Name, CohortSpec>,
    /// By namespace and name.
    pub local_queues: SortedMap<(Name, Name), LocalQueueSpec>,
    pub(crate) workload_priorities: SortedMap<Name, i64>,
    pub(crate) pod_priorities: SortedMap<Name, i64>,
    /// The value of the PriorityClass with `globalDefault`.
    pub(crate) default_priority: i64,
    namespaces: SortedMap<Name, Labels>,
}

#[derive(Clone, Debug)]
pub struct Flavor {
    pub name: Name,
    pub spec: FlavorSpec,
    /// The node labels of its Topology, from the widest level down. Empty without one.
    pub levels: Vec<Name>,
    /// Why it makes its queues inactive.
    lack: Option<Hold>,
}

#[derive(Clone, Debug)]
pub struct ClusterQueue {
    pub name: Name,
    pub spec: ClusterQueueSpec,
    pub(crate) groups: Vec<ResourceGroup>,
    /// Why it admits nothing.
    pub(crate) inactive: Option<Hold>,
    /// Whether all its flavors have a topology. Its jobs then need no annotation to use that.
    pub(crate) has_only_topologies: bool,
}

/// Resources that share a flavor within a pod set.
#[derive(Clone, Debug)]
pub(crate) struct ResourceGroup {
    pub resources: Vec<ResourceId>,
    pub flavors: Vec<FlavorId>,
}

/// `None` if a field has the wrong type. The reader of manifests refuses such an object.
fn spec_of<T: DeserializeOwned + Default>(object: &Object) -> Option<T> {
    Option::<T>::deserialize(object.field("spec")).ok().map(Option::unwrap_or_default)
}

/// An amount in Kueue's unit: thousandths for the CPU, and else whole units.
pub(crate) fn amount(resource: &str, quantity: Quantity) -> i64 {
    let amount = if resource == "cpu" { quantity.milli_value() } else { quantity.value() };
    amount.clamp(0, MOST_AMOUNT)
}

pub(crate) fn times(amount: i64, count: u32) -> i64 {
    amount.saturating_mul(count.into()).min(MOST_AMOUNT)
}

/// The inverse of [`amount`].
pub(crate) fn quantity(resource: &str, amount: i64) -> Quantity {
    match resource {
        "cpu" => Quantity::from_milli(amount),
        "memory" | "ephemeral-storage" => Quantity::from_bytes(amount),
        _ => Quantity::from_units(amount),
    }
}

impl Setup {
    /// Whether [`Setup::read`] reads the objects of this kind.
    pub fn reads(kind: Kind) -> bool {
        let is_kueues = KueueKind::of(kind).is_some_and(|kind| kind != KueueKind::Workload);
        is_kueues || matches!(kind, Kind::Namespace | Kind::PriorityClass)
    }

    /// If several objects have the same name, this reads only the last one.
    pub fn read(configuration: Configuration, objects: &mut dyn Iterator<Item = &Object>) -> Setup {
        let mut setup = Setup { configuration, ..Setup::default() };
        let mut queues: SortedMap<Name, ClusterQueueSpec> = SortedMap::new();
        let mut flavors: SortedMap<Name, FlavorSpec> = SortedMap::new();
        let mut topologies: SortedMap<Name, TopologySpec> = SortedMap::new();
        for object in objects {
            let meta = object.meta();
            let name = meta.name.clone();
            match KueueKind::of(object.kind()) {
                Some(KueueKind::ClusterQueue) => queues.extend(spec_of(object).map(|spec| (name, spec))),
                Some(KueueKind::Cohort) => setup.cohorts.extend(spec_of(object).map(|spec| (name, spec))),
                Some(KueueKind::ResourceFlavor) => flavors.extend(spec_of(object).map(|spec| (name, spec))),
                Some(KueueKind::Topology) => topologies.extend(spec_of(object).map(|spec| (name, spec))),
                Some(KueueKind::LocalQueue) => {
                    setup.local_queues.extend(spec_of(object).map(|spec| ((meta.namespace.clone(), name), spec)));
                }
                Some(KueueKind::WorkloadPriorityClass) => {
                    setup.workload_priorities.insert(name, object.field("value").as_i64().unwrap_or(0));
                }
                Some(KueueKind::Workload) => {}
                None => setup.read_built_in(object),
            }
        }
        setup.add_implied_cohorts(&queues);
        setup.number_quotas(&queues, &flavors, &topologies);
        setup.queues = queues.into_iter().map(|(name, spec)| setup.cluster_queue(name, spec)).collect();
        setup
    }

    fn read_built_in(&mut self, object: &Object) {
        let name = object.meta().name.clone();
        if let Some(class) = object.as_priority_class() {
            self.pod_priorities.insert(name, class.value);
            if class.global_default {
                self.default_priority = class.value;
            }
        } else if object.kind() == Kind::Namespace {
            self.namespaces.insert(name, Labels::clone(&object.meta().labels));
        }
    }

    /// A cohort needs no object.
    fn add_implied_cohorts(&mut self, queues: &SortedMap<Name, ClusterQueueSpec>) {
        let parents = self.cohorts.values().map(|cohort| &cohort.parent_name);
        let named = Vec::from_iter(queues.values().map(|queue| &queue.cohort_name).chain(parents).cloned());
        for name in named.into_iter().filter(|name| !name.is_empty()) {
            self.cohorts.entry(name).or_default();
        }
    }

    fn number_quotas(
        &mut self,
        queues: &SortedMap<Name, ClusterQueueSpec>,
        flavors: &SortedMap<Name, FlavorSpec>,
        topologies: &SortedMap<Name, TopologySpec>,
    ) {
        let of_cohorts = self.cohorts.values().flat_map(|cohort| &cohort.resource_groups);
        for group in queues.values().flat_map(|queue| &queue.resource_groups).chain(of_cohorts) {
            for resource in &group.covered_resources {
                if !self.resources.contains(resource) {
                    self.resources.push(resource.clone());
                }
            }
            for quotas in &group.flavors {
                if self.flavors.iter().all(|flavor| flavor.name != quotas.name) {
                    self.flavors.push(Flavor::new(&quotas.name, flavors.get(&quotas.name), topologies));
                }
            }
        }
    }

    fn cluster_queue(&self, name: Name, spec: ClusterQueueSpec) -> ClusterQueue {
        let mut groups = Vec::new();
        for group in &spec.resource_groups {
            groups.push(ResourceGroup {
                resources: group.covered_resources.iter().filter_map(|name| self.resource_id(name)).collect(),
                flavors: group.flavors.iter().filter_map(|quotas| self.flavor_id(&quotas.name)).collect(),
            });
        }
        let flavors = || groups.iter().flat_map(|group| &group.flavors).map(|flavor| &self.flavors[flavor.0]);
        let inactive = if spec.stop_policy != StopPolicy::None {
            Some(Hold::Stopped)
        } else if self.has_cycle_above(&spec.cohort_name) {
            Some(Hold::CohortCycle)
        } else {
            flavors().find_map(|flavor| flavor.lack.clone())
        };
        let has_only_topologies = flavors().all(|flavor| !flavor.levels.is_empty());
        ClusterQueue { name, spec, groups, inactive, has_only_topologies }
    }

    pub(crate) fn has_cycle_above(&self, cohort: &Name) -> bool {
        let parent = |cohort: &&CohortSpec| self.cohorts.get(&cohort.parent_name);
        std::iter::successors(self.cohorts.get(cohort), parent).nth(self.cohorts.len()).is_some()
    }

    pub(crate) fn resource_id(&self, name: &str) -> Option<ResourceId> {
        self.resources.iter().position(|known| known == name).map(ResourceId)
    }

    pub(crate) fn flavor_id(&self, name: &str) -> Option<FlavorId> {
        self.flavors.iter().position(|known| known.name == name).map(FlavorId)
    }

    pub fn flavor(&self, name: &str) -> Option<&Flavor> {
        self.flavor_id(name).map(|id| &self.flavors[id.0])
    }

    pub(crate) fn queue_id(&self, name: &str) -> Option<Member> {
        self.queues.iter().position(|known| known.name == name).map(Member)
    }

    pub fn local_queue(&self, namespace: &Name, name: &Name) -> Option<&LocalQueueSpec> {
        self.local_queues.get(&(namespace.clone(), name.clone()))
    }

    /// The labels of a namespace, with the one that the API server adds.
    pub(crate) fn namespace_labels(&self, namespace: &Name) -> Labels {
        let mut labels = self.namespaces.get(namespace).cloned().unwrap_or_default();
        labels.insert("kubernetes.io/metadata.name".into(), namespace.clone());
        labels
    }

    pub fn has_topologies(&self) -> bool {
        self.flavors.iter().any(|flavor| !flavor.levels.is_empty())
    }

    /// The sum of the nominal quotas of all queues and cohorts.
    pub fn nominal_quota(&self, flavor: &str, resource: &str) -> Quantity {
        let of_queues = self.queues.iter().flat_map(|queue| &queue.spec.resource_groups);
        let groups = of_queues.chain(self.cohorts.values().flat_map(|cohort| &cohort.resource_groups));
        let mut sum = Quantity::ZERO;
        for quotas in groups.flat_map(|group| &group.flavors).filter(|quotas| quotas.name == flavor) {
            for quota in quotas.resources.iter().filter(|quota| quota.name == resource) {
                sum = sum.saturating_add(quota.nominal_quota);
            }
        }
        sum
    }
}

impl Flavor {
    fn new(name: &Name, spec: Option<&FlavorSpec>, topologies: &SortedMap<Name, TopologySpec>) -> Flavor {
        let mut flavor = Flavor { name: name.clone(), spec: FlavorSpec::default(), levels: Vec::new(), lack: None };
        let Some(spec) = spec else { return Flavor { lack: Some(Hold::NoFlavor(name.clone())), ..flavor } };
        flavor.spec = spec.clone();
        if let Some(topology) = topologies.get(&spec.topology_name) {
            flavor.levels = topology.levels.iter().map(|level| level.node_label.clone()).collect();
        } else if !spec.topology_name.is_empty() {
            flavor.lack = Some(Hold::NoTopology(spec.topology_name.clone()));
        }
        flavor
    }
}
