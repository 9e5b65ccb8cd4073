//! Simulates advice before it is given. Advice that does not help is removed.
//!
//! This file follows the [`Remedy`] of a judge. The modules search for remedies that no judge has
//! foreseen, for "Instead" and for `sim run --advise`:
//!
//! | module | job |
//! | --- | --- |
//! | [`suspects`] | the objects and the trouble on the chains of causes of a harm |
//! | [`table`] | the settings that may help against such trouble, from `table.yaml` |
//! | [`safety`] | the conditions that its rows name |
//! | [`fix`] | one of its rows, applied to one object |
//! | [`site`] | the manifests and settings of an input, and changes of them as `--set` |
//! | [`search`] | which changes are simulated, within a budget |

pub mod fix;
pub(crate) mod patch;
pub mod safety;
pub mod search;
pub mod site;
pub mod suspects;
pub mod table;
mod unforeseen;

use std::sync::Arc;

use clustersim_analysis::model::path_name;
use clustersim_base::SortedMap;
use clustersim_objects::{Key, Kind, Object};
use clustersim_protocol::wire::api::Propagation;
use clustersim_simulator::engine::plan::{Action, Plan};
use clustersim_simulator::engine::remedy::Remedy;
use fix::Fix;
use safety::Review;
use serde_json::json;
pub use unforeseen::try_table;

use crate::NoAnswer;
use crate::answer::{Answer, Verdict};
use crate::change::experiment::Experiment;
use crate::change::made;
use crate::judge::{Class, Finding};
use crate::run::state;

/// How many pieces of advice may be needed for one finding, as when several budgets block a drain.
const MOST_STEPS: usize = 3;

/// The seconds of a preStop sleep. Endpoints usually reach all clients within a few seconds.
pub const SLEEP: u64 = 5;

/// By how much the maximum size of a node group is raised.
const MORE_NODES: usize = 1000;

/// Tries the advice for the gravest finding by itself.
pub fn try_first(experiment: &Experiment, answer: &mut Answer) -> Result<(), NoAnswer> {
    let Some(finding) = answer.findings.first().filter(|it| it.class.verdict() <= Verdict::Harm) else { return Ok(()) };
    let mut trial = experiment.asked_again();
    let mut remedies = Vec::new();
    let mut next = finding.remedy.clone();
    while let Some(remedy) = next.take().filter(|it| !remedies.contains(it) && remedies.len() < MOST_STEPS) {
        if is_refused(&mut trial.plan, &remedy) {
            break;
        }
        if !follow(&mut trial, &remedy) {
            // Advice that can't be simulated stays, also as the last of several steps.
            if !remedies.is_empty() {
                remedies.push(remedy);
                answer.findings[0].instead = Some(joined(&remedies));
            }
            return Ok(());
        }
        // A volume for one node allows no other roll-out, and the words of the remedy name its
        // price.
        let paused = if let Remedy::Recreate { workload } = &remedy { Some(path_name(workload)) } else { None };
        remedies.push(remedy);
        let mut after = trial.in_one_seed(finding.seeds[0])?;
        if remaining(finding, &after).is_none() {
            after = in_all_seeds(&trial, answer, after)?;
        }
        if let Some(workload) = paused {
            after
                .findings
                .retain(|it| it.may_last() || it.class == Class::Blocked || !it.workloads.contains(&workload));
        }
        match remaining(finding, &after).or_else(|| new_harm(answer, &after)) {
            // What goes on after a blockage may meet the next trouble, which has its own advice.
            Some(rest) => next = rest.remedy.clone(),
            None if is_made_worse(answer, &after) => {}
            None => {
                answer.findings[0].instead = Some(joined(&remedies));
                answer.findings[0].verdict_with_advice = Some(after.verdict);
                answer.findings[0].patch = patch(&experiment.plan, &trial.plan, &remedies);
                return Ok(());
            }
        }
    }
    answer.findings[0].instead = None;
    Ok(())
}

/// Tries the advice for all further findings, together in one run.
pub fn try_others(experiment: &Experiment, answer: &mut Answer) -> Result<(), NoAnswer> {
    let mut trial = experiment.asked_again();
    let mut followed = Vec::new();
    let seed = answer.shown_seed;
    for finding in answer.findings.iter_mut().skip(1) {
        if finding.remedy.as_ref().is_some_and(|remedy| is_refused(&mut trial.plan, remedy)) {
            finding.instead = None;
        }
    }
    let is_harm = |finding: &&Finding| finding.class.verdict() <= Verdict::Harm && finding.seeds.contains(&seed);
    for remedy in answer.findings.iter().filter(is_harm).filter_map(|finding| finding.remedy.as_ref()) {
        if !followed.contains(remedy) && follow(&mut trial, remedy) {
            followed.push(remedy.clone());
        }
    }
    let is_followed =
        |finding: &Finding| is_harm(&finding) && finding.remedy.as_ref().is_some_and(|it| followed.contains(it));
    if answer.findings.iter().skip(1).any(is_followed) {
        let after = trial.in_one_seed(seed)?;
        let unhelped = |finding: &&mut Finding| is_followed(finding) && remaining(finding, &after).is_some();
        answer.findings.iter_mut().skip(1).filter(unhelped).for_each(|finding| finding.instead = None);
    }
    Ok(())
}

/// The answer that the user gets after following a remedy. A large cluster keeps the `first` one.
fn in_all_seeds(trial: &Experiment, original: &Answer, first: Answer) -> Result<Answer, NoAnswer> {
    let seeds = Vec::from_iter(original.seeds.iter().map(|it| it.seed));
    if seeds.len() == 1 || !is_small(trial) { Ok(first) } else { crate::answer(trial, &seeds, 1) }
}

/// A larger cluster has no time for many trials.
pub(crate) fn is_small(experiment: &Experiment) -> bool {
    experiment.plan.manifests().count() <= 1_000
}

/// The manifests that these remedies have changed or added. Empty if a trial only stands for one of
/// them, as a quota without limits does for a higher one.
fn patch(before: &Plan, after: &Plan, remedies: &[Remedy]) -> String {
    let is_vague = |remedy: &Remedy| {
        matches!(remedy, Remedy::RaiseQuota { .. } | Remedy::RaiseLimits { .. } | Remedy::CreateStorageClass { .. })
    };
    if remedies.iter().any(is_vague) {
        return String::new();
    }
    let [old, new] =
        [before, after].map(|plan| SortedMap::from_iter(plan.manifests().map(|object| (object.key(), object))));
    let changed = new.iter().filter(|(key, object)| old.get(*key) != Some(*object));
    patch::yaml(&Vec::from_iter(
        changed.map(|(key, object)| (old.get(key).map(|it| it.to_json()).unwrap_or_default(), object.to_json())),
    ))
}

fn joined(remedies: &[Remedy]) -> String {
    remedies.iter().map(Remedy::to_string).collect::<Vec<_>>().join("; then ")
}

/// What is left of a finding in the run with the advice.
fn remaining<'a>(finding: &Finding, after: &'a Answer) -> Option<&'a Finding> {
    after.findings.iter().find(|it| it.subject == finding.subject && it.would_be.verdict() <= finding.class.verdict())
}

/// A harm or blockage that only the run with the advice has. One that replaces a graver harm of the
/// same object is what is left of that.
fn new_harm<'a>(before: &Answer, after: &'a Answer) -> Option<&'a Finding> {
    let is_known = |new: &Finding| {
        let is_rest = |old: &Finding| old.class.verdict() == Verdict::Harm && old.class < new.class;
        before.findings.iter().any(|old| old.subject == new.subject && (old.class == new.class || is_rest(old)))
    };
    after.findings.iter().find(|new| new.class.verdict() <= Verdict::Harm && !is_known(new))
}

/// Whether advice creates a new harm. Advice that breaks a workload before the change would only
/// hide its findings.
fn is_made_worse(before: &Answer, after: &Answer) -> bool {
    after.unhealthy_before.len() > before.unhealthy_before.len() || new_harm(before, after).is_some()
}

/// Changes an experiment as the advice says. Returns false if it can't be simulated.
fn follow(trial: &mut Experiment, remedy: &Remedy) -> bool {
    match remedy {
        Remedy::RaiseMaximum { group } => {
            let configs = trial.plan.cloud.iter_mut().flat_map(|cloud| &mut Arc::make_mut(cloud).autoscalers.groups);
            let groups = configs.flat_map(|config| &mut config.groups);
            groups.filter(|it| it.name == *group).for_each(|it| it.max += MORE_NODES);
        }

        Remedy::AddBudget { workload } => return add_budget(trial, workload),
        Remedy::TwoReplicas { workload } => {
            edit(&mut trial.plan, remedy);
            return add_budget(trial, workload);
        }
        Remedy::CreateStorageClass { class } => {
            let class = json!({ "metadata": { "name": class }, "provisioner": "disk.example.com", "volumeBindingMode": "WaitForFirstConsumer" });
            let Some(class) = made::created(Kind::StorageClass, class) else { return false };
            create_first(trial, class);
        }
        Remedy::DeleteNode { node } => {
            let delete =
                Action::Delete { key: Key::node(node), grace_seconds: None, propagation: Propagation::Background };
            trial.insert(trial.changes.len(), "delete the Node", vec![delete]);
        }
        // Advice that edits no object is not simulated. The advice to add nodes is only given after
        // the scheduler has placed the pod on one.
        other => return edit(&mut trial.plan, other),
    }
    true
}

/// The objects of [`Plan::manifests`], in the same order.
pub(crate) fn objects_mut(plan: &mut Plan) -> impl Iterator<Item = &mut Arc<Object>> {
    let applied = plan.steps.iter_mut().filter_map(|step| match &mut step.action {
        Action::Apply(objects) => Some(objects),
        _ => None,
    });
    let imported = plan.imported.iter_mut().flat_map(|imported| &mut imported.objects);
    imported.chain(&mut plan.workload).chain(applied.flatten())
}

/// Makes the edits of a remedy in the cluster, and in each manifest. Returns whether any object
/// changes.
pub(crate) fn edit(plan: &mut Plan, remedy: &Remedy) -> bool {
    let Some(fix) = Fix::of(remedy) else { return false };
    let mut has_changed = false;
    for object in objects_mut(plan) {
        if let Some(new) = fix.edited(object, Review::Read) {
            *object = Arc::new(new);
            has_changed = true;
        }
    }
    has_changed
}

/// Whether a remedy is not safe for its object, or an API server would refuse the object with it.
fn is_refused(plan: &mut Plan, remedy: &Remedy) -> bool {
    let Some(fix) = Fix::of(remedy) else { return false };
    objects_mut(plan).filter(|object| fix.is_about(object)).any(|object| {
        let is_invalid = || !fix.edits(object, Review::Read).is_empty() && fix.edited(object, Review::Read).is_none();
        !fix.is_safe_for(object, Review::Read) || is_invalid()
    })
}

/// Returns false if the workload needs a budget, and can't get a valid one.
fn add_budget(trial: &mut Experiment, workload: &Key) -> bool {
    let Some(object) = trial.plan.manifests().find(|object| object.key() == *workload) else { return true };
    if trial.plan.manifests().any(|it| it.kind() == Kind::PodDisruptionBudget && state::covers(it, object)) {
        return true;
    }
    let Some(budget) = fix::budget_for(object) else { return false };
    add_to_cluster(trial, budget);
    true
}

/// Adds an object as early as possible, since the user's will be there long before the change. The
/// first pods may need it, and a budget refuses evictions until it has a status.
fn add_to_cluster(trial: &mut Experiment, object: Object) {
    let namespace = &object.meta().namespace;
    if namespace.is_empty() {
        trial.plan.workload.insert(0, Arc::new(object));
    } else if is_used_from_the_start(&trial.plan, namespace) {
        trial.plan.workload.push(Arc::new(object));
    } else {
        create_first(trial, object);
    }
}

/// Any other namespace may only come with a step.
fn is_used_from_the_start(plan: &Plan, namespace: &str) -> bool {
    let imported = plan.imported.iter().flat_map(|imported| &imported.objects);
    namespace == "default" || imported.chain(&plan.workload).any(|object| *object.meta().namespace == *namespace)
}

/// Creates an object before the changes.
fn create_first(trial: &mut Experiment, object: Object) {
    trial.insert(0, "follow the advice", vec![Action::Apply(vec![Arc::new(object)])]);
}
