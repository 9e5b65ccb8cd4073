//! Simulates advice before it is given. Advice that does not help is removed.

use std::sync::Arc;

use clustersim_objects::{Key, Kind, Object};
use clustersim_protocol::wire::api::Propagation;
use clustersim_simulator::engine::plan::{Action, Plan};
use clustersim_simulator::engine::remedy::Remedy;
use serde_json::{Value, json};

use crate::NoAnswer;
use crate::answer::{Answer, Verdict};
use crate::change::experiment::Experiment;
use crate::judge::Finding;
use crate::run::state;

/// How many pieces of advice may be needed for one finding, as when several budgets block a drain.
const MOST_STEPS: usize = 3;

/// By how much the maximum size of a node group is raised.
const MORE_NODES: usize = 1000;

/// Tries the advice for the gravest finding by itself, in a seed that has the finding.
pub fn try_first(experiment: &Experiment, answer: &mut Answer) -> Result<(), NoAnswer> {
    let Some(finding) = answer.findings.first().filter(|it| it.class.verdict() <= Verdict::Harm) else { return Ok(()) };
    let (mut trial, mut remedies) = (experiment.trial(), Vec::new());
    let mut next = finding.remedy.clone();
    while let Some(remedy) = next.take().filter(|it| !remedies.contains(it) && remedies.len() < MOST_STEPS) {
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
        for finding in
            answer.findings.iter_mut().skip(1).filter(|it| is_followed(it) && remaining(it, &after).is_some())
        {
            finding.instead = None;
        }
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
    let rolling = |plan: &mut Plan, workload: &Key, limits: Value| {
        let field = if workload.kind() == Kind::Deployment { "strategy" } else { "updateStrategy" };
        edit(plan, workload, &|spec| spec[field] = json!({ "type": "RollingUpdate", "rollingUpdate": limits }));
    };
    let plan = &mut trial.plan;
    match remedy {
        Remedy::MaxUnavailable { workload, n } if workload.kind() == Kind::Deployment => {
            rolling(plan, workload, json!({ "maxUnavailable": n, "maxSurge": "25%" }));
        }
        Remedy::MaxUnavailable { workload, n } => rolling(plan, workload, json!({ "maxUnavailable": n })),
        Remedy::SurgeFirst { workload } => rolling(plan, workload, json!({ "maxUnavailable": 0, "maxSurge": 1 })),
        Remedy::RollingUpdate { workload } => {
            rolling(plan, workload, json!({ "maxUnavailable": "25%", "maxSurge": "25%" }))
        }
        Remedy::Recreate { workload } => edit(plan, workload, &|spec| spec["strategy"] = json!({ "type": "Recreate" })),
        Remedy::Scale { workload, n } => edit(plan, workload, &|spec| spec["replicas"] = json!(n)),
        Remedy::RelaxBudget { budget } => {
            edit(plan, budget, &|spec| *spec = json!({ "selector": spec["selector"], "maxUnavailable": 1 }));
        }
        Remedy::RaiseQuota { quota } => edit(plan, quota, &|spec| spec["hard"] = json!({})),
        Remedy::RaiseLimits { pool } => edit(plan, pool, &|spec| spec["limits"] = json!({})),
        Remedy::RaiseMaximum { group } => {
            let configs = plan.cloud.iter_mut().flat_map(|cloud| &mut Arc::make_mut(cloud).autoscalers.groups);
            let groups = configs.flat_map(|config| &mut config.groups);
            groups.filter(|it| it.name == *group).for_each(|it| it.max += MORE_NODES);
        }
        Remedy::PreStopSleep { workload } => edit(plan, workload, &|spec| {
            let containers = spec.pointer_mut("/template/spec/containers").and_then(Value::as_array_mut);
            for container in containers.into_iter().flatten() {
                container["lifecycle"]["preStop"] = json!({ "sleep": { "seconds": 5 } });
            }
        }),
        Remedy::AddBudget { workload } => add_budget(trial, workload),
        Remedy::TwoReplicas { workload } => {
            edit(plan, workload, &|spec| spec["replicas"] = json!(2));
            add_budget(trial, workload);
        }
        Remedy::CreateStorageClass { class } => {
            let class = json!({ "metadata": { "name": class }, "provisioner": "disk.example.com", "volumeBindingMode": "WaitForFirstConsumer" });
            create_first(trial, Kind::StorageClass, class);
        }
        Remedy::DeleteNode { node } => {
            let delete =
                Action::Delete { key: Key::node(node), grace_seconds: None, propagation: Propagation::Background };
            trial.insert(trial.changes.len(), "delete the Node", vec![delete]);
        }
        // The advice to add nodes is only given after the scheduler has placed the pod on one.
        Remedy::AddNodes | Remedy::DrainForce | Remedy::MoreTime | Remedy::Other(_) => return false,
    }
    true
}

/// Changes the spec of an object in the cluster, and in each manifest of it.
fn edit(plan: &mut Plan, key: &Key, change: &dyn Fn(&mut Value)) {
    let applied = plan.steps.iter_mut().filter_map(|step| match &mut step.action {
        Action::Apply(objects) => Some(objects),
        _ => None,
    });
    let imported = plan.imported.iter_mut().flat_map(|imported| &mut imported.objects);
    let is_meant = |object: &&mut Arc<Object>| object.kind() == key.kind() && object.key() == *key;
    for object in imported.chain(&mut plan.workload).chain(applied.flatten()).filter(is_meant) {
        let mut json = object.to_json();
        change(&mut json["spec"]);
        if let Ok(changed) = Object::from_json_as(key.kind(), json) {
            *object = Arc::new(changed);
        }
    }
}

fn add_budget(trial: &mut Experiment, workload: &Key) {
    let Some(object) = trial.plan.manifests().find(|object| object.key() == *workload) else { return };
    if trial.plan.manifests().any(|it| it.kind() == Kind::PodDisruptionBudget && state::covers(it, object)) {
        return;
    }
    let meta = json!({ "name": workload.name(), "namespace": workload.namespace() });
    let spec = json!({ "selector": { "matchLabels": object.pod_labels() }, "maxUnavailable": 1 });
    create_first(trial, Kind::PodDisruptionBudget, json!({ "metadata": meta, "spec": spec }));
}

fn create_first(trial: &mut Experiment, kind: Kind, manifest: Value) {
    let object = Object::from_json_as(kind, manifest).expect("the manifest of a piece of advice is valid");
    trial.insert(0, "follow the advice", vec![Action::Apply(vec![Arc::new(object)])]);
}
