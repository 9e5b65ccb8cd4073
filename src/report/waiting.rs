//! The pods that were not available at the end of a run, in words: how many, and why.

pub(crate) use clustersim_analysis::waiting::{VolumeWait, for_volumes, is_starting, refusals};
use clustersim_base::words::{count, some_of, tenths};
use clustersim_base::{Name, Order, SortedMap, SortedSet, Time};
use clustersim_objects::Key;
use clustersim_simulator::engine::obstacle::Obstacle;
use clustersim_simulator::engine::record::ending::{NOT_CREATED, NOT_READY, NOT_RUNNING, PENDING, READY, TERMINATING};
use clustersim_simulator::engine::record::{Record, WaitingPods};

use super::model::path_name;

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
    let mut joined: SortedMap<_, (WaitingPods, SortedSet<Name>, SortedSet<Name>)> = SortedMap::new();
    for group in groups {
        let reason = group.lost_node.is_none().then_some(group.reason.as_str());
        let key = (group.state.as_str(), reason, group.volume_in.is_some());
        let empty = || (WaitingPods { pods: 0, ..group.clone() }, SortedSet::new(), SortedSet::new());
        let (known, nodes, places) = joined.entry(key).or_insert_with(empty);
        known.pods += group.pods;
        known.since = known.since.min(group.since);
        nodes.extend(group.lost_node.clone());
        places.extend(group.volume_in.clone());
    }
    let mut groups = Vec::new();
    for (mut group, nodes, places) in joined.into_values() {
        if nodes.len() > 1 {
            let names = some_of(nodes.iter().map(Name::to_string));
            group.reason = Obstacle::on_lost_nodes(&names, true, group.state == TERMINATING).into();
        }
        if places.len() > 1 {
            group.volume_in = Some(some_of(places.iter().map(Name::to_string)).into());
        }
        groups.push(group);
    }
    groups.order_by_key(|group| (group.reason.is_empty(), std::cmp::Reverse(group.pods)));
    let left_out = groups.len().saturating_sub(REASONS);
    let mut parts: Vec<String> = groups.iter().take(REASONS).map(|group| one(group, start)).collect();
    if left_out > 0 {
        let pods: u64 = groups[REASONS..].iter().map(|group| group.pods).sum();
        parts.push(format!("{} for other reasons", count(pods as usize, "pod")));
    }
    parts.join("; ")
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
    let volume = match &group.volume_in {
        Some(place) if group.pods == 1 => format!(" ({})", Obstacle::volume_out_of_reach(place)),
        Some(places) => format!(" (their volumes are in {places}, where no node can take them)"),
        None => String::new(),
    };
    format!("{who} {state}{reason}{volume}")
}

/// `waited 360.2 s for its volume: ...`
pub(crate) fn of_volume(wait: &VolumeWait) -> String {
    format!("waited {} s for its volume: {}", tenths(wait.lasted), wait.why.brief())
}
