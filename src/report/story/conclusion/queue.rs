//! Why a job waits or has waited in a queue of Kueue, and who has preempted it.

use clustersim_objects::{Key, Kind};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::queueing::{QueueStep, Queueing, holds_in_words};
use clustersim_simulator::engine::record::{Entry, Record};

use super::{World, since};

/// The object about which Kueue decides for this one: itself, its owner, or its gang.
fn job_of<'r>(record: &'r Record, decisions: &[(&'r Key, &Entry, &Queueing)], key: &Key) -> Option<&'r Key> {
    let subject = Subject::Object(key.clone());
    let created =
        record.facts.iter().find(|it| it.fact.subject == subject && matches!(it.fact.what, What::Created { .. }));
    let owner = created
        .and_then(|entry| if let What::Created { owner, .. } = &entry.fact.what { owner.as_ref() } else { None });
    let of_pods = &record.inventory.statuses.pod_jobs;
    let gang = of_pods
        .iter()
        .find(|(id, _)| created.is_some_and(|entry| entry.id == *id))
        .and_then(|(_, job)| job.gang.as_ref());
    let first_of_gang = gang.and_then(|gang| first_pod_of(record, gang));
    let is_job_set_above = |job: &Key| {
        let is_prefix = key.name().strip_prefix(job.name()).is_some_and(|rest| rest.starts_with('-'));
        job.kind().is_job_set() && job.namespace() == key.namespace() && is_prefix && key.kind() != Kind::Node
    };
    let jobs = || decisions.iter().map(|(job, ..)| *job);
    let exact = jobs().find(|job| [Some(key), owner, first_of_gang].contains(&Some(job)));
    exact.or_else(|| jobs().find(|job| is_job_set_above(job)))
}

pub fn first_pod_of<'r>(record: &'r Record, gang: &str) -> Option<&'r Key> {
    let (id, _) = record.inventory.statuses.pod_jobs.iter().find(|(_, job)| job.gang.as_deref() == Some(gang))?;
    if let Subject::Object(key) = &record.fact(*id)?.fact.subject { Some(key) } else { None }
}

pub fn conclusion(world: &World, key: &Key) -> Vec<String> {
    let record = world.record;
    let mut decisions = Vec::new();
    for entry in record.notable_entries().take_while(|entry| entry.at <= world.at) {
        if let (Subject::Object(job), Some(queueing)) = (&entry.fact.subject, entry.fact.what.queueing()) {
            decisions.push((job, entry, queueing));
        }
    }
    let Some(job) = (!decisions.is_empty()).then(|| job_of(record, &decisions, key)).flatten() else {
        return Vec::new();
    };
    decisions.retain(|(other, _, queueing)| *other == job && !matches!(queueing.step, QueueStep::NodeReplaced(_)));
    let mut sentences = Vec::new();
    let is_wait = |(.., queueing): &&(&Key, &Entry, &Queueing)| matches!(queueing.step, QueueStep::Waits(_));
    if let Some(((_, entry, last), earlier)) = decisions.split_last() {
        let first_wait = earlier.iter().rev().take_while(is_wait).last();
        match (&last.step, first_wait) {
            (QueueStep::Waits(holds), _) => {
                let from = since(record, first_wait.map_or(entry.at, |(_, first, _)| first.at));
                sentences.push(format!(
                    "The job has waited in {} since {from}: {}",
                    last.place(),
                    holds_in_words(holds)
                ));
            }
            (QueueStep::Admitted { .. }, Some((_, first, _))) => {
                let (.., waiting) = earlier[earlier.len() - 1];
                let [from, until] = [first.at, entry.at].map(|at| since(record, at));
                sentences.push(format!("At {until}, the job was {last}"));
                sentences.push(format!("From {from} on, it had been {waiting}"));
            }
            (QueueStep::Admitted { .. }, None) => {
                sentences.push(format!("At {}, the job was {last}", since(record, entry.at)))
            }
            (QueueStep::Evicted(_) | QueueStep::NodeReplaced(_), _) => {}
        }
    }
    if let Some((_, entry, evicted)) = decisions.iter().rfind(|(.., it)| matches!(it.step, QueueStep::Evicted(_))) {
        sentences.push(format!("At {}, the job was {evicted}", since(record, entry.at)));
    }
    sentences
}
