//! The lines of the summary about roll-outs: how long they took, or why they were not finished when
//! the run ended, or when another one replaced them.

use clustersim_analysis::metrics::rollouts;
use clustersim_base::words::{some_of, tenths};
use clustersim_base::{SortedMap, SortedSet, Time};
use clustersim_objects::{Change, Deployment, Key, Kind};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_simulator::engine::obstacle::Obstacle;

use super::line::Line;
use super::restarts;
use crate::model::{Model, path_name};
use crate::updates::{at_once, held};
use crate::{Report, waiting};

/// Roll-outs beyond this number share a line.
const FEW: usize = 2;

/// Adds `roll-out of default/shop not finished: 1 of 3 pods updated; shop-7d4-x in
/// ImagePullBackOff: image shop:2 not found`.
pub(super) fn add(report: &Report, restarts: &mut restarts::All, lines: &mut Vec<Line>) {
    let record = report.model.record;
    let rollouts = &record.ending.rollouts;
    let shown = if rollouts.len() > FEW + 1 { FEW } else { rollouts.len() };
    for rollout in &rollouts[..shown] {
        let name = path_name(&rollout.workload);
        let mut text = format!("rollout of {name} not finished: {}", rollout.progress);
        let why = waiting::of_workload(record, &rollout.workload);
        if !why.is_empty() {
            text.push_str(&format!("; {why}"));
        }
        text.push_str(&restarts::take_suffix(restarts, &rollout.workload));
        lines.push(Line::about_the_end(text));
    }
    if shown < rollouts.len() {
        let names = rollouts[shown..].iter().map(|rollout| path_name(&rollout.workload));
        lines.push(Line::about_the_end(format!("rollouts of {} not finished", some_of(names))));
    }
    for object in &record.objects {
        if let Some(why) = held(&object.0) {
            let text = format!("rollout of {} waits: {why}", path_name(&object.0.key()));
            lines.push(Line::about_the_end(text));
        }
    }
    add_finished(&report.model, lines);
    add_replaced(&report.model, lines);
    for (set, at, what) in at_once(record, Time::NEVER) {
        lines.push(Line { at: Some(at), text: format!("{}: {what}", path_name(set)), grave: true });
    }
}

/// Adds a line for each finished roll-out, unless there are many. `summary.json` has all.
fn add_finished(model: &Model, lines: &mut Vec<Line>) {
    let all = rollouts(model);
    for rollout in all.iter().filter(|_| all.len() <= FEW + 1) {
        let Some(finished) = rollout.finished else { continue };
        let (name, took) = (path_name(rollout.workload), tenths(finished.since(rollout.began)));
        lines.push(Line {
            at: Some(finished),
            text: format!("rollout of {name} finished after {took} s"),
            grave: false,
        });
    }
}

/// A roll-out that has not finished so far.
struct Going {
    since: Time,
    /// Why its pods don't start, if it is known.
    why: Option<String>,
}

/// Adds a line for each roll-out that didn't get on until another one replaced it.
fn add_replaced(model: &Model, lines: &mut Vec<Line>) {
    let mut going: SortedMap<&Key, Going> = SortedMap::new();
    // The pods that were created during a roll-out, with their workload.
    let mut new_pods: SortedMap<&Key, &Key> = SortedMap::new();
    let first_change = model.record.notable_facts().find(|(_, entry)| *entry.fact.change() == Change::Template);
    for entry in first_change.map_or(&[][..], |(first, _)| &model.record.facts[first..]) {
        let Subject::Object(key) = &entry.fact.subject else { continue };
        let what = &entry.fact.what;
        if let What::Changed { .. } = what {
            let change = entry.fact.change();
            if *change == Change::Template {
                let replaced = going.insert(key, Going { since: entry.at, why: None });
                let Some(Going { since, why: Some(why) }) = replaced else { continue };
                let (name, age) = (path_name(key), tenths(entry.at.since(since)));
                let text = format!("rollout of {name} replaced after {age} s, before it had finished: {why}");
                lines.push(Line { at: Some(entry.at), text, grave: true });
            } else if [Change::Progress(Deployment::COMPLETE.into()), Change::UpdateComplete].contains(change) {
                going.remove(key);
            }
            continue;
        }
        if let What::Created { owner: Some(owner), .. } = what
            && key.kind() == Kind::Pod
            && going.contains_key(owner)
        {
            new_pods.insert(key, owner);
            continue;
        }
        let Some(rollout) = new_pods.get(key).and_then(|workload| going.get_mut(workload)) else { continue };
        match what {
            What::PullFailed { .. }
            | What::Unschedulable { .. }
            | What::Hindered { .. }
            | What::ContainerExited { .. } => {
                let obstacle = Obstacle::of_fact(&model.record.facts, entry);
                let obstacle = obstacle.filter(|it| !matches!(it, Obstacle::Exits { code: 0, .. }));
                rollout.why = obstacle.map(|it| it.brief()).or(rollout.why.take());
            }
            What::PodReady { ready: true, .. } => rollout.why = None,
            _ => {}
        }
    }
}

/// The workloads that have a line here, which also says why they lack pods.
pub(super) fn unfinished<'r>(report: &Report<'r>) -> SortedSet<&'r Key> {
    report.model.record.ending.rollouts.iter().map(|rollout| &rollout.workload).collect()
}
