//! Checks whether all pods find a node after the loss of nodes.
//!
//! The nodes lose power when the scenario has ended, and their Node objects are deleted. So their
//! pods are replaced within two minutes, those of StatefulSets too. Nothing else is judged then.
//!
//! Nodes of the same zone and size differ only in their pods. So only the fullest of them is lost.

use clustersim_base::{Duration, Order, SortedMap, SortedSet};
use clustersim_manifest::InputError;
use clustersim_report::model::Model;
use clustersim_scenario::Source;
use clustersim_scenario::loss::Lose;
use clustersim_scenario::units::format_duration;
use clustersim_simulator::engine::record::Record;
use serde_json::{Value, json};

use super::trial::waiting;
use crate::sweep;

/// How long the run goes on after the loss. The garbage collector deletes pods without a node up to
/// 60 s after it (kube-controller-manager `podgc/gc_controller.go`: 40 s of quarantine, and a pass
/// every 20 s).
const AFTER: Duration = Duration::from_secs(180);

/// What happened after the loss of some nodes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Loss {
    /// `worker-3`, or `zone a`.
    pub nodes: String,
    /// The number of pods without a node.
    pub waiting: usize,
    /// The scheduler's message about one of them.
    pub why: Option<String>,
}

/// Simulates the scenario again for each loss. `source` has all settings, and `record` is its run.
pub fn play(lose: Lose, source: &Source, record: &Record) -> Result<Vec<Loss>, Vec<InputError>> {
    let seed = record.scenario.seed;
    let mut losses = Vec::new();
    for (name, nodes) in victims(lose, record) {
        let mut sets = settings(source, record, &nodes);
        sets.push(format!("seed={seed}"));
        let loss = match sweep::play(clustersim_scenario::load(source, &sets)?.plan) {
            Ok(record) => {
                let (waiting, why) = waiting(&Model::new(&record));
                Loss { nodes: name, waiting, why }
            }
            Err(words) => Loss { nodes: name, waiting: 1, why: Some(format!("the simulator panicked: {words}")) },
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
fn victims(lose: Lose, record: &Record) -> Vec<(String, Vec<&str>)> {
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
    let mut sets: SortedSet<Vec<&str>> = SortedSet::new();
    for mut nodes in std::iter::once(fullest).chain(classes.into_values()) {
        nodes.truncate(count);
        nodes.order();
        sets.insert(nodes);
    }
    sets.retain(has_pods);
    sets.into_iter().map(|nodes| (nodes.join(" and "), nodes)).collect()
}
