//! A Job's policies for failed pods and for success (k/k
//! `pkg/controller/job/{pod_failure_policy,success_policy}.go`).

use clustersim_objects::job::{ExitCodeOperator, FailureAction, OnExitCodes, PodFailurePolicy, SuccessPolicy};
use clustersim_objects::{Conditions, ContainerState, ContainerStatus, Pod};

use super::indexes::Indexes;

/// What the failure policy says about a failed pod.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Judgement {
    /// The number and the action of the first rule that matches.
    pub rule: Option<(usize, FailureAction)>,
    /// Why the rule matches.
    pub why: String,
}

impl Judgement {
    /// Whether the pod counts towards the limits of failures.
    pub fn is_counted(&self) -> bool {
        !self.is(FailureAction::Ignore)
    }

    pub fn is(&self, action: FailureAction) -> bool {
        self.rule.is_some_and(|(_, found)| found == action)
    }
}

/// Finds the rule for a failed pod.
pub fn judge(policy: Option<&PodFailurePolicy>, pod: &Pod) -> Judgement {
    let name = || format!("{}/{}", pod.meta.namespace, pod.meta.name);
    for (number, rule) in policy.into_iter().flat_map(|policy| &policy.rules).enumerate() {
        let why = match &rule.on_exit_codes {
            Some(codes) => failed_container(pod, codes).map(|(container, code)| {
                format!("Container {container} for pod {} failed with exit code {code}", name())
            }),
            None => rule
                .on_pod_conditions
                .iter()
                .find(|wanted| pod.status.conditions.get(&wanted.kind).is_some_and(|it| it.status == wanted.status))
                .map(|condition| format!("Pod {} has condition {}", name(), condition.kind)),
        };
        if let Some(why) = why {
            let why = format!("{why} matching {:?} rule at index {number}", rule.action);
            return Judgement { rule: Some((number, rule.action)), why };
        }
    }
    Judgement { rule: None, why: String::new() }
}

/// The name and exit code of the first container that matches.
fn failed_container<'a>(pod: &'a Pod, codes: &OnExitCodes) -> Option<(&'a str, i32)> {
    let matching = |status: &'a ContainerStatus| {
        let ContainerState::Terminated { exit_code, .. } = status.state else { return None };
        let is_named = codes.container_name.as_ref().is_none_or(|name| *name == status.name);
        let is_listed = codes.values.contains(&exit_code);
        let fits = exit_code != 0 && is_listed == (codes.operator == ExitCodeOperator::In);
        (is_named && fits).then_some((status.name.as_str(), exit_code))
    };
    pod.status.container_statuses.iter().chain(&pod.status.init_container_statuses).find_map(matching)
}

/// The number of the first rule that these indexes satisfy.
pub fn satisfied_rule(policy: Option<&SuccessPolicy>, completions: u64, succeeded: &Indexes) -> Option<usize> {
    policy.filter(|_| !succeeded.is_empty())?.rules.iter().position(|rule| match &rule.succeeded_indexes {
        Some(wanted) => {
            let wanted = Indexes::parse(wanted, completions);
            !wanted.is_empty()
                && succeeded.overlap(&wanted) >= rule.succeeded_count.unwrap_or(u64::MAX).min(wanted.len())
        }
        None => rule.succeeded_count.is_some_and(|count| succeeded.len() >= count),
    })
}
