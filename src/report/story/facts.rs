//! Selects the facts of a story and turns them into lines.

use clustersim_base::words::plain_count;
use clustersim_base::{Duration, FactId, Name, Order, SortedMap, SortedSet, Time};
use clustersim_objects::{Key, Kind};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::reasons::StepRole;
use clustersim_protocol::wire::{Address, NodeId};
use clustersim_simulator::engine::record::{Entry, FaultInfo, Record};

use super::object::{Led, Topic};
use super::words::{self, impersonal, who};
use crate::causes::links;
use crate::model::{Bucket, Model, is_slice, path_name, targets_kubelet};
use crate::{buckets, times};

/// Similar facts share a line if less time than this passes between them. The pods of a roll-out
/// follow each other faster, and the steps of a recovery more slowly.
const TOGETHER: Duration = Duration::from_secs(5);

/// A line of a story.
pub struct Line<'r> {
    pub at: Time,
    pub text: String,
    /// The fact whose causes stand below the line; `None` for a sum of requests.
    pub entry: Option<&'r Entry>,
    /// All facts that share the line.
    pub stands_for: Vec<FactId>,
}

/// The facts of a story, in order of time.
pub fn about<'r>(record: &'r Record, topic: &Topic) -> Vec<&'r Entry> {
    let faults = Faults::new(record);
    let pick: Box<dyn FnMut(&Entry) -> bool> = match topic {
        Topic::Object(key) => match key.kind() {
            Kind::Pod => {
                // Faults of the pod's node belong to its story.
                let mut node: Option<Name> = None;
                Box::new(move |entry| {
                    let own = is_object(entry, key);
                    match &entry.fact.what {
                        What::PodBound { node: bound, .. } if own => node = Some(bound.clone()),
                        What::Removed { .. } | What::Created { .. } if own => node = None,
                        _ => {}
                    }
                    own || node.as_ref().is_some_and(|node| faults.hit(entry, node))
                })
            }
            Kind::Node => {
                let name = Name::new(key.name());
                let number = record.scenario.nodes.iter().position(|node| node.name == name);
                let kubelet = number.map(|number| Subject::Actor(Address::Kubelet(NodeId(number as u32))));
                // The pods on the node.
                let mut pods = SortedSet::new();
                Box::new(move |entry| {
                    let kubelet = Some(&entry.fact.subject) == kubelet.as_ref();
                    let of_pod = match (&entry.fact.subject, &entry.fact.what) {
                        (Subject::Object(pod), What::PodBound { node, .. }) if *node == name => {
                            pods.insert(pod.clone())
                        }
                        (Subject::Object(pod), What::DeletionMarked { .. } | What::Decided { .. }) => {
                            pods.contains(pod)
                        }
                        (Subject::Object(pod), What::Removed { .. }) => pods.remove(pod),
                        _ => false,
                    };
                    is_object(entry, key) || kubelet || of_pod || faults.hit(entry, &name)
                })
            }
            kind if kind.is_workload() => {
                let below = below(record, key);
                Box::new(move |entry| {
                    let Subject::Object(subject) = &entry.fact.subject else { return false };
                    let of_pod = subject.kind() == Kind::Pod
                        && matches!(
                            entry.fact.what,
                            What::Created { .. }
                                | What::DeletionMarked { .. }
                                | What::Removed { .. }
                                | What::ContainerExited { .. }
                                | What::Unschedulable { .. }
                                | What::Nominated { .. }
                                | What::Scaling(_)
                        );
                    subject == key || below.contains(subject) && (of_pod || subject.kind() != Kind::Pod)
                })
            }
            Kind::Service => Box::new(move |entry| is_object(entry, key) || is_slice_of(entry, key)),
            _ => Box::new(move |entry| is_object(entry, key)),
        },
        Topic::Fault(number) => {
            return Begun::faults(record).get(*number).map_or_else(Vec::new, |begun| caused_by(record, begun));
        }
        Topic::Step(number) => {
            return Begun::steps(record).get(*number).map_or_else(Vec::new, |begun| caused_by(record, begun));
        }
        Topic::Etcd => Box::new(|entry| matches!(entry.fact.subject, Subject::Actor(Address::Etcd(_)))),
        Topic::Lease(Led::ControllerManager) => {
            Box::new(|entry| matches!(entry.fact.subject, Subject::Actor(Address::Manager(_))))
        }
        Topic::Lease(Led::Scheduler) => {
            Box::new(|entry| matches!(entry.fact.subject, Subject::Actor(Address::Scheduler(_))))
        }
    };
    let mut pick = pick;
    record.facts.iter().filter(|entry| pick(entry)).collect()
}

fn is_object(entry: &Entry, key: &Key) -> bool {
    matches!(&entry.fact.subject, Subject::Object(subject) if subject == key)
}

/// Whether the fact is about an EndpointSlice of the Service.
fn is_slice_of(entry: &Entry, service: &Key) -> bool {
    matches!(&entry.fact.subject, Subject::Object(slice) if is_slice(slice, service))
}

/// The pods and workloads that belong to a workload. The record names the top-level workload as
/// their owner, so the pods of a workload in between, such as a Deployment's ReplicaSet, are
/// recognised by their names.
fn below(record: &Record, workload: &Key) -> SortedSet<Key> {
    let created = || {
        record.facts.iter().filter_map(|entry| match (&entry.fact.subject, &entry.fact.what) {
            (Subject::Object(key), What::Created { owner: Some(owner), .. }) => Some((key, owner)),
            _ => None,
        })
    };
    let above = created().find(|(key, _)| *key == workload).map(|(_, owner)| owner);
    let prefix = format!("{}-", workload.name());
    let is_below = |(key, owner): &(&Key, &Key)| match above {
        None => *owner == workload,
        Some(above) => *owner == above && key.kind() == Kind::Pod && key.name().starts_with(&prefix),
    };
    created().filter(is_below).map(|(key, _)| key.clone()).collect()
}

/// A fault or step of the scenario that began in the run.
pub struct Begun<'r> {
    /// Its number in the plan.
    pub number: u32,
    pub began: &'r Entry,
    pub description: &'r Name,
    is_fault: bool,
}

impl<'r> Begun<'r> {
    fn all(record: &'r Record) -> impl Iterator<Item = Begun<'r>> {
        record.facts.iter().filter_map(|began| match &began.fact.what {
            What::FaultInjected { fault, description } => {
                Some(Begun { number: *fault, began, description, is_fault: true })
            }
            What::StepBegan { step, description, .. } => {
                Some(Begun { number: *step, began, description, is_fault: false })
            }
            _ => None,
        })
    }

    /// In the order in which they began, as reports number them.
    pub fn faults(record: &'r Record) -> Vec<Begun<'r>> {
        Begun::all(record).filter(|begun| begun.is_fault).collect()
    }

    /// The steps that the scenario lists, in the order in which they began.
    pub fn steps(record: &'r Record) -> Vec<Begun<'r>> {
        Begun::all(record)
            .filter(|begun| !begun.is_fault && begun.began.fact.step_role() != StepRole::Workload)
            .collect()
    }
}

/// The facts that a fault or step led to, with its beginning and end.
pub fn caused_by<'r>(record: &'r Record, begun: &Begun) -> Vec<&'r Entry> {
    // Causes come before their effects.
    let mut caused = SortedSet::<u32>::new();
    let is_own = |what: &What| match what {
        What::FaultInjected { fault, .. } | What::FaultEnded { fault, .. } => begun.is_fault && *fault == begun.number,
        What::StepBegan { step, .. } | What::StepDone { step, .. } | What::StepFailed { step, .. } => {
            !begun.is_fault && *step == begun.number
        }
        _ => false,
    };
    let facts = (0..).zip(&record.facts).zip(links(record)).filter_map(|((position, entry), (cause, _))| {
        let is_caused = is_own(&entry.fact.what) || cause.is_some_and(|cause| caused.contains(&cause));
        caused.extend(is_caused.then_some(position));
        is_caused.then_some(entry)
    });
    facts
        .filter(|entry| {
            !matches!(
                entry.fact.what,
                What::Traffic { .. }
                    | What::TrafficSpan(_)
                    | What::ResponseTimes { .. }
                    | What::Calls(_)
                    | What::EtcdOperations { .. }
            )
        })
        .collect()
}

/// The targets of each fault.
struct Faults<'r> {
    record: &'r Record,
    by_number: SortedMap<u32, &'r FaultInfo>,
}

impl<'r> Faults<'r> {
    fn new(record: &'r Record) -> Faults<'r> {
        // The record lists faults in the order in which they began.
        let began = record.facts.iter().filter_map(|entry| match &entry.fact.what {
            What::FaultInjected { fault, .. } => Some(*fault),
            _ => None,
        });
        Faults { record, by_number: began.zip(&record.scenario.faults).collect() }
    }

    /// Whether the fact is the beginning or the end of a fault that affects the node.
    fn hit(&self, entry: &Entry, node: &Name) -> bool {
        let (What::FaultInjected { fault, .. } | What::FaultEnded { fault, .. }) = &entry.fact.what else {
            return false;
        };
        let Some(info) = self.by_number.get(fault) else { return false };
        info.targets.iter().any(|target| target == node) || targets_kubelet(self.record, info, node)
    }
}

/// Facts that share a line.
struct Group<'r> {
    first: &'r Entry,
    last: &'r Entry,
    /// In order of time.
    all: Vec<&'r Entry>,
}

/// The lines of a story.
pub fn lines<'r>(record: &'r Record, topic: &Topic, facts: &[&'r Entry]) -> Vec<Line<'r>> {
    let mut groups: Vec<Group> = Vec::new();
    let mut open: SortedMap<String, usize> = SortedMap::new();
    for entry in facts.iter().copied() {
        let Some(name) = group(topic, entry) else {
            groups.push(Group { first: entry, last: entry, all: vec![entry] });
            continue;
        };
        match open.get(&name).map(|&at| &mut groups[at]).filter(|group| entry.at.since(group.last.at) < TOGETHER) {
            Some(group) => {
                group.last = entry;
                group.all.push(entry);
            }
            None => {
                open.insert(name, groups.len());
                groups.push(Group { first: entry, last: entry, all: vec![entry] });
            }
        }
    }
    let mut lines: Vec<Line> = groups.iter().map(|group| line(record, topic, group)).collect();
    if let Topic::Object(key) = topic
        && key.kind() == Kind::Service
    {
        traffic(record, key, &mut lines);
    }
    if let Topic::Object(key) = topic
        && !record.unfinished.is_empty()
    {
        let below = below(record, key);
        for step in &record.unfinished {
            if step.objects.iter().any(|object| object == key || below.contains(object)) {
                let text = format!("{} had not finished: {}", step.description, step.reason);
                lines.push(Line { at: record.scenario.end, text, entry: None, stands_for: Vec::new() });
            }
        }
    }
    lines.order_by_key(|line| (line.at, line.entry.map(|entry| entry.id)));
    lines
}

/// The name of the group of similar facts that a fact may share a line with; `None` if it gets its
/// own.
fn group(topic: &Topic, entry: &Entry) -> Option<String> {
    let topic = match topic {
        Topic::Object(topic) => Some(topic),
        Topic::Fault(_) | Topic::Step(_) => None,
        Topic::Etcd | Topic::Lease(_) => return None,
    };
    let Subject::Object(subject) = &entry.fact.subject else { return None };
    match &entry.fact.what {
        What::Replicas { .. } | What::Endpoints { .. } => Some(format!("{} {subject}", entry.fact.what.kind())),
        What::Scaling(it) if matches!(**it, clustersim_protocol::wire::scaling::Scaling::Stays(_)) => {
            Some(it.kind().to_owned())
        }
        // Each nomination displaces other pods.
        What::Nominated { .. } => None,
        what if topic.is_none() => Some(format!("{} {} {}", what.kind(), subject.kind(), outcome(what))),
        what if Some(subject) != topic && subject.kind() == Kind::Pod => {
            Some(format!("{} {}", what.kind(), outcome(what)))
        }
        _ => None,
    }
}

/// What facts of one kind must have in common to share a line. Otherwise a crash could hide behind
/// the normal end of another container.
fn outcome(what: &What) -> String {
    match what {
        What::Tainted { taint, .. } | What::Untainted { taint, .. } => taint.to_string(),
        What::ContainerExited { container, code, out_of_memory } => {
            format!("{container} {code} {}", out_of_memory.is_some())
        }
        What::PodReady { ready, .. } => ready.to_string(),
        What::PodPhase { phase, .. } => phase.name().to_owned(),
        What::NodeReady { status, .. } => status.to_string(),
        _ => String::new(),
    }
}

fn line<'r>(record: &Record, topic: &Topic, group: &Group<'r>) -> Line<'r> {
    let Group { first, last, all } = group;
    let stands_for = all.iter().map(|entry| entry.id).collect();
    let counts = matches!(first.fact.what, What::Replicas { .. } | What::Endpoints { .. });
    if all.len() == 1 || counts {
        // Of a count that changes step by step, only the last value is shown.
        let words = words::words(record, &last.fact).happened;
        let mut text = sentence(record, topic, last, &words);
        if all.len() > 1 {
            text.push_str(&format!(", after {} changes since {}", all.len(), times::instant(record, first.at)));
        }
        return Line { at: last.at, text, entry: Some(last), stands_for };
    }
    let until =
        if last.at == first.at { String::new() } else { format!(", the last at {}", times::instant(record, last.at)) };
    let kind = match &first.fact.subject {
        Subject::Object(key) if key.kind() != Kind::Pod => key.kind().name().to_owned(),
        _ => "pod".to_owned(),
    };
    let subjects = SortedSet::from_iter(all.iter().map(|entry| who(record, &entry.fact.subject)));
    let more = plain_count(subjects.len() - 1, &format!("more {}", if kind == "Node" { "node" } else { &kind }));
    let (name, words) = (who(record, &first.fact.subject), words::of_several(record, &first.fact));
    let of_first = words::words(record, &first.fact).happened;
    let text = if subjects.len() == 1 {
        format!("{name} {of_first}, and similarly {}{until}", plain_count(all.len() - 1, "more time"))
    } else if all.iter().all(|entry| words::of_several(record, &entry.fact) == words) {
        format!("{name} and {more} {words}{until}")
    } else {
        format!("{name} {of_first}, and similarly {more}{until}")
    };
    Line { at: first.at, text, entry: Some(first), stands_for }
}

/// The words with the subject of the fact in front, unless that is what the story is about.
pub fn sentence(record: &Record, topic: &Topic, entry: &Entry, words: &str) -> String {
    let is_topic = matches!(topic, Topic::Object(key) if is_object(entry, key));
    if is_topic || impersonal(&entry.fact.what) {
        words.to_owned()
    } else {
        format!("{} {words}", who(record, &entry.fact.subject))
    }
}

/// Adds lines about the requests to a Service: when some failed, and the total.
fn traffic<'r>(record: &'r Record, service: &Key, lines: &mut Vec<Line<'r>>) {
    let model = Model::new(record);
    for traffic in model.traffic.iter().filter(|traffic| traffic.service == service) {
        let failing = Vec::from_iter(traffic.buckets.iter().copied().filter(|bucket| bucket.failed() > 0));
        for run in failing.chunk_by(|one, next| next.at.since(one.at) < TOGETHER) {
            let [refused, reset, timeout] = [
                buckets::sum(run, |it| it.refused),
                buckets::sum(run, |it| it.reset),
                buckets::sum(run, |it| it.timeout),
            ];
            let mut kinds = Vec::new();
            for (number, kind) in [(refused, "refused"), (reset, "reset"), (timeout, "timed out")] {
                if number > 0 {
                    kinds.push(format!("{number} {kind}"));
                }
            }
            let until = times::instant(record, run[run.len() - 1].at);
            let failed = plain_count((refused + reset + timeout) as usize, "request");
            let text = format!("until {until} {failed} failed ({})", kinds.join(", "));
            lines.push(Line { at: run[0].from(), text, entry: None, stands_for: Vec::new() });
        }
        let failed = traffic.sum(Bucket::failed);
        let sent = plain_count((traffic.sum(|bucket| bucket.ok) + failed) as usize, "request");
        let text = format!("{} had got {sent}, of which {failed} failed", path_name(service));
        let at = traffic.buckets.last().map_or(model.end, |bucket| bucket.at);
        lines.push(Line { at, text, entry: None, stands_for: Vec::new() });
    }
}
