//! The conclusion about a pod.

use clustersim_objects::{Key, Phase};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_simulator::engine::obstacle::Obstacle;
use clustersim_simulator::engine::record::Entry;

use super::world::{Pod, World};
use super::{capital, choice, fault_behind, since, trouble};
use crate::story::{causes, words};

pub fn conclusion(world: &World, key: &Key) -> Vec<String> {
    let Some(pod) = world.pods.get(key) else { return Vec::new() };
    let mut lines = Vec::new();
    if let Some(removed) = pod.removed {
        let marked = pod.deleted.unwrap_or(removed);
        lines.push(format!("Deleted at {}{}", at(world, marked), because(world, marked)));
        if pod.owner.is_none() && pod.phase != Phase::Succeeded {
            lines.push("It has no controller, so nothing creates it again".to_owned());
        }
        lines.extend(choice::of_pod(world.record, pod).map(|rule| format!("Chosen by its ReplicaSet because {rule}")));
        return lines;
    }
    let trouble = trouble::obstacle(world, pod);
    match &trouble {
        Some(trouble) => lines.push(troubled(world, pod, trouble)),
        None if pod.deleted.is_some() => {
            let marked = pod.deleted.unwrap_or(pod.created);
            lines.push(format!("Being deleted since {}{}", at(world, marked), because(world, marked)));
        }
        None if pod.phase == Phase::Succeeded => {
            lines.push("Succeeded: its containers have done their work".to_owned())
        }
        None => {
            let node = pod.node.unwrap_or("no node");
            let since = pod.readiness.map_or_else(String::new, |entry| format!(" since {}", at(world, entry)));
            lines.push(format!("Ready{since} on {node}{}", placed(world, key)));
        }
    }
    lines.extend(restarts(world, pod, trouble.as_ref()));
    lines.extend(trouble::remedy(pod.owner.unwrap_or(key), trouble.iter()));
    if let Some((entry, _)) = trouble::held_up(world, pod) {
        let budgets: Vec<String> =
            trouble::budgets(world, pod.owner.unwrap_or(key)).map(|one| trouble::budget_words(world, one)).collect();
        let budgets = if budgets.is_empty() {
            "its PodDisruptionBudget allows no eviction".to_owned()
        } else {
            budgets.join("; ")
        };
        lines.push(format!("Evictions are refused since {}: {budgets}", at(world, entry)));
    }
    lines
}

/// `Pending since 30.0 s: 2 nodes lack CPU, 1 is unreachable`
fn troubled(world: &World, pod: &Pod, trouble: &Obstacle) -> String {
    let begin = pod.deleted.or(pod.readiness.filter(|_| pod.node.is_some())).unwrap_or(pod.created);
    let (state, why) = (capital(trouble.state()), trouble.to_string());
    let reason = if why.is_empty() { why } else { format!(": {why}") };
    let fault = fault_behind(world, begin).filter(|fault| !reason.contains(fault));
    let fault = fault.map_or_else(String::new, |fault| format!(" (fault: {fault})"));
    format!("{state} since {}{reason}{fault}", at(world, begin))
}

/// The fault behind an entry, in brackets.
fn because_of_fault<'r>(world: &World<'r>, entry: &'r Entry) -> String {
    fault_behind(world, entry).map_or_else(String::new, |fault| format!(" (fault: {fault})"))
}

/// `, because worker-9 had the taint ... since 171.3 s`, with the fault behind that.
fn because<'r>(world: &World<'r>, entry: &'r Entry) -> String {
    match causes(world.record, entry).first() {
        None => String::new(),
        Some(cause) => {
            let fault =
                if words::impersonal(&cause.fact.what) { String::new() } else { because_of_fault(world, cause) };
            format!(", because {}{fault}", words::reason(world.record, cause))
        }
    }
}

/// How the scheduler chose among the nodes that fit, if the run recorded it.
fn placed(world: &World, key: &Key) -> String {
    let about = |entry: &&Entry| matches!(&entry.fact.subject, Subject::Object(subject) if subject == key);
    let considered = world.record.facts.iter().rev().filter(|entry| entry.at <= world.at).filter(about);
    let Some(What::Considered { feasible, best, .. }) =
        considered.map(|entry| &entry.fact.what).find(|what| matches!(what, What::Considered { .. }))
    else {
        return String::new();
    };
    let top = best.first().and_then(|(_, scores)| scores.last());
    let equal = best.iter().filter(|(_, scores)| scores.last() == top).count();
    match (*feasible, equal) {
        (0, _) | (_, 0) => String::new(),
        (1, _) => " (the only node that fit)".to_owned(),
        (all, 1) => format!(" (it had the best score of the {all} nodes that fit)"),
        // The record has only the best nodes.
        (all, equal) if equal == best.len() && all as usize > equal => {
            format!(" (drawn among at least {equal} equal nodes)")
        }
        (_, equal) => format!(" (drawn among {equal} equal nodes)"),
    }
}

/// Containers that ended again and again, although the pod may be ready now. The reason is
/// left out if it is the pod's trouble.
fn restarts(world: &World, pod: &Pod, trouble: Option<&Obstacle>) -> Option<String> {
    let container = pod.containers.values().max_by_key(|container| container.restarts)?;
    let times = match container.restarts {
        0 => return None,
        1 => "Restarted once".to_owned(),
        times => format!("Restarted {times} times"),
    };
    let first = container.failed.map_or_else(String::new, |entry| format!(", first at {}", at(world, entry)));
    let why = trouble::exit(world, container).filter(|exit| Some(exit) != trouble);
    Some(format!("{times}{first}{}", why.map_or_else(String::new, |why| format!(": {why}"))))
}

fn at(world: &World, entry: &Entry) -> String {
    since(world.record, entry.at)
}
