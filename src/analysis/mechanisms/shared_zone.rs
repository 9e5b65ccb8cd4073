//! All pods of a workload run in one zone, and are lost with it.

use super::{Found, Loss};
use crate::origin::Origin;

pub fn find(loss: &Loss) -> Option<Found> {
    if !loss.takes_all() || !matches!(loss.origin, Origin::Fault(_)) {
        return None;
    }
    let zone = loss.shared(|node| loss.model.nodes[node].zone).filter(|zone| !zone.is_empty())?;
    Some(Found::new(format!("all pods of {} run in the zone {zone}", loss.name())).general())
}
