//! The cloud, as an autoscaler uses it. Its calls take no time.

use std::sync::Arc;

use clustersim_base::{Cause, Name, SortedMap, Time};
use clustersim_objects::{Node, Taint};
use clustersim_protocol::wire::Outbox;
use clustersim_protocol::wire::scaling::{Need, Offering, Owner, Price, Refusal, Removal};

use crate::catalog::Catalog;

/// A provider of machines.
pub trait Cloud {
    fn catalog(&self) -> &Arc<Catalog>;

    /// The machines that have been ordered and not returned, by the names of their nodes. These
    /// include the machines with which the run began.
    fn instances(&self) -> &SortedMap<Name, Instance>;

    /// Orders a machine, and returns the name of its node. The order or its refusal is recorded,
    /// and becomes the cause of `out`.
    fn order(&mut self, now: Time, order: Order, out: &mut Outbox) -> Result<Name, Refusal>;

    /// Why an order would be refused, if the cloud can tell. Nothing is recorded.
    fn would_refuse(&self, _order: &Order) -> Option<Refusal> {
        None
    }

    /// Turns a machine off for good. Does nothing if it has been returned.
    fn give_back(&mut self, now: Time, node: &str, why: Removal, out: &mut Outbox);

    /// Removes and returns the oldest event that the autoscaler has not seen.
    fn next_event(&mut self) -> Option<(CloudEvent, Cause)>;
}

/// A request for one machine.
#[derive(Clone, Debug)]
pub struct Order {
    pub owner: Owner,
    pub offering: Offering,
    /// The labels, taints, capacity and allocatable resources with which the node registers. The
    /// cloud adds the name, and the labels for host name, zone, region and rack.
    pub template: Node,
    /// Further taints, which the node loses when it is Ready and its DaemonSets' pods are, too.
    pub startup_taints: Vec<Taint>,
    pub need: Need,
}

/// A machine that has been ordered and not returned.
#[derive(Clone, Debug)]
pub struct Instance {
    /// `None` if no autoscaler manages it.
    pub owner: Option<Owner>,
    pub offering: Offering,
    pub price: Option<Price>,
    /// The Node that the machine registers, without conditions and start-up taints.
    pub node: Arc<Node>,
    pub startup_taints: Vec<Taint>,
    /// When the machine was ordered. For an imported node, this is the creation of its Node.
    pub ordered: Time,
    /// The fact of the order. [`Cause::NONE`] if the run began with the machine.
    pub cause: Cause,
}

/// A change in the cloud.
#[derive(Clone, Debug)]
pub enum CloudEvent {
    /// A machine has been ordered without the autoscaler: by a step, or by a node group in place of
    /// an interrupted machine.
    Ordered(Name),
    /// The cloud will take this spot machine back at `ends`.
    Interrupted { node: Name, ends: Time },
    /// The machine has been returned or taken back. Its Node may still exist.
    Gone { node: Name, owner: Option<Owner>, why: Removal },
}
