//! The scopes of quotas, which select pods and claims (k/k `pkg/quota/v1/evaluator/core`).

use super::{ResourceQuotaSpec, ScopeRequirement};
use crate::PersistentVolumeClaim;
use crate::meta::Labels;
use crate::pod::Pod;
use crate::scheduling::{PodAffinity, PodAffinityTerm};
use crate::selector::{Operator, Requirement};
use crate::validation::{Violation, Violations};

const TERMINATING: &str = "Terminating";
const NOT_TERMINATING: &str = "NotTerminating";
const BEST_EFFORT: &str = "BestEffort";
const NOT_BEST_EFFORT: &str = "NotBestEffort";
pub const PRIORITY_CLASS: &str = "PriorityClass";
const CROSS_NAMESPACE: &str = "CrossNamespacePodAffinity";
const ATTRIBUTES_CLASS: &str = "VolumeAttributesClass";
const SCOPES: [&str; 7] =
    [ATTRIBUTES_CLASS, BEST_EFFORT, CROSS_NAMESPACE, NOT_BEST_EFFORT, NOT_TERMINATING, PRIORITY_CLASS, TERMINATING];

/// Whether a pod matches a scope (`podMatchesScopeFunc`).
pub fn matches(pod: &Pod, scope: &ScopeRequirement) -> bool {
    let is_best_effort = || pod.spec.qos_class() == "BestEffort";
    match &*scope.scope_name {
        TERMINATING => pod.spec.active_deadline_seconds.is_some(),
        NOT_TERMINATING => pod.spec.active_deadline_seconds.is_none(),
        BEST_EFFORT => is_best_effort(),
        NOT_BEST_EFFORT => !is_best_effort(),
        PRIORITY_CLASS => selects_class(scope, &pod.spec.priority_class_name),
        CROSS_NAMESPACE => {
            let affinity = pod.spec.affinity.as_ref();
            let kinds = affinity.map(|affinity| [&affinity.pod_affinity, &affinity.pod_anti_affinity]);
            kinds.into_iter().flatten().flatten().flat_map(terms).any(is_cross_namespace)
        }
        _ => false,
    }
}

/// Whether a PersistentVolumeClaim matches a scope (`pvcMatchesScopeFunc`).
pub fn matches_claim(claim: &PersistentVolumeClaim, scope: &ScopeRequirement) -> bool {
    if scope.scope_name != *ATTRIBUTES_CLASS {
        return false;
    }
    let named = [
        claim.spec.rest.get("volumeAttributesClassName"),
        claim.status.rest.get("currentVolumeAttributesClassName"),
        claim.status.rest.get("modifyVolumeStatus").map(|status| &status["targetVolumeAttributesClassName"]),
    ];
    let classes = Vec::from_iter(named.into_iter().filter_map(|it| it?.as_str()).filter(|it| !it.is_empty()));
    if classes.is_empty() { selects_class(scope, "") } else { classes.iter().any(|class| selects_class(scope, class)) }
}

/// An empty `class` stands for none.
fn selects_class(scope: &ScopeRequirement, class: &str) -> bool {
    let ScopeRequirement { scope_name, operator, values } = scope.clone();
    let labels = (!class.is_empty()).then(|| (scope_name.clone(), class.into()));
    Requirement { key: scope_name, operator, values }.matches(&Labels::from_iter(labels))
}

fn terms(affinity: &PodAffinity) -> impl Iterator<Item = &PodAffinityTerm> {
    affinity.required.iter().chain(affinity.preferred.iter().map(|weighted| &weighted.pod_affinity_term))
}

fn is_cross_namespace(term: &PodAffinityTerm) -> bool {
    !term.namespaces.is_empty() || term.namespace_selector.is_some()
}

/// `validateResourceQuotaScopes` and `validateScopedResourceSelectorRequirement`
pub fn validate(spec: &ResourceQuotaSpec, found: &mut Vec<Violation>) {
    for scope in &spec.scopes {
        if !SCOPES.contains(&&**scope) {
            found.invalid("spec.scopes", &**scope, "unsupported scope");
        }
    }
    let has = |scope: &str| spec.scopes.iter().any(|given| *given == *scope);
    if has(BEST_EFFORT) && has(NOT_BEST_EFFORT) || has(TERMINATING) && has(NOT_TERMINATING) {
        found.invalid("spec.scopes", serde_json::json!(spec.scopes), "conflicting scopes");
    }
    for (number, expression) in spec.scope_selector.iter().flat_map(|it| &it.match_expressions).enumerate() {
        let at = format!("spec.scopeSelector.matchExpressions[{number}]");
        let (name, needs_values) =
            (&*expression.scope_name, matches!(expression.operator, Operator::In | Operator::NotIn));
        if !SCOPES.contains(&name) {
            found.invalid(format!("{at}.scopeName"), name, "unsupported scope");
        } else if name != PRIORITY_CLASS && name != ATTRIBUTES_CLASS && expression.operator != Operator::Exists {
            let why = "must be 'Exist' when scope is any of ResourceQuotaScopeTerminating, \
                       ResourceQuotaScopeNotTerminating, ResourceQuotaScopeBestEffort, \
                       ResourceQuotaScopeNotBestEffort or ResourceQuotaScopeCrossNamespacePodAffinity";
            found.invalid(format!("{at}.operator"), format!("{:?}", expression.operator), why);
        }
        if needs_values && expression.values.is_empty() {
            let why = "must be at least one value when `operator` is 'In' or 'NotIn' for scope selector";
            found.required(format!("{at}.values"), why);
        } else if !needs_values && !expression.values.is_empty() {
            let why = "must be no value when `operator` is 'Exists' or 'DoesNotExist' for scope selector";
            found.invalid(format!("{at}.values"), serde_json::json!(expression.values), why);
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_claim_counts_for_its_current_and_its_desired_class() {
        for (operator, values, desired, current, expected) in [
            ("In", &["gold"][..], "gold", "", true),
            ("In", &["gold"], "silver", "gold", true),
            ("In", &["gold"], "silver", "", false),
            ("NotIn", &["gold"], "", "", true),
            ("Exists", &[], "", "", false),
            ("DoesNotExist", &[], "", "gold", false),
        ] {
            let scope = json!({ "scopeName": ATTRIBUTES_CLASS, "operator": operator, "values": values });
            let claim = json!({ "metadata": { "name": "data" }, "spec": { "volumeAttributesClassName": desired },
                "status": { "currentVolumeAttributesClassName": current } });
            let (claim, scope) = (serde_json::from_value(claim).unwrap(), serde_json::from_value(scope).unwrap());
            assert_eq!(matches_claim(&claim, &scope), expected, "{operator} {desired} {current}");
        }
    }
}
