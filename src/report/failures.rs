//! The requests to each Service that failed, by the fault or step that caused it.
//!
//! The cause is that of the fact about the requests, so nothing here is guessed: requests whose
//! cause the record does not know are counted as [`Origin::Unknown`].

use clustersim_base::{Duration, FactId, Map, SortedMap, Time};
use clustersim_objects::Key;
use clustersim_protocol::wire::Hindrance;
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::reasons::Decision;
use clustersim_simulator::engine::obstacle::Obstacle;
use clustersim_simulator::engine::record::{Entry, Record};

use super::causes::causes;
use super::model::{FailedRequests, Model, is_slice};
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
    summed(blamed(model).into_iter().map(|(failed, service, origin, _)| (origin, service, failed)))
}

/// The requests to a Service that failed with no fault or step behind them, by what happened to its
/// pods: `container main is OOMKilled at its limit of 64Mi`. The text is empty if nothing did.
pub fn unprompted(model: &Model, service: usize) -> Vec<(String, Failures)> {
    let is_picked = |(_, of, origin, _): &Blamed| *of == service && *origin == Origin::Unknown;
    let mut known: Map<FactId, String> = Map::default();
    let mut why = |cause: &Entry| known.entry(cause.id).or_insert_with(|| trouble(model.record, cause)).clone();
    let losses = losses_of(model.record, model.traffic[service].service);
    let picked = blamed(model).into_iter().filter(is_picked).map(|(failed, _, _, cause)| {
        // A pod refuses requests from the end of its container on, a moment before any fact has it.
        let is_refusal = matches!(model.record.facts[failed.fact].fact.what, What::Traffic { timeout: 0, .. });
        let next = losses.get(losses.partition_point(|loss| loss.at + UNNOTICED < failed.at));
        let next = next.copied().filter(|loss| is_refusal && loss.at <= failed.at + UNNOTICED);
        let found = cause.into_iter().chain(next).map(&mut why).find(|why| !why.is_empty());
        (found.unwrap_or_default(), service, failed)
    });
    summed(picked).into_iter().map(|((why, _), failed)| (why, failed)).collect()
}

/// How long a kubelet and the proxies need to act on the end of a container.
const UNNOTICED: Duration = Duration::from_secs(2);

/// The facts with which a Service has lost a ready endpoint.
fn losses_of<'r>(record: &'r Record, service: &Key) -> Vec<&'r Entry> {
    let mut slices = SortedMap::new();
    let is_loss = |entry: &&'r Entry| match (&entry.fact.subject, &entry.fact.what) {
        (Subject::Object(slice), What::Endpoints { ready, total, .. }) if is_slice(slice, service) => {
            slices.insert(slice, *ready).map_or(ready < total, |before| *ready < before)
        }
        _ => false,
    };
    record.facts.iter().filter(is_loss).collect()
}

/// The nearest trouble of a pod among a fact and its causes. Empty if there is none.
fn trouble(record: &Record, entry: &Entry) -> String {
    let chain = record.chain(entry.id);
    // What came before a pod's binding, or before the start of its container, did not end it.
    let is_start = |what: &What| matches!(what, What::ContainerStarted { .. } | What::PodBound { .. });
    let mut recent = chain.iter().take_while(|it| !is_start(&it.fact.what));
    let found = recent.find_map(|entry| match entry.fact.decision() {
        Decision::Evicted(why) => Some(format!("a kubelet evicted a pod ({why})")),
        _ => Obstacle::of_fact(&record.facts, entry).map(|obstacle| match obstacle {
            Obstacle::Exits { .. } | Obstacle::OutOfMemory { .. } => {
                format!("{obstacle}, and restarts after a back-off")
            }
            // The length of the queue differs each time.
            Obstacle::Probe { container, probe, by: Some(Hindrance::ProbeTimedOut { .. }) } => {
                format!("the {probe} probe of {container} times out in the queue")
            }
            _ => obstacle.to_string(),
        }),
    });
    found.unwrap_or_default()
}

/// Failed requests with the index of their Service, their origin, and the fact that caused them.
type Blamed<'m, 'r> = (&'m FailedRequests<'r>, usize, Origin, Option<&'r Entry>);

fn blamed<'m, 'r>(model: &'m Model<'r>) -> Vec<Blamed<'m, 'r>> {
    let record = model.record;
    let answered: Vec<Time> = model
        .traffic
        .iter()
        .map(|traffic| traffic.buckets.iter().find(|bucket| bucket.ok > 0).map_or(Time::NEVER, |bucket| bucket.at))
        .collect();
    let (mut outages, mut origins) = (SortedMap::new(), Map::default());
    let index = |id: FactId| record.facts.binary_search_by_key(&id, |entry| entry.id).ok();
    let blame = |failed: &'m FailedRequests<'r>| {
        let service = model.traffic.binary_search_by_key(&failed.service, |traffic| traffic.service).ok()?;
        let cause = record.facts[failed.fact].cause.and_then(|id| record.fact(id)).map(|cause| {
            // Endpoints that change during an outage are not its cause, least of all the one that
            // will end it.
            let outages = outages.entry(service).or_insert_with(|| outages_of(record, failed.service));
            let is_during = |(first, until): &&(&Entry, FactId)| first.id < cause.id && cause.id < *until;
            let outage = outages.iter().find(is_during).filter(|_| failed.at > answered[service]);
            outage.filter(|_| !matches!(cause.fact.what, What::FaultInjected { .. })).map_or(cause, |(first, _)| *first)
        });
        let origin_of = |entry: &Entry| index(entry.id).map_or(Origin::Unknown, |index| model.origin(index));
        let origin = cause.map_or(Origin::Unknown, |cause| {
            *origins.entry(cause.id).or_insert_with(|| match origin_of(cause) {
                // A story finds causes that the record does not name.
                Origin::Unknown => causes(record, cause).last().map_or(Origin::Unknown, |root| origin_of(root)),
                known => known,
            })
        });
        let is_early = origin == Origin::Unknown && failed.at <= answered[service];
        Some((failed, service, if is_early { Origin::Start } else { origin }, cause))
    };
    model.failed_requests.iter().filter_map(blame).collect()
}

/// The times in which a Service had no ready endpoint: the fact with which each
/// began, and the one that ended it. The removal of the last endpoint begins another one.
fn outages_of<'r>(record: &'r Record, service: &Key) -> Vec<(&'r Entry, FactId)> {
    const NEVER: FactId = FactId(u64::MAX);
    let (mut found, mut slices) = (Vec::<(&Entry, FactId)>::new(), SortedMap::new());
    let mut before = (0, 0);
    for entry in &record.facts {
        let (Subject::Object(slice), What::Endpoints { ready, total, .. }) = (&entry.fact.subject, &entry.fact.what)
        else {
            continue;
        };
        if !is_slice(slice, service) {
            continue;
        }
        slices.insert(slice, (*ready, *total));
        let (ready, total) = slices.values().fold((0, 0), |sum, it| (sum.0 + it.0, sum.1 + it.1));
        let is_emptied = total == 0 && before.1 > 0;
        let going = found.last_mut().filter(|(_, until)| *until == NEVER);
        let is_new = going.is_none() || is_emptied;
        if let Some((_, until)) = going.filter(|_| ready > 0 || is_emptied) {
            *until = entry.id;
        }
        if ready == 0 && is_new {
            found.push((entry, NEVER));
        }
        before = (ready, total);
    }
    found
}

fn summed<'m, K: Ord>(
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

#[cfg(test)]
mod tests {
    use clustersim_base::Name;

    use super::*;
    use crate::Report;
    use crate::synthetic::{Story, at, etcd_samples};

    #[test]
    fn each_failed_request_belongs_to_its_fault_or_step() {
        let mut story = Story::new("two causes", 2, 60);
        let step = What::StepBegan { step: 3, description: Name::new("drain worker-1") };
        let step = story.tell(20_000, None, Subject::Run, step);
        let fault = story.fault(21_500, "power loss", &["worker-2"], None);
        story.requests(9, None, 0, 5);
        story.requests(10, None, 7, 0);
        // Requests of one second with several causes are several facts.
        for (second, cause, timeout) in
            [(22, step, 2), (22, fault, 4), (23, fault, 9), (24, fault, 9), (25, step, 1), (26, fault, 3)]
        {
            story.requests(second, Some(cause), 10, timeout);
        }
        story.requests(40, None, 10, 6);
        let record = story.record(etcd_samples(50..60));
        let failures = |requests, seconds: [u64; 3], most| {
            let [first, last, worst] = seconds.map(|second| at(second * 1000));
            Failures { service: 0, requests, first, last, worst, most }
        };
        let wanted = [
            ((Origin::Start, 0), failures(5, [9, 9, 9], 5)),
            ((Origin::Fault(0), 0), failures(25, [22, 26, 23], 9)),
            ((Origin::Step(3), 0), failures(3, [22, 25, 22], 2)),
            ((Origin::Unknown, 0), failures(6, [40, 40, 40], 6)),
        ];
        assert_eq!(by_origin(&Model::new(&record)), ByOrigin::from(wanted));
        let report = Report::new(&record);
        let all = report.losses().iter().map(|row| row.failed_requests()).sum::<u64>();
        assert_eq!(all, 5 + 25 + 3 + 6, "the rows of both tables have each failed request once");
    }
}
