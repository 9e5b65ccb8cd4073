//! Evictions (`pods/X/eviction`): deletions of pods that respect the pod's disruption budget
//! (upstream `registry/core/pod/storage/eviction.go`).
//!
//! An eviction takes up to three writes, in this order: the budget's status counts the pod as
//! disrupted, the pod gets the condition `DisruptionTarget`, and the pod is deleted. The functions
//! here are pure; `transaction.rs` reads and writes the objects.
//!
//! After a conflict, the write is retried at once; upstream waits 500 ms.

use std::sync::Arc;

use clustersim_base::planted::{Bug, Planted};
use clustersim_base::{Duration, Time};
use clustersim_objects::disruption::UnhealthyPodEvictionPolicy;
use clustersim_objects::validation::Flaw;
use clustersim_objects::{Condition, Key, Object, Phase, PodDisruptionBudget, Stored};
use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::api::{DeleteOptions, Reason};

use super::rest::errors;
use super::write::{self, Outcome};

/// Maximum number of disrupted pods in a budget's status (`MaxDisruptedPodSize`).
const MAX_DISRUPTED_PODS: usize = 2000;
/// The `Retry-After` of a refusal because the budget's status is older than its spec.
const RETRY_AFTER: Duration = Duration::from_secs(10);
/// Maximum number of attempts to update the budget after conflicts (`EvictionsRetry`).
pub(super) const BUDGET_TRIES: u32 = 20;
const FORBIDDEN_FOR_NOW: &str = "Cannot evict pod as it would violate the pod's disruption budget.";

/// The next write of an eviction.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) enum Stage {
    /// None yet: first check whether a budget has to allow the eviction.
    #[default]
    Look,
    /// Count the pod in the budget's status.
    Budget,
    /// Set the pod's `DisruptionTarget` condition.
    Mark,
    Delete,
}

/// Finds the budget that has to allow the pod's eviction and count it. Without one, the pod is
/// evicted at once. `budgets` may contain budgets of other namespaces.
pub(super) fn budget_to_ask<'a>(
    pod: &Stored,
    budgets: impl Iterator<Item = &'a Stored>,
) -> Result<Option<&'a Stored>, ApiError> {
    let pod = pod.object.as_pod().expect("only pods are evicted");
    // These pods serve no traffic or are being deleted already.
    if pod.status.phase.is_terminal() || pod.status.phase == Phase::Pending || pod.meta.is_deleting() {
        return Ok(None);
    }
    let mut matching = budgets
        .filter_map(|stored| Some((stored, stored.object.as_pod_disruption_budget()?)))
        .filter(|(_, budget)| budget.meta.namespace == pod.meta.namespace && budget.selects(&pod.meta.labels));
    let Some((stored, budget)) = matching.next() else { return Ok(None) };
    if matching.next().is_some() {
        return Err(ApiError::new(Reason::InternalError, PodDisruptionBudget::SEVERAL));
    }
    if !pod.is_ready() {
        let status = &budget.status;
        let enough = status.current_healthy >= status.desired_healthy && status.desired_healthy > 0;
        let always = budget.spec.unhealthy_pod_eviction_policy == Some(UnhealthyPodEvictionPolicy::AlwaysAllow);
        if enough || always {
            return Ok(None);
        }
    }
    Ok(Some(stored))
}

/// The budget after it has allowed the pod's eviction, or the error 429 if it doesn't allow it
/// (`checkAndDecrement`).
pub(super) fn counted(now: Time, pod: &Key, current: &Stored, planted: Planted) -> Result<Outcome, ApiError> {
    let mut budget =
        current.object.as_pod_disruption_budget().expect("only a PodDisruptionBudget counts evictions").clone();
    let name = budget.meta.name.clone();
    let status = &mut budget.status;
    if status.observed_generation < budget.meta.generation {
        let error = refusal(format!("The disruption budget {name} is still being processed by the server."));
        return Err(ApiError { retry_after: Some(RETRY_AFTER), ..error });
    }
    if status.disrupted_pods.len() > MAX_DISRUPTED_PODS {
        let why = "DisruptedPods map too big - too many evictions not confirmed by PDB controller";
        let message = format!("poddisruptionbudgets.policy \"{name}\" is forbidden: {why}");
        return Err(ApiError::new(Reason::Forbidden, message));
    }
    if status.disruptions_allowed == 0 && !planted.has(Bug::BudgetIgnored) {
        let (needed, healthy) = (status.desired_healthy, status.current_healthy);
        let why = format!("The disruption budget {name} needs {needed} healthy pods and has {healthy} currently");
        return Err(refusal(why));
    }
    status.disruptions_allowed = status.disruptions_allowed.saturating_sub(1);
    if status.disruptions_allowed == 0 {
        status.update_condition(now);
    }
    status.disrupted_pods.insert(pod.name().into(), now.truncate_to_second());
    Ok(Outcome::Put(Arc::new(Object::from(budget))))
}

fn refusal(cause: String) -> ApiError {
    errors::with_cause(ApiError::new(Reason::TooManyRequests, FORBIDDEN_FOR_NOW), Flaw::DisruptionBudget, "", cause)
}

/// The pod with the condition that gives the reason for its end.
pub(super) fn marked(now: Time, pod: &Key, current: &Stored) -> Result<Outcome, ApiError> {
    let message = "Eviction API: evicting".into();
    let condition = Condition { message, ..Condition::new("DisruptionTarget", true, "EvictionByEvictionAPI", now) };
    write::patch_condition(now, pod, &current.object, &condition, None)
}

/// The pod's deletion, which is the last write.
pub(super) fn deleted(now: Time, pod: &Key, options: &DeleteOptions, current: &Stored) -> Result<Outcome, ApiError> {
    write::delete(now, pod, options, current)
}

#[cfg(test)]
mod tests {
    use clustersim_base::{Cause, Revision};
    use clustersim_objects::{LabelSelector, Labels, Meta, Pod, Shared};

    use super::*;

    fn budget(name: &str, allowed: u64) -> PodDisruptionBudget {
        let mut budget = PodDisruptionBudget { meta: Meta::named("default", name), ..PodDisruptionBudget::default() };
        let labels = Labels::from([("app".into(), "web".into())]);
        budget.spec.selector = Some(Shared::new(LabelSelector::of(labels)));
        (budget.meta.generation, budget.status.observed_generation) = (1, 1);
        (budget.status.disruptions_allowed, budget.status.desired_healthy, budget.status.current_healthy) =
            (allowed, 2, 2 + allowed);
        budget
    }

    fn pod(ready: bool) -> Pod {
        let mut pod = Pod { meta: Meta::named("default", "web-1"), ..Pod::default() };
        pod.meta.labels = Shared::new(Labels::from([("app".into(), "web".into())]));
        pod.status.phase = Phase::Running;
        pod.status.conditions = vec![Condition::new("Ready", ready, "", Time::ZERO)].into();
        pod
    }

    fn stored(object: impl Into<Object>) -> Stored {
        Stored::new(Revision(3), Cause::NONE, Arc::new(object.into()))
    }

    fn ask(name: &str) -> Option<Key> {
        Some(Key::new(clustersim_objects::Kind::PodDisruptionBudget, "default", name))
    }

    /// The key of the budget that has to allow the eviction.
    fn asks(pod: Pod, budgets: &[PodDisruptionBudget]) -> Result<Option<Key>, ApiError> {
        let budgets = Vec::from_iter(budgets.iter().cloned().map(stored));
        Ok(budget_to_ask(&stored(pod), budgets.iter())?.map(|budget| budget.key.clone()))
    }

    #[test]
    fn a_ready_pod_asks_its_one_budget() {
        assert_eq!(asks(pod(true), &[]), Ok(None));
        assert_eq!(asks(pod(true), &[budget("a", 1)]), Ok(ask("a")));
        let two = asks(pod(true), &[budget("a", 1), budget("b", 1)]).unwrap_err();
        assert_eq!(two.reason.code(), 500);
        let mut pending = pod(true);
        pending.status.phase = Phase::Pending;
        assert_eq!(asks(pending, &[budget("a", 0)]), Ok(None));
    }

    #[test]
    fn a_pod_that_is_not_ready_goes_if_enough_others_are_or_if_it_always_may() {
        assert_eq!(asks(pod(false), &[budget("a", 0)]), Ok(None));
        let mut short = budget("a", 0);
        short.status.current_healthy = 1;
        assert_eq!(asks(pod(false), &[short.clone()]), Ok(ask("a")));
        short.spec.unhealthy_pod_eviction_policy = Some(UnhealthyPodEvictionPolicy::AlwaysAllow);
        assert_eq!(asks(pod(false), &[short.clone()]), Ok(None));
        assert_eq!(asks(pod(true), &[short]), Ok(ask("a")));
    }

    #[test]
    fn a_budget_counts_down_and_then_says_429() {
        let now = Time::from_secs(9);
        let counted = |pod, budget: PodDisruptionBudget| {
            counted(now, &Key::pod("default", pod), &stored(budget), Planted::default())
        };
        let Ok(Outcome::Put(after)) = counted("web-1", budget("a", 1)) else {
            panic!("the budget allows one disruption")
        };
        let after = after.as_pod_disruption_budget().unwrap().clone();
        assert_eq!((after.status.disruptions_allowed, after.status.disrupted_pods.get("web-1")), (0, Some(&now)));
        let refused = counted("web-2", after).err().unwrap();
        assert_eq!((refused.reason.code(), refused.retry_after), (429, None));
        assert_eq!(refused.message, "Cannot evict pod as it would violate the pod's disruption budget.");
        let mut unobserved = budget("a", 1);
        unobserved.meta.generation = 2;
        let refused = counted("web-2", unobserved).err().unwrap();
        assert_eq!(refused.retry_after, Some(Duration::from_secs(10)));
    }
}
