//! The Cluster Autoscaler: it adds nodes to groups for pods without room, and removes idle nodes
//! whose pods fit elsewhere.
//!
//! The public modules have its decisions as pure functions. The others are the steps of a pass
//! (upstream `core/static_autoscaler.go`), which all work on one trial of the [`Fit`](crate::Fit).
//!
//! A pass runs only on request: after a change that matters, or at a time that the previous pass
//! named. So each step that compares a time with `now` must also give it to the schedule.
//!
//! When the autoscaler's own Deployment has had no ready pod, all timers and back-offs begin anew.

pub mod backoff;
pub mod balance;
pub mod blockers;
mod changes;
mod config;
pub mod eligibility;
pub mod estimator;
pub mod expanders;
mod members;
pub mod parallelism;
mod pending;
mod placer;
mod removal;
mod scale_down;
mod scale_up;
mod schedule;
pub mod template;
pub mod totals;
mod unneeded;

use clustersim_base::{Cause, Duration, Name, SortedMap, SortedSet, Stream, Time};
use clustersim_objects::{Key, Kind};
use clustersim_protocol::client::Change;
use clustersim_protocol::wire::scaling::{NoNode, Stay};
pub use config::{Config, Group, GroupOptions, Release};
use members::{GroupHistory, GroupMachine};
use placer::Placer;
pub use removal::{DELETION_CANDIDATE, TO_BE_DELETED};
use schedule::PassSchedule;
use unneeded::{CachedEligibility, Removability};

use crate::{CloudEvent, Context, Policy, ScalingNotice};

/// Upstream's timeouts expire just after their deadline, not at it. That often costs one more pass.
fn just_after(at: Time) -> Time {
    at + Duration::from_nanos(1)
}

/// The state of the Cluster Autoscaler between its passes.
#[derive(Clone)]
pub struct ClusterAutoscaler {
    config: Config,
    stream: Stream,
    schedule: PassSchedule,
    /// The machines of all groups, by the names of their nodes.
    members: SortedMap<Name, GroupMachine>,
    /// The history of each group, in the order of the configuration.
    histories: Vec<GroupHistory>,
    /// The nodes that are not Ready, in a group or not.
    unready: SortedSet<Name>,
    /// The members whose Nodes a client has deleted.
    deleted: SortedSet<Name>,
    /// The Nodes whose machines are gone.
    gone: SortedSet<Name>,
    /// The bound pods whose priority is below the cutoff.
    expendable: SortedSet<Key>,
    /// Places the pods that have no node.
    arrivals: Placer,
    /// Places the pods of idle nodes.
    moves: Placer,
    /// Whether the cluster has changed since the last search for unneeded nodes.
    has_changes: bool,
    /// The last change that made room on any node.
    room_made_by: Cause,
    /// For each budget that has kept a node, the last change that allowed more disruptions.
    allowed_by: SortedMap<Key, Cause>,
    /// The next time at which a changed utilization of busy nodes is recorded.
    figures_due: Time,
    keeps_nodes: bool,
}

impl ClusterAutoscaler {
    pub fn new(config: Config, stream: Stream) -> ClusterAutoscaler {
        ClusterAutoscaler {
            stream,
            schedule: PassSchedule::new(Time::NEVER, &config),
            members: SortedMap::new(),
            histories: vec![GroupHistory::default(); config.groups.len()],
            unready: SortedSet::new(),
            deleted: SortedSet::new(),
            gone: SortedSet::new(),
            expendable: SortedSet::new(),
            arrivals: Placer::default(),
            moves: Placer::default(),
            has_changes: false,
            room_made_by: Cause::NONE,
            allowed_by: SortedMap::new(),
            figures_due: Time::ZERO,
            keeps_nodes: false,
            config,
        }
    }

    /// Gives all nodes the same reason to stay. Their unneeded time starts again afterwards.
    fn keep_all(&mut self, why: &Stay, cx: &mut Context<'_>) {
        for (name, member) in self.members.iter_mut().filter(|(_, member)| !member.is_going()) {
            member.verdict = Removability::Open;
            member.stays(name, why.clone(), cx);
        }
    }

    fn scale(&mut self, cx: &mut Context<'_>) {
        self.arrivals.begin_pass();
        let classes = self.pods_without_room(cx);
        let burst = pending::end_of_burst(&classes).filter(|(ends, _)| cx.now < *ends);
        if let Some((ends, age)) = burst {
            self.schedule.look_at(ends);
            classes.iter().flatten().for_each(|pod| pending::refuse(&pod.key, NoNode::TooNew { age }, cx));
        } else if !classes.is_empty() {
            self.scale_up(&classes, cx);
        }
        if self.config.scale_down_enabled {
            self.scale_down(burst.is_none() && !self.keeps_nodes, cx);
        } else {
            self.keep_all(&Stay::Setting("scale-down-enabled=false".into()), cx);
        }
        if self.config.enforce_node_group_min_size {
            self.enforce_minimums(cx);
        }
    }
}

impl Policy for ClusterAutoscaler {
    fn boxed_clone(&self) -> Box<dyn Policy> {
        Box::new(self.clone())
    }

    fn component(&self) -> &'static str {
        "cluster-autoscaler"
    }

    fn deployment(&self) -> Option<&Key> {
        self.config.deployment.as_ref()
    }

    fn changed(&mut self, change: &Change, cx: &mut Context<'_>) {
        self.follow(change, cx);
    }

    fn noticed(&mut self, notice: &ScalingNotice, cx: &mut Context<'_>) {
        match notice {
            ScalingNotice::Cloud(CloudEvent::Ordered(node)) => self.adopt(node, None, cx),
            ScalingNotice::Cloud(CloudEvent::Interrupted { node, .. }) if self.config.termination_handler => {
                self.drain_interrupted(node, cx);
            }
            ScalingNotice::Cloud(CloudEvent::Interrupted { .. }) => return,
            ScalingNotice::Cloud(CloudEvent::Gone { node, .. }) => {
                self.members.remove(node);
                self.deleted.remove(node);
                self.gone.insert(node.clone());
            }
            ScalingNotice::DrainFailed(node) => self.drain_failed(node, cx),
        }
        self.note_change(cx.now);
    }

    fn start(&mut self, cx: &mut Context<'_>) {
        self.schedule = PassSchedule::new(self.stream.instant(cx.now, self.config.scan_interval), &self.config);
        cx.cloud.instances().keys().for_each(|name| self.adopt(name, None, cx));
        cx.cache.list(Kind::Pod).for_each(|(key, stored)| self.index_pod(key, stored.object.as_pod()));
        for node in cx.cache.list(Kind::Node).filter_map(|(_, stored)| stored.object.as_node()) {
            if !node.is_ready() {
                self.unready.insert(node.meta.name.clone());
            }
            cx.out.because(Cause::NONE);
            self.resume(node, cx);
        }
    }

    fn keep_nodes(&mut self, keeps: bool, now: Time) {
        self.keeps_nodes = keeps;
        self.schedule.look_at(now);
    }

    fn deadline(&self) -> Time {
        self.schedule.next()
    }

    fn run(&mut self, cx: &mut Context<'_>) {
        self.schedule.begin_pass(cx.now);
        if self.config.polls {
            self.note_change(cx.now);
            self.members.values_mut().for_each(|member| member.usage = CachedEligibility::UNKNOWN);
        }
        self.gone.retain(|node| cx.cache.node(node).is_some());
        self.give_up_on_late_machines(cx);
        if self.is_cluster_healthy(cx) {
            let mark = cx.fit.mark();
            self.scale(cx);
            cx.fit.undo(mark);
        } else {
            self.keep_all(&Stay::ClusterUnhealthy, cx);
            cx.pending.keys().for_each(|pod| pending::refuse(pod, NoNode::Unhealthy, cx));
        }
    }
}
