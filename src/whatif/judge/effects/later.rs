//! Finds harm that comes when the next pod is created. That pod is simulated, in a trial that goes
//! on where the changes end.

use std::cell::OnceCell;

use clustersim_analysis::model::path_name;
use clustersim_base::SortedSet;
use clustersim_base::words::some_of;
use clustersim_objects::kinds::stateful_set::SetStrategyKind;
use clustersim_objects::print::look::Look;
use clustersim_objects::{Key, Kind, Object, Pod};
use clustersim_protocol::wire::api::Propagation;
use clustersim_simulator::engine::plan::Action;
use clustersim_simulator::engine::remedy::Remedy;
use serde_json::json;

use super::{Class, Explanation, Finding, Risk};
use crate::NoAnswer;
use crate::judge::rules::masked::{UNMASK, masked_objects};
use crate::run::ObservedRun;
use crate::state;

/// The kinds that decide whether the pods of their namespace are admitted.
const ADMITTING: [&str; 4] = ["Namespace", "ResourceQuota", "LimitRange", "ServiceAccount"];

/// The workloads whose next pod faces something that no simulated pod has faced.
fn untested_workloads<'r>(run: &'r ObservedRun) -> Vec<(&'r Key, &'r Object)> {
    let written = &run.written;
    let admitting = written.iter().filter(|key| ADMITTING.contains(&key.kind().name()));
    let admitting = admitting.filter(|key| key.kind().name() != "ServiceAccount" || run.get(key).is_none());
    let namespaces: SortedSet<&str> =
        admitting.map(|key| if key.kind() == Kind::Namespace { key.name() } else { key.namespace() }).collect();
    let has_nodes = written.iter().any(|key| key.kind() == Kind::Node && run.get(key).is_some());
    let loses_labels = written.iter().any(|key| {
        let old = run.old(key).and_then(Object::pod_labels);
        old.is_some() && old != run.get(key).and_then(Object::pod_labels)
    });
    let is_untested = |(key, object): &(&Key, &Object)| {
        let Some(spec) = object.pod_spec() else { return false };
        let runtime = spec.rest.get("runtimeClassName").and_then(|it| it.as_str());
        let is_named = |other: &Key| match other.kind().name() {
            "PriorityClass" => spec.priority_class_name == *other.name(),
            "RuntimeClass" => runtime == Some(other.name()),
            _ => false,
        };
        let is_updated = written.contains(*key) && run.old(key).is_none_or(|old| !state::same_template(old, object));
        let waits = key.kind() == Kind::CronJob || waits_for_deletions(object) || has_partition(object);
        let needs_others = spec.affinity.iter().flat_map(|it| &it.pod_affinity).any(|it| !it.required.is_empty());
        (is_updated && waits)
            || (needs_others && loses_labels)
            || namespaces.contains(key.namespace())
            || written.iter().any(is_named)
            || has_nodes
    };
    run.workloads().chain(run.all(Kind::CronJob)).filter(|it| !written.is_empty() && is_untested(it)).collect()
}

/// The action that makes a workload create a pod, and the workload that lacks a pod if that fails.
pub fn next_pod(run: &ObservedRun, key: &Key, object: &Object) -> Option<(Action, Key)> {
    if key.kind() == Kind::CronJob {
        let (mut template, name) = (object.to_json()["spec"]["jobTemplate"].take(), format!("{}-next", key.name()));
        // The Job and its pod must last until they are judged. A new deadline is tested, too.
        let spec = template["spec"].as_object_mut()?;
        spec.remove("ttlSecondsAfterFinished");
        if !run.written.contains(key) {
            spec.remove("activeDeadlineSeconds");
        }
        let job = json!({ "metadata": { "name": name, "namespace": key.namespace() }, "spec": template["spec"] });
        let job = Object::from_json_as(Kind::Job, job).ok()?;
        let key = job.key();
        return Some((Action::Apply(vec![job.into()]), key));
    }
    if has_partition(object) && run.written.contains(key) {
        let fields = json!({ "spec": { "updateStrategy": { "rollingUpdate": { "partition": 0 } } } });
        return Some((Action::Patch { key: key.clone(), fields }, key.clone()));
    }
    let pod = run.pods(key).find(|pod| pod.is_active() && pod.is_ready() && !run.is_on_lost_node(pod))?;
    Some((kill(pod), key.clone()))
}

/// The findings of a trial in which these actions follow the changes, or replace them. The error is
/// an unknown: the actions themselves did not finish.
pub fn follow_up(
    run: &ObservedRun,
    what: &str,
    actions: &[Action],
    has_changes: bool,
) -> Result<Vec<Finding>, Box<Finding>> {
    if actions.is_empty() {
        return Ok(Vec::new());
    }
    let mut trial = run.experiment.trial();
    trial.changes.retain(|_| has_changes);
    trial.question.accepted.clear();
    let test = trial.insert(trial.changes.len(), what, actions.to_vec());
    let cause = match trial.in_one_seed(run.seed()) {
        Ok(answer) => match answer.findings.iter().find(|finding| finding.subject == test) {
            None => return Ok(answer.findings),
            Some(unfinished) => unfinished.cause.clone(),
        },
        Err(NoAnswer::Violation(error)) => error,
    };
    let summary = format!("whether the workloads can {what} after the change is not known");
    Err(Box::new(Finding::unknown(Risk::UNTESTED, "next-pod", summary, cause).detailed("next-pod")))
}

/// The workloads that run now, but can't create another pod. A roll-out needs more of a quota
/// than a replacement does.
pub fn without_next_pod(run: &ObservedRun) -> Vec<Finding> {
    let tests =
        untested_workloads(run).into_iter().filter_map(|(key, object)| Some((key, next_pod(run, key, object)?)));
    let mut found = failed_tests(run, "replace a pod", tests.collect());
    if found.iter().any(|finding| !run.experiment.accepts(finding)) {
        return found;
    }
    let quotas = run.written.iter().filter(|it| it.kind() == Kind::ResourceQuota && run.get(it).is_some());
    let namespaces: SortedSet<&str> = quotas.map(Key::namespace).collect();
    let has_untried_strategy = |key: &Key, new: &Object| {
        let is_untried = |old: &Object| state::same_template(old, new) && state::has_other_strategy(old, new);
        run.written.contains(key) && run.old(key).is_some_and(is_untried)
    };
    let is_limited =
        |(key, new): &(&Key, &Object)| namespaces.contains(key.namespace()) || has_untried_strategy(key, new);
    let limited = run.all(Kind::Deployment).filter(is_limited);
    let restarts = limited.map(|(key, _)| (key, (Action::Restart { key: key.clone() }, key.clone())));
    found.extend(failed_tests(run, "roll out", restarts.collect()).into_iter().map(|it| it.called(Risk::NextRollOut)));
    found
}

/// Like [`failed_tests`], for workloads that run at different times and must not compete. One
/// run of all tests finds those that need a run of their own.
pub fn failed_separate_tests(run: &ObservedRun, what: &str, mut tests: Vec<(&Key, (Action, Key))>) -> Vec<Finding> {
    const MOST_RUNS: usize = 20;
    let actions: Vec<Action> = tests.iter().map(|(_, (action, _))| action.clone()).collect();
    match follow_up(run, what, &actions, true) {
        Ok(together) => tests.retain(|(_, (_, shown_by))| together.iter().any(|it| it.lacks_pods_of(shown_by))),
        Err(unknown) => return vec![*unknown],
    }
    let untried = tests.get(MOST_RUNS).map(|(key, _)| {
        let why = Explanation::new(format!("they don't all fit at once, and only {MOST_RUNS} were tried alone"));
        let summary = format!("whether idle workloads such as {} can {what} is not known", path_name(key));
        Finding::unknown(Risk::UNTESTED, "next-pod", summary, why).detailed("next-pod")
    });
    tests.into_iter().take(MOST_RUNS).flat_map(|test| failed_tests(run, what, vec![test])).chain(untried).collect()
}

/// The workloads that lack pods after their test. `what` says what the tests do.
fn failed_tests(run: &ObservedRun, what: &str, tests: Vec<(&Key, (Action, Key))>) -> Vec<Finding> {
    let (workloads, (actions, shown_by)): (Vec<&Key>, (Vec<Action>, Vec<Key>)) = tests.into_iter().unzip();
    let later = match follow_up(run, what, &actions, true) {
        Ok(later) => later,
        Err(unknown) => return vec![*unknown],
    };
    let anyway = OnceCell::new();
    let found = workloads.into_iter().zip(shown_by).filter_map(|(key, shown_by)| {
        let is_lacking = |it: &&Finding| it.lacks_pods_of(&shown_by);
        let finding = later.iter().find(is_lacking)?;
        let anyway = || anyway.get_or_init(|| follow_up(run, what, &actions, false).unwrap_or_default());
        if !run.written.contains(key) && anyway().iter().any(|it| is_lacking(&it)) {
            return None;
        }
        let summary = match key.kind() == Kind::CronJob {
            true if run.object(key)?.to_json()["spec"]["suspend"] == true => {
                format!("no Job of {} runs once it is resumed", path_name(key))
            }
            true => format!("the next Job of {} does not run", path_name(key)),
            false => format!("{} can't {what} from now on", path_name(key)),
        };
        let class = finding.class.max(Class::Latent);
        let remedy = finding.remedy.as_ref().map(|it| Remedy::Other(it.to_string()));
        let finding = Finding { class, summary, remedy, subject: key.into(), ..finding.clone() };
        Some(finding.called(Risk::NEXT_POD).about(key).affecting(key, &[key]))
    });
    found.collect()
}

/// Harm from the roll-outs that would follow if masked values differed from the manifests'.
pub fn hidden_roll_outs(run: &ObservedRun) -> Option<Finding> {
    let is_same = |key: &Key| run.old(key).zip(run.get(key)).is_some_and(|(old, new)| state::same_template(old, new));
    let hidden: Vec<Key> =
        masked_objects(&run.edit()).into_iter().filter(|key| key.kind().has_rollouts() && is_same(key)).collect();
    let restarts: Vec<Action> = hidden.iter().map(|key| Action::Restart { key: key.clone() }).collect();
    let later = match follow_up(run, "roll out", &restarts, true) {
        Ok(later) => later,
        Err(unknown) => return Some(*unknown),
    };
    let harm = later.iter().find(|finding| run.experiment.is_open_harm(finding))?;
    let summary =
        format!("whether {} rolls out is not known, since values are masked", some_of(hidden.iter().map(path_name)));
    let why = Explanation::new(format!("if one of them differs, {}", harm.summary)).instead(UNMASK);
    Some(Finding::unknown(Risk::Masked, "masked-values", summary, why).detailed("values"))
}

/// The action that deletes a pod without a grace period.
pub fn kill(pod: &Pod) -> Action {
    Action::Delete { key: pod.key(), grace_seconds: Some(0), propagation: Propagation::Background }
}

/// Whether a StatefulSet keeps its first pods at an old template.
fn has_partition(workload: &Object) -> bool {
    workload.kind() == Kind::StatefulSet && workload.to_json().int("spec.updateStrategy.rollingUpdate.partition") > 0
}

/// Whether a new template reaches only the pods that someone deletes.
fn waits_for_deletions(workload: &Object) -> bool {
    let of_stateful_set = workload.as_stateful_set().map(|set| &set.spec.update_strategy.kind);
    of_stateful_set.or(workload.as_daemon_set().map(|set| &set.spec.update_strategy.kind))
        == Some(&SetStrategyKind::OnDelete)
}
