//! The requests to each Service that failed, by their origin.

use clustersim_base::{Set, SortedMap, Time};
use clustersim_objects::Key;
use clustersim_protocol::wire::reasons::Setback;

use super::model::{FailedRequests, Model};
use super::origin::Origin;

/// The requests to one Service that failed because of one fault or step.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Failures {
    /// The index of the Service in [`Model::traffic`].
    pub service: usize,
    pub requests: u64,
    /// The first and the last second in which such requests were sent. Like all seconds of traffic,
    /// they are named by their ends.
    pub first: Time,
    pub last: Time,
    /// The second with the most of them, and their number.
    pub worst: Time,
    pub most: u64,
}

/// By origin, then by Service.
pub type ByOrigin = SortedMap<(Origin, usize), Failures>;

/// All requests that failed.
pub fn by_origin(model: &Model) -> ByOrigin {
    summed(blamed(model).map(|(failed, service, origin)| (origin, service, failed)))
}

/// Indexes for the questions that reports ask once for each Service.
pub(crate) struct Blames {
    /// The positions in [`Model::failed_requests`], by origin and Service.
    failed: SortedMap<(Origin, usize), Vec<usize>>,
    /// The pods with a container that has restarted.
    restarted: Set<Key>,
}

fn blames<'m>(model: &'m Model) -> &'m Blames {
    model.blames.get_or_init(|| {
        let mut failed: SortedMap<(Origin, usize), Vec<usize>> = SortedMap::new();
        for (requests, service, origin) in blamed(model) {
            failed.entry((origin, service)).or_default().extend(model.failed_requests.element_offset(requests));
        }
        Blames {
            failed,
            restarted: model.pods.iter().filter(|pod| pod.restarts > 0).map(|pod| pod.key.clone()).collect(),
        }
    })
}

/// The requests to the Service with this index that failed because of an origin.
pub fn due_to<'m, 'r>(
    model: &'m Model<'r>,
    origin: Origin,
    service: usize,
) -> impl Iterator<Item = &'m FailedRequests<'r>> {
    blames(model).failed.get(&(origin, service)).into_iter().flatten().map(|position| &model.failed_requests[*position])
}

/// Whether a container of this pod has restarted.
pub fn has_restarted(model: &Model, pod: &Key) -> bool {
    blames(model).restarted.contains(pod)
}

/// Failed requests with the index of their Service, and their origin.
pub fn blamed<'m, 'r>(model: &'m Model<'r>) -> impl Iterator<Item = (&'m FailedRequests<'r>, usize, Origin)> {
    let answered: Vec<Time> =
        model.traffic.iter().map(|traffic| traffic.first_response().unwrap_or(Time::NEVER)).collect();
    model.failed_requests.iter().filter_map(move |failed| {
        let service = model.traffic.binary_search_by_key(&failed.service, |traffic| traffic.service).ok()?;
        let origin = model.origin(failed.fact);
        let setback = model.record.facts[failed.fact].fact.setback().map(Setback::innermost);
        let is_early = matches!(origin, Origin::Behaviour | Origin::Unknown)
            && failed.at <= answered[service]
            && !matches!(setback, Some(Setback::Blocked(_)));
        Some((failed, service, if is_early { Origin::Start } else { origin }))
    })
}

/// Adds up failed requests by a key and by the index of their Service.
pub fn summed<'m, K: Ord>(
    failed: impl Iterator<Item = (K, usize, &'m FailedRequests<'m>)>,
) -> SortedMap<(K, usize), Failures> {
    let mut seconds: SortedMap<(K, usize), SortedMap<Time, u64>> = SortedMap::new();
    for (key, service, failed) in failed {
        *seconds.entry((key, service)).or_default().entry(failed.at).or_default() += u64::from(failed.requests);
    }
    let sum = |((key, service), seconds): ((K, usize), SortedMap<Time, u64>)| {
        let (first, last) = (*seconds.first_key_value()?.0, *seconds.last_key_value()?.0);
        // The first of equal seconds.
        let (worst, most) = seconds.iter().rev().max_by_key(|(_, requests)| **requests)?;
        let failures = Failures { service, requests: seconds.values().sum(), first, last, worst: *worst, most: *most };
        Some(((key, service), failures))
    };
    seconds.into_iter().filter_map(sum).collect()
}
