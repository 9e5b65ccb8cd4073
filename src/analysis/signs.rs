//! The kinds of trouble that a run can show. The catalogue of remedies says which ones each remedy
//! is for.

use serde::Deserialize;

/// Something that happened to a harmed workload, or on the way to its harm.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Sign {
    // Harms. The first two say little about their cause.
    Lack,
    Requests,
    Step,
    Rollout,
    Job,
    Cron,
    Leader,
    Etcd,

    /// A node was lost.
    Lost,
    /// A step or an autoscaler has evicted pods.
    Drain,
    /// A node autoscaler removes a node because of its age.
    Expiry,
    /// A pod keeps a node autoscaler from finishing a drain.
    HeldNode,
    Budget,
    /// A pod template has changed.
    Update,
    /// A pod was deleted.
    Stop,
    Pending,
    Preempted,
    Evicted,
    Oom,
    Restarts,
    /// A readiness probe has failed.
    Probe,
    /// A liveness or startup probe has failed.
    Killed,
    Cpu,
    Hindered,
    Pull,
    SlowStart,
    Volume,
    Overload,
    /// Admission has refused a pod.
    Refused,
    /// The cluster has admission webhooks.
    Webhook,
    Autoscaled,
    /// An autoscaler has no value for its metric.
    BlindAutoscaler,
    /// A container keeps the pod of a Job running.
    Outlived,
    /// A process of the control plane has stopped.
    Control,
    /// A call or a need of a container has failed.
    Call,
    Dns,
    /// A NetworkPolicy has dropped a connection.
    Denied,
    /// A load balancer or kube-proxy has sent to a target that was gone.
    Balancer,
    /// A node or a pod had no room for another connection.
    Connections,
    /// A node had too little memory or CPU for its system.
    Starved,
    /// The cloud has not delivered a machine.
    NoMachine,
    /// A node that is Ready can't serve its pods.
    BadNode,
    /// The API was overloaded.
    Api,
    /// An API server ran out of memory.
    ApiMemory,
    /// The container of a leader has lost its Lease.
    LostLease,
    /// No IP address was left for a pod.
    Addresses,
}
