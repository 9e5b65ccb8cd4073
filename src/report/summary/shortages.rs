//! The lines of the summary about workloads that lacked pods when the run ended, with the reason.

use clustersim_base::SortedSet;
use clustersim_base::words::{count, grouped, some_of};
use clustersim_objects::Key;
use clustersim_simulator::engine::record::WaitingPods;

use super::line::Line;
use super::{restarts, rollouts};
use crate::model::{Workload, path_name};
use crate::waiting::is_starting;
use crate::{Report, waiting};

/// More workloads than this share a line.
const FEW: usize = 2;

/// Adds `default/web: 0 of 2 pods available at the end: 2 pods Pending: Insufficient cpu on 3
/// nodes`, and a line about pods without such a workload.
pub(super) fn add(report: &Report, restarts: &mut restarts::All, lines: &mut Vec<Line>) {
    let (model, record) = (&report.model, report.model.record);
    let unfinished = rollouts::unfinished(report);
    let (mut later, mut never) = (Vec::<&Workload>::new(), Vec::new());
    // Other lines describe Jobs and unfinished roll-outs.
    let is_own =
        |(_, workload): &(usize, &Workload)| !workload.key.kind().is_finite() && !unfinished.contains(workload.key);
    for (number, workload) in model.workloads.iter().enumerate().filter(is_own) {
        match model.shortages(number).last() {
            Some(last) if !last.had_all && last.recovered_for.is_none() => never.push(workload),
            Some(last) if last.until.is_none() => later.push(workload),
            Some(_) | None => {}
        }
    }
    let mut because = |workload: &Workload| {
        let (why, restarts) =
            (waiting::of_workload(record, workload.key), restarts::take_suffix(restarts, workload.key));
        if why.is_empty() { restarts } else { format!(": {why}{restarts}") }
    };
    if never.len() <= FEW {
        for workload in &never {
            let most = workload.steps.iter().map(|step| (step.available, step.wanted)).max().unwrap_or_default();
            let (name, why) = (path_name(workload.key), because(workload));
            let text = format!("{name} never had all its pods available ({} of {} at most){why}", most.0, most.1);
            lines.push(Line::about_the_end(text));
        }
    } else {
        let names = some_of(never.iter().map(|workload| path_name(workload.key)));
        let workloads = count(never.len(), "workload");
        lines.push(Line::about_the_end(format!("{workloads} never had all their pods available: {names}")));
    }
    if later.len() <= FEW {
        for workload in &later {
            let Some(last) = workload.steps.last() else { continue };
            let (name, why) = (path_name(workload.key), because(workload));
            let text = format!("{name}: {} of {} pods available at the end{why}", last.available, last.wanted);
            lines.push(Line::about_the_end(text));
        }
    } else {
        let names = some_of(later.iter().map(|workload| path_name(workload.key)));
        let missing: u64 = later.iter().filter_map(|workload| Some(workload.steps.last()?.shortfall())).sum();
        let (workloads, pods) = (count(later.len(), "workload"), grouped(missing));
        lines.push(Line::about_the_end(format!("{workloads} lacked {pods} pods at the end: {names}")));
    }
    // The reasons that no line has yet: of the workloads that share one, and of pods that belong to
    // a Job or to nothing.
    let described: SortedSet<&Key> =
        never.iter().chain(&later).map(|it| it.key).chain(unfinished.iter().copied()).collect();
    let is_held =
        |group: &WaitingPods| record.ending.held.iter().any(|held| Some(&held.object) == group.first.as_ref());
    let shared = [never, later].into_iter().filter(|workloads| workloads.len() > FEW).flatten();
    let shared: SortedSet<&Key> = shared.map(|workload| workload.key).collect();
    let is_left = |group: &&WaitingPods| match &group.workload {
        Some(workload) if workload.kind().is_finite() => is_held(group) || !is_starting(group, model.end),
        // A workload replaces the pods that its finalizers keep, so it lacks none.
        Some(workload) => shared.contains(workload) || (is_held(group) && !described.contains(workload)),
        None => is_held(group) || !is_starting(group, model.end),
    };
    let waits = waiting::for_volumes(record, model.end);
    if let Some(wait) = waits.iter().max_by_key(|wait| wait.lasted) {
        let more =
            if waits.len() > 1 { format!(" (the longest of {} such waits)", waits.len()) } else { String::new() };
        lines.push(Line {
            at: Some(wait.until),
            text: format!("{} {}{more}", path_name(wait.pod), waiting::of_volume(wait)),
            grave: false,
        });
    }
    let why = waiting::words(record.ending.waiting.iter().filter(is_left), model.start);
    if !why.is_empty() {
        lines.push(Line::about_the_end(format!("at the end: {why}")));
    }
}
