//! The data that stands beside the texts of facts.
//!
//! Released digests hash those texts, so they can't change, and no logic may read them. It reads
//! these types, which are no part of the digest. `report/saved/reasons.rs` fills them in for
//! records of versions that had only the texts.

use std::fmt;

use clustersim_base::Name;
use clustersim_objects::{Change, Key};
use serde::{Deserialize, Serialize};

use super::container::RuntimeError;

/// The data beside the text of a fact.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub enum Detail {
    /// For a step that begins or ends.
    Step(StepRole),
    StepFailure {
        /// The error that the command would have printed.
        reason: Name,
        /// The pods without a controller that made a drain fail.
        needs_force: Vec<Key>,
    },
    Change(Change),
    Pull(PullError),
    Decision(Decision),
}

/// What reports need to know about the action of a step.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub enum StepRole {
    /// Applies the scenario's workload at `workloadAt`. The scenario does not list this step.
    Workload,
    /// Drains one node, or several in order to replace them.
    Drain,
    #[default]
    Other,
}

/// What a component has decided.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub enum Decision {
    /// A disruption budget has refused the eviction that the step with this number requests.
    EvictionRefused { step: u32 },
    /// The kubelet evicts the pod.
    Evicted(Eviction),
    /// The kubelet ends the pod to make room for a critical one, or because its machine shuts down.
    Ended,
    /// A decision that reports only quote.
    #[default]
    Other,
}

/// Why a kubelet evicts a pod. `Display` gives the first sentence of the kubelet's message.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Eviction {
    /// The node has too little of this resource left.
    LowOn(Name),
    /// The pod exceeds a limit of its local storage, which this sentence names.
    OverLimit(Name),
}

impl fmt::Display for Eviction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Eviction::LowOn(resource) => write!(f, "The node was low on resource: {resource}"),
            Eviction::OverLimit(sentence) => f.write_str(sentence),
        }
    }
}

/// Why a kubelet could not pull an image.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum PullError {
    Runtime(RuntimeError),
    /// The kubelet's own rate limit has failed the pull before it reached the container runtime.
    RateLimited,
}

impl PullError {
    /// The text of the fact.
    pub const fn words(self) -> &'static str {
        match self {
            PullError::Runtime(error) => error.words(),
            PullError::RateLimited => "pull QPS exceeded",
        }
    }

    /// The error in a sentence that already names the image.
    pub fn after_the_image(self) -> &'static str {
        if self == PullError::Runtime(RuntimeError::ImageNotFound) { "not found" } else { self.words() }
    }
}
