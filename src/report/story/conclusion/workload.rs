//! The conclusion about a workload: how many pods it lacks, and what stands in their way.

use clustersim_base::words::plain_count;
use clustersim_base::{Duration, Order, SortedMap};
use clustersim_objects::kinds::deployment::StrategyKind;
use clustersim_objects::{Change, Key, Kind, Object, Phase};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_simulator::engine::obstacle::{Obstacle, REJECTION_LOOP, Refuser};
use clustersim_simulator::engine::record::Entry;

use super::world::{Pod, World};
use super::{capital, leaders, others, reason, shortage, since, trouble};
use crate::{jobs, updates, waiting};

/// Reasons of events about a controller that can't create pods.
const REFUSED: [&str; 2] = ["FailedCreate", "ReplicaSetCreateError"];

/// The number of different troubles that are listed.
const TROUBLES: usize = 3;

pub fn conclusion(world: &World, key: &Key) -> Vec<String> {
    let exists = own(world, key).filter(|entry| matches!(entry.fact.what, What::Created { .. } | What::Removed { .. }));
    if let Some(removed) = exists.last().filter(|entry| matches!(entry.fact.what, What::Removed { .. })) {
        return vec![format!("Deleted at {}{}", since(world.record, removed.at), reason(world.record, removed))];
    }
    if let Some(result) = finished(world, key) {
        return vec![result];
    }
    // A pod that is being deleted has a successor already, unless the controller waits for its end.
    let deployment = world.record.object(key).and_then(Object::as_deployment);
    let waits = (key.kind().has_stable_identity() || key.kind().has_pod_per_node())
        || deployment.is_some_and(|deployment| deployment.spec.strategy.kind == StrategyKind::Recreate);
    let counts = |pod: &&Pod| pod.deleted.is_none() || waits;
    let pods: Vec<&Pod> = world.pods_of(key).filter(counts).collect();
    let mut lines: Vec<String> = Vec::new();
    let (refused, was_refused) = refused(world, key);
    let refused = refused.or_else(|| rejection(world, key));
    let is_rejected = matches!(refused, Some(Obstacle::Rejected { .. } | Obstacle::NoSuchNode(_)));
    let troubled = pods.iter().filter(|pod| !is_rejected || !pod.containers.is_empty());
    let found: Vec<Obstacle> =
        troubled.filter_map(|pod| trouble::obstacle(world, pod).or_else(|| young(world, pod))).collect();
    let mut obstacles: Vec<String> = refused.iter().map(ToString::to_string).collect();
    obstacles.extend(counted(&found));
    let (wanted, available) = numbers(world, key, &pods);
    let missing = wanted.saturating_sub(available);
    if missing > 0 {
        if obstacles.is_empty() {
            obstacles.extend(uncounted(world, key));
        }
        let why = if obstacles.is_empty() { String::new() } else { format!(": {}", obstacles.join("; ")) };
        lines.push(format!("Short of {} of {wanted}{why}", plain_count(missing as usize, "pod")));
        obstacles.clear();
    } else if wanted > 0 {
        lines.push(format!("{available} of {wanted} desired pods are available"));
    } else if !key.kind().is_finite() {
        lines.push("Wants no pods".to_owned());
    }
    lines.extend(roll_out(world, key, &pods, &obstacles));
    let held = world.record.object(key).filter(|_| world.is_end()).and_then(updates::held);
    lines.extend(held.map(|why| format!("The rollout waits: {why}")));
    if obstacles.is_empty() || matches!(key.kind(), Kind::Deployment | Kind::CronJob) {
        lines.extend(past(world, key, missing > 0));
    } else {
        lines.push(capital(&obstacles.join("; ")));
    }
    if key.kind().has_pod_per_node()
        && let Some((_, at, what)) = updates::at_once(world.record, world.at).into_iter().rfind(|(set, ..)| *set == key)
    {
        lines.push(format!("At {}, {what}", since(world.record, at)));
    }
    let replaced = world.pods_of(key).filter(|pod| !counts(pod)).filter_map(|pod| trouble::obstacle(world, pod));
    let kept: Vec<Obstacle> = replaced.filter(|it| matches!(it, Obstacle::Finalizers(_))).collect();
    lines.extend(counted(&kept));
    let restarted = restarted(world, &pods).filter(|(_, why)| !found.contains(why));
    lines.extend(
        restarted.iter().map(|(times, why)| format!("{}, the last one because {why}", plain_count(*times, "restart"))),
    );
    lines.extend(trouble::remedy(
        key,
        refused.iter().chain(&found).chain(&kept).chain(restarted.iter().map(|it| &it.1)),
    ));
    lines.extend(was_refused);
    let waits = waiting::for_volumes(world.record, world.at).into_iter();
    let own_wait = waits.filter(|wait| world.pods.get(wait.pod).is_some_and(|pod| pod.owner == Some(key)));
    lines.extend(
        own_wait
            .max_by_key(|wait| wait.lasted)
            .map(|wait| format!("Pod {} {}", wait.pod.name(), waiting::of_volume(&wait))),
    );
    lines.extend(trouble::refused(world, key, &pods));
    if missing == 0 && key.kind() == Kind::Deployment {
        lines.extend(evicted(world, key));
    }
    lines.extend(runs(world, key));
    if jobs::was_forbidden(world.record, key, world.at) {
        lines.push(format!("Runs did not start when they were due: {}", crate::deciding::FORBIDDEN));
    }
    let missed = world.record.ending.missed_runs.iter().find(|it| it.cron_job == *key && world.is_end());
    lines.extend(missed.and_then(|it| {
        let (runs, why) = (plain_count(it.runs as usize, "run"), leaders::missed_because(world.record, &it.first)?);
        Some(format!("{runs} did not start in time: {why}"))
    }));
    lines.extend(others::autoscaler_of(world, key));
    lines
}

/// The facts about this very object.
fn own<'w, 'r>(world: &'w World<'r>, key: &'w Key) -> impl Iterator<Item = &'r Entry> + 'w {
    let facts = world.record.facts.iter().take_while(|entry| entry.at <= world.at);
    facts.filter(move |entry| matches!(&entry.fact.subject, Subject::Object(subject) if subject == key))
}

/// (wanted, available). A ReplicaSet of a Deployment has no counts of its own.
fn numbers(world: &World, key: &Key, pods: &[&Pod]) -> (u64, u64) {
    match world.counts.get(key).map(|entry| &entry.fact.what) {
        Some(What::Replicas { wanted, available, .. }) => (*wanted, *available),
        _ => {
            let alive = pods.iter().filter(|pod| pod.deleted.is_none());
            let ready = alive.clone().filter(|pod| pod.is_ready).count();
            (alive.count() as u64, ready as u64)
        }
    }
}

/// The result of a Job that has ended.
fn finished(world: &World, key: &Key) -> Option<String> {
    let end = own(world, key).filter(|entry| matches!(entry.fact.what, What::JobFinished { .. })).last()?;
    let What::JobFinished { succeeded, reason, .. } = &end.fact.what else { return None };
    let at = since(world.record, end.at);
    if *succeeded {
        return Some(format!("Complete at {at}"));
    }
    let crash = last_crash(world, key).map_or_else(String::new, |text| format!(": {text}"));
    Some(format!("Failed at {at} ({reason}){crash}"))
}

/// The pods of a Job, also those that are gone.
fn of_job<'w, 'r>(world: &'w World<'r>, job: &'w Key) -> impl Iterator<Item = &'w Pod<'r>> {
    let (owner, prefix) = (world.owner(job).unwrap_or(job), format!("{}-", job.name()));
    world
        .pods
        .values()
        .filter(move |pod| pod.owner == Some(owner) && (owner == job || pod.key.name().starts_with(&prefix)))
}

/// How the containers of a Job last failed, or why none has run.
fn last_crash(world: &World, job: &Key) -> Option<String> {
    let containers = of_job(world, job).flat_map(|pod| pod.containers.values());
    let failed = containers
        .filter(|it| it.exited.is_some_and(|exit| !matches!(exit.fact.what, What::ContainerExited { code: 0, .. })));
    let last = failed.max_by_key(|container| container.exited.map(|exit| exit.id));
    last.and_then(|container| Some(trouble::exit(world, container)?.to_string())).or_else(|| never_ran(world, job))
}

/// `its pod never ran: 1 node lacks CPU`. `None` if a container of the Job has started.
pub fn never_ran(world: &World, job: &Key) -> Option<String> {
    let Some(last) = of_job(world, job).max_by_key(|pod| pod.created.id) else {
        return refused(world, job).0.map(|why| format!("it never had a pod: {why}"));
    };
    if of_job(world, job).any(|pod| !pod.containers.is_empty()) {
        return None;
    }
    let pods = if of_job(world, job).count() == 1 { "pod" } else { "pods" };
    let is_rejected = last.phase == Phase::Failed && !last.reason.is_empty() && last.deleted.is_none();
    let why = if is_rejected { last.reason.to_owned() } else { trouble::of_unready(world, last).to_string() };
    Some(format!("its {pods} never ran{}{why}", if why.is_empty() { "" } else { ": " }))
}

/// The obstacle of a workload whose pods kubelets reject, or whose template names a missing node.
fn rejection(world: &World, key: &Key) -> Option<Obstacle> {
    let named = world.record.object(key)?.workload()?.template.node();
    if let Some(node) = named.filter(|node| world.nodes.get(node).is_none_or(|node| node.removed.is_some())) {
        return Some(Obstacle::NoSuchNode(node.into()));
    }
    let all = || world.pods.values().filter(|pod| pod.owner == Some(key));
    let rejected =
        || all().filter(|pod| pod.containers.is_empty() && pod.phase == Phase::Failed && !pod.reason.is_empty());
    let (last, pods) = (rejected().max_by_key(|pod| pod.created.id)?, rejected().count());
    let has_got_further =
        |pod: &Pod| pod.created.id > last.created.id && (pod.unschedulable.is_some() || !pod.containers.is_empty());
    if named.is_none() && (pods < REJECTION_LOOP || all().any(has_got_further)) {
        return None;
    }
    let message = world.warning(last.key, &[last.reason]).map(|(_, version)| version.message.trim().into());
    Some(Obstacle::Rejected {
        node: last.node?.into(),
        reason: last.reason.into(),
        message: message.unwrap_or_default(),
        pods,
        is_pinned: named.is_some(),
    })
}

/// The obstacle of a ready pod that does not count as available yet.
fn young(world: &World, pod: &Pod) -> Option<Obstacle> {
    let seconds = world.record.object(pod.owner?)?.workload()?.min_ready_seconds;
    let since =
        pod.readiness.filter(|it| pod.is_ready && pod.deleted.is_none() && it.at > world.record.scenario.start)?;
    (world.at.since(since.at) < Duration::from_secs(seconds)).then_some(Obstacle::Young(seconds))
}

/// The ready pods that the last count of a workload did not have as available. A controller counts
/// again only after `minReadySeconds`.
fn uncounted(world: &World, key: &Key) -> Option<String> {
    let What::Replicas { ready, available, .. } = world.counts.get(key)?.fact.what else { return None };
    let (pods, seconds) = (ready.saturating_sub(available), world.record.object(key)?.workload()?.min_ready_seconds);
    let pods = (pods > 0 && seconds > 0).then(|| plain_count(pods as usize, "pod"))?;
    Some(format!("{pods} ready, but not yet counted as available (minReadySeconds {seconds})"))
}

/// How often containers of these pods have restarted, if the last time was for a failed probe.
fn restarted(world: &World, pods: &[&Pod]) -> Option<(usize, Obstacle)> {
    let containers = || pods.iter().flat_map(|pod| pod.containers.values()).filter(|it| it.restarts > 0);
    let last = trouble::exit(world, containers().max_by_key(|it| it.exited.map(|exit| exit.id))?)?;
    matches!(last, Obstacle::Probe { .. }).then(|| (containers().map(|it| it.restarts as usize).sum(), last))
}

/// The pods that kubelets evicted, with the reason for the newest one.
fn evicted(world: &World, key: &Key) -> Option<String> {
    let pods = || world.pods.values().filter(|pod| pod.owner == Some(key) && pod.reason == "Evicted");
    let why = pods().filter(|pod| pod.eviction().is_some()).max_by_key(|pod| pod.created.id)?.eviction()?;
    Some(format!("Lost {} to evictions by kubelets: {why}", plain_count(pods().count(), "pod")))
}

/// The results of a CronJob's runs, if some failed.
fn runs(world: &World, key: &Key) -> Option<String> {
    let facts = world.record.facts.iter().take_while(|entry| entry.at <= world.at);
    let ends = facts.filter_map(|entry| match (&entry.fact.subject, &entry.fact.what) {
        (Subject::Object(job), What::JobFinished { succeeded, reason, .. }) if world.owner(job) == Some(key) => {
            Some((job, *succeeded, reason))
        }
        _ => None,
    });
    let ends: Vec<_> = ends.collect();
    let Some((job, _, reason)) = ends.iter().rfind(|(_, succeeded, _)| !succeeded) else {
        let reported = own(world, key).filter_map(|entry| match &entry.fact.what {
            What::Decided { text, .. } => Some(text),
            _ => None,
        });
        let complete = format!("{} complete", plain_count(ends.len(), "run"));
        return match reported.last() {
            Some(text) => Some(format!("{complete}; {text}")),
            None => (key.kind() == Kind::CronJob).then_some(complete),
        };
    };
    let failed = ends.iter().filter(|(_, succeeded, _)| !succeeded).count();
    let crash = last_crash(world, job).map_or_else(String::new, |text| format!(": {text}"));
    Some(format!(
        "{failed} of {} failed, the last was {} ({reason}){crash}",
        plain_count(ends.len(), "run"),
        job.name()
    ))
}

/// Why the API server accepts no more pods, if the last attempt to create one failed. Otherwise,
/// the second value says when it refused some.
fn refused(world: &World, key: &Key) -> (Option<Obstacle>, Option<String>) {
    let creators = world.below(key).chain([key]);
    let events = creators.filter_map(|creator| world.warning(creator, &REFUSED));
    let Some((event, version)) = events.max_by_key(|(_, version)| version.last) else { return (None, None) };
    let message = &version.message;
    let why = Obstacle::refused(message)
        .unwrap_or_else(|| Obstacle::Refused { by: Refuser::Other, message: message.trim().into() });
    let top = world.owner(key).unwrap_or(key);
    if world.pods.values().all(|pod| pod.owner != Some(top) || pod.created.at <= version.last) {
        return (Some(why), None);
    }
    let (first, last) = (since(world.record, event.first), since(world.record, version.last));
    (None, Some(format!("Could not create pods from {first} to {last}: {why}")))
}

/// The troubles of these pods, the most frequent first: `2 pods Pending: 2 nodes lack CPU`.
pub fn troubles(world: &World, pods: &[&Pod]) -> Vec<String> {
    counted(&pods.iter().filter_map(|pod| trouble::obstacle(world, pod)).collect::<Vec<_>>())
}

fn counted(obstacles: &[Obstacle]) -> Vec<String> {
    let mut found: SortedMap<String, usize> = SortedMap::new();
    for obstacle in obstacles {
        *found.entry(trouble::text(obstacle)).or_default() += 1;
    }
    let mut found: Vec<(String, usize)> = found.into_iter().collect();
    found.order_by_key(|(_, pods)| std::cmp::Reverse(*pods));
    let more: usize = found.iter().skip(TROUBLES).map(|(_, pods)| pods).sum();
    let mut lines: Vec<String> =
        found.iter().take(TROUBLES).map(|(trouble, pods)| format!("{} {trouble}", plain_count(*pods, "pod"))).collect();
    if more > 0 {
        lines.push(format!("{} in other trouble", plain_count(more, "pod")));
    }
    lines
}

/// Whether the pods of the newest template have not replaced the others yet. For other kinds than
/// Deployments, that is known only at the end of the run.
fn roll_out(world: &World, key: &Key, pods: &[&Pod], obstacles: &[String]) -> Option<String> {
    if key.kind() != Kind::Deployment {
        let rollout = world.record.ending.rollouts.iter().find(|it| it.workload == *key && world.is_end())?;
        return Some(format!("The rollout has not finished: {}", rollout.progress));
    }
    let sets: Vec<&Key> = world.below(key).filter(|set| set.kind() == Kind::ReplicaSet).collect();
    let prefix = format!("{}-", newest(world, &sets)?.name());
    let alive = || pods.iter().filter(|pod| pod.deleted.is_none());
    let updated = alive().filter(|pod| pod.key.name().starts_with(&prefix)).count();
    let old = alive().count() - updated;
    if old == 0 || sets.len() < 2 {
        return None;
    }
    let begun = world.updates.get(key).into_iter().flatten();
    let begun =
        begun.last().map_or_else(String::new, |entry| format!(" that began at {}", since(world.record, entry.at)));
    let why = if obstacles.is_empty() { String::new() } else { format!(": {}", obstacles.join("; ")) };
    Some(format!("The rollout{begun} has not finished, {old} old and {updated} new pods exist{why}"))
}

/// The ReplicaSet that was created or grew last. A roll-back lets an old one grow again.
fn newest<'r>(world: &World<'r>, sets: &[&'r Key]) -> Option<&'r Key> {
    let mut sizes: SortedMap<&Key, u64> = SortedMap::new();
    let mut newest = None;
    for entry in world.record.facts.iter().take_while(|entry| entry.at <= world.at) {
        let Subject::Object(set) = &entry.fact.subject else { continue };
        if !sets.contains(&set) {
            continue;
        }
        let has_grown = matches!(*entry.fact.change(), Change::ScaledTo(size) if sizes.insert(set, size).is_some_and(|before| size > before));
        if has_grown || matches!(entry.fact.what, What::Created { .. }) {
            newest = Some(set);
        }
    }
    newest
}

/// The worst shortage so far, with its cause.
fn past(world: &World, key: &Key, lasts: bool) -> Option<String> {
    let all = shortage::all(world, |subject| subject == key);
    if lasts {
        // The troubles of the pods already tell of crashes.
        let last = all.last().filter(|last| last.until.is_none() && last.is_from_outside(world))?;
        return Some(format!("This began at {}{}", since(world.record, last.from.at), last.reason(world)));
    }
    // A pod of a Job is not ready for a moment when it has done its work.
    let worst = shortage::worst(world, &all).filter(|_| !key.kind().is_finite())?;
    let more = if all.len() > 1 { format!(", the longest of {} times", all.len()) } else { String::new() };
    let (missing, when) = (plain_count(worst.most as usize, "pod"), worst.when(world));
    Some(format!("Was short of up to {missing} {when}{more}{}", worst.reason(world)))
}
