//! The decisions of Kueue about a job, as data. `Display` puts them into words.

use std::fmt;

use clustersim_base::words::{count, listed, span};
use clustersim_base::{Duration, Name};
use clustersim_objects::{Key, Quantity};
use serde::{Deserialize, Serialize};

/// A decision about one job.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Queueing {
    /// The LocalQueue that the job names.
    pub queue: Name,
    /// Empty if the LocalQueue does not exist.
    pub cluster_queue: Name,
    pub step: QueueStep,
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub enum QueueStep {
    /// The job waits for these reasons, with one for each flavor that it has tried.
    Waits(Vec<Hold>),
    Admitted {
        flavors: Vec<Name>,
        borrows: bool,
    },
    Evicted(QueueEviction),
    /// The pods of a failed node get other nodes in the job's topology.
    NodeReplaced(Name),
}

/// Why a job is not admitted.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub enum Hold {
    NoLocalQueue,
    NoClusterQueue,
    NoPriorityClass(Name),
    /// The ClusterQueue names a ResourceFlavor that does not exist.
    NoFlavor(Name),
    /// A ResourceFlavor of the ClusterQueue names a Topology that does not exist.
    NoTopology(Name),
    CohortCycle,
    Stopped,
    /// The `namespaceSelector` of the ClusterQueue does not select the job's namespace.
    Namespace,
    /// The ClusterQueue does not cover this resource.
    Uncovered(Name),
    Taint {
        flavor: Name,
    },
    Affinity {
        flavor: Name,
    },
    /// The flavor and the job don't agree about the use of a topology, or about its levels.
    OtherTopology {
        flavor: Name,
    },
    /// The job needs more than the queue could have in an empty cohort.
    TooLarge {
        flavor: Name,
        resource: Name,
        most: Quantity,
    },
    Quota {
        flavor: Name,
        resource: Name,
        missing: Quantity,
    },
    /// Only `fit` of the job's `pods` have room in a domain of the flavor's topology.
    NoRoom {
        flavor: Name,
        fit: u32,
        pods: u32,
    },
    /// The job waits until this many victims have stopped.
    Preempting(u32),
    /// This job goes first.
    Behind(Key),
    /// `blockAdmission` holds the job until the pods of all admitted jobs are ready.
    OthersNotReady,
    BackOff(Duration),
    /// The job has exceeded `backoffLimitCount`.
    Deactivated,
    /// The job was preempted again and again while no job arrived or ended.
    Loop,
}

/// Why Kueue stops an admitted job.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub enum QueueEviction {
    Preempted { by: Key, cluster_queue: Name, reason: PreemptionReason },
    PodsReadyTimeout(Duration),
    QueueStopped,
    NodeFailure(Name),
}

/// The names are those of Kueue's condition `Preempted`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum PreemptionReason {
    InClusterQueue,
    InCohortReclamation,
    InCohortFairSharing,
    InCohortReclaimWhileBorrowing,
}

impl Hold {
    /// Whether only a change of the manifests can end it.
    pub fn is_permanent(&self) -> bool {
        match self {
            Hold::NoLocalQueue
            | Hold::NoClusterQueue
            | Hold::NoPriorityClass(_)
            | Hold::NoFlavor(_)
            | Hold::NoTopology(_)
            | Hold::CohortCycle
            | Hold::Stopped
            | Hold::Namespace
            | Hold::Uncovered(_)
            | Hold::Taint { .. }
            | Hold::Affinity { .. }
            | Hold::OtherTopology { .. }
            | Hold::TooLarge { .. }
            | Hold::Deactivated => true,
            Hold::Quota { .. }
            | Hold::NoRoom { .. }
            | Hold::Preempting(_)
            | Hold::Behind(_)
            | Hold::OthersNotReady
            | Hold::BackOff(_)
            | Hold::Loop => false,
        }
    }

    /// Whether both are the same reason, apart from their amounts.
    pub fn is_like(&self, other: &Hold) -> bool {
        if let (Hold::Quota { flavor, resource, .. }, Hold::Quota { flavor: theirs, resource: lacking, .. }) =
            (self, other)
        {
            return flavor == theirs && resource == lacking;
        }
        std::mem::discriminant(self) == std::mem::discriminant(other)
    }
}

impl Queueing {
    /// The name of the fact, as in `events.csv`.
    pub const fn kind(&self) -> &'static str {
        match self.step {
            QueueStep::Waits(_) => "Queued",
            QueueStep::Admitted { .. } => "Admitted",
            QueueStep::Evicted(_) => "AdmissionEnded",
            QueueStep::NodeReplaced(_) => "NodeReplaced",
        }
    }

    /// `ClusterQueue research`, or the LocalQueue if it names none.
    pub fn place(&self) -> String {
        if self.cluster_queue.is_empty() {
            format!("LocalQueue {}", self.queue)
        } else {
            format!("ClusterQueue {}", self.cluster_queue)
        }
    }
}

/// The reasons in one sentence.
pub fn holds_in_words(holds: &[Hold]) -> String {
    // Each pod set adds to the lack of quota, so the last one has the sum.
    let is_outdated =
        |at: usize| matches!(holds[at], Hold::Quota { .. }) && holds[at + 1..].iter().any(|it| it.is_like(&holds[at]));
    Vec::from_iter((0..holds.len()).filter(|at| !is_outdated(*at)).map(|at| holds[at].to_string())).join("; ")
}

impl fmt::Display for Queueing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let place = self.place();
        match &self.step {
            QueueStep::Waits(holds) => write!(f, "waiting in {place}: {}", holds_in_words(holds)),
            QueueStep::Admitted { flavors, borrows } => {
                write!(f, "admitted by {place}")?;
                if !flavors.is_empty() {
                    write!(f, " in the flavor {}", listed(flavors))?;
                }
                if *borrows { f.write_str(", on borrowed quota") } else { Ok(()) }
            }
            QueueStep::Evicted(eviction) => eviction.fmt(f),
            QueueStep::NodeReplaced(node) => write!(f, "given a replacement for the failed node {node}"),
        }
    }
}

impl fmt::Display for QueueEviction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            QueueEviction::Preempted { by, cluster_queue, reason } => {
                let why = match reason {
                    PreemptionReason::InClusterQueue => "which ranks higher in the same queue",
                    PreemptionReason::InCohortReclamation => "which reclaims the quota that it has lent",
                    PreemptionReason::InCohortFairSharing => "which has a smaller share of the cohort",
                    PreemptionReason::InCohortReclaimWhileBorrowing => "which borrows too, with a higher priority",
                };
                write!(f, "preempted by {} of ClusterQueue {cluster_queue}, {why} ({reason:?})", by.name())
            }
            QueueEviction::PodsReadyTimeout(timeout) => {
                write!(f, "evicted by Kueue, since its pods were not ready within {}", span(*timeout))
            }
            QueueEviction::QueueStopped => f.write_str("evicted by Kueue, since its queue has HoldAndDrain"),
            QueueEviction::NodeFailure(node) => {
                write!(f, "evicted by Kueue, since the failed node {node} could not be replaced")
            }
        }
    }
}

impl fmt::Display for Hold {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Hold::NoLocalQueue => f.write_str("its namespace has no such LocalQueue"),
            Hold::NoClusterQueue => f.write_str("that ClusterQueue does not exist"),
            Hold::NoPriorityClass(name) => write!(f, "the priority class {name} does not exist"),
            Hold::NoFlavor(name) => write!(f, "the queue is inactive, since the ResourceFlavor {name} does not exist"),
            Hold::NoTopology(name) => write!(f, "the queue is inactive, since the Topology {name} does not exist"),
            Hold::CohortCycle => f.write_str("the queue is inactive, since its cohorts form a cycle"),
            Hold::Stopped => f.write_str("the stopPolicy of the queue holds it"),
            Hold::Namespace => f.write_str("the queue has no namespaceSelector that selects its namespace"),
            Hold::Uncovered(resource) => write!(f, "it requests {resource}, which the queue does not cover"),
            Hold::Taint { flavor } => write!(f, "it does not tolerate a taint of the flavor {flavor}"),
            Hold::Affinity { flavor } => write!(f, "its node selectors contradict the flavor {flavor}"),
            Hold::OtherTopology { flavor } => write!(f, "its topology annotations don't suit the flavor {flavor}"),
            Hold::TooLarge { flavor, resource, most } => {
                write!(
                    f,
                    "it needs more {resource} than the {most} that the queue can ever have in the flavor {flavor}"
                )
            }
            Hold::Quota { flavor, resource, missing } => {
                write!(f, "the unused quota of the flavor {flavor} lacks {missing} {resource}")
            }
            Hold::NoRoom { flavor, fit, pods } => {
                write!(f, "the topology of the flavor {flavor} has room for {fit} of {}", count(*pods as usize, "pod"))
            }
            Hold::Preempting(victims) => write!(f, "it preempts {}", count(*victims as usize, "job")),
            Hold::Behind(job) => write!(f, "{} goes first", job.name()),
            Hold::OthersNotReady => f.write_str("blockAdmission holds it until all admitted jobs are ready"),
            Hold::BackOff(delay) => write!(f, "it backs off for {}", span(*delay)),
            Hold::Deactivated => f.write_str("it has exceeded backoffLimitCount, and is deactivated"),
            Hold::Loop => f.write_str("it is in a loop of preemptions, whose outcome depends on timing"),
        }
    }
}
