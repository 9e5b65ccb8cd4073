//! The states of pods, nodes and processes over time, as the facts report them.

use std::sync::Arc;

use clustersim_base::{Duration, Time};
use clustersim_objects::{Change, Kind, Phase};
use clustersim_protocol::wire::Address;
use clustersim_protocol::wire::fact::{Fact, Subject, What};
use clustersim_protocol::wire::reasons::Decision;
use clustersim_simulator::engine::record::{Role, Sample};

use super::items::Items;
use super::{Item, ItemId, Look, Millis};
use crate::model::{Model, Pod, PodState};

/// The most loads of nodes that are read from the samples.
const MOST_LOADS: usize = 200_000;
/// A new node that is NotReady for longer is in trouble.
const JOINING: Duration = Duration::from_secs(60);

pub fn add(items: &mut Items) {
    add_pods(items);
    let mut nodes = vec![NodeState::default(); items.model.nodes.len()];
    let mut last = (&Subject::Run, None);
    for entry in &items.model.record.facts {
        let (subject, what) = (&entry.fact.subject, &entry.fact.what);
        if subject != last.0 {
            last = (subject, items.subject(subject));
        }
        items.subjects.push(last.1);
        let Some(id) = last.1 else { continue };
        let at = items.millis(entry.at);
        let look = match subject {
            Subject::Object(key) if key.kind() == Kind::Pod => {
                refine_pod(items.model, &mut items[id], at, &entry.fact);
                None
            }
            Subject::Object(_) => nodes.get_mut(id.0).map(|node| node.after(&entry.fact)),
            Subject::Actor(address) if items.processes.contains_key(address) => {
                of_process(*address, items[id].last_look(), what)
            }
            Subject::Actor(_) | Subject::Place(_) | Subject::Run => None,
        };
        if let Some(look) = look {
            items[id].enter(at, look);
        }
    }
    mark_late_nodes(items);
    add_first_roles(items);
    add_loads(items);
    // If the scheduler ran alone, the plan's control plane never started.
    if !items.processes.iter().any(|(address, id)| matches!(address, Address::Etcd(_)) && !items[*id].states.is_empty())
    {
        std::mem::take(&mut items.processes).into_values().for_each(|id| items[id].states.clear());
    }
}

/// The states of a pod, without the moment in which it is not ready because its work is done.
pub fn of_pod<'p>(pod: &'p Pod) -> impl Iterator<Item = &'p (Time, PodState)> {
    let is_last = |pair: &&[(Time, PodState)]| (pair[0].1, pair[1].1) == (PodState::NotReady, PodState::Finished);
    let done = (pod.phase == Phase::Succeeded).then(|| pod.states.windows(2).find(is_last)).flatten();
    pod.states.iter().filter(move |state| done.is_none_or(|pair| pair[0] != **state))
}

/// A node of a dump may be NotReady from the start, and a new one may never get ready.
fn mark_late_nodes(items: &mut Items) {
    let end = items.millis(items.model.end);
    for node in &mut items.all[..items.model.nodes.len()] {
        let until = node.states.get(1).map_or(end, |(at, _)| *at);
        if let Some((at, look @ Look::NotYetReady)) = node.states.first_mut()
            && until.0 > at.0 + JOINING.as_millis()
        {
            *look = Look::NotReady;
        }
    }
}

fn add_pods(items: &mut Items) {
    let start = items.model.start;
    let millis = |at| Millis::between(start, at);
    for (id, pod) in &items.pods {
        let item = &mut items.all[id.0];
        for (at, state) in of_pod(pod) {
            let look = match state {
                PodState::Pending => Look::Pending,
                PodState::Starting => Look::Starting,
                PodState::Ready => Look::Ready,
                PodState::NotReady => Look::NotReady,
                PodState::Terminating => Look::Terminating,
                PodState::Finished if pod.phase == Phase::Failed => Look::Failed,
                PodState::Finished => Look::Completed,
            };
            item.enter(millis(*at), look);
        }
        if let Some(removed) = pod.removed {
            item.enter(millis(removed), Look::Absent);
        }
        item.places.push((millis(pod.created), None));
        item.places.extend(pod.bound.map(|(at, node)| (millis(at), Some(ItemId(node)))));
    }
}

/// Adds a state that says why a pod waits. It lasts until the pod's next state.
fn refine_pod(model: &Model, pod: &mut Item, at: Millis, fact: &Fact) {
    let next = pod.states.partition_point(|(since, _)| *since <= at);
    let Some((_, before)) = pod.states[..next].last() else { return };
    let look = match (&fact.what, before) {
        (What::Unschedulable { .. }, Look::Pending) => Look::Unschedulable,
        (What::PullFailed { .. }, Look::Starting | Look::NotReady) => Look::NoImage,
        (What::Pulled { .. } | What::ContainerStarted { .. }, Look::NoImage) => Look::Starting,
        (What::ContainerExited { code, .. }, Look::Starting | Look::NotReady) if *code != 0 => Look::Crashing,
        (_, Look::Ready) if let Decision::EvictionRefused { step } = fact.decision() => {
            let millis = |time| Millis::between(model.start, time);
            let is_first = |end: &Millis| at <= *end && pod.states.get(next).is_none_or(|(later, _)| end < later);
            if let Some(given_up) = model.step(*step).and_then(|step| step.ended).map(millis).filter(is_first) {
                pod.states.insert(next, (given_up, Look::Ready));
            }
            Look::Protected
        }
        _ => return,
    };
    pod.states.insert(next, (at, look));
}

#[derive(Clone, Default)]
struct NodeState {
    exists: bool,
    /// `None` until a new node is Ready or lost.
    is_ready: Option<bool>,
    is_cordoned: bool,
}

impl NodeState {
    fn after(&mut self, fact: &Fact) -> Look {
        match &fact.what {
            What::Created { .. } => self.exists = true,
            What::Removed { .. } => *self = NodeState::default(),
            What::NodeReady { status, .. } => {
                self.exists = true;
                self.is_ready = (self.is_ready.is_some() || status != "False").then_some(status == "True");
            }
            _ if *fact.change() == Change::Cordoned => self.is_cordoned = true,
            _ if *fact.change() == Change::Uncordoned => self.is_cordoned = false,
            _ => {}
        }
        match self.is_ready {
            _ if !self.exists => Look::Absent,
            None => Look::NotYetReady,
            Some(false) => Look::NotReady,
            Some(true) if self.is_cordoned => Look::Cordoned,
            Some(true) => Look::Ready,
        }
    }
}

fn of_process(address: Address, before: Look, what: &What) -> Option<Look> {
    Some(match what {
        What::Started if matches!(address, Address::Etcd(_)) => Look::Follower,
        What::Started | What::StoppedLeading => Look::Running,
        What::Stopped if before == Look::Removed => Look::Removed,
        What::Stopped | What::RefusedToStart { .. } => Look::Down,
        What::BecameFollower { .. } => Look::Follower,
        What::BecameCandidate { .. } => Look::Candidate,
        What::BecameLeader { .. } | What::Leading => Look::Leader,
        What::LeftCluster => Look::Removed,
        _ => return None,
    })
}

/// A member of etcd begins as a follower, which no fact reports. A spare one has no term.
fn add_first_roles(items: &mut Items) {
    for (address, id) in &items.processes {
        let Address::Etcd(member) = address else { continue };
        let position = usize::from(member.0).saturating_sub(1);
        let runs = |sample: &&Sample| sample.etcd.get(position).is_some_and(|it| it.role != Role::Down && it.term > 0);
        let Some(at) = items.model.record.samples.iter().find(runs).map(|it| items.millis(it.at)) else { continue };
        let states = &mut items.all[id.0].states;
        if states.first().is_none_or(|(first, _)| at < *first) {
            states.insert(0, (at, Look::Follower));
        }
    }
}

fn add_loads(items: &mut Items) {
    let model = items.model;
    let mut changed: Vec<&Sample> = model.record.samples.iter().collect();
    // The samples of a saved record share nothing.
    changed.dedup_by(|a, b| Arc::ptr_eq(&a.nodes, &b.nodes) || a.nodes == b.nodes);
    let percent = |part: i64, whole: i64| (i128::from(part) * 100).checked_div(whole.into()).unwrap_or(0) as u32;
    for sample in changed.iter().step_by(changed.len() * model.nodes.len() / MOST_LOADS + 1).chain(changed.last()) {
        let at = items.millis(sample.at);
        for ((item, node), &(pods, cpu, memory)) in items.all.iter_mut().zip(&model.nodes).zip(&*sample.nodes) {
            let (cpu, memory) = (percent(cpu, node.cpu_milli), percent(memory, node.memory_bytes));
            if item.loads.last().is_none_or(|last| (last.1, last.2, last.3) != (pods, cpu, memory)) {
                item.loads.push((at, pods, cpu, memory));
            }
        }
    }
}
