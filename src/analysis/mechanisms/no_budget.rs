//! A drain evicts several pods of a workload at once, since no PodDisruptionBudget stops it.

use super::{Found, Loss};

pub fn find(loss: &Loss) -> Option<Found> {
    let level = loss.level.filter(|level| level.missing() > 1 && loss.object.is_some())?;
    if !loss.is_drain() || !loss.workload.kind().is_scalable() || loss.has_budget {
        return None;
    }
    let (name, pods) = (loss.name(), level.missing());
    let node = loss.shared(|node| loss.model.nodes[node].name).map(|node| format!(" from {node}")).unwrap_or_default();
    let all = if level.ready == 0 { "all " } else { "" };
    let words = format!("{all}{pods} pods of {name} are evicted{node} at once, since it has no PodDisruptionBudget");
    Some(Found::new(words).for_lack_of("PodDisruptionBudget").general())
}
