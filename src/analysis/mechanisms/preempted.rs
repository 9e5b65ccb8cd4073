//! The scheduler ends a pod, to make room for one with a higher priority.

use super::{Found, Loss};
use crate::model::path_name;

pub fn find(loss: &Loss) -> Option<Found> {
    let preempting = loss.ended.iter().find_map(|pod| loss.notes.preempted_for.get(pod.key))?;
    let by = if loss.model.record.decisions.is_empty() { "scheduler" } else { "policy" };
    Some(Found::new(format!("the {by} preempts {} to make room for {}", loss.name(), path_name(preempting))))
}
