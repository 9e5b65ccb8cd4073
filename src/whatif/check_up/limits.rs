//! What in the input limits the answer of a check-up, or its patches.

use clustersim_analysis::model::path_name;
use clustersim_base::SortedSet;
use clustersim_objects::Kind;
use serde::Serialize;

use super::Round;
use super::fixes::Manifests;
use crate::answer::Verdict;
use crate::change::managed;
use crate::run::state;

/// Each list has workloads, as `NAMESPACE/NAME`.
#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Limits {
    pub without_requests: Vec<String>,
    /// Only those that a Service selects.
    pub without_readiness_probe: Vec<String>,
    /// Those of the cluster's provider that suffer harm.
    pub of_provider: Vec<String>,
}

impl Limits {
    pub(super) fn new(manifests: &Manifests, round: &Round) -> Limits {
        let mut limits = Limits::default();
        let listed = SortedSet::from_iter(round.workloads.iter().map(|row| &row.name));
        let services = Vec::from_iter(manifests.objects.values().filter(|object| object.kind() == Kind::Service));
        for (key, workload) in &manifests.objects {
            let name = path_name(key);
            let Some(spec) = workload.pod_spec().filter(|_| listed.contains(&name)) else { continue };
            // A limit without a request is also the request.
            if spec.containers.iter().all(|it| it.resources.requests.is_empty() && it.resources.limits.is_empty()) {
                limits.without_requests.push(name.clone());
            }
            let has_probe = spec.containers.iter().any(|container| container.readiness_probe.is_some());
            if !has_probe && services.iter().any(|service| state::covers(service, workload)) {
                limits.without_readiness_probe.push(name.clone());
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
