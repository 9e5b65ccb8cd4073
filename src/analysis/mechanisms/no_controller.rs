//! A pod without a controller is not replaced.

use clustersim_objects::Kind;

use super::{Found, Loss};

pub fn find(loss: &Loss) -> Option<Found> {
    let is_bare = loss.workload.kind() == Kind::Pod;
    is_bare.then(|| Found::new(format!("{} ends, and no controller creates it again", loss.name())).general())
}
