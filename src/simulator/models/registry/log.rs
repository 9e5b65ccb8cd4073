//! What happened to images during a run. The log is saved with the record, and is no part of the
//! digest.

use clustersim_base::{Duration, FactId, Name, Time};
use clustersim_objects::Key;
use clustersim_protocol::wire::container::RuntimeError;
use serde::{Deserialize, Serialize};

/// The pulls, builds and removals of a run.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ImageLog {
    /// Pulls and pushes, in the order in which they began.
    pub transfers: Vec<ImageTransfer>,
    pub builds: Vec<ImageBuild>,
    pub removals: Vec<ImageRemoval>,
    /// Whether the scenario describes layers, registries, mirrors or builds.
    pub detailed: bool,
}

impl ImageLog {
    pub fn is_empty(&self) -> bool {
        self.transfers.is_empty() && self.builds.is_empty() && self.removals.is_empty()
    }
}

/// A pull or a push.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ImageTransfer {
    pub image: Name,
    /// The node that pulled. `None` for a push.
    pub node: Option<Name>,
    /// The pods that waited for the pull.
    pub pods: Vec<Key>,
    /// The registry or mirror that was asked last.
    pub server: Name,
    /// The time in the kubelet's queue, before `begun`.
    pub waited: Duration,
    pub begun: Time,
    /// When the list of layers was known.
    pub resolved: Option<Time>,
    /// When the last byte arrived.
    pub transferred: Option<Time>,
    pub ended: Option<Time>,
    pub error: Option<RuntimeError>,
    /// The beginning of the fault that caused the error.
    pub fault: Option<FactId>,
    pub layers: usize,
    /// The layers that the receiver already had.
    pub present: usize,
    /// The layers that the registry mounted from another repository.
    pub mounted: usize,
    /// The compressed size of the layers that were transferred completely.
    pub bytes: u64,
    pub retries: u64,
}

impl ImageTransfer {
    /// When the transfer was queued, and when waiting, resolving, transferring and unpacking ended.
    /// A phase that was still going on at `end` ends there.
    pub fn phases(&self, end: Time) -> [Time; 5] {
        let last = self.ended.unwrap_or(end).min(end);
        let or_last = |at: Option<Time>| at.unwrap_or(last).min(last);
        [self.begun - self.waited, self.begun, or_last(self.resolved), or_last(self.transferred), last]
    }
}

/// A build. Its push begins when it ends.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ImageBuild {
    pub image: Name,
    pub begun: Time,
    pub takes: Duration,
    /// Which steps ran, and why.
    pub summary: Name,
    /// Whether the run succeeds although the push fails.
    #[serde(default)]
    pub may_fail: bool,
}

/// An image that the kubelet's garbage collection removed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ImageRemoval {
    pub at: Time,
    pub node: Name,
    pub image: Name,
    /// The bytes that no other image shared.
    pub freed: u64,
}
