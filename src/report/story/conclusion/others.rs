//! The conclusions about objects without pods of their own: autoscalers, disruption budgets,
//! quotas and claims. Of any other object, the last fact is the conclusion.

use clustersim_base::Duration;
use clustersim_controllers::autoscaler::failure::Failure;
use clustersim_manifest::selection::{pod_labels, wanted};
use clustersim_manifest::suggestion;
use clustersim_objects::{
    Condition, ConditionStatus, HorizontalPodAutoscaler, Key, Kind, Object, PodDisruptionBudget, ResourceQuota,
};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_simulator::engine::obstacle::Obstacle;
use clustersim_simulator::engine::record::ending;
use clustersim_simulator::engine::record::{Entry, EventObject, EventVersion, HeldObject};

use super::world::World;
use super::{capital, since, trouble};
use crate::story::{causes, words};

/// An older warning about an autoscaler no longer holds. After 25 events about an object, client-go
/// lets one through every 5 minutes.
const SYNCED: Duration = Duration::from_secs(315);

pub fn conclusion(world: &World, key: &Key) -> Vec<String> {
    if let Some(lines) = terminating(world, key) {
        return lines;
    }
    match world.record.object(key) {
        Some(Object::HorizontalPodAutoscaler(autoscaler)) => vec![autoscaled(world, key, autoscaler)],
        Some(Object::PodDisruptionBudget(budget)) if world.is_end() => vec![budgeted(world, key, budget)],
        Some(Object::ResourceQuota(quota)) if world.is_end() => vec![charged(quota)],
        _ if key.kind() == Kind::PersistentVolumeClaim => claimed(world, key).into_iter().collect(),
        _ => last(world, key).into_iter().collect(),
    }
}

/// An object that was deleted, and that its finalizers or those of its contents keep until the end.
fn terminating(world: &World, key: &Key) -> Option<Vec<String>> {
    let is_life = |entry: &&Entry| {
        matches!(entry.fact.what, What::Created { .. } | What::DeletionMarked { .. } | What::Removed { .. })
    };
    let marked = facts(world, key).rfind(is_life).filter(|it| matches!(it.fact.what, What::DeletionMarked { .. }))?;
    let all = &world.record.ending.held;
    let is_inside = |held: &&HeldObject| key.kind() == Kind::Namespace && held.object.namespace() == key.name();
    let held = all.iter().find(is_inside).or_else(|| all.iter().find(|held| held.object == *key))?;
    let obstacle = Obstacle::Finalizers(held.finalizers.clone());
    let why = if held.object == *key { obstacle.to_string() } else { ending::holding(key.name(), all)? };
    let line = format!("Still Terminating since {}: {why}", since(world.record, marked.at));
    Some([line].into_iter().chain(trouble::remedy(key, [&obstacle].into_iter())).collect())
}

fn facts<'w, 'r>(world: &'w World<'r>, key: &'w Key) -> impl DoubleEndedIterator<Item = &'r Entry> + 'w {
    let until = world.record.facts.partition_point(|entry| entry.at <= world.at);
    let is_own = move |entry: &&Entry| matches!(&entry.fact.subject, Subject::Object(subject) if subject == key);
    world.record.facts[..until].iter().filter(is_own)
}

/// `Was Bound since 31.0 s, because ...`
fn last(world: &World, key: &Key) -> Option<String> {
    let entry = facts(world, key).next_back()?;
    let words = words::words(world.record, &entry.fact);
    let why = causes(world.record, entry)
        .first()
        .map_or_else(String::new, |cause| format!(", because {}", words::reason(world.record, cause)));
    Some(format!("{} at {}{why}", capital(&words.happened), since(world.record, entry.at)))
}

/// The latest event of any type about an object.
fn event<'r>(world: &World<'r>, about: &Key) -> Option<(&'r EventObject, &'r EventVersion)> {
    let events = world.record.events.iter().filter(|event| event.about.key == *about);
    events.filter_map(|event| Some((event, event.version(world.at)?))).max_by_key(|(_, version)| version.last)
}

fn claimed(world: &World, key: &Key) -> Option<String> {
    let bound = facts(world, key).rfind(|entry| matches!(entry.fact.what, What::Changed { .. } | What::Removed { .. }));
    if bound.is_some() {
        return last(world, key);
    }
    let (event, version) = event(world, key)?;
    Some(format!("Pending: {} ({})", version.message.trim(), event.reason))
}

fn charged(quota: &ResourceQuota) -> String {
    let (hard, used) = (&quota.status.hard, &quota.status.used);
    let full = hard.iter().filter(|(name, limit)| used.get(*name).is_some_and(|used| used >= *limit));
    let full: Vec<String> = full.map(|(name, limit)| format!("{name} {limit}")).collect();
    if full.is_empty() { "Has room left".to_owned() } else { format!("Used up: {}", full.join(", ")) }
}

fn budgeted(world: &World, key: &Key, budget: &PodDisruptionBudget) -> String {
    let status = &budget.status;
    let (wants, has, all) = (status.desired_healthy, status.current_healthy, status.expected_pods);
    if all == 0 {
        let pods = pod_labels(world.record.objects.iter().map(|object| &*object.0));
        let selector =
            budget.spec.selector.as_ref().map(|selector| wanted(&selector.match_labels, key.namespace(), &pods));
        return format!(
            "Protects nothing: no pod matches {}",
            selector.unwrap_or_else(|| "an absent selector".to_owned())
        );
    }
    match status.disruptions_allowed {
        0 if wants >= all => {
            format!("Allows no eviction, ever: it needs {wants} healthy pods, and there are only {all}")
        }
        0 => format!("Allows no eviction now: it needs {wants} healthy pods of {all}, and {has} are healthy"),
        more => format!("Allows {more} more evictions now: {has} of {all} pods are healthy, and it needs {wants}"),
    }
}

/// What an autoscaler does, or what keeps it from acting.
fn autoscaled(world: &World, key: &Key, autoscaler: &HorizontalPodAutoscaler) -> String {
    if let Some(why) = obstacle(world, key, autoscaler) {
        return format!("Cannot act: {why}");
    }
    let metrics = facts(world, key).rfind(|entry| matches!(entry.fact.what, What::Autoscaled { .. }));
    match metrics {
        Some(entry) => {
            let words = words::words(world.record, &entry.fact);
            format!("{}, since {}", capital(&words.happened), since(world.record, entry.at))
        }
        None => "Has not judged its metrics yet".to_owned(),
    }
}

/// Why an autoscaler can't act at this time.
fn obstacle(world: &World, key: &Key, autoscaler: &HorizontalPodAutoscaler) -> Option<String> {
    // The condition ScalingLimited says whether a limit applies, which is no obstacle.
    let fails =
        |condition: &&Condition| condition.status == ConditionStatus::False && condition.kind != "ScalingLimited";
    let message = if world.is_end() {
        autoscaler.status.conditions.iter().find(fails)?.message.trim()
    } else {
        let (_, version) = world.warning(key, &[]).filter(|(_, version)| world.at.since(version.last) < SYNCED)?;
        version.message.trim()
    };
    let target = &autoscaler.spec.scale_target_ref;
    Some(match Failure::parse(message) {
        Failure::NoTarget { name, .. } if target.name == name => {
            let kind = Kind::find(&target.api_version, &target.kind);
            let known = world.record.objects.iter().map(|object| object.0.key());
            let known: Vec<Key> = known.filter(|key| Some(key.kind()) == kind).collect();
            format!("there is no {} {name}{}", target.kind, suggestion(name, known.iter().map(Key::name)))
        }
        Failure::MissingRequest { resource, container, .. } => {
            format!("the container {container} of {} has no {resource} request", target.name)
        }
        Failure::NoTarget { .. } | Failure::Other(_) => message.to_owned(),
    })
}

/// The state of the autoscaler of a workload, if it can't act or is at one of its limits.
pub fn autoscaler_of(world: &World, workload: &Key) -> Option<String> {
    let mut autoscalers = world.record.objects.iter().filter_map(|object| object.0.as_horizontal_pod_autoscaler());
    let target = |autoscaler: &&HorizontalPodAutoscaler| {
        let target = &autoscaler.spec.scale_target_ref;
        autoscaler.meta.namespace == *workload.namespace()
            && target.name == *workload.name()
            && Kind::find(&target.api_version, &target.kind) == Some(workload.kind())
    };
    let autoscaler = autoscalers.find(target)?;
    let key = Key::new(Kind::HorizontalPodAutoscaler, &autoscaler.meta.namespace, &autoscaler.meta.name);
    let name = &autoscaler.meta.name;
    if let Some(why) = obstacle(world, &key, autoscaler) {
        return Some(format!("Its autoscaler {name} cannot act: {why}"));
    }
    let last = facts(world, &key).rfind(|entry| matches!(entry.fact.what, What::Autoscaled { .. }))?;
    match &last.fact.what {
        What::Autoscaled { limited_by, wanted, .. } if **limited_by == *"TooManyReplicas" => {
            Some(format!("Its autoscaler {name} wants more pods than its maximum of {wanted}"))
        }
        _ => None,
    }
}
