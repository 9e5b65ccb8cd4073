//! Pods that waited: for a volume, for their creation, or until the end of the run.

use clustersim_base::{Duration, SortedMap, Time};
use clustersim_objects::Key;
use clustersim_protocol::wire::fact::Subject;
use clustersim_protocol::wire::fact::What;
use clustersim_simulator::engine::obstacle::Obstacle;
use clustersim_simulator::engine::record::EventObject;
use clustersim_simulator::engine::record::ending::{CREATING, INITIALIZING};
use clustersim_simulator::engine::record::ending::{NOT_READY, READY, TERMINATING};
use clustersim_simulator::engine::record::{Record, WaitingPods};

use crate::availability::SLOW;

/// A pod that has waited for a volume of another node, and then got it.
pub struct VolumeWait<'r> {
    pub pod: &'r Key,
    pub until: Time,
    pub lasted: Duration,
    pub why: Obstacle,
}

/// The waits that have ended until this time. Those of a usual move between nodes are left out.
pub fn for_volumes(record: &Record, until: Time) -> Vec<VolumeWait<'_>> {
    const USUAL: Duration = Duration::from_secs(30);
    let (mut failed, mut found) = (SortedMap::new(), Vec::new());
    for event in record.events.iter().take_while(|event| event.first <= until) {
        if *event.reason == "FailedAttachVolume" {
            failed.entry(&event.about.uid).or_insert(event);
        } else if *event.reason == "SuccessfulAttachVolume"
            && let Some(first) = failed.remove(&event.about.uid).filter(|first| event.first.since(first.first) > USUAL)
            && let Some(why) = Obstacle::of_warnings(&[(first, &first.created.message)])
        {
            found.push(VolumeWait {
                pod: &event.about.key,
                until: event.first,
                lasted: event.first.since(first.first),
                why,
            });
        }
    }
    found
}

/// Whether nothing is known to be wrong with these pods.
pub fn is_starting(group: &WaitingPods, end: Time) -> bool {
    let is_late = group.since.is_some_and(|since| end.since(since) > SLOW);
    !is_late
        && (group.reason.is_empty()
            || matches!(&*group.state, NOT_READY | READY | TERMINATING | CREATING | INITIALIZING))
}

/// The workloads for which the API server has refused pods, each time with the event and the
/// reason.
pub fn refusals(record: &Record) -> Vec<(&Key, &EventObject, Obstacle)> {
    let events = Vec::from_iter(record.events.iter().filter(|event| *event.reason == "FailedCreate"));
    if events.is_empty() {
        return Vec::new();
    }
    let created = record.notable_entries().filter_map(|entry| match (&entry.fact.subject, &entry.fact.what) {
        (Subject::Object(key), What::Created { owner: Some(owner), .. }) => Some((key, owner)),
        _ => None,
    });
    let owners: SortedMap<&Key, &Key> = created.collect();
    let mut found = Vec::new();
    for event in events {
        let workload = owners.get(&event.about.key).copied().unwrap_or(&event.about.key);
        found.extend(Obstacle::refused(&event.created.message).map(|why| (workload, event, why)));
    }
    found
}
