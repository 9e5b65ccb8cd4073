//! `cluster.timings`: settings of the components, named as in the components' own configuration.
//! Every field is optional and has a range, which the schema states and the validator checks.

use clustersim_base::Duration;
use clustersim_clients::proxy;
use clustersim_simulator::engine::plan;
use schemars::JsonSchema;
use serde::Deserialize;

use super::units::{Bytes, Percent, Range, Rate, Span};

/// Periods and timeouts. The shortest one keeps a loop from running forever at one instant; the
/// longest one is the longest run, 100 years.
pub const PERIOD: Range = Range::new("1ms", "36525d");
/// Delays. A delay may be zero.
pub const DELAY: Range = Range::new("0s", "36525d");
/// Back-offs of the kubelet. It checks them every 10 s, so a longer back-off would slow down the
/// simulation.
const BACKOFF: Range = Range::new("0s", "100d");
const COMPACTION: Range = PERIOD.or_zero("the API servers never compact");
/// Requests per second of a client.
const REQUESTS: Range = Range::new("0.001/s", "1000000/s");
const EVICTIONS: Range = Range::new("0/s", "1000000/s");
const SHARE: Range = Range::new("0%", "100%");
const PERCENT: Range = Range::new("0", "100");
pub const COUNT: Range = Range::new("1", "1000000");
const THRESHOLD: Range = Range::new("0", "1000000000");
const TERMINATED_PODS: Range = Range::new("1", "1000000000").or_zero("terminated pods stay");
/// The limit exists because each worker takes memory in its controller.
const WORKERS: Range = Range::new("1", "10000");
const ENTRIES: Range = Range::new("1", "1000000000");
/// Up to 1 TiB.
const BYTES: Range = Range::new("1", "1099511627776");
/// Memory of a node.
const MEMORY: Range = Range::new("1Ki", "1Pi").or_zero("off");
/// Up to 100 years.
const SECONDS: Range = Range::new("0", "3155760000");

/// The type of a field in a component's configuration.
trait Lower<T> {
    fn lower(&self) -> T;
}

impl Lower<Duration> for Span {
    fn lower(&self) -> Duration {
        self.0
    }
}

impl Lower<u64> for Rate {
    fn lower(&self) -> u64 {
        self.0
    }
}

impl Lower<u64> for Bytes {
    fn lower(&self) -> u64 {
        self.0
    }
}

impl Lower<u64> for Percent {
    fn lower(&self) -> u64 {
        self.0
    }
}

type Names = Vec<String>;

impl Lower<Vec<clustersim_base::Name>> for Names {
    fn lower(&self) -> Vec<clustersim_base::Name> {
        self.iter().map(|name| name.as_str().into()).collect()
    }
}

macro_rules! lower_to_itself {
    ($($type:ty)*) => { $(impl Lower<$type> for $type { fn lower(&self) -> $type { *self } })* };
}
lower_to_itself!(u64 i64 bool);

impl Lower<usize> for u64 {
    fn lower(&self) -> usize {
        usize::try_from(*self).unwrap_or(usize::MAX)
    }
}

impl Lower<u32> for u64 {
    fn lower(&self) -> u32 {
        u32::try_from(*self).unwrap_or(u32::MAX)
    }
}

/// Declares the optional settings of one component: the type and range of each as written, and its
/// field in the component's configuration.
macro_rules! overrides {
    ($(#[$doc:meta])* $name:ident for $config:ty {
        $($(#[$field_doc:meta])* $field:ident: $type:ident $(in $range:ident)? => $($target:ident).+,)*
    }) => {
        $(#[$doc])*
        #[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
        #[serde(rename_all = "camelCase", deny_unknown_fields, default)]
        pub struct $name { $($(#[$field_doc])* $(#[schemars(transform = { $range })])? pub $field: Option<$type>,)* }

        impl $name {
            pub fn apply(&self, config: &mut $config) {
                $(if let Some(value) = &self.$field { config.$($target).+ = value.lower(); })*
            }
        }
    };
}

/// Settings of the components. A setting that is not given has the component's own default.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Timings {
    /// The etcd members.
    pub etcd: EtcdTimings,
    /// The API servers.
    pub api_server: ApiServerTimings,
    /// The controller managers.
    pub controller_manager: ControllerManagerTimings,
    /// The schedulers.
    pub scheduler: SchedulerTimings,
    /// The kubelets.
    pub kubelet: KubeletTimings,
    /// kube-proxy on each node.
    pub kube_proxy: KubeProxyTimings,
    /// A bug to plant in etcd, its Raft or its client, or in a controller, to test that a check
    /// finds it.
    #[cfg(feature = "planted-bugs")]
    pub planted_bug: Option<clustersim_base::planted::Bug>,
}

impl Timings {
    pub fn lower(&self) -> plan::Timings {
        let mut timings = plan::Timings::default();
        self.etcd.apply(&mut timings.etcd);
        self.api_server.apply(&mut timings.apiserver);
        self.controller_manager.apply(&mut timings.controllers);
        self.scheduler.apply(&mut timings.scheduler);
        self.kubelet.apply(&mut timings.kubelet);
        self.kube_proxy.apply(&mut timings.proxy);
        // 0 switches these off upstream, too (kube-apiserver `--etcd-compaction-interval`,
        // kube-controller-manager `--terminated-pod-gc-threshold`).
        if timings.apiserver.compaction_interval == Duration::ZERO {
            timings.apiserver.compaction_interval = Duration::MAX;
        }
        if timings.controllers.terminated_pod_gc_threshold == 0 {
            timings.controllers.terminated_pod_gc_threshold = usize::MAX;
        }
        #[cfg(feature = "planted-bugs")]
        {
            timings.etcd.planted.bug = self.planted_bug;
            timings.controllers.planted.bug = self.planted_bug;
            timings.apiserver.planted.bug = self.planted_bug;
            timings.kubelet.planted.bug = self.planted_bug;
        }
        timings
    }
}

overrides! {
    /// Settings of the etcd members.
    EtcdTimings for clustersim_etcd::Config {
        /// How often the leader sends heartbeats. Default 100ms.
        heartbeat_interval: Span in PERIOD => heartbeat_interval,
        /// How long a follower waits for a heartbeat before it starts an election. Each wait is
        /// random, between 1 and 2 times this long. Default 1s.
        election_timeout: Span in PERIOD => election_timeout,
        /// The most append messages in flight to one follower. Default 512.
        max_inflight: u64 in COUNT => max_inflight,
        /// The largest append message, in bytes. Default 1048576 (1 MiB).
        max_message_bytes: u64 in BYTES => max_message_bytes,
        /// The largest client request, in bytes. Default 1572864 (1.5 MiB).
        max_request_bytes: u64 in BYTES => max_request_bytes,
        /// How many applied entries trigger a snapshot, which truncates the log. Default 10000.
        snapshot_count: u64 in ENTRIES => snapshot_count,
        /// How many entries before a snapshot stay in memory for slow followers. Default 5000.
        snapshot_catchup_entries: u64 in THRESHOLD => snapshot_catchup_entries,
        /// Serve linearizable reads from the leader's lease instead of asking a quorum. etcd has no
        /// such option, since stale reads are possible when clocks drift. Default false.
        lease_reads: bool => lease_reads,
        /// The largest database of a member, in bytes. A write that would exceed it raises the
        /// NOSPACE alarm, and etcd refuses writes until the alarm is disarmed. Default 2147483648
        /// (2 GiB).
        quota_backend_bytes: u64 in BYTES => quota_backend_bytes,
        /// Save the remaining time of long leases, so that a new leader doesn't extend them.
        /// Default false.
        lease_checkpoint: bool => lease_checkpoint,
        /// How often the remaining time of leases is saved, with `leaseCheckpoint`. Default 5m.
        lease_checkpoint_interval: Span in PERIOD => lease_checkpoint_interval,
    }
}
overrides! {
    /// Settings of the API servers.
    ApiServerTimings for clustersim_apiserver::Config {
        /// How long a request may take before it fails with status 504. The outcome of a write is
        /// then unknown. Default 60s. A write ends after 34s at the latest.
        request_timeout: Span in PERIOD => request_timeout,
        /// How often the API servers compact etcd, to the revision of one interval ago. Default 5m.
        compaction_interval: Span in COMPACTION => compaction_interval,
        /// How many seconds a pod stays on a node that is not ready, unless the pod has its own
        /// toleration. Default 300.
        default_not_ready_toleration_seconds: i64 in SECONDS => default_not_ready_toleration_seconds,
        /// How many seconds a pod stays on an unreachable node, unless the pod has its own
        /// toleration. Default 300.
        default_unreachable_toleration_seconds: i64 in SECONDS => default_unreachable_toleration_seconds,
        /// How long a watch lasts before the server ends it. Each one is random, between 1 and 2
        /// times this long. Default 30m.
        min_request_timeout: Span in PERIOD => min_request_timeout,
        /// How often an idle watch gets a bookmark. Default 1m.
        bookmark_period: Span in PERIOD => bookmark_period,
    }
}
overrides! {
    /// Settings of the controller managers.
    ControllerManagerTimings for clustersim_controllers::Config {
        /// The average request rate of each controller's client. Default 20/s.
        client_qps: Rate in REQUESTS => client_qps_milli,
        /// How many requests a controller's client may send at once above the rate of `clientQps`.
        /// Default 30.
        client_burst: u64 in COUNT => client_burst,
        /// How long other candidates wait after the leader's last renewal before they take over.
        /// Default 15s.
        lease_duration: Span in PERIOD => leader.lease_duration,
        /// How long the leader tries to renew its Lease before it exits. Default 10s.
        renew_deadline: Span in PERIOD => leader.renew_deadline,
        /// How often a candidate tries to become the leader, and how often the leader renews its
        /// Lease. Default 2s.
        retry_period: Span in PERIOD => leader.retry_period,
        /// How often the node lifecycle controller checks all nodes. Default 5s.
        node_monitor_period: Span in PERIOD => node_monitor_period,
        /// How long a node may be silent before its conditions become Unknown. Default 50s (40s
        /// before Kubernetes 1.32).
        node_monitor_grace_period: Span in DELAY => node_monitor_grace_period,
        /// How long a new node may take to report for the first time. Default 60s.
        node_startup_grace_period: Span in DELAY => node_startup_grace_period,
        /// How many unhealthy nodes per zone get the NoExecute taint, which evicts their pods.
        /// Default 0.1/s.
        node_eviction_rate: Rate in EVICTIONS => node_eviction_rate_milli,
        /// Replaces `nodeEvictionRate` in a large zone in which many nodes are unhealthy. Default
        /// 0.01/s.
        secondary_node_eviction_rate: Rate in EVICTIONS => secondary_node_eviction_rate_milli,
        /// A zone with more nodes than this is large. In a smaller one evictions stop when many
        /// nodes are unhealthy. Default 50.
        large_cluster_size_threshold: u64 in THRESHOLD => large_cluster_size_threshold,
        /// The share of unhealthy nodes from which the secondary eviction rate applies to a zone.
        /// Default 55%.
        unhealthy_zone_threshold: Percent in SHARE => unhealthy_zone_threshold_per_mille,
        /// How often the pod garbage collector runs. Default 20s.
        pod_gc_period: Span in PERIOD => pod_gc_period,
        /// How many terminated pods may exist before the oldest are deleted. Default 12500.
        terminated_pod_gc_threshold: u64 in TERMINATED_PODS => terminated_pod_gc_threshold,
        /// How many objects each of the Deployment, ReplicaSet and EndpointSlice controllers syncs
        /// at a time. Default 5.
        workers: u64 in WORKERS => workers,
        /// How many objects the garbage collector handles at a time. Default 20.
        gc_workers: u64 in WORKERS => gc_workers,
        /// How long a storage driver takes to create a volume. Default 3s.
        volume_provision_time: Span in DELAY => volume_provision_time,
        /// How long a storage driver takes to delete a volume. Default 1s.
        volume_delete_time: Span in DELAY => volume_delete_time,
        /// How long a storage driver takes to attach a volume to a node. Default 3s.
        volume_attach_time: Span in DELAY => volume_attach_time,
        /// How long a storage driver takes to detach a volume from a node. Default 3s.
        volume_detach_time: Span in DELAY => volume_detach_time,
    }
}
overrides! {
    /// Settings of the schedulers.
    SchedulerTimings for clustersim_scheduler::Config {
        /// The average request rate of the scheduler's client. Default 50/s.
        client_qps: Rate in REQUESTS => client_qps_milli,
        /// How many requests the client may send at once above the rate of `clientQps`. Default
        /// 100.
        client_burst: u64 in COUNT => client_burst,
        /// How long other candidates wait after the leader's last renewal before they take over.
        /// Default 15s.
        lease_duration: Span in PERIOD => leader.lease_duration,
        /// How long the leader tries to renew its Lease before it exits. Default 10s.
        renew_deadline: Span in PERIOD => leader.renew_deadline,
        /// How often a candidate tries to become the leader, and how often the leader renews its
        /// Lease. Default 2s.
        retry_period: Span in PERIOD => leader.retry_period,
        /// The share of feasible nodes to score, in percent. 0 adapts it to the number of nodes.
        /// Default 0.
        percentage_of_nodes_to_score: u64 in PERCENT => percentage_of_nodes_to_score,
        /// How long a pod waits after its first failed attempt. The wait doubles each time. Default
        /// 1s.
        pod_initial_backoff: Span in DELAY => pod_initial_backoff,
        /// The longest wait between two attempts. Default 10s.
        pod_max_backoff: Span in DELAY => pod_max_backoff,
    }
}
overrides! {
    /// Settings of the kubelets.
    KubeletTimings for clustersim_kubelet::Config {
        /// The average request rate of each kubelet's client. Default 50/s.
        client_qps: Rate in REQUESTS => client_qps_milli,
        /// How many requests the client may send at once above the rate of `clientQps`. Default
        /// 100.
        client_burst: u64 in COUNT => client_burst,
        /// How long a node's Lease is valid. The kubelet renews it after a quarter of this time.
        /// Default 40s.
        node_lease_duration: Span in PERIOD => node_lease_duration,
        /// How often the kubelet computes its node's status. It sends a changed status at once.
        /// Default 10s.
        node_status_update_frequency: Span in PERIOD => node_status_update_frequency,
        /// How often the kubelet sends an unchanged status. Default 5m.
        node_status_report_frequency: Span in PERIOD => node_status_report_frequency,
        /// How often the kubelet syncs a pod that hasn't changed. Default 1m.
        sync_frequency: Span in PERIOD => sync_frequency,
        /// How often the kubelet lists its containers to find changes. Default 1s.
        pleg_relist_period: Span in PERIOD => pleg_relist_period,
        /// How long a request to the container runtime may take before it fails. Default 2m.
        runtime_request_timeout: Span in PERIOD => runtime_request_timeout,
        /// How long a crashed container waits before its second restart. The wait doubles each
        /// time. Default 10s.
        crash_loop_initial_backoff: Span in BACKOFF => crash_loop_initial_backoff,
        /// The longest wait before a restart. Default 5m.
        crash_loop_max_backoff: Span in BACKOFF => crash_loop_max_backoff,
        /// How long the kubelet waits after a failed image pull. The wait doubles each time.
        /// Default 10s.
        image_pull_initial_backoff: Span in BACKOFF => image_pull_initial_backoff,
        /// The longest wait before an image pull. Default 5m.
        image_pull_max_backoff: Span in BACKOFF => image_pull_max_backoff,
        /// The sysctls that pods may set besides the safe ones, such as "net.core.somaxconn" or
        /// "net.*". In an imported cluster, an empty list allows all. Default [].
        allowed_unsafe_sysctls: Names => allowed_unsafe_sysctls,
        /// Pull one image at a time on each node. Default true.
        serialize_image_pulls: bool => serialize_image_pulls,
        /// The most pulls at a time on each node. Needs `serializeImagePulls: false`. Default: no
        /// limit.
        max_parallel_image_pulls: u64 in COUNT => max_parallel_image_pulls,
        /// Remove unused images when they use this many per cent of their disk. 100 turns that
        /// off. Default 85.
        #[serde(rename = "imageGCHighThresholdPercent")]
        image_gc_high_threshold_percent: u64 in PERCENT => image_gc.high_percent,
        /// Stop removing unused images when images use this many per cent of their disk. Default
        /// 80.
        #[serde(rename = "imageGCLowThresholdPercent")]
        image_gc_low_threshold_percent: u64 in PERCENT => image_gc.low_percent,
        /// Keep images that were pulled more recently than this. Default 2m.
        #[serde(rename = "imageMinimumGCAge")]
        image_minimum_gc_age: Span in DELAY => image_gc.minimum_age,
        /// Evict a pod while less memory than this is available on the node. Default 100Mi.
        eviction_hard_memory: Bytes in MEMORY => eviction.hard_memory,
        /// Evict a pod while a smaller share than this of the node's local storage is available.
        /// Default 10%.
        eviction_hard_storage: Percent in SHARE => eviction.hard_storage_per_mille,
        /// Remove unused images, and then evict a pod, while images leave a smaller share than this
        /// of their disk. Default 15%.
        eviction_hard_images: Percent in SHARE => eviction.hard_images_per_mille,
        /// Evict a pod while a smaller share than this of the inodes of the node's local storage is
        /// available. Default 5%.
        eviction_hard_inodes: Percent in SHARE => eviction.hard_inodes_per_mille,
        /// Evict a pod while fewer process numbers than this are available. 0 switches this off.
        /// Default 0.
        eviction_hard_pids: u64 in THRESHOLD => eviction.hard_pids,
        /// Evict a pod when less memory than this has been available for `evictionSoftGracePeriod`.
        /// Default 0.
        eviction_soft_memory: Bytes in MEMORY => eviction.soft_memory,
        /// How long less memory than `evictionSoftMemory` must be available before a pod is
        /// evicted. Default 0s.
        eviction_soft_grace_period: Span in DELAY => eviction.soft_grace_period,
        /// How much more memory than a threshold must be available before evictions end. Default 0.
        eviction_minimum_reclaim: Bytes in MEMORY => eviction.minimum_reclaim,
        /// How long a node reports a pressure after its last sign. Default 5m.
        eviction_pressure_transition_period: Span in DELAY => eviction.transition_period,
        /// The longest time to stop for a pod that `evictionSoftMemory` evicts. Default 0s.
        eviction_max_pod_grace_period: Span in DELAY => eviction.max_pod_grace_period,
        /// How long a `reboot` waits for the pods of the node, which end as failed. Default 0s.
        shutdown_grace_period: Span in DELAY => shutdown.grace_period,
        /// The last part of `shutdownGracePeriod`, for pods with the priority class
        /// system-cluster-critical or system-node-critical. Default 0s.
        shutdown_grace_period_critical_pods: Span in DELAY => shutdown.critical_pods,
        /// How long a restarted kubelet takes before it begins to work. Default 1s.
        start_up_time: Span in DELAY => start_up_time,
        /// How often a restarted kubelet checks whether it knows its node. It asks for its pods
        /// only after that. Default 1s.
        node_sync_period: Span in PERIOD => node_sync_period,
    }
}
overrides! {
    /// Settings of kube-proxy.
    KubeProxyTimings for proxy::Config {
        /// The shortest time between two updates of a node's rules. Default 1s.
        min_sync_period: Span in DELAY => min_sync_period,
        /// The time that a change needs before it can be part of an update, as in a large cluster
        /// or in a mesh. Default 0s.
        delay: Span in DELAY => delay,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Map, Value};

    use super::*;
    use crate::units::Unit;

    /// (component, field, schema of the field) for every setting.
    fn settings() -> Vec<(String, String, Value)> {
        let schema: Value = serde_json::from_str(&crate::schema()).unwrap();
        let properties = |reference: &Value| {
            let name = reference["$ref"].as_str().unwrap().rsplit('/').next().unwrap();
            schema["$defs"][name]["properties"].as_object().unwrap().clone()
        };
        let mut settings = Vec::new();
        for (component, group) in schema["$defs"]["Timings"]["properties"].as_object().unwrap() {
            for (field, schema) in properties(group) {
                settings.push((component.clone(), field, schema));
            }
        }
        assert!(settings.len() >= 60, "{} settings", settings.len());
        settings
    }

    #[test]
    fn the_documented_defaults_are_those_of_the_components() {
        let mut timings = Map::new();
        for (component, field, schema) in settings() {
            let description = schema["description"].as_str().unwrap().replace('\n', " ");
            if description.contains("Default: no limit.") {
                continue;
            }
            let (_, default) = description.rsplit_once("Default ").unwrap_or_else(|| panic!("{field}: {description}"));
            let default = default.split([' ', ')']).next().unwrap().trim_end_matches('.');
            let value = serde_json::from_str(default).unwrap_or_else(|_| Value::from(default));
            let settings = timings.entry(component).or_insert_with(|| Value::Object(Map::new()));
            settings[field] = value;
        }
        let written: Timings = serde_json::from_value(timings.into()).unwrap();
        assert_eq!(written.lower(), plan::Timings::default());
    }

    #[test]
    fn every_setting_but_a_flag_or_a_list_has_a_range() {
        for (component, field, schema) in settings() {
            let is_flag = schema["type"].as_array().is_some_and(|types| types[0] == "boolean" || types[0] == "array");
            let range = Range::words(&schema);
            assert_eq!(range.is_some_and(|range| range.contains(" to ")), !is_flag, "{component}.{field}");
        }
        assert!(Unit::Duration.size("1ms").is_some());
    }
}
