//! The lines of the summary about pods that the scheduler evicted to make room for others.

use clustersim_base::words::count;
use clustersim_base::{SortedMap, SortedSet, Time};
use clustersim_objects::Key;
use clustersim_protocol::wire::fact::{Subject, What};

use super::line::Line;
use crate::Report;
use crate::model::{Pod, path_name};

/// Adds
/// `4 pods of default/web evicted to make room for default/batch, which has a higher priority`.
pub(super) fn add(report: &Report, lines: &mut Vec<Line>) {
    let model = &report.model;
    let nominated = model.record.notable_entries().filter_map(|entry| match (&entry.fact.subject, &entry.fact.what) {
        (Subject::Object(pod), What::Nominated { victims, .. }) if !victims.is_empty() => {
            Some((entry.at, pod, victims))
        }
        _ => None,
    });
    let mut nominated = nominated.peekable();
    if nominated.peek().is_none() {
        return;
    }
    let mut pods: SortedMap<&Key, Vec<&Pod>> = SortedMap::new();
    model.pods.iter().for_each(|pod| pods.entry(pod.key).or_default().push(pod));
    // A workload, or the pod itself if it has none.
    let owner = |key: &Key, at: Time| {
        let pod = pods.get(key).and_then(|same| same.iter().rfind(|pod| pod.created <= at));
        let workload = pod.and_then(|pod| pod.workload);
        workload.map_or_else(|| path_name(key), |workload| model.workload_name(workload))
    };
    let mut chosen = SortedSet::new();
    // The first time and the number of victims, by victim and by cause.
    let mut found: SortedMap<(String, String), (Time, usize)> = SortedMap::new();
    for (at, pod, victims) in nominated {
        // A pod can be chosen again while it ends.
        for victim in victims.iter().filter(|victim| chosen.insert(*victim)) {
            found.entry((owner(victim, at), owner(pod, at))).or_insert((at, 0)).1 += 1;
        }
    }
    let why = if model.record.decisions.is_empty() { "which has a higher priority" } else { "as the policy decided" };
    for ((victim, cause), (at, pods)) in found {
        let pods = count(pods, "pod");
        let text = format!("{pods} of {victim} evicted to make room for {cause}, {why}");
        lines.push(Line { at: Some(at), text, grave: true });
    }
}
