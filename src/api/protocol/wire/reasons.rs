//! The data that stands beside the texts of facts.
//!
//! Released digests hash those texts, so they can't change, and no logic may read them. It reads
//! these types, which are no part of the digest. `report/saved/reasons.rs` fills them in for
//! records of versions that had only the texts.
//!
//! A new fact has data only. `tests/suite/reasons.rs` rewords the texts of a record and requires
//! the same reports.
//!
//! Two more kinds of text are still read or compared:
//!
//! - The description of an expectation, or of a random fault, is its name across runs: in
//!   baselines, `sim compare` and sweeps.
//! - Some causes travel only in Kubernetes' own messages, inside objects that outside clients may
//!   write too. Each message has one reader, beside its writer:
//!
//! | message | reader |
//! | --- | --- |
//! | why a pod is unschedulable | `scheduler/unschedulable.rs` |
//! | refusals by webhooks, policies and admission plugins | `apiserver/refusal.rs`, `apiserver/admission.rs`, `apiserver/limit_ranger.rs` |
//! | an exceeded quota | `objects/kinds/resource_quota/usage.rs` |
//! | failed probes and mounts | `kubelet/events.rs`, `kubelet/volumes.rs` |
//! | a missing StorageClass | `controllers/volumes/events.rs` |
//! | an autoscaler's failures | `controllers/autoscaler/failure.rs` |

use std::fmt;

use clustersim_base::{Duration, Name, Time};
use clustersim_objects::{Change, Key};
use serde::{Deserialize, Serialize};

use super::blockage::Blockage;
use super::calls::FailedCall;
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
    /// For requests of which some have failed.
    Setback(Setback),
    /// For a change of an EndpointSlice: the pods that are no longer ready endpoints in it.
    LostEndpoints {
        service: Key,
        pods: Vec<Key>,
    },
    /// For the exit of a container that its image or its command has ended.
    EndedByProgram,
    /// For the exit of an init container that has done its work. Records up to 0.5.0 lack it.
    InitCompleted,
    /// For the exit of a container that was killed at the end of its grace period: the time that
    /// its behaviour needs to stop.
    StillStopping {
        needs: Duration,
    },
    /// For a change of the load that is a part of a ramp.
    Ramp(Ramp),
}

/// A rise or fall of the load between two points of a curve. Rates are in thousandths of a request
/// per second.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Ramp {
    pub from: Time,
    pub until: Time,
    pub before_milli: u64,
    pub rate_milli: u64,
}

/// The state that made requests fail. Only the simulated host knows it. `pod` is a UID, and empty
/// if no pod has had the address.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Setback {
    /// The client's proxy had no endpoint for the Service.
    NoEndpoint,
    /// The pod's program had ended, or did not serve yet.
    NotListening {
        pod: Name,
    },
    QueueFull,
    /// `from` is the client's machine. `is_busy`: an idle pod would have answered in time.
    TimedOut {
        pod: Name,
        from: Name,
        is_busy: bool,
    },
    /// A call that the pod made for the request has failed, or has kept it waiting.
    Call(Box<FailedCall>),
    /// No Service and no host outside the cluster has this name.
    UnknownHost,
    /// The pod has answered with an error of its own.
    Errors {
        pod: Name,
    },
    /// The pod takes long for a call, although other requests don't hold it up.
    Slow {
        pod: Name,
    },
    /// The caller has reached its own limit of open calls.
    TooManyCalls,
    ExpiredCertificate,
    /// Something on its way has stopped the connection.
    Blocked(Box<Blockage>),
}

impl Setback {
    /// The setback at the end of a chain of calls, or else this one.
    pub fn deepest(&self) -> &Setback {
        self.call().map_or(self, |call| &call.setback)
    }

    /// What has stopped the deepest connection on its way.
    pub fn blockage(&self) -> Option<&Blockage> {
        if let Setback::Blocked(blockage) = self.deepest() { Some(blockage) } else { None }
    }

    /// The deepest setback, or that of the DNS query or the balancer's target behind it.
    pub fn innermost(&self) -> &Setback {
        match self.blockage() {
            Some(Blockage::Lookup { why, .. } | Blockage::StaleTarget { why, .. } | Blockage::OldRules { why, .. }) => {
                why.innermost()
            }
            _ => self.deepest(),
        }
    }

    pub fn call(&self) -> Option<&FailedCall> {
        if let Setback::Call(call) = self { Some(call) } else { None }
    }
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
    /// Calls of a webhook begin to fail, or succeed again.
    Webhook {
        name: Name,
        /// Why the API server refuses the writes that the webhook matches, as in its answers.
        /// Empty if it admits them.
        refusal: Name,
        /// The namespaces in which components can't renew their Leases because of that.
        blocks_leases_in: Vec<Name>,
    },
    /// A restore of etcd undoes the changes of objects since its snapshot.
    Restored,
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
