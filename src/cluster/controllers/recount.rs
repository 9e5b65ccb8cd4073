//! Checks what controllers keep between syncs.
//!
//! The ReplicaSet, StatefulSet, DaemonSet, disruption and EndpointSlice controllers update their
//! results pod by pod, because reading all pods in each sync takes quadratic time. A *recount*
//! computes the same result from the informer cache and compares the two.

use std::fmt::{Debug, Display};

/// The recounts of one step of a sync.
#[derive(Default)]
pub struct Recounts {
    /// Whether differences are collected (`--check full`). Otherwise, a debug build panics at the
    /// first one, and a release build makes no recounts.
    pub(super) are_reported: bool,
    pub(super) differences: Vec<String>,
}

impl Recounts {
    /// `results` returns the kept and the recomputed result for the object `of`.
    pub fn compare<T: PartialEq + Debug>(&mut self, of: impl Display, results: impl FnOnce() -> (T, T)) {
        if !(self.are_reported || cfg!(any(test, debug_assertions))) {
            return;
        }
        let (kept, recomputed) = results();
        if kept != recomputed {
            let difference = format!("the controller of {of} has kept {kept:?}, but a recount gives {recomputed:?}");
            assert!(self.are_reported, "{difference}");
            self.differences.push(difference);
        }
    }
}
