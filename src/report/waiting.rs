//! The pods that were not available at the end of a run, in words: how many, and why.

use std::fmt;

use clustersim_base::words::{count, some_of, tenths};
use clustersim_base::{Duration, Name, Order, SortedMap, Time};
use clustersim_objects::Key;
use clustersim_protocol::wire::fact::Subject;
use clustersim_protocol::wire::fact::What;
use clustersim_simulator::engine::obstacle::Obstacle;
use clustersim_simulator::engine::record::EventObject;
use clustersim_simulator::engine::record::ending::CREATING;
use clustersim_simulator::engine::record::ending::{NOT_CREATED, NOT_READY, NOT_RUNNING, PENDING, READY, TERMINATING};
use clustersim_simulator::engine::record::{Record, WaitingPods};

use super::model::path_name;
use crate::availability::SLOW;

/// More reasons than this are left out.
const REASONS: usize = 2;

/// Why pods of a workload were not available: `web-7d4-x in ImagePullBackOff: image web:2 not
/// found`. Empty if that is unknown.
pub(super) fn of_workload(record: &Record, workload: &Key) -> String {
    let groups = record.ending.waiting.iter().filter(|group| group.workload.as_ref() == Some(workload));
    words(groups, record.scenario.start)
}

/// The same for several groups. The reasons of most pods come first.
pub fn words<'r>(groups: impl Iterator<Item = &'r WaitingPods>, start: Time) -> String {
    // Pods of several workloads can wait for the same reason. So can those on several lost nodes.
    let mut joined: SortedMap<_, (WaitingPods, Vec<Name>)> = SortedMap::new();
    for group in groups {
        let key = (group.state.as_str(), group.lost_node.is_none().then_some(group.reason.as_str()));
        let (known, nodes) =
            joined.entry(key).or_insert_with(|| (WaitingPods { pods: 0, ..group.clone() }, Vec::new()));
        known.pods += group.pods;
        known.since = known.since.min(group.since);
        nodes.extend(group.lost_node.clone());
    }
    let with_nodes = |(group, mut nodes): (WaitingPods, Vec<Name>)| {
        nodes.order();
        nodes.dedup();
        if nodes.len() < 2 {
            return group;
        }
        let reason =
            Obstacle::on_lost_nodes(&some_of(nodes.iter().map(Name::to_string)), true, group.state == TERMINATING);
        WaitingPods { reason: reason.into(), ..group }
    };
    let mut groups: Vec<WaitingPods> = joined.into_values().map(with_nodes).collect();
    groups.order_by_key(|group| (group.reason.is_empty(), std::cmp::Reverse(group.pods)));
    let left_out = groups.len().saturating_sub(REASONS);
    let mut parts: Vec<String> = groups.iter().take(REASONS).map(|group| one(group, start)).collect();
    if left_out > 0 {
        let pods: u64 = groups[REASONS..].iter().map(|group| group.pods).sum();
        parts.push(format!("{} for other reasons", count(pods as usize, "pod")));
    }
    parts.join("; ")
}

/// A pod that has waited for a volume of another node, and then got it.
pub(super) struct VolumeWait<'r> {
    pub pod: &'r Key,
    pub until: Time,
    pub lasted: Duration,
    pub why: Obstacle,
}

impl fmt::Display for VolumeWait<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "waited {} s for its volume: {}", tenths(self.lasted), self.why.brief())
    }
}

/// The waits that have ended until this time. Those of a usual move between nodes are left out.
pub(super) fn for_volumes(record: &Record, until: Time) -> Vec<VolumeWait<'_>> {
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

fn one(group: &WaitingPods, start: Time) -> String {
    let who = match &group.first {
        Some(pod) if group.pods == 1 && group.workload.is_some() => pod.name().to_owned(),
        Some(pod) if group.pods == 1 => path_name(pod),
        _ => count(group.pods as usize, "pod"),
    };
    let state = match &*group.state {
        PENDING | TERMINATING | READY | NOT_CREATED | NOT_RUNNING => group.state.to_string(),
        NOT_READY => match group.since {
            Some(since) => format!("not Ready since {} s", tenths(since.since(start))),
            None => "not Ready".to_owned(),
        },
        state => format!("in {state}"),
    };
    let reason = if group.reason.is_empty() { String::new() } else { format!(": {}", group.reason) };
    format!("{who} {state}{reason}")
}

/// Whether nothing is known to be wrong with these pods.
pub(crate) fn is_starting(group: &WaitingPods, end: Time) -> bool {
    let is_late = group.since.is_some_and(|since| end.since(since) > SLOW);
    !is_late && (group.reason.is_empty() || matches!(&*group.state, NOT_READY | READY | TERMINATING | CREATING))
}

/// The workloads for which the API server has refused pods, each time with the event and the
/// reason.
pub(super) fn refusals(record: &Record) -> Vec<(&Key, &EventObject, Obstacle)> {
    let events = Vec::from_iter(record.events.iter().filter(|event| *event.reason == "FailedCreate"));
    if events.is_empty() {
        return Vec::new();
    }
    let created = record.facts.iter().filter_map(|entry| match (&entry.fact.subject, &entry.fact.what) {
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
