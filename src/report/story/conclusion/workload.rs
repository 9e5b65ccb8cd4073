//! The conclusion about a workload: how many pods it lacks, and what stands in their way.

use clustersim_base::words::plain_count;
use clustersim_base::{Order, SortedMap};
use clustersim_objects::kinds::deployment::StrategyKind;
use clustersim_objects::{Key, Kind, Object};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_simulator::engine::ending::why_refused;
use clustersim_simulator::engine::record::Entry;

use super::trouble::{self, Trouble, exit_words};
use super::world::{Pod, World};
use super::{capital, others, reason, shortage, since};
use crate::{job_lines, rollouts};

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
    let waits = matches!(key.kind(), Kind::StatefulSet | Kind::DaemonSet)
        || deployment.is_some_and(|deployment| deployment.spec.strategy.kind == StrategyKind::Recreate);
    let counts = |pod: &&Pod| pod.deleted.is_none() || waits;
    let pods: Vec<&Pod> = world.pods_of(key).filter(counts).collect();
    let mut lines: Vec<String> = Vec::new();
    let (refused, was_refused) = refused(world, key);
    let mut obstacles: Vec<String> = refused.into_iter().collect();
    obstacles.extend(troubles(world, &pods));
    let (wanted, available) = numbers(world, key, &pods);
    let missing = wanted.saturating_sub(available);
    if missing > 0 {
        let why = if obstacles.is_empty() { String::new() } else { format!(": {}", obstacles.join("; ")) };
        lines.push(format!("Short of {} of {wanted}{why}", plain_count(missing as usize, "pod")));
        obstacles.clear();
    } else if wanted > 0 {
        lines.push(format!("{available} of {wanted} wanted pods are available"));
    } else if !key.kind().is_finite() {
        lines.push("Wants no pods".to_owned());
    }
    lines.extend(roll_out(world, key, &pods, &obstacles));
    let held = world.record.object(key).filter(|_| world.is_end()).and_then(rollouts::held);
    lines.extend(held.map(|why| format!("The roll-out waits: {why}")));
    if obstacles.is_empty() || matches!(key.kind(), Kind::Deployment | Kind::CronJob) {
        lines.extend(past(world, key, missing > 0));
    } else {
        lines.push(capital(&obstacles.join("; ")));
    }
    lines.extend(was_refused);
    lines.extend(trouble::refused(world, key, &pods));
    if missing == 0 && key.kind() == Kind::Deployment {
        lines.extend(evicted(world, key));
    }
    lines.extend(runs(world, key));
    if job_lines::was_forbidden(world.record, key, world.at) {
        lines.push(format!("Runs did not start when they were due: {}", job_lines::FORBIDDEN));
    }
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

/// How the containers of a workload last failed, also those of pods that are gone.
fn last_crash(world: &World, key: &Key) -> Option<String> {
    let is_below = |pod: &&Pod| pod.owner == Some(key) || pod.key.name().starts_with(&format!("{}-", key.name()));
    let containers = world.pods.values().filter(is_below).flat_map(|pod| &pod.containers);
    let failed =
        containers.filter_map(|(name, container)| match container.exited.map(|entry| (entry, &entry.fact.what)) {
            Some((entry, What::ContainerExited { code, .. })) if *code != 0 => Some((entry.id, *name, container)),
            _ => None,
        });
    failed.max_by_key(|(id, ..)| *id).map(|(_, name, container)| exit_words(name, container))
}

/// The pods that kubelets evicted, with the reason for the newest one.
fn evicted(world: &World, key: &Key) -> Option<String> {
    let pods = || world.pods.values().filter(|pod| pod.owner == Some(key) && pod.reason == "Evicted");
    let why = pods().max_by_key(|pod| pod.created.id)?.reported?.strip_prefix("Evicted: ")?;
    let why = why.split(". ").next().unwrap_or(why).trim_end_matches(['.', ' ']);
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
            What::Decided { text } => Some(text),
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
fn refused(world: &World, key: &Key) -> (Option<String>, Option<String>) {
    let creators = world.below(key).chain([key]);
    let events = creators.filter_map(|creator| world.warning(creator, &REFUSED));
    let Some((event, version)) = events.max_by_key(|(_, version)| version.last) else { return (None, None) };
    let message = version.message.as_str();
    let why = why_refused(message).unwrap_or(message).trim();
    let why = quota(why).unwrap_or_else(|| format!("the API server refuses new pods: {why}"));
    let top = world.owner(key).unwrap_or(key);
    if world.pods.values().all(|pod| pod.owner != Some(top) || pod.created.at <= version.last) {
        return (Some(why), None);
    }
    let (first, last) = (since(world.record, event.first), since(world.record, version.last));
    (None, Some(format!("Could not create pods from {first} to {last}: {why}")))
}

/// `exceeded quota: compute, requested: requests.cpu=1, used: requests.cpu=4, limited:
/// requests.cpu=4` becomes `quota compute allows 4 CPU (4 used, 1 more needed)`.
fn quota(message: &str) -> Option<String> {
    let (name, rest) = message.strip_prefix("exceeded quota: ")?.split_once(", requested: ")?;
    let (requested, rest) = rest.split_once(", used: ")?;
    let (used, limited) = rest.split_once(", limited: ")?;
    let amounts = |list: &'_ str| -> SortedMap<String, String> {
        let pairs = list.split(',').filter_map(|pair| pair.trim().split_once('='));
        pairs.map(|(name, amount)| (name.to_owned(), amount.to_owned())).collect()
    };
    let (requested, used) = (amounts(requested), amounts(used));
    let part = |(name, limit): (&String, &String)| {
        let what = match name.as_str() {
            "cpu" | "requests.cpu" => "CPU",
            "memory" | "requests.memory" => "memory",
            "limits.cpu" => "CPU in limits",
            "limits.memory" => "memory in limits",
            other => other,
        };
        let of = |amounts: &SortedMap<String, String>| amounts.get(name).cloned().unwrap_or_else(|| "0".to_owned());
        format!("{limit} {what} ({} used, {} more needed)", of(&used), of(&requested))
    };
    let parts: Vec<String> = amounts(limited).iter().map(part).collect();
    Some(format!("quota {name} allows {}", parts.join(" and ")))
}

/// The troubles of these pods, the most frequent first: `2 pods Pending: 2 nodes lack CPU`.
pub fn troubles(world: &World, pods: &[&Pod]) -> Vec<String> {
    let mut found: SortedMap<Trouble, usize> = SortedMap::new();
    for trouble in pods.iter().filter_map(|pod| trouble::of(world, pod)) {
        *found.entry(trouble).or_default() += 1;
    }
    let mut found: Vec<(Trouble, usize)> = found.into_iter().collect();
    found.order_by_key(|(_, pods)| std::cmp::Reverse(*pods));
    let more: usize = found.iter().skip(TROUBLES).map(|(_, pods)| pods).sum();
    let mut lines: Vec<String> = found
        .iter()
        .take(TROUBLES)
        .map(|(trouble, pods)| format!("{} {}", plain_count(*pods, "pod"), trouble.text()))
        .collect();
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
        return Some(format!("The roll-out has not finished: {}", rollout.progress));
    }
    let sets: Vec<&Key> = world.below(key).filter(|set| set.kind() == Kind::ReplicaSet).collect();
    let prefix = format!("{}-", newest(world, &sets)?.name());
    let alive = || pods.iter().filter(|pod| pod.deleted.is_none());
    let updated = alive().filter(|pod| pod.key.name().starts_with(&prefix)).count();
    let old = alive().count() - updated;
    if old == 0 || sets.len() < 2 {
        return None;
    }
    let begun = own(world, key)
        .filter(|entry| matches!(&entry.fact.what, What::Changed { text, .. } if **text == *"template changed"));
    let begun =
        begun.last().map_or_else(String::new, |entry| format!(" that began at {}", since(world.record, entry.at)));
    let why = if obstacles.is_empty() { String::new() } else { format!(": {}", obstacles.join("; ")) };
    Some(format!("The roll-out{begun} has not finished, {old} old and {updated} new pods exist{why}"))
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
        match &entry.fact.what {
            What::Created { .. } => newest = Some(set),
            What::Changed { text, .. } => {
                let Some(size) = text.strip_prefix("scaled to ").and_then(|size| size.parse().ok()) else { continue };
                if sizes.insert(set, size).is_some_and(|before| size > before) {
                    newest = Some(set);
                }
            }
            _ => {}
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_exceeded_quota_is_told_in_plain_words() {
        let message = "exceeded quota: compute, requested: pods=1,requests.cpu=500m, used: pods=4,requests.cpu=2, \
                       limited: pods=4,requests.cpu=2";
        let expected = "quota compute allows 4 pods (4 used, 1 more needed) and 2 CPU (2 used, 500m more needed)";
        assert_eq!(quota(message).as_deref(), Some(expected));
        assert_eq!(quota("admission webhook denied the request"), None);
    }
}
