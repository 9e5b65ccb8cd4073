//! Finds what was unhealthy in a dump, and checks that its parts agree with each other.
//!
//! A Node that is not Ready stays down, and the tolerations of its pods count from the `timeAdded`
//! of the taint. A terminating pod ends with its grace period, or never if its node is down. A
//! static pod also starts on a node that replaces its own. A ready pod keeps its IP if that is a
//! unique IPv4 address.

use std::cell::LazyCell;
use std::sync::Arc;

use clustersim_base::{Cause, Name, Revision, Set};
use clustersim_controllers::disruption;
use clustersim_objects::imported::{FEWER, MORE, REAL_DISRUPTIONS, UNHEALTHY};
use clustersim_objects::pod::SchedulingGate;
use clustersim_objects::{Conditions, ContainerState, Key, Kind, Object, Phase, Pod, PodsByLabel, Stored};
use clustersim_protocol::client::Cache;
use clustersim_simulator::engine::plan::imported::{ObjectName, Unhealthy};

use super::dump::Dump;
use super::state::ImportState;

/// The scheduling gate of a pod that waits for devices.
const DEVICES_GATE: &str = "clustersim.io/devices";

fn shown(key: &Key) -> String {
    format!("{}/{}", key.namespace(), key.name())
}

/// Leaves out the pods whose node is not in the dump, as the pod garbage collector would.
pub fn remove_homeless_pods(state: &mut ImportState, dump: &Dump) {
    let nodes: Set<Name> = state.nodes().map(|node| node.meta.name.clone()).collect();
    state.objects.retain(|key, object| {
        let node = object.as_pod().and_then(|pod| pod.node.as_ref()).filter(|node| !nodes.contains(*node));
        let Some(node) = node else { return true };
        let item = dump.items.get(&("Pod".into(), key.namespace().into(), key.name().into()));
        let place = item.map_or_else(String::new, |item| format!(" ({}:{})", item.shown_file, item.line));
        state
            .notes
            .add("pods on nodes that are not in the dump are left out", format!("{} on {node}{place}", shown(key)));
        false
    });
}

/// Lists the unhealthy nodes and pods, and marks the pods that their kubelets must leave alone.
pub fn mark(state: &mut ImportState) {
    let mut found = Vec::new();
    let down: Set<Name> = state.nodes().filter(|node| !node.is_ready()).map(|node| node.meta.name.clone()).collect();
    for (key, object) in &mut state.objects {
        let mut add =
            |reason: &str| found.push(Unhealthy { object: ObjectName::from_key(key), reason: reason.to_owned() });
        if let Some(node) = object.as_node() {
            let conditions = &node.status.conditions;
            let pressure = conditions
                .iter()
                .map(|condition| &*condition.kind)
                .find(|kind| kind.ends_with("Pressure") && conditions.is_true(kind));
            (!node.is_ready()).then_some("NotReady").or(pressure).into_iter().for_each(&mut add);
        }
        let Object::Pod(pod) = object else { continue };
        let mut annotate = Vec::new();
        if pod.is_mirror() {
            // The hash becomes the UID of the static pod, so it must be unique.
            annotate.push((Pod::MIRROR, format!("static-{}", pod.meta.uid)));
        } else if pod.is_active() && pod.meta.controller().is_none() {
            state.notes.add("pods without a controller are lost permanently with their node", shown(key));
        }
        if pod.is_active() && !["", "default-scheduler"].contains(&&*pod.spec.scheduler_name) {
            state
                .notes
                .add("these schedulers are not modelled, so their new pods stay Pending", &pod.spec.scheduler_name);
        }
        // The simulated scheduler ignores claims of devices, and might preempt pods for this one.
        if pod.is_active() && pod.node.is_none() && pod.spec.rest.get("resourceClaims").is_some() {
            pod.spec.update(|spec| spec.scheduling_gates.push(SchedulingGate { name: Name::new(DEVICES_GATE) }));
            state.notes.add("Pending pods that claim devices stay Pending", shown(key));
        }
        let is_lost = pod.is_active() && pod.node.as_ref().is_some_and(|node| down.contains(node));
        if let Some(reason) = trouble(pod).or(is_lost.then_some("NodeNotReady")) {
            add(reason);
            if pod.node.is_some() && pod.is_active() {
                annotate.push((UNHEALTHY, reason.to_owned()));
            }
        }
        for (name, value) in annotate {
            pod.meta.annotations.update(|all| drop(all.insert(name.into(), value.into())));
        }
    }
    state.knowledge.unhealthy = found;
}

/// Why a pod that should serve doesn't.
fn trouble(pod: &Pod) -> Option<&str> {
    let status = &pod.status;
    let waiting =
        status.init_container_statuses.iter().chain(&status.container_statuses).find_map(|container| match &container
            .state
        {
            ContainerState::Waiting { reason, .. } => Some(&**reason).filter(|reason| !reason.is_empty()),
            ContainerState::Running { .. } | ContainerState::Terminated { .. } => None,
        });
    match status.phase {
        Phase::Succeeded | Phase::Failed => None,
        _ if pod.meta.is_deleting() => Some("Terminating"),
        Phase::Pending => waiting.or(Some("Pending")),
        Phase::Running => (!pod.is_ready()).then(|| waiting.unwrap_or("NotReady")),
    }
}

/// Warns of workloads that lack pods, and computes the status of each budget.
pub fn cross_check(state: &mut ImportState, is_live: bool) {
    let mut cache = Cache::default();
    for object in state.objects.values().filter(|object| object.pod_spec().is_some()) {
        cache.put(Stored::new(Revision::ZERO, Cause::NONE, Arc::new(object.clone())));
    }
    let pods = LazyCell::new(|| PodsByLabel::new(cache.list(Kind::Pod).filter_map(|(_, it)| it.object.as_pod())));
    for (key, object) in &mut state.objects {
        if let Object::PodDisruptionBudget(budget) = object {
            let mut computed = disruption::finished(budget, &pods, &cache, state.now);
            let (real, own) = (budget.status.disruptions_allowed, computed.status.disruptions_allowed);
            if real != own {
                state.notes.add(
                    "PodDisruptionBudgets allow another number of disruptions than in the dump",
                    format!("{} ({own}, not {real})", shown(key)),
                );
            }
            // A budget without a status has not been seen by any controller.
            let is_witness = budget.status.observed_generation > 0 || !budget.status.conditions.is_empty();
            if real != own && is_witness {
                let word = if real < own { FEWER } else { MORE };
                computed.meta.annotations.update(|all| drop(all.insert(REAL_DISRUPTIONS.into(), word.into())));
            }
            *budget = computed;
        } else if key.kind().is_workload() && !key.kind().is_finite() {
            let count = |kind: Kind| cache.controlled_by(&object.meta().uid, kind).count() as u64;
            let (there, wanted) = (count(Kind::Pod), object.pods());
            if there < wanted && count(Kind::ReplicaSet) == 0 {
                let subject = format!("{} ({there} of {wanted})", ObjectName::from_key(key));
                state.notes.add("workloads lack pods in the dump, and the simulation may create them", subject);
            }
        }
    }
    let is_of_system = |pod: &Pod| ["kube-", "openshift-"].iter().any(|start| pod.meta.namespace.starts_with(start));
    let namespaces: Set<&Name> = state.pods().map(|pod| &pod.meta.namespace).collect();
    if !is_live
        && namespaces.len() == 1
        && let Some(only) = state.objects.values().filter_map(Object::as_pod).find(|pod| !is_of_system(pod))
    {
        state.notes.add(
            "all pods are in one namespace; without -A, the nodes look emptier than they are",
            &only.meta.namespace,
        );
    }
}
