//! Finds the PodDisruptionBudgets that block every drain after the changes, or none any more.

use clustersim_analysis::mechanisms::MechanismKind;
use clustersim_analysis::model::path_name;
use clustersim_base::words::some_of;
use clustersim_objects::{Key, Kind, Object};

use super::{Class, Edit, Explanation, Finding, Risk};

/// Whether a budget allows no eviction, although all its pods are healthy.
fn forbids_evictions(budget: &Object) -> bool {
    budget.as_pod_disruption_budget().is_some_and(|budget| {
        budget.status.expected_pods > 0 && budget.status.desired_healthy >= budget.status.expected_pods
    })
}

/// The budgets that block every drain from now on, or none any more.
pub fn blocking_budgets(edit: &Edit) -> Vec<Finding> {
    let mut found = Vec::new();
    for (key, budget) in edit.all(Kind::PodDisruptionBudget) {
        let is_written = edit.written.contains(key);
        let is_new = forbids_evictions(budget) && !edit.old(key).is_some_and(forbids_evictions);
        let other = || {
            let workloads = edit.behind(key).into_iter().filter_map(|workload| edit.get(workload));
            let overlaps = |other: &Object| workloads.clone().any(|workload| other.covers(workload));
            Some(edit.all(key.kind()).find(|(other, it)| *other != key && overlaps(it))?.0)
        };
        let selector = |it: &Object| it.as_pod_disruption_budget().map(|it| it.spec.selector.clone());
        let selects_anew = is_written && edit.old(key).map(selector) != Some(selector(budget));
        let was_counted = edit
            .old(key)
            .and_then(Object::as_pod_disruption_budget)
            .is_none_or(|old| old.status.sync_failure().is_none());
        let is_asked_for = || is_written || edit.applied().any(|new| !new.kind().is_scalable() && budget.covers(new));
        let why = if let Some(why) = why_uncounted(edit, key).filter(|_| was_counted && is_asked_for()) {
            why
        } else if is_new {
            let cause =
                format!("the PodDisruptionBudget {} allows no eviction, even if all pods are ready", path_name(key));
            Explanation::new(cause).answered(MechanismKind::TightBudget, &[budget])
        } else if let Some(other) = selects_anew.then(other).flatten() {
            let both = format!("the PodDisruptionBudgets {} and {}", path_name(key), path_name(other));
            Explanation::new(format!("{both} select the same pods, and the API server evicts no such pod"))
                .instead("give each pod only one PodDisruptionBudget")
        } else {
            found.extend(useless_budget(edit, key, budget));
            continue;
        };
        let workloads = edit.behind(key);
        let summary =
            format!("no node with {} can be drained from now on", some_of(workloads.iter().map(|it| path_name(it))));
        // `--scale` to the budget's minimum is what the budget permits. A manifest keeps it there.
        let class = if is_written || edit.applied().next().is_some() { Class::Latent } else { Class::Dip };
        found.push(Finding::new(class, key, summary, why).called(Risk::BlockedDrains).affecting(key, &workloads));
    }
    found
}

/// A budget that kept some of several pods running, and whose new version keeps none.
fn useless_budget(edit: &Edit, key: &Key, budget: &Object) -> Option<Finding> {
    let (old, new) = (&edit.old(key)?.as_pod_disruption_budget()?.status, &budget.as_pod_disruption_budget()?.status);
    let is_useless = old.desired_healthy > 0 && new.desired_healthy == 0 && new.expected_pods > 1;
    let (summary, cause) = (format!("{key} protects no pod any more"), "a drain may evict all its pods at once");
    (is_useless && edit.written.contains(key))
        .then(|| Finding::contradiction(Class::Unknown, Risk::Unprotected, key, summary, cause))
}

/// `None` unless a budget allows no eviction because it selects the pods of a Job or DaemonSet.
pub fn why_uncounted(edit: &Edit, key: &Key) -> Option<Explanation> {
    let budget = edit.get(key)?;
    budget.as_pod_disruption_budget()?.status.sync_failure()?;
    let others = edit.all(Kind::Job).chain(edit.all(Kind::DaemonSet));
    let others = Vec::from_iter(others.filter(|(_, other)| budget.covers(other)).map(|(key, _)| key));
    if others.is_empty() {
        return None;
    }
    let cause = format!(
        "PodDisruptionBudget {} allows no eviction (SyncFailed): it selects pods of the {}, whose replicas it can't count",
        path_name(key),
        some_of(others.iter().map(ToString::to_string)),
    );
    Some(
        Explanation::new(cause)
            .instead("give these pods other labels, or give the budget a whole number in minAvailable"),
    )
}

#[cfg(test)]
pub(super) mod examples {
    use crate::judge::Class;
    use crate::judge::rules::example::{Example, WEB};

    const BUDGET: &str = "
        apiVersion: policy/v1
        kind: PodDisruptionBudget
        metadata: { name: web }
        spec: { maxUnavailable: 1, selector: { matchLabels: { app: web } } }
        status: { expectedPods: 2, currentHealthy: 2, desiredHealthy: 1 }";

    pub fn blocking_budgets() -> Example {
        Example::new(&[WEB, BUDGET])
            .replacing("maxUnavailable: 1", "maxUnavailable: 0")
            .replacing("desiredHealthy: 1", "desiredHealthy: 2")
            .finds_as(Class::Latent, "blocked-drains:PodDisruptionBudget/default/web")
    }
}
