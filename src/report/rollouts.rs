//! The lines of the summary about roll-outs that were not finished when the run ended, or when
//! another one replaced them.

use clustersim_base::{SortedMap, SortedSet, Time};
use clustersim_objects::kinds::stateful_set::SetStrategyKind;
use clustersim_objects::{Deployment, Key, Kind, Object};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_simulator::engine::ending::{not_pulled, unschedulable};

use super::model::{Model, path_name};
use super::text::{Line, listed, tenths};
use super::{Report, restarts, waiting};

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
        let mut text = format!("roll-out of {name} not finished: {}", rollout.progress);
        let why = waiting::of_workload(record, &rollout.workload);
        if !why.is_empty() {
            text.push_str(&format!("; {why}"));
        }
        text.push_str(&restarts::taken(restarts, &rollout.workload));
        lines.push(Line::about_the_end(text));
    }
    if shown < rollouts.len() {
        let names = rollouts[shown..].iter().map(|rollout| path_name(&rollout.workload));
        lines.push(Line::about_the_end(format!("roll-outs of {} not finished", listed(names))));
    }
    for object in &record.objects {
        if let Some(why) = held(&object.0) {
            let text = format!("roll-out of {} waits: {why}", path_name(&object.0.key()));
            lines.push(Line::about_the_end(text));
        }
    }
    add_replaced(&report.model, lines);
}

/// The setting that keeps a workload from replacing the pods of an earlier template: `the
/// Deployment is paused (0 of 3 pods updated)`. `None` if there is none, or all pods are updated.
pub(super) fn held(object: &Object) -> Option<String> {
    const ON_DELETE: &str = "with the strategy OnDelete, only deleted pods are replaced";
    let (why, updated, all) = if let Some(deployment) = object.as_deployment() {
        let why = deployment.spec.paused.then_some("the Deployment is paused")?;
        (why.to_owned(), deployment.status.updated_replicas, deployment.status.replicas)
    } else if let Some(set) = object.as_stateful_set() {
        let (strategy, status) = (&set.spec.update_strategy, &set.status);
        let partition = strategy.rolling_update.as_ref().and_then(|rolling| rolling.partition).unwrap_or(0);
        let why = if status.update_revision == status.current_revision {
            return None;
        } else if strategy.kind == SetStrategyKind::OnDelete {
            ON_DELETE.to_owned()
        } else if partition > 0 && status.updated_replicas + partition >= status.replicas {
            format!("partition {partition} keeps the pods with lower ordinals")
        } else {
            return None;
        };
        (why, status.updated_replicas, status.replicas)
    } else {
        let set = object.as_daemon_set().filter(|set| set.spec.update_strategy.kind == SetStrategyKind::OnDelete)?;
        (ON_DELETE.to_owned(), set.status.updated_number_scheduled, set.status.current_number_scheduled)
    };
    (updated < all).then(|| format!("{why} ({updated} of {all} pods updated)"))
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
    for entry in &model.record.facts {
        let Subject::Object(key) = &entry.fact.subject else { continue };
        let what = &entry.fact.what;
        if let What::Changed { text, .. } = what {
            if *text == "template changed" {
                let replaced = going.insert(key, Going { since: entry.at, why: None });
                let Some(Going { since, why: Some(why) }) = replaced else { continue };
                let (name, age) = (path_name(key), tenths(entry.at.since(since)));
                let text = format!("roll-out of {name} replaced after {age} s, before it had finished: {why}");
                lines.push(Line { at: Some(entry.at), text, grave: true });
            } else if text.strip_prefix("progress: ") == Some(Deployment::COMPLETE) || *text == "update complete" {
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
            What::PullFailed { image, error } => rollout.why = Some(not_pulled(image, Some(error))),
            What::Unschedulable { message } => rollout.why = Some(unschedulable(message)),
            What::ContainerExited { code, .. } if *code != 0 => rollout.why = Some(format!("exit code {code}")),
            What::PodReady { ready: true, .. } => rollout.why = None,
            _ => {}
        }
    }
}

/// The workloads that have a line here, which also says why they lack pods.
pub(super) fn unfinished<'r>(report: &Report<'r>) -> SortedSet<&'r Key> {
    report.model.record.ending.rollouts.iter().map(|rollout| &rollout.workload).collect()
}
