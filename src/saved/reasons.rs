//! Restores the data beside the texts of a record that a version before 0.4.0 wrote.
//!
//! This is the only code that reads our own sentences. They are those of the released versions, so
//! nothing here follows later changes of the writers.

use clustersim_base::{Map, Name, SortedSet};
use clustersim_objects::{Change, Key};
use clustersim_protocol::wire::container::RuntimeError;
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::reasons::{Decision, Detail, Eviction, PullError, StepRole};
use clustersim_simulator::engine::record::{FaultKind, Record};

/// Whether the released versions gave an EndpointSlice of this Service such a name.
fn is_slice(slice: &Key, service: &Key) -> bool {
    let owner = slice.name().rsplit_once('-').filter(|(_, suffix)| suffix.len() == 5);
    slice.namespace() == service.namespace() && owner.is_some_and(|(name, _)| name == service.name())
}

pub fn restore(record: &mut Record) {
    for fault in &mut record.scenario.faults {
        fault.variant = FaultKind::ALL.iter().copied().find(|kind| fault.kind == kind.name()).unwrap_or_default();
    }
    // The latest step with each description.
    let mut steps: Map<Name, u32> = Map::default();
    let mut ready_endpoints: Map<Key, u32> = Map::default();
    for entry in &mut record.facts {
        let detail = match &entry.fact.what {
            What::Endpoints { ready, .. } if let Subject::Object(slice) = &entry.fact.subject => {
                let is_loss = ready_endpoints.insert(slice.clone(), *ready).map_or(*ready == 0, |it| *ready < it);
                let service = record.scenario.traffic.iter().find(|service| is_loss && is_slice(slice, service));
                let Some(service) = service else { continue };
                Detail::LostEndpoints { service: service.clone(), pods: Vec::new() }
            }
            What::StepBegan { step, description } => {
                steps.insert(description.clone(), *step);
                Detail::Step(step_role(description))
            }
            What::StepDone { description, .. } => Detail::Step(step_role(description)),
            What::Changed { text, .. } => Detail::Change(change(text)),
            What::PullFailed { error, .. } if let Some(error) = pull_error(error) => Detail::Pull(error),
            What::Decided { text } => Detail::Decision(decision(text, &steps)),
            _ => continue,
        };
        entry.fact = entry.fact.clone().with(detail);
    }
    for step in &mut record.unfinished {
        step.number = steps.get(&step.description).copied();
        // Names consist of these characters, so `worker-1` is no part of `worker-10`.
        let is_name = |letter: char| letter.is_alphanumeric() || matches!(letter, '-' | '.');
        let texts = [&step.description, &step.reason].into_iter();
        let words: SortedSet<&str> = texts.flat_map(|text| text.split(move |letter| !is_name(letter))).collect();
        let named = record.facts.iter().filter_map(|entry| match &entry.fact.subject {
            Subject::Object(key) if words.contains(key.name()) => Some(key),
            _ => None,
        });
        step.objects = named.collect::<SortedSet<&Key>>().into_iter().cloned().collect();
    }
}

fn step_role(description: &str) -> StepRole {
    match description {
        "apply the workload" => StepRole::Workload,
        _ if description.starts_with("drain ") || description.starts_with("replace the nodes ") => StepRole::Drain,
        _ => StepRole::Other,
    }
}

fn change(text: &str) -> Change {
    match text {
        "cordoned" => Change::Cordoned,
        "uncordoned" => Change::Uncordoned,
        "template changed" => Change::Template,
        "update complete" => Change::UpdateComplete,
        _ if let Some(Ok(size)) = text.strip_prefix("scaled to ").map(str::parse) => Change::ScaledTo(size),
        _ => text.strip_prefix("progress: ").map_or(Change::Other, |reason| Change::Progress(reason.into())),
    }
}

fn pull_error(text: &str) -> Option<PullError> {
    use RuntimeError::*;
    let errors = [ImageNotFound, RegistryUnavailable, Engine, TooManyRequests, Unauthorized, NoPlatform, NoSpace];
    errors.map(PullError::Runtime).into_iter().chain([PullError::RateLimited]).find(|error| error.words() == text)
}

fn decision(text: &str, steps: &Map<Name, u32>) -> Decision {
    if let Some(&step) = text.split_once(": eviction refused").and_then(|(step, _)| steps.get(&Name::new(step))) {
        return Decision::EvictionRefused { step };
    }
    match text.split_once(": ") {
        Some(("Evicted", message)) => {
            let sentence = message.split(". ").next().unwrap_or(message).trim_end_matches(['.', ' ']);
            Decision::Evicted(match sentence.split_once("low on resource: ") {
                Some((_, resource)) => Eviction::LowOn(resource.into()),
                None => Eviction::OverLimit(sentence.into()),
            })
        }
        Some(("Preempting" | "Terminated", _)) => Decision::Ended,
        _ => Decision::Other,
    }
}
