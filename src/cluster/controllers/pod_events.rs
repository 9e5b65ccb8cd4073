//! The events that controllers report about the pods that they create and delete (k/k
//! `pkg/controller/controller_utils.go`, `RealPodControl`).

use clustersim_objects::{Key, Stored};
use clustersim_protocol::wire::ObjectEvent;
use clustersim_protocol::wire::api::Reason;

use super::{Answers, Requests};

impl<I> Requests<I> {
    /// Reports the answers to requests that create pods for `owner`.
    pub fn report_created(&mut self, owner: &Stored, answers: &Answers) {
        for (number, result) in answers.results.iter().enumerate() {
            let event = match result {
                Ok(_) => {
                    let Some(pod) = answers.object(number) else { continue };
                    ObjectEvent::normal(owner, "SuccessfulCreate", format!("Created pod: {}", pod.key.name()))
                }
                Err(error) if error.reason == Reason::NamespaceTerminating => continue,
                Err(error) => ObjectEvent::warning(owner, "FailedCreate", format!("Error creating: {error}")),
            };
            self.event(event);
        }
    }

    /// Reports the answers to requests that delete these pods of `owner`.
    pub fn report_deleted(&mut self, owner: &Stored, pods: &[Key], answers: &Answers) {
        for (pod, result) in pods.iter().zip(&answers.results) {
            let event = match result {
                Ok(_) => ObjectEvent::normal(owner, "SuccessfulDelete", format!("Deleted pod: {}", pod.name())),
                Err(error) if error.reason == Reason::NotFound => continue,
                Err(error) => ObjectEvent::warning(owner, "FailedDelete", format!("Error deleting: {error}")),
            };
            self.event(event);
        }
    }
}
