//! A workload with one pod is down until that pod is replaced.

use super::{Found, Loss};

pub fn find(loss: &Loss) -> Option<Found> {
    let level = loss.level?;
    if level.wanted != 1 || level.ready > 0 || loss.ended.is_empty() {
        return None;
    }
    let found = Found::new(format!("the only pod of {} ends before another one is ready", loss.name())).general();
    Some(if loss.workload.kind().is_scalable() { found.due_to("replicas", Some(1)) } else { found })
}
