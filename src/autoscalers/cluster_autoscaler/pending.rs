//! Finds the pods that need a new node (upstream `core/podlistprocessor`).
//!
//! These are the unschedulable pods that are not expendable, and the pods of nodes that are being
//! drained, unless they fit on an existing or ordered node. A scale-up waits until the oldest of
//! them is 2 s old, or 30 s for pods with GPUs.

use std::cmp::Reverse;

use clustersim_base::{Cause, Duration, Map, Name, Order, Time, go_duration};
use clustersim_objects::{Key, Pod};
use clustersim_protocol::wire::scaling::NoNode;
use clustersim_scheduler::PodInfo;

use super::ClusterAutoscaler;
use super::blockers::must_move;
use super::members::MachinePhase;
use super::unneeded::CachedEligibility;
use crate::Context;
use crate::catalog::GPU;

const SCALE_UP_DELAY: &str = "cluster-autoscaler.kubernetes.io/pod-scale-up-delay";

/// More pods are likely to follow until the oldest one has this age (upstream
/// `unschedulablePodTimeBuffer` and `unschedulablePodWithGpuTimeBuffer`).
const BURST: Duration = Duration::from_secs(2);
const GPU_BURST: Duration = Duration::from_secs(30);

/// Records why a pod gets no node from any group.
pub fn refuse(pod: &Key, why: NoNode, cx: &mut Context<'_>) {
    if let Some(cause) = cx.pending.get(pod) {
        cx.out.because(*cause);
        cx.no_node(pod, vec![(None, why)]);
    }
}

fn created(pod: &PodInfo) -> Time {
    pod.pod().meta.creation_timestamp.unwrap_or(Time::ZERO)
}

/// Until when a scale-up for these pods waits for more of them, and the age that the oldest pod
/// must reach.
pub fn end_of_burst(classes: &[Vec<PodInfo>]) -> Option<(Time, Duration)> {
    let pods = classes.iter().flatten();
    let with_gpu = pods.clone().filter(|pod| pod.shape.requests.scalar(GPU) > 0).map(created).min();
    let (oldest, age) = with_gpu.map(|at| (at, GPU_BURST)).or_else(|| Some((pods.map(created).min()?, BURST)))?;
    Some((oldest + age, age))
}

impl ClusterAutoscaler {
    pub(super) fn is_expendable(&self, pod: &Pod) -> bool {
        pod.spec.priority.unwrap_or(0) < self.config.expendable_pods_priority_cutoff
    }

    /// The change that left a pod without a node.
    pub(super) fn cause_of(&self, pod: &PodInfo, cx: &Context<'_>) -> Cause {
        let drained = || Some(self.members.get(pod.pod().node.as_ref()?)?.cause);
        cx.pending.get(&pod.key).copied().or_else(drained).unwrap_or(Cause::NONE)
    }

    /// Changes the trial to the cluster that the autoscaler expects. Returns the pods that have no
    /// room in it, in classes of pods that are equal for the scheduler.
    pub(super) fn pods_without_room(&mut self, cx: &mut Context<'_>) -> Vec<Vec<PodInfo>> {
        self.expendable.iter().for_each(|pod| cx.fit.remove_pod(pod));
        let mut pods = self.take_pods_of_going_nodes(cx);
        pods.extend(self.unschedulable_pods(cx));
        if pods.is_empty() {
            return Vec::new();
        }
        for (name, member) in &self.members {
            if let MachinePhase::Awaited { expected, .. } = &member.phase {
                cx.fit.set_node(name, expected);
                cx.fit.add_daemons(name, cx.cache);
            }
        }
        // A new pod must not take the room that was ordered for another one.
        let mut pods: Vec<_> = pods.into_iter().map(|pod| (self.arrivals.hint(&pod.key).is_none(), pod)).collect();
        pods.order_by_key(|(is_new, pod)| (Reverse(pod.shape.priority), *is_new));
        let (mut positions, mut classes) = (Map::default(), Vec::<Vec<PodInfo>>::new());
        for (_, info) in &pods {
            let pod = info.pod();
            let class = (&pod.meta.namespace, &pod.meta.labels, &pod.spec, info.shape.uses_claims.then_some(&info.key));
            if !positions.contains_key(&class)
                && let Some(node) = self.arrivals.place(info, cx.fit)
            {
                self.expect_on(&info.key, &node, cx);
                continue;
            }
            let at = *positions.entry(class).or_insert(classes.len());
            classes.resize_with(positions.len(), Vec::new);
            let own = pod.meta.annotation(SCALE_UP_DELAY).and_then(|text| go_duration::parse(text, &[]).ok());
            let age = own.unwrap_or(Duration::ZERO).max(self.config.new_pod_scale_up_delay);
            if cx.now < created(info) + age {
                self.schedule.look_at(created(info) + age);
                refuse(&info.key, NoNode::TooNew { age }, cx);
            } else {
                classes[at].push(info.clone());
            }
        }
        classes.retain(|class| !class.is_empty());
        classes
    }

    /// Takes the nodes that are being removed out of the trial. Returns the pods that the
    /// autoscaler will evict and controllers will replace.
    fn take_pods_of_going_nodes(&self, cx: &mut Context<'_>) -> Vec<PodInfo> {
        let mut pods = Vec::new();
        for (name, member) in self.members.iter().filter(|(_, member)| member.is_going()) {
            if let (MachinePhase::Removing { .. }, Some(node)) = (&member.phase, cx.fit.node(name)) {
                let returns = |pod: &Pod| must_move(pod) && pod.meta.controller().is_some();
                pods.extend(node.pods.iter().filter(|pod| cx.cache.pod(&pod.key).is_some_and(returns)).cloned());
            }
            cx.fit.remove_node(name);
        }
        // The Node of a machine that is gone may still look Ready.
        self.gone.iter().for_each(|name| cx.fit.remove_node(name));
        pods
    }

    /// The Pending pods that are not expendable and don't wait for a preemption.
    fn unschedulable_pods(&mut self, cx: &mut Context<'_>) -> Vec<PodInfo> {
        let (cache, mut pods) = (cx.cache, Vec::new());
        for stored in cx.pending.keys().filter_map(|key| cache.get(key)) {
            let pod = cx.fit.pod_info(&stored.object);
            let nominated = &pod.pod().status.nominated_node_name;
            if self.is_expendable(pod.pod()) {
                refuse(&pod.key, NoNode::Expendable { cutoff: self.config.expendable_pods_priority_cutoff }, cx);
            } else if cx.fit.node(nominated).is_some() {
                cx.fit.place(&pod, nominated);
                self.expect_on(&pod.key, nominated, cx);
            } else {
                pods.push(pod);
            }
        }
        pods
    }

    /// Records that a pod needs no further node.
    pub(super) fn expect_on(&mut self, pod: &Key, node: &Name, cx: &mut Context<'_>) {
        match self.members.get_mut(node) {
            Some(member) if member.is_awaited() => {
                if cx.pending.contains_key(pod) {
                    cx.out.because(member.cause);
                    cx.awaits(pod, node);
                }
            }
            member => {
                member.into_iter().for_each(|member| member.usage = CachedEligibility::WithGuests);
                refuse(pod, NoNode::HasRoom(node.clone()), cx);
            }
        }
    }
}
