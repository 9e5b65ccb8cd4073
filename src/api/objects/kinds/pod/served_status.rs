//! The parts of a pod's status that a real kubelet reports and no simulated component reads.

use clustersim_base::{KubernetesVersion, ReleaseRule};
use serde::Deserialize;
use serde_json::{Value, json};

use super::PodSpec;
use crate::intake::paths::{each_mut, fill, part};
use crate::print::look::Look;

/// Completes the status of a pod that a kubelet has started.
pub(super) fn complete_status(release: KubernetesVersion, pod: &mut Value) {
    let sandbox = pod.list("status.conditions").iter().find(|it| it["type"] == "PodReadyToStartContainers");
    let Some(has_sandbox) = sandbox.map(|condition| condition["status"] == "True") else { return };
    let generation = pod.at("metadata.generation").clone();
    let spec =
        if release.has(ReleaseRule::PodStatusResources) { PodSpec::deserialize(&pod["spec"]).ok() } else { None };
    let status = part(pod, "status");
    fill(status, "observedGeneration", generation);
    if let Some(spec) = spec {
        let mut resources = json!({});
        for (field, amounts) in [("requests", spec.requests()), ("limits", spec.limits())] {
            if !amounts.is_empty() {
                resources[field] = json!(amounts);
            }
        }
        fill(status, "allocatedResources", resources["requests"].clone());
        fill(status, "resources", resources);
    }
    if !has_sandbox && release.has(ReleaseRule::SandboxReason) {
        each_mut(status, "conditions[]", &mut |condition| {
            if condition["type"] == "PodReadyToStartContainers" {
                fill(condition, "reason", "PodSandboxNotReady".into());
            }
        });
    }
}
