//! Finds the changes that miss their own goal.
//!
//! A longer run is advised only if the obstacle may go away by itself.

use clustersim_analysis::difference::Course;
use clustersim_analysis::model::path_name;
use clustersim_base::words::{count, span_rounded_up as span};
use clustersim_objects::{Key, Kind, PodDisruptionBudget};
use clustersim_simulator::engine::obstacle::Refusal;
use clustersim_simulator::engine::plan::{Action, Drain};
use clustersim_simulator::engine::record::steps;
use clustersim_simulator::engine::remedy::Remedy;

use super::causes::{has_given_up, why_missing, why_terminating};
use super::harm::missing_anyway;
use super::inputs::is_refused;
use super::{Class, Explanation, Finding, Runs, budgets};
use crate::change::Change;
use crate::change::experiment::{PlannedChange, targets};
use crate::judge::rules::budgets::why_uncounted;
use crate::run::{ObservedRun, StepFailure, drains};
use crate::state;
use clustersim_analysis::mechanisms::tight_budget;

pub fn missed_goals(&Runs { run, without, .. }: &Runs) -> Vec<Finding> {
    let mut found = Vec::new();
    for change in &run.begun {
        for (step, result) in change.steps.iter().filter_map(|step| Some((step, run.steps.get(step)?))) {
            let action = run.experiment.action(*step);
            match result {
                None => found.push(unfinished_step(run, change, action)),
                Some(Err(error)) => found.extend(by_object(run, action, refused(change, error))),
                Some(Ok(())) => found.extend(undone_scaling(run, action)),
            }
        }
    }
    found.extend(run.goals.iter().filter_map(|workload| missed_goal(run, without, workload)));
    let is_unsure = !found.is_empty() && found.iter().all(|finding| finding.class == Class::Unknown);
    let may_finish = found.iter().any(|finding| finding.remedy == Some(Remedy::MoreTime.into())) || found.is_empty();
    for change in &run.skipped {
        let why = Explanation { is_unsure, ..Explanation::new("the change before it has not finished") };
        let why = if run.is_steady || !may_finish { why } else { why.instead(Remedy::MoreTime) };
        let summary = format!("\"{}\" does not begin", change.description);
        found.push(Finding::new(Class::Blocked, change.subject(), summary, why));
    }
    found
}

fn unfinished_step(run: &ObservedRun, change: &PlannedChange, action: &Action) -> Finding {
    let limit = span(run.experiment.question.limit);
    let (summary, drain) = if let Action::Drain(drain) = action {
        let is_named = matches!(&change.asked, Some(Change::Drain(selector)) if drain.node == **selector);
        let node = if is_named { String::new() } else { format!(" of {}", drain.node) };
        (format!("the drain{node} does not finish within {limit}"), Some(drain))
    } else if let Action::ReplaceNodes(replacement) = action {
        let (left, all) = (steps::pairs_left(replacement, run.observer()), replacement.pairs.len());
        let drain = left.first().filter(|(_, has_begun)| *has_begun).map(|(pair, _)| &pair.drain);
        let stuck = drain.map(|drain| format!(": the drain of {} does not finish", drain.node)).unwrap_or_default();
        (format!("{} of {} replaced within {limit}{stuck}", all - left.len(), count(all, "node")), drain)
    } else {
        (format!("\"{}\" does not finish within {limit}", change.description), None)
    };
    let mut why = drain
        .and_then(|drain| held_by_budgets(run, drain).or_else(|| held_by_terminating_pod(run, drain)))
        .unwrap_or_else(|| Explanation::new(steps::waiting_for(action, run.observer())));
    let provisions = matches!(action, Action::ReplaceNodes(_)) && drain.is_none() && run.lost_nodes.is_empty();
    if why.instead.is_none() && !why.is_lasting && (!run.is_steady || provisions) {
        why = why.instead(Remedy::MoreTime);
    }
    Finding { gauges: holding_drains(run, action), ..Finding::new(Class::Blocked, change.subject(), summary, why) }
}

fn held_by_terminating_pod(run: &ObservedRun, drain: &Drain) -> Option<Explanation> {
    run.all(Kind::Pod)
        .filter_map(|(_, object)| object.as_pod())
        .filter(|pod| pod.node.as_ref() == Some(&drain.node) && drain.deletes(pod))
        .find_map(|pod| why_terminating(run, pod))
}

fn held_by_budgets(run: &ObservedRun, drain: &Drain) -> Option<Explanation> {
    let (held, _) = steps::pods_left(drain, run.observer());
    let each = held.iter().map(|(key, (budget, pods))| {
        let why = budgets::with_witness(budget, held_by(run, key, budget, pods.len()));
        super::operators::unless_role_moves(run, key, why)
    });
    each.reduce(|all, next| Explanation {
        cause: format!("{}; {}", all.cause, next.cause),
        mechanism: all.mechanism.or(next.mechanism),
        instead: all.instead.or(next.instead),
        fixes: [all.fixes, next.fixes].concat(),
        is_unsure: all.is_unsure && next.is_unsure,
        is_lasting: all.is_lasting || next.is_lasting,
        nodes_to_add: all.nodes_to_add.and(next.nodes_to_add),
    })
}

fn held_by(run: &ObservedRun, key: &Key, budget: &PodDisruptionBudget, pods: usize) -> Explanation {
    if let Some(why) = why_uncounted(&run.edit(), key) {
        return why;
    }
    let (status, workloads) = (&budget.status, run.behind(key));
    if let Some(tight) = run.get(key).and_then(|budget| tight_budget::find(budget, &workloads)) {
        return Explanation::of(&tight, &run.edit());
    }
    let (name, pods) = (path_name(key), if pods == 1 { "pod" } else { "pods" });
    let why = workloads.iter().find_map(|workload| why_missing(run, workload)).unwrap_or_default();
    let (needed, all, healthy) = (status.desired_healthy, status.expected_pods, status.current_healthy);
    let cause = format!(
        "PodDisruptionBudget {name} needs {needed} of {all} replicas and has {healthy}, so its {pods} can't be evicted"
    );
    if why.cause.is_empty() { Explanation { cause, ..why } } else { why.after(&cause) }
}

/// A new size that an autoscaler or an owner has changed again.
fn undone_scaling(run: &ObservedRun, action: &Action) -> Option<Finding> {
    let Action::Scale { key, replicas } = action else { return None };
    run.actions().rfind(|other| targets(other).contains(key)).filter(|last| *last == action)?;
    let object = run.get(key).filter(|object| object.pods() != *replicas)?;
    let owner = || object.meta().controller()?.key(key.namespace());
    let by = state::autoscaler(run.observer().objects(), key).cloned().or_else(owner)?;
    let why = Explanation::new(format!("{by} sets it to {}", object.pods())).instead(format!("change {by}"));
    Some(Finding::new(Class::Blocked, key, format!("{} does not stay at {replicas} replicas", path_name(key)), why))
}

/// A workload that a change has written, and that has not got its pods.
fn missed_goal(run: &ObservedRun, without: &Course, key: &Key) -> Option<Finding> {
    let (object, tally, name) = (run.get(key)?, run.tally(key), path_name(key));
    let is_updated = run.old(key).is_some_and(|old| !state::same_template(old, object));
    let summary = match object.rollout().filter(|_| is_updated) {
        Some(rollout) => format!("the rollout of {name} does not finish ({})", rollout.progress),
        None if key.kind() == Kind::Pod || key.kind().is_finite() => format!("{key} does not run"),
        None if tally.wanted.saturating_sub(tally.available) <= missing_anyway(run, without, key) => return None,
        None => format!("{name} gets {} of {} pods", tally.available, tally.wanted),
    };
    let terminating = || run.pods(key).find_map(|pod| why_terminating(run, pod));
    let mut why = match object.as_deployment().is_some_and(|it| it.spec.paused) && is_updated {
        true => Explanation::new("the Deployment is paused").instead("kubectl rollout resume"),
        false => why_missing(run, key).or_else(terminating).unwrap_or_default(),
    };
    if why.instead.is_none() && !run.is_steady && !why.is_lasting && !has_given_up(run, key) {
        why = why.instead(Remedy::MoreTime);
    }
    Some(Finding::new(Class::Blocked, key, summary, why))
}

/// The nodes that an action has begun to drain, and the budgets that hold their pods.
fn holding_drains(run: &ObservedRun, action: &Action) -> Vec<Key> {
    let is_cordoned = |name: &str| run.node(name).is_some_and(|node| node.spec.unschedulable);
    let keys = |drain| steps::pods_left(drain, run.observer()).0.into_keys();
    let begun = drains::drains(action).into_iter().filter(|drain| is_cordoned(&drain.node));
    begun.flat_map(|drain| std::iter::once(Key::node(&drain.node)).chain(keys(drain))).collect()
}

/// Names a refusal of manifests after each refused object, so that one name accepts no other.
fn by_object(run: &ObservedRun, action: &Action, whole: Finding) -> Vec<Finding> {
    const DETAIL: &str = "refused";
    if matches!(action, Action::Apply(_))
        && let Some(object) = run.applied().find(|it| is_refused(run, it))
    {
        return vec![whole.about(&object.key()).detailed(DETAIL)];
    }
    let Action::Refused(reason) = action else { return vec![whole] };
    let objects = run.experiment.inputs.refused_objects(reason);
    let (several, mut found) = (objects.len() > 1, Vec::new());
    for it in objects {
        let mut finding = whole.clone().detailed(DETAIL);
        (finding.name.kind, finding.name.object, finding.location) = (it.kind, it.object, Some(it.location));
        if several {
            finding.cause = it.cause;
        }
        found.push(finding);
    }
    if found.is_empty() { vec![whole] } else { found }
}

/// A command that has failed.
fn refused(change: &PlannedChange, failure: &StepFailure) -> Finding {
    if !failure.needs_force.is_empty() {
        return needs_force(change, &failure.needs_force);
    }
    let why = match Refusal::parse(&failure.reason) {
        Some(refusal) => Explanation::new(refusal.cause()).instead(refusal.remedy()),
        None => Explanation::new(failure.reason.as_str()),
    };
    refusal(change, why)
}

/// A drain that kubectl refuses because of these pods without a controller.
pub fn needs_force(change: &PlannedChange, pods: &[Key]) -> Finding {
    let pods = Vec::from_iter(pods.iter().map(path_name)).join(", ");
    refusal(change, Explanation::new(format!("no controller would create {pods} again")).instead(Remedy::DrainForce))
}

fn refusal(change: &PlannedChange, why: Explanation) -> Finding {
    Finding::new(Class::Blocked, change.subject(), format!("\"{}\" is refused", change.description), why)
}
