//! The parts of a cluster that no fact lists. The page and the analysis of a run read them.

use std::sync::Arc;

use clustersim_base::Name;
use clustersim_objects::gang::Checkpoints;
use clustersim_objects::{Key, Kind, Object, Stored};
use clustersim_protocol::wire::{Address, Member, Replica, Server};
use serde::{Deserialize, Serialize};

use super::FinalObject;
use super::statuses::Statuses;
use crate::engine::plan::Plan;
use crate::engine::plan::symptom::Symptom;
use crate::engine::run::observer::Observer;

/// Empty in records of earlier versions and of real runs.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Inventory {
    /// The processes of the control plane, each with the name of its machine.
    pub processes: Vec<(Address, Name)>,
    /// Nodes, pods, and the objects that act on them, as they were at the end. Empty if the cluster
    /// has more than [`Inventory::MOST_OBJECTS`].
    pub objects: Vec<FinalObject>,
    /// Sentences about workloads of the input that were not simulated.
    pub unsimulated: Vec<Name>,
    /// The workloads whose pods are admitted or placed by something that is not simulated.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub undecided: Vec<Key>,
    pub statuses: Statuses,
    /// What was broken in the dump from which the run began.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub symptoms: Vec<Symptom>,
    /// How the jobs of the trace save their work.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub checkpoints: Option<Checkpoints>,
}

impl Inventory {
    pub const MOST_OBJECTS: usize = 2_000;

    pub(crate) fn collect(plan: &Plan, observer: &Observer) -> Inventory {
        let components: [fn(u16) -> Address; 4] = [
            |number| Address::Etcd(Member(number)),
            |number| Address::Api(Server(number)),
            |number| Address::Manager(Replica(number)),
            |number| Address::Scheduler(Replica(number)),
        ];
        let place = |address| Some((address, plan.machines[plan.machine_of(address)?.0 as usize].name.clone()));
        let processes = components.into_iter().flat_map(|address| (1..=u16::MAX).map(address).map_while(place));
        let is_kept = |stored: &Stored| is_listed(stored.key.kind());
        let is_small = observer.truth().unordered().filter(|it| is_kept(it)).nth(Inventory::MOST_OBJECTS).is_none();
        let objects = if is_small { observer.truth().select(is_kept) } else { Vec::new() };
        let objects = objects.into_iter().map(without_heartbeats).collect();
        let statuses = observer.statuses.all.clone();
        let symptoms = plan.imported.iter().flat_map(|it| it.knowledge.symptoms.iter().chain(&it.dead_ends));
        let symptoms = symptoms.cloned().collect();
        Inventory {
            processes: processes.collect(),
            objects,
            unsimulated: plan.unknowns.unsimulated.clone(),
            undecided: plan.unknowns.undecided.clone(),
            statuses,
            symptoms,
            checkpoints: plan.trace.as_ref().and_then(|trace| trace.checkpoints),
        }
    }
}

/// Other kinds, such as Secrets, ConfigMaps and custom resources, may hold credentials.
fn is_listed(kind: Kind) -> bool {
    let others = [
        Kind::Pod,
        Kind::Node,
        Kind::Service,
        Kind::EndpointSlice,
        Kind::PodDisruptionBudget,
        Kind::HorizontalPodAutoscaler,
        Kind::ResourceQuota,
        Kind::PersistentVolumeClaim,
    ];
    kind.is_workload() || others.contains(&kind)
}

/// A stored Node has old times if its heartbeats have slept, and a record must not show whether
/// they have.
fn without_heartbeats(stored: &Stored) -> FinalObject {
    let mut object = Arc::clone(&stored.object);
    if stored.key.kind() == Kind::Node
        && let Object::Node(node) = Arc::make_mut(&mut object)
    {
        node.status.conditions.iter_mut().for_each(|condition| condition.last_heartbeat_time = None);
    }
    FinalObject(object)
}
