//! A workload wants fewer pods than before.

use super::{Found, Loss};
use crate::origin::Origin;

pub fn find(loss: &Loss) -> Option<Found> {
    let (before, now) = (loss.wanted_before, loss.level?.wanted);
    let is_hit = loss.is_drain() || matches!(loss.origin, Origin::Fault(_));
    let has_shrunk = now < before && loss.workload.kind().is_scalable() && (now == 0 || !is_hit);
    has_shrunk.then(|| Found::new(format!("{} is scaled from {before} to {now}", loss.name())))
}
