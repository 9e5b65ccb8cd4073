//! The field `autoscaling.clusterAutoscaler` of a scenario file.

use clustersim_base::{SortedMap, go_duration};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

use super::Taint;
use crate::timings::{COUNT, DELAY};
use crate::units::{Amount, Range, Span, format_duration};

/// The Cluster Autoscaler. The fields from `scanInterval` on are its flags in camelCase.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct ClusterAutoscaler {
    /// The node groups by name.
    pub groups: SortedMap<String, ScaledGroup>,
    /// For the expander `priority`: regular expressions for the names of groups, by priority. The
    /// highest number wins.
    pub priorities: SortedMap<String, Vec<String>>,
    /// The Deployment that runs the autoscaler, as NAMESPACE/NAME. Nothing is scaled while it has
    /// no ready pod. Default: the autoscaler runs outside the cluster.
    pub deployment: Option<String>,
    /// The autoscaler's release, such as "v1.32" or "v1.32.1". Some defaults depend on it. Default:
    /// the newest patch of `cluster.kubernetesVersion`.
    pub version: Option<String>,
    /// Whether a termination handler drains a group's node when it gets a spot notice. Default
    /// false.
    pub termination_handler: Option<bool>,
    /// The pause between two passes of the autoscaler's main loop. Default 10s.
    #[schemars(transform = Range::new("1s", "1d"))]
    pub scan_interval: Option<Span>,
    /// Whether the main loop also runs after each action and each new unschedulable pod, without
    /// waiting for `scanInterval`. Default: true since 1.35.
    pub frequent_loops_enabled: Option<bool>,
    /// How the group for a scale-up is chosen: random, least-waste, most-pods, least-nodes, price
    /// or priority, or several with commas. Default least-waste; random before 1.33 and on AKS.
    pub expander: Option<String>,
    /// Whether new nodes are divided among similar groups. Default false.
    pub balance_similar_node_groups: Option<bool>,
    /// Further labels in which similar groups may differ.
    pub balancing_ignore_label: Vec<String>,
    /// If given, groups are similar exactly if they have the same values of these labels.
    pub balancing_label: Vec<String>,
    /// The share by which the memory of similar groups may differ. Default 0.015.
    #[schemars(range(min = 0.0, max = 1.0))]
    pub memory_difference_ratio: Option<f64>,
    /// The share by which the allocatable resources of similar groups may differ. Default 0.05.
    #[schemars(range(min = 0.0, max = 1.0))]
    pub max_allocatable_difference_ratio: Option<f64>,
    /// The share by which the resources that DaemonSets leave free may differ between similar
    /// groups. Default 0.05.
    #[schemars(range(min = 0.0, max = 1.0))]
    pub max_free_difference_ratio: Option<f64>,
    /// Pods with a lower priority than this cause no scale-up, and don't prevent a scale-down.
    /// Default -10.
    pub expendable_pods_priority_cutoff: Option<i64>,
    /// A Pending pod causes no scale-up until it has this age. Default 0s.
    #[schemars(transform = { DELAY })]
    pub new_pod_scale_up_delay: Option<Span>,
    /// Whether a group below its minimum grows without Pending pods. Default false.
    pub enforce_node_group_min_size: Option<bool>,
    /// The most nodes of one scale-up. Default 1000; 0: no limit.
    pub max_nodes_per_scaleup: Option<u64>,
    /// The most nodes of the cluster. Default 0: no limit.
    pub max_nodes_total: Option<u64>,
    /// The least and the most cores of the cluster, as "MIN:MAX". Default "0:320000".
    pub cores_total: Option<String>,
    /// The least and the most memory of the cluster in GiB, as "MIN:MAX". Default "0:6400000".
    pub memory_total: Option<String>,
    /// A machine that has not registered after this time is returned. Default 15m.
    #[schemars(transform = { DELAY })]
    pub max_node_provision_time: Option<Span>,
    /// How long a group does not grow after its first failure. Default 5m.
    #[schemars(transform = { DELAY })]
    pub initial_node_group_backoff_duration: Option<Span>,
    /// The longest time for which a group does not grow after a failure. Each further failure
    /// doubles `initialNodeGroupBackoffDuration`, up to this limit. Default 30m.
    #[schemars(transform = { DELAY })]
    pub max_node_group_backoff_duration: Option<Span>,
    /// The back-off of a group is reset this long after its last failure. Default 3h.
    #[schemars(transform = { DELAY })]
    pub node_group_backoff_reset_timeout: Option<Span>,
    /// Scaling stops while more than this percentage of the nodes, and more than
    /// `okTotalUnreadyCount`, are not Ready. Default 45.
    #[schemars(range(min = 0.0, max = 100.0))]
    pub max_total_unready_percentage: Option<f64>,
    /// This many nodes that are not Ready never stop scaling. Default 3.
    pub ok_total_unready_count: Option<u64>,
    /// Whether nodes are removed. Default true.
    pub scale_down_enabled: Option<bool>,
    /// Whether nodes that are not Ready are removed. Default true.
    pub scale_down_unready_enabled: Option<bool>,
    /// A node stays if pods request a larger share of its CPU or memory. Default 0.5.
    #[schemars(range(min = 0.0, max = 1.0))]
    pub scale_down_utilization_threshold: Option<f64>,
    /// A node with GPUs stays if pods request a larger share of its GPUs. Its CPU and memory don't
    /// count. Default 0.5.
    #[schemars(range(min = 0.0, max = 1.0))]
    pub scale_down_gpu_utilization_threshold: Option<f64>,
    /// Whether the utilisation of a node, which decides its removal, leaves out the pods of
    /// DaemonSets. Default false.
    pub ignore_daemonsets_utilization: Option<bool>,
    /// Whether the utilisation of a node, which decides its removal, leaves out static pods.
    /// Default false.
    pub ignore_mirror_pods_utilization: Option<bool>,
    /// How long a node must be unneeded before it is removed. Default 10m.
    #[schemars(transform = { DELAY })]
    pub scale_down_unneeded_time: Option<Span>,
    /// How long a node that is not Ready must be unneeded before it is removed. Default 20m.
    #[schemars(transform = { DELAY })]
    pub scale_down_unready_time: Option<Span>,
    /// No node is removed for this time after a scale-up. Default 10m.
    #[schemars(transform = { DELAY })]
    pub scale_down_delay_after_add: Option<Span>,
    /// No node is removed for this time after a removal has begun. Default 0s.
    #[schemars(transform = { DELAY })]
    pub scale_down_delay_after_delete: Option<Span>,
    /// No node is removed for this time after a removal has failed. Default 3m.
    #[schemars(transform = { DELAY })]
    pub scale_down_delay_after_failure: Option<Span>,
    /// Whether `scaleDownDelayAfterAdd`, `scaleDownDelayAfterDelete` and
    /// `scaleDownDelayAfterFailure` apply to each group by itself. Default false.
    pub scale_down_delay_type_local: Option<bool>,
    /// The time until a node whose pods could not move is checked again. Default 5m.
    #[schemars(transform = { DELAY })]
    pub unremovable_node_recheck_timeout: Option<Span>,
    /// Whether a pod of kube-system without a PodDisruptionBudget keeps its node. Default true.
    pub skip_nodes_with_system_pods: Option<bool>,
    /// The age at which a pod of kube-system without a PodDisruptionBudget no longer keeps its
    /// node. Default 1h; no limit before 1.33.
    #[schemars(transform = { DELAY })]
    pub blocking_system_pod_distruption_timeout: Option<Span>,
    /// Whether a pod with a hostPath, or an emptyDir on disk, keeps its node. Default true; false
    /// on AKS.
    pub skip_nodes_with_local_storage: Option<bool>,
    /// Whether a pod whose controller is not part of Kubernetes keeps its node. Default true.
    pub skip_nodes_with_custom_controller_pods: Option<bool>,
    /// The most nodes that are removed at one time. Default 10.
    #[schemars(transform = { COUNT })]
    pub max_scale_down_parallelism: Option<u64>,
    /// The most nodes that are drained for their removal at one time. Default 1.
    pub max_drain_parallelism: Option<u64>,
    /// The most nodes that get or lose the PreferNoSchedule taint in one pass. Default 10.
    pub max_bulk_soft_taint_count: Option<u64>,
    /// Whether a node is cordoned before its drain. Default: true since 1.34.
    pub cordon_node_before_terminating: Option<bool>,
    /// The time from tainting a node for its removal until the first eviction. Default 5s.
    #[schemars(transform = { DELAY })]
    pub node_delete_delay_after_taint: Option<Span>,
    /// A removal fails if a pod can't be evicted in this time. Default 2m.
    #[schemars(transform = Range::new("1s", "36525d"))]
    pub max_pod_eviction_time: Option<Span>,
    /// The longest grace period of an evicted pod, in seconds. Default 600.
    pub max_graceful_termination_sec: Option<u64>,
    /// Whether the pods of DaemonSets are evicted from a node that has no other pods. Default
    /// false.
    pub daemonset_eviction_for_empty_nodes: Option<bool>,
    /// Whether the pods of DaemonSets are evicted from a node that has other pods, too. Default
    /// true.
    pub daemonset_eviction_for_occupied_nodes: Option<bool>,
}

/// A set of equal machines whose number the Cluster Autoscaler changes.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ScaledGroup {
    /// The autoscaler removes no node of a group of this size. Default 0.
    #[serde(default)]
    pub min: u64,
    /// The autoscaler adds no node to a group of this size.
    pub max: u64,
    /// The names of the nodes with which the group begins. Default: the nodes of the entry of
    /// `cluster.nodes`, or of the imported pool, that has the group's name.
    pub nodes: Option<Vec<String>>,
    /// The node whose size, labels and taints new nodes have. Default: a node of the group.
    pub like: Option<String>,
    /// The instance type of new nodes. Default: that of the copied node.
    pub instance_type: Option<String>,
    /// The zones of new nodes. Default: the zones of the group's nodes, or else all zones.
    #[serde(default)]
    pub zones: Vec<String>,
    /// Whether new nodes are spot machines. Default: like the copied node.
    pub spot: Option<bool>,
    /// Further labels of new nodes.
    #[serde(default)]
    pub labels: SortedMap<String, String>,
    /// The taints of new nodes. Default: those of the copied node.
    pub taints: Option<Vec<Taint>>,
    /// The disk size of new nodes, such as "100Gi", as the tag
    /// node-template/resources/ephemeral-storage gives it. On EKS, the autoscaler otherwise expects
    /// no disk of a group that has only an `instanceType`.
    pub ephemeral_storage: Option<Amount>,
    /// Whether the group only grows to its maximum and only shrinks to zero. Default false.
    #[serde(default)]
    pub atomic: bool,
    /// Replaces the autoscaler's value for this group.
    #[schemars(range(min = 0.0, max = 1.0))]
    pub scale_down_utilization_threshold: Option<f64>,
    /// Replaces the autoscaler's value for this group.
    #[schemars(range(min = 0.0, max = 1.0))]
    pub scale_down_gpu_utilization_threshold: Option<f64>,
    /// Replaces the autoscaler's value for this group.
    pub ignore_daemonsets_utilization: Option<bool>,
    /// Replaces the autoscaler's value for this group.
    #[schemars(transform = { DELAY })]
    pub scale_down_unneeded_time: Option<Span>,
    /// Replaces the autoscaler's value for this group.
    #[schemars(transform = { DELAY })]
    pub scale_down_unready_time: Option<Span>,
}

impl ClusterAutoscaler {
    /// The field and the value for `--FLAG=VALUE`. An empty value means true. A flag that may be
    /// repeated gives a list of one value. `None` if the flag is not modelled, or the value has the
    /// wrong type.
    pub fn field_of_flag(flag: &str, value: &str) -> Option<(String, Value)> {
        let mut words = match flag.trim_start_matches('-') {
            "groups" | "priorities" | "deployment" | "version" | "termination-handler" => return None,
            "max-empty-bulk-delete" => "max-scale-down-parallelism",
            flag => flag,
        }
        .split('-');
        let mut field = words.next()?.to_owned();
        for word in words {
            let (first, rest) = word.split_at_checked(1)?;
            field += &(first.to_uppercase() + rest);
        }
        let truth = match value.to_lowercase().as_str() {
            "" | "1" | "t" | "true" => Some(true),
            "0" | "f" | "false" => Some(false),
            _ => None,
        };
        let readings = [
            truth.map(Value::from),
            go_duration::parse(value, &[]).ok().map(|span| format_duration(span).into()),
            value.parse::<i64>().ok().map(Value::from),
            value.parse().ok().and_then(serde_json::Number::from_f64).map(Value::from),
            Some(json!(value)),
            Some(json!([value])),
        ];
        let fits = |value: &Value| serde_json::from_value::<ClusterAutoscaler>(json!({ &field: value })).is_ok();
        let value = readings.into_iter().flatten().find(fits)?;
        Some((field, value))
    }
}
