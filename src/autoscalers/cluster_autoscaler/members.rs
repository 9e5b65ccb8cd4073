//! The machines of the groups, and their health (upstream `clusterstate`).
//!
//! A group does not grow while it has more unready nodes than the limits for the cluster allow.

use std::sync::Arc;

use clustersim_base::planted::Bug;
use clustersim_base::{Cause, Name, Time};
use clustersim_objects::Node;
use clustersim_protocol::wire::Address;
use clustersim_protocol::wire::fact::{Fact, Subject, What};
use clustersim_protocol::wire::scaling::{Refusal, Removal, Scaling, Stay};

use super::backoff::GroupBackoff;
use super::totals::TotalCapacity;
use super::unneeded::{CachedEligibility, Removability};
use super::{ClusterAutoscaler, just_after, template};
use crate::Context;

/// A machine of a group.
#[derive(Clone)]
pub struct GroupMachine {
    /// The position of the group in the configuration.
    pub group: usize,
    pub zone: Name,
    pub phase: MachinePhase,
    pub usage: CachedEligibility,
    pub verdict: Removability,
    /// The machine's order, or else the last change that could have made the node unneeded.
    pub cause: Cause,
    pub has_soft_taint: bool,
    /// The last recorded reason why the node stays.
    pub stay: Option<Stay>,
}

#[derive(Clone)]
pub enum MachinePhase {
    /// The autoscaler expects a node like `expected`, which may differ from the real one.
    Awaited {
        since: Time,
        expected: Arc<Node>,
    },
    Registered,
    Removing {
        is_empty: bool,
    },
    /// The termination handler drains the node.
    Interrupted,
}

impl GroupMachine {
    pub fn is_registered(&self) -> bool {
        matches!(self.phase, MachinePhase::Registered)
    }

    pub fn is_awaited(&self) -> bool {
        matches!(self.phase, MachinePhase::Awaited { .. })
    }

    pub fn is_going(&self) -> bool {
        matches!(self.phase, MachinePhase::Removing { .. } | MachinePhase::Interrupted)
    }

    /// Records why the node stays, if the reason is new.
    pub fn stays(&mut self, name: &str, why: Stay, cx: &mut Context<'_>) {
        if self.stay.as_ref() != Some(&why) {
            let has_cause = self.is_awaited() || self.verdict.is_unneeded();
            cx.out.because(if has_cause { self.cause } else { Cause::NONE });
            cx.stays(name, why.clone());
            self.stay = Some(why);
        }
    }
}

/// What the autoscaler remembers about a group.
#[derive(Clone, Default)]
pub struct GroupHistory {
    pub backoff: GroupBackoff,
    /// The cloud's answer, if the last failure was a refusal.
    pub refusal: Option<Refusal>,
    /// The last scale-up, removal and failed removal.
    pub grew: Option<Time>,
    pub shrank: Option<Time>,
    pub failed_to_shrink: Option<Time>,
}

/// The numbers of a group's machines.
#[derive(Clone, Copy, Default)]
pub struct GroupCensus {
    pub size: usize,
    pub registered: usize,
    pub unready: usize,
    pub going: usize,
}

impl ClusterAutoscaler {
    /// Begins to follow a machine if it belongs to a group.
    pub(super) fn adopt(&mut self, name: &Name, expected: Option<Arc<Node>>, cx: &Context<'_>) {
        let Some(instance) = cx.cloud.instances().get(name) else { return };
        let Some(group) = self.config.groups.iter().position(|it| instance.owner == Some(it.owner())) else { return };
        let phase = if cx.cache.node(name).is_some_and(|node| node.has_joined() || !node.is_ready()) {
            MachinePhase::Registered
        } else {
            let expected = expected.unwrap_or_else(|| Arc::new(template::like(&instance.node)));
            MachinePhase::Awaited { since: cx.now, expected }
        };
        self.members.entry(name.clone()).or_insert(GroupMachine {
            group,
            zone: instance.offering.zone.clone(),
            phase,
            usage: CachedEligibility::UNKNOWN,
            verdict: Removability::Open,
            cause: instance.cause,
            has_soft_taint: false,
            stay: None,
        });
    }

    /// Stops waiting for machines after `max-node-provision-time`, and gives those without a Node
    /// back to the cloud.
    pub(super) fn give_up_on_late_machines(&mut self, cx: &mut Context<'_>) {
        let mut late = Vec::new();
        for (name, member) in self.members.iter_mut() {
            let MachinePhase::Awaited { since, .. } = member.phase else { continue };
            let limit = just_after(since + self.config.max_node_provision_time);
            if cx.now < limit {
                self.schedule.look_at(limit);
            } else if !cx.planted.has(Bug::LostMachineKept) {
                member.phase = MachinePhase::Registered;
                late.push((name.clone(), member.group, member.cause));
            }
        }
        let mut failed = Vec::new();
        for (name, group, cause) in late {
            let was_deleted = self.deleted.remove(&name);
            cx.out.because(cause);
            if cx.cache.node(&name).is_none() {
                let why = if was_deleted { Removal::Deleted } else { Removal::NeverJoined };
                cx.cloud.give_back(cx.now, &name, why, cx.out);
                self.members.remove(&name);
            }
            if !was_deleted && !failed.contains(&group) {
                failed.push(group);
                self.back_off(group, None, cx);
            }
        }
    }

    pub(super) fn back_off(&mut self, group: usize, refusal: Option<Refusal>, cx: &mut Context<'_>) {
        self.histories[group].refusal = refusal;
        let lasts = self.histories[group].backoff.fail(cx.now, &self.config);
        let what = Scaling::BacksOff { owner: self.config.groups[group].owner(), lasts };
        cx.out.record(Fact::new(Subject::Actor(Address::Autoscaler), What::Scaling(Box::new(what))));
    }

    /// Counts the machines of each group.
    pub(super) fn census(&self) -> Vec<GroupCensus> {
        let mut census = vec![GroupCensus::default(); self.config.groups.len()];
        for member in self.members.values() {
            let group = &mut census[member.group];
            group.size += 1;
            group.registered += usize::from(member.is_registered());
            group.going += usize::from(member.is_going());
        }
        for member in self.unready.iter().filter_map(|name| self.members.get(name)) {
            census[member.group].unready += usize::from(member.is_registered());
        }
        census
    }

    /// Nodes that are starting or being removed don't count as not Ready.
    pub(super) fn is_cluster_healthy(&self, cx: &Context<'_>) -> bool {
        let counts = |name: &&Name| {
            cx.cloud.instances().contains_key(*name) && self.members.get(*name).is_none_or(GroupMachine::is_registered)
        };
        self.config.is_healthy(self.unready.iter().filter(counts).count(), cx.fit.snapshot().nodes().len())
    }
}

/// The capacity of all machines for which `counts` holds, in a group or not.
pub fn capacity(cx: &Context<'_>, counts: &dyn Fn(&str) -> bool) -> TotalCapacity {
    let machines = cx.cloud.instances().iter().filter(|(name, _)| counts(name));
    machines.map(|(_, it)| TotalCapacity::of_node(&it.node)).fold(TotalCapacity::default(), TotalCapacity::plus)
}
