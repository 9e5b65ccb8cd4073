//! What faults and the cloud do to nodes, pods and processes, whatever the control plane knows.

use clustersim_base::{Map, SortedMap, SortedSet, Time};
use clustersim_protocol::wire::fact::What;
use clustersim_protocol::wire::scaling::Scaling;
use clustersim_simulator::engine::plan::FaultKind;

use super::items::Items;
use super::{FactNumber, ItemId, Look, Millis, Truth};
use crate::model::Pod;

/// What a fault does to the programs of its machines.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Programs {
    Continue,
    Pause,
    End,
}

/// The state of a node under a fault of this kind. `None` if the fault only impairs it.
fn loss(kind: FaultKind) -> Option<(&'static str, Programs)> {
    use FaultKind::*;
    Some(match kind {
        PowerLoss => ("powered off", Programs::End),
        Reboot => ("rebooting", Programs::End),
        Freeze => ("frozen", Programs::Pause),
        Partition => ("partitioned", Programs::Continue),
        Kill | KubeletDown => ("kubelet down", Programs::Continue),
        Pause => ("process paused", Programs::Continue),
        ClientTrouble | CertificateExpired | SlowLink | UnreliableLink | RegistryDown | RegistrySlow
        | RegistryUnauthorized | SlowDisk | DiskStall | DiskFull | DiskCorrupt | SlowMachine | RuntimePause
        | ClockDrift | ContainerCrash | NoCapacity | NeverJoins | SpotInterruption | NewBehaviour | Unready
        | ImageMissing | ExternalTrouble | MountFailure | KubeProxyStall | RouteLoss | MetricsDown => {
            return None;
        }
    })
}

pub fn add(items: &mut Items) {
    let model = items.model;
    add_starvations(items);
    if model.faults().is_empty() && model.record.rentals.is_empty() {
        return;
    }
    let (mut beginnings, mut returns) = (Vec::new(), Vec::new());
    let mut starts: Map<ItemId, Vec<Time>> = Map::default();
    for (number, entry) in model.record.facts.iter().enumerate() {
        match (&entry.fact.what, items.subjects[number]) {
            (What::FaultInjected { .. }, _) => beginnings.push(FactNumber(number)),
            (What::ContainerStarted { .. }, Some(pod)) => starts.entry(pod).or_default().push(entry.at),
            (What::Scaling(it), Some(node)) if matches!(**it, Scaling::Returned { .. }) => returns.push((node, number)),
            _ => {}
        }
    }
    let mut pods_of = vec![Vec::new(); model.nodes.len()];
    for &(id, pod) in &items.pods {
        pod.bound.into_iter().for_each(|(_, node)| pods_of[node].push((id, pod)));
    }
    for (node, fact) in returns {
        add_return(items, node, pods_of.get(node.0).map_or(&[], Vec::as_slice), FactNumber(fact));
    }
    for (fault, fact) in model
        .faults()
        .iter()
        .zip(beginnings)
        .filter(|(fault, _)| !fault.variant.is_instant() || fault.until > Some(fault.at))
    {
        let (text, programs) = loss(fault.variant).unwrap_or((fault.variant.name(), Programs::Continue));
        let truth = |look: Look, text: &str, until: Option<Time>| {
            let until = until.filter(|until| *until <= model.end).map(|until| Millis::between(model.start, until));
            Truth { from: Millis::between(model.start, fault.at), until, look, text: text.to_owned(), fact }
        };
        for node in model.nodes_hit(fault) {
            items[ItemId(node)].truths.push(truth(Look::Fault, text, fault.until));
            for &(id, pod) in pods_of[node].iter().filter(|_| programs != Programs::Continue) {
                if pod.alive_at(fault.at) && pod.started.is_some_and(|started| started <= fault.at) {
                    let restart = starts.get(&id).into_iter().flatten().copied().find(|at| *at > fault.at);
                    let runs_again = if programs == Programs::End { restart } else { fault.until };
                    let until = runs_again.into_iter().chain(pod.removed).min();
                    items[id].truths.push(truth(Look::Dead, Look::Dead.style().label, until));
                }
            }
        }
        for (address, id) in &items.processes {
            let machine = model.record.inventory.processes.iter().find(|(it, _)| it == address).map(|(_, name)| name);
            let process = &mut items.all[id.0];
            let is_hit = fault.targets.iter().any(|target| Some(target) == machine || *target == *process.name);
            // The facts of a process say that it has ended.
            if is_hit && programs != Programs::End && !matches!(fault.variant, FaultKind::Kill | FaultKind::KubeletDown)
            {
                process.truths.push(truth(Look::Fault, text, fault.until));
            }
        }
    }
}

fn add_starvations(items: &mut Items) {
    for (number, entry) in items.model.record.notable_facts() {
        let (at, Some(node)) = (items.millis(entry.at), items.subjects[number]) else { continue };
        let truths = &mut items[node].truths;
        if let What::Starved { lack, .. } = entry.fact.what {
            let (text, fact) = (format!("starved of {lack}"), FactNumber(number));
            truths.push(Truth { from: at, until: None, look: Look::Fault, text, fact });
        } else if let (What::Relieved, Some(last)) = (&entry.fact.what, truths.last_mut()) {
            last.until = Some(at);
        }
    }
}

/// Marks the Node and the pods that outlast their machine.
fn add_return(items: &mut Items, node: ItemId, pods: &[(ItemId, &Pod)], fact: FactNumber) {
    let at = items.model.record.facts[fact.0].at;
    let from = items.millis(at);
    let running = pods.iter().filter(|(_, it)| it.alive_at(at) && it.started.is_some());
    let dead = running.map(|(id, _)| (*id, Look::Dead, Look::Dead.style().label));
    for (id, look, text) in dead.chain([(node, Look::Fault, "returned to the cloud")]) {
        let later = items[id].states.partition_point(|(since, _)| *since <= from);
        let mut states = items[id].states.iter().skip(later.saturating_sub(1));
        let until = states.find(|it| matches!(it.1, Look::Absent | Look::Completed | Look::Failed)).map(|it| it.0);
        if later > 0 && until.is_none_or(|until| until.0 >= from.0 + 1000) {
            items[id].truths.push(Truth { from, until, look, text: text.to_owned(), fact });
        }
    }
}

/// How many of these pods count as ready although they don't run, each number from its time on.
pub fn dead_but_ready(items: &Items, pods: &[ItemId]) -> Vec<(Millis, f64)> {
    let mut changes: SortedMap<Millis, f64> = SortedMap::new();
    for pod in pods.iter().map(|id| &items[*id]).filter(|pod| !pod.truths.is_empty()) {
        let edges = pod.truths.iter().flat_map(|truth| truth.until.into_iter().chain([truth.from]));
        let times: SortedSet<Millis> = pod.states.iter().map(|(at, _)| *at).chain(edges).collect();
        let mut counts = false;
        for at in times {
            let state = pod.states[..pod.states.partition_point(|(since, _)| *since <= at)].last();
            let is_dead = pod.truths.iter().any(|truth| truth.from <= at && truth.until.is_none_or(|until| at < until));
            if counts != (is_dead && matches!(state, Some((_, Look::Ready | Look::Protected)))) {
                counts = !counts;
                *changes.entry(at).or_default() += if counts { 1.0 } else { -1.0 };
            }
        }
    }
    let mut sum = 0.0;
    let add = |(at, change)| {
        sum += change;
        (at, sum)
    };
    changes.into_iter().map(add).collect()
}
