//! Facts about machines that come and go: what a node autoscaler or the cloud did, and why.
//!
//! These facts are saved and hashed by the names of their variants and fields. `words.rs` has their
//! sentences.

mod words;

use clustersim_base::{Duration, Name};
use clustersim_objects::Key;
use serde::{Deserialize, Serialize};

/// Millionths of a dollar per hour.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Price(pub u64);

impl Price {
    pub fn from_dollars(per_hour: f64) -> Price {
        Price((per_hour * 1e6).round() as u64)
    }

    /// Dollars per hour.
    pub fn dollars(self) -> f64 {
        self.0 as f64 / 1e6
    }
}

impl std::iter::Sum for Price {
    fn sum<I: Iterator<Item = Price>>(prices: I) -> Price {
        Price(prices.fold(0, |sum, price| sum.saturating_add(price.0)))
    }
}

/// Whether the cloud may take a machine back.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize)]
pub enum CapacityType {
    #[default]
    OnDemand,
    Spot,
}

impl CapacityType {
    /// The value of the label `karpenter.sh/capacity-type`.
    pub const fn name(self) -> &'static str {
        match self {
            CapacityType::OnDemand => "on-demand",
            CapacityType::Spot => "spot",
        }
    }
}

/// A kind of machine that can be ordered.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Offering {
    /// Empty if it is not known.
    pub instance_type: Name,
    pub zone: Name,
    pub capacity_type: CapacityType,
}

/// The set of nodes in which an autoscaler manages a machine.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Owner {
    /// A node group of the Cluster Autoscaler.
    Group(Name),
    /// A NodePool of Karpenter.
    Pool(Name),
}

impl Owner {
    pub fn name(&self) -> &Name {
        let (Owner::Group(name) | Owner::Pool(name)) = self;
        name
    }
}

/// What happened. The subject of the fact is a Node, unless the variant names another one.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub enum Scaling {
    Ordered {
        owner: Option<Owner>,
        offering: Offering,
        price: Option<Price>,
        need: Need,
    },
    /// The cloud refused an order. The subject is the actor that ordered.
    Refused {
        owner: Option<Owner>,
        offering: Offering,
        why: Refusal,
    },
    /// The machine runs, but its kubelet will never start.
    NeverJoins,
    /// The cloud takes the spot machine back after this time.
    Interrupted {
        notice: Duration,
    },
    /// An autoscaler begins to drain the node of this many pods.
    Removing {
        why: Removal,
        pods: u32,
    },
    /// The machine is off and no longer billed.
    Returned {
        why: Removal,
    },
    /// Recorded whenever the reason changes.
    Stays(Stay),
    /// The subject is a pod that an autoscaler has evicted or deleted. Pods of DaemonSets are left
    /// out.
    Evicted {
        node: Name,
        why: Removal,
    },
    /// The subject is a pod that a drain has left, so that it ends with its machine.
    Abandoned {
        node: Name,
        why: Removal,
    },
    /// The autoscaler gives up the drain, because it could not evict this pod in time.
    DrainFailed {
        pod: Key,
    },
    /// The subject is a Pending pod for which no machine is ordered. Recorded whenever the reasons
    /// change. A reason without an owner holds for all groups or pools.
    NoNode(Vec<(Option<Owner>, NoNode)>),
    /// The subject is a Pending pod that will fit on this ordered node.
    Awaits {
        node: Name,
    },
    /// The subject is the autoscaler. It won't grow this group for a time.
    BacksOff {
        owner: Owner,
        lasts: Duration,
    },
}

impl Scaling {
    /// Whether the subject is a pod that an autoscaler has ended.
    pub const fn is_move(&self) -> bool {
        matches!(self, Scaling::Evicted { .. } | Scaling::Abandoned { .. })
    }

    /// The kind of the fact in `events.csv`.
    pub const fn kind(&self) -> &'static str {
        match self {
            Scaling::Ordered { .. } => "MachineOrdered",
            Scaling::Refused { .. } => "MachineRefused",
            Scaling::NeverJoins => "MachineNeverJoins",
            Scaling::Interrupted { .. } => "MachineInterrupted",
            Scaling::Removing { .. } => "NodeRemoving",
            Scaling::Returned { .. } => "MachineReturned",
            Scaling::Stays(_) => "NodeStays",
            Scaling::Evicted { .. } => "PodMoved",
            Scaling::Abandoned { .. } => "PodAbandoned",
            Scaling::DrainFailed { .. } => "DrainFailed",
            Scaling::NoNode(_) => "NoNodeOrdered",
            Scaling::Awaits { .. } => "PodAwaitsNode",
            Scaling::BacksOff { .. } => "GroupBacksOff",
        }
    }
}

/// Why a machine is ordered.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub enum Need {
    /// This many pods have no room.
    Pods {
        first: Key,
        count: u32,
    },
    Replaces {
        nodes: Vec<Name>,
        why: Removal,
    },
    /// The group has fewer nodes than it must have.
    MinimumSize,
    /// `addNodes` or `replaceNodes`
    Step,
    /// Like `Pods`, but the first one still runs, on a node that is being removed.
    Move {
        first: Key,
        count: u32,
        leaves: Name,
    },
}

/// Why the cloud refuses an order.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Refusal {
    NoCapacity,
    /// The account's limit of machines or cores.
    Quota,
}

/// Why a node goes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub enum Removal {
    Empty,
    /// Its pods fit on other nodes, or on a cheaper one.
    Underutilized,
    Drifted,
    Expired,
    Interrupted,
    NotReady,
    NeverJoined,
    /// A client has deleted the Node or its NodePool.
    Deleted,
    /// `replaceNodes`
    Step,
}

impl Removal {
    /// Whether the autoscaler could have left the node alone.
    pub const fn is_voluntary(self) -> bool {
        matches!(self, Removal::Empty | Removal::Underutilized | Removal::Drifted)
    }
}

/// Why an autoscaler does not remove a node.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub enum Stay {
    /// A flag, a field of the NodePool or an annotation of the node forbids it. It is written as
    /// the user would write it: `consolidationPolicy: WhenEmpty`.
    Setting(Name),
    /// All figures are per cent of the node's allocatable amount.
    Utilized {
        resource: Name,
        requested: u32,
        by_daemon_sets: u32,
        threshold: u32,
    },
    AtMinimum {
        size: u32,
    },
    Pod {
        pod: Key,
        blocker: Blocker,
    },
    /// The pod fits on no other node. `reasons` are in the words of the scheduler.
    NoRoom {
        pod: Key,
        reasons: Name,
    },
    /// The pod fits on no other node, and no single node for all such pods is cheaper.
    NoCheaperNode {
        pod: Key,
        price: Price,
    },
    /// The NodePool allows spot machines, so the replacement must be one, and none is in stock.
    NoSpotCapacity,
    /// The pods would need this many new nodes.
    SeveralReplacements {
        nodes: u32,
    },
    /// A replacement of a spot node by another one needs more cheaper types.
    FewSpotTypes {
        cheaper: u32,
        needed: u32,
    },
    /// The score of the policy `Balanced` is too low. Both figures are in hundredths.
    SavesTooLittle {
        score: u32,
        needed: u32,
    },
    UnknownPrice,
    /// The NodePool's budget allows only this many nodes to be disrupted at once.
    NodeBudget {
        allowed: u32,
    },
    /// The time of this setting has not passed: `scale-down-unneeded-time`.
    Waits {
        setting: Name,
        lasts: Duration,
    },
    /// A pod that is Pending, or whose node is being removed, is expected on the node.
    Nominated,
    NotInitialized,
    /// Other nodes are being removed first.
    Queued,
    /// The node goes when its replacement is Ready.
    AwaitsReplacement {
        node: Name,
    },
    /// The autoscaler has stopped, because too many nodes are not Ready.
    ClusterUnhealthy,
    /// This Deployment runs the autoscaler, and has no ready pod.
    AutoscalerDown(Key),
    /// The node could go if Karpenter ignored the preferences of pods. `field` is the part of this
    /// pod's spec that has one: `podAntiAffinity`.
    Preference {
        pod: Key,
        field: Name,
    },
    /// A cheaper replacement exists, and the cloud has refused it.
    SoldOut {
        instance_type: Name,
        price: Price,
    },
    /// This type would hold the pods and is cheaper elsewhere, but has no price in the region.
    UnpricedReplacement {
        instance_type: Name,
    },
}

/// Why a pod keeps its node.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub enum Blocker {
    /// This PodDisruptionBudget allows no further disruption.
    Budget(Key),
    SeveralBudgets,
    /// `karpenter.sh/do-not-disrupt: "true"`
    Annotation(Name),
    /// A pod of kube-system without a PodDisruptionBudget.
    SystemPod,
    NoController,
    /// The kind of the pod's controller.
    CustomController(Name),
    /// The name of the volume.
    LocalStorage(Name),
    /// The error of the API server.
    EvictionRefused(Name),
}

/// Why a group or pool orders no node for a pod.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub enum NoNode {
    /// The pod would not fit on a new node. The text is in the words of the scheduler.
    Unfit(Name),
    /// No instance type has enough room for the pod and the DaemonSets. It has the resource that
    /// all types lack, if there is one.
    TooLarge(Option<Name>),
    /// The pod and the pool, or its instance types, have no common value of this label.
    Requirement(Name),
    AtMaximum {
        size: u32,
    },
    /// A limit, as the user would write it: `limits.cpu: 100`.
    Limit(Name),
    BackedOff,
    /// The autoscaler ignores pods that are younger than this.
    TooNew {
        age: Duration,
    },
    /// The pod fits on this node, which exists.
    HasRoom(Name),
    Refused(Refusal),
    /// The pod's priority is below this one.
    Expendable {
        cutoff: i64,
    },
    /// Too many nodes are not Ready.
    Unhealthy,
    /// There is no valid group or pool.
    NoOwner,
    /// This Deployment runs the autoscaler, and has no ready pod.
    AutoscalerDown(Key),
    /// No instance type meets the pool's own requirements for this label.
    NoType(Name),
}
