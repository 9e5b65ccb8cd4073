//! What a remedy must know before it relaxes or adds a PodDisruptionBudget.

use clustersim_base::SortedMap;
use clustersim_objects::{Kind, Object};
use serde_json::Value;

use crate::state;

/// Whether a manifest is a source of pods, and is not made from the template of a workload.
pub(crate) fn is_source_of_pods(object: &Object) -> bool {
    let owner = object.meta().controller().and_then(|owner| owner.key(&object.meta().namespace));
    object.pod_labels().is_some() && owner.is_none_or(|it| !it.kind().is_workload())
}

/// The number of pods that a budget selects. The last manifest of a workload counts, or the minimum
/// of its autoscaler if that is higher.
pub(crate) fn pods_of(budget: &Object, manifests: &[&Object]) -> u64 {
    let mut pods = SortedMap::new();
    for workload in manifests.iter().filter(|it| is_source_of_pods(it) && budget.covers(it)) {
        let autoscalers = manifests.iter().filter(|it| state::scales(it, &workload.key()));
        let least = autoscalers.filter_map(|it| it.to_json()["spec"]["minReplicas"].as_u64()).max();
        pods.insert(workload.key(), workload.pods().max(least.unwrap_or(0)));
    }
    pods.values().sum()
}

/// The value with which a budget of `pods` allows one eviction, for the field that it has. With the
/// other field, the next deployment would set both, which an API server refuses. A `minAvailable`
/// keeps its form, and always protects a pod.
pub(crate) fn allowing_one(budget: &Object, pods: u64) -> Value {
    let pods = pods.max(2);
    match &budget.to_json()["spec"]["minAvailable"] {
        Value::Null => 1.into(),
        Value::String(_) => format!("{}%", 100 * (pods - 1) / pods).into(),
        _ => (pods - 1).into(),
    }
}

/// Whether a new budget for a workload would replace `other`, share its pods, or select them.
pub(crate) fn is_in_the_way(other: &Object, budget: &Object, workload: &Object) -> bool {
    if other.kind() == Kind::PodDisruptionBudget {
        return other.key() == budget.key() || other.covers(workload);
    }
    other.key() != workload.key() && is_source_of_pods(other) && budget.covers(other)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_relaxed_budget_keeps_its_field_and_needs_all_pods_but_one() {
        let budget = |spec: Value| {
            Object::from_json_as(Kind::PodDisruptionBudget, json!({ "metadata": { "name": "web" }, "spec": spec }))
                .unwrap()
        };
        assert_eq!(allowing_one(&budget(json!({ "maxUnavailable": "0%" })), 3), 1);
        for pods in 1..=100 {
            for old in [json!(pods), json!("100%")] {
                let new = allowing_one(&budget(json!({ "minAvailable": old })), pods);
                assert_eq!(new.is_string(), old.is_string());
                let relaxed = budget(json!({ "minAvailable": new }));
                let least = relaxed.as_pod_disruption_budget().unwrap().spec.min_available.as_ref().unwrap();
                assert_eq!(least.of(pods, true), Some((pods - 1).max(1)), "{new} of {pods}");
            }
        }
    }
}
