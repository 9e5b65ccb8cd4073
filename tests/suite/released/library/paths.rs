//! The other paths of the promised types.

paths! {
    base::digest = base { Digest }
    base::histogram = base { Histogram }
    base::ids = base { Cause, FactId, Index, Revision, Term }
    base::name = base { Name }
    base::time = base { Duration, Time }
    engine::event_objects = engine::record { EventObject, EventVersion }
    engine::record = base { Digest, Duration, FactId, Index, Name, Revision, Term, Time }
    engine::record = docker::results { HostResults }
    engine::record = models::registry::log { ImageBuild, ImageLog, ImageRemoval, ImageTransfer }
    engine::record = objects { Key, Kind, Object, Phase }
    engine::record = scheduler::study { Column, Curve, Placement, Results, Unplaced }
    engine::record = wire { Address, InvolvedObject, Member, NodeId, Replica, Server }
    engine::record = wire::fact { Fact, Subject, What }
    engine::record = wire::history { HistoryEvent }
    engine::run = engine { Options }
    host::sim::run = host::sim { Progress }
    manifest = scenario { InputError, Warning }
    objects::autoscaler = objects { HorizontalPodAutoscaler }
    objects::condition = objects { Condition, ConditionStatus }
    objects::cron_job = objects { CronJob }
    objects::disruption = objects { PodDisruptionBudget }
    objects::int_or_string = objects { IntOrPercent }
    objects::int_or_string = objects::workload { IntOrString }
    objects::job = objects { Job }
    objects::key = objects { Key }
    objects::kinds = objects {
        ControllerRevision, CronJob, CsiDriver, CsiNode, CsiStorageCapacity, DaemonSet, DataKind, DataObject,
        Deployment, EndpointSlice, HorizontalPodAutoscaler, Job, Kind, Lease, LimitRange, Namespace, Node, Object,
        PersistentVolume, PersistentVolumeClaim, Pod, PodDisruptionBudget, PriorityClass, ReplicaSet,
        ReplicationController, ResourceQuota, Service, StatefulSet, StorageClass, VolumeAttachment,
    }
    objects::kinds::controller_revision = objects { ControllerRevision }
    objects::kinds::cron_job = objects { CronJob }
    objects::kinds::cron_job = objects::cron_job {
        ConcurrencyPolicy, CronJobSpec, CronJobStatus, JobReference, JobTemplate,
    }
    objects::kinds::csi_driver = objects { CsiDriver }
    objects::kinds::csi_driver = objects::volume { CsiDriverSpec }
    objects::kinds::csi_node = objects { CsiNode }
    objects::kinds::csi_node = objects::volume { CsiNodeDriver, CsiNodeSpec, VolumeNodeResources }
    objects::kinds::csi_storage_capacity = objects { CsiStorageCapacity }
    objects::kinds::daemon_set = objects { DaemonSet }
    objects::kinds::daemon_set = objects::workload {
        DaemonSetRollingUpdate, DaemonSetSpec, DaemonSetStatus, DaemonSetStrategy,
    }
    objects::kinds::data = objects { DataKind, DataObject }
    objects::kinds::deployment = objects { Deployment }
    objects::kinds::deployment = objects::workload {
        DeploymentSpec, DeploymentStatus, DeploymentStrategy, RollingUpdate, StrategyKind,
    }
    objects::kinds::endpoint_slice = objects { Endpoint, EndpointSlice }
    objects::kinds::endpoint_slice = objects::service { EndpointConditions, TargetRef }
    objects::kinds::horizontal_pod_autoscaler = objects { HorizontalPodAutoscaler }
    objects::kinds::horizontal_pod_autoscaler = objects::autoscaler {
        AutoscalerSpec, AutoscalerStatus, Behavior, Metric, MetricIdentifier, MetricKind, MetricValue, NamedMetric,
        PolicyKind, ResourceMetric, ScalingPolicy, ScalingRules, SelectPolicy, TargetKind, TargetRef,
    }
    objects::kinds::job = objects { Job }
    objects::kinds::job = objects::job {
        CompletionMode, ExitCodeOperator, FailureAction, JobSpec, JobStatus, OnExitCodes, OnPodCondition,
        PodFailurePolicy, PodFailurePolicyRule, PodReplacementPolicy, SuccessPolicy, SuccessPolicyRule, UncountedPods,
    }
    objects::kinds::lease = objects { Lease, LeaseSpec }
    objects::kinds::limit_range = objects { LimitRange }
    objects::kinds::limit_range = objects::limit_range { LimitRangeItem, LimitRangeSpec }
    objects::kinds::namespace = objects { Namespace }
    objects::kinds::namespace = objects::namespace { NamespaceSpec, NamespaceStatus }
    objects::kinds::node = objects { Node, NodeSpec, NodeStatus, Taint, TaintEffect }
    objects::kinds::node = objects::node { NodeImage }
    objects::kinds::persistent_volume = objects { PersistentVolume }
    objects::kinds::persistent_volume = objects::volume {
        ClaimReference, CsiSource, PersistentVolumeSpec, PersistentVolumeStatus, VolumeNodeAffinity, VolumePhase,
    }
    objects::kinds::persistent_volume_claim = objects { PersistentVolumeClaim }
    objects::kinds::persistent_volume_claim = objects::volume {
        ClaimPhase, PersistentVolumeClaimSpec, PersistentVolumeClaimStatus,
    }
    objects::kinds::pod = objects {
        Container, ContainerState, ContainerStatus, Phase, Pod, PodSpec, PodStatus, PodTemplate, Probe, Resources,
    }
    objects::kinds::pod = objects::pod {
        ClaimTemplate, ClaimVolume, ContainerPort, EphemeralVolume, Hook, Lifecycle, PodIp, PullPolicy, ResourceList,
        RestartPolicy, SchedulingGate, SleepAction, TemplateMeta, Volume,
    }
    objects::kinds::pod_disruption_budget = objects { PodDisruptionBudget }
    objects::kinds::pod_disruption_budget = objects::disruption {
        PodDisruptionBudgetSpec, PodDisruptionBudgetStatus, UnhealthyPodEvictionPolicy,
    }
    objects::kinds::priority_class = objects { PriorityClass }
    objects::kinds::replica_set = objects { ReplicaSet }
    objects::kinds::replica_set = objects::workload { ReplicaSetSpec, ReplicaSetStatus }
    objects::kinds::replication_controller = objects { ReplicationController }
    objects::kinds::resource_quota = objects { ResourceQuota }
    objects::kinds::resource_quota = objects::resource_quota {
        ResourceQuotaSpec, ResourceQuotaStatus, ScopeRequirement, ScopeSelector,
    }
    objects::kinds::service = objects { Service }
    objects::kinds::service = objects::service { ServicePort, ServiceSpec }
    objects::kinds::stateful_set = objects { StatefulSet }
    objects::kinds::stateful_set = objects::workload {
        ClaimRetention, Ordinals, PodManagementPolicy, Retention, SetStrategyKind, StatefulSetRollingUpdate,
        StatefulSetSpec, StatefulSetStatus, StatefulSetStrategy,
    }
    objects::kinds::storage_class = objects { StorageClass }
    objects::kinds::storage_class = objects::volume { BindingMode, TopologyRequirement, TopologySelectorTerm }
    objects::kinds::volume_attachment = objects { VolumeAttachment }
    objects::kinds::volume_attachment = objects::volume {
        VolumeAttachmentSource, VolumeAttachmentSpec, VolumeAttachmentStatus,
    }
    objects::lease = objects { Lease, LeaseSpec }
    objects::limit_range = objects { LimitRange }
    objects::meta = objects { Labels, Meta, OwnerReference, Uid }
    objects::namespace = objects { Namespace }
    objects::node = objects { Node, NodeSpec, NodeStatus, Taint, TaintEffect }
    objects::persistent_volume_claim = objects { PersistentVolumeClaim }
    objects::persistent_volume_claim = objects::volume {
        ClaimPhase, PersistentVolumeClaimSpec, PersistentVolumeClaimStatus,
    }
    objects::pod = objects {
        Container, ContainerState, ContainerStatus, Phase, Pod, PodSpec, PodStatus, PodTemplate, Probe, Resources,
    }
    objects::quantity = objects { Quantity }
    objects::resource_quota = objects { ResourceQuota }
    objects::scheduling = objects { Affinity, Toleration, TopologySpreadConstraint }
    objects::selector = objects { LabelSelector, Requirement }
    objects::service = objects { Endpoint, EndpointSlice, Service }
    objects::shared = objects { List<u8>, Rest, Shared<u8> }
    objects::volume = objects {
        CsiDriver, CsiNode, CsiStorageCapacity, PersistentVolume, PersistentVolumeClaim, StorageClass, VolumeAttachment,
    }
    objects::workload = objects { DaemonSet, Deployment, IntOrPercent, ReplicaSet, StatefulSet }
    report::clients = report { Clients<'static> }
    report::files = report { ReportError }
    report::model = report { Model<'static> }
    report::recovery = report { Recovery }
    wire = wire::fact { Fact, What }
    wire::address = wire { Address, Member, NodeId, Replica, Server }
    wire::object_event = wire { InvolvedObject }
}
