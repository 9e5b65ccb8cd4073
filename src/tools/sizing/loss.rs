//! Checks whether all pods find a node after the loss of nodes.
//!
//! The nodes lose power when the scenario has ended, and their Node objects are deleted. So their
//! pods are replaced within two minutes, those of StatefulSets too. Nothing else is judged then.
//!
//! Not every loss is simulated. Of the nodes with the same zone and size, the fullest is lost. For
//! the others, the scheduler alone places their pods on the rest, and the worst of these losses are
//! simulated, too: a node with little load may have the only pod that fits nowhere else.

use std::sync::atomic::Ordering::Relaxed;

use clustersim_analysis::Analysis;
use clustersim_analysis::members::Remainder;
use clustersim_base::{Duration, Map, Name, Order, SortedMap, SortedSet, Time};
use clustersim_objects::node::labels::HOSTNAME;
use clustersim_objects::selector::Operator;
use clustersim_objects::{Key, Kind, Object, Pod, Requirement};
use clustersim_protocol::wire::api::Propagation;
use clustersim_scenario::loss::Lose;
use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::plan::{Action, Area, Fault, FaultPlan, Plan, PowerLoss, Step};
use clustersim_simulator::engine::record::Record;
use clustersim_simulator::engine::run::Course;
use clustersim_simulator::host::sim::Run;
use rayon::prelude::*;

use super::Progress;
use super::waiting::{self, Waiting};
use clustersim_whatif::room::Room;

/// How long the run goes on after the loss. The garbage collector deletes pods without a node up to
/// 60 s after it (kube-controller-manager `podgc/gc_controller.go`: 40 s of quarantine, and a pass
/// every 20 s).
const AFTER: Duration = Duration::from_secs(180);
/// The most losses that are simulated because the scheduler alone finds no node for some pod.
const SUSPECTS: usize = 4;
/// The scheduler first gets the losses in this many batches, since each question to it reads the
/// whole cluster.
const BATCHES: usize = 24;

/// What happened after the loss of some nodes.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Loss {
    /// `worker-3`, or `zone a`.
    pub nodes: String,
    /// The number of pods without a node.
    pub waiting: usize,
    /// The scheduler's message about one of them.
    pub why: Option<String>,
    /// The workloads of these pods.
    pub short: Vec<Key>,
    /// The ones among these that need a volume which only the lost nodes can reach.
    pub tied: Vec<Key>,
    /// Whether all these workloads stay within their budgets and majorities.
    pub keeps_enough: bool,
}

/// Simulates the plan again for each loss. `record` is its run, at whose end some pods were
/// `waiting` already.
pub(super) fn simulate(lose: Lose, plan: &Plan, record: &Record, waiting: &Waiting, progress: &Progress) -> Vec<Loss> {
    let victims = victims(lose, plan, record);
    progress.losses.store(victims.len(), Relaxed);
    let simulate = |(name, nodes): (String, Vec<&str>)| {
        let (nodes, lost) = (name, SortedSet::from_iter(nodes.iter().copied()));
        let after = waiting::simulate(with_loss(plan, record, &lost)).map(|(run, after)| (run, after.since(waiting)));
        progress.ended.fetch_add(1, Relaxed);
        match after {
            Ok((run, new)) => {
                let (short, tied) = (new.workloads().cloned().collect(), tied(lose, plan, record, &lost, &new));
                let keeps_enough = new.pods() == 0 || keep_enough(&run, record.scenario.end, &new);
                Loss { nodes, waiting: new.pods(), why: new.why(), short, tied, keeps_enough }
            }
            Err(words) => {
                Loss { nodes, waiting: 1, why: Some(format!("the simulator panicked: {words}")), ..Loss::default() }
            }
        }
    };
    victims.into_par_iter().map(simulate).collect()
}

/// Whether the rule for missing members excuses all that is `waiting` after a loss at this time.
fn keep_enough(run: &Record, at: Time, waiting: &Waiting) -> bool {
    let course = clustersim_analysis::difference::Course::new(&Analysis::new(run), at);
    waiting.workloads().all(|workload| matches!(course.margin(workload).at_end, Some(Remainder::Enough(_))))
}

/// The plan that takes these nodes away at the end of its run, and then goes on.
fn with_loss(plan: &Plan, record: &Record, lost: &SortedSet<&str>) -> Plan {
    let (at, end) = (record.scenario.end, plan.start + plan.duration);
    let mut plan = Plan { duration: at.since(plan.start) + AFTER, expectations: Vec::new(), ..plan.clone() };
    plan.traffic.iter_mut().filter(|source| source.end == end).for_each(|source| source.end = at + AFTER);
    let on =
        plan.nodes.iter().filter(|node| lost.contains(node.shape.name.as_str())).map(|node| node.machine).collect();
    let (description, fault) = (Name::new("power loss of the lost nodes"), Fault::PowerLoss(PowerLoss { on }));
    plan.faults.push(FaultPlan {
        at,
        until: None,
        description,
        fault,
        lookup: None,
        area: Area::default(),
        drawn: None,
        entry: None,
    });
    plan.steps.extend(lost.iter().map(|node| {
        let action = Action::Delete { key: Key::node(node), grace_seconds: None, propagation: Propagation::Background };
        Step {
            at,
            description: format!("delete node/{node}").into(),
            action,
            may_fail: false,
            is_workload: false,
            is_arrival: false,
        }
    }));
    plan
}

/// The workloads with a waiting pod whose volume is in the lost zone, or on one of the lost nodes.
/// No new node can reach it. Volumes that the run itself creates are not known here.
fn tied(lose: Lose, plan: &Plan, record: &Record, lost: &SortedSet<&str>, waiting: &Waiting) -> Vec<Key> {
    let zone = record.scenario.nodes.iter().find(|node| lose == Lose::Zone && lost.contains(node.name.as_str()));
    let is_lost = |it: &Requirement| {
        let is_gone = |value: &Name| match it.key == HOSTNAME {
            true => lost.contains(value.as_str()),
            false => it.key.ends_with("/zone") && zone.is_some_and(|node| node.zone == *value),
        };
        it.operator == Operator::In && it.values.iter().all(is_gone)
    };
    let objects: Map<Key, &Object> = plan.manifests().map(|object| (object.key(), object)).collect();
    let is_out_of_reach = |claim: Key| {
        let volume = &objects.get(&claim)?.as_persistent_volume_claim()?.spec.volume_name;
        let volume = objects.get(&Key::new(Kind::PersistentVolume, "", volume))?.as_persistent_volume()?;
        let terms = &volume.spec.node_affinity.as_ref()?.required.as_ref()?.node_selector_terms;
        Some(terms.iter().all(|term| term.match_expressions.iter().any(is_lost)))
    };
    let is_tied = |(pod, owner): &&(Key, Key)| {
        // The pods of a StatefulSet keep their names and claims.
        let spec = objects.get(pod).or_else(|| objects.get(owner)).and_then(|object| object.pod_spec());
        let claims = spec.into_iter().flat_map(|spec| &spec.volumes).flat_map(|it| &it.persistent_volume_claim);
        let mut claims = claims.map(|it| Key::new(Kind::PersistentVolumeClaim, pod.namespace(), &it.claim_name));
        claims.any(|claim| is_out_of_reach(claim) == Some(true))
    };
    waiting.unplaced.iter().filter(is_tied).map(|(_, owner)| owner.clone()).collect()
}

/// The nodes to lose, each set with its name. Sets without pods are left out: their loss moves
/// nothing.
fn victims<'r>(lose: Lose, plan: &Plan, record: &'r Record) -> Vec<(String, Vec<&'r str>)> {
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
fn suspects<'r>(plan: &Plan, record: &Record, sets: SortedSet<Vec<&'r str>>) -> Vec<Vec<&'r str>> {
    let (config, duration) = (plan.timings.scheduler.clone(), record.scenario.end.since(plan.start));
    let mut run = Run::new(Plan { duration, ..plan.clone() }, Options::default());
    run.let_sleep(Course::AsPlanned);
    run.run_until(record.scenario.end);
    let observer = run.engine.actors.observer();
    let room = Room::new(observer, &config);
    let owner = |pod: &Pod| observer.workload_of_pod(&Key::pod(&pod.meta.namespace, &pod.meta.name));
    let moves = |pod: &&Pod| {
        pod.meta
            .controller()
            .is_some_and(|it| ![Kind::DaemonSet, Kind::Node].iter().any(|kind| it.kind == *kind.name()))
    };
    let mut by_node: Map<&str, Vec<(usize, &Pod)>> = Map::default();
    for (number, pod) in room.pods.iter().filter_map(|it| Object::as_pod(it)).filter(moves).enumerate() {
        pod.node.iter().for_each(|node| by_node.entry(node.as_str()).or_default().push((number, pod)));
    }
    let pods_on = |lost: &[&str]| -> Vec<&Pod> {
        let pods: SortedMap<usize, &Pod> =
            lost.iter().filter_map(|node| by_node.get(node)).flatten().copied().collect();
        pods.values().copied().collect()
    };
    let unplaced = |lost: &[&str]| -> Vec<Option<&Key>> {
        let left = room.nodes.iter().filter(|node| !lost.contains(&node.meta().name.as_str()));
        room.unplaced(&pods_on(lost), &Vec::from_iter(left.cloned())).into_iter().map(owner).collect()
    };
    let (sets, mut found) = (Vec::from_iter(sets), Vec::new());
    for batch in sets.chunks(sets.len().div_ceil(BATCHES).max(1)) {
        // A workload that has room after all losses of a batch has room after each of them.
        let short = (batch.len() > 2).then(|| unplaced(&batch.concat()));
        let is_short = |pod: &Pod| short.as_ref().is_none_or(|short| short.contains(&owner(pod)));
        let doubtful = batch.iter().filter(|lost| pods_on(lost).into_iter().any(is_short));
        found.extend(doubtful.map(|lost| (unplaced(lost), lost.clone())).filter(|(unplaced, _)| !unplaced.is_empty()));
    }
    found.order_by_key(|(unplaced, _)| std::cmp::Reverse(unplaced.len()));
    let mut seen = SortedSet::new();
    let (new, known): (Vec<_>, Vec<_>) =
        found.into_iter().partition(|(unplaced, _)| unplaced.iter().filter(|owner| seen.insert(**owner)).count() > 0);
    new.into_iter().chain(known).take(SUSPECTS).map(|(_, lost)| lost).collect()
}
