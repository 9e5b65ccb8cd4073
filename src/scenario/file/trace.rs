//! The types of a scenario file for traces, and for the policy that places their pods.

use clustersim_base::SortedMap;
use schemars::JsonSchema;
use serde::Deserialize;

use crate::units::{Amount, Percent, Rate, Span};

/// A list of pods, and optionally of nodes, from CSV files, which may be compressed with gzip. With
/// a `cluster`, the pods arrive at their times as workload. Without one, the scheduler alone places
/// them one after another. Paths are relative to the scenario, or to the working directory if
/// `--set` gives them. Two files of Alibaba's openb trace are included:
/// `openb/openb_pod_list_default.csv.gz` and `openb/openb_node_list_gpu_node.csv.gz`.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Trace {
    /// The format of the files. Default openb.
    #[serde(default)]
    pub format: TraceFormat,
    /// The file with the pods.
    pub pods: String,
    /// The file with the nodes. Required without a `cluster`; with one, the nodes are added to it.
    #[serde(default)]
    pub nodes: Option<String>,
    /// With a cluster, and without a file of nodes: the number of equal nodes to add, as with
    /// `--nodes`. Default with `nodeSize`: enough for a mean load of 80%.
    #[serde(default)]
    pub node_count: Option<u64>,
    /// The size of the nodes that `nodeCount` adds, as with `--node-size`.
    #[serde(default)]
    pub node_size: Option<TraceNodeSize>,
    /// With a cluster: whether a pod begins again after a preemption or the loss of its node. In a
    /// whole cluster, each pod then belongs to a Job. Default false: the pod is lost.
    #[serde(default)]
    pub resubmit: bool,
    /// With the scheduler alone: how each job saves its work. An interrupted job then begins again
    /// from its last checkpoint. Default: it loses all its work.
    #[serde(default)]
    pub checkpoints: Option<Checkpoints>,
    /// With a cluster: the annotations of each pod, such as
    /// "kueue.x-k8s.io/podset-required-topology".
    #[serde(default)]
    pub annotations: SortedMap<String, String>,
    /// Without a cluster: a file with the order in which pods and nodes arrive, with the columns
    /// seed, kind (pod or node) and name. Default: a random order, drawn as in the study of the
    /// openb trace.
    #[serde(default)]
    pub order: Option<String>,
    /// With a random order: pods are left out or repeated until they request this share of all
    /// GPUs. 0.1% to 1000%. Default 130%.
    #[serde(default)]
    pub load: Option<Percent>,
    /// With a cluster: where to start in the trace, in the trace's own time. Default 0s.
    #[serde(default)]
    pub from: Option<Span>,
    /// With a cluster: how many times faster than in the trace time passes. Arrival times and
    /// durations are divided by it. Default 1.
    #[serde(default)]
    pub speed: Option<u64>,
    /// With a cluster: use only this share of the trace's nodes, chosen at random, at least one.
    /// Default 100%.
    #[serde(default)]
    pub node_share: Option<Percent>,
    /// With a cluster: pods arrive at this average rate and in random order, instead of at the
    /// trace's times. They are left out or repeated until they request the `load`.
    #[serde(default)]
    pub rate: Option<Rate>,
    /// With a cluster: the image of the pods' container. Default "trace:1", which every node has.
    #[serde(default)]
    pub image: Option<String>,
    /// With a cluster: simulate only its scheduler. Fixed delays replace the rest of the control
    /// plane and the kubelets, which makes the run many times faster.
    #[serde(default)]
    pub scheduler_alone: Option<SchedulerAlone>,
    /// For the format csv: the names of the columns in the file with the pods.
    #[serde(default)]
    pub pod_columns: Option<PodColumns>,
    /// For the format csv: the names of the columns in the file with the nodes.
    #[serde(default)]
    pub node_columns: Option<NodeColumns>,
    /// The contents of files, by name. They are used instead of files on disk. `sim run` writes
    /// them into the scenario that it saves.
    #[serde(default)]
    pub files: SortedMap<String, String>,
}

/// The checkpoints of the jobs of a trace.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Checkpoints {
    /// The work between two checkpoints, at least 1s. Default: there are none.
    pub every: Option<Span>,
    /// How long the work pauses for each checkpoint. Default 0s.
    pub takes: Option<Span>,
    /// How long a job that begins again holds its nodes before its work goes on. Default 0s.
    pub restart: Option<Span>,
}

/// The size of a trace's nodes.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct TraceNodeSize {
    /// The CPU cores of each node. Default: enough for the largest pod, and at least 4.
    pub cpu: Option<Amount>,
    /// The memory of each node, such as "64Gi". Default: enough that the CPU runs out first.
    pub memory: Option<Amount>,
    /// The number of GPUs, at most 16. Default: enough for the largest pod, or 8 if that has more
    /// than 16.
    pub gpus: Option<u64>,
}

/// The delays of each pod if the scheduler runs alone.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct SchedulerAlone {
    /// From the scheduler's decision until the pod is bound. Default 10ms.
    pub bind: Option<Span>,
    /// From the binding of the pod until it runs. Default 1s.
    pub start: Option<Span>,
    /// From the end of the pod's duration until its resources are free. Default 1s.
    pub stop: Option<Span>,
}

/// The format of a trace's files.
#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum TraceFormat {
    /// Alibaba's trace of GPU clusters (openb), with its own columns and units.
    #[default]
    Openb,
    /// Any other CSV file. CPU and memory are quantities ("500m", "8Gi"), times are durations
    /// ("5m30s", "00:05:30"), dates or numbers of seconds. The name of a column may end with the
    /// unit of its numbers: "memory_gb".
    Csv,
    /// The Standard Workload Format of the Parallel Workloads Archive. A file of nodes is CSV.
    Swf,
}

/// The names of the columns with the pods' properties. A column that is named here must exist. The
/// name may be followed by a unit: "size (MiB)". An empty name leaves the column out. Without a
/// name, usual synonyms of the default are found, too.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct PodColumns {
    /// The pod's name; "line-2" and so on without this column. Default "name".
    pub name: Option<String>,
    /// The requested CPU. Required, unless the file has GPUs. Default "cpu".
    pub cpu: Option<String>,
    /// The requested memory; 0 without this column. Default "memory".
    pub memory: Option<String>,
    /// The number of requested GPUs; 0 without this column. Default "gpus".
    pub gpus: Option<String>,
    /// The requested share of each GPU, in thousandths; 1000 without this column. Default
    /// "gpu_milli".
    pub gpu_milli: Option<String>,
    /// The accepted GPU models, separated by "|"; all if the field is empty. Default "gpu_models".
    pub gpu_models: Option<String>,
    /// When the pod is created, counted from the trace's start. Default "arrival".
    pub arrival: Option<String>,
    /// How long the pod runs; to the end of the run if the field is empty. Default "duration".
    pub duration: Option<String>,
    /// Without a duration: when the pod began to run. Default "start".
    pub start: Option<String>,
    /// Without a duration: when the pod ended. Default "end".
    pub end: Option<String>,
    /// A whole number. A pod with a higher one is tried first, but does not preempt. Default
    /// "priority".
    pub priority: Option<String>,
    /// The pod's queue, by which the waits are grouped. With Kueue, it names a LocalQueue. Default
    /// "queue".
    pub queue: Option<String>,
    /// A name that the pods of a gang share. Default "gang".
    pub gang: Option<String>,
    /// The expected duration, for the policies that plan ahead. Default "estimate".
    pub estimate: Option<String>,
    /// The number of nodes of a job. The row becomes a gang whose pods share its requests. Default
    /// "nodes".
    pub nodes: Option<String>,
    /// The number of pods of a job. The row becomes a gang in which each pod has its requests.
    /// Default "workers".
    pub workers: Option<String>,
    /// The wait in the real cluster, which is shown beside the simulated one. Default "wait", or
    /// else the time from the arrival until the start.
    pub wait: Option<String>,
}

/// The names of the columns with the nodes' properties. A column that is named here must exist.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct NodeColumns {
    /// The node's name. Required in the file. Default "name".
    pub name: Option<String>,
    /// The node's CPU. Required in the file. Default "cpu".
    pub cpu: Option<String>,
    /// The node's memory. Required in the file. Default "memory".
    pub memory: Option<String>,
    /// The number of GPUs; 0 without this column. Default "gpus".
    pub gpus: Option<String>,
    /// The model of the GPUs. Default "gpu_model".
    pub gpu_model: Option<String>,
}

/// The policy that chooses a node for each pod.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum Policy {
    /// Any node that has room, and any of its GPUs.
    Random,
    /// The node whose free CPU and GPUs are least similar to the pod's requests (the smallest dot
    /// product).
    DotProduct,
    /// A node with pods that request GPUs in the same way.
    GpuClustering,
    /// GPUs in use first, then free GPUs of nodes in use, then unused nodes.
    GpuPacking,
    /// The node that has the least CPU and GPU left afterwards.
    BestFit,
    /// Fragmentation gradient descent: the node on which the remaining free GPUs are most useful
    /// for expected pods.
    Fgd,
    /// The node with the largest share of its resources in use.
    BinPacking,
    /// The node that has the most CPU and GPU left afterwards.
    WorstFit,
    /// With a cluster: the score plugins of the Kubernetes scheduler, as without a policy.
    Default,
    /// With the scheduler alone: jobs start in the order of their arrival, and none overtakes.
    Fifo,
    /// With the scheduler alone: the job with the shortest estimate starts first.
    ShortestFirst,
    /// With the scheduler alone: EASY backfilling. A job overtakes only if the estimates say that
    /// it does not delay the first one.
    Easy,
    /// With a cluster: the program after `--` on the command line takes all decisions.
    External,
    /// Several policies together, each with a weight from 1 to 100. With a cluster, score plugins
    /// of the Kubernetes scheduler can be named, too: { "fgd": 2,
    /// "NodeResourcesBalancedAllocation": 1 }.
    Weights(SortedMap<String, u64>),
}

/// Limits for the share of all GPUs that is in use. Give one or both. Only without a cluster.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct GpuAllocation {
    /// Check when the arrived pods have requested this share of all GPUs, in whole percent.
    /// Default: at the end.
    #[serde(default)]
    pub arrived: Option<Percent>,
    /// The smallest share of all GPUs that must be in use.
    #[serde(default)]
    pub at_least: Option<Percent>,
    /// The largest share of all GPUs that may be in use.
    #[serde(default)]
    pub at_most: Option<Percent>,
}
