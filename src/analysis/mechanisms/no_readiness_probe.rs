//! A pod without a readiness probe is an endpoint before its program serves.

use super::{Failure, Found};

pub fn find(failure: &Failure) -> Option<Found> {
    let (pod, facts) = (failure.pod, &failure.model.record.facts);
    let has_exited = pod.exits.first().is_some_and(|exit| facts[*exit].at <= failure.at);
    let is_starting = failure.is_refused && !has_exited && pod.deleted.is_none_or(|deleted| deleted.at > failure.at);
    if !is_starting || failure.spec?.containers.iter().any(|container| container.readiness_probe.is_some()) {
        return None;
    }
    let words = format!("new pods of {} have no readinessProbe, and get requests before they serve", failure.name());
    Some(Found::new(words).for_lack_of("readinessProbe"))
}
