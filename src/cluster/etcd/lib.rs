//! The etcd server, modelled on etcd 3.6 (`server/etcdserver`). A member runs Raft
//! consensus ([`raft`]), which knows only members and opaque entries, and a multi-version key-value
//! store ([`store`]), which knows keys, sizes and revisions. It also provides watches, leases and
//! alarms.
//!
//! Not modelled: authentication (users, roles and tokens), so every client has full access; and the
//! v2 API.

mod member;
pub mod raft;
pub mod store;
mod watch;

use clustersim_base::Duration;
use clustersim_base::planted::Planted;
pub use member::{Database, EtcdMember, MemberStatus};

/// The settings of a member. The defaults are those of etcd 3.6.
#[derive(Clone, Debug, PartialEq)]
pub struct Config {
    /// Whether compactions take time on the cores that the member shares with an API server.
    pub has_costs: bool,
    pub counted: CountedSpace,
    /// The period of ticks and heartbeats (`--heartbeat-interval`). Default: 100 ms.
    pub heartbeat_interval: Duration,
    /// The time without a leader after which a follower starts an election (`--election-timeout`).
    /// Each member multiplies it by a random factor from 1 to 2, in whole ticks. Default: 1000 ms.
    pub election_timeout: Duration,
    /// Maximum number of unacknowledged messages to one follower. Default: 512.
    pub max_inflight: usize,
    /// Maximum size of one Raft message. Default: 1 MiB.
    pub max_message_bytes: usize,
    /// Maximum size of a client's request (`--max-request-bytes`). Default: 1.5 MiB.
    pub max_request_bytes: usize,
    /// Number of applied entries after which the log is truncated (`--snapshot-count`). Default:
    /// 10,000.
    pub snapshot_count: u64,
    /// Number of truncated entries that stay in memory for slow followers
    /// (`--snapshot-catchup-entries`). Default: 5,000.
    pub snapshot_catchup_entries: u64,
    /// The log is also truncated after so many bytes, and then keeps only these. etcd has no such
    /// setting; it bounds the memory of a served cluster. Default: none.
    pub snapshot_bytes: Option<usize>,
    /// Confirm reads by the leader's lease instead of a round of heartbeats. This is unsafe if
    /// clocks drift, so etcd doesn't offer it, although its Raft library does
    /// (`ReadOnlyLeaseBased`). Default: off.
    pub lease_reads: bool,
    /// Maximum size of the database (`--quota-backend-bytes`). A write that would exceed it raises
    /// the NOSPACE alarm. Default: 2 GiB.
    pub quota_backend_bytes: u64,
    /// Whether leaders regularly store how much time long leases have left, so that a new leader
    /// doesn't have to restart them with their full TTL. Default: off, like etcd's feature gate
    /// `LeaseCheckpoint` (`server/features/etcd_features.go`).
    pub lease_checkpoint: bool,
    /// The interval of these checkpoints (etcd `server/lease/lessor.go`,
    /// `defaultLeaseCheckpointInterval`). Default: 5 min.
    pub lease_checkpoint_interval: Duration,
    pub planted: Planted,
}

impl Default for Config {
    fn default() -> Config {
        Config {
            has_costs: false,
            counted: CountedSpace::default(),
            heartbeat_interval: Duration::from_millis(100),
            election_timeout: Duration::from_millis(1000),
            max_inflight: 512,
            max_message_bytes: 1 << 20,
            max_request_bytes: 1_572_864,
            snapshot_count: 10_000,
            snapshot_catchup_entries: 5_000,
            snapshot_bytes: None,
            lease_reads: false,
            quota_backend_bytes: 2 << 30,
            lease_checkpoint: false,
            lease_checkpoint_interval: Duration::from_secs(300),
            planted: Planted::default(),
        }
    }
}

/// The space of the objects that are only counted.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct CountedSpace {
    pub bytes: u64,
    /// Their old versions grow evenly from `since` on, and stay at this size after `history`.
    pub history_bytes: u64,
    pub since: clustersim_base::Time,
    pub history: Duration,
}

impl CountedSpace {
    fn history_at(&self, now: clustersim_base::Time) -> u64 {
        let share = now.since(self.since).as_secs_f64() / self.history.as_secs_f64();
        (self.history_bytes as f64 * share.min(1.0)) as u64
    }
}
