//! The scheduler: queue, filter and score plugins, assumed pods and binding (upstream
//! `pkg/scheduler`).
//!
//! It follows the kube-scheduler of the release in [`Config::version`], with the default profile or
//! with the profiles of a configuration. A scheduling cycle is a pure function ([`decide()`]) of a
//! pod and a [`Snapshot`]. The actor ([`Scheduler`]) maintains the snapshot and the queue, and runs
//! leader election and the binding cycles.
//!
//! Its other parts:
//! - [`policies`]: other ways to choose a node and its GPUs. A scenario can use them instead of the
//!   default scores.
//! - [`study`]: runs the scheduler alone on a [`trace`].
//! - [`external`] and [`extensions`]: a user's own program, and a user's own plugins.
//!
//! Not modelled: extenders.
//!
//! Invariants:
//! - A pod is assumed on at most one node. It is not in the queue while it is assumed.
//! - The resources that the snapshot counts on a node are those of its bound and its assumed pods.
//!   `tests.rs` compares this with a newly built snapshot.

mod actor;
mod classes;
mod columns;
mod decide;
pub mod devices;
mod explain;
pub mod extensions;
pub mod external;
mod filters;
mod gpus;
mod nodes;
pub mod oracle;
mod place;
mod placement;
pub mod plugins;
mod pods;
pub mod policies;
mod preemption;
mod profile;
mod queue;
mod refusal;
mod ring;
mod snapshot;
pub mod study;
mod tables;
pub mod trace;
mod unschedulable;
mod volumes;

use std::sync::Arc;

pub use actor::{Scheduler, watched};
use clustersim_base::{Duration, KubernetesVersion, Name};
use clustersim_objects::ServedKinds;
use clustersim_protocol::client::LeaderTimings;
pub use decide::{Decision, Failure, Nominated, Sampling, decide};
pub use explain::{CycleExplanation, explain};
pub use filters::{Filters, Rejection};
pub use nodes::{NodeInfo, NodeTable, Slot};
pub use place::place_all;
pub use placement::{Part, PlacementPolicy, demand_of_spec};
pub use pods::{Amounts, PodInfo, normalized_image};
pub use preemption::{CandidateLimits, Nomination, Preemption, PreemptionCandidate};
pub use profile::{Arguments, DEFAULT_SCHEDULER, FILTERS, POLICY_SCORES, Profile, ProfileConfig, Profiles, SCORES};
pub use queue::{ClusterEvent, Delays, QueuedPod, SchedulingQueue};
pub use refusal::FailureMessage;
pub use snapshot::Snapshot;
pub use unschedulable::{Unfit, Unschedulable};
pub use volumes::PodVolumes;

/// Settings of the scheduler. The defaults are those of kube-scheduler.
#[derive(Clone, Debug, PartialEq)]
pub struct Config {
    /// The release of kube-scheduler.
    pub version: KubernetesVersion,
    /// The scheduler profiles: at least one, with different names.
    pub profiles: Vec<ProfileConfig>,
    /// Rate limit of API requests, in thousandths per second. Default 50 per second.
    pub client_qps_milli: u64,
    /// API requests that may be sent in a burst. Default 100.
    pub client_burst: u64,
    pub leader: LeaderTimings,
    /// Share of the nodes that are scored, in percent. 0: adaptive, depending on the number of
    /// nodes. Default 0.
    pub percentage_of_nodes_to_score: u32,
    /// Back-off after a failed attempt: starts at 1 s and doubles up to 10 s.
    pub pod_initial_backoff: Duration,
    pub pod_max_backoff: Duration,
    /// Scores that replace the default ones. Default none.
    pub policy: Option<Arc<PlacementPolicy>>,
    /// If set, a program takes the decisions. The host must then call [`Scheduler::consult`].
    pub external: Option<external::RunStart>,
    /// If set, the scheduler alone orders whole jobs as a batch scheduler does.
    pub discipline: Option<study::timed::Discipline>,
    pub extensions: extensions::Extensions,
    /// Whether the scheduler allocates the devices of ResourceSlices.
    pub has_devices: bool,
    /// The kind PodGroup, if its feature gate is on.
    pub pod_groups: Option<clustersim_objects::Kind>,
    /// Record every rejection reason and score for these pods. Used to explain a run; it does not
    /// change the run.
    pub explained: Option<Explained>,
    /// The kinds that the API server serves. The scheduler watches those of them that it needs.
    /// kube-scheduler has no such setting.
    pub kinds: ServedKinds,
    /// The number of nodes that must join a new cluster before its pods are placed. Default 0.
    /// kube-scheduler has no such setting.
    #[doc(hidden)]
    pub awaited_nodes: usize,
}

/// Selects pods by namespace and a prefix of their names.
#[derive(Clone, Debug, PartialEq)]
pub struct Explained {
    pub namespace: Name,
    pub prefix: Name,
}

impl Default for Config {
    fn default() -> Config {
        Config {
            version: KubernetesVersion::default(),
            profiles: vec![ProfileConfig::default()],
            client_qps_milli: 50_000,
            client_burst: 100,
            leader: LeaderTimings::default(),
            percentage_of_nodes_to_score: 0,
            pod_initial_backoff: Duration::from_secs(1),
            pod_max_backoff: Duration::from_secs(10),
            policy: None,
            external: None,
            discipline: None,
            extensions: Default::default(),
            has_devices: false,
            pod_groups: None,
            explained: None,
            kinds: ServedKinds::default(),
            awaited_nodes: 0,
        }
    }
}

#[cfg(test)]
mod tests;
