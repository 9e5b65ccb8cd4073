//! What a [`Policy`](crate::Policy) can read and do.

use clustersim_base::planted::Planted;
use clustersim_base::{Cause, Map, Name, SortedMap, Time};
use clustersim_objects::Key;
use clustersim_protocol::client::Cache;
use clustersim_protocol::wire::fact::{Fact, Subject, What};
use clustersim_protocol::wire::scaling::{NoNode, Owner, Removal, Scaling, Stay};
use clustersim_protocol::wire::{ObjectEvent, Outbox};

use crate::drains::Drains;
use crate::edits::Edits;
use crate::{Budgets, Cloud, DrainRules, Fit, NodeEdit, is_movable};

/// The cluster and the cloud during one call of a policy. Each action has the current cause of
/// `out`.
pub struct Context<'a> {
    pub now: Time,
    pub cache: &'a Cache,
    pub budgets: &'a Budgets,
    /// The pods that are [unschedulable](crate::is_unschedulable), each with the change that made
    /// it so. Pods of DaemonSets are left out.
    pub pending: &'a SortedMap<Key, Cause>,
    pub fit: &'a mut Fit,
    pub cloud: &'a mut dyn Cloud,
    pub out: &'a mut Outbox,
    pub planted: Planted,
    pub(crate) component: &'static str,
    pub(crate) edits: &'a mut Edits,
    pub(crate) drains: &'a mut Drains,
    pub(crate) notes: &'a mut Notes,
}

/// The last recorded reason of each autoscaler about each object.
#[derive(Clone, Default)]
pub(crate) struct Notes(Map<Key, Vec<(&'static str, Scaling)>>);

impl Notes {
    /// Records a reason unless it equals the last recorded one. Returns whether it is new. The
    /// cause of `out` stays as it is.
    pub fn note(&mut self, by: &'static str, about: Key, what: Scaling, out: &mut Outbox) -> bool {
        let notes = self.0.entry(about.clone()).or_default();
        if notes.iter().any(|(author, last)| *author == by && *last == what) {
            return false;
        }
        notes.retain(|(author, _)| *author != by);
        notes.push((by, what.clone()));
        let cause = out.cause();
        out.record(fact(about, what));
        out.because(cause);
        true
    }

    pub fn forget(&mut self, key: &Key) {
        self.0.remove(key);
    }
}

pub(crate) fn fact(about: Key, what: Scaling) -> Fact {
    Fact::new(Subject::Object(about), What::Scaling(Box::new(what)))
}

impl Context<'_> {
    /// Changes a Node. The change is repeated until it succeeds or the Node is gone.
    pub fn edit(&mut self, node: &Name, edit: NodeEdit) {
        self.edits.add(self.now, node, edit, self.out.cause());
    }

    /// Drains a node after its edits, returns its machine, and deletes its Node. A second call for
    /// the same node replaces reason and rules. The recorded fact becomes the cause of `out`.
    pub fn remove(&mut self, node: &Name, why: Removal, rules: DrainRules) {
        let pods = self.cache.pods_on(node).filter(|(_, pod)| pod.object.as_pod().is_some_and(is_movable)).count();
        self.notes.forget(&Key::node(node));
        let cause = self.out.record(fact(Key::node(node), Scaling::Removing { why, pods: pods as u32 }));
        self.drains.begin(self.now, node, (self.component, why, cause), rules);
    }

    /// Whether a node is being drained, or its machine is gone and its Node is not.
    pub fn is_going(&self, node: &str) -> bool {
        self.drains.has(node) || self.edits.deletes(node)
    }

    /// Records why a node is not removed, if the reason is new. Returns whether it is.
    pub fn stays(&mut self, node: &str, why: Stay) -> bool {
        self.notes.note(self.component, Key::node(node), Scaling::Stays(why), self.out)
    }

    /// Records why no node is ordered for a pod, if the reasons are new. Returns whether they are.
    pub fn no_node(&mut self, pod: &Key, reasons: Vec<(Option<Owner>, NoNode)>) -> bool {
        self.notes.note(self.component, pod.clone(), Scaling::NoNode(reasons), self.out)
    }

    /// Records that a pod will fit on an ordered node, if that is new. Returns whether it is.
    pub fn awaits(&mut self, pod: &Key, node: &Name) -> bool {
        self.notes.note(self.component, pod.clone(), Scaling::Awaits { node: node.clone() }, self.out)
    }

    /// Reports an event for `kubectl get events`.
    pub fn event(&mut self, mut event: ObjectEvent) {
        // The version of a Node depends on whether its heartbeats sleep.
        event.about.revision = clustersim_base::Revision::ZERO;
        self.out.event(self.component, event);
    }
}
