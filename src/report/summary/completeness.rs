//! The lines of the summary about when workloads first had all their pods available. Other lines
//! describe Jobs, which need no pods when they are done.

use std::cmp::Reverse;

use clustersim_base::words::count;
use clustersim_base::{Order, Time};

use super::line::Line;
use crate::Report;
use crate::model::{Replicas, Workload, path_name};

/// Up to this many workloads get a line each. More of them share one line.
const FEW: usize = 2;

pub(super) fn add(report: &Report, lines: &mut Vec<Line>) {
    let wants_pods = |workload: &&Workload| workload.steps.iter().any(|step| step.wanted > 0);
    let servers = report.model.workloads.iter().filter(|workload| !workload.key.kind().is_finite());
    let all: Vec<&Workload> = servers.filter(wants_pods).collect();
    if all.len() <= FEW {
        for (workload, step) in all.iter().filter_map(|workload| Some((workload, first_complete(workload)?))) {
            let text = format!("{} has its {} available", path_name(workload.key), count(step.wanted as usize, "pod"));
            lines.push(Line { at: Some(step.at), text, grave: false });
        }
    } else if let Some(most) = most_complete(&all) {
        let (all, pods) = (count(all.len(), "workload"), count(most.pods as usize, "pod"));
        let text = format!("{} of {all} have all their {pods} available", most.workloads);
        lines.push(Line { at: Some(most.at), text, grave: false });
    }
}

fn is_complete(step: &Replicas) -> bool {
    step.wanted > 0 && step.shortfall() == 0
}

/// A DaemonSet grows while nodes join, so the first of its largest complete states counts.
fn first_complete(workload: &Workload) -> Option<Replicas> {
    let mut complete = workload.steps.iter().copied().filter(is_complete);
    match workload.key.kind().has_pod_per_node() {
        true => complete.min_by_key(|step| Reverse(step.wanted)),
        false => complete.next(),
    }
}

/// The first instant at which the most workloads had all their pods available.
#[derive(Clone, Copy)]
struct Most {
    at: Time,
    workloads: usize,
    pods: u64,
}

/// `None` if no workload ever had all its pods available.
fn most_complete(workloads: &[&Workload]) -> Option<Most> {
    // The pods of a workload count while it has all of them.
    let pods = |step: &Replicas| if is_complete(step) { step.wanted } else { 0 };
    let steps = workloads
        .iter()
        .enumerate()
        .flat_map(|(number, workload)| workload.steps.iter().map(move |step| (step.at, number, pods(step))));
    let mut changes: Vec<(Time, usize, u64)> = steps.collect();
    changes.order();
    let mut counted = vec![0; workloads.len()];
    let mut now = Most { at: Time::ZERO, workloads: 0, pods: 0 };
    let mut most: Option<Most> = None;
    for simultaneous in changes.chunk_by(|a, b| a.0 == b.0) {
        for &(at, number, pods) in simultaneous {
            let before = std::mem::replace(&mut counted[number], pods);
            now.at = at;
            now.workloads = now.workloads + usize::from(pods > 0) - usize::from(before > 0);
            now.pods = now.pods + pods - before;
        }
        if now.workloads > most.map_or(0, |most| most.workloads) {
            most = Some(now);
        }
    }
    most
}
