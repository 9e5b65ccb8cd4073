//! A node autoscaler does not evict a pod that tolerates its taint, so the pod ends with its node.

use super::{Found, Loss};

pub fn find(loss: &Loss) -> Option<Found> {
    let pod = loss.ended.last().filter(|pod| loss.notes.abandoned.contains(pod.key))?;
    let node = loss.model.nodes[pod.bound?.1].name;
    let words =
        format!("the autoscaler turns {node} off with a pod of {} on it, which tolerates its taint", loss.name());
    Some(Found::new(words))
}
