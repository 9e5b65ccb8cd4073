//! Derives the `behaviours` of a scenario from a dump: start-up times, running times of CronJobs,
//! usage, and leader elections.

use clustersim_base::{Name, SortedMap, SortedSet};
use clustersim_objects::{Key, Kind, Object, Pod, Quantity};
use clustersim_protocol::wire::container::PodIdentity;
use clustersim_scenario::units::format_duration;
use serde_json::{Map, Value, json};

use super::state::ImportState;
use super::tables::MeasuredUsage;
use crate::leases::HeldLease;
use crate::start_up::StartUp;

pub fn all(state: &mut ImportState, usage: &[MeasuredUsage], leases: &[&HeldLease]) -> Map<String, Value> {
    let by_pod = usage_by_pod(state, usage);
    let mut workloads: SortedMap<Key, Vec<&Pod>> = SortedMap::new();
    for pod in state.objects.values().filter_map(Object::as_pod).filter(|pod| !pod.status.phase.is_terminal()) {
        if let Some(key) = workload_of(state, pod) {
            workloads.entry(key).or_default().push(pod);
        }
    }
    let scalers = state.objects.values().filter_map(Object::as_horizontal_pod_autoscaler);
    let scaled: SortedSet<(&str, &str)> =
        scalers.map(|scaler| (&*scaler.meta.namespace, &*scaler.spec.scale_target_ref.name)).collect();
    let mut found: Vec<(Key, Value)> = Vec::new();
    for (key, pods) in workloads {
        let mut behaviour = json!({});
        if let Some(start_up) = pods.iter().filter_map(|pod| StartUp::of(pod)).min_by_key(|start_up| start_up.high) {
            behaviour = start_up.behaviour();
        } else if pods.iter().any(|pod| {
            pod.is_ready() && pod.spec.containers.iter().any(|container| container.readiness_probe.is_some())
        }) {
            let finding = "no pod shows the start-up time of these workloads, so their first probe succeeds";
            state.notes.add(finding, format!("{}/{}", key.namespace(), key.name()));
        }
        // A constant usage doesn't fall with more replicas, so an autoscaler would never stop.
        if !scaled.contains(&(key.namespace(), key.name())) {
            add_usage(&mut behaviour, &state.objects[&key], &pods, &by_pod);
        }
        if let Some(lease) = leases.iter().find(|lease| pods.iter().any(|pod| lease.is_held_by(pod))) {
            lease.add_to(&mut behaviour);
        }
        found.push((key, behaviour));
    }
    let jobs = state.by_controller(Kind::Job);
    for (key, object) in state.of_kind(Kind::CronJob) {
        let runs = jobs.get(&object.meta().uid).into_iter().flatten().filter_map(|job| state.objects[job].as_job());
        let last = runs.rev().find_map(|job| Some(job.status.completion_time?.since(job.status.start_time?)));
        found.extend(last.map(|time| (key.clone(), json!({ "exitsAfter": { "constant": format_duration(time) } }))));
    }
    // Containers don't know the kind of their workload, so a name can have only one entry.
    let mut names = SortedSet::new();
    found.retain(|(key, _)| names.insert((key.namespace().to_owned(), key.name().to_owned())));
    let name = |key: &Key| format!("{}/{}/{}", key.kind().name().to_lowercase(), key.namespace(), key.name());
    found.into_iter().map(|(key, behaviour)| (name(&key), behaviour)).collect()
}

/// The pod or the owner by whose name the pod's containers find their behaviour.
pub fn workload_of(state: &ImportState, pod: &Pod) -> Option<Key> {
    let (name, own) = (PodIdentity::of(pod).workload, Key::pod(&pod.meta.namespace, &pod.meta.name));
    let above = |key: &Key| state.objects.get(key)?.meta().controller()?.key(key.namespace());
    std::iter::successors(Some(own), above)
        .find(|key| key.name() == &*name && state.objects.get(key).is_some_and(|object| object.pod_spec().is_some()))
}

type UsageByPod<'a> = SortedMap<&'a str, Vec<&'a MeasuredUsage>>;

/// Sorts the usage by the names of pods, and warns of nodes that are almost full.
fn usage_by_pod<'a>(state: &mut ImportState, usage: &'a [MeasuredUsage]) -> UsageByPod<'a> {
    let mut by_pod = UsageByPod::new();
    let names: SortedSet<Name> = state.pods().filter(|_| !usage.is_empty()).map(|pod| pod.meta.name.clone()).collect();
    for usage in usage.iter().filter(|usage| usage.recommended_for.is_none()) {
        match state.objects.get(&Key::node(&usage.name)).and_then(Object::as_node).filter(|_| usage.is_of_node) {
            Some(node) => {
                for (resource, used) in [("cpu", usage.cpu.milli_value()), ("memory", usage.memory.value())] {
                    if used > node.allocatable(resource) / 10 * 9 {
                        state.notes.add(format!("nodes use over 90% of their {resource}"), &usage.name);
                    }
                }
            }
            None if names.contains(&*usage.name) => by_pod.entry(&usage.name).or_default().push(usage),
            None => state.notes.add("usage of pods or nodes that are not in the dump is ignored", &usage.name),
        }
    }
    by_pod
}

/// Gives each container the lowest usage among the pods, so that no node is fuller than it was. The
/// containers of a pod share its usage equally, within their limits.
fn add_usage(behaviour: &mut Value, workload: &Object, pods: &[&Pod], by_pod: &UsageByPod) {
    for container in workload.pod_spec().iter().flat_map(|spec| &spec.containers) {
        let mut amounts = Vec::new();
        for pod in pods {
            for usage in by_pod.get(&*pod.meta.name).into_iter().flatten() {
                let fits = |known: &Option<String>, name: &str| known.as_deref().is_none_or(|known| known == name);
                if fits(&usage.namespace, &pod.meta.namespace) && fits(&usage.container, &container.name) {
                    let sharing = if usage.container.is_some() { 1 } else { pod.spec.containers.len() as i64 };
                    amounts.push((usage.memory.value().max(0) / sharing, usage.cpu.milli_value().max(0) / sharing));
                }
            }
        }
        let Some((memory, cpu)) = amounts.into_iter().min() else { continue };
        let namesakes = pods.iter().flat_map(|pod| &pod.spec.containers).filter(|other| other.name == container.name);
        // A usage above the limit would slow down a start-up whose real time is known.
        let cpu_limits = namesakes.clone().filter_map(|other| other.resources.limits.get("cpu"));
        let cpu = cpu_limits.map(|limit| limit.milli_value()).filter(|limit| *limit > 0).fold(cpu, i64::min);
        let limits =
            namesakes.filter_map(|other| other.resources.limits.get("memory")).filter(|limit| !limit.is_zero());
        let memory = Quantity::from_bytes(limits.map(|limit| limit.value() - 1).fold(memory, i64::min));
        behaviour["containers"][&*container.name] =
            json!({ "cpu": { "constant": Quantity::from_milli(cpu) }, "memory": { "constant": memory } });
    }
}
