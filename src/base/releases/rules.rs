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
    /// A rejection by the scheduler says `node(s) had untolerated taint(s)`, without the taint.
    TaintlessRejection: V1_35, Scheduler, Followed, "#134740";
    /// The scheduler sets `nominatedNodeName` before a binding that has to wait for volumes.
    NominationBeforeBinding: V1_35, Scheduler, Followed, "#135103";
    /// DynamicResources is among the plugins that score, with 0 for a pod without claims.
    DynamicResourcesScore: V1_35, Scheduler, Followed, "plugins/dynamicresources";
    /// A HorizontalPodAutoscaler can have its own `tolerance` in `behavior.scaleUp` and
    /// `behavior.scaleDown`.
    HpaConfigurableTolerance: V1_35, Controllers, Followed, "KEP-4951";
    /// A container can have its own `restartPolicy` and `restartPolicyRules`.
    ContainerRestartRules: V1_35, Kubelet, Followed, "KEP-5307";
    /// A container that crashes repeatedly is restarted when its back-off ends, plus up to half of
    /// the time that was left of it. Before, the kubelet checked every 10 to 15 s.
    RetryAtEndOfBackoff: V1_35, Kubelet, Followed, "#133066";
    /// The Event `FreeDiskSpaceFailed` says how full the disk is.
    DiskShortageMessage: V1_35, Kubelet, Followed, "#132578";

    /// NodeResourcesBalancedAllocation scores how much a pod improves the balance of a node,
    /// instead of the balance that results. This changes the best node for many pods.
    BalanceByImprovement: V1_36, Scheduler, Followed, "#135573";
    /// ImageLocality counts the images of image volumes.
    ImageVolumeLocality: V1_36, Scheduler, Followed, "#130231";
    /// More changes of pods let the scheduler try a pod again that waits for its pod affinity.
    AffinityQueueingHints: V1_36, Scheduler, Followed, "#135325, #135394";
    /// A started container appears in the pod's status at once, instead of up to one second later.
    PlegOnDemandRelist: V1_36, Kubelet, Followed, "#137362";

    /// In a pod's own affinity terms, a `namespaceSelector` with `NotIn` or `DoesNotExist` no
    /// longer matches every namespace.
    NegativeNamespaceSelector: V1_37, Scheduler, Followed, "plugins/interpodaffinity";
    /// After a successful preemption, the scheduler's message names the node and counts the
    /// victims. A failure no longer says `no new claims to deallocate`.
    PreemptionMessage: V1_37, Scheduler, Followed, "#140180";
    /// NodeName rejects the other nodes in PreFilter.
    NodeNamePreFilter: V1_37, Scheduler, Followed, "plugins/nodename";
    /// VolumeBinding prefers the nodes that have the most free storage for a pod's new volumes.
    StorageCapacityScoring: V1_37, Scheduler, Followed, "KEP-4049";
    /// The nomination of a pod with scheduling gates holds its room on the node.
    GatedNomination: V1_37, Scheduler, Followed, "#139057";
    /// A StatefulSet follows `maxUnavailable`, which has the default 1. With the policy `Parallel`,
    /// it replaces all outdated pods that are not available at once. The gate was also on from
    /// 1.35.0 to 1.35.3, where one broken pod blocked a rollback; that is not simulated.
    MaxUnavailableStatefulSet: V1_37, Controllers, Followed, "KEP-961, #137926";
    /// A StatefulSet with the strategy `OnDelete` advances its `currentRevision` once all its pods
    /// are replaced.
    OnDeleteCompletes: V1_37, Controllers, Followed, "#136833";

    /// A spread constraint with `labelSelector: {}` counts all pods of the namespace.
    EmptySpreadSelector: V1_38, Scheduler, Followed, "#141340";
    /// Preemption respects a PodDisruptionBudget with an empty selector.
    EmptyBudgetSelector: V1_38, Scheduler, Followed, "#141785";
}
