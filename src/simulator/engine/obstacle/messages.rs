//! Finds obstacles in Event objects, whose messages are the only carrier of some causes. Each
//! message has one reader, beside its writer. The cases in `tests/incidents` read each of them back
//! from a run.

use clustersim_apiserver::{Refusal, is_beyond_limit_range, missing_priority_class, why_forbidden};
use clustersim_base::Name;
use clustersim_controllers::volumes;
use clustersim_kubelet::{failed_probe, is_volume_timeout};
use clustersim_objects::ResourceQuota;

use super::{Obstacle, Refuser};
use crate::engine::record::EventObject;

impl Obstacle {
    /// Reads `Error creating: pods "web-x2x4f" is forbidden: exceeded quota: ...`. `None` if
    /// admission has not refused the pod.
    pub fn refused(message: &str) -> Option<Obstacle> {
        if let Some(refusal) = Refusal::parse(message) {
            return Some(Obstacle::Refused { message: refusal.cause().into(), by: Refuser::Plugin(refusal) });
        }
        let why = why_forbidden(message)?;
        let by = match ResourceQuota::read_refusal(why).map(|parts| parts.map(Name::new)) {
            Some([name, requested, used, limited]) => Refuser::Quota { name, requested, used, limited },
            None if let Some(class) = missing_priority_class(why) => Refuser::PriorityClass(class.into()),
            None if is_beyond_limit_range(why) => Refuser::LimitRange,
            None => Refuser::Other,
        };
        Some(Obstacle::Refused { by, message: why.trim().into() })
    }

    /// The obstacle in the latest of the warnings about a pod, each with its message, the oldest
    /// first.
    pub fn of_warnings(warnings: &[(&EventObject, &str)]) -> Option<Obstacle> {
        // The scheduler's warnings are outdated once the pod has a node.
        let last = warnings.iter().rfind(|(event, _)| *event.reason != "FailedScheduling")?;
        let attach = warnings.iter().rfind(|(event, _)| *event.reason == "FailedAttachVolume");
        // The kubelet only reports that it has waited for a volume. The controller reports why.
        let (event, message) = attach.filter(|_| is_volume_timeout(last.1)).unwrap_or(last);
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
        let probe = failed_probe(message)?;
        let container = event.about.field_path.split(['{', '}']).nth(1).unwrap_or("a container");
        Some(Obstacle::Probe { container: container.into(), probe: probe.to_lowercase().into(), by: None })
    }
}

/// The StorageClass whose absence an event about a claim reports.
pub fn missing_class(event: &EventObject) -> Option<Name> {
    volumes::missing_class(&event.created.message).map(Name::new)
}
