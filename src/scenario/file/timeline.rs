//! The part of a scenario file about what happens in the cluster: workload, steps and expectations.
//! Faults are in `file::faults`, and traffic in `file::traffic`.

use std::borrow::Cow;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::Deserialize;

use super::drain::Drain;
use super::etcd::{
    ClientOperations, EtcdCompact, EtcdLeader, EtcdMemberAdd, EtcdMemberReplace, EtcdMembers, EtcdSnapshotRestore,
    LongestWriteGap,
};
use super::maintenance::{AddNodes, ReplaceNodes, Restart, TaintNode};
use super::traffic::Slo;
use crate::units::{Amount, Percent, Probability, Span};

/// A Kubernetes manifest as JSON.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(transparent)]
pub struct Manifest(pub serde_json::Value);

impl JsonSchema for Manifest {
    fn schema_name() -> Cow<'static, str> {
        "Manifest".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({ "type": "object", "description": "A Kubernetes manifest: an object, or a List of them." })
    }
}

/// Fields of an object, as JSON.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(transparent)]
pub struct Fields(pub serde_json::Value);

impl JsonSchema for Fields {
    fn schema_name() -> Cow<'static, str> {
        "Fields".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({ "type": "object", "description": "Fields of an object, as in its manifest." })
    }
}

/// Kubernetes manifests: exactly one of `manifest` and `file`.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Workload {
    /// One manifest, written here.
    pub manifest: Option<Manifest>,
    /// A file of manifests, relative to the scenario's file: YAML with any number of documents, or
    /// JSON.
    pub file: Option<String>,
    /// With `manifest`: the number of objects to create from it. "{copy}" in its strings is
    /// replaced by 1, 2, ... Default: one object, with its strings unchanged.
    pub copies: Option<u64>,
    /// Whether a real cluster has accepted these manifests. They are then simulated even if the
    /// validation of the cluster's release refuses them. Default: false.
    pub already_accepted: bool,
    /// Whether custom resources among these manifests are only stored. Otherwise the known kinds
    /// get the built-in objects that their operators would create. Default: false.
    pub stored_only: bool,
}

/// Machines, by name, role or place. With several fields, every machine that one of them names.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Places {
    /// Worker nodes, by name.
    pub nodes: Vec<String>,
    /// All worker nodes of these groups.
    pub groups: Vec<String>,
    /// All machines of these racks (`<zone>-rack-1`).
    pub racks: Vec<String>,
    /// All machines of these zones, control plane included.
    pub zones: Vec<String>,
    /// All machines of these regions.
    pub regions: Vec<String>,
    /// Machines by name, for example `control-plane-1` or `client`.
    pub machines: Vec<String>,
    /// The machines of these components: `etcd-1`, `apiserver-2`, `controller-manager-1`,
    /// `scheduler-1`. In a fault also the machine of the current leader: `etcd-leader`,
    /// `controller-manager-leader`, `scheduler-leader`.
    pub components: Vec<String>,
    /// In a fault: the nodes that have pods of these workloads when the fault begins. A workload is
    /// an object that creates pods, such as a Deployment, or a bare Pod: `web`, or `shop/web` if it
    /// is not in the namespace "default".
    pub nodes_of: Vec<String>,
    /// Only this many of the worker nodes that the other fields name, chosen by the seed. Without
    /// other fields: of all worker nodes.
    pub random_nodes: Option<u64>,
    /// Only this share of the worker nodes that the other fields name, rounded up and chosen by the
    /// seed. Without other fields: of all worker nodes.
    pub random_share: Option<Probability>,
}

/// An action of an operator. Give `at` and exactly one action.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Step {
    /// When the action begins, counted from the start of the run.
    pub at: Span,
    /// With a `docker` host: a command that a person types there, such as `docker restart web`, or
    /// `systemctl restart docker` for the engine itself.
    #[serde(default)]
    pub run: Option<String>,
    /// With `docker.hosts`: the host on which `run` is typed.
    #[serde(default)]
    pub host: Option<String>,
    /// With a `docker` host: files and folders whose content changes, so that later builds differ.
    #[serde(default)]
    pub edit: Option<Vec<String>>,
    /// Applies manifests, as `kubectl apply` does.
    #[serde(default)]
    pub apply: Option<Vec<Workload>>,
    /// Deletes an object.
    #[serde(default)]
    pub delete: Option<Delete>,
    /// Sets the number of replicas of a workload, such as a Deployment.
    #[serde(default)]
    pub scale: Option<Scale>,
    /// Sets the image of a workload's container. For a Deployment, this starts a rollout.
    #[serde(default)]
    pub set_image: Option<SetImage>,
    /// Changes the CPU or memory of running pods in place, as `kubectl patch --subresource resize`
    /// does. The template of their workload stays as it is. The step does not wait for the
    /// kubelets. It fails at the first pod whose QoS class would change, or that a ResourceQuota or
    /// a LimitRange refuses. `sim validate` does not support it.
    #[serde(default)]
    pub resize: Option<Resize>,
    /// Changes fields of an object, as `kubectl patch` does.
    #[serde(default)]
    pub patch: Option<Patch>,
    /// Marks a node unschedulable.
    #[serde(default)]
    pub cordon: Option<String>,
    /// Marks a node schedulable again.
    #[serde(default)]
    pub uncordon: Option<String>,
    /// Cordons a node and evicts its pods as disruption budgets allow. Pods that cannot be evicted
    /// are tried again every 5 s. With only the node's name, it is a drain with `--force
    /// --ignore-daemonsets --delete-emptydir-data`, which refuses no pod. Like kubectl, it leaves
    /// the pods that come to the node later.
    #[serde(default)]
    pub drain: Option<Drain>,
    /// With the name of a node as `drain`: how long to try before giving up, as with `kubectl drain
    /// --timeout`. Default: no limit.
    #[serde(default)]
    pub drain_timeout: Option<Span>,
    /// Upgrades a node pool: a new node joins, then an old one is cordoned, drained and removed. A
    /// new node has the zone, labels, taints and size of the old one, but it has to pull its
    /// images. With another `capacity`, it has no label for its instance type.
    #[serde(default)]
    pub replace_nodes: Option<ReplaceNodes>,
    /// Grows a node pool: new nodes like the existing ones join. The step ends when all of them are
    /// Ready. Each goes to the zone that has the fewest of the selected nodes, and is a copy of the
    /// most common node there. The copy has no control plane role, and none of the labels that only
    /// some nodes of the pool have. With another `capacity`, it has no label for its instance type.
    #[serde(default)]
    pub add_nodes: Option<AddNodes>,
    /// Starts a rollout with the same images, as `kubectl rollout restart` does.
    #[serde(default)]
    pub restart: Option<Restart>,
    /// Adds a taint to a node or removes it, as `kubectl taint --overwrite` does.
    #[serde(default)]
    pub taint: Option<TaintNode>,
    /// A manifest that kubectl refuses: the step fails. `sim run` writes it for plain manifests.
    #[serde(default)]
    pub refused: Option<Refused>,
    /// Makes a process a member of etcd.
    #[serde(default)]
    pub etcd_member_add: Option<EtcdMemberAdd>,
    /// Promotes a learner to a voting member, once it has caught up.
    #[serde(default)]
    pub etcd_member_promote: Option<String>,
    /// Removes a member from etcd.
    #[serde(default)]
    pub etcd_member_remove: Option<String>,
    /// Replaces a member with another one.
    #[serde(default)]
    pub etcd_member_replace: Option<EtcdMemberReplace>,
    /// Makes this member the leader of etcd.
    #[serde(default)]
    pub etcd_move_leader: Option<String>,
    /// Compacts etcd: deletes old revisions.
    #[serde(default)]
    pub etcd_compact: Option<EtcdCompact>,
    /// Defragments the members of etcd one after another, which returns the space that compactions
    /// freed: `true`.
    #[serde(default)]
    pub etcd_defrag: Option<bool>,
    /// Disarms all alarms of etcd, so that it accepts writes again after it was full: `true`.
    #[serde(default)]
    pub etcd_alarm_disarm: Option<bool>,
    /// Saves a snapshot of etcd from one member: `true`.
    #[serde(default)]
    pub etcd_snapshot_save: Option<bool>,
    /// Starts a new etcd cluster from the latest snapshot.
    #[serde(default)]
    pub etcd_snapshot_restore: Option<EtcdSnapshotRestore>,
    /// With a step on etcd: how long it is retried until it succeeds. Default 1m, and 10m for
    /// `etcdDefrag`.
    #[serde(default)]
    pub etcd_timeout: Option<Span>,
    /// Whether the run may succeed although this step fails or does not end. Default false.
    #[serde(default)]
    pub may_fail: bool,
}

/// An object to delete.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Delete {
    /// The kind, as in a manifest: Pod, Deployment, Service, ...
    pub kind: String,
    /// The name.
    pub name: String,
    /// The namespace. Default "default".
    #[serde(default)]
    pub namespace: Option<String>,
    /// Seconds between SIGTERM and SIGKILL. Default: the pod's own setting.
    #[serde(default)]
    pub grace_period_seconds: Option<u64>,
    /// What happens to the objects that this object owns, as with `kubectl delete --cascade`.
    /// Default "background".
    #[serde(default)]
    pub cascade: Cascade,
}

/// What happens to the dependents of a deleted object.
#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum Cascade {
    /// The object goes at once, and its dependents follow.
    #[default]
    Background,
    /// The object stays until its dependents are gone.
    Foreground,
    /// The dependents stay, without an owner.
    Orphan,
}

/// A new number of replicas.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Scale {
    /// The workload's name.
    pub workload: String,
    /// The namespace. Default "default".
    #[serde(default)]
    pub namespace: Option<String>,
    /// The number of pods.
    pub replicas: u64,
}

/// A new image.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct SetImage {
    /// The workload's name.
    pub workload: String,
    /// The namespace. Default "default".
    #[serde(default)]
    pub namespace: Option<String>,
    /// The container's name. Default: the first container.
    #[serde(default)]
    pub container: Option<String>,
    /// The image.
    pub image: String,
}

/// New resources for a container of running pods. Amounts that are not given stay as they are.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Resize {
    /// The name of a Pod of the scenario, or of a Deployment, StatefulSet or DaemonSet.
    pub workload: String,
    /// The namespace. Default "default".
    #[serde(default)]
    pub namespace: Option<String>,
    /// The name of one pod of the workload, such as "db-0". Default: all pods that it selects.
    #[serde(default)]
    pub pod: Option<String>,
    /// The container's name. Default: the first container.
    #[serde(default)]
    pub container: Option<String>,
    /// The new requests.
    #[serde(default)]
    pub requests: Option<ResizedAmounts>,
    /// The new limits.
    #[serde(default)]
    pub limits: Option<ResizedAmounts>,
}

/// The resources that can change in place.
#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ResizedAmounts {
    /// CPU cores.
    pub cpu: Option<Amount>,
    /// Memory in bytes.
    pub memory: Option<Amount>,
}

/// A change of an object's fields.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Patch {
    /// The kind, as in a manifest: Deployment, Node, CronJob, ...
    pub kind: String,
    /// The name.
    pub name: String,
    /// The namespace. Default "default".
    #[serde(default)]
    pub namespace: Option<String>,
    /// The fields to set, as in a manifest: {"spec": {"paused": true}}. `null` removes a field.
    /// Lists of named elements, such as containers, are merged by name, and other lists are
    /// replaced (a strategic merge patch).
    pub fields: Fields,
}

/// Something that must hold in the run. Give exactly one time (`by`, `within`, `always`, `never`,
/// `eventually` or `atEnd`) and exactly one condition.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Expectation {
    /// The expectation's description in reports. Default: generated from the other fields.
    #[serde(default)]
    pub description: Option<String>,
    /// The condition holds at this instant, counted from the start. Earlier instants don't count:
    /// see `eventually` for that.
    #[serde(default)]
    pub by: Option<Span>,
    /// The condition holds at exactly this time after the beginning of a fault. Earlier instants
    /// don't count.
    #[serde(default)]
    pub within: Option<Within>,
    /// The condition holds at every instant of an interval.
    #[serde(default)]
    pub always: Option<Interval>,
    /// The condition holds at no instant of an interval.
    #[serde(default)]
    pub never: Option<Interval>,
    /// The condition holds at some instant: `true`.
    #[serde(default)]
    pub eventually: Option<bool>,
    /// The condition holds at the end of the run: `true`.
    #[serde(default)]
    pub at_end: Option<bool>,
    /// The number of pods of a workload in a state.
    #[serde(default)]
    pub pods: Option<Pods>,
    /// The number of restarts of a workload's containers since the start.
    #[serde(default)]
    pub restarts: Option<Restarts>,
    /// The number of Jobs in a state: a Job, or the runs of a CronJob.
    #[serde(default)]
    pub jobs: Option<Jobs>,
    /// How far the rollout of a workload has come, as `kubectl rollout status` shows it.
    #[serde(default)]
    pub rollout: Option<Rollout>,
    /// A workload has all the replicas that it wants, and no rollout is going on. A bare Pod is
    /// ready or has succeeded.
    #[serde(default)]
    pub available: Option<Available>,
    /// How evenly the pods of a workload are spread.
    #[serde(default)]
    pub spread: Option<Spread>,
    /// How many pods a workload was missing, and for how long, since the start.
    #[serde(default)]
    pub unavailable: Option<Unavailable>,
    /// Whether a node is ready.
    #[serde(default)]
    pub node_ready: Option<NodeReady>,
    /// The number of times that etcd changed its leader since the start, without the first
    /// election.
    #[serde(default)]
    pub etcd_leader_changes: Option<Bounds>,
    /// The share of requests that failed since the start.
    #[serde(default)]
    pub failed_requests: Option<FailedRequests>,
    /// The availability and response times of a Service, as its clients see them. With `atEnd`,
    /// `by` or `always`: over the whole run, until this time, or of the requests in this interval.
    #[serde(default)]
    pub slo: Option<Slo>,
    /// Whether etcd has a leader, checked once per second.
    #[serde(default)]
    pub etcd_leader: Option<EtcdLeader>,
    /// The members of etcd, checked once per second.
    #[serde(default)]
    pub etcd_members: Option<EtcdMembers>,
    /// How many operations of etcd clients succeeded and failed since the start.
    #[serde(default)]
    pub client_operations: Option<ClientOperations>,
    /// The longest time in which no write of an etcd client was acknowledged.
    #[serde(default)]
    pub longest_write_gap: Option<LongestWriteGap>,
    /// With a cloud: the nodes that have joined and have not been returned.
    #[serde(default)]
    pub nodes: Option<super::cloud::NodeCount>,
    /// With a cloud: the dollars that the nodes have cost since the start.
    #[serde(default)]
    pub cost: Option<super::cloud::Limits>,
    /// With a cloud: the dollars per hour that the present machines cost.
    #[serde(default)]
    pub hourly_cost: Option<super::cloud::Limits>,
    /// With a cloud: the hours of all machines since the start.
    #[serde(default)]
    pub node_hours: Option<super::cloud::Limits>,
    /// With a cloud: the pods that node autoscalers have evicted since the start.
    #[serde(default)]
    pub pods_moved: Option<super::cloud::Limits>,
    /// With a cloud: the seconds that pods have been unschedulable, summed over the pods.
    #[serde(default)]
    pub pending_pod_seconds: Option<super::cloud::Limits>,
    /// On a `docker` host: the state of a container.
    #[serde(default)]
    pub container: Option<super::docker::DockerClaim>,
    /// On a `docker` host: whether it has an image.
    #[serde(default)]
    pub image: Option<super::docker::DockerImageClaim>,
    /// In a trace without a cluster: the share of GPUs in use.
    #[serde(default)]
    pub gpu_allocation: Option<super::trace::GpuAllocation>,
    /// With `atEnd`: bounds for any metric of the run.
    #[serde(default)]
    pub metric: Option<super::metric::MetricBounds>,
}

/// A time limit after a fault.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Within {
    /// The index of the fault in `faults`, from 0. Default 0.
    #[serde(default)]
    pub fault: u64,
    /// The time since the beginning of the fault.
    pub limit: Span,
}

/// An interval of the run.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Interval {
    /// Its beginning. Default the start of the run.
    pub from: Option<Span>,
    /// Its end. Default the end of the run.
    pub until: Option<Span>,
}

/// A count of pods.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Pods {
    /// The workload, such as a Deployment, or the bare Pod.
    pub workload: String,
    /// The namespace. Default "default".
    #[serde(default)]
    pub namespace: Option<String>,
    /// The state of the pods that count. Default ready.
    #[serde(default)]
    pub state: PodState,
    /// With the state pending or running: only pods that wait for this reason. It is a part of the
    /// scheduler's message ("Insufficient cpu"), or of a container's reason ("ImagePull",
    /// "CrashLoopBackOff"). Default: all pods in the state.
    #[serde(default)]
    pub reason: Option<String>,
    /// The smallest number allowed. Default: no limit.
    #[serde(default)]
    pub at_least: Option<u64>,
    /// The largest number allowed. Default: no limit.
    #[serde(default)]
    pub at_most: Option<u64>,
}

/// An object that kubectl refuses, while it applies the others.
#[derive(Clone, Debug, PartialEq, Deserialize, serde::Serialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Refused {
    /// The kind and name of the object, such as `poddisruptionbudget/web`.
    pub object: String,
    /// Why it is refused.
    pub reason: String,
}

/// A count of restarts of containers, including those in pods that are gone.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Restarts {
    /// The workload, such as a Deployment, or the bare Pod.
    pub workload: String,
    /// The namespace. Default "default".
    #[serde(default)]
    pub namespace: Option<String>,
    /// The fewest restarts allowed. Default: no limit.
    #[serde(default)]
    pub at_least: Option<u64>,
    /// The most restarts allowed. Default: no limit.
    #[serde(default)]
    pub at_most: Option<u64>,
}

/// A state of a pod.
#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum PodState {
    /// Created, neither ended nor being deleted.
    Exists,
    /// Its Ready condition is True.
    #[default]
    Ready,
    /// Ready for at least minReadySeconds.
    Available,
    /// In phase Pending.
    Pending,
    /// In phase Running.
    Running,
    /// In phase Succeeded.
    Succeeded,
    /// In phase Failed.
    Failed,
}

/// A count of Jobs since the start of the run.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Jobs {
    /// The Job or CronJob.
    pub workload: String,
    /// The namespace. Default "default".
    #[serde(default)]
    pub namespace: Option<String>,
    /// The state of the Jobs that count. Default complete.
    #[serde(default)]
    pub state: JobState,
    /// The smallest number allowed. Default: 1 if `state` is complete and `atMost` is absent, else
    /// no limit.
    #[serde(default)]
    pub at_least: Option<u64>,
    /// The largest number allowed. Default: no limit.
    #[serde(default)]
    pub at_most: Option<u64>,
}

/// A state of a Job, or of a run of a CronJob.
#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum JobState {
    /// The Job succeeded.
    #[default]
    Complete,
    /// The Job failed permanently.
    Failed,
    /// The CronJob has created no Job within a minute after the scheduled time.
    Missed,
}

/// The rollout of a workload's current template.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Rollout {
    /// The Deployment, StatefulSet or DaemonSet.
    pub workload: String,
    /// The namespace. Default "default".
    #[serde(default)]
    pub namespace: Option<String>,
    /// The state of the rollout. Default complete.
    #[serde(default)]
    pub state: RolloutState,
}

/// A workload that must be available.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Available {
    /// The workload, such as "web" or "statefulset/shop/db", or the bare Pod.
    pub workload: String,
    /// Whether it may end without the pods that only a lost or drained node could run, if the
    /// others keep its PodDisruptionBudget and its majority. Needs "atEnd".
    #[serde(default)]
    pub may_spare_pods: bool,
}

/// A state of a rollout.
#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum RolloutState {
    /// All pods have the current template and are available.
    #[default]
    Complete,
    /// Pods have to be replaced, or are not available yet.
    Progressing,
    /// The Deployment made no progress for `progressDeadlineSeconds`.
    Failed,
}

/// A limit on how unevenly pods are spread.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Spread {
    /// The workload, such as a Deployment.
    pub workload: String,
    /// The namespace. Default "default".
    #[serde(default)]
    pub namespace: Option<String>,
    /// The node label whose values are the domains. Default topology.kubernetes.io/zone.
    #[serde(default)]
    pub topology_key: Option<String>,
    /// The largest allowed difference between the domain with the most pods and the one with the
    /// fewest.
    pub max_skew: u64,
}

/// A limit on the missing pods of a workload.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Unavailable {
    /// The workload, such as a Deployment.
    pub workload: String,
    /// The namespace. Default "default".
    #[serde(default)]
    pub namespace: Option<String>,
    /// The largest allowed sum of missing pods over time, in pod-seconds: two missing pods for 10 s
    /// are
    /// 20. Missing pods are the desired ones minus the available ones.
    pub at_most_pod_seconds: u64,
}

/// A node's Ready condition.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct NodeReady {
    /// The node's name.
    pub node: String,
    /// Whether its Ready condition is True. Default true.
    #[serde(default = "yes")]
    pub ready: bool,
}

fn yes() -> bool {
    true
}

/// Limits of a number.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Bounds {
    /// The smallest number allowed. Default: no limit.
    pub at_least: Option<u64>,
    /// The largest number allowed. Default: no limit.
    pub at_most: Option<u64>,
}

/// A limit on failed requests.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct FailedRequests {
    /// The index of the source in `traffic`, from 0. Default 0.
    #[serde(default)]
    pub traffic: u64,
    /// The largest allowed share of the requests that were sent. Default: no limit.
    #[serde(default)]
    pub at_most: Option<Percent>,
    /// The smallest share that must fail, to show that a fault does harm. Default: no limit.
    #[serde(default)]
    pub at_least: Option<Percent>,
}
