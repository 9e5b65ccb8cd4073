//! The sentences of the facts about machines that come and go.

use std::fmt::{Display, Formatter, Result};

use clustersim_base::words::{count, listed};
use clustersim_objects::Key;

use super::{Blocker, CapacityType, Need, NoNode, Offering, Owner, Price, Refusal, Removal, Scaling, Stay};

/// `shop/web`
fn named(key: &Key) -> String {
    format!("{}/{}", key.namespace(), key.name())
}

/// `$0.096`, `$12.50`
impl Display for Price {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        let digits = if self.0 < 1_000_000 && !self.0.is_multiple_of(10_000) { 3 } else { 2 };
        write!(f, "${:.digits$}", self.dollars())
    }
}

/// `spot m5.large in zone-a`
impl Display for Offering {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        let spot = if self.capacity_type == CapacityType::Spot { "spot " } else { "" };
        let kind = if self.instance_type.is_empty() { "machine" } else { &self.instance_type };
        write!(f, "{spot}{kind} in {}", self.zone)
    }
}

impl Display for Owner {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        match self {
            Owner::Group(name) => write!(f, "node group {name}"),
            Owner::Pool(name) => write!(f, "NodePool {name}"),
        }
    }
}

impl Display for Scaling {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        let of = |owner: &Option<Owner>| owner.as_ref().map(|owner| format!(" for {owner}")).unwrap_or_default();
        match self {
            Scaling::Ordered { owner, offering, price, need } => {
                let price = price.map(|price| format!(", {price} an hour")).unwrap_or_default();
                write!(f, "ordered{} ({offering}{price}): {need}", of(owner))
            }
            Scaling::Refused { owner, offering, why } => write!(f, "got no {offering}{}: {why}", of(owner)),
            Scaling::NeverJoins => f.write_str("the machine runs, but its kubelet never starts"),
            Scaling::Interrupted { notice } => write!(f, "spot interruption with a notice of {}", notice.to_go()),
            Scaling::Removing { why, pods: 0 } => write!(f, "removal begins: {why}"),
            Scaling::Removing { why, pods } => write!(f, "drain of {} begins: {why}", count(*pods as usize, "pod")),
            Scaling::Returned { why } => write!(f, "returned to the cloud: {why}"),
            Scaling::Stays(why) => write!(f, "stays: {why}"),
            Scaling::Evicted { node, why } => write!(f, "evicted from {node}: {why}"),
            Scaling::Abandoned { node, why } => write!(f, "ends with {node}, without an eviction: {why}"),
            Scaling::DrainFailed { pod } => write!(f, "the drain is given up: pod {} was not evicted", named(pod)),
            Scaling::NoNode(reasons) => {
                let reason = |(owner, why): &(Option<Owner>, NoNode)| match owner {
                    Some(owner) => format!("{owner}: {why}"),
                    None => why.to_string(),
                };
                write!(f, "no node is ordered ({})", reasons.iter().map(reason).collect::<Vec<_>>().join("; "))
            }
            Scaling::Awaits { node } => write!(f, "waits for the new node {node}"),
            Scaling::BacksOff { owner, lasts } => write!(f, "{owner} backs off for {}", lasts.to_go()),
        }
    }
}

impl Display for Need {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        match self {
            Need::Pods { first, count: 0 | 1 } => write!(f, "pod {} has no room", named(first)),
            Need::Pods { first, count } => {
                write!(f, "{count} pods have no room, such as {}", named(first))
            }
            Need::Move { first, count: 0 | 1, leaves: node } => {
                write!(f, "pod {} must leave {node}", named(first))
            }
            Need::Move { first, count, leaves: node } => {
                write!(f, "{count} pods need a node, such as {}, which must leave {node}", named(first))
            }
            Need::Replaces { nodes, why } => {
                let names: Vec<&str> = nodes.iter().map(|node| node.as_str()).collect();
                let nodes = if names.len() > 3 { count(names.len(), "node") } else { listed(&names) };
                write!(f, "it replaces {nodes} ({})", why.name())
            }
            Need::MinimumSize => f.write_str("the group is below its minimum size"),
            Need::Step => f.write_str("a step asks for it"),
        }
    }
}

impl Display for Refusal {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        f.write_str(match self {
            Refusal::NoCapacity => "the cloud has no capacity",
            Refusal::Quota => "the cloud's limit is reached",
        })
    }
}

impl Removal {
    /// A word or two for tables.
    pub const fn name(self) -> &'static str {
        match self {
            Removal::Empty => "empty",
            Removal::Underutilized => "underutilized",
            Removal::Drifted => "drifted",
            Removal::Expired => "expired",
            Removal::Interrupted => "interrupted",
            Removal::NotReady => "not Ready",
            Removal::NeverJoined => "never joined",
            Removal::Deleted => "deleted",
            Removal::Step => "replaced",
        }
    }
}

impl Display for Removal {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        f.write_str(match self {
            Removal::Empty => "the node is empty",
            Removal::Underutilized => "the node is underutilized",
            Removal::Drifted => "the node no longer matches its NodePool",
            Removal::Expired => "the node has expired",
            Removal::Interrupted => "the cloud takes the spot machine back",
            Removal::NotReady => "the node is not Ready",
            Removal::NeverJoined => "the node did not join in time",
            Removal::Deleted => "the Node or its NodePool was deleted",
            Removal::Step => "a step replaces the node",
        })
    }
}

impl Display for Stay {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        match self {
            Stay::Setting(setting) => write!(f, "the setting {setting} keeps it"),
            Stay::Utilized { resource, requested, by_daemon_sets, threshold } => {
                write!(f, "pods request {requested} % of its {resource}, and the threshold is {threshold} %")?;
                match requested.saturating_sub(*by_daemon_sets) <= *threshold && *by_daemon_sets > 0 {
                    true => write!(f, "; DaemonSets alone request {by_daemon_sets} %"),
                    false => Ok(()),
                }
            }
            Stay::AtMinimum { size } => write!(f, "its group is at its minimum size of {size}"),
            Stay::Pod { pod, blocker } => write!(f, "pod {} {blocker}", named(pod)),
            Stay::NoRoom { pod, reasons } if reasons.is_empty() => write!(f, "pod {} has no other node", named(pod)),
            Stay::NoRoom { pod, reasons } => write!(f, "pod {} fits on no other node ({reasons})", named(pod)),
            Stay::NoCheaperNode { pod, price } => {
                write!(f, "pod {} fits on no other node, and no replacement is below {price} an hour", named(pod))
            }
            Stay::NoSpotCapacity => {
                f.write_str("its replacement must be a spot machine, and the cheaper ones are sold out")
            }
            Stay::SeveralReplacements { nodes } => write!(f, "its pods would need {nodes} new nodes"),
            Stay::FewSpotTypes { cheaper, needed } => {
                write!(f, "a spot node is replaced only if {needed} spot types are cheaper, not {cheaper}")
            }
            Stay::SavesTooLittle { score, needed } => {
                let [score, needed] = [score, needed].map(|hundredths| f64::from(*hundredths) / 100.0);
                write!(f, "the saving is too small for the disruption (score {score:.2}, needed {needed:.2})")
            }
            Stay::UnknownPrice => f.write_str("its price is unknown, so no replacement is known to be cheaper"),
            Stay::NodeBudget { allowed: 0 } => f.write_str("the budget of its NodePool allows no disruption now"),
            Stay::NodeBudget { allowed } => {
                let nodes = count(*allowed as usize, "node");
                write!(f, "the budget of its NodePool allows only {nodes} to go or be NotReady at a time")
            }
            Stay::Waits { setting, lasts } => write!(f, "{setting} ({}) has not passed", lasts.to_go()),
            Stay::Nominated => f.write_str("it is reserved for a pod that is Pending, or must leave its node"),
            Stay::NotInitialized => f.write_str("it is not initialized"),
            Stay::Queued => f.write_str("other nodes are removed first"),
            Stay::AwaitsReplacement { node } => write!(f, "its replacement {node} is not Ready yet"),
            Stay::ClusterUnhealthy => NoNode::Unhealthy.fmt(f),
            Stay::AutoscalerDown(deployment) => NoNode::AutoscalerDown(deployment.clone()).fmt(f),
            Stay::Preference { pod, field } => write!(
                f,
                "Karpenter treats the preference in {field} of pod {} as a requirement; with preferencePolicy: \
                 Ignore the node could go",
                named(pod)
            ),
            Stay::SoldOut { instance_type, price } => {
                write!(f, "a {instance_type} for {price} an hour could replace it, but the cloud has no capacity")
            }
            Stay::UnpricedReplacement { instance_type } => {
                write!(f, "a {instance_type} may be cheaper, but its price in this region is unknown")
            }
        }
    }
}

/// The words follow the name of the pod.
impl Display for Blocker {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        match self {
            Blocker::Budget(budget) => write!(f, "is protected by the budget {}", named(budget)),
            Blocker::SeveralBudgets => f.write_str("has more than one PodDisruptionBudget"),
            Blocker::Annotation(annotation) => write!(f, "has the annotation {annotation}"),
            Blocker::SystemPod => f.write_str("is in kube-system and has no PodDisruptionBudget"),
            Blocker::CustomController(kind) => write!(f, "belongs to a {kind}, which the autoscaler does not know"),
            Blocker::NoController => f.write_str("has no controller"),
            Blocker::LocalStorage(volume) => write!(f, "has the local volume {volume}"),
            Blocker::EvictionRefused(error) => write!(f, "can't be evicted: {error}"),
        }
    }
}

impl Display for NoNode {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        match self {
            NoNode::Unfit(reasons) => write!(f, "the pod would not fit on a new node: {reasons}"),
            NoNode::TooLarge(Some(resource)) => write!(f, "no instance type has enough {resource} for the pod"),
            NoNode::TooLarge(None) => f.write_str("no instance type has room for the pod and the DaemonSets"),
            NoNode::Requirement(label) => write!(f, "no possible node has a value of {label} that the pod accepts"),
            NoNode::AtMaximum { size } => write!(f, "it has its maximum size of {size}"),
            NoNode::Limit(limit) => write!(f, "a new node would exceed {limit}"),
            NoNode::TooNew { age } => write!(f, "the pod is not yet {} old", age.to_go()),
            NoNode::HasRoom(node) => write!(f, "the pod is expected on the node {node}"),
            NoNode::BackedOff => f.write_str("it backs off after a failed scale-up"),
            NoNode::Refused(why) => why.fmt(f),
            NoNode::Expendable { cutoff } => write!(f, "the pod's priority is below {cutoff}"),
            NoNode::Unhealthy => f.write_str("scaling has stopped, because too many nodes are not Ready"),
            NoNode::NoType(label) => write!(f, "no instance type meets its own requirements for {label}"),
            NoNode::NoOwner => f.write_str("there is no node group or NodePool"),
            NoNode::AutoscalerDown(deployment) => write!(f, "the autoscaler {} has no ready pod", named(deployment)),
        }
    }
}
