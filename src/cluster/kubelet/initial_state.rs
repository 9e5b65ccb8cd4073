//! API objects as kubelets leave them when their nodes are Ready and all their pods run. The
//! simulation uses them for a cluster that has been running before the run begins.

use clustersim_base::{KubernetesVersion, Name, Time};
use clustersim_objects::kinds::lease::NODE_LEASES;
use clustersim_objects::node::{NodeImage, NodeStatus};
use clustersim_objects::pod::PodIp;
use clustersim_objects::{Lease, LeaseSpec, Meta, Node, PodStatus, Stored};
use clustersim_protocol::wire::container::{ContainerInfo, Exit, NewContainer, PodIdentity, SandboxInfo};

use super::eviction::Pressure;
use super::gates::Gates;
use super::heartbeat::{lease_owner, set_conditions};
use super::images::Images;
use super::pod_worker::{Observed, PodWorker, State};
use super::{Config, NodeShape};

/// A registered Node that has been Ready since `at`. The API server adds the fields that it sets on
/// every new object.
pub fn ready_node(shape: &NodeShape, version: KubernetesVersion, at: Time) -> Node {
    let mut node = shape.node();
    node.status.rest.insert("nodeInfo", NodeStatus::info(version));
    set_conditions(&mut node.status.conditions, None, Pressure::default(), at);
    node
}

/// The images that a node's status lists, given all images on the node with their sizes in bytes.
pub fn listed_images(present: impl Iterator<Item = (Name, u64)>) -> Vec<NodeImage> {
    let mut images = Images::new();
    images.set_present(present.collect());
    images.listed()
}

/// The Lease of a registered node, last renewed at `renewed`.
pub fn node_lease(node: &Meta, config: &Config, renewed: Time) -> Lease {
    let meta = Meta { owner_references: vec![lease_owner(node)].into(), ..Meta::named(NODE_LEASES, &node.name) };
    let spec = LeaseSpec {
        holder_identity: node.name.clone(),
        lease_duration_seconds: config.node_lease_duration.as_secs(),
        renew_time: Some(renewed.truncate_to_micro()),
        ..LeaseSpec::default()
    };
    Lease { meta, spec }
}

/// A pod that has been running on its node before the run begins.
pub struct RunningPod {
    worker: PodWorker,
}

/// Creates the state of a pod that is bound to a node and runs there since `at`.
pub fn run(stored: Stored, at: Time) -> RunningPod {
    RunningPod { worker: PodWorker::new(stored, at) }
}

impl RunningPod {
    /// Identifies the pod for the behaviour model of its containers.
    pub fn identity(&self) -> PodIdentity {
        self.worker.identity()
    }

    /// What the containers were created from on a node of this shape. The container runtime's
    /// `place` takes these.
    pub fn containers(&self, shape: &NodeShape) -> Vec<NewContainer> {
        self.worker.indexes().map(|index| self.worker.new_container(index, shape)).collect()
    }

    /// The containers as the runtime lists them. Times that the pod's status lacks are `at`.
    pub fn listed(&self, at: Time) -> Vec<ContainerInfo> {
        let info = |index: u16| {
            let record = &self.worker.containers[usize::from(index)];
            let exit = Exit { code: 0, oom_killed: false, at: record.exit.map_or(at, |exit| exit.at) };
            ContainerInfo {
                container: self.worker.id(index),
                started_at: record.started_at.or(Some(at)),
                exit: self.worker.is_regular_init(index).then_some(exit),
            }
        };
        self.worker.indexes().map(info).collect()
    }

    /// The status that the kubelet reports once it has observed all containers as running and
    /// ready.
    pub fn status(mut self, ip: PodIp, at: Time) -> PodStatus {
        let containers = self.listed(at);
        let sandbox = SandboxInfo { pod: self.worker.uid().clone(), identity: self.worker.identity(), ip };
        self.worker.admitted = true;
        self.worker.adopt(Some(&sandbox), &containers.iter().collect::<Vec<_>>());
        for record in &mut self.worker.containers {
            record.observed = if record.state == State::Exited { Observed::Exited } else { Observed::Running };
            record.started = record.state == State::Running;
            record.ready = record.started;
        }
        if self.worker.gates != Gates::Absent {
            self.worker.gates = Gates::Set;
        }
        self.worker.status(at)
    }
}
