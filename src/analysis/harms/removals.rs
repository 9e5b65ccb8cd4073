//! The removals of nodes that never end, because the drain of an autoscaler waits for one pod.

use clustersim_objects::Key;
use clustersim_protocol::wire::fact::Subject;
use clustersim_protocol::wire::scaling::{Blocker, Scaling};
use clustersim_simulator::engine::record::{Entry, HeldRemoval};

use super::measures::Measures;
use crate::availability::SLOW;
use crate::metrics::HarmKind::UnfinishedRemovals;
use crate::model::Model;

impl Measures {
    pub(super) fn removals(&mut self, model: &Model) {
        for (position, held) in model.record.ending.held_removals.iter().enumerate() {
            let owner = held.workload.as_ref().unwrap_or(&held.pod);
            // The annotation is meant to keep a node until the work is done.
            let is_annotated = matches!(held.blocker, Blocker::Annotation(_));
            if model.end.since(held.since) < SLOW
                || has_moved_lately(model, owner)
                || (is_annotated && owner.kind().is_finite())
            {
                continue;
            }
            if held.until.is_some() || (is_annotated && held.workload.is_none()) {
                self.removal_under_way.get_or_insert(position);
            } else {
                self.count_of(UnfinishedRemovals, owner, 1.0).shown_by(model, beginning(model, held)).lasts = true;
            }
        }
    }
}

/// The position of the fact with which a removal began.
fn beginning(model: &Model, held: &HeldRemoval) -> Option<usize> {
    let node = Subject::Object(Key::node(&held.node));
    let begins = |entry: &Entry| matches!(entry.fact.what.scaling(), Some(Scaling::Removing { .. }));
    model.record.facts.iter().rposition(|entry| begins(entry) && entry.fact.subject == node)
}

/// Whether a pod of a workload has ended or got ready shortly before the end. A drain or a rollout
/// then goes on at its pace.
pub(super) fn has_moved_lately(model: &Model, owner: &Key) -> bool {
    let Ok(workload) = model.workloads.binary_search_by_key(&owner, |workload| workload.key) else { return false };
    let mut times = model.pods_of(workload).flat_map(|pod| [pod.ready, pod.deleted.map(|it| it.at), pod.removed]);
    times.any(|at| at.is_some_and(|at| model.end.since(at) < SLOW))
}
