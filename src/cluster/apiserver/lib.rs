//! The API server (upstream k8s.io/apiserver). It stores objects in etcd, which it reaches
//! only through `client::EtcdClient`. It contains no controllers.
//!
//! A write goes through these steps (`transaction`): admission, read from the cache, change of the
//! object, etcd transaction that compares the revision, response. If the comparison fails, the
//! server reads the live object and tries again. The changes themselves are pure functions in
//! `write`, `admission`, `limit_ranger` and `eviction`. A new object that a quota counts
//! is first added to the quota's usage (`quota`).
//!
//! New pods also pass `new_pods` with `runtime_class` and `pod_security`, and any write may wait
//! for [`webhooks`] and meet [`policies`]. `premises` has what these need besides the stored
//! objects, and `refusal` their errors.
//!
//! Lists and watches are served from a watch cache, which one etcd watch per kind keeps up to date
//! (`watch_cache`, `event_ring`). `watches` handles watch requests, and `watchers` finds the
//! watches that an event concerns. A consistent list waits until the cache has reached etcd's
//! revision. Until every kind has been listed, the server is not ready and answers 503.
//!
//! [`rest`] translates the JSON documents of REST clients for these steps, and `allocation` gives
//! Services their addresses and ports.
//!
//! [`catalog`] lists the resources that REST clients can use. In a cluster with such clients,
//! `custom` adds and removes kinds at run time, as CustomResourceDefinitions come and go.
//!
//! [`rbac`] decides what such clients may do.
//!
//! A server with a [`Capacity`] pays for each request (`load`), and lets `flow_control` seat it.
//!
//! Invariants:
//! - Each watcher gets the events of a kind once and in the order of their revisions
//!   (`event_ring`).
//! - If a write is answered with an object, that object is in etcd.
//! - If the outcome of a write is unknown, the server answers with 504 or 500, never with an error
//!   that means that the write has failed.

mod admission;
mod allocation;
mod bootstrap;
pub mod catalog;
mod changed_resources;
mod claim_resize;
mod compaction;
mod creator;
mod custom;
mod event_ring;
mod eviction;
mod flow_control;
mod limit_ranger;
mod load;
mod new_pods;
mod past_lists;
mod pod_security;
pub mod policies;
mod premises;
mod quota;
pub mod rbac;
mod recent_conditions;
mod refusal;
mod requester;
pub mod rest;
mod runtime_class;
mod server;
mod sleep;
#[cfg(test)]
mod tests;
mod token_volume;
mod topology_labels;
mod transaction;
mod watch_cache;
mod watchers;
mod watches;
pub mod webhooks;
mod write;

use std::sync::Arc;

pub use admission::{missing_priority_class, why_forbidden};
pub use catalog::{Catalog, Resource};
use clustersim_base::planted::Planted;
use clustersim_base::{Duration, KubernetesVersion};
use clustersim_objects::ServedKinds;
pub use creator::Creator;
pub use flow_control::{FLOW_SCHEMA, PRIORITY_LEVEL};
pub use limit_ranger::is_beyond_limit_range;
pub use load::{Capacity, IDLE_MEMORY, Stock};
pub use pod_security::Standard;
pub use premises::{Amendment, Lookup, Premises, service_account_of};
pub use refusal::{CallFailure, Refusal};
pub use runtime_class::{runtime_class_kind, runtime_class_of};
pub use server::{ApiServer, uid};
pub use topology_labels::TopologyLabels;
pub use write::{key_of, version_after};

/// The settings of an API server. The defaults are those of kube-apiserver.
#[derive(Clone, Debug, PartialEq)]
pub struct Config {
    /// When a request times out. The server then answers 504, and the outcome of a write is
    /// unknown. Default: 60 s. A write ends after 34 s at the latest.
    pub request_timeout: Duration,
    /// Time between two compactions of etcd's history. Default: 5 min.
    pub compaction_interval: Duration,
    /// How long new pods tolerate the taint `not-ready`, in seconds. Default: 300.
    pub default_not_ready_toleration_seconds: i64,
    /// How long new pods tolerate the taint `unreachable`, in seconds. Default: 300.
    pub default_unreachable_toleration_seconds: i64,
    /// A watch without a timeout of its own ends after a random time between this value and twice
    /// this value. Default: 30 min.
    pub min_request_timeout: Duration,
    /// Time between two bookmarks of a watch. Default: 1 min.
    pub bookmark_period: Duration,
    /// The release whose types, defaults, validation and admission the server has.
    pub release: KubernetesVersion,
    /// The kinds that the server serves. kube-apiserver has no such setting.
    pub kinds: ServedKinds,
    /// What admission knows besides the stored objects.
    pub admission: Arc<Premises>,
    /// `None`: requests cost nothing.
    pub capacity: Option<Arc<Capacity>>,
    /// Set if the cluster has Kueue, whose webhooks change new jobs and pods.
    pub kueue: Option<Arc<clustersim_kueue::jobs::Installation>>,
    /// A bug, for tests of the checks.
    pub planted: Planted,
}

impl Default for Config {
    fn default() -> Config {
        Config {
            request_timeout: Duration::from_secs(60),
            compaction_interval: Duration::from_secs(300),
            default_not_ready_toleration_seconds: 300,
            default_unreachable_toleration_seconds: 300,
            min_request_timeout: Duration::from_secs(1800),
            bookmark_period: Duration::from_secs(60),
            release: KubernetesVersion::default(),
            kinds: ServedKinds::default(),
            admission: Arc::default(),
            capacity: None,
            kueue: None,
            planted: Planted::default(),
        }
    }
}
