//! Finds what the statuses and Events of a dump show to be broken.
//!
//! `messages` reduces their texts to classes, `pods` finds the cause for a pod that has a node, and
//! `replacements` decides which new pods have it, too.

pub mod messages;
mod pods;
mod replacements;

use clustersim_base::{Duration, Order, SortedMap, SortedSet, Time};
use clustersim_objects::imported::UNHEALTHY;
use clustersim_objects::{Conditions, Key, Kind, Object, Pod};
use clustersim_simulator::engine::plan::imported::ObjectName;
use clustersim_simulator::engine::plan::symptom::{NodeError, Symptom, Trouble};

use super::dump::Dump;
use super::state::ImportState;
use super::times::Clock;
use messages::{Class, Message};

/// A working scheduler has looked at a new pod within this time.
const FIRST_LOOK: Duration = Duration::from_secs(15);

/// A message, and the last time at which it held.
type Dated<'d> = (Time, &'d Message);

pub fn find(state: &mut ImportState, dump: &Dump, clock: Clock) {
    let messages = by_object(dump, clock);
    let scheduled = state.pods().filter(|pod| pod.node.is_some() && has_default_scheduler(pod) && !pod.is_mirror());
    let newest_scheduled = scheduled.filter_map(|pod| pod.meta.creation_timestamp).max();
    let mut symptoms = Vec::new();
    for (key, object) in &state.objects {
        let own = messages.get(key).map_or(&[][..], Vec::as_slice);
        let symptom = match object.as_pod() {
            Some(pod) if !pod.is_active() => None,
            Some(pod) if pod.node.is_some() => pods::symptom(state, pod, own),
            Some(pod) => of_pending(state, pod, newest_scheduled).map(|trouble| Symptom::new(key, trouble)),
            None => of_other(state, key, object, own),
        };
        let Some(mut symptom) = symptom else { continue };
        symptom.workload =
            state.top(key.clone()).map(|top| ObjectName::from_key(&top)).filter(|it| *it != symptom.object);
        symptoms.push(symptom);
    }
    let waiting = wait_for_configs(state, &symptoms);
    replacements::add(state, symptoms.iter_mut().filter(|symptom| !waiting.contains(&symptom.object)));
    state.knowledge.symptoms = symptoms;
}

/// The messages about each object, the latest first.
fn by_object(dump: &Dump, clock: Clock) -> SortedMap<Key, Vec<Dated<'_>>> {
    let mut all: SortedMap<Key, Vec<Dated>> = SortedMap::new();
    for message in dump.items.values().flat_map(|item| &item.messages) {
        let Some(kind) = Kind::from_name(&message.kind) else { continue };
        let object = dump.items.get(&(message.kind.clone(), message.namespace.clone(), message.name.clone()));
        if object.is_some_and(|it| !it.uid.is_empty() && !message.uid.is_empty() && it.uid != message.uid) {
            continue;
        }
        let namespace = if kind.namespaced() && message.namespace.is_empty() { "default" } else { &message.namespace };
        let at = message.at.map_or(Time::NEVER, |seconds| clock.time(seconds));
        all.entry(Key::new(kind, namespace, &message.name)).or_default().push((at, message));
    }
    for messages in all.values_mut() {
        messages.order_by_key(|(at, _)| std::cmp::Reverse(*at));
    }
    all
}

fn has_default_scheduler(pod: &Pod) -> bool {
    ["", clustersim_scheduler::DEFAULT_SCHEDULER].contains(&&*pod.spec.scheduler_name)
}

fn of_pending(state: &ImportState, pod: &Pod, newest_scheduled: Option<Time>) -> Option<Trouble> {
    if !has_default_scheduler(pod) || !pod.spec.scheduling_gates.is_empty() {
        return None;
    }
    if pod.status.conditions.get("PodScheduled").is_some() {
        return Some(Trouble::Unschedulable);
    }
    let created = pod.meta.creation_timestamp?;
    let waited = Some(state.now.since(created)).filter(|waited| *waited >= FIRST_LOOK)?;
    // A pod has no condition while the scheduler waits for its volume, either.
    let is_bound = |claim: &Object| claim.as_persistent_volume_claim().is_some_and(|it| it.is_fully_bound());
    let has_volumes = pod.claims().all(|used| state.objects.get(&pod.claim_key(&used.name)).is_some_and(is_bound));
    let is_ignored = has_volumes && newest_scheduled <= Some(created);
    Some(if is_ignored { Trouble::NoScheduler(waited.as_secs()) } else { Trouble::Unschedulable })
}

fn of_other(state: &ImportState, key: &Key, object: &Object, messages: &[Dated]) -> Option<Symptom> {
    let class = messages.first().map(|(_, message)| &message.class);
    if object.as_node().is_some_and(|node| !node.is_ready()) {
        let error = if let Some(Class::Node(error)) = class { *error } else { NodeError::Unknown };
        return Some(Symptom::new(key, Trouble::Node(error)));
    }
    match class? {
        Class::Refused(by) => Some(Symptom::new(&state.top(key.clone())?, Trouble::Refused(*by))),
        Class::NoScaling => Some(Symptom::new(key, Trouble::NoScaling)),
        Class::Missing { .. }
        | Class::Pull(_)
        | Class::Start(_)
        | Class::LowMemoryLimit
        | Class::Probe { .. }
        | Class::Node(_) => None,
    }
}

/// Lets the kubelets run the pods that lack only a ConfigMap or Secret, and returns those pods.
fn wait_for_configs(state: &mut ImportState, symptoms: &[Symptom]) -> SortedSet<ObjectName> {
    let mut waiting = SortedSet::new();
    for symptom in symptoms {
        let (Trouble::MissingConfig(missing), Some(key)) = (&symptom.trouble, symptom.object.key()) else { continue };
        let is_in_dump = missing.object.key().is_some_and(|key| state.objects.contains_key(&key));
        let Object::Pod(pod) = state.get_mut(&key) else { continue };
        if missing.is_simulated(is_in_dump) {
            waiting.insert(symptom.object.clone());
            // A pod in the phase Running would be resumed with all its containers.
            if pod.status.phase == clustersim_objects::Phase::Pending {
                pod.meta.annotations.update(|all| drop(all.remove(UNHEALTHY)));
            }
        }
    }
    waiting
}
