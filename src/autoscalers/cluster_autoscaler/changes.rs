//! Follows the API. Only a change that can alter a decision requests a pass.

use std::sync::Arc;

use clustersim_base::{Cause, Time};
use clustersim_objects::{Key, Kind, Node, Object, Pod};
use clustersim_protocol::client::Change;

use super::members::{GroupHistory, MachinePhase};
use super::unneeded::{CachedEligibility, Removability};
use super::{ClusterAutoscaler, template};
use crate::{Context, is_unschedulable};

impl ClusterAutoscaler {
    pub(super) fn follow(&mut self, change: &Change, cx: &Context<'_>) {
        let versions = [&change.old, &change.new].map(|it| it.as_ref().map(|stored| &*stored.object));
        let kind = change.kind();
        let matters = if kind == Kind::Pod {
            self.follow_pod(cx.now, change, versions.map(|it| it.and_then(Object::as_pod)))
        } else if kind == Kind::Node {
            self.follow_node(cx.now, change, versions.map(|it| it.and_then(Object::as_node)))
        } else if kind == Kind::PodDisruptionBudget {
            let budgets = versions.map(|it| it.and_then(Object::as_pod_disruption_budget));
            let [old, new] = budgets.map(|it| it.map(|it| (it.status.disruptions_allowed, &it.spec.selector)));
            if new.is_none() || new.map(|it| it.0) > old.map(|it| it.0) {
                self.allowed_by.entry(change.key.clone()).and_modify(|cause| *cause = change.cause);
            }
            old != new
        } else if kind == Kind::DaemonSet {
            let [old, new] = versions.map(|it| it.and_then(Object::as_daemon_set).map(|it| &it.spec.template.spec));
            old != new
        } else if self.config.deployment.as_ref() == Some(&change.key) {
            if cx.cache.deployment(&change.key).is_none_or(|it| it.status.ready_replicas == 0) {
                self.lose_memory();
            }
            true
        } else {
            kind == Kind::Namespace || kind.is_of_volumes()
        };
        if matters {
            self.note_change(cx.now);
        }
    }

    pub(super) fn note_change(&mut self, now: Time) {
        self.has_changes = true;
        self.schedule.look_at(now);
    }

    /// Forgets all timers and back-offs, as a restarted autoscaler does.
    fn lose_memory(&mut self) {
        self.histories.fill(GroupHistory::default());
        self.members.values_mut().for_each(|member| (member.verdict, member.stay) = (Removability::Open, None));
    }

    fn follow_pod(&mut self, now: Time, change: &Change, [old, new]: [Option<&Pod>; 2]) -> bool {
        let counts = |pod: &&Pod| (pod.node.is_some() && !pod.status.phase.is_terminal()) || is_unschedulable(pod);
        let (old, new) = (old.filter(counts), new.filter(counts));
        let is_same = |(old, new): (&Pod, &Pod)| {
            old.occupies_the_same_as(new)
                && old.meta == new.meta
                && old.status.nominated_node_name == new.status.nominated_node_name
        };
        if old.or(new).is_none() || old.zip(new).is_some_and(is_same) {
            return false;
        }
        self.index_pod(&change.key, new);
        if old.is_none() && new.is_some_and(is_unschedulable) {
            self.schedule.hurry(now);
        }
        // A pod that leaves a node or changes on it may free the node.
        for (pod, frees) in [(old, true), (new, false)] {
            let Some(node) = pod.and_then(|pod| pod.node.as_ref()) else { continue };
            if frees {
                self.room_made_by = change.cause;
            }
            if let Some(member) = self.members.get_mut(node) {
                member.usage = CachedEligibility::UNKNOWN;
                if frees && member.is_registered() && !member.verdict.is_unneeded() {
                    member.cause = change.cause;
                }
            }
        }
        true
    }

    pub(super) fn index_pod(&mut self, key: &Key, pod: Option<&Pod>) {
        if pod.is_some_and(|pod| pod.node.is_some() && self.is_expendable(pod)) {
            self.expendable.insert(key.clone());
        } else {
            self.expendable.remove(key);
        }
    }

    fn follow_node(&mut self, now: Time, change: &Change, [old, new]: [Option<&Node>; 2]) -> bool {
        let name = &change.object().meta().name;
        let [before, after] =
            [old, new].map(|it| it.map(|node| (node.is_ready(), &node.meta, &node.status.allocatable)));
        if before == after && old.map(|it| &it.spec) == new.map(|it| &it.spec) {
            return false;
        }
        if new.is_some_and(|node| !node.is_ready()) {
            self.unready.insert(name.clone());
        } else {
            self.unready.remove(name);
        }
        if new.is_some_and(takes_pods) && !old.is_some_and(takes_pods) {
            self.room_made_by = change.cause;
        }
        let Some(member) = self.members.get_mut(name) else { return true };
        member.usage = CachedEligibility::UNKNOWN;
        if member.is_awaited() && new.is_some_and(Node::has_joined) {
            member.phase = MachinePhase::Registered;
            self.deleted.remove(name);
        } else if let (true, Some(old), None) = (member.is_registered(), old, new) {
            // The machine still runs, so the autoscaler treats it as one that is starting.
            member.phase = MachinePhase::Awaited { since: now, expected: Arc::new(template::like(old)) };
            (member.verdict, member.has_soft_taint, member.cause) = (Removability::Open, false, change.cause);
            self.deleted.insert(name.clone());
        } else if member.is_registered() && before != after && change.cause != Cause::NONE {
            member.cause = change.cause;
        }
        true
    }
}

pub fn takes_pods(node: &Node) -> bool {
    node.has_joined() && !node.spec.unschedulable
}
