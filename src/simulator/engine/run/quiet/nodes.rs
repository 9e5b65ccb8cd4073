//! The routine of one node: the renewals of its Lease, its repeated statuses, and the bookmarks of
//! its watches. It falls asleep in place of a renewal that would repeat a successful one.

use clustersim_base::planted::Bug;
use clustersim_base::random::Seed;
use clustersim_base::{Duration, Name, Time};
use clustersim_controllers::Heartbeats;
use clustersim_etcd::store::Rewrites;
use clustersim_kubelet::Rhythm;
use clustersim_protocol::wire::{Address, Conn, NodeId, Replica};

use super::skipped::Rate;
use super::{Actors, Engine, Host, SETTLING};
use crate::engine::run::MachineClock;
use crate::engine::run::gate::Beat;

/// After up to this many renewals, a node has the very phase that it would have had.
const FOLLOWED: u64 = 400;

#[derive(Clone, Default)]
pub(super) struct NodeState {
    sleep: Option<Sleep>,
    awake_until: Time,
}

#[derive(Clone, Copy)]
struct Sleep {
    /// The first renewal that was left out.
    since: Time,
    rhythm: Rhythm,
    conn: Conn,
    rate: Rate,
}

/// When a sleeping node would last have written its Lease and its status.
pub struct LastHeartbeats {
    pub node: Name,
    pub renewal: Time,
    pub status: Time,
}

/// The heartbeats that a node has left out in one sleep.
struct Missed {
    last: LastHeartbeats,
    /// How many more writes these are than their mean rate gives.
    beyond_estimate: f64,
}

impl<A: Actors, H: Host> Engine<A, H> {
    fn node_state(&mut self, node: NodeId) -> &mut NodeState {
        let (nodes, number) = (&mut self.quiet.nodes, node.0 as usize);
        if nodes.len() <= number {
            nodes.resize(number + 1, NodeState::default());
        }
        &mut nodes[number]
    }

    /// Takes the place of a kubelet's wake-up if its heartbeats can sleep. Returns whether they do.
    #[inline(never)]
    pub(in crate::engine::run) fn let_node_sleep(&mut self, index: usize, node: NodeId) -> bool {
        let now = self.now;
        let is_allowed = self.quiet.sleepers.nodes && self.quiet.is_calm && now >= self.node_state(node).awake_until;
        if !is_allowed || self.processes[index].clock != MachineClock::default() {
            return false;
        }
        let Some(conn) = self.cluster().kubelet(node).and_then(|kubelet| kubelet.plain_renewal(now)) else {
            return false;
        };
        if self.host.heartbeat_peer(conn).is_none() {
            return false;
        }
        let keeps_watches = self.quiet.sleepers.control_plane;
        let cluster = self.cluster();
        let (rhythm, sizes) = cluster.kubelet(node).expect("the kubelet runs").sleep();
        let config = &cluster.plan().timings.kubelet;
        let rate = Rate::every(rhythm.mean(), Rewrites::space_of(sizes.lease))
            + Rate::every(config.node_status_report_frequency, Rewrites::space_of(sizes.node));
        cluster.let_watches_sleep(Address::Kubelet(node), keeps_watches);
        self.tell_managers(node, Heartbeats::Asleep);
        self.quiet.skipped.begin(now, rate);
        self.node_state(node).sleep = Some(Sleep { since: now, rhythm, conn, rate });
        self.arm(index);
        true
    }

    /// Wakes the heartbeats of a node, and keeps them awake until a time.
    pub(in crate::engine::run) fn wake_node(&mut self, node: NodeId, until: Time) {
        let (now, state) = (self.now, self.node_state(node));
        state.awake_until = state.awake_until.max(until);
        let Some(sleep) = state.sleep.take() else { return };
        let planted = self.cluster().plan().timings.etcd.planted;
        let missed = self.missed(node, &sleep);
        let sent = if planted.has(Bug::PhaseRestarts) { now } else { missed.last.renewal };
        let next = sleep.rhythm.after(sent);
        self.cluster().kubelet(node).expect("a kubelet wakes before it ends").wake_up(now, next);
        self.rearm(Address::Kubelet(node));
        let arrived = self.gate.arrival(sent, Beat::Renewal).min(now);
        self.host.carried(sleep.conn, arrived);
        if !planted.has(Bug::WakeUpUnseen) {
            self.tell_managers(node, Heartbeats::Awake { sent, arrived });
        }
        self.wake_watches(Address::Kubelet(node));
        self.quiet.skipped.end(now, sleep.rate);
        self.quiet.skipped.correct(missed.beyond_estimate);
    }

    /// Wakes a node if the last step of its kubelet has changed what its heartbeats would do.
    pub(in crate::engine::run) fn kubelet_stepped(&mut self, node: NodeId) {
        if self.actors.cluster().and_then(|cluster| cluster.kubelet(node)).is_some_and(|kubelet| kubelet.must_wake()) {
            self.wake_node(node, self.now);
        }
    }

    /// The next heartbeat will fail if another client has changed the Lease, or deleted the Node.
    pub(super) fn wake_changed_nodes(&mut self) {
        for name in std::mem::take(&mut self.cluster().changed_nodes) {
            let number = self.cluster().cloud.table.nodes().position(|node| node.shape.name == name);
            if let Some(number) = number {
                self.wake_node(NodeId(number as u32), self.now + SETTLING);
            }
        }
    }

    /// The times that the stored objects of the sleeping nodes lack.
    pub fn last_heartbeats(&mut self) -> Vec<LastHeartbeats> {
        self.missed_by_all().into_iter().map(|missed| missed.last).collect()
    }

    /// The number of heartbeats of nodes and leaders that were not simulated so far.
    pub fn skipped_writes(&mut self) -> u64 {
        let mut skipped = self.quiet.skipped;
        for missed in self.missed_by_all() {
            skipped.correct(missed.beyond_estimate);
        }
        skipped.totals(self.now).writes
    }

    fn missed_by_all(&mut self) -> Vec<Missed> {
        let mut all = Vec::new();
        for number in 0..self.quiet.nodes.len() {
            if let Some(sleep) = self.quiet.nodes[number].sleep {
                all.push(self.missed(NodeId(number as u32), &sleep));
            }
        }
        all
    }

    /// The heartbeats of a sleep up to now. After a long one, the jitter has made the phase random.
    fn missed(&mut self, node: NodeId, sleep: &Sleep) -> Missed {
        let (now, mean) = (self.now, sleep.rhythm.mean());
        let mut sent = sleep.since;
        if now.since(sent) > mean * FOLLOWED {
            let name = format!("phase of node {} at {}", node.0, now.nanos());
            sent = now - Seed(self.seed).stream(&name).duration_between(Duration::ZERO, mean * 10);
        }
        let mut writes = 1 + sent.since(sleep.since).nanos() / mean.nanos();
        while sleep.rhythm.after(sent) <= now {
            sent = sleep.rhythm.after(sent);
            writes += 1;
        }
        writes -= u64::from(self.gate.arrival(sent, Beat::Renewal) > now);
        let kubelet = self.cluster().kubelet(node).expect("a kubelet wakes before it ends");
        let (statuses, status) = kubelet.skipped_statuses(now);
        Missed {
            last: LastHeartbeats { node: kubelet.name().clone(), renewal: sent, status },
            beyond_estimate: (writes + statuses) as f64 - sleep.rate.writes_in(now.since(sleep.since)),
        }
    }

    fn tell_managers(&mut self, node: NodeId, heartbeats: Heartbeats) {
        let now = self.now;
        let name = self.cluster().cloud.table.node(node).shape.name.clone();
        for number in 0..self.cluster().managers.len() {
            if let Some(manager) = &mut self.cluster().managers[number] {
                manager.heartbeats_changed(now, &name, heartbeats);
                // The keep-alive of this connection counts from the event of the Lease.
                if let (Some(conn), Heartbeats::Awake { arrived, .. }) = (manager.watch_connection(), heartbeats) {
                    self.host.carried(conn, arrived);
                }
                self.rearm(Address::Manager(Replica(number as u16 + 1)));
            }
        }
    }
}
