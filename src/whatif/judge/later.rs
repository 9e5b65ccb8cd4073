//! Finds harm that comes after the change: with the next drain, or when the next pod is created.
//! The next pod is simulated, in a run that goes on where the changes end.

use std::cell::OnceCell;

use clustersim_base::SortedSet;
use clustersim_objects::kinds::stateful_set::SetStrategyKind;
use clustersim_objects::print::look::Look;
use clustersim_objects::{Key, Kind, Object};
use clustersim_protocol::wire::api::Propagation;
use clustersim_report::model::path_name;
use clustersim_report::text::listed;
use clustersim_simulator::engine::plan::Action;
use clustersim_simulator::engine::remedy::Remedy;
use serde_json::json;

use super::causes::Explanation;
use super::masked::UNMASK;
use crate::Comparison;
use crate::answer::{Class, Finding, Verdict};
use crate::run::simulation::NoAnswer;
use crate::run::state;

/// The kinds that decide whether the pods of their namespace are admitted.
const ADMITTING: [&str; 4] = ["Namespace", "ResourceQuota", "LimitRange", "ServiceAccount"];

/// Whether a budget allows no eviction, although all its pods are healthy.
fn forbids_evictions(budget: &Object) -> bool {
    budget.as_pod_disruption_budget().is_some_and(|budget| {
        budget.status.expected_pods > 0 && budget.status.desired_healthy >= budget.status.expected_pods
    })
}

impl Comparison<'_> {
    /// The budgets that block every drain from now on.
    pub(crate) fn blocking_budgets(&self) -> Vec<Finding> {
        let mut found = Vec::new();
        for (key, budget) in state::all(self.end, Kind::PodDisruptionBudget) {
            let is_written = self.with.written.contains(key);
            let is_new = forbids_evictions(budget) && !self.with.old(key).is_some_and(forbids_evictions);
            let other = || {
                let workloads = self.behind(key).into_iter().filter_map(|workload| state::get(self.end, workload));
                let overlaps = |other: &Object| workloads.clone().any(|workload| state::covers(other, workload));
                state::all(self.end, key.kind())
                    .find(|(other, it)| *other != key && overlaps(it))
                    .map(|(other, _)| other)
            };
            let selector = |it: &Object| it.as_pod_disruption_budget().map(|it| it.spec.selector.clone());
            let selects_anew = is_written && self.with.old(key).map(selector) != Some(selector(budget));
            let why = if is_new {
                Explanation::new(format!(
                    "the budget {} allows no eviction, even if all pods are ready",
                    path_name(key)
                ))
                .instead(Remedy::RelaxBudget { budget: key.clone() })
            } else if let Some(other) = selects_anew.then(other).flatten() {
                let both = format!("the budgets {} and {}", path_name(key), path_name(other));
                Explanation::new(format!("{both} select the same pods, and the API server evicts no such pod"))
                    .instead("give each pod only one budget")
            } else {
                continue;
            };
            let workloads = self.behind(key);
            let summary =
                format!("no node with {} can be drained from now on", listed(workloads.iter().map(|it| path_name(it))));
            // A scale-down to the budget's minimum is what the budget permits.
            let class = if is_written { Class::Latent } else { Class::Dip };
            found.push(Finding::new(class, key, summary, why).of(key, &workloads));
        }
        found
    }

    /// The workloads whose next pod faces something that no simulated pod has faced.
    fn untested(&self) -> Vec<(&Key, &Object)> {
        let written = &self.with.written;
        let admitting = written.iter().filter(|key| ADMITTING.contains(&key.kind().name()));
        let admitting = admitting.filter(|key| key.kind().name() != "ServiceAccount" || self.end.get(key).is_none());
        let namespaces: SortedSet<&str> =
            admitting.map(|key| if key.kind() == Kind::Namespace { key.name() } else { key.namespace() }).collect();
        let has_nodes = written.iter().any(|key| key.kind() == Kind::Node && self.end.get(key).is_some());
        let loses_labels = written.iter().any(|key| {
            let old = self.with.old(key).and_then(Object::pod_labels);
            old.is_some() && old != state::get(self.end, key).and_then(Object::pod_labels)
        });
        let is_untested = |(key, object): &(&Key, &Object)| {
            let Some(spec) = object.pod_spec() else { return false };
            let runtime = spec.rest.get("runtimeClassName").and_then(|it| it.as_str());
            let is_named = |other: &Key| match other.kind().name() {
                "PriorityClass" => spec.priority_class_name == *other.name(),
                "RuntimeClass" => runtime == Some(other.name()),
                _ => false,
            };
            let is_updated =
                written.contains(*key) && self.with.old(key).is_none_or(|old| !state::same_template(old, object));
            let waits = key.kind() == Kind::CronJob || waits_for_deletions(object) || has_partition(object);
            let needs_others = spec.affinity.iter().flat_map(|it| &it.pod_affinity).any(|it| !it.required.is_empty());
            (is_updated && waits)
                || (needs_others && loses_labels)
                || namespaces.contains(key.namespace())
                || written.iter().any(is_named)
                || has_nodes
        };
        match written.is_empty() {
            true => Vec::new(),
            false => {
                state::workloads(self.end).chain(state::all(self.end, Kind::CronJob)).filter(is_untested).collect()
            }
        }
    }

    /// The action that makes a workload create a pod, and the workload whose finding tells the
    /// result.
    pub(crate) fn next_pod(&self, key: &Key, object: &Object) -> Option<(Action, Key)> {
        if key.kind() == Kind::CronJob {
            let (mut template, name) = (object.to_json()["spec"]["jobTemplate"].take(), format!("{}-next", key.name()));
            // The Job and its pod must last until they are judged. A new deadline is tested, too.
            let spec = template["spec"].as_object_mut()?;
            spec.remove("ttlSecondsAfterFinished");
            if !self.with.written.contains(key) {
                spec.remove("activeDeadlineSeconds");
            }
            let job = json!({ "metadata": { "name": name, "namespace": key.namespace() }, "spec": template["spec"] });
            let job = Object::from_json_as(Kind::Job, job).ok()?;
            let key = job.key();
            return Some((Action::Apply(vec![job.into()]), key));
        }
        if has_partition(object) && self.with.written.contains(key) {
            let fields = json!({ "spec": { "updateStrategy": { "rollingUpdate": { "partition": 0 } } } });
            return Some((Action::Patch { key: key.clone(), fields }, key.clone()));
        }
        let pod = self.end.pods(key).find(|pod| pod.is_active() && pod.is_ready() && !self.is_on_lost_node(pod))?;
        let pod = Key::pod(key.namespace(), &pod.meta.name);
        Some((Action::Delete { key: pod, grace_seconds: Some(0), propagation: Propagation::Background }, key.clone()))
    }

    /// The findings if these actions follow the changes, or if they come without the changes. The
    /// error says why that is not known.
    pub(crate) fn follow_up(
        &self,
        what: &str,
        actions: &[Action],
        has_changes: bool,
    ) -> Result<Vec<Finding>, Box<Finding>> {
        if actions.is_empty() {
            return Ok(Vec::new());
        }
        let mut trial = self.experiment.trial();
        trial.changes.retain(|_| has_changes);
        trial.insert(trial.changes.len(), what, actions.to_vec());
        let cause = match trial.in_one_seed(self.seed) {
            Ok(answer) => match answer.findings.iter().find(|finding| finding.subject == what) {
                None => return Ok(answer.findings),
                Some(unfinished) => unfinished.cause.clone(),
            },
            Err(NoAnswer::Base(error) | NoAnswer::Violation(error)) => error,
        };
        let summary = format!("whether the workloads can {what} after the change is not known");
        Err(Box::new(Finding::new(Class::Unknown, "next-pod", summary, Explanation::new(cause))))
    }

    /// The workloads that run now, but can't create another pod. A roll-out needs more of a quota
    /// than a replacement does.
    pub(crate) fn without_next_pod(&self) -> Vec<Finding> {
        let tests = self.untested().into_iter().filter_map(|(key, object)| Some((key, self.next_pod(key, object)?)));
        let found = self.unable("replace a pod", tests.collect());
        if !found.is_empty() {
            return found;
        }
        let quotas =
            self.with.written.iter().filter(|it| it.kind() == Kind::ResourceQuota && self.end.get(it).is_some());
        let namespaces: SortedSet<&str> = quotas.map(Key::namespace).collect();
        let limited = state::all(self.end, Kind::Deployment).filter(|(key, _)| namespaces.contains(key.namespace()));
        self.unable(
            "roll out",
            limited.map(|(key, _)| (key, (Action::Restart { key: key.clone() }, key.clone()))).collect(),
        )
    }

    /// Like [`Self::unable`], for workloads that run at different times and must not compete. One
    /// run of all tests finds those that need a run of their own.
    pub(crate) fn unable_alone(&self, what: &str, mut tests: Vec<(&Key, (Action, Key))>) -> Vec<Finding> {
        const MOST_RUNS: usize = 20;
        let actions: Vec<Action> = tests.iter().map(|(_, (action, _))| action.clone()).collect();
        match self.follow_up(what, &actions, true) {
            Ok(together) => tests.retain(|(_, (_, shown_by))| together.iter().any(|it| it.lacks_pods_of(shown_by))),
            Err(unknown) => return vec![*unknown],
        }
        let untried = tests.get(MOST_RUNS).map(|(key, _)| {
            let why = Explanation::new(format!("they don't all fit at once, and only {MOST_RUNS} were tried alone"));
            let summary = format!("whether idle workloads such as {} can {what} is not known", path_name(key));
            Finding::new(Class::Unknown, "next-pod", summary, why)
        });
        tests.into_iter().take(MOST_RUNS).flat_map(|test| self.unable(what, vec![test])).chain(untried).collect()
    }

    /// The workloads that lack pods after their test. `what` says what the tests do.
    fn unable(&self, what: &str, tests: Vec<(&Key, (Action, Key))>) -> Vec<Finding> {
        let (workloads, (actions, shown_by)): (Vec<&Key>, (Vec<Action>, Vec<Key>)) = tests.into_iter().unzip();
        let later = match self.follow_up(what, &actions, true) {
            Ok(later) => later,
            Err(unknown) => return vec![*unknown],
        };
        let anyway = OnceCell::new();
        let found = workloads.into_iter().zip(shown_by).filter_map(|(key, shown_by)| {
            let is_lacking = |it: &&Finding| it.lacks_pods_of(&shown_by);
            let finding = later.iter().find(is_lacking)?;
            let anyway = || anyway.get_or_init(|| self.follow_up(what, &actions, false).unwrap_or_default());
            if !self.with.written.contains(key) && anyway().iter().any(|it| is_lacking(&it)) {
                return None;
            }
            let summary = match key.kind() == Kind::CronJob {
                true if self.object(key)?.to_json()["spec"]["suspend"] == true => {
                    format!("no Job of {} runs once it is resumed", path_name(key))
                }
                true => format!("the next Job of {} does not run", path_name(key)),
                false => format!("{} can't {what} from now on", path_name(key)),
            };
            let class = finding.class.max(Class::Latent);
            let remedy = finding.remedy.as_ref().map(|it| Remedy::Other(it.to_string()));
            Some(Finding { class, summary, remedy, subject: key.to_string(), ..finding.clone() }.of(key, &[key]))
        });
        found.collect()
    }

    /// Harm from the roll-outs that would follow if masked values differed from the manifests'.
    pub(crate) fn hidden_roll_outs(&self) -> Option<Finding> {
        let is_same = |key: &Key| {
            self.with.old(key).zip(state::get(self.end, key)).is_some_and(|(old, new)| state::same_template(old, new))
        };
        let hidden: Vec<Key> =
            self.masked().into_iter().filter(|key| key.kind().has_rollouts() && is_same(key)).collect();
        let restarts: Vec<Action> = hidden.iter().map(|key| Action::Restart { key: key.clone() }).collect();
        let later = match self.follow_up("roll out", &restarts, true) {
            Ok(later) => later,
            Err(unknown) => return Some(*unknown),
        };
        let harm = later.iter().find(|finding| finding.class.verdict() <= Verdict::Harm)?;
        let summary =
            format!("whether {} rolls out is not known, since values are masked", listed(hidden.iter().map(path_name)));
        let why = Explanation::new(format!("if one of them differs, {}", harm.summary)).instead(UNMASK);
        Some(Finding::new(Class::Unknown, "masked-values", summary, why))
    }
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
