//! A PodDisruptionBudget allows no eviction, even if all its pods are ready.

use clustersim_objects::{Key, Object};

use super::{Found, Mechanism, MechanismKind};
use crate::model::path_name;

/// `workloads` are those that the budget selects.
pub fn find(budget: &Object, workloads: &[&Key]) -> Option<Mechanism> {
    let (key, budget) = (budget.key(), budget.as_pod_disruption_budget()?);
    let (needed, all) = (budget.status.desired_healthy, budget.status.expected_pods);
    if all == 0 || needed < all {
        return None;
    }
    let mut objects = Vec::new();
    let least = budget.spec.min_available.as_ref();
    let one_more_helps = least.and_then(|least| least.of(all + 1, true)).is_some_and(|least| least <= all);
    if let [workload] = workloads
        && (one_more_helps || all == 1)
    {
        objects.push((*workload).clone());
    }
    objects.push(key.clone());
    let pods = if all == 1 { "pod" } else { "pods" };
    let words = format!(
        "PodDisruptionBudget {} needs {needed} of {all} replicas, so its {pods} can't be evicted",
        path_name(&key)
    );
    Some(Found::new(words).of(MechanismKind::TightBudget, objects))
}
