//! Why a pod doesn't serve, in words that fit all pods in the same situation.

use clustersim_base::{Duration, Name, SortedMap};
use clustersim_objects::kinds::stateful_set::SetStrategyKind;
use clustersim_objects::{Key, Kind, Object, Phase, PodDisruptionBudget, PodSpec, Quantity};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_scheduler::{DEFAULT_SCHEDULER, Unfit};
use clustersim_simulator::engine::obstacle::{Obstacle, missing_class};
use clustersim_simulator::engine::record::Entry;

use super::world::{Container, Pod, World};
use super::{capital, fault_behind};
use crate::story::words::object;

/// How long a kubelet has after the grace period, before the end of a pod counts as overdue.
const ENDING: Duration = Duration::from_secs(10);

/// `Pending: 2 nodes lack CPU`
pub fn text(obstacle: &Obstacle) -> String {
    let (state, why) = (obstacle.state(), obstacle.to_string());
    if why.is_empty() { state.to_owned() } else { format!("{state}: {why}") }
}

/// `What helps: raise the quota first`, for the first of the obstacles that has a remedy.
pub fn remedy<'o>(workload: &Key, obstacles: impl Iterator<Item = &'o Obstacle>) -> Option<String> {
    // The words of this one have its remedy.
    let mut obstacles = obstacles.filter(|it| !matches!(it, Obstacle::Unconfirmed { .. }));
    obstacles.find_map(|obstacle| obstacle.remedy(workload)).map(|remedy| format!("What helps: {remedy}"))
}

/// What is wrong with the pod. `None` if it serves, has done its work or is gone.
pub fn obstacle(world: &World, pod: &Pod) -> Option<Obstacle> {
    if pod.removed.is_some() {
        return None;
    }
    if let Some(marked) = pod.deleted {
        return ending(world, pod, marked);
    }
    if pod.phase == Phase::Failed {
        let why = pod.ended.map_or(pod.reason, |(text, _)| text);
        let exit = || crash(world, pod).map(|exit| exit.to_string()).unwrap_or_default();
        return Some(Obstacle::Failed(if why.is_empty() { exit() } else { why.trim_end_matches('.').to_owned() }));
    }
    if let Some((name, lost)) = pod.node.and_then(|node| world.nodes.get_key_value(node)).filter(|(_, it)| it.is_lost())
    {
        let fault = lost.removed.or(lost.readiness).and_then(|entry| fault_behind(world, entry));
        let why = match (fault, lost.removed) {
            (Some(fault), _) => fault.to_owned(),
            (None, Some(_)) => format!("{name} is gone"),
            (None, None) => format!("{name} is not Ready"),
        };
        return (pod.phase != Phase::Succeeded).then(|| Obstacle::NodeLost { node: Name::new(name), why });
    }
    let obstacle = (!pod.is_ready && pod.phase != Phase::Succeeded).then(|| of_unready(world, pod))?;
    Some(if is_outdated(world, pod) { obstacle.outdated(pod.key) } else { obstacle })
}

/// Why a pod is not ready, or was not when it was deleted.
pub fn of_unready(world: &World, pod: &Pod) -> Obstacle {
    let Some(node) = pod.node else { return pending(world, pod) };
    if !world.nodes.contains_key(node) && world.record.scenario.nodes.iter().all(|known| known.name != node) {
        return Obstacle::NoSuchNode(node.into());
    }
    let of_fact = |entry: Option<&Entry>| Obstacle::of_fact(&world.record.facts, entry?);
    let found = of_fact(pod.unpulled).or_else(|| crash(world, pod)).or_else(|| outlived(world, pod));
    if let Some(obstacle) = found.or_else(|| of_fact(pod.unhealthy)) {
        return obstacle;
    }
    if pod.containers.values().any(|container| container.is_running) {
        let warning = world.warning(pod.key, &["Unhealthy"]);
        let probe = warning.and_then(|(event, version)| Obstacle::of_unhealthy(event, &version.message));
        return probe.unwrap_or_else(|| Obstacle::Unready(pod.reported.unwrap_or("").into()));
    }
    let warnings: Vec<_> = world.warnings(pod.key).filter(|_| pod.containers.is_empty()).collect();
    Obstacle::of_warnings(&warnings).filter(|it| !matches!(it, Obstacle::Unready(_))).unwrap_or(Obstacle::Starting)
}

fn spec<'r>(world: &World<'r>, pod: &Pod) -> Option<&'r PodSpec> {
    world.record.object(pod.owner.unwrap_or(pod.key))?.pod_spec().map(|spec| &**spec)
}

/// Whether a StatefulSet would replace the pod if it were ready. After several changes the template
/// may be the pod's again, which only the end of the run tells.
fn is_outdated(world: &World, pod: &Pod) -> bool {
    let Some(set) = pod.owner.and_then(|owner| world.record.object(owner)?.as_stateful_set()) else { return false };
    if world.is_end() {
        return world.record.ending.waiting.iter().any(|it| it.is_outdated && it.workload.as_ref() == pod.owner)
            && updates_since(world, pod) > 0;
    }
    let strategy = &set.spec.update_strategy;
    let partition = strategy.rolling_update.as_ref().and_then(|rolling| rolling.partition).unwrap_or(0);
    strategy.kind != SetStrategyKind::OnDelete && partition == 0 && updates_since(world, pod) == 1
}

/// How often the template of its workload has changed since the pod was created.
fn updates_since(world: &World, pod: &Pod) -> usize {
    let updates = pod.owner.and_then(|owner| world.updates.get(owner)).into_iter().flatten();
    updates.filter(|update| update.id > pod.created.id).count()
}

/// The container that keeps a pod of a Job running after another one has ended, such as a proxy.
fn outlived(world: &World, pod: &Pod) -> Option<Obstacle> {
    let spec = spec(world, pod).filter(|_| pod.owner.is_some_and(|owner| owner.kind().is_finite()))?;
    let known = || spec.containers.iter().filter_map(|it| Some((&it.name, pod.containers.get(it.name.as_str())?)));
    let (ended, _) = known().find(|(_, container)| !container.is_running)?;
    let (runs, _) = known().find(|(_, container)| container.is_running)?;
    Some(Obstacle::Outlived { ended: ended.clone(), runs: runs.clone() })
}

/// Why a pod has no node.
fn pending(world: &World, pod: &Pod) -> Obstacle {
    let spec = spec(world, pod);
    let attempt = pod.unschedulable.and_then(|entry| Obstacle::of_fact(&world.record.facts, entry));
    let Some(Obstacle::Unschedulable { why, .. }) = attempt else {
        if let Some(gate) = spec.and_then(|spec| spec.scheduling_gates.first()) {
            return Obstacle::Gated(gate.name.clone());
        }
        let scheduler = spec.map(|spec| spec.scheduler_name.clone());
        return Obstacle::Untried { scheduler: scheduler.filter(|it| !it.is_empty() && *it != DEFAULT_SCHEDULER) };
    };
    if why.any(|it| *it == Unfit::UnboundClaim)
        && let Some(class) = spec.and_then(|spec| without_class(world, pod, spec))
    {
        return Obstacle::NoStorageClass(class);
    }
    let selector = |spec: &PodSpec| {
        let pairs: Vec<String> = spec.node_selector.iter().map(|(key, value)| format!("{key}={value}")).collect();
        (!pairs.is_empty() && why.any(|it| *it == Unfit::NodeAffinity)).then(|| pairs.join(","))
    };
    // The record has only the last template.
    let too_large = |spec: &PodSpec| {
        let nodes = world.record.scenario.nodes.iter().filter(|_| updates_since(world, pod) == 0);
        let (cpu, bytes) =
            nodes.map(|it| (it.cpu_milli, it.memory_bytes)).reduce(|a, b| (a.0.max(b.0), a.1.max(b.1)))?;
        let largest = [("cpu", Quantity::from_milli(cpu)), ("memory", Quantity::from_bytes(bytes))];
        largest.into_iter().find_map(|(resource, most)| {
            let request = spec.requests().get(resource).copied().filter(|request| *request > most)?;
            let obstacle = Obstacle::TooLarge { resource: resource.into(), request, most, of_all: true };
            why.lacks_resources().then(|| obstacle.to_string())
        })
    };
    let detail = spec.and_then(|spec| selector(spec).or_else(|| too_large(spec)));
    Obstacle::Unschedulable { why, detail }
}

/// The missing StorageClass of one of the pod's claims. Those that a template makes for a pod have
/// the pod's name in theirs.
fn without_class(world: &World, pod: &Pod, spec: &PodSpec) -> Option<Name> {
    let is_used = |claim: &str| {
        let mut named = spec.volumes.iter().filter_map(|volume| volume.persistent_volume_claim.as_ref());
        named.any(|it| it.claim_name == claim)
            || claim.strip_suffix(pod.key.name()).is_some_and(|template| template.ends_with('-'))
            || claim.strip_prefix(pod.key.name()).is_some_and(|volume| volume.starts_with('-'))
    };
    let events = world.record.events.iter().filter(|event| event.first <= world.at);
    let events = events.filter(|event| event.about.key.namespace() == pod.key.namespace());
    events.filter(|event| is_used(event.about.key.name())).find_map(missing_class)
}

/// Why a pod that was marked for deletion still exists. `None` if it had too little time to end.
fn ending(world: &World, pod: &Pod, marked: &Entry) -> Option<Obstacle> {
    let What::DeletionMarked { grace_seconds, .. } = marked.fact.what else { return None };
    let held = world.record.ending.held.iter().find(|held| held.object == *pod.key);
    let held = held.map(|held| Obstacle::Finalizers(held.finalizers.clone()));
    if pod.phase.is_terminal() {
        return held;
    }
    if world.at.since(marked.at) < Duration::from_secs(grace_seconds) + ENDING {
        return None;
    }
    let lost = pod.node.filter(|node| world.nodes.get(node).is_some_and(|node| node.is_lost()));
    let unconfirmed = |node| Obstacle::Unconfirmed { node: Name::new(node), volume_in: volume_in(world, pod, node) };
    lost.map(unconfirmed).or(held).or(Some(Obstacle::Ending))
}

/// Where the volume of a pod on a lost node is, if no node there is usable. The record has that
/// only for its end.
fn volume_in(world: &World, pod: &Pod, node: &str) -> Option<Name> {
    if !world.is_end() {
        return None;
    }
    let mut waiting = world.record.ending.waiting.iter();
    waiting.find(|it| it.workload.as_ref() == pod.owner && it.lost_node.as_deref() == Some(node))?.volume_in.clone()
}

/// The end of the container whose last run failed and that waits for its next start. The latest
/// failure counts.
fn crash(world: &World, pod: &Pod) -> Option<Obstacle> {
    let exits = pod.containers.values().filter(|it| !it.is_running).filter_map(|it| Some((it.exited?, it)));
    let failures = exits.filter_map(|(exited, container)| {
        let is_done = |it: &Obstacle| matches!(it, Obstacle::Exits { code: 0, .. }) && container.restarts == 0;
        Some((exited.id, exit(world, container).filter(|it| !is_done(it))?))
    });
    failures.max_by_key(|(id, _)| *id).map(|(_, obstacle)| obstacle)
}

/// Why a container has ended last.
pub fn exit(world: &World, container: &Container) -> Option<Obstacle> {
    let last = container.last_exit?;
    let Subject::Object(pod) = &last.exited.fact.subject else { return None };
    last.in_record(world.record, world.pods.get(pod).and_then(|pod| pod.owner).unwrap_or(pod))
}

/// The disruption budgets of the record that select the pods of this workload, or this pod.
pub fn budgets<'w>(world: &'w World, of: &'w Key) -> impl Iterator<Item = &'w PodDisruptionBudget> {
    let covered = world.record.object(of);
    let all = world.record.objects.iter().map(|object| &*object.0);
    all.filter(move |budget| covered.is_some_and(|it| budget.covers(it))).filter_map(Object::as_pod_disruption_budget)
}

/// What a budget demands, and what it has: `PodDisruptionBudget web needs 2 healthy pods of 2 and
/// has 2`. The record has only the numbers at the end of the run.
pub fn budget_words(world: &World, budget: &PodDisruptionBudget) -> String {
    let (meta, spec, status) = (&budget.meta, &budget.spec, &budget.status);
    let name = object(&Key::new(Kind::PodDisruptionBudget, &meta.namespace, &meta.name));
    if world.is_end() {
        if let Some(failure) = status.sync_failure() {
            return format!("{name} can't count its pods: {failure}");
        }
        let (wanted, all, healthy) = (status.desired_healthy, status.expected_pods, status.current_healthy);
        return format!("{name} needs {wanted} healthy pods of {all} and has {healthy}");
    }
    match (&spec.min_available, &spec.max_unavailable) {
        (Some(least), _) => format!("{name} has minAvailable {least}"),
        (None, Some(most)) => format!("{name} has maxUnavailable {most}"),
        (None, None) => format!("{name} has no limit"),
    }
}

/// Why evictions of pods of this workload are refused, if some still are at this time: one sentence
/// for each drain.
pub fn refused(world: &World, workload: &Key, pods: &[&Pod]) -> Vec<String> {
    let mut drains: SortedMap<&str, Vec<(&Entry, &Key)>> = SortedMap::new();
    for pod in pods {
        if let Some((entry, drain)) = held_up(world, pod) {
            drains.entry(drain).or_default().push((entry, pod.key));
        }
    }
    let mut budgets = budgets(world, workload);
    let budget = budgets.find(|budget| budget.status.disruptions_allowed == 0 || !world.is_end());
    let words = |budget| budget_words(world, budget);
    let why = budget.map_or_else(|| "its PodDisruptionBudget allows no eviction".to_owned(), words);
    let line = |(drain, held): (&str, Vec<(&Entry, &Key)>)| {
        let (entry, pod) = held[0];
        let since = crate::times::instant(world.record, entry.at);
        let more = if held.len() > 1 { format!(" and {} more", held.len() - 1) } else { String::new() };
        capital(&format!("{drain} has been waiting since {since} to evict {}{more}: {why}", pod.name()))
    };
    drains.into_iter().map(line).collect()
}

/// The last refused eviction of a pod that was not evicted since, and the description of its step.
pub fn held_up<'r>(world: &World<'r>, pod: &Pod<'r>) -> Option<(&'r Entry, &'r str)> {
    let (entry, step) = pod.refused.filter(|_| pod.deleted.is_none() && pod.removed.is_none())?;
    let mut newest_first = world.record.facts.iter().rev().skip_while(|later| later.at > world.at);
    let latest = newest_first.find_map(|entry| match &entry.fact.what {
        What::StepBegan { step: number, description, .. } if *number == step => Some(Some(description.as_str())),
        // The drain may have been given up in the meantime.
        What::StepDone { step: number, .. } | What::StepFailed { step: number, .. } if *number == step => Some(None),
        _ => None,
    });
    Some((entry, latest??))
}
