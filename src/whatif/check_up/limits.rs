//! What in the input limits the answer of a check-up, or its patches.

use clustersim_analysis::model::path_name;
use clustersim_base::SortedSet;
use clustersim_objects::node::labels::ZONE;
use clustersim_objects::{Kind, PodSpec};
use serde::Serialize;

use super::fixes::Manifests;
use super::{Round, Topic};
use crate::advice::safety::is_store_without_claim;
use crate::answer::Verdict;
use crate::change::managed;

/// Each list has workloads, as `NAMESPACE/NAME`.
#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Limits {
    pub without_replicas: Vec<String>,
    pub without_requests: Vec<String>,
    /// Only those that a Service selects.
    pub without_readiness_probe: Vec<String>,
    /// These have several pods, which only the simulated scheduler has spread.
    pub without_zone_rule: Vec<String>,
    /// These are stores that have no PersistentVolumeClaim.
    pub without_claim: Vec<String>,
    /// These suffer harm, and get no patch because the cluster's provider owns them.
    pub of_provider: Vec<String>,
}

impl Limits {
    pub(super) fn new(manifests: &Manifests, round: &Round) -> Limits {
        let mut limits = Limits::default();
        let listed = SortedSet::from_iter(round.workloads.iter().map(|row| &row.name));
        let services = Vec::from_iter(manifests.objects.values().filter(|object| object.kind() == Kind::Service));
        let are_places_assumed =
            round.topic(Topic::ZoneLoss).is_some_and(|it| it.survey.common.plan.imported.is_none());
        for (key, workload) in &manifests.objects {
            let name = path_name(key);
            let Some(spec) = workload.pod_spec().filter(|_| listed.contains(&name)) else { continue };
            if key.kind().is_scalable() && workload.pods() == 0 {
                limits.without_replicas.push(name);
                continue;
            }
            // A limit without a request is also the request.
            if spec.containers.iter().all(|it| it.resources.requests.is_empty() && it.resources.limits.is_empty()) {
                limits.without_requests.push(name.clone());
            }
            let has_probe = spec.containers.iter().any(|container| container.readiness_probe.is_some());
            if !has_probe && services.iter().any(|service| service.covers(workload)) {
                limits.without_readiness_probe.push(name.clone());
            }
            if are_places_assumed && key.kind().is_scalable() && workload.pods() > 1 && !has_zone_rule(spec) {
                limits.without_zone_rule.push(name.clone());
            }
            if is_store_without_claim(workload) {
                limits.without_claim.push(name.clone());
            }
            if managed::is_of_provider(workload)
                && round.workloads.iter().any(|row| row.name == name && row.verdict() <= Verdict::Harm)
            {
                limits.of_provider.push(name);
            }
        }
        limits
    }
}

fn has_zone_rule(spec: &PodSpec) -> bool {
    let apart = spec.affinity.iter().filter_map(|affinity| affinity.pod_anti_affinity.as_ref());
    let mut terms = apart.flat_map(|it| it.required.iter().chain(it.preferred.iter().map(|it| &it.pod_affinity_term)));
    terms.any(|term| term.topology_key == ZONE)
        || spec.topology_spread_constraints.iter().any(|it| it.topology_key == ZONE)
}
