//! The lines of the summary about roll-outs that were not finished when the run ended, or when
//! another one replaced them.

use clustersim_base::words::{some_of, tenths};
use clustersim_base::{Duration, SortedMap, SortedSet, Time};
use clustersim_objects::kinds::stateful_set::SetStrategyKind;
use clustersim_objects::{Change, Deployment, Key, Kind, Object};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_simulator::engine::obstacle::Obstacle;
use clustersim_simulator::engine::record::Record;

use super::model::{Model, path_name};
use super::text::Line;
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
        lines.push(Line::about_the_end(format!("roll-outs of {} not finished", some_of(names))));
    }
    for object in &record.objects {
        if let Some(why) = held(&object.0) {
            let text = format!("roll-out of {} waits: {why}", path_name(&object.0.key()));
            lines.push(Line::about_the_end(text));
        }
    }
    add_replaced(&report.model, lines);
    for (set, at, what) in at_once(record, Time::NEVER) {
        lines.push(Line { at: Some(at), text: format!("{}: {what}", path_name(set)), grave: true });
    }
}

/// The updates of DaemonSets that ended more pods at once than `maxUnavailable` allows. The
/// controller does so with old pods that are not available.
pub(super) fn at_once(record: &Record, until: Time) -> Vec<(&Key, Time, String)> {
    let facts = &record.facts[..record.facts.partition_point(|entry| entry.at <= until)];
    let (mut found, mut counts, mut owners) = (Vec::new(), SortedMap::<&Key, _>::new(), SortedMap::<&Key, &Key>::new());
    for (index, entry) in facts.iter().enumerate() {
        let Subject::Object(key) = &entry.fact.subject else { continue };
        match &entry.fact.what {
            What::Created { owner: Some(owner), .. } if owner.kind() == Kind::DaemonSet => {
                owners.extend([(key, owner)])
            }
            _ if key.kind() != Kind::DaemonSet => {}
            What::Replicas { wanted, ready, available, .. } => counts.extend([(key, (*wanted, *ready, *available))]),
            What::Changed { text, .. } if Change::parse(text) == Change::Template => {
                let Some(&(wanted, ready, available)) = counts.get(key) else { continue };
                let Some(set) = record.object(key).and_then(Object::as_daemon_set) else { continue };
                let most = set.spec.update_strategy.rolling_update.as_ref().and_then(|it| it.max_unavailable.as_ref());
                let most = most.and_then(|most| most.of(wanted, true)).unwrap_or(1).max(1);
                let soon = facts[index..].iter().take_while(|later| later.at <= entry.at + Duration::from_secs(5));
                let ended = soon.filter(|later| match (&later.fact.subject, &later.fact.what) {
                    (Subject::Object(pod), What::DeletionMarked { .. }) => owners.get(pod) == Some(&key),
                    _ => false,
                });
                let ended = (ended.count() as u64).min(wanted.saturating_sub(available));
                if ended > most && ready > available {
                    let (pods, none) = match ended == wanted {
                        true => (format!("all {ended} pods"), "none was"),
                        false => (format!("{ended} of {wanted} pods"), "none of them was"),
                    };
                    let seconds = set.spec.min_ready_seconds;
                    let why = format!("{none} available yet under minReadySeconds {seconds}");
                    let what =
                        format!("{pods} went at once, because {why}; maxUnavailable protects only available pods");
                    found.push((key, entry.at, what));
                }
            }
            _ => {}
        }
    }
    found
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
            let change = Change::parse(text);
            if change == Change::Template {
                let replaced = going.insert(key, Going { since: entry.at, why: None });
                let Some(Going { since, why: Some(why) }) = replaced else { continue };
                let (name, age) = (path_name(key), tenths(entry.at.since(since)));
                let text = format!("roll-out of {name} replaced after {age} s, before it had finished: {why}");
                lines.push(Line { at: Some(entry.at), text, grave: true });
            } else if matches!(change, Change::Progress(Deployment::COMPLETE) | Change::UpdateComplete) {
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
