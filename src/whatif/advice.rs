//! Simulates advice before it is given. Advice that does not help is removed.
//!
//! This file follows the [`Remedy`] of a judge. The modules search for remedies that no judge has
//! foreseen, for "Instead" and for `sim run --advise`:
//!
//! | module | job |
//! | --- | --- |
//! | [`suspects`] | the objects and the trouble on the chains of causes of a harm |
//! | [`table`] | the settings that may help against such trouble, from `table.yaml` |
//! | [`site`] | the manifests and settings of an input, and changes of them as `--set` |
//! | [`search`] | which changes are simulated, within a budget |

pub mod search;
pub mod site;
pub mod suspects;
pub mod table;
mod unforeseen;

use std::sync::Arc;

use clustersim_manifest::{Node, parse_path};
use clustersim_objects::{Container, Key, Kind, Object};
use clustersim_protocol::wire::api::Propagation;
use clustersim_simulator::engine::plan::{Action, Plan};
use clustersim_simulator::engine::remedy::Remedy;
use serde_json::{Value, json};
pub use unforeseen::try_table;

use crate::NoAnswer;
use crate::answer::{Answer, Verdict};
use crate::change::experiment::Experiment;
use crate::change::made;
use crate::judge::Finding;
use crate::run::state;

/// How many pieces of advice may be needed for one finding, as when several budgets block a drain.
const MOST_STEPS: usize = 3;

/// The seconds of a preStop sleep. Endpoints usually reach all clients within a few seconds.
pub const SLEEP: u64 = 5;

/// By how much the maximum size of a node group is raised.
const MORE_NODES: usize = 1000;

/// Tries the advice for the gravest finding by itself, in a seed that has the finding.
pub fn try_first(experiment: &Experiment, answer: &mut Answer) -> Result<(), NoAnswer> {
    let Some(finding) = answer.findings.first().filter(|it| it.class.verdict() <= Verdict::Harm) else { return Ok(()) };
    let (mut trial, mut remedies) = (experiment.trial(), Vec::new());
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
        remedies.push(remedy);
        let after = trial.in_one_seed(finding.seeds[0])?;
        match remaining(finding, &after) {
            Some(rest) => next = rest.remedy.clone(),
            None if is_made_worse(finding, &answer.findings, &after) => {}
            None => {
                answer.findings[0].instead = Some(joined(&remedies));
                answer.findings[0].verdict_with_advice = Some(after.verdict);
                return Ok(());
            }
        }
    }
    answer.findings[0].instead = None;
    Ok(())
}

/// Tries the advice for all further findings, together in one run.
pub fn try_others(experiment: &Experiment, answer: &mut Answer) -> Result<(), NoAnswer> {
    let (mut trial, mut followed, seed) = (experiment.trial(), Vec::new(), answer.shown_seed);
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

fn joined(remedies: &[Remedy]) -> String {
    remedies.iter().map(Remedy::to_string).collect::<Vec<_>>().join("; then ")
}

/// What is left of a finding in the run with the advice.
fn remaining<'a>(finding: &Finding, after: &'a Answer) -> Option<&'a Finding> {
    after.findings.iter().find(|it| it.subject == finding.subject && it.would_be.verdict() <= finding.class.verdict())
}

/// Whether the run with the advice has a new finding that is at least as grave.
fn is_made_worse(finding: &Finding, before: &[Finding], after: &Answer) -> bool {
    let is_new = |new: &&Finding| !before.iter().any(|old| old.subject == new.subject && old.class == new.class);
    after.findings.iter().filter(is_new).any(|new| new.class <= finding.class)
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
            edit(&mut trial.plan, &Remedy::Scale { workload: workload.clone(), n: 2 });
            return add_budget(trial, workload);
        }
        Remedy::CreateStorageClass { class } => {
            let class = json!({ "metadata": { "name": class }, "provisioner": "disk.example.com", "volumeBindingMode": "WaitForFirstConsumer" });
            return create_first(trial, Kind::StorageClass, class);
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

/// The fields that a remedy sets in an object, each with its path as `--set` takes it. Empty if the
/// remedy is not about this object.
pub fn settings(remedy: &Remedy, object: &Object) -> Vec<(String, Value)> {
    let is = |key: &Key| object.kind() == key.kind() && object.key() == *key;
    let is_deployment = object.kind() == Kind::Deployment;
    let strategy = if is_deployment { "strategy" } else { "updateStrategy" };
    let rolling = |unavailable: Value, surge: Value| {
        let mut limits = json!({ "maxUnavailable": unavailable });
        if is_deployment {
            limits["maxSurge"] = surge;
        }
        (strategy, json!({ "type": "RollingUpdate", "rollingUpdate": limits }))
    };
    let (field, value) = match remedy {
        Remedy::MaxUnavailable { workload, n } if is(workload) => rolling(json!(n), json!("25%")),
        Remedy::SurgeFirst { workload } if is(workload) => rolling(json!(0), json!(1)),
        Remedy::RollingUpdate { workload } if is(workload) => rolling(json!("25%"), json!("25%")),
        Remedy::Recreate { workload } if is(workload) => (strategy, json!({ "type": "Recreate" })),
        Remedy::Scale { workload, n } if is(workload) => ("replicas", json!(n)),
        Remedy::RaiseQuota { quota } if is(quota) => ("hard", json!({})),
        Remedy::RaiseLimits { pool } if is(pool) => ("limits", json!({})),
        Remedy::RelaxBudget { budget } if is(budget) => {
            return vec![(
                "spec".to_owned(),
                json!({ "selector": object.to_json()["spec"]["selector"], "maxUnavailable": 1 }),
            )];
        }
        Remedy::PreStopSleep { workload, seconds } if is(workload) => {
            let template = object.kind().template_path().map(|path| format!("{path}.")).unwrap_or_default();
            let path = |server: &Container| format!("{template}spec.containers[{}].lifecycle.preStop", server.name);
            return servers(object).map(|server| (path(server), json!({ "sleep": { "seconds": seconds } }))).collect();
        }
        _ => return Vec::new(),
    };
    vec![(format!("spec.{field}"), value)]
}

/// The containers that may get requests: those with a port, or all if none has one.
pub fn servers(workload: &Object) -> impl Iterator<Item = &Container> {
    let all = workload.pod_spec().into_iter().flat_map(|spec| &spec.containers);
    let has_ports = all.clone().any(|container| !container.ports.is_empty());
    all.filter(move |container| !has_ports || !container.ports.is_empty())
}

/// The objects of [`Plan::manifests`], in the same order.
fn objects_mut(plan: &mut Plan) -> impl Iterator<Item = &mut Arc<Object>> {
    let applied = plan.steps.iter_mut().filter_map(|step| match &mut step.action {
        Action::Apply(objects) => Some(objects),
        _ => None,
    });
    let imported = plan.imported.iter_mut().flat_map(|imported| &mut imported.objects);
    imported.chain(&mut plan.workload).chain(applied.flatten())
}

/// Makes the [`settings`] in the cluster, and in each manifest. Returns whether any object changes.
pub(crate) fn edit(plan: &mut Plan, remedy: &Remedy) -> bool {
    objects_mut(plan).filter_map(|object| edited(object, remedy).map(|new| *object = Arc::new(new))).count() > 0
}

/// The object with the remedy. `None` if the remedy is not about it, or makes it invalid.
fn edited(object: &Object, remedy: &Remedy) -> Option<Object> {
    let settings = Some(settings(remedy, object)).filter(|settings| !settings.is_empty())?;
    let mut manifest = Node::from_json(&object.to_json());
    for (path, value) in settings {
        clustersim_manifest::set(&mut manifest, &parse_path(&path).ok()?, Node::from_json(&value)).ok()?;
    }
    made::edited(object, manifest.to_json())
}

/// Whether an API server would refuse an object with this remedy.
fn is_refused(plan: &mut Plan, remedy: &Remedy) -> bool {
    objects_mut(plan).any(|object| !settings(remedy, object).is_empty() && edited(object, remedy).is_none())
}

/// Returns false if the workload needs a budget, and can't get a valid one.
fn add_budget(trial: &mut Experiment, workload: &Key) -> bool {
    let Some(object) = trial.plan.manifests().find(|object| object.key() == *workload) else { return true };
    if trial.plan.manifests().any(|it| it.kind() == Kind::PodDisruptionBudget && state::covers(it, object)) {
        return true;
    }
    let meta = json!({ "name": workload.name(), "namespace": workload.namespace() });
    let spec = json!({ "selector": { "matchLabels": object.pod_labels() }, "maxUnavailable": 1 });
    create_first(trial, Kind::PodDisruptionBudget, json!({ "metadata": meta, "spec": spec }))
}

/// Creates an object before the changes. Returns false if its manifest is not valid.
fn create_first(trial: &mut Experiment, kind: Kind, manifest: Value) -> bool {
    let Some(object) = made::created(kind, manifest) else { return false };
    trial.insert(0, "follow the advice", vec![Action::Apply(vec![Arc::new(object)])]);
    true
}
