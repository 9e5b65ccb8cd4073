//! What a job asks for, and what it gets.

use clustersim_base::{Name, SortedMap};
use clustersim_objects::scheduling::NodeSelectorTerm;
use clustersim_objects::{Labels, PodSpec, Shared, Taint, TaintEffect, Toleration};
use clustersim_protocol::wire::queueing::Hold;
use serde::{Deserialize, Serialize};

use crate::quota::Member;
use crate::setup::specs::StopPolicy;
use crate::setup::{ClusterQueue, Flavor, FlavorId, ResourceId, Setup, amount, times};

/// All that Kueue knows of a job, apart from its name and its age.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Demand {
    pub namespace: Name,
    /// The name of a LocalQueue.
    pub queue: Name,
    /// The name of a WorkloadPriorityClass. Without one, the priority is that of the pods.
    pub priority_class: Option<Name>,
    pub pod_sets: Vec<PodSet>,
}

/// Equal pods of a job.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct PodSet {
    pub count: u32,
    pub spec: Shared<PodSpec>,
    pub topology: Option<TopologyRequest>,
}

/// How close the pods of a set must be. The names are node labels.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum TopologyRequest {
    Required(Name),
    Preferred(Name),
    Unconstrained,
}

/// The quota and the nodes of an admitted job.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Admission {
    pub cluster_queue: Name,
    /// In the order of [`Demand::pod_sets`].
    pub pod_sets: Vec<SetAdmission>,
}

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct SetAdmission {
    /// The flavor of each resource.
    pub flavors: SortedMap<Name, Name>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub placement: Option<Placement>,
}

/// The domains of a topology in which the pods of a set run.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Placement {
    pub flavor: Name,
    /// The node labels that tell the domains apart.
    pub levels: Vec<Name>,
    /// The values of these labels, and the number of pods.
    pub domains: Vec<(Vec<Name>, u32)>,
}

impl Admission {
    /// The names of its flavors, each once.
    pub fn flavors(&self) -> Vec<Name> {
        let mut all = Vec::new();
        for flavor in self.pod_sets.iter().flat_map(|set| set.flavors.values()) {
            if !all.contains(flavor) {
                all.push(flavor.clone());
            }
        }
        all
    }
}

impl Placement {
    /// The node selector of each domain, with its number of pods.
    pub fn selectors(&self) -> impl Iterator<Item = (Labels, u32)> {
        let selector = |values: &[Name]| self.levels.iter().cloned().zip(values.iter().cloned()).collect();
        self.domains.iter().map(move |(values, pods)| (selector(values), *pods))
    }
}

/// A position in the list of classes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) struct ClassId(pub usize);

/// A demand in the terms of a setup. All jobs with an equal demand share it.
#[derive(Clone)]
pub(crate) struct Class {
    pub demand: Demand,
    pub cluster_queue: Name,
    pub priority: i64,
    pub queue: Option<Member>,
    /// Why the job does not enter its ClusterQueue.
    pub outside: Option<Hold>,
    /// Why the job can't be admitted when it is the head of its queue.
    pub unfit: Option<Hold>,
    pub requests: Vec<GroupRequest>,
    /// The topology request of each pod set, also if its queue implies it.
    pub topologies: Vec<Option<TopologyRequest>>,
}

/// The requests of one pod set for the resources of one resource group.
#[derive(Clone)]
pub(crate) struct GroupRequest {
    pub set: usize,
    pub amounts: Vec<(ResourceId, i64)>,
    /// The flavors of the group, each with the reason if the pod set can't use it.
    pub flavors: Vec<(FlavorId, Option<Hold>)>,
}

impl PodSet {
    /// The requests of one pod, with `pods` as a further resource.
    pub(crate) fn requests_of_one(&self) -> Vec<(Name, i64)> {
        let requests = self.spec.borrow_requests();
        let amounts = requests.iter().map(|(name, quantity)| (name.clone(), amount(name, *quantity)));
        amounts.chain([("pods".into(), 1)]).collect()
    }
}

impl Class {
    pub fn new(demand: Demand, setup: &Setup) -> Class {
        let local_queue = setup.local_queue(&demand.namespace, &demand.queue);
        let cluster_queue = local_queue.map(|local| local.cluster_queue.clone()).unwrap_or_default();
        let priority = priority_of(&demand, setup);
        let mut class = Class {
            queue: setup.queue_id(&cluster_queue),
            cluster_queue,
            priority: *priority.as_ref().unwrap_or(&0),
            outside: None,
            unfit: None,
            requests: Vec::new(),
            topologies: vec![None; demand.pod_sets.len()],
            demand,
        };
        let Some((local_queue, queue)) = local_queue.zip(class.queue) else {
            let lack = if local_queue.is_none() { Hold::NoLocalQueue } else { Hold::NoClusterQueue };
            return Class { outside: Some(lack), ..class };
        };
        let queue = &setup.queues[queue.0];
        let selector = queue.spec.namespace_selector.as_ref();
        class.outside = priority.err().or(queue.inactive.clone());
        if local_queue.stop_policy != StopPolicy::None {
            class.outside = Some(Hold::Stopped);
        } else if !selector.is_some_and(|selector| selector.matches(&setup.namespace_labels(&class.demand.namespace))) {
            class.outside.get_or_insert(Hold::Namespace);
        }
        for set in 0..class.demand.pod_sets.len() {
            class.add_requests(set, queue, setup);
        }
        class
    }

    fn add_requests(&mut self, set: usize, queue: &ClusterQueue, setup: &Setup) {
        let pods = &self.demand.pod_sets[set];
        let implied = queue.has_only_topologies.then_some(TopologyRequest::Unconstrained);
        self.topologies[set] = pods.topology.clone().or(implied).filter(|_| pods.count > 0);
        let mut by_group = vec![Vec::new(); queue.groups.len()];
        for (name, of_one) in pods.requests_of_one() {
            if setup.configuration.excluded_prefixes.iter().any(|prefix| name.starts_with(prefix.as_str())) {
                continue;
            }
            let resource = setup.resource_id(&name);
            let group = queue.groups.iter().position(|group| resource.is_some_and(|it| group.resources.contains(&it)));
            if let Some((group, resource)) = group.zip(resource) {
                by_group[group].push((resource, times(of_one, pods.count)));
            } else if times(of_one, pods.count) > 0 && name != "pods" {
                self.unfit.get_or_insert(Hold::Uncovered(name));
            }
        }
        for (amounts, group) in by_group.into_iter().zip(&queue.groups).filter(|(amounts, _)| !amounts.is_empty()) {
            let with_mismatch = |id: &FlavorId| (*id, mismatch(pods, &setup.flavors[id.0], queue));
            self.requests.push(GroupRequest {
                set,
                amounts,
                flavors: group.flavors.iter().map(with_mismatch).collect(),
            });
        }
    }
}

fn priority_of(demand: &Demand, setup: &Setup) -> Result<i64, Hold> {
    let missing = |name: &Name| Hold::NoPriorityClass(name.clone());
    if let Some(name) = &demand.priority_class {
        return setup.workload_priorities.get(name).copied().ok_or_else(|| missing(name));
    }
    let mut specs = demand.pod_sets.iter().map(|set| &set.spec);
    let Some(spec) = specs.find(|spec| !spec.priority_class_name.is_empty()) else { return Ok(setup.default_priority) };
    let name = &spec.priority_class_name;
    setup.pod_priorities.get(name).copied().or(spec.priority).ok_or_else(|| missing(name))
}

/// Why a pod set can't use a flavor (`checkFlavorForPodSets`).
fn mismatch(pods: &PodSet, flavor: &Flavor, queue: &ClusterQueue) -> Option<Hold> {
    let suits_topology = match &pods.topology {
        None => queue.has_only_topologies || flavor.levels.is_empty(),
        Some(TopologyRequest::Unconstrained) => !flavor.levels.is_empty(),
        Some(TopologyRequest::Required(level) | TopologyRequest::Preferred(level)) => flavor.levels.contains(level),
    };
    let name = flavor.name.clone();
    if !suits_topology {
        Some(Hold::OtherTopology { flavor: name })
    } else if !tolerates_all(&pods.spec, &flavor.spec.tolerations, &flavor.spec.node_taints) {
        Some(Hold::Taint { flavor: name })
    } else if !selects(&pods.spec, &flavor.spec.node_labels) {
        Some(Hold::Affinity { flavor: name })
    } else {
        None
    }
}

/// Whether a pod with these further tolerations may be placed despite the taints.
pub(crate) fn tolerates_all(spec: &PodSpec, further: &[Toleration], taints: &[Taint]) -> bool {
    let mut repelling = taints.iter().filter(|taint| taint.effect != TaintEffect::PreferNoSchedule);
    repelling.all(|taint| spec.tolerates(taint) || further.iter().any(|toleration| toleration.tolerates(taint)))
}

/// Whether a pod's selectors accept these labels. Other keys don't count (`flavorSelector`).
fn selects(spec: &PodSpec, labels: &Labels) -> bool {
    let agrees = |(key, value): (&Name, &Name)| labels.get(key).is_none_or(|own| own == value);
    let accepts = |term: &NodeSelectorTerm| {
        term.match_expressions.iter().all(|it| !labels.contains_key(&it.key) || it.matches(labels))
    };
    let affinity = spec.affinity.as_ref().and_then(|affinity| affinity.node_affinity.as_ref()?.required.as_ref());
    let terms = affinity.map_or(&[][..], |selector| &selector.node_selector_terms);
    spec.node_selector.iter().all(agrees) && (terms.is_empty() || terms.iter().any(accepts))
}
