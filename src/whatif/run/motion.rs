//! Whether a cluster is steady. Silence alone does not show that: a pod may need minutes to start,
//! and pods stay on a lost node for five minutes.

use clustersim_base::{Map, Name, SortedSet};
use clustersim_objects::imported::UNHEALTHY;
use clustersim_objects::node::taints::UNREACHABLE;
use clustersim_objects::{
    ConditionStatus, Conditions, Key, Kind, Node, Object, Phase, Pod, Stored, Taint, TaintEffect, Uid,
};
use clustersim_simulator::engine::obstacle::claim_holder;
use clustersim_simulator::engine::run::observer::{Changes, Observer};

use crate::state;

/// Below this limit in bytes, a runtime with default settings creates no sandbox.
const LEAST_MEMORY: i64 = 6 << 20;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Motion {
    Still,
    /// Components retry something that has failed so far.
    Retrying,
    /// Something is under way.
    Moving,
}

/// The objects that may be in motion. An object that is found still stays out until it changes, or
/// until a node comes, goes or changes its state.
#[derive(Clone, Default)]
pub struct Restless {
    /// Whether `pods` and `workloads` have all that are not still.
    is_complete: bool,
    pods: SortedSet<Key>,
    workloads: SortedSet<Key>,
    nodes: Map<Key, NodeState>,
}

/// What the motion of a node's pods depends on: whether it is ready, and its taints.
type NodeState = (bool, Vec<Taint>);

fn state_of(node: &Node) -> NodeState {
    (node.is_ready(), node.spec.taints.to_vec())
}

impl Restless {
    pub fn note(&mut self, changes: &Changes, observer: &Observer) {
        self.workloads.extend(changes.workloads.iter().cloned());
        for Stored { key, .. } in &changes.objects {
            if key.kind() == Kind::Pod {
                self.pods.insert(key.clone());
            } else if key.kind() == Kind::Node {
                self.is_complete &= self.nodes.get(key) == state::node(observer, key.name()).map(state_of).as_ref();
            }
        }
    }

    /// The motion of the whole cluster, apart from the `ignored` pods. `lost` are nodes without
    /// power.
    pub fn motion(&mut self, observer: &Observer, lost: &SortedSet<Name>, ignored: &SortedSet<Uid>) -> Motion {
        if lost.iter().any(|name| state::node(observer, name).is_some_and(Node::is_ready)) {
            return Motion::Moving;
        }
        // One moving object decides, so the whole cluster is only read again when none is known.
        let known = self.motion_of_known(observer, ignored);
        if known == Motion::Moving || self.is_complete {
            return known;
        }
        self.pods = state::pods(observer).map(|(key, _)| key.clone()).collect();
        self.workloads = state::workloads(observer.objects()).map(|(key, _)| key.clone()).collect();
        let nodes = state::all(observer, Kind::Node);
        self.nodes = nodes.filter_map(|(key, it)| Some((key.clone(), state_of(it.as_node()?)))).collect();
        self.is_complete = true;
        self.motion_of_known(observer, ignored)
    }

    /// The motion of the listed objects. Those that are still leave the lists.
    fn motion_of_known(&mut self, observer: &Observer, ignored: &SortedSet<Uid>) -> Motion {
        self.workloads.retain(|key| {
            let tally = observer.tally(key);
            tally.available < tally.ready && state::get(observer, key).is_some_and(state::keeps_pods_running)
        });
        let mut motion = if self.workloads.is_empty() { Motion::Still } else { Motion::Moving };
        let mut still = Vec::new();
        for key in &self.pods {
            let pod = state::get(observer, key).and_then(Object::as_pod);
            let pod = pod.filter(|pod| !pod.status.phase.is_terminal() && !ignored.contains(&pod.meta.uid));
            match pod.map_or(Motion::Still, |pod| of_pod(observer, key, pod)) {
                Motion::Still => still.push(key.clone()),
                other => motion = motion.max(other),
            }
            if motion == Motion::Moving {
                break;
            }
        }
        still.iter().for_each(|key| _ = self.pods.remove(key));
        motion
    }
}

pub fn of_pod(observer: &Observer, key: &Key, pod: &Pod) -> Motion {
    let Some(node) = &pod.node else { return Motion::Retrying };
    // The garbage collector deletes the pods of a deleted Node.
    let Some(node) = state::node(observer, node) else { return Motion::Moving };
    if !node.is_ready() {
        let taint =
            Taint { key: UNREACHABLE.into(), value: Name::default(), effect: TaintEffect::NoExecute, time_added: None };
        let stays = tolerates_for_ever(pod, &taint);
        return if stays || pod.meta.is_deleting() { Motion::Still } else { Motion::Moving };
    }
    let is_of_job = || observer.workload_of_pod(key).is_some_and(|workload| workload.kind().is_finite());
    let is_evicting = |taint: &Taint| taint.effect == TaintEffect::NoExecute && !tolerates_for_ever(pod, taint);
    if pod.meta.is_deleting() || node.spec.taints.iter().any(is_evicting) {
        Motion::Moving
    } else if pod.is_ready() || pod.meta.annotation(UNHEALTHY).is_some() {
        Motion::Still
    } else if is_retried(observer, pod) || waits_for_lost_pod(observer, key, pod) {
        Motion::Retrying
    } else if is_of_job() && pod.status.phase == Phase::Running {
        Motion::Still
    } else {
        Motion::Moving
    }
}

fn tolerates_for_ever(pod: &Pod, taint: &Taint) -> bool {
    pod.spec.tolerations.iter().any(|it| it.tolerates(taint) && it.toleration_seconds.is_none())
}

/// Whether a pod that is not ready has failed to start, or waits for something outside of its node.
fn is_retried(observer: &Observer, pod: &Pod) -> bool {
    let is_gated = pod.status.conditions.get("ContainersReady").is_some_and(|it| it.status == ConditionStatus::True);
    pod.restarts() > 1
        || is_gated
        || pod.spec.git_repo_volume().is_some()
        || pod.spec.pod_memory_limit().is_some_and(|limit| limit.value() < LEAST_MEMORY)
        || pod.waiting_reasons().any(|reason| !matches!(reason, "" | "ContainerCreating" | "PodInitializing"))
        || (pod.status.phase == Phase::Pending && claim_holder(observer, pod).is_some())
}

/// Whether a new pod needs a claim of the pod that it replaces, whose end no kubelet can confirm.
fn waits_for_lost_pod(observer: &Observer, key: &Key, pod: &Pod) -> bool {
    let holds_claim = |other: &Pod| {
        other.meta.is_deleting()
            && other.node.as_ref().and_then(|name| state::node(observer, name)).is_some_and(|node| !node.is_ready())
            && other.claims().any(|used| pod.claims().any(|own| own.name == used.name))
    };
    pod.status.phase == Phase::Pending
        && pod.spec.uses_claims()
        && observer.workload_of_pod(key).is_some_and(|workload| observer.pods(workload).any(holds_claim))
}
