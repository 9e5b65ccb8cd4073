//! Node autoscalers: the Cluster Autoscaler ([`cluster_autoscaler`]) and Karpenter ([`karpenter`]).
//!
//! Each is a [`Policy`], which only decides. The actor [`Autoscaler`] does what both need: it
//! watches the API, keeps a [`Fit`] for questions to the scheduler's filters, edits and drains
//! nodes, and deletes the Nodes of machines that are gone. Machines come from a [`Cloud`].
//!
//! A policy answers "would these pods fit?" with a *trial*: it changes the snapshot in the [`Fit`],
//! asks the filters, and undoes the changes before it returns. It records a typed reason for each
//! node that stays and each pod that gets no node. It is woken only by a change or at a time that
//! it has named, so an idle cluster costs nothing.

mod actor;
mod budgets;
pub mod catalog;
mod cloud;
pub mod cluster_autoscaler;
mod context;
mod drains;
mod edits;
mod fit;
pub mod karpenter;

pub use actor::Autoscaler;
pub use budgets::Budgets;
pub use cloud::{Cloud, CloudEvent, Instance, Order};
use clustersim_base::planted::Planted;
use clustersim_base::{Name, Time};
use clustersim_objects::{Key, Kind};
use clustersim_protocol::client::Change;
pub use context::Context;
pub use drains::{DrainRules, Hold, PodRule};
pub use edits::NodeEdit;
pub use fit::{Fit, UndoMark, is_movable, is_of_daemon_set, is_unschedulable};

/// The node autoscalers of a cluster.
#[derive(Clone, Debug, Default)]
pub struct Config {
    pub groups: Option<cluster_autoscaler::Config>,
    pub pools: Option<karpenter::Config>,
    /// A deliberate bug, to test that the invariant checks find it.
    pub planted: Planted,
}

/// The decisions of one autoscaler.
pub trait Policy {
    fn boxed_clone(&self) -> Box<dyn Policy>;

    /// The source of its Event objects.
    fn component(&self) -> &'static str;

    /// The Deployment that runs the autoscaler in the cluster. While it has no ready pod,
    /// [`Policy::run`] is not called.
    fn deployment(&self) -> Option<&Key>;

    /// Whether the policy needs a served kind. The cache always has the kinds that the scheduler
    /// watches, DaemonSets and Deployments.
    fn watches(&self, _kind: Kind) -> bool {
        false
    }

    /// An object has changed, and the context has the change. The first list is not reported, and
    /// neither are heartbeats.
    fn changed(&mut self, change: &Change, cx: &mut Context<'_>);

    /// Something has happened to a machine, which may belong to another policy. The cause of
    /// `cx.out` is that of the notice.
    fn noticed(&mut self, notice: &ScalingNotice, cx: &mut Context<'_>);

    /// Called when the cache is first complete, before any other call with a context.
    fn start(&mut self, cx: &mut Context<'_>);

    /// While `keeps` is true, no scale-down, consolidation, drift or expiry begins.
    fn keep_nodes(&mut self, keeps: bool, now: Time);

    /// When [`Policy::run`] has something to do. Must be O(1).
    fn deadline(&self) -> Time;

    /// Makes the decisions that are due. It must undo its changes of `cx.fit`.
    fn run(&mut self, cx: &mut Context<'_>);
}

/// A notification for a [`Policy`] that does not come from the API.
#[derive(Clone, Debug)]
pub enum ScalingNotice {
    Cloud(CloudEvent),
    /// The drain of this node has reached [`DrainRules::gives_up`]. The node keeps its taints.
    DrainFailed(Name),
}

impl Clone for Box<dyn Policy> {
    fn clone(&self) -> Self {
        self.boxed_clone()
    }
}
