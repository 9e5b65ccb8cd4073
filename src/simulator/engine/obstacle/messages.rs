//! Reads the messages of Kubernetes that are the only carrier of a cause: those of Event objects
//! and of a pod's status. The cases in `tests/incidents` read each of them back from a run. The
//! scheduler and the admission plugins have readers of their own, beside their writers.

use clustersim_apiserver::Refusal;
use clustersim_base::Name;

use super::{Obstacle, Refuser};
use crate::engine::record::EventObject;

impl Obstacle {
    /// Reads `Error creating: pods "web-x2x4f" is forbidden: exceeded quota: ...`. A pod "is
    /// invalid" instead if the default limit of a LimitRange is below its request. `None` if
    /// admission has not refused the pod.
    pub fn refused(message: &str) -> Option<Obstacle> {
        if let Some(refusal) = Refusal::parse(message) {
            return Some(Obstacle::Refused { message: refusal.cause().into(), by: Refuser::Plugin(refusal) });
        }
        let (_, why) = message.split_once(" is forbidden: ").or_else(|| message.split_once(" is invalid: "))?;
        let quota = || {
            let (name, rest) = why.strip_prefix("exceeded quota: ")?.split_once(", requested: ")?;
            let (requested, rest) = rest.split_once(", used: ")?;
            let (used, limited) = rest.split_once(", limited: ")?;
            let [name, requested, used, limited] = [name, requested, used, limited].map(Name::new);
            Some(Refuser::Quota { name, requested, used, limited })
        };
        let class = || why.strip_prefix("no PriorityClass with name ")?.strip_suffix(" was found").map(Name::new);
        let is_range = why.contains(" per Container") || why.contains(" per Pod");
        let other = if is_range { Refuser::LimitRange } else { Refuser::Other };
        let by = quota().or_else(|| class().map(Refuser::PriorityClass)).unwrap_or(other);
        Some(Obstacle::Refused { by, message: why.trim().into() })
    }

    /// The obstacle in the latest of the warnings about a pod, each with its message, the oldest
    /// first.
    pub fn of_warnings(warnings: &[(&EventObject, &str)]) -> Option<Obstacle> {
        // The kubelet only reports that it has waited for a volume. The controller reports why.
        let is_timeout = |message: &str| message.starts_with("Unable to attach or mount volumes");
        // The scheduler's warnings are outdated once the pod has a node.
        let last = warnings.iter().rfind(|(event, _)| *event.reason != "FailedScheduling")?;
        let attach = warnings.iter().rfind(|(event, _)| *event.reason == "FailedAttachVolume");
        let (event, message) = attach.filter(|_| is_timeout(last.1)).unwrap_or(last);
        let message = Name::new(message.trim().trim_start_matches("Error: ").trim_end_matches(':'));
        Some(match event.reason.as_str() {
            "FailedAttachVolume" => Obstacle::VolumeInUse { message, holder: None },
            "FailedMount" | "FailedCreatePodSandBox" | "Failed" | "ErrImageNeverPull" | "InspectFailed" => {
                Obstacle::NotStarted { reason: Name::new(&event.reason), message }
            }
            _ => Obstacle::Unready(message),
        })
    }

    /// Reads the event `Unhealthy`: `Readiness probe failed: ...`.
    pub fn of_unhealthy(event: &EventObject, message: &str) -> Option<Obstacle> {
        let (probe, _) = message.split_once(" probe failed")?;
        let container = event.about.field_path.split(['{', '}']).nth(1).unwrap_or("a container");
        Some(Obstacle::Probe { container: container.into(), probe: probe.to_lowercase().into(), by: None })
    }
}

/// The StorageClass whose absence an event about a claim reports.
pub fn missing_class(event: &EventObject) -> Option<Name> {
    let name = event.created.message.strip_prefix("storageclass.storage.k8s.io \"")?;
    name.strip_suffix("\" not found").map(Name::new)
}
