//! The events that the controller reports about the pods and claims of a StatefulSet (k/k
//! `pkg/controller/statefulset/stateful_pod_control.go`).

use clustersim_objects::{Key, Kind, Stored};
use clustersim_protocol::wire::ObjectEvent;
use clustersim_protocol::wire::api::{Reason, Verb};

use super::claims;
use crate::{Answers, Requests};

/// Reports the answers to `sent`, which are writes of pods or claims.
pub(super) fn report(set: &Stored, sent: &[Verb], answers: &Answers, out: &mut Requests<Key>) {
    for (verb, result) in sent.iter().zip(&answers.results) {
        let (action, object) = match verb {
            Verb::Create { object } => ("Create", object.key()),
            Verb::Delete { key, .. } => ("Delete", key.clone()),
            Verb::Update { object, .. } if object.kind() == Kind::Pod => ("Update", object.key()),
            // Upstream reports no changes of claims.
            _ => continue,
        };
        let name = object.name();
        let of_set = format!("in StatefulSet {}", set.key.name());
        let pod = claims::pod_of(set.key.name(), name).filter(|_| object.kind() == Kind::PersistentVolumeClaim);
        out.event(match (result, pod) {
            (Err(error), _) if error.reason == Reason::AlreadyExists => continue,
            (Ok(_), None) => {
                let message = format!("{action} Pod {name} {of_set} successful");
                ObjectEvent::normal(set, &format!("Successful{action}"), message)
            }
            (Ok(_), Some(pod)) => {
                let message = format!("{action} Claim {name} Pod {pod} {of_set} success");
                ObjectEvent::normal(set, &format!("Successful{action}"), message)
            }
            (Err(error), None) => {
                let message = format!("{action} Pod {name} {of_set} failed error: {error}");
                ObjectEvent::warning(set, &format!("Failed{action}"), message)
            }
            (Err(error), Some(pod)) => {
                let message = format!("{action} Claim {name} for Pod {pod} {of_set} failed error: {error}");
                ObjectEvent::warning(set, &format!("Failed{action}"), message)
            }
        });
    }
}
