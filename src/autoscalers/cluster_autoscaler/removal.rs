//! Taints and drains nodes (upstream `core/scaledown/actuation`).
//!
//! An unneeded node gets the PreferNoSchedule taint `DeletionCandidateOfClusterAutoscaler`. Its
//! removal begins with the taint `ToBeDeletedByClusterAutoscaler`, and empty nodes go first. The
//! pod of a DaemonSet never makes a drain fail. A pod that tolerates the taint and arrives during
//! the drain ends with the machine. An imported node that has one of the taints continues its wait
//! or its removal.

use clustersim_base::time::EPOCH_UNIX_SECONDS;
use clustersim_base::{Duration, Name, Time};
use clustersim_objects::{Key, Node, Pod, Taint, TaintEffect};
use clustersim_protocol::wire::ObjectEvent;
use clustersim_protocol::wire::scaling::Removal;

use super::ClusterAutoscaler;
use super::blockers::{is_daemon, must_move};
use super::members::MachinePhase;
use super::unneeded::Removability;
use crate::{Context, DrainRules, NodeEdit, PodRule};

pub const TO_BE_DELETED: &str = "ToBeDeletedByClusterAutoscaler";
pub const DELETION_CANDIDATE: &str = "DeletionCandidateOfClusterAutoscaler";
const EVICT_DAEMON: &str = "cluster-autoscaler.kubernetes.io/enable-ds-eviction";

/// The time that a pod gets beyond its grace period (upstream `DefaultPodEvictionHeadroom` and
/// `PodLongTerminatingExtraThreshold`).
pub const PATIENCE: Duration = Duration::from_secs(30);
/// The pause before a refused eviction is repeated (upstream `DefaultEvictionRetryTime`).
const RETRY: Duration = Duration::from_secs(10);
/// The pause before a refused eviction is repeated by a termination handler, which uses the drain
/// of kubectl.
const HANDLER_RETRY: Duration = Duration::from_secs(5);

/// The value of the autoscaler's taints is their Unix time.
fn taint(key: &str, effect: TaintEffect, now: Time) -> Taint {
    let value = (EPOCH_UNIX_SECONDS as u64 + now.since(Time::ZERO).as_secs()).to_string();
    Taint { key: key.into(), value: value.into(), effect, time_added: None }
}

fn time_of(taint: &Taint) -> Option<Time> {
    let seconds = u64::from(taint.value.parse::<u32>().ok()?);
    seconds.checked_sub(EPOCH_UNIX_SECONDS as u64).map(Time::from_secs)
}

/// A DaemonSet whose pod tolerates the taint would replace it at once, so that pod is left.
fn rule(pod: &Pod, evicts_daemons: bool) -> PodRule {
    let is_wanted = || pod.meta.annotation(EVICT_DAEMON).map_or(evicts_daemons, |value| value == "true");
    let returns = || {
        let taint = taint(TO_BE_DELETED, TaintEffect::NoSchedule, Time::ZERO);
        pod.spec.tolerates(&taint)
    };
    if !is_daemon(pod) || (is_wanted() && !returns()) { PodRule::Evict { wave: 0 } } else { PodRule::Leave }
}

fn has_pods(node: &str, cx: &Context<'_>) -> bool {
    cx.cache.pods_on(node).any(|(_, stored)| stored.object.as_pod().is_some_and(must_move))
}

impl ClusterAutoscaler {
    /// Begins to remove a node. An empty node may have expendable pods.
    pub(super) fn remove(&mut self, name: &Name, is_empty: bool, cx: &mut Context<'_>) {
        let (config, member) = (&self.config, self.members.get_mut(name).expect("only members are removed"));
        let why = match (self.unready.contains(name), has_pods(name, cx)) {
            (true, _) => Removal::NotReady,
            (false, true) => Removal::Underutilized,
            (false, false) => Removal::Empty,
        };
        let evicts_daemons = if is_empty {
            config.daemonset_eviction_for_empty_nodes
        } else {
            config.daemonset_eviction_for_occupied_nodes
        };
        let rules = DrainRules {
            delay: config.node_delete_delay_after_taint,
            rule: if evicts_daemons { |pod| rule(pod, true) } else { |pod| rule(pod, false) },
            retry: RETRY,
            longest_grace_seconds: Some(config.max_graceful_termination_sec),
            patience: PATIENCE,
            gives_up: cx.now + config.node_delete_delay_after_taint + config.max_pod_eviction_time,
            forced_by: Time::NEVER,
            event: ("ScaleDown", "deleting pod for node scale down".into()),
        };
        cx.out.because(member.cause);
        cx.remove(name, why, rules);
        cx.edit(name, NodeEdit::Taint(taint(TO_BE_DELETED, TaintEffect::NoSchedule, cx.now)));
        if config.cordon_node_before_terminating {
            cx.edit(name, NodeEdit::Cordon(true));
        }
        if let Some(node) = cx.cache.get(&Key::node(name)) {
            cx.event(ObjectEvent::normal(node, "ScaleDown", "marked the node as toBeDeleted/unschedulable"));
        }
        (member.phase, member.verdict, member.stay) = (MachinePhase::Removing { is_empty }, Removability::Open, None);
        // If the pods were expected on any other node, they could make an unneeded node needed
        // again.
        for (pod, _) in cx.cache.pods_on(name) {
            if let Some(node) = self.moves.node_of(pod) {
                self.arrivals.remember(pod, node);
            }
        }
        self.histories[member.group].shrank = Some(cx.now);
        self.schedule.hurry(cx.now);
    }

    /// Opens a node to pods again. As upstream, this also lifts a cordon that a user has set.
    fn release(&self, name: &Name, cx: &mut Context<'_>) {
        cx.edit(name, NodeEdit::Untaint(TO_BE_DELETED.into()));
        if self.config.cordon_node_before_terminating {
            cx.edit(name, NodeEdit::Cordon(false));
        }
    }

    pub(super) fn drain_failed(&mut self, name: &Name, cx: &mut Context<'_>) {
        let Some(member) = self.members.get_mut(name) else { return };
        member.phase = MachinePhase::Registered;
        self.histories[member.group].failed_to_shrink = Some(cx.now);
        self.release(name, cx);
        if let Some(node) = cx.cache.get(&Key::node(name)) {
            cx.event(ObjectEvent::warning(node, "ScaleDownFailed", "failed to drain the node, aborting ScaleDown"));
        }
    }

    /// The work of a termination handler after a spot notice.
    pub(super) fn drain_interrupted(&mut self, name: &Name, cx: &mut Context<'_>) {
        let Some(member) = self.members.get_mut(name).filter(|member| member.is_registered()) else { return };
        (member.phase, member.verdict) = (MachinePhase::Interrupted, Removability::Open);
        let rules = DrainRules {
            delay: Duration::ZERO,
            rule: |pod| if crate::is_of_daemon_set(pod) { PodRule::Leave } else { PodRule::Evict { wave: 0 } },
            retry: HANDLER_RETRY,
            longest_grace_seconds: None,
            patience: PATIENCE,
            gives_up: Time::NEVER,
            forced_by: Time::NEVER,
            event: ("PodEviction", format!("Pod evicted due to node drain (node {name})").into()),
        };
        cx.remove(name, Removal::Interrupted, rules);
        cx.edit(name, NodeEdit::Cordon(true));
    }

    /// Continues the unneeded time or the removal that the taints of an imported node show.
    pub(super) fn resume(&mut self, node: &Node, cx: &mut Context<'_>) {
        let name = &node.meta.name;
        let Some(member) = self.members.get_mut(name).filter(|member| member.is_registered()) else { return };
        if let Some(taint) = node.taint(DELETION_CANDIDATE, TaintEffect::PreferNoSchedule) {
            member.has_soft_taint = true;
            member.verdict = Removability::Unneeded { since: time_of(taint).map_or(cx.now, |at| at.min(cx.now)) };
        }
        if node.taint(TO_BE_DELETED, TaintEffect::NoSchedule).is_some() {
            let group = member.group;
            let census = self.census()[group];
            if self.config.scale_down_enabled && census.size - census.going > self.config.groups[group].min {
                self.remove(name, !has_pods(name, cx), cx);
            } else {
                self.release(name, cx);
            }
        }
    }

    /// Asks the scheduler to avoid the unneeded nodes, and no others.
    pub(super) fn update_soft_taints(&mut self, cx: &mut Context<'_>) {
        let most = self.config.max_bulk_soft_taint_count;
        let members = self.members.iter_mut().filter(|(_, it)| it.is_registered());
        let mut outdated = members.filter(|(_, it)| it.has_soft_taint != (most > 0 && it.verdict.is_unneeded()));
        for (name, member) in outdated.by_ref().take(if most == 0 { usize::MAX } else { most }) {
            member.has_soft_taint = !member.has_soft_taint;
            let edit = match member.has_soft_taint {
                true => NodeEdit::Taint(taint(DELETION_CANDIDATE, TaintEffect::PreferNoSchedule, cx.now)),
                false => NodeEdit::Untaint(DELETION_CANDIDATE.into()),
            };
            cx.out.because(member.cause);
            cx.edit(name, edit);
        }
        if outdated.next().is_some() {
            self.schedule.look_at(cx.now);
        }
    }
}
