//! The kubelet kills a pod that is still serving at the end of its grace period.

use super::{Failure, Found};

pub fn find(failure: &Failure) -> Option<Found> {
    let kill = failure.model.grace_kill(failure.pod)?;
    let grace = kill.grace_seconds;
    if failure.cause?.at != kill.at {
        return None;
    }
    let name = failure.name();
    let words =
        format!("pods of {name} are killed after terminationGracePeriodSeconds {grace}, while they still serve");
    Some(Found::new(words).due_to("terminationGracePeriodSeconds", Some(grace)))
}
