//! The lines of the summary about containers that ended without a fault of the scenario, and about
//! pods that kubelets evicted.

use clustersim_base::words::{count, grouped, some_of};
use clustersim_base::{Map, Order, SortedMap, SortedSet};
use clustersim_objects::{Key, Phase};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::reasons::{Decision, Eviction};
use clustersim_simulator::engine::obstacle::Obstacle;
use clustersim_simulator::engine::record::Entry;

use super::line::Line;
use crate::Report;
use crate::model::{Model, path_name};

/// Workloads and nodes beyond this number share a line.
const FEW: usize = 2;

/// What happened to the containers of a workload, or of a pod without a controller.
#[derive(Default)]
pub(super) struct Restarts<'r> {
    pub restarts: u64,
    /// The exit code before the last restart.
    pub exit_code: Option<i32>,
    /// Why the kubelet or the runtime ended the container before the last restart, if one did.
    pub ended_by: Option<Obstacle>,
    /// How often a container was killed because it ran out of memory.
    pub oom_kills: u64,
    /// The memory limit of the first container that was killed. Empty if it has none.
    pub memory_limit: &'r str,
}

/// The restarts and OOM kills per workload.
pub(super) type All<'r> = SortedMap<&'r Key, Restarts<'r>>;

/// Adds lines about the restarts in `all`. Other lines have named the rest.
pub(super) fn add(report: &Report, all: &All, lines: &mut Vec<Line>) {
    // Other lines describe Jobs. Their failures are expected to be tried again.
    let is_shown = |(key, tally): &(&&Key, &Restarts)| !key.kind().is_finite() || tally.oom_kills > 0;
    let mut all: Vec<(&&Key, &Restarts)> = all.iter().filter(is_shown).collect();
    all.order_by_key(|(_, tally)| std::cmp::Reverse((tally.oom_kills, tally.restarts)));
    let shown = if all.len() > FEW + 1 { FEW } else { all.len() };
    for (key, tally) in &all[..shown] {
        lines.push(Line::about_the_end(format!("{}: {}", path_name(key), words(tally))));
    }
    if shown < all.len() {
        let restarts: u64 = all[shown..].iter().map(|(_, tally)| tally.restarts).sum();
        let names = some_of(all[shown..].iter().map(|(key, _)| path_name(key)));
        let text = format!("{} of containers in {names}", count(restarts as usize, "restart"));
        lines.push(Line::about_the_end(text));
    }
    add_evictions(report, lines);
}

/// `5 restarts, 2 of them after OOM kills at its limit of 256Mi`
fn words(tally: &Restarts) -> String {
    let restarts = count(tally.restarts as usize, "restart");
    if tally.oom_kills == 0 {
        let code = tally.exit_code.map_or_else(String::new, |code| format!(", the last one after exit code {code}"));
        let why = tally.ended_by.as_ref().map_or(code, |why| format!(", the last one because {why}"));
        return format!("{restarts}{why}");
    }
    let place = match tally.memory_limit {
        "" => " since its node had no memory left".to_owned(),
        limit => format!(" at its limit of {limit}"),
    };
    let kills = if tally.oom_kills == 1 { "an OOM kill" } else { "OOM kills" };
    if tally.oom_kills == tally.restarts {
        return format!("{restarts} after {kills}{place}");
    }
    if tally.oom_kills < tally.restarts {
        return format!("{restarts}, {} of them after {kills}{place}", grouped(tally.oom_kills));
    }
    format!("{}{place}, {restarts}", count(tally.oom_kills as usize, "OOM kill"))
}

/// `, 11 restarts`, to end the line about a workload that lacks pods. Removes the workload, so that
/// it gets no line of its own.
pub(super) fn take_suffix(all: &mut All, workload: &Key) -> String {
    let Some(tally) = all.remove(workload) else { return String::new() };
    let restarts = count(tally.restarts as usize, "restart");
    match tally.oom_kills {
        0 => format!(", {restarts}"),
        kills => format!(", {}, {restarts}", count(kills as usize, "OOM kill")),
    }
}

/// The restarts and OOM kills per workload, without the restarts that a fault caused.
pub(super) fn by_workload<'r>(model: &Model<'r>) -> All<'r> {
    let mut all: SortedMap<&Key, Restarts> = SortedMap::new();
    let mut owners: Map<&Key, &Key> = Map::default();
    for entry in model.record.notable_entries() {
        let Subject::Object(pod) = &entry.fact.subject else { continue };
        match &entry.fact.what {
            What::Created { owner: Some(owner), .. } => {
                owners.insert(pod, owner);
            }
            What::ContainerStarted { attempt: 1.., .. } => {
                let Some((exit, exit_code)) = exit_before(model, entry) else { continue };
                let tally = all.entry(owners.get(pod).copied().unwrap_or(pod)).or_default();
                tally.restarts += 1;
                tally.exit_code = Some(exit_code);
                let is_own =
                    |obstacle: &Obstacle| matches!(obstacle, Obstacle::Exits { .. } | Obstacle::OutOfMemory { .. });
                tally.ended_by = Obstacle::of_fact(&model.record.facts, exit).filter(|obstacle| !is_own(obstacle));
            }
            What::ContainerExited { out_of_memory: Some(limit), .. } if !is_from_fault(model, entry) => {
                let tally = all.entry(owners.get(pod).copied().unwrap_or(pod)).or_default();
                tally.oom_kills += 1;
                if tally.oom_kills == 1 {
                    tally.memory_limit = limit;
                }
            }
            _ => {}
        }
    }
    all
}

/// The exit that led to the start of a container, and its code. `None` if a fault caused it.
fn exit_before<'r>(model: &Model<'r>, start: &Entry) -> Option<(&'r Entry, i32)> {
    let mut next = start.cause;
    while let Some(entry) = next.and_then(|id| model.record.fact(id)) {
        next = entry.cause;
        match entry.fact.what {
            What::ContainerExited { .. } if entry.fact.completes_init_container() => {}
            What::ContainerExited { code, .. } => return (!is_from_fault(model, entry)).then_some((entry, code)),
            What::FaultInjected { .. } | What::FaultEnded { .. } | What::Created { .. } => return None,
            _ => {}
        }
    }
    None
}

/// Whether a fault is the direct cause.
fn is_from_fault(model: &Model, entry: &Entry) -> bool {
    let cause = entry.cause.and_then(|id| model.record.fact(id));
    cause.is_some_and(|cause| matches!(cause.fact.what, What::FaultInjected { .. }))
}

/// Pods that the kubelet of a node evicted.
#[derive(Default)]
pub(super) struct Evicted<'r> {
    pub pods: u64,
    pub resource: &'r str,
    /// The names of their workloads.
    pub of: SortedSet<String>,
}

/// The pods that kubelets evicted from each node, and the resource that the node lacked. It is
/// empty if the pods exceeded limits of their own.
pub(super) fn evictions<'r>(model: &Model<'r>) -> SortedMap<&'r str, Evicted<'r>> {
    let mut nodes: SortedMap<&str, Evicted> = SortedMap::new();
    let mut owners: Map<&Key, &Key> = Map::default();
    let mut bound: Map<&Key, &str> = Map::default();
    let mut resources: Map<&Key, &str> = Map::default();
    if model.pods.iter().all(|pod| !matches!(pod.phase, Phase::Failed)) {
        return nodes;
    }
    for entry in &model.record.facts {
        let Subject::Object(pod) = &entry.fact.subject else { continue };
        match &entry.fact.what {
            What::Created { owner: Some(owner), .. } => {
                owners.insert(pod, owner);
            }
            What::PodBound { node, .. } => {
                bound.insert(pod, node);
            }
            _ if let Decision::Evicted(Eviction::LowOn(resource)) = entry.fact.decision() => {
                resources.insert(pod, resource);
            }
            What::PodPhase { phase: Phase::Failed, reason, .. } if *reason == "Evicted" => {
                let Some(node) = bound.get(pod) else { continue };
                let resource = resources.get(pod).copied().unwrap_or("");
                let evicted = nodes.entry(node).or_insert_with(|| Evicted { resource, ..Evicted::default() });
                evicted.pods += 1;
                evicted.of.insert(path_name(owners.get(pod).copied().unwrap_or(pod)));
            }
            _ => {}
        }
    }
    nodes
}

/// `low on memory`. Pods that exceeded a limit of their own have no resource.
fn eviction_reason(resources: &[&str]) -> String {
    match resources {
        [first, rest @ ..] if rest.iter().any(|other| other != first) => "low on several resources".to_owned(),
        [""] | ["", ..] => "beyond their limits of local storage".to_owned(),
        [first, ..] => format!("low on {first}"),
        [] => String::new(),
    }
}

fn add_evictions(report: &Report, lines: &mut Vec<Line>) {
    let nodes = evictions(&report.model);
    if nodes.len() <= FEW {
        for (node, evicted) in nodes {
            let (pods, of) = (count(evicted.pods as usize, "pod"), some_of(evicted.of.into_iter()));
            let text = format!("{pods} of {of} evicted from {node}: {}", eviction_reason(&[evicted.resource]));
            lines.push(Line::about_the_end(text));
        }
        return;
    }
    let pods: u64 = nodes.values().map(|evicted| evicted.pods).sum();
    let names = some_of(nodes.keys().map(|node| (*node).to_owned()));
    let resources: Vec<&str> = nodes.values().map(|evicted| evicted.resource).collect();
    let text = format!("{} evicted from {names}: {}", count(pods as usize, "pod"), eviction_reason(&resources));
    lines.push(Line::about_the_end(text));
}
