//! What a fault does to its targets. The analysis of a run asks for this, and names no fault.

/// A column of [`every_fault`](super::every_fault).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Impact {
    /// The processes on its machines can't work, or can't be reached.
    StopsProcesses,
    SlowsProcesses,
    /// The processes stop without ending, and keep their Leases.
    Suspends,
    /// No write to the disk succeeds.
    StopsDisk,
    /// It delays only the members of etcd.
    SlowsEtcd,
    /// A write to the API that is on its way arrives after the fault.
    HoldsWrites,
    /// The control plane learns of it only when heartbeats are missing.
    Silences,

    /// The machine executes nothing.
    StopsMachine,
    /// The pods on its nodes stop serving at once.
    StopsPods,
    /// Pods on its nodes can't start or end.
    HoldsPods,
    /// Volumes can't be unmounted, so a drain does not end.
    HoldsUnmounts,
    /// The cloud delivers no node.
    WithholdsMachines,
    /// The node stays Ready, although it can't serve its pods.
    HiddenOnNode,
    /// Containers use another amount of CPU or memory.
    ChangesUsage,

    /// Requests to its targets get no response.
    DropsRequests,
    DelaysRequests,
    /// Packets to and from its machines are late.
    DelaysPackets,
    DelaysProbes,
    /// Nothing stops or gets lost.
    OnlyDelays,

    /// It may show only when the next pod starts.
    Dormant,
    /// It shows at the next start of a process, however much later that is.
    Latent,
}
