//! The conclusions about faults and steps of the scenario: what they did to the workloads.

use clustersim_base::SortedMap;
use std::cmp::Reverse;

use clustersim_analysis::model::spans_days;
use clustersim_base::Order;
use clustersim_base::words::{plain_count, tenths};
use clustersim_objects::{Key, Kind};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_simulator::engine::record::Entry;

use super::world::World;
use super::{since, workload};
use crate::failures::{self, Failures};
use crate::model::{Model, path_name};
use crate::origin::Origin;
use crate::recovery::{Recoveries, Recovery, recoveries};
use crate::story::facts::{Begun, caused_by};

/// A long run names only this many causes of failed requests.
const GRAVEST: usize = 3;

/// More workloads than this are only counted.
const NAMED: usize = 4;

/// `number` counts the faults in the order in which they began, from 0.
pub fn fault(world: &World, number: usize) -> Vec<String> {
    let record = world.record;
    let Some(fault) = record.scenario.faults.get(number) else { return Vec::new() };
    if fault.targets.is_empty() {
        return vec!["Hit nothing: it found no target when it began".to_owned()];
    }
    let model = Model::new(record);
    let losses = recoveries(&model);
    let rows: Vec<&Recovery> = losses.faults.iter().filter(|row| row.origin == Origin::Fault(number)).collect();
    let mut lines = Vec::new();
    let noticed = rows.iter().find_map(|row| row.detected);
    lines.push(match noticed {
        Some(at) => format!("The control plane noticed it after {} s", tenths(at.since(fault.at))),
        None => "The control plane did not notice it".to_owned(),
    });
    let hurt: Vec<&Recovery> = rows.iter().copied().filter(|row| row.workload.is_some()).collect();
    if hurt.is_empty() {
        lines.push("No workload lost a pod or was short of one".to_owned());
    }
    for row in hurt.iter().take(NAMED) {
        let name = row.workload.map(|workload| model.workload_name(workload)).unwrap_or_default();
        let lost = match row.lost {
            0 => "lost no pod, but was short of some".to_owned(),
            1 => "lost 1 pod".to_owned(),
            lost => format!("lost {lost} pods"),
        };
        let end = match row.ready_again {
            Some(at) => format!("had all its pods again after {} s", tenths(at.since(fault.at))),
            None if row.unavailable > 0 => "did not have all its pods again".to_owned(),
            None => "was never short of available pods".to_owned(),
        };
        let down =
            if row.down.nanos() > 0 { format!(", none at all for {} s", tenths(row.down)) } else { String::new() };
        lines.push(format!("{name} {lost} and {end}{down}"));
    }
    if hurt.len() > NAMED {
        lines.push(format!("{} more workloads were affected", hurt.len() - NAMED));
    }
    lines.extend(failed_requests(world, &model, &losses, false, |origin, _| origin == Origin::Fault(number)));
    lines
}

/// The requests that failed: how many, when and, with `names_cause`, because of what. `pick`
/// selects them by their origin and Service.
pub fn failed_requests(
    world: &World,
    model: &Model,
    losses: &Recoveries,
    names_cause: bool,
    pick: impl Fn(Origin, &Key) -> bool,
) -> Vec<String> {
    let record = world.record;
    let rows = losses.faults.iter().chain(&losses.others).filter_map(|row| Some((row.origin, row.requests?)));
    let rows = rows.filter(|(origin, failed)| pick(*origin, model.traffic[failed.service].service));
    let rows = rows.flat_map(|(origin, failed)| match origin {
        Origin::Fault(_) => vec![(format!("of a fault: {}", model.description(origin)), failed)],
        Origin::Step(_) => vec![(format!("of a step: {}", model.description(origin)), failed)],
        _ => failures::reasons(model, origin, failed),
    });
    let line = |(why, failed): (String, Failures)| {
        let service = path_name(model.traffic[failed.service].service);
        let (first, last) = (since(record, failed.first), since(record, failed.last));
        let when = if first == last { format!("at {first}") } else { format!("from {first} to {last}") };
        let why = if names_cause && !why.is_empty() { format!(", because {why}") } else { String::new() };
        format!("{} to {service} failed {when}{why}", plain_count(failed.requests as usize, "request"))
    };
    let mut rows = Vec::from_iter(rows);
    if !spans_days(record) || rows.len() <= GRAVEST + 1 {
        return rows.into_iter().map(line).collect();
    }
    rows.order_by_key(|(_, failed)| Reverse(failed.requests));
    let others = rows.split_off(GRAVEST);
    let requests: u64 = others.iter().map(|(_, failed)| failed.requests).sum();
    let rest = format!("{} failed at {} other times", plain_count(requests as usize, "more request"), others.len());
    rows.into_iter().map(line).chain([rest]).collect()
}

/// `number` counts the steps in the order in which they began, from 0.
pub fn step(world: &World, number: usize) -> Vec<String> {
    let record = world.record;
    let Some(begun) = Begun::steps(record).into_iter().nth(number) else { return Vec::new() };
    let took = |end: &Entry| tenths(end.at.since(begun.began.at));
    let facts = || record.facts.iter().take_while(|entry| entry.at <= world.at);
    let end = facts().filter(|entry| match &entry.fact.what {
        What::StepDone { step, .. } | What::StepFailed { step, .. } => *step == begun.number,
        _ => false,
    });
    let end = end.last();
    let open = record.unfinished.iter().find(|step| step.number == Some(begun.number));
    let mut lines = vec![match end.map(|end| (end, &end.fact.what)) {
        Some((end, What::StepFailed { error, .. })) => match end.fact.step_failure().0 {
            reason if reason.is_empty() => format!("Failed after {} s: {error}", took(end)),
            reason => format!("Failed after {} s: {}: {reason}", took(end), begun.description),
        },
        Some((end, _)) => format!("Ended after {} s", took(end)),
        None => match open {
            Some(step) => format!("Had not ended at {}: {}", since(record, record.scenario.end), step.reason),
            None => format!("Had not ended at {}", since(record, world.at)),
        },
    }];
    // The fewest available pods of each workload, as far as the step was the cause.
    let mut fewest: SortedMap<&Key, (u64, u64)> = SortedMap::new();
    let (mut created, mut deleted, mut changed) = (0, 0, None);
    for entry in caused_by(record, &begun).into_iter().filter(|entry| entry.at <= world.at) {
        if let Subject::Object(key) = &entry.fact.subject {
            let is_pod = key.kind() == Kind::Pod;
            match entry.fact.what {
                What::Created { .. } if is_pod => created += 1,
                What::DeletionMarked { .. } if is_pod => deleted += 1,
                What::Created { .. } | What::Changed { .. } if key.kind().is_workload() && changed.is_none() => {
                    changed = Some(key);
                }
                _ => {}
            }
        }
        if let (Subject::Object(key), What::Replicas { wanted, available, .. }) =
            (&entry.fact.subject, &entry.fact.what)
            && available < wanted
        {
            let known = fewest.entry(key).or_insert((*available, *wanted));
            *known = (*known).min((*available, *wanted));
        }
    }
    let named = fewest.iter().take(NAMED);
    lines.extend(named.map(|(key, (least, wanted))| {
        format!("{} had only {least} of {wanted} desired pods available because of it", path_name(key))
    }));
    let model = Model::new(record);
    let losses = recoveries(&model);
    lines.extend(failed_requests(world, &model, &losses, false, |origin, _| origin == Origin::Step(begun.number)));
    if created + deleted > 0 {
        lines.push(format!("It led to {} and {}", plain_count(created, "new pod"), plain_count(deleted, "deletion")));
    }
    if let Some(key) = changed {
        let state = workload::conclusion(world, key).into_iter().take(2);
        lines.extend(state.map(|line| format!("{}: {line}", path_name(key))));
    }
    lines
}
