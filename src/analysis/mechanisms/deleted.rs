//! The pods of a deleted workload end with it.

use super::{Found, Loss};

pub fn find(loss: &Loss) -> Option<Found> {
    let is_deleted = loss.notes.deleted.contains(loss.workload);
    is_deleted.then(|| Found::new(format!("{} is deleted, and its pods with it", loss.workload)))
}
