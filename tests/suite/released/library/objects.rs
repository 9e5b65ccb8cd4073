//! The objects of Kubernetes that a record holds.

use std::collections::BTreeMap;

use clustersim::base::{Name, Time};
use clustersim::objects;
use clustersim::objects::autoscaler::{
    AutoscalerSpec, AutoscalerStatus, Behavior, Metric, MetricIdentifier, MetricKind, MetricValue, NamedMetric,
    PolicyKind, ResourceMetric, ScalingPolicy, ScalingRules, SelectPolicy, TargetKind,
};
use clustersim::objects::cron_job::{ConcurrencyPolicy, CronJobSpec, CronJobStatus, JobReference, JobTemplate};
use clustersim::objects::disruption::{PodDisruptionBudgetSpec, PodDisruptionBudgetStatus, UnhealthyPodEvictionPolicy};
use clustersim::objects::job::{
    CompletionMode, ExitCodeOperator, FailureAction, JobSpec, JobStatus, OnExitCodes, OnPodCondition, PodFailurePolicy,
    PodFailurePolicyRule, PodReplacementPolicy, SuccessPolicy, SuccessPolicyRule, UncountedPods,
};
use clustersim::objects::kinds::controller_revision::{RevisionData, RevisionSpec, RevisionTemplate};
use clustersim::objects::kinds::replication_controller::ReplicationControllerSpec;
use clustersim::objects::limit_range::{LimitRangeItem, LimitRangeSpec};
use clustersim::objects::namespace::{NamespaceSpec, NamespaceStatus};
use clustersim::objects::node::NodeImage;
use clustersim::objects::pod::{
    ClaimTemplate, ClaimVolume, ContainerPort, EphemeralVolume, Hook, Lifecycle, PodIp, PullPolicy, ResourceList,
    RestartPolicy, SchedulingGate, SleepAction, TemplateMeta, Volume,
};
use clustersim::objects::resource_quota::{ResourceQuotaSpec, ResourceQuotaStatus, ScopeRequirement, ScopeSelector};
use clustersim::objects::scheduling::{
    InclusionPolicy, NodeAffinity, NodeSelector, NodeSelectorTerm, PodAffinity, PodAffinityTerm, PreemptionPolicy,
    PreferredNodeTerm, TolerationOperator, WeightedPodAffinityTerm, WhenUnsatisfiable,
};
use clustersim::objects::selector::Operator;
use clustersim::objects::service::{EndpointConditions, ServicePort, ServiceSpec};
use clustersim::objects::volume::{
    AccessMode, BindingMode, ClaimPhase, ClaimReference, CsiDriverSpec, CsiNodeDriver, CsiNodeSpec, CsiSource,
    PersistentVolumeClaimSpec, PersistentVolumeClaimStatus, PersistentVolumeSpec, PersistentVolumeStatus,
    ReclaimPolicy, TopologyRequirement, TopologySelectorTerm, VolumeAttachmentSource, VolumeAttachmentSpec,
    VolumeAttachmentStatus, VolumeMode, VolumeNodeAffinity, VolumeNodeResources, VolumePhase,
};
use clustersim::objects::workload::{
    ClaimRetention, DaemonSetRollingUpdate, DaemonSetSpec, DaemonSetStatus, DaemonSetStrategy, DeploymentSpec,
    DeploymentStatus, DeploymentStrategy, IntOrString, Ordinals, PodManagementPolicy, ReplicaSetSpec, ReplicaSetStatus,
    Retention, RollingUpdate, SetStrategyKind, StatefulSetRollingUpdate, StatefulSetSpec, StatefulSetStatus,
    StatefulSetStrategy, StrategyKind,
};
use clustersim::objects::{
    Affinity, Condition, ConditionStatus, Container, ContainerState, ContainerStatus, ControllerRevision, CronJob,
    CsiDriver, CsiNode, CsiStorageCapacity, DaemonSet, DataKind, DataObject, Deployment, Endpoint, EndpointSlice,
    HorizontalPodAutoscaler, IntOrPercent, Job, Kind, LabelSelector, Labels, Lease, LeaseSpec, LimitRange, List, Meta,
    Namespace, Node, NodeSpec, NodeStatus, Object, OwnerReference, PersistentVolume, PersistentVolumeClaim, Phase, Pod,
    PodDisruptionBudget, PodSpec, PodStatus, PodTemplate, PriorityClass, Probe, Quantity, ReplicaSet,
    ReplicationController, Requirement, ResourceQuota, Resources, Rest, Service, Shared, StatefulSet, StorageClass,
    Taint, TaintEffect, Text, Toleration, TopologySpreadConstraint, Uid, VolumeAttachment,
};

structs! {
    Affinity {
        node_affinity: Option<NodeAffinity>, pod_affinity: Option<PodAffinity>, pod_anti_affinity: Option<PodAffinity>,
    }
    Condition {
        kind: Text, status: ConditionStatus, reason: Text, message: Text, last_transition_time: Option<Time>,
        last_heartbeat_time: Option<Time>, last_update_time: Option<Time>,
    }
    Container {
        name: Name, image: Name, image_pull_policy: Option<PullPolicy>, resources: Resources, ports: Vec<ContainerPort>,
        liveness_probe: Option<Probe>, readiness_probe: Option<Probe>, startup_probe: Option<Probe>,
        lifecycle: Option<Lifecycle>, restart_policy: Option<RestartPolicy>, rest: Rest,
    }
    ContainerStatus {
        name: Name, state: ContainerState, last_state: Option<Box<ContainerState>>, ready: bool, started: Option<bool>,
        restart_count: u32, image: Name, image_id: Name, container_id: Name, rest: Rest,
    }
    ControllerRevision { meta: Meta, data: RevisionData, revision: u64 }
    CronJob { meta: Meta, spec: CronJobSpec, status: CronJobStatus }
    CsiDriver { meta: Meta, spec: CsiDriverSpec }
    CsiNode { meta: Meta, spec: CsiNodeSpec }
    CsiStorageCapacity {
        meta: Meta, storage_class_name: Name, capacity: Option<Quantity>, maximum_volume_size: Option<Quantity>,
        node_topology: Option<LabelSelector>,
    }
    DaemonSet { meta: Meta, spec: DaemonSetSpec, status: DaemonSetStatus }
    DataObject { kind: DataKind, api_version: Name, meta: Meta, fields: Rest }
    Deployment { meta: Meta, spec: DeploymentSpec, status: DeploymentStatus }
    Endpoint {
        addresses: Vec<PodIp>, conditions: EndpointConditions, node_name: Option<Name>, zone: Option<Name>,
        target_ref: Option<objects::service::TargetRef>,
    }
    EndpointSlice { meta: Meta, address_type: Name, endpoints: Vec<Endpoint>, rest: Rest }
    HorizontalPodAutoscaler { meta: Meta, spec: AutoscalerSpec, status: AutoscalerStatus }
    Job { meta: Meta, spec: JobSpec, status: JobStatus }
    LabelSelector { match_labels: Labels, match_expressions: Vec<Requirement> }
    Lease { meta: Meta, spec: LeaseSpec }
    LeaseSpec {
        holder_identity: Name, lease_duration_seconds: u64, acquire_time: Option<Time>, renew_time: Option<Time>,
        lease_transitions: u64, rest: Rest,
    }
    LimitRange { meta: Meta, spec: LimitRangeSpec }
    Meta {
        name: Name, generate_name: Name, namespace: Name, uid: Uid, generation: u64, creation_timestamp: Option<Time>,
        deletion_timestamp: Option<Time>, deletion_grace_period_seconds: Option<u64>, labels: Shared<Labels>,
        annotations: Shared<Labels>, finalizers: List<Name>, owner_references: List<OwnerReference>, rest: Rest,
    }
    Namespace { meta: Meta, spec: NamespaceSpec, status: NamespaceStatus }
    Node { meta: Meta, spec: NodeSpec, status: NodeStatus }
    NodeSpec { unschedulable: bool, taints: Vec<Taint>, rest: Rest }
    NodeStatus {
        capacity: Shared<BTreeMap<Name, Quantity>>, allocatable: Shared<BTreeMap<Name, Quantity>>,
        conditions: List<Condition>, images: Vec<NodeImage>, rest: Rest,
    }
    OwnerReference {
        api_version: Name, kind: Name, name: Name, uid: Uid, controller: bool, block_owner_deletion: bool,
    }
    PersistentVolume { meta: Meta, spec: PersistentVolumeSpec, status: PersistentVolumeStatus }
    PersistentVolumeClaim { meta: Meta, spec: PersistentVolumeClaimSpec, status: PersistentVolumeClaimStatus }
    Pod { meta: Meta, spec: Shared<PodSpec>, node: Option<Name>, status: PodStatus }
    PodDisruptionBudget { meta: Meta, spec: PodDisruptionBudgetSpec, status: PodDisruptionBudgetStatus }
    PodSpec {
        containers: Vec<Container>, init_containers: Vec<Container>, restart_policy: Option<RestartPolicy>,
        termination_grace_period_seconds: Option<u64>, active_deadline_seconds: Option<u64>, node_selector: Labels,
        affinity: Option<Affinity>, tolerations: Vec<Toleration>,
        topology_spread_constraints: Vec<TopologySpreadConstraint>, priority_class_name: Name, priority: Option<i64>,
        preemption_policy: Option<PreemptionPolicy>, scheduler_name: Name, host_network: bool,
        overhead: BTreeMap<Name, Quantity>, resources: Option<Resources>, scheduling_gates: Vec<SchedulingGate>,
        volumes: Vec<Volume>, rest: Rest,
    }
    PodStatus {
        phase: Phase, reason: Text, message: Text, conditions: List<Condition>, pod_ip: Option<PodIp>, host_ip: Name,
        start_time: Option<Time>, init_container_statuses: List<ContainerStatus>,
        container_statuses: Vec<ContainerStatus>, nominated_node_name: Name, qos_class: Text, rest: Rest,
    }
    PodTemplate { meta: TemplateMeta, spec: Shared<PodSpec> }
    PriorityClass {
        meta: Meta, value: i64, global_default: bool, preemption_policy: Option<PreemptionPolicy>, rest: Rest,
    }
    Probe {
        exec: Option<Rest>, http_get: Option<Rest>, tcp_socket: Option<Rest>, grpc: Option<Rest>,
        initial_delay_seconds: Option<u64>, period_seconds: Option<u64>, timeout_seconds: Option<u64>,
        success_threshold: Option<u64>, failure_threshold: Option<u64>, termination_grace_period_seconds: Option<u64>,
    }
    ReplicaSet { meta: Meta, spec: ReplicaSetSpec, status: ReplicaSetStatus }
    ReplicationController { meta: Meta, spec: ReplicationControllerSpec, status: ReplicaSetStatus }
    Requirement { key: Name, operator: Operator, values: Vec<Name> }
    ResourceQuota { meta: Meta, spec: ResourceQuotaSpec, status: ResourceQuotaStatus }
    Resources { requests: BTreeMap<Name, Quantity>, limits: BTreeMap<Name, Quantity>, rest: Rest }
    Service { meta: Meta, spec: ServiceSpec, status: Rest }
    StatefulSet { meta: Meta, spec: StatefulSetSpec, status: StatefulSetStatus }
    StorageClass {
        meta: Meta, provisioner: Name, reclaim_policy: Option<ReclaimPolicy>, volume_binding_mode: Option<BindingMode>,
        allowed_topologies: Vec<TopologySelectorTerm>, rest: Rest,
    }
    Taint { key: Name, value: Name, effect: TaintEffect, time_added: Option<Time> }
    Toleration {
        key: Name, operator: Option<TolerationOperator>, value: Name, effect: Option<TaintEffect>,
        toleration_seconds: Option<i64>,
    }
    TopologySpreadConstraint {
        max_skew: i64, topology_key: Name, when_unsatisfiable: WhenUnsatisfiable, label_selector: Option<LabelSelector>,
        min_domains: Option<i64>, node_affinity_policy: Option<InclusionPolicy>,
        node_taints_policy: Option<InclusionPolicy>, match_label_keys: Vec<Name>,
    }
    VolumeAttachment { meta: Meta, spec: VolumeAttachmentSpec, status: VolumeAttachmentStatus }
    AutoscalerSpec {
        scale_target_ref: objects::autoscaler::TargetRef, min_replicas: Option<u64>, max_replicas: u64,
        metrics: List<Metric>, behavior: Option<Behavior>, target_cpu_utilization: Option<u64>,
    }
    AutoscalerStatus {
        last_scale_time: Option<Time>, current_replicas: u64, desired_replicas: u64,
        current_metrics: Option<List<Metric>>, conditions: List<Condition>,
    }
    Behavior { scale_up: Option<ScalingRules>, scale_down: Option<ScalingRules> }
    Metric {
        kind: MetricKind, resource: Option<ResourceMetric>, container_resource: Option<ResourceMetric>,
        pods: Option<NamedMetric>, object: Option<NamedMetric>, external: Option<NamedMetric>,
    }
    MetricIdentifier { name: Name, selector: Option<LabelSelector> }
    MetricValue {
        kind: Option<TargetKind>, value: Option<Quantity>, average_value: Option<Quantity>,
        average_utilization: Option<u64>,
    }
    NamedMetric {
        described_object: Option<objects::autoscaler::TargetRef>, metric: MetricIdentifier, target: Option<MetricValue>,
        current: Option<MetricValue>,
    }
    ResourceMetric { name: Name, container: Name, target: Option<MetricValue>, current: Option<MetricValue> }
    ScalingPolicy { kind: PolicyKind, value: u64, period_seconds: u64 }
    ScalingRules {
        stabilization_window_seconds: Option<u64>, select_policy: Option<SelectPolicy>,
        policies: Option<List<ScalingPolicy>>, tolerance: Option<Quantity>,
    }
    objects::autoscaler::TargetRef { api_version: Name, kind: Name, name: Name }
    CronJobSpec {
        schedule: Name, time_zone: Option<Name>, starting_deadline_seconds: Option<u64>,
        concurrency_policy: Option<ConcurrencyPolicy>, suspend: Option<bool>,
        successful_jobs_history_limit: Option<u64>, failed_jobs_history_limit: Option<u64>, job_template: JobTemplate,
        rest: Rest,
    }
    CronJobStatus { active: List<JobReference>, last_schedule_time: Option<Time>, last_successful_time: Option<Time> }
    JobReference { api_version: Name, kind: Name, namespace: Name, name: Name, uid: Uid, rest: Rest }
    JobTemplate { meta: TemplateMeta, spec: JobSpec }
    PodDisruptionBudgetSpec {
        min_available: Option<IntOrPercent>, max_unavailable: Option<IntOrPercent>,
        selector: Option<Shared<LabelSelector>>, unhealthy_pod_eviction_policy: Option<UnhealthyPodEvictionPolicy>,
        rest: Rest,
    }
    PodDisruptionBudgetStatus {
        observed_generation: u64, disrupted_pods: BTreeMap<Name, Time>, disruptions_allowed: u64, current_healthy: u64,
        desired_healthy: u64, expected_pods: u64, conditions: List<Condition>,
    }
    JobSpec {
        parallelism: Option<u64>, completions: Option<u64>, completion_mode: Option<CompletionMode>,
        active_deadline_seconds: Option<u64>, backoff_limit: Option<u64>, backoff_limit_per_index: Option<u64>,
        max_failed_indexes: Option<u64>, pod_failure_policy: Option<PodFailurePolicy>,
        pod_replacement_policy: Option<PodReplacementPolicy>, success_policy: Option<SuccessPolicy>,
        suspend: Option<bool>, ttl_seconds_after_finished: Option<u64>, selector: Option<Shared<LabelSelector>>,
        manual_selector: Option<bool>, managed_by: Option<Name>, template: PodTemplate, rest: Rest,
    }
    JobStatus {
        conditions: List<Condition>, start_time: Option<Time>, completion_time: Option<Time>, active: u64,
        ready: Option<u64>, terminating: Option<u64>, succeeded: u64, failed: u64, completed_indexes: Name,
        failed_indexes: Option<Name>, uncounted_terminated_pods: Option<UncountedPods>,
    }
    OnExitCodes { container_name: Option<Name>, operator: ExitCodeOperator, values: Vec<i32> }
    OnPodCondition { kind: Text, status: ConditionStatus }
    PodFailurePolicy { rules: Vec<PodFailurePolicyRule> }
    PodFailurePolicyRule {
        action: FailureAction, on_exit_codes: Option<OnExitCodes>, on_pod_conditions: Vec<OnPodCondition>,
    }
    SuccessPolicy { rules: Vec<SuccessPolicyRule> }
    SuccessPolicyRule { succeeded_indexes: Option<Name>, succeeded_count: Option<u64> }
    UncountedPods { succeeded: List<Uid>, failed: List<Uid> }
    RevisionData { spec: RevisionSpec }
    RevisionSpec { template: RevisionTemplate }
    RevisionTemplate { directive: Name, template: PodTemplate }
    ReplicationControllerSpec {
        replicas: Option<u64>, min_ready_seconds: u64, selector: Shared<LabelSelector>, template: PodTemplate,
        rest: Rest,
    }
    LimitRangeItem {
        kind: Name, max: ResourceList, min: ResourceList, default_limit: ResourceList, default_request: ResourceList,
        max_limit_request_ratio: ResourceList, rest: Rest,
    }
    LimitRangeSpec { limits: Vec<LimitRangeItem>, rest: Rest }
    NamespaceSpec { finalizers: List<Name>, rest: Rest }
    NamespaceStatus { phase: Name, conditions: List<Condition>, rest: Rest }
    NodeImage { names: Vec<Name>, size_bytes: u64 }
    ClaimTemplate { meta: TemplateMeta, spec: PersistentVolumeClaimSpec }
    ClaimVolume { claim_name: Name, read_only: bool }
    ContainerPort { name: Name, container_port: u16, host_port: Option<u16>, host_ip: Name, protocol: Name }
    EphemeralVolume { volume_claim_template: ClaimTemplate }
    Hook { sleep: Option<SleepAction>, rest: Rest }
    Lifecycle { pre_stop: Option<Hook>, post_start: Option<Hook>, rest: Rest }
    PodIp { 0: u32 }
    SchedulingGate { name: Name }
    SleepAction { seconds: u64 }
    TemplateMeta { labels: Shared<Labels>, annotations: Shared<Labels>, rest: Rest }
    Volume { name: Name, persistent_volume_claim: Option<ClaimVolume>, ephemeral: Option<EphemeralVolume>, rest: Rest }
    ResourceQuotaSpec { hard: ResourceList, scopes: Vec<Name>, scope_selector: Option<ScopeSelector>, rest: Rest }
    ResourceQuotaStatus { hard: ResourceList, used: ResourceList }
    ScopeRequirement { scope_name: Name, operator: Operator, values: Vec<Name> }
    ScopeSelector { match_expressions: Vec<ScopeRequirement> }
    NodeAffinity { required: Option<NodeSelector>, preferred: Vec<PreferredNodeTerm> }
    NodeSelector { node_selector_terms: Vec<NodeSelectorTerm> }
    NodeSelectorTerm { match_expressions: Vec<Requirement>, match_fields: Vec<Requirement> }
    PodAffinity { required: Vec<PodAffinityTerm>, preferred: Vec<WeightedPodAffinityTerm> }
    PodAffinityTerm {
        label_selector: Option<LabelSelector>, namespaces: Vec<Name>, namespace_selector: Option<LabelSelector>,
        topology_key: Name, match_label_keys: Vec<Name>, mismatch_label_keys: Vec<Name>,
    }
    PreferredNodeTerm { weight: i64, preference: NodeSelectorTerm }
    WeightedPodAffinityTerm { weight: i64, pod_affinity_term: PodAffinityTerm }
    EndpointConditions { ready: bool, serving: bool, terminating: bool }
    ServicePort { name: Name, port: u16, target_port: Option<IntOrString>, protocol: Name, rest: Rest }
    ServiceSpec {
        selector: Labels, ports: Vec<ServicePort>, cluster_ip: Name, publish_not_ready_addresses: bool, kind: Name,
        rest: Rest,
    }
    objects::service::TargetRef { kind: Name, namespace: Name, name: Name, uid: Name }
    ClaimReference { api_version: Name, kind: Name, namespace: Name, name: Name, uid: Uid, rest: Rest }
    CsiDriverSpec { attach_required: Option<bool>, storage_capacity: Option<bool>, rest: Rest }
    CsiNodeDriver { name: Name, node_id: Name, topology_keys: Vec<Name>, allocatable: Option<VolumeNodeResources> }
    CsiNodeSpec { drivers: Vec<CsiNodeDriver> }
    CsiSource { driver: Name, volume_handle: Name, rest: Rest }
    PersistentVolumeClaimSpec {
        access_modes: Vec<AccessMode>, resources: Resources, selector: Option<Box<LabelSelector>>,
        storage_class_name: Option<Name>, volume_mode: Option<VolumeMode>, volume_name: Name, rest: Rest,
    }
    PersistentVolumeClaimStatus {
        phase: Option<ClaimPhase>, access_modes: Vec<AccessMode>, capacity: BTreeMap<Name, Quantity>, rest: Rest,
    }
    PersistentVolumeSpec {
        access_modes: Vec<AccessMode>, capacity: BTreeMap<Name, Quantity>, claim_ref: Option<Box<ClaimReference>>,
        csi: Option<CsiSource>, node_affinity: Option<VolumeNodeAffinity>,
        persistent_volume_reclaim_policy: Option<ReclaimPolicy>, storage_class_name: Name,
        volume_mode: Option<VolumeMode>, rest: Rest,
    }
    PersistentVolumeStatus { phase: Option<VolumePhase>, rest: Rest }
    TopologyRequirement { key: Name, values: Vec<Name> }
    TopologySelectorTerm { match_label_expressions: Vec<TopologyRequirement> }
    VolumeAttachmentSource { persistent_volume_name: Option<Name>, rest: Rest }
    VolumeAttachmentSpec { attacher: Name, node_name: Name, source: VolumeAttachmentSource }
    VolumeAttachmentStatus { attached: bool, rest: Rest }
    VolumeNodeAffinity { required: Option<NodeSelector> }
    VolumeNodeResources { count: Option<u32> }
    ClaimRetention { when_deleted: Retention, when_scaled: Retention }
    DaemonSetRollingUpdate { max_surge: Option<IntOrPercent>, max_unavailable: Option<IntOrPercent> }
    DaemonSetSpec {
        selector: Shared<LabelSelector>, template: PodTemplate, update_strategy: DaemonSetStrategy,
        min_ready_seconds: u64, revision_history_limit: Option<u64>, rest: Rest,
    }
    DaemonSetStatus {
        current_number_scheduled: u64, number_misscheduled: u64, desired_number_scheduled: u64, number_ready: u64,
        observed_generation: u64, updated_number_scheduled: u64, number_available: u64, number_unavailable: u64,
        conditions: List<Condition>,
    }
    DaemonSetStrategy { kind: SetStrategyKind, rolling_update: Option<DaemonSetRollingUpdate> }
    DeploymentSpec {
        replicas: Option<u64>, selector: Shared<LabelSelector>, template: PodTemplate, strategy: DeploymentStrategy,
        min_ready_seconds: u64, revision_history_limit: Option<u64>, progress_deadline_seconds: Option<u64>,
        paused: bool, rest: Rest,
    }
    DeploymentStatus {
        observed_generation: u64, replicas: u64, updated_replicas: u64, ready_replicas: u64, available_replicas: u64,
        unavailable_replicas: u64, terminating_replicas: u64, collision_count: u64, conditions: List<Condition>,
    }
    DeploymentStrategy { kind: StrategyKind, rolling_update: Option<RollingUpdate> }
    Ordinals { start: u64 }
    ReplicaSetSpec {
        replicas: Option<u64>, min_ready_seconds: u64, selector: Shared<LabelSelector>, template: PodTemplate,
        rest: Rest,
    }
    ReplicaSetStatus {
        replicas: u64, fully_labeled_replicas: u64, ready_replicas: u64, available_replicas: u64,
        terminating_replicas: u64, observed_generation: u64, conditions: List<Condition>,
    }
    RollingUpdate { max_surge: Option<IntOrPercent>, max_unavailable: Option<IntOrPercent> }
    StatefulSetRollingUpdate { partition: Option<u64>, max_unavailable: Option<IntOrPercent> }
    StatefulSetSpec {
        replicas: Option<u64>, selector: Shared<LabelSelector>, template: PodTemplate,
        volume_claim_templates: List<PersistentVolumeClaim>, service_name: Name,
        pod_management_policy: PodManagementPolicy, update_strategy: StatefulSetStrategy,
        revision_history_limit: Option<u64>, min_ready_seconds: u64,
        persistent_volume_claim_retention_policy: ClaimRetention, ordinals: Option<Ordinals>, rest: Rest,
    }
    StatefulSetStatus {
        observed_generation: u64, replicas: u64, ready_replicas: u64, current_replicas: u64, updated_replicas: u64,
        available_replicas: u64, current_revision: Name, update_revision: Name, collision_count: u64,
        conditions: List<Condition>,
    }
    StatefulSetStrategy { kind: SetStrategyKind, rolling_update: Option<StatefulSetRollingUpdate> }
}

enums! {
    ConditionStatus { True, False, Unknown }
    ContainerState {
        Waiting { reason: Text, message: Text },
        Running { started_at: Time },
        Terminated {
            exit_code: i32, signal: Option<i32>, reason: Text, started_at: Option<Time>, finished_at: Option<Time>,
        },
    }
    Kind {
        Namespace, PriorityClass, LimitRange, ResourceQuota, Node, Lease, Service, EndpointSlice, Deployment,
        ReplicaSet, Pod, PodDisruptionBudget, StorageClass, CsiNode, CsiDriver, CsiStorageCapacity, PersistentVolume,
        PersistentVolumeClaim, VolumeAttachment, ControllerRevision, StatefulSet, DaemonSet, Job, CronJob,
        ReplicationController, HorizontalPodAutoscaler, Data(DataKind),
    }
    Object {
        Namespace(Namespace), PriorityClass(PriorityClass), LimitRange(LimitRange), ResourceQuota(ResourceQuota),
        Node(Node), Lease(Lease), Service(Service), EndpointSlice(EndpointSlice), Deployment(Box<Deployment>),
        ReplicaSet(ReplicaSet), Pod(Pod), PodDisruptionBudget(PodDisruptionBudget), StorageClass(StorageClass),
        CsiNode(CsiNode), CsiDriver(CsiDriver), CsiStorageCapacity(CsiStorageCapacity),
        PersistentVolume(PersistentVolume), PersistentVolumeClaim(PersistentVolumeClaim),
        VolumeAttachment(VolumeAttachment), ControllerRevision(ControllerRevision), StatefulSet(Box<StatefulSet>),
        DaemonSet(DaemonSet), Job(Box<Job>), CronJob(Box<CronJob>), ReplicationController(ReplicationController),
        HorizontalPodAutoscaler(Box<HorizontalPodAutoscaler>), Data(DataObject),
    }
    Phase { Pending, Running, Succeeded, Failed }
    TaintEffect { NoSchedule, PreferNoSchedule, NoExecute }
    MetricKind { Unknown, Resource, ContainerResource, Pods, Object, External }
    PolicyKind { Pods, Percent }
    SelectPolicy { Max, Min, Disabled }
    TargetKind { Utilization, Value, AverageValue }
    ConcurrencyPolicy { Allow, Forbid, Replace }
    UnhealthyPodEvictionPolicy { IfHealthyBudget, AlwaysAllow }
    CompletionMode { NonIndexed, Indexed }
    ExitCodeOperator { In, NotIn }
    FailureAction { FailJob, FailIndex, Ignore, Count }
    PodReplacementPolicy { TerminatingOrFailed, Failed }
    PullPolicy { Always, IfNotPresent, Never }
    RestartPolicy { Always, OnFailure, Never }
    InclusionPolicy { Honor, Ignore }
    PreemptionPolicy { PreemptLowerPriority, Never }
    TolerationOperator { Equal, Exists }
    WhenUnsatisfiable { DoNotSchedule, ScheduleAnyway }
    Operator { In, NotIn, Exists, DoesNotExist, Gt, Lt }
    AccessMode { ReadWriteOnce, ReadOnlyMany, ReadWriteMany, ReadWriteOncePod }
    BindingMode { Immediate, WaitForFirstConsumer }
    ClaimPhase { Pending, Bound, Lost }
    ReclaimPolicy { Retain, Delete, Recycle }
    VolumeMode { Filesystem, Block }
    VolumePhase { Pending, Available, Bound, Released, Failed }
    IntOrString { Int(i64), String(Name) }
    PodManagementPolicy { OrderedReady, Parallel }
    Retention { Retain, Delete }
    SetStrategyKind { RollingUpdate, OnDelete }
    StrategyKind { RollingUpdate, Recreate }
}

aliases! {
    IntOrPercent = IntOrString;
    Labels = BTreeMap<Name, Name>;
    Uid = Name;
    ResourceList = BTreeMap<Name, Quantity>;
}
