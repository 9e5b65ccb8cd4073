//! Lets the routines of a healthy cluster sleep, so that quiet time causes no events.
//!
//! A *routine* is a periodic conversation between actors whose outcome is known while nothing
//! disturbs it. Its parties have no timers while it sleeps. When it wakes, they go on with their
//! phases, as if every round had taken place.
//!
//! | routine | file | sleeps in |
//! | --- | --- | --- |
//! | one node's renewals, statuses and bookmarks | `nodes.rs` | all runs |
//! | Raft's heartbeats, the leaders' Leases, watches with compaction | `control_plane.rs` | all runs |
//! | one client's requests | `requests.rs` | all runs |
//! | the candidates for the Lease of a workload | `host/sim/requests/api_clients.rs` | all runs |
//! | the work of each second | `seconds.rs` | runs of more than an hour |
//!
//! A fault wakes the routines within its [`Reach`] when it begins and ends, and a little earlier if
//! it is planned. So does a process that stops, starts, freezes or thaws, and a disk that stalls.
//! They sleep again when the cluster has settled, also if a machine stays dead. Ordinary writes
//! wake nothing.
//!
//! Invariant: waking is right without a warning. The lead before a planned fault only lets the
//! stored Leases and the keep-alives of connections catch up.
//!
//! The writes of a sleeping routine take no revisions. `skipped.rs` adds them to the figures of the
//! record. `conditions.rs` says in which runs nothing may sleep.

mod conditions;
mod control_plane;
mod nodes;
mod requests;
mod seconds;
mod skipped;

use std::sync::Arc;

use clustersim_base::random::Seed;
use clustersim_base::{Duration, Order, SortedSet, Time};
use clustersim_clients::operator::Action;
use clustersim_objects::Kind;
use clustersim_protocol::wire::{Address, NodeId};
pub use conditions::{Course, Sleepers};
use control_plane::Routine;
pub use nodes::LastHeartbeats;
pub(super) use seconds::Seconds;
pub(super) use skipped::Totals;

use super::cluster::Cluster;
use super::host::Host;
use super::{Actors, Engine};
use crate::engine::plan::faults::Ends;
use crate::engine::plan::reach::Reach;
use crate::engine::plan::{Fault, FaultPlan};
use crate::models::disk::Stalls;

/// How long after a fault there may still be dead connections. The slowest keep-alive gives up
/// after 150 s, and TCP retransmits at least every 120 s.
const SETTLING: Duration = Duration::from_secs(300);

/// How long before and after the stall of a disk all routines are awake. If it costs a leader its
/// role, they stay awake for longer.
const AROUND_STALL: Duration = Duration::from_secs(10);

/// Which routines may sleep, and which do.
#[derive(Clone, Default)]
pub struct Quiet {
    pub(super) sleepers: Sleepers,
    /// The planned beginnings and ends of faults that are still to come, the next one last.
    edges: Vec<(Time, Arc<Reach>)>,
    /// How long before such an edge its routines wake.
    lead: Duration,
    /// The coming stalls of the disks of etcd.
    stalls: Vec<Stalls>,
    /// By the number of the node.
    nodes: Vec<nodes::NodeState>,
    /// The routines of the control plane that sleep.
    asleep: SortedSet<Routine>,
    /// Nothing sleeps before this time.
    awake_until: Time,
    /// The numbers of the faults that keep disturbing the control plane.
    lasting_faults: SortedSet<usize>,
    /// Whether the control plane had settled and was healthy at the last second.
    is_calm: bool,
    skipped: skipped::Skipped,
    /// The part of its rate that is the Leases of workloads.
    of_leases: skipped::Rate,
    /// The next time at which an expectation needs the requests so far.
    next_cut: Time,
}

impl Quiet {
    /// The writes per second that are not simulated.
    pub fn sleeping_writes(&self) -> f64 {
        self.skipped.writes_per_second()
    }
}

impl<A: Actors, H: Host> Engine<A, H> {
    /// Lets routines sleep as far as the plan allows it. Call this before the first event.
    pub fn let_sleep(&mut self, sleepers: Sleepers) {
        let Some(cluster) = self.actors.cluster() else { return };
        cluster.is_long = sleepers.is_long;
        let plan = cluster.plan();
        let mut edges = Vec::new();
        for fault in &plan.faults {
            let reach = Arc::new(Reach::ahead(fault, plan));
            edges.extend([Some(fault.at), end_of(fault)].into_iter().flatten().map(|at| (at, reach.clone())));
        }
        for step in plan.steps.iter().filter(|step| step.at != Time::NEVER) {
            // The next heartbeat of its kubelet will fail.
            if matches!(&step.action, Action::Delete { key, .. } if key.kind() == Kind::Node) {
                edges.push((step.at, Arc::new(Reach::AnyWorker)));
            }
        }
        edges.order_by_key(|(at, _)| std::cmp::Reverse(*at));
        let longest = clustersim_kubelet::Rhythm::longest(&plan.timings.kubelet);
        let lead = plan.timings.apiserver.bookmark_period.max(longest) * 2;
        let skipped = skipped::Skipped::new(plan);
        let disks = plan.etcd.iter().map(|machine| &plan.machines[machine.0 as usize]);
        let stalls = disks.filter_map(|machine| machine.disk_stalls(plan.start, Seed(plan.seed))).collect();
        self.quiet = Quiet { sleepers, edges, lead, stalls, skipped, ..Quiet::default() };
    }

    fn cluster(&mut self) -> &mut Cluster {
        self.actors.cluster().expect("only the routines of a cluster sleep")
    }

    /// Wakes what the next faults will disturb, and lets the rest sleep. Called at the end of each
    /// second in which anything has happened.
    pub(super) fn review_routines(&mut self) {
        if !self.quiet.sleepers.nodes && !self.quiet.sleepers.control_plane {
            return;
        }
        let soon = self.now + self.quiet.lead;
        while let Some((at, reach)) = self.quiet.edges.pop_if(|(at, _)| *at <= soon) {
            // The fault itself keeps those awake that it really reaches.
            self.wake(&reach, at + Duration::from_secs(2));
        }
        let soon = self.now + AROUND_STALL;
        while let Some(stalls) = self.quiet.stalls.iter_mut().find(|it| it.next_begins() <= soon) {
            let stall = stalls.take_next();
            self.wake(&Reach::Everything, stall.end + AROUND_STALL);
        }
        self.wake_changed_nodes();
        self.check_quota();
        let has_settled = self.now >= self.quiet.awake_until && self.quiet.lasting_faults.is_empty();
        if has_settled && self.cluster().is_control_plane_healthy() {
            self.quiet.is_calm = true;
            self.let_control_plane_sleep();
        } else if self.quiet.is_calm {
            self.wake(&Reach::Everything, self.now + SETTLING);
        }
        self.follow_sleeping_leases();
        self.cluster().skipped = self.quiet.skipped.totals(self.now);
    }

    /// The latest time for the next review, if nothing happens before.
    fn next_review(&self) -> Time {
        let next_edge = self.quiet.edges.last().map_or(Time::NEVER, |(at, _)| *at - self.quiet.lead);
        let next_stall = self.quiet.stalls.iter().map(|it| it.next_begins() - AROUND_STALL).min();
        // Awake routines cause events, and so reviews.
        if self.quiet.is_calm { next_edge.min(next_stall.unwrap_or(Time::NEVER)) } else { Time::NEVER }
    }

    /// Wakes the routines within a reach, and keeps them awake until a time.
    pub(super) fn wake(&mut self, reach: &Reach, until: Time) {
        if !self.quiet.sleepers.nodes && !self.quiet.sleepers.control_plane {
            return;
        }
        if *reach != Reach::Pods {
            self.host.wake_leases(self.now, until, &mut self.queue);
        }
        let mut nodes = Vec::new();
        for (node, number) in self.cluster().cloud.table.nodes().zip(0..) {
            let is_reached = match reach {
                Reach::Pods => return,
                Reach::Workers(machines) => machines.contains(&node.machine),
                Reach::AnyWorker | Reach::Everything => true,
            };
            nodes.extend(is_reached.then_some(NodeId(number)));
        }
        for node in nodes {
            self.wake_node(node, until);
        }
        if *reach == Reach::Everything {
            self.quiet.is_calm = false;
            self.quiet.awake_until = self.quiet.awake_until.max(until);
            self.wake_control_plane();
        }
    }

    /// A fault with resolved targets is about to begin or end.
    pub(super) fn wake_for_fault(&mut self, number: usize, fault: &FaultPlan, begins: bool) {
        let Some(cluster) = self.actors.cluster() else { return };
        let reach = Reach::of(&fault.fault, cluster.plan());
        let is_final = matches!(fault.fault, Fault::Kill(_) | Fault::PowerLoss(_) | Fault::KubeletDown(_));
        if begins && reach == Reach::Everything && fault.fault.ends() == Ends::WhenUndone && !is_final {
            self.quiet.lasting_faults.insert(number);
        } else if !begins && !matches!(fault.fault, Fault::ClockDrift(_)) {
            // A clock that has drifted stays wrong.
            self.quiet.lasting_faults.remove(&number);
        }
        self.wake(&reach, self.now + SETTLING);
    }

    /// A process that has run before is about to stop, start, freeze or thaw.
    pub(super) fn wake_for_process(&mut self, process: Address) {
        if let Address::Kubelet(node) = process {
            self.wake_node(node, self.now + SETTLING);
        } else if matches!(process, Address::Etcd(_) | Address::Api(_) | Address::Manager(_) | Address::Scheduler(_)) {
            self.wake(&Reach::Everything, self.now + SETTLING);
        }
    }
}

/// When a fault ends, or the machines of a spot interruption do.
fn end_of(fault: &FaultPlan) -> Option<Time> {
    if let Fault::SpotInterruption(spot) = &fault.fault { Some(fault.at + spot.notice) } else { fault.ends() }
}
