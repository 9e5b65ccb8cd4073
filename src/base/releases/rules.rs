//! The table of the differences between releases. `docs/reference/releases.md` is generated from
//! it.

use super::KubernetesVersion;

/// The program that has a rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Part {
    ApiServer,
    Scheduler,
    Controllers,
    Kubelet,
}

/// What `sim` does about a rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Treatment {
    /// The simulated component follows the rule from its release on.
    Followed,
    /// The rule is not simulated. An answer that it could change names it.
    Named,
    /// The simulated component has the later behaviour in every release.
    Always,
}

struct Row {
    since: KubernetesVersion,
    part: Part,
    treatment: Treatment,
    source: &'static str,
    text: &'static str,
}

/// Each row has the sentences for users as its doc comment. Its source is a KEP, a pull request of
/// kubernetes/kubernetes, a feature gate, or a file of that repository.
macro_rules! rules {
    ($($(#[doc = $line:literal])+ $name:ident: $since:ident, $part:ident, $treatment:ident, $source:literal;)+) => {
        /// A rule that a release of Kubernetes has added or changed. For a feature gate, that is
        /// the first release in whose latest patch it is on by default.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum ReleaseRule {
            $($(#[doc = $line])+ $name,)+
        }

        impl ReleaseRule {
            pub const ALL: &'static [ReleaseRule] = &[$(ReleaseRule::$name,)+];

            pub const fn name(self) -> &'static str {
                match self {
                    $(ReleaseRule::$name => stringify!($name),)+
                }
            }
        }

        const ROWS: &[Row] = &[$(Row {
            since: KubernetesVersion::$since,
            part: Part::$part,
            treatment: Treatment::$treatment,
            source: $source,
            text: concat!($($line),+),
        },)+];
    };
}

impl ReleaseRule {
    pub const fn since(self) -> KubernetesVersion {
        ROWS[self as usize].since
    }

    pub const fn part(self) -> Part {
        ROWS[self as usize].part
    }

    pub const fn treatment(self) -> Treatment {
        ROWS[self as usize].treatment
    }

    pub const fn source(self) -> &'static str {
        ROWS[self as usize].source
    }

    /// The rule in whole sentences, as Markdown.
    pub fn text(self) -> &'static str {
        ROWS[self as usize].text.trim_start()
    }
}

rules! {
    /// A pod gets the labels `topology.kubernetes.io/zone` and `topology.kubernetes.io/region` of
    /// its node when it is bound. They replace its own values.
    PodTopologyLabels: V1_35, ApiServer, Followed, "KEP-4742, #135158";
    /// `kubectl exec`, `attach` and `port-forward` need the verb `create`, also over WebSocket.
    WebSocketNeedsCreate: V1_35, ApiServer, Followed, "#134577";
    /// A request that impersonates only a group gets the status 400 instead of 500.
    ImpersonationStatus: V1_35, ApiServer, Followed, "filters/impersonation";
    /// The Pod Security Standards allow more to a pod that has a user namespace.
    UserNamespaceSecurity: V1_35, ApiServer, Followed, "KEP-127";
    /// A custom resource is refused if a text lacks its format, `k8s-short-name` or
    /// `k8s-long-name`.
    NameFormats: V1_35, ApiServer, Followed, "validation/formats.go";
    /// A CSIDriver can have `nodeAllocatableUpdatePeriodSeconds`.
    CsiDriverOptions: V1_35, ApiServer, Named, "KEP-4876";
    /// A rejection by the scheduler says `node(s) had untolerated taint(s)`, without the taint.
    /// Later patches of 1.34 do so too.
    TaintlessRejection: V1_35, Scheduler, Followed, "#134740";
    /// The scheduler sets `nominatedNodeName` before a binding that has to wait for volumes.
    NominationBeforeBinding: V1_35, Scheduler, Followed, "#135103";
    /// DynamicResources is among the plugins that score, with 0 for a pod without claims.
    DynamicResourcesScore: V1_35, Scheduler, Followed, "plugins/dynamicresources";
    /// A HorizontalPodAutoscaler can have its own `tolerance` in `behavior.scaleUp` and
    /// `behavior.scaleDown`.
    HpaConfigurableTolerance: V1_35, Controllers, Followed, "KEP-4951";
    /// Deployments and ReplicaSets count their terminating pods in `status.terminatingReplicas`.
    TerminatingReplicas: V1_35, Controllers, Followed, "#133087";
    /// After a restart of the kubelet, started and ready containers stay so. A pod that the node
    /// controller has marked as not ready waits for its next readiness probe.
    StatusSurvivesKubeletRestart: V1_35, Kubelet, Followed, "KEP-4781, #134746";
    /// A pod can use a private image on its node only with a login that has pulled it there.
    /// Otherwise the kubelet pulls it again. Preloaded images are exempt.
    EnsureSecretPulledImages: V1_35, Kubelet, Followed, "KEP-2535, #135228";
    /// A pod can use one PersistentVolumeClaim in two volumes.
    ClaimInTwoVolumes: V1_35, Kubelet, Always, "#122140";
    /// A pod can mount an image as a volume.
    ImageVolume: V1_35, Kubelet, Named, "#135195";
    /// An environment variable can come from a file in a volume, with `fileKeyRef`.
    EnvFiles: V1_35, Kubelet, Named, "#134414";
    /// A pod can set any host name with `hostnameOverride`.
    HostnameOverride: V1_35, Kubelet, Named, "#134729";
    /// A container can have its own `restartPolicy` and `restartPolicyRules`.
    ContainerRestartRules: V1_35, Kubelet, Followed, "KEP-5307";
    /// A container that crashes repeatedly is restarted when its back-off ends, plus up to half of
    /// the time that was left of it. Before, the kubelet checked every 10 to 15 s.
    RetryAtEndOfBackoff: V1_35, Kubelet, Followed, "#133066";
    /// The Event `FreeDiskSpaceFailed` says how full the disk is.
    DiskShortageMessage: V1_35, Kubelet, Followed, "#132578";

    /// An IP address with leading zeros, an IPv4-mapped address, and a CIDR with host bits such as
    /// `203.0.113.7/24` are refused. A stored object may keep its value.
    StrictAddresses: V1_36, ApiServer, Followed, "KEP-4858, #137053";
    /// The name of a Service may begin with a digit, also in the backend of an Ingress.
    RelaxedServiceNames: V1_36, ApiServer, Followed, "#136389";
    /// A Job loses its `startTime` when it is suspended. Its template may then get other resources
    /// and other nodes.
    MutableSuspendedJobs: V1_36, ApiServer, Followed, "KEP-5440, #135965";
    /// A resize beyond the allocatable CPU or memory of the pod's node is refused. Before, the
    /// kubelet reported it as `Infeasible`.
    ResizeWithinNode: V1_36, ApiServer, Followed, "#136043";
    /// An init container can be resized.
    InitContainerResize: V1_36, ApiServer, Followed, "#137352";
    /// The resources of a whole pod can be resized.
    PodLevelResize: V1_36, ApiServer, Named, "#137684";
    /// A custom resource is refused if a number exceeds its format, `int32` or `float`.
    NumberFormatRanges: V1_36, ApiServer, Followed, "#136582";
    /// MutatingAdmissionPolicies are served in `v1`, and on by default.
    MutatingAdmissionPolicy: V1_36, ApiServer, Followed, "#136039";
    /// A DeviceClass can provide an extended resource, and pods can share the capacity of a device.
    DeviceFeatures: V1_36, Scheduler, Named, "KEP-5004, KEP-5075";
    /// NodeResourcesBalancedAllocation scores how much a pod improves the balance of a node,
    /// instead of the balance that results. This changes the best node for many pods.
    BalanceByImprovement: V1_36, Scheduler, Followed, "#135573";
    /// ImageLocality counts the images of image volumes.
    ImageVolumeLocality: V1_36, Scheduler, Followed, "#130231";
    /// The scheduler tries a pod again when its labels change, or when a pod goes whose
    /// anti-affinity has excluded it. Before, it waited for up to five minutes.
    AffinityQueueingHints: V1_36, Scheduler, Followed, "#135325, #135394";
    /// The controllers of ReplicaSets, StatefulSets, DaemonSets and Jobs wait until their cache has
    /// their own writes.
    ConsistentControllerCaches: V1_36, Controllers, Named, "KEP-5647";
    /// A StatefulSet counts a pod as available as soon as its `minReadySeconds` have passed.
    TimelyAvailability: V1_36, Controllers, Always, "#135428";
    /// A `postStart` hook is stopped when its pod is deleted.
    HooksEndWithPod: V1_36, Kubelet, Named, "#136598";
    /// A restart rule can restart all containers of its pod.
    RestartAllContainers: V1_36, Kubelet, Named, "#136681";
    /// A pod reports its total resources in `status.resources` and `status.allocatedResources`.
    PodStatusResources: V1_36, Kubelet, Followed, "KEP-5419";
    /// A node lists the optional features of its kubelet in `status.declaredFeatures`.
    DeclaredFeatures: V1_36, Kubelet, Followed, "KEP-5328";
    /// A started container appears in the pod's status at once, instead of up to one second later.
    PlegOnDemandRelist: V1_36, Kubelet, Followed, "#137362";

    /// A pod with `resources.requests` of its own gets the limits of its containers, if all have
    /// some. So it can be Guaranteed.
    PodLevelLimits: V1_37, ApiServer, Followed, "PodLevelResourcesFixDefaulting";
    /// An image volume without a `reference` is refused in the template of a workload, too.
    ImageVolumeReference: V1_37, ApiServer, Followed, "#135989";
    /// Empty `resources` of a whole pod don't decide its QoS class.
    EmptyPodResources: V1_37, ApiServer, Always, "#137150";
    /// Webhooks are not asked about TokenReviews and access reviews.
    UnreviewedReviews: V1_37, ApiServer, Always, "ExcludeAdmissionWebhookVirtualResources";
    /// A read of an object whose conversion fails is an `InternalError` about a corrupt object.
    CorruptObjectErrors: V1_37, ApiServer, Followed, "AllowUnsafeMalformedObjectDeletion";
    /// The metrics of pods and nodes are also served in `metrics.k8s.io/v1`.
    StableMetrics: V1_37, ApiServer, Followed, "#139223";
    /// With `preventPodSchedulingIfMissing`, a CSIDriver keeps pods away from the nodes that lack
    /// it. The default is false.
    VolumeLimitScaling: V1_37, Scheduler, Named, "#140612";
    /// In a pod's own affinity terms, a `namespaceSelector` with `NotIn` or `DoesNotExist` no
    /// longer matches every namespace.
    NegativeNamespaceSelector: V1_37, Scheduler, Followed, "plugins/interpodaffinity";
    /// After a successful preemption, the scheduler's message names the node and counts the
    /// victims. A failure no longer says `no new claims to deallocate`.
    PreemptionMessage: V1_37, Scheduler, Followed, "#140180";
    /// A victim of a preemption no longer counts against further PodDisruptionBudgets once it
    /// violates one.
    FirstViolatedBudget: V1_37, Scheduler, Followed, "framework/preemption";
    /// The scheduler tries a pod again when a pod goes that matched one of its anti-affinity terms.
    /// Before, that pod had to match all of them.
    AnyAntiAffinityHint: V1_37, Scheduler, Followed, "#139161";
    /// Each image volume raises the size of images from which ImageLocality gives its highest
    /// score, as each container does.
    ImageVolumeThreshold: V1_37, Scheduler, Followed, "#138951";
    /// NodeName rejects the other nodes in PreFilter.
    NodeNamePreFilter: V1_37, Scheduler, Followed, "plugins/nodename";
    /// VolumeBinding prefers the nodes on which a pod's claims leave the most storage free, in new
    /// or in existing volumes.
    StorageCapacityScoring: V1_37, Scheduler, Followed, "KEP-4049";
    /// A scheduler that starts keeps the room of a nominated pod that has scheduling gates.
    GatedNomination: V1_37, Scheduler, Followed, "#139057";
    /// A StatefulSet follows `maxUnavailable`, which has the default 1. With the policy `Parallel`,
    /// it replaces all outdated pods that are not available at once. The gate was also on from
    /// 1.35.0 to 1.35.3, where one broken pod blocked a rollback; that is not simulated.
    MaxUnavailableStatefulSet: V1_37, Controllers, Followed, "KEP-961, #137926";
    /// A StatefulSet with the strategy `OnDelete` advances its `currentRevision` once all its pods
    /// are replaced.
    OnDeleteCompletes: V1_37, Controllers, Followed, "#136833";
    /// A HorizontalPodAutoscaler has a `generation`, and is synced at once when it is new or
    /// changed. Before, it waited for 15 s.
    HpaGeneration: V1_37, Controllers, Followed, "#138228, #138294";
    /// A HorizontalPodAutoscaler with an Object or External metric can have `minReplicas: 0`.
    ScaleToZero: V1_37, Controllers, Named, "#139648";
    /// A bound PersistentVolumeClaim has the condition `Unused`.
    UnusedClaimCondition: V1_37, Controllers, Followed, "#139620";
    /// The node controller reads a Lease from the API server before it marks the node as not Ready.
    LiveLeaseCheck: V1_37, Controllers, Named, "#138698";
    /// The sysctls `net.ipv4.tcp_slow_start_after_idle` and `net.ipv4.tcp_notsent_lowat` are safe.
    MoreSafeSysctls: V1_37, Kubelet, Followed, "#138389";
    /// Huge pages don't count as available memory when the kubelet decides about evictions.
    HugePageEviction: V1_37, Kubelet, Named, "#138127";
    /// A pod is evicted if a sidecar exceeds its own limit of ephemeral storage.
    SidecarStorageLimit: V1_37, Kubelet, Named, "#138462";
    /// While `PodReadyToStartContainers` is False, its reason is `PodSandboxNotReady`.
    SandboxReason: V1_37, Kubelet, Followed, "#135300";
    /// A projected volume can have ClusterTrustBundles and certificates for its pod.
    PodCertificates: V1_37, Kubelet, Named, "#139437, #139579";

    /// A LimitRange checks only the amounts that a resize changes.
    LimitRangeOfResize: V1_38, ApiServer, Named, "#142171";
    /// A spread constraint with `labelSelector: {}` counts all pods of the namespace.
    EmptySpreadSelector: V1_38, Scheduler, Followed, "#141340";
    /// Preemption respects a PodDisruptionBudget with an empty selector, and one that selects pods
    /// without labels.
    EmptyBudgetSelector: V1_38, Scheduler, Followed, "#141785";
    /// Volumes are detached at once from a node that was deleted.
    DetachFromDeletedNode: V1_38, Controllers, Named, "#136029";
    /// A StatefulSet with the policy `Parallel` shrinks even while a quota refuses its other pods.
    ShrinkDespiteQuota: V1_38, Controllers, Named, "#141057";
    /// An evicted pod stays Failed, even if its containers exit with 0.
    EvictedPodFails: V1_38, Kubelet, Named, "#142761";
}
