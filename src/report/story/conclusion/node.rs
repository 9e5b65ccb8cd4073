//! The conclusion about a node: its state, and what becomes of its pods.

use clustersim_base::words::plain_count;
use clustersim_base::{Duration, Map, Name};
use clustersim_controllers::node_lifecycle::stops_evictions;
use clustersim_objects::{Key, Phase};
use clustersim_protocol::wire::fact::What;
use clustersim_simulator::engine::obstacle::Obstacle;
use clustersim_simulator::engine::record::Entry;

use super::world::{Node, Pod, World};
use super::{reason, since, trouble};

/// The taint that evicts the pods of a lost node follows within one pass of the controller, unless
/// a rate or the state of the zone delays it.
const TAINTED_SOON: Duration = Duration::from_secs(10);

pub fn conclusion(world: &World, key: &Key) -> Vec<String> {
    let Some(node) = world.nodes.get(key.name()) else { return Vec::new() };
    let at = |entry: &Entry| since(world.record, entry.at);
    if let Some(removed) = node.removed {
        return vec![format!("Removed at {}{}", at(removed), reason(world.record, removed))];
    }
    let pods = pods_on(world, key);
    let mut lines = Vec::new();
    match node.readiness {
        Some(entry) if !node.is_ready => {
            lines.push(format!("Not Ready since {}{}", at(entry), reason(world.record, entry)));
            lines.extend(fate(world, key, node, &pods, "Its"));
        }
        Some(entry) => lines.push(format!("Ready since {}, with {}", at(entry), plain_count(pods.len(), "pod"))),
        None => lines.push("Has never reported that it is Ready".to_owned()),
    }
    lines.extend(node.cordoned.map(|entry| format!("Cordoned since {}{}", at(entry), reason(world.record, entry))));
    let held = pods.iter().find(|pod| trouble::held_up(world, pod).is_some());
    if let Some(workload) = held.map(|pod| pod.owner.unwrap_or(pod.key)) {
        lines.extend(trouble::refused(world, workload, &pods));
    }
    if node.is_ready && node.cordoned.is_some() {
        let mut bound = world.pods.values().filter(|pod| pod.removed.is_none() && pod.node == Some(key.name()));
        lines.extend(bound.find_map(|pod| terminating(world, pod)));
    }
    let evicted = world.pods.values().filter(|pod| pod.node == Some(key.name()) && pod.phase == Phase::Failed);
    let evicted: Vec<&Pod> = evicted.filter(|pod| pod.reason == "Evicted").collect();
    if let Some(why) = evicted.iter().find_map(|pod| pod.eviction()) {
        lines.push(format!("Its kubelet evicted {}: {why}", plain_count(evicted.len(), "pod")));
    }
    lines
}

/// A pod whose end a drain waits for.
fn terminating(world: &World, pod: &Pod) -> Option<String> {
    let marked = pod.deleted?;
    let What::DeletionMarked { grace_seconds, .. } = marked.fact.what else { return None };
    let (name, at) = (pod.key.name(), since(world.record, marked.at));
    Some(match trouble::obstacle(world, pod) {
        Some(why @ Obstacle::Finalizers(_)) => format!("Pod {name} has been Terminating since {at}: {why}"),
        _ => format!("Pod {name} has been Terminating since {at}, with a grace period of {grace_seconds} s"),
    })
}

fn pods_on<'w, 'r>(world: &'w World<'r>, key: &Key) -> Vec<&'w Pod<'r>> {
    let is_there = |pod: &&Pod| pod.removed.is_none() && pod.node == Some(key.name()) && !pod.phase.is_terminal();
    world.pods.values().filter(is_there).collect()
}

/// What happens to the pods of a lost node. `its` comes before their number.
fn fate(world: &World, key: &Key, node: &Node, pods: &[&Pod], its: &str) -> Option<String> {
    let evicts = |taint: &str| taint.ends_with(":NoExecute") && taint.starts_with("node.kubernetes.io/");
    let tainted = node.taints.iter().find(|(taint, _)| evicts(taint)).map(|(_, entry)| *entry);
    let (left, gone) = (pods.iter().filter(|pod| pod.deleted.is_none()).count(), deleted(world, key, node));
    if let Some(entry) = tainted {
        let at = since(world.record, entry.at);
        return Some(match (gone, left) {
            (0, 0) => return None,
            (0, left) => format!(
                "{its} {} there until the time in {} tolerations has passed (default 300 s), counted from {at}",
                if left == 1 { "1 pod stays".to_owned() } else { format!("{left} pods stay") },
                if left == 1 { "its" } else { "their" }
            ),
            (gone, 0) => format!("{its} {} evicted", were(gone)),
            (gone, left) => format!("{its} {} evicted, {} still bound to it", were(gone), plain_count(left, "pod")),
        });
    }
    let lost = node.readiness.filter(|entry| left > 0 && world.at.since(entry.at) > TAINTED_SOON)?;
    let zones: Map<&str, &Name> = world.record.scenario.nodes.iter().rev().map(|it| (&*it.name, &it.zone)).collect();
    let zone = |name: &str| zones.get(name).copied();
    let of_zone = || world.nodes.iter().filter(|(name, node)| node.removed.is_none() && zone(name) == zone(key.name()));
    let (all, down) = (of_zone().count(), of_zone().filter(|(_, node)| !node.is_ready).count());
    let everywhere = world.nodes.values().all(|node| node.removed.is_some() || !node.is_ready);
    let place = match zone(key.name()).filter(|zone| !zone.is_empty()) {
        Some(zone) if zone.starts_with("zone") => zone.to_string(),
        Some(zone) => format!("zone {zone}"),
        None => "the cluster".to_owned(),
    };
    let since = since(world.record, lost.at);
    Some(if everywhere {
        format!("{its} {} not evicted: all nodes are lost, so the node lifecycle controller stops evictions", are(left))
    } else if stops_evictions(all - down, down) {
        format!(
            "{its} {} not evicted: {down} of {all} nodes of {place} are lost, so the node lifecycle controller stops \
             evictions there",
            are(left)
        )
    } else {
        format!("{its} {} not evicted yet: no controller has tainted the node since {since}", are(left))
    })
}

/// The number of the node's pods that were marked for deletion since it was lost.
fn deleted(world: &World, key: &Key, node: &Node) -> usize {
    let lost = node.readiness.map(|entry| entry.at);
    let marked = |pod: &&Pod| pod.deleted.is_some_and(|entry| Some(entry.at) >= lost);
    world.pods.values().filter(|pod| pod.node == Some(key.name())).filter(marked).count()
}

fn are(pods: usize) -> String {
    if pods == 1 { "1 pod is".to_owned() } else { format!("{pods} pods are") }
}

fn were(pods: usize) -> String {
    if pods == 1 { "1 pod was".to_owned() } else { format!("{pods} pods were") }
}
