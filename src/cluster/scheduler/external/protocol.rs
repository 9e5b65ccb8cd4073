//! The lines of JSON between the scheduler and an external policy.
//! `docs/reference/policy-protocol.md` describes them for the policy's author.

use clustersim_base::{Name, SortedMap};
use clustersim_objects::gang::Gang;
use clustersim_objects::{Labels, Taint, TaintEffect};
use serde::ser::SerializeMap;
use serde::{Deserialize, Serialize, Serializer};

use crate::pods::Amounts;
use crate::trace::{ESTIMATE_ANNOTATION, QUEUE_LABEL};
use crate::{NodeInfo, PodInfo};

/// New fields and new types of events don't raise it.
pub const VERSION: u32 = 1;

/// A change, or the response to a decision. Times are seconds since the start of the run.
#[derive(Serialize)]
#[serde(tag = "type", rename_all = "camelCase")]
pub enum Event<'a> {
    Node {
        node: &'a str,
        #[serde(flatten)]
        offer: NodeOffer<'a>,
        free: Resources<'a>,
    },
    NodeRemoved {
        node: &'a str,
    },
    Pending {
        time: f64,
        #[serde(flatten)]
        pod: PodDescription<'a>,
        #[serde(skip_serializing_if = "std::ops::Not::not")]
        constrained: bool,
    },
    Bound {
        time: f64,
        #[serde(flatten)]
        pod: PodDescription<'a>,
        node: &'a str,
        free: Resources<'a>,
    },
    Ended {
        time: f64,
        pod: &'a str,
        reason: EndReason,
        #[serde(skip_serializing_if = "Option::is_none")]
        node: Option<&'a str>,
        #[serde(skip_serializing_if = "Option::is_none")]
        free: Option<Resources<'a>>,
    },
    StorageChanged,
    Feasible {
        pod: &'a str,
        nodes: Vec<&'a str>,
    },
    Refused {
        pods: Vec<&'a str>,
        reason: &'a str,
    },
    PreemptionFailed {
        pod: &'a str,
    },
}

/// Why a pod has left the queue or its node.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum EndReason {
    Succeeded,
    Failed,
    Deleted,
    Preempted,
    /// The pod is announced again: its spec has changed, or its binding has failed.
    Changed,
}

#[derive(Serialize, Hash)]
pub struct NodeOffer<'a> {
    schedulable: bool,
    allocatable: Resources<'a>,
    labels: &'a Labels,
    taints: &'a [Taint],
}

impl NodeOffer<'_> {
    pub fn of(node: &NodeInfo) -> NodeOffer<'_> {
        let repels = node.taints().iter().any(|taint| taint.effect != TaintEffect::PreferNoSchedule);
        NodeOffer {
            schedulable: !repels && !node.node().spec.unschedulable,
            allocatable: Resources { amounts: &node.allocatable, less: None, pods: node.allowed_pods },
            labels: node.labels(),
            taints: node.taints(),
        }
    }
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct PodDescription<'a> {
    pod: &'a str,
    requests: Resources<'a>,
    priority: i64,
    labels: &'a Labels,
    #[serde(skip_serializing_if = "Option::is_none")]
    queue: Option<&'a Name>,
    #[serde(skip_serializing_if = "Option::is_none")]
    gang: Option<Name>,
    #[serde(skip_serializing_if = "Option::is_none")]
    gang_size: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    estimate: Option<f64>,
}

impl PodDescription<'_> {
    pub fn of<'a>(name: &'a str, info: &'a PodInfo) -> PodDescription<'a> {
        let annotations = &info.pod().meta.annotations;
        let gang = Gang::of(info.pod());
        PodDescription {
            pod: name,
            requests: Resources { amounts: &info.shape.requests, less: None, pods: 1 },
            priority: info.shape.priority,
            labels: info.labels(),
            queue: info.labels().get(QUEUE_LABEL),
            gang_size: gang.as_ref().map(|gang| gang.size).filter(|size| *size > 0),
            gang: gang.map(|gang| gang.name),
            estimate: annotations.get(ESTIMATE_ANNOTATION).and_then(|seconds| seconds.parse().ok()),
        }
    }
}

/// A map from the names of resources to `amounts` minus `less`.
#[derive(Hash)]
pub struct Resources<'a> {
    amounts: &'a Amounts,
    less: Option<&'a Amounts>,
    pods: i64,
}

impl Resources<'_> {
    pub fn free_on(node: &NodeInfo) -> Resources<'_> {
        Resources { amounts: &node.allocatable, less: Some(&node.requested), pods: node.allowed_pods - node.pod_count }
    }
}

impl Serialize for Resources<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let nothing = Amounts::default();
        let less = self.less.unwrap_or(&nothing);
        let mut map = serializer.serialize_map(None)?;
        map.serialize_entry("cpu", &(self.amounts.cpu - less.cpu))?;
        map.serialize_entry("memory", &(self.amounts.memory - less.memory))?;
        map.serialize_entry("pods", &self.pods)?;
        if self.amounts.ephemeral > 0 {
            map.serialize_entry("ephemeral-storage", &(self.amounts.ephemeral - less.ephemeral))?;
        }
        for (name, amount) in self.amounts.scalars.iter().filter(|(_, amount)| *amount > 0) {
            map.serialize_entry(name, &(amount - less.scalar(name)))?;
        }
        map.end()
    }
}

/// An item of the policy's response.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub enum PolicyDecision {
    /// The node of each pod. A rejection by a filter is an error.
    Bind(SortedMap<Name, Name>),
    /// The same, but a rejection only undoes this decision. Without a node, the scores choose one.
    TryBind(SortedMap<Name, Option<Name>>),
    Preempt {
        pod: Name,
        #[serde(rename = "for")]
        preemptor: Name,
    },
    Feasible(Name),
    Wake(f64),
}
