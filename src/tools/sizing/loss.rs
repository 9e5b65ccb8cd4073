//! Checks whether all pods find a node after the loss of nodes.
//!
//! The nodes lose power when the scenario has ended, and their Node objects are deleted. So their
//! pods are replaced within two minutes, those of StatefulSets too. Nothing else is judged then.
//!
//! Not every loss is simulated. Of the nodes with the same zone and size, the fullest is lost. For
//! the others, the scheduler alone places their pods on the rest, and the worst of these losses are
//! simulated, too: a node with little load may have the only pod that fits nowhere else.

use clustersim_base::{Duration, Order, SortedMap, SortedSet};
use clustersim_manifest::InputError;
use clustersim_objects::{Key, Kind, Object, Pod};
use clustersim_scenario::Source;
use clustersim_scenario::loss::Lose;
use clustersim_scenario::units::format_duration;
use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::plan::Plan;
use clustersim_simulator::engine::record::Record;
use clustersim_simulator::host::sim::Run;
use serde_json::{Value, json};

use super::waiting::{self, Waiting};
use clustersim_whatif::room::Room;

/// How long the run goes on after the loss. The garbage collector deletes pods without a node up to
/// 60 s after it (kube-controller-manager `podgc/gc_controller.go`: 40 s of quarantine, and a pass
/// every 20 s).
const AFTER: Duration = Duration::from_secs(180);
/// The most losses that are simulated because the scheduler alone finds no node for some pod.
const SUSPECTS: usize = 4;

/// What happened after the loss of some nodes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Loss {
    /// `worker-3`, or `zone a`.
    pub nodes: String,
    /// The number of pods without a node.
    pub waiting: usize,
    /// The scheduler's message about one of them.
    pub why: Option<String>,
    /// The workloads of these pods.
    pub short: Vec<Key>,
}

/// Simulates the scenario again for each loss. `source` has all settings. `record` is the run of
/// its `plan`, at whose end some pods were `waiting` already.
pub(super) fn simulate(
    lose: Lose,
    source: &Source,
    plan: Plan,
    record: &Record,
    waiting: &Waiting,
) -> Result<Vec<Loss>, Vec<InputError>> {
    let seed = record.scenario.seed;
    let mut losses = Vec::new();
    for (name, nodes) in victims(lose, plan, record) {
        let mut sets = settings(source, record, &nodes);
        sets.push(format!("seed={seed}"));
        let loss = match waiting::simulate(waiting::load(source, &sets)?) {
            Ok((_, after)) => {
                let new = after.since(waiting);
                Loss { nodes: name, waiting: new.pods(), why: new.why(), short: new.workloads().cloned().collect() }
            }
            Err(words) => {
                let why = Some(format!("the simulator panicked: {words}"));
                Loss { nodes: name, waiting: 1, why, short: Vec::new() }
            }
        };
        losses.push(loss);
    }
    Ok(losses)
}

/// The settings that take these nodes away at the end of the scenario.
fn settings(source: &Source, record: &Record, nodes: &[&str]) -> Vec<String> {
    let scenario: Value = serde_json::from_slice(&source.text).expect("a resolved scenario is JSON");
    let count = |field: &str| scenario[field].as_array().map_or(0, Vec::len);
    let length = record.scenario.end.since(record.scenario.start);
    let at = format_duration(length);
    let mut sets = vec![
        format!("duration={}", format_duration(length + AFTER)),
        "expectations=[]".to_owned(),
        format!("faults[{}]={}", count("faults"), json!({ "at": at, "powerLoss": { "nodes": nodes } })),
    ];
    sets.extend(nodes.iter().enumerate().map(|(number, node)| {
        let step = json!({ "at": at, "delete": { "kind": "Node", "name": node } });
        format!("steps[{}]={step}", count("steps") + number)
    }));
    sets
}

/// The nodes to lose, each set with its name. Sets without pods are left out: their loss moves
/// nothing.
fn victims(lose: Lose, plan: Plan, record: &Record) -> Vec<(String, Vec<&str>)> {
    let Some(sample) = record.samples.last() else { return Vec::new() };
    let nodes = record.scenario.nodes.iter().zip(sample.nodes.iter());
    let mut nodes: Vec<_> = nodes.collect();
    let busy: SortedSet<&str> = nodes.iter().filter(|(_, (pods, ..))| *pods > 0).map(|(node, _)| &*node.name).collect();
    let has_pods = |nodes: &Vec<&str>| nodes.iter().any(|node| busy.contains(node));
    // The fullest nodes come first. The sort is stable.
    nodes.order_by_key(|(_, (_, cpu, memory))| std::cmp::Reverse((*cpu, *memory)));
    let mut classes: SortedMap<(&str, i64, i64), Vec<&str>> = SortedMap::new();
    for (node, _) in &nodes {
        let class = match lose {
            Lose::Zone => (&*node.zone, 0, 0),
            Lose::Nodes(_) => (&*node.zone, node.cpu_milli, node.memory_bytes),
        };
        classes.entry(class).or_default().push(&node.name);
    }
    let count = match lose {
        Lose::Zone => {
            let zones = classes.into_iter().filter(|((zone, ..), nodes)| !zone.is_empty() && has_pods(nodes));
            return zones.map(|((zone, ..), nodes)| (format!("zone {zone}"), nodes)).collect();
        }
        Lose::Nodes(count) => count,
    };
    let fullest: Vec<&str> = nodes.iter().map(|(node, _)| &*node.name).collect();
    let mut sets: SortedSet<Vec<&str>> =
        std::iter::once(&fullest).chain(classes.values()).map(|nodes| first(count, nodes.iter().copied())).collect();
    sets.retain(has_pods);
    // Each node with the fullest ones of its class or of all, or with those that have most room.
    let around = classes.values().flat_map(|class| class.iter().map(move |node| (*node, class)));
    let around = around.flat_map(|(node, class)| {
        let others = [
            class.iter().chain(&fullest).copied().take(2 * count).collect(),
            fullest[..count.min(fullest.len())].to_vec(),
        ];
        let emptiest = fullest.iter().rev().copied().take(count).collect();
        others
            .into_iter()
            .chain([emptiest])
            .map(move |others: Vec<&str>| first(count, std::iter::once(node).chain(others)))
    });
    let others: SortedSet<Vec<&str>> = around.filter(|nodes| has_pods(nodes) && !sets.contains(nodes)).collect();
    if !others.is_empty() {
        sets.extend(suspects(plan, record, others));
    }
    sets.into_iter().map(|nodes| (nodes.join(" and "), nodes)).collect()
}

/// The first `count` different nodes, in the order of their names.
fn first<'r>(count: usize, nodes: impl Iterator<Item = &'r str>) -> Vec<&'r str> {
    let mut seen = SortedSet::new();
    let mut nodes: Vec<&str> = nodes.filter(|node| seen.insert(*node)).take(count).collect();
    nodes.order();
    nodes
}

/// The sets of nodes whose pods the scheduler alone can't place on the others at the end of the
/// run. Sets with other workloads than those before them come first, and then the worst.
fn suspects<'r>(plan: Plan, record: &Record, sets: SortedSet<Vec<&'r str>>) -> Vec<Vec<&'r str>> {
    let (config, duration) = (plan.timings.scheduler.clone(), record.scenario.end.since(plan.start));
    let mut run = Run::new(Plan { duration, ..plan }, Options::default());
    run.run_until(record.scenario.end);
    let observer = run.engine.actors.observer();
    let room = Room::new(observer, &config);
    let owner = |pod: &Pod| observer.workload_of_pod(&Key::pod(&pod.meta.namespace, &pod.meta.name));
    let moves = |pod: &&Pod| {
        pod.meta
            .controller()
            .is_some_and(|it| ![Kind::DaemonSet, Kind::Node].iter().any(|kind| it.kind == *kind.name()))
    };
    let mut found = Vec::new();
    for lost in sets {
        let is_lost = |pod: &&Pod| pod.node.as_ref().is_some_and(|node| lost.contains(&node.as_str()));
        let pods: Vec<&Pod> =
            room.pods.iter().filter_map(|it| Object::as_pod(it)).filter(is_lost).filter(moves).collect();
        let left: Vec<_> =
            room.nodes.iter().filter(|node| !lost.contains(&node.meta().name.as_str())).cloned().collect();
        let unplaced: Vec<Option<&Key>> = room.unplaced(&pods, &left).into_iter().map(owner).collect();
        if !unplaced.is_empty() {
            found.push((unplaced, lost));
        }
    }
    found.order_by_key(|(unplaced, _)| std::cmp::Reverse(unplaced.len()));
    let mut seen = SortedSet::new();
    let (new, known): (Vec<_>, Vec<_>) =
        found.into_iter().partition(|(unplaced, _)| unplaced.iter().filter(|owner| seen.insert(**owner)).count() > 0);
    new.into_iter().chain(known).take(SUSPECTS).map(|(_, lost)| lost).collect()
}
