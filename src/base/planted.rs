//! Well-known bugs of Raft and etcd implementations and of Kubernetes controllers that can be
//! planted in the model, one per run, to test that a check finds them.
//!
//! Without the feature `planted-bugs`, [`Planted::has`] is a constant `false` and the compiler
//! removes the faulty code.

/// A bug that can be planted in etcd, its Raft or its client, or in a controller. The correct code
/// asks [`Planted::has`] at the place where the bug would be.
#[derive(Clone, Copy, PartialEq, Eq, Debug, serde::Serialize, serde::Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Bug {
    /// A vote and its term are not persisted until an entry of that term is.
    VoteNotPersisted,
    /// A follower acknowledges an append before it is durable.
    AcknowledgedBeforeFsync,
    /// A leader commits an entry of an older term by counting the members that have it.
    OlderTermCommitted,
    /// A conflicting suffix is not removed from a follower's log.
    ConflictNotTruncated,
    /// A quorum is one member fewer than a majority.
    QuorumTooSmall,
    /// A member votes for a candidate whose log is behind its own.
    StaleCandidateElected,
    /// A follower adopts the leader's commit index without checking that its log matches.
    CommitBeyondMatch,
    /// A pre-vote request raises the term of the member that receives it.
    PreVoteRaisesTerm,
    /// A leader returns a read index without asking a quorum.
    ReadIndexWithoutQuorum,
    /// A leader that was deposed still answers the reads whose confirmation it had begun.
    DeposedLeaderReads,
    /// Learners count as voters.
    LearnerCounted,
    /// A change of several members takes effect at once, without a joint configuration.
    JointSkipped,
    /// A snapshot does not contain the membership.
    SnapshotWithoutMembership,
    /// After a crash, the database's applied index is behind its contents, and entries are applied
    /// a second time.
    AppliedTwice,
    /// After a restart, the store continues counting from the newest revision of a living key, and
    /// so reuses revisions.
    RevisionReused,
    /// A member answers reads from its applied state, without waiting for the read index.
    ReadBehindIndex,
    /// A transaction's comparisons are evaluated when it is proposed, not when it is applied.
    ComparedAtProposal,
    /// The client retries a write that may already have been applied.
    WriteRetried,
    /// A watch that starts before the compacted revision continues silently instead of failing.
    WatchSkipsCompaction,
    /// A watch that moves to another member starts one revision too late.
    WatchResumesLate,
    /// A watch that moves to another member receives its last revision a second time.
    WatchResumesEarly,
    /// Watchers get no event for a deletion.
    DeletionNotWatched,
    /// Followers expire leases by their own clock, too.
    FollowerExpiresLeases,
    /// A new leader does not extend a lease: it keeps the expiry that was set when the lease was
    /// granted.
    LeaseNotExtended,
    /// A keep-alive is answered but does not renew the lease.
    KeepAliveForgotten,
    /// Members accept writes under a NOSPACE alarm.
    NoSpaceIgnored,
    /// A record with a wrong checksum is read as if it were intact.
    ChecksumIgnored,
    /// A compaction also removes the newest version of a key if that version was written at the
    /// compacted revision.
    CompactionTooFar,
    /// The ReplicaSet controller creates pods again that its cache does not show yet.
    ExpectationsIgnored,
    /// An answered creation lowers a ReplicaSet's expectations, and its appearance in the cache
    /// does so again.
    CreationObservedTwice,
    /// The Deployment controller gives the new ReplicaSet its full size at once.
    SurgeIgnored,
    /// maxSurge is rounded down.
    SurgeRoundedDown,
    /// The DaemonSet controller replaces a pod that is still stopping.
    StoppingDaemonIgnored,
    /// The StatefulSet controller removes pods whose grace period is over, although their node may
    /// be unreachable.
    OverduePodForced,
    /// The Job controller counts a finished pod before it remembers which pods are being counted.
    /// After an interruption, it counts the pod again.
    FinishedPodCountedTwice,
    /// The garbage collector deletes an object when one of its owners is gone, although another one
    /// exists.
    LivingOwnerIgnored,
    /// An EndpointSlice keeps the endpoints of deleted pods.
    DeletedEndpointKept,
    /// The API server evicts pods without regard to their disruption budget.
    BudgetIgnored,
    /// The controllers of a manager that has lost the lead go on.
    LostLeadIgnored,
    /// The controllers are not notified of deleted pods.
    PodDeletionUnseen,
    /// The controller manager does not learn that the heartbeats of a node have woken.
    WakeUpUnseen,
    /// The heartbeats of a node begin a new period when they wake.
    PhaseRestarts,
    /// The Cluster Autoscaler grows a group beyond its maximum size.
    GroupMaximumIgnored,
    /// Karpenter orders nodes beyond the limits of their NodePool.
    PoolLimitIgnored,
    /// Karpenter disrupts more nodes than the budgets of their NodePool allow.
    NodeBudgetIgnored,
    /// A node autoscaler never returns a machine that does not join.
    LostMachineKept,
    /// A node autoscaler deletes pods instead of evicting them.
    DrainSkipsEviction,
    /// An item that changes while a controller syncs it is not synced again.
    ChangeDuringSyncLost,
    /// A kubelet starts no further pull after one whose pod is gone.
    PullQueueStops,
    /// The status of a Deployment has more ready pods than pods, which the API forbids.
    MoreReadyThanReplicas,
}

/// The bug that is planted in a run, if any.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Planted {
    #[cfg(feature = "planted-bugs")]
    pub bug: Option<Bug>,
}

impl Planted {
    #[cfg(feature = "planted-bugs")]
    pub fn has(self, bug: Bug) -> bool {
        self.bug == Some(bug)
    }

    #[cfg(not(feature = "planted-bugs"))]
    #[inline]
    pub const fn has(self, _: Bug) -> bool {
        false
    }
}
