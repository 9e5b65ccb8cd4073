//! The causes of a fact. The record names one cause for each fact; the functions here correct it
//! where it misleads.

use clustersim_base::{Duration, FactId};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::reasons::PullError;
use clustersim_protocol::wire::{Address, NodeId};
use clustersim_simulator::engine::record::{Entry, Record};

use crate::transfers::last_pull;

/// The causes of a fact, the nearest first.
///
/// A kubelet that restarts reports its pods as not ready until their probes have succeeded again.
/// The record then names the pod's earlier readiness as the cause. The true cause is the start of
/// the kubelet.
///
/// A container that ends by itself does so because of its behaviour, and not because it was
/// started. The record names the cause of its start, so the chain ends at such an exit.
///
/// If a fault made a pull fail, the chain goes from that pull to the fault.
pub fn causes<'r>(record: &'r Record, entry: &'r Entry) -> Vec<&'r Entry> {
    let mut chain = record.chain(entry.id);
    if let Some((last, started)) = chain.iter().enumerate().find_map(|(at, it)| Some((at, restart_behind(record, it)?)))
    {
        chain.truncate(last + 1);
        chain.extend(record.chain(started.id));
    }
    chain.drain(..chain.len().min(1));
    if ran_for(record, entry).is_some() {
        return Vec::new();
    }
    let mut links = [entry].into_iter().chain(chain.iter().copied()).enumerate();
    if let Some((kept, fault)) = links.find_map(|(kept, link)| Some((kept, fault_behind(record, link)?))) {
        chain.truncate(kept);
        chain.push(fault);
    }
    let end = chain.iter().position(|cause| ran_for(record, cause).is_some());
    chain.into_iter().take(end.map_or(usize::MAX, |end| end + 1)).collect()
}

/// The first of the [`causes`].
pub(crate) fn cause<'r>(record: &'r Record, entry: &Entry) -> Option<&'r Entry> {
    let corrected = fault_behind(record, entry).or_else(|| restart_behind(record, entry));
    corrected.or_else(|| record.fact(entry.cause?)).filter(|_| ran_for(record, entry).is_none())
}

/// If a container ended by itself or for lack of memory: how long it had run.
pub(crate) fn ran_for(record: &Record, exited: &Entry) -> Option<Duration> {
    let What::ContainerExited { container, .. } = &exited.fact.what else { return None };
    let before = record.facts.partition_point(|other| other.id < exited.id);
    let mut since_cause = record.facts[..before].iter().rev().take_while(|it| Some(it.id) > exited.cause);
    let started = since_cause.find(|started| {
        matches!(&started.fact.what, What::ContainerStarted { container: name, .. } if name == container)
            && started.fact.subject == exited.fact.subject
    })?;
    // The fact that stops a container is the cause of its end.
    (started.cause == exited.cause).then(|| exited.at.since(started.at))
}

/// The start of the pod's kubelet, if it came between a change of the pod's readiness and the
/// earlier one that the record names as its cause.
fn restart_behind<'r>(record: &'r Record, entry: &Entry) -> Option<&'r Entry> {
    let cause = record.fact(entry.cause?)?;
    let is_readiness = |entry: &Entry| matches!(entry.fact.what, What::PodReady { .. });
    if !is_readiness(entry) || !is_readiness(cause) || cause.fact.subject != entry.fact.subject {
        return None;
    }
    let before = |id: FactId| record.facts.partition_point(|other| other.id < id);
    let node = record.facts[..before(cause.id)].iter().rev().find_map(|bound| match &bound.fact.what {
        What::PodBound { node, .. } if bound.fact.subject == entry.fact.subject => Some(node),
        _ => None,
    })?;
    let kubelet = record.scenario.nodes.iter().position(|info| info.name == *node)?;
    let kubelet = Subject::Actor(Address::Kubelet(NodeId(kubelet as u32)));
    let between = &record.facts[before(cause.id)..before(entry.id)];
    between.iter().rev().find(|started| started.fact.what == What::Started && started.fact.subject == kubelet)
}

/// The fault that made a pull fail, if the fact reports such a pull. The fact's own cause is the
/// reason for the attempt.
pub(crate) fn fault_behind<'r>(record: &'r Record, entry: &Entry) -> Option<&'r Entry> {
    let (Subject::Object(pod), What::PullFailed { image, .. }, Some(PullError::Runtime(error))) =
        (&entry.fact.subject, &entry.fact.what, entry.fact.pull_error())
    else {
        return None;
    };
    let pull = last_pull(record, pod, image, entry.at)?;
    record.fact(pull.fault.filter(|_| pull.error == Some(error))?)
}
