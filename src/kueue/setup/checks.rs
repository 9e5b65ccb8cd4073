//! Finds the mistakes for which Kueue refuses a manifest (`pkg/webhooks`), and the fields that are
//! not simulated.

use clustersim_objects::print::look::Look;
use clustersim_objects::{Object, simulated_fields};

use super::KueueKind;
use super::specs::{ClusterQueueSpec, CohortSpec, ResourceGroupSpec, Victims};

/// The paths below `spec` that are simulated, without the positions in lists.
const OF_QUOTAS: &str = "resourceGroups.coveredResources resourceGroups.flavors.name \
    resourceGroups.flavors.resources.name resourceGroups.flavors.resources.nominalQuota \
    resourceGroups.flavors.resources.borrowingLimit resourceGroups.flavors.resources.lendingLimit fairSharing.weight";
const OF_CLUSTER_QUEUES: &str = "cohort cohortName namespaceSelector queueingStrategy stopPolicy \
    flavorFungibility.whenCanBorrow flavorFungibility.whenCanPreempt flavorFungibility.preference \
    preemption.withinClusterQueue preemption.reclaimWithinCohort preemption.borrowWithinCohort.policy \
    preemption.borrowWithinCohort.maxPriorityThreshold";

/// A field that Kueue refuses, with the reason.
pub type Mistake = (String, String);

/// The fields of one of Kueue's objects that are not simulated, each with the known field names.
pub fn unknown_fields(object: &Object) -> (Vec<String>, Vec<&'static str>) {
    let lists: &[&str] = match KueueKind::of(object.kind()) {
        Some(KueueKind::ClusterQueue) => &[OF_QUOTAS, OF_CLUSTER_QUEUES],
        Some(KueueKind::Cohort) => &[OF_QUOTAS, "parent parentName"],
        // The weight of a LocalQueue needs `admissionFairSharing`, which is a gap of its own.
        Some(KueueKind::LocalQueue) => &["clusterQueue stopPolicy fairSharing"],
        Some(KueueKind::ResourceFlavor) => &["nodeLabels nodeTaints tolerations topologyName"],
        Some(KueueKind::Topology) => &["levels.nodeLabel"],
        Some(KueueKind::WorkloadPriorityClass | KueueKind::Workload) | None => return Default::default(),
    };
    let known = Vec::from_iter(lists.iter().flat_map(|list| list.split_whitespace()));
    (simulated_fields::beyond(object.field("spec"), &known), known)
}

/// The mistakes in one of Kueue's objects whose fields have the right types.
pub fn mistakes(object: &Object) -> Vec<Mistake> {
    let mut found = Vec::new();
    match KueueKind::of(object.kind()) {
        Some(KueueKind::ClusterQueue) => {
            let spec: ClusterQueueSpec = super::spec_of(object).unwrap_or_default();
            check_groups(&spec.resource_groups, !spec.cohort_name.is_empty(), true, &mut found);
            check_preemption(&spec, &mut found);
        }
        Some(KueueKind::Cohort) => {
            let spec: CohortSpec = super::spec_of(object).unwrap_or_default();
            check_groups(&spec.resource_groups, !spec.parent_name.is_empty(), false, &mut found);
        }
        Some(KueueKind::Topology) if object.field("spec").list("levels").is_empty() => {
            found.push(("spec.levels".to_owned(), "a Topology needs at least one level".to_owned()));
        }
        Some(KueueKind::WorkloadPriorityClass) if !object.field("value").is_i64() => {
            found.push(("value".to_owned(), "a WorkloadPriorityClass needs a whole number here".to_owned()));
        }
        Some(
            KueueKind::LocalQueue
            | KueueKind::ResourceFlavor
            | KueueKind::Topology
            | KueueKind::WorkloadPriorityClass
            | KueueKind::Workload,
        )
        | None => {}
    }
    found
}

fn check_preemption(spec: &ClusterQueueSpec, found: &mut Vec<Mistake>) {
    let policies = spec.preemption;
    let borrowing = policies.borrow_within_cohort.policy;
    let is_reclaim_missing = policies.reclaim_within_cohort == Victims::Never && borrowing != Victims::Never;
    for (field, is_wrong, why) in [
        ("withinClusterQueue", policies.within_cluster_queue == Victims::Any, "Any is not allowed here"),
        (
            "reclaimWithinCohort",
            policies.reclaim_within_cohort == Victims::LowerOrNewerEqualPriority,
            "it must be Never, LowerPriority or Any",
        ),
        (
            "borrowWithinCohort.policy",
            matches!(borrowing, Victims::Any | Victims::LowerOrNewerEqualPriority),
            "it must be Never or LowerPriority",
        ),
        ("borrowWithinCohort", is_reclaim_missing, "it needs a reclaimWithinCohort other than Never"),
    ] {
        if is_wrong {
            found.push((format!("spec.preemption.{field}"), why.to_owned()));
        }
    }
}

fn check_groups(groups: &[ResourceGroupSpec], has_parent: bool, is_queue: bool, found: &mut Vec<Mistake>) {
    let mut resources = Vec::new();
    let mut flavors = Vec::new();
    for (number, group) in groups.iter().enumerate() {
        let path = format!("spec.resourceGroups[{number}]");
        for resource in &group.covered_resources {
            if resources.contains(&resource) {
                found.push((format!("{path}.coveredResources"), format!("{resource} is covered twice")));
            }
            resources.push(resource);
        }
        if group.flavors.is_empty() {
            found.push((format!("{path}.flavors"), "a resource group needs at least one flavor".to_owned()));
        }
        for (number, flavor) in group.flavors.iter().enumerate() {
            let path = format!("{path}.flavors[{number}]");
            if flavors.contains(&&flavor.name) {
                found.push((format!("{path}.name"), format!("the flavor {} is listed twice", flavor.name)));
            }
            flavors.push(&flavor.name);
            if !flavor.resources.iter().map(|quota| &quota.name).eq(&group.covered_resources) {
                let why = "these must be the coveredResources, in the same order".to_owned();
                found.push((format!("{path}.resources"), why));
            }
            for (number, quota) in flavor.resources.iter().enumerate() {
                let limits = [quota.borrowing_limit, quota.lending_limit];
                let why = if limits.iter().flatten().chain([&quota.nominal_quota]).any(|it| it.is_negative()) {
                    "a quota can't be negative"
                } else if !has_parent && limits.iter().any(Option::is_some) {
                    "borrowingLimit and lendingLimit need a cohort"
                } else if is_queue && quota.lending_limit > Some(quota.nominal_quota) {
                    "the lendingLimit can't exceed the nominalQuota"
                } else {
                    continue;
                };
                found.push((format!("{path}.resources[{number}]"), why.to_owned()));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::tests::object;

    fn queue(quota: Value, mut spec: Value) -> Object {
        let flavors = json!([{ "name": "a", "resources": [quota] }]);
        spec["resourceGroups"] = json!([{ "coveredResources": ["cpu"], "flavors": flavors }]);
        object("ClusterQueue", "q", spec)
    }

    #[test]
    fn kueue_refuses_quotas_that_contradict_themselves() {
        let in_cohort = json!({ "cohortName": "all" });
        for (quota, spec, expected) in [
            (json!({ "name": "cpu", "nominalQuota": 4, "lendingLimit": 4 }), &in_cohort, None),
            (json!({ "name": "cpu", "nominalQuota": 4, "lendingLimit": 5 }), &in_cohort, Some("can't exceed")),
            (json!({ "name": "cpu", "nominalQuota": 4, "borrowingLimit": 1 }), &json!({}), Some("need a cohort")),
            (json!({ "name": "cpu", "nominalQuota": "-1" }), &in_cohort, Some("negative")),
            (json!({ "name": "memory", "nominalQuota": 4 }), &in_cohort, Some("coveredResources")),
        ] {
            let found = mistakes(&queue(quota, spec.clone()));
            assert_eq!(found.len(), usize::from(expected.is_some()), "{found:?}");
            assert!(found.iter().zip(expected).all(|((_, why), expected)| why.contains(expected)), "{found:?}");
        }
    }

    #[test]
    fn unknown_fields_are_found_at_any_depth() {
        let quota = json!({ "name": "cpu", "nominalQuota": 4, "borowingLimit": 1 });
        let spec = json!({ "admissionChecks": [], "admissionScope": {}, "namespaceSelector": { "matchLabels": {} } });
        let (unknown, _) = unknown_fields(&queue(quota, spec));
        assert_eq!(unknown, ["admissionScope", "resourceGroups.flavors.resources.borowingLimit"]);
    }
}
