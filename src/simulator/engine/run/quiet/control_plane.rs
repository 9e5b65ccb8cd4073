//! The routines of the control plane. Each falls asleep at the end of a second at which its parties
//! are between two rounds. They all wake together.

use clustersim_base::{Cause, Time};
use clustersim_etcd::raft::RaftRole;
use clustersim_etcd::store::Rewrites;
use clustersim_protocol::client::LeaderElector;
use clustersim_protocol::wire::{Address, Conn, Member, Replica, Server};

use super::skipped::Rate;
use super::{Actors, Cluster, Engine, Host, Reach};

/// The size of a leader's Lease with its key.
const LEASE_BYTES: u32 = 450;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Routine {
    /// The ticks and heartbeats of all running members.
    Raft,
    /// The renewals and reads of the Leases of the controller managers and the schedulers.
    Leaders,
    /// The bookmarks and timeouts of all watches but those of kubelets, and the compaction.
    Watches,
}

impl Cluster {
    /// Whether a heartbeat of a node would be stored, and reach the controller that judges it.
    pub(super) fn is_control_plane_healthy(&self) -> bool {
        let statuses = Vec::from_iter(self.etcd.iter().flatten().filter_map(|member| member.status()));
        let Some(leader) = statuses.iter().find(|status| status.role == RaftRole::Leader) else { return false };
        let in_step = statuses.iter().filter(|it| (it.term, it.leader) == (leader.term, leader.leader)).count();
        in_step * 2 > self.plan().etcd_initial
            && self.servers.iter().flatten().all(|server| server.is_ready() && !server.is_busy())
            && self.managers.iter().flatten().any(|manager| manager.watches_leases())
    }

    pub(super) fn let_watches_sleep(&mut self, client: Address, keeps_watches: bool) {
        self.servers.iter_mut().flatten().for_each(|server| server.let_watches_sleep(client, keeps_watches));
    }

    /// The electors of the running managers, and those of the running schedulers, each with its
    /// connection.
    fn electors(&mut self) -> [Vec<(&mut LeaderElector, Option<Conn>)>; 2] {
        let of_managers = self.managers.iter_mut().flatten().filter_map(|manager| manager.elector());
        let of_schedulers = self.schedulers.iter_mut().flatten().filter_map(|scheduler| scheduler.elector());
        [of_managers.collect(), of_schedulers.collect()]
    }

    /// The processes with watches, apart from the kubelets.
    fn watching_clients(&self) -> Vec<Address> {
        let replicas = |count: usize| (1..=count as u16).map(Replica);
        let mut clients = vec![Address::Proxy, Address::Operator, Address::Autoscaler];
        clients.extend(replicas(self.managers.len()).map(Address::Manager));
        clients.extend(replicas(self.schedulers.len()).map(Address::Scheduler));
        clients
    }

    fn rate_of_leaders(&self) -> Rate {
        let timings = &self.plan().timings;
        let of = |period| Rate::every(period, Rewrites::space_of(LEASE_BYTES));
        of(timings.controllers.leader.retry_period) + of(timings.scheduler.leader.retry_period)
    }
}

impl Routine {
    const ALL: [Routine; 3] = [Routine::Raft, Routine::Leaders, Routine::Watches];

    fn may_sleep(self, cluster: &mut Cluster) -> bool {
        match self {
            Routine::Raft => {
                let statuses = cluster.etcd.iter().flatten().filter_map(|member| member.status());
                let views = Vec::from_iter(statuses.map(|it| (it.term, it.leader, it.applied, it.last_index)));
                views.iter().all(|view| *view == views[0])
            }
            Routine::Leaders => cluster.electors().iter().all(|candidates| {
                let leaders = candidates.iter().filter(|(elector, _)| elector.is_leading()).count();
                candidates.iter().all(|(elector, _)| elector.may_sleep()) && (leaders == 1 || candidates.is_empty())
            }),
            Routine::Watches => true,
        }
    }

    fn sleep(self, cluster: &mut Cluster, now: Time) {
        match self {
            Routine::Raft => cluster.etcd.iter_mut().flatten().for_each(|member| member.sleep()),
            Routine::Leaders => cluster.electors().into_iter().flatten().for_each(|(elector, _)| elector.sleep()),
            Routine::Watches => {
                for client in cluster.watching_clients() {
                    cluster.let_watches_sleep(client, true);
                }
                cluster.servers.iter_mut().flatten().for_each(|server| server.let_compaction_rest(now, true));
            }
        }
    }
}

impl<A: Actors, H: Host> Engine<A, H> {
    pub(super) fn let_control_plane_sleep(&mut self) {
        let now = self.now;
        if self.quiet.sleepers.control_plane {
            self.host.let_leases_sleep(now);
        }
        for routine in Routine::ALL {
            let is_awake = self.quiet.sleepers.control_plane && !self.quiet.asleep.contains(&routine);
            if is_awake && routine.may_sleep(self.cluster()) {
                routine.sleep(self.cluster(), now);
                self.quiet.asleep.insert(routine);
                if routine == Routine::Leaders {
                    let rate = self.cluster().rate_of_leaders();
                    self.quiet.skipped.begin(now, rate);
                }
            }
        }
    }

    /// Counts the renewals that the Leases of workloads leave out from now on.
    pub(super) fn follow_sleeping_leases(&mut self) {
        let rate = Rate::per_second(self.host.sleeping_renewals(), Rewrites::space_of(LEASE_BYTES));
        if rate != self.quiet.of_leases {
            self.quiet.skipped.end(self.now, std::mem::replace(&mut self.quiet.of_leases, rate));
            self.quiet.skipped.begin(self.now, rate);
        }
    }

    pub(super) fn wake_control_plane(&mut self) {
        let now = self.now;
        for routine in std::mem::take(&mut self.quiet.asleep) {
            let cluster = self.cluster();
            match routine {
                Routine::Raft => {
                    cluster.etcd.iter_mut().flatten().for_each(|member| member.wake_up(now));
                    self.host.carried_by_etcd(now);
                }
                Routine::Leaders => self.wake_leaders(),
                Routine::Watches => {
                    cluster.servers.iter_mut().flatten().for_each(|server| server.let_compaction_rest(now, false));
                    for client in cluster.watching_clients() {
                        self.wake_watches(client);
                    }
                }
            }
        }
        self.append_missed_writes();
        for index in 0..self.processes.len() {
            if !matches!(self.processes[index].address, Address::Kubelet(_)) {
                self.arm(index);
            }
        }
    }

    fn wake_leaders(&mut self) {
        let (now, mut attempts) = (self.now, Vec::new());
        // The controllers watch all Leases, so they have heard of each renewal.
        let watch = self.cluster().managers.iter().flatten().find_map(|manager| manager.watch_connection());
        for (elector, conn) in self.cluster().electors().into_iter().flatten() {
            let last = elector.wake_up(now);
            attempts.extend(conn.zip(last));
            attempts.extend(watch.zip(last).filter(|_| elector.is_leading()));
        }
        for (conn, at) in attempts {
            self.host.carried(conn, at);
        }
        let rate = self.cluster().rate_of_leaders();
        self.quiet.skipped.end(now, rate);
    }

    /// Whether the stored Leases of the leaders are older than they would be.
    pub fn do_leaders_sleep(&self) -> bool {
        self.quiet.asleep.contains(&Routine::Leaders)
    }

    pub(super) fn wake_watches(&mut self, client: Address) {
        for number in 0..self.cluster().servers.len() {
            let cluster = self.actors.cluster().expect("only the routines of a cluster sleep");
            let Some(server) = &mut cluster.servers[number] else { continue };
            self.out.begin(Cause::NONE);
            server.wake_watches(self.now, client, &mut self.out);
            let address = Address::Api(Server(number as u16 + 1));
            self.perform(address);
            self.rearm(address);
        }
    }

    /// A member that is down must find the writes that it has missed, or need a snapshot for them.
    fn append_missed_writes(&mut self) {
        let missed = self.quiet.skipped.take_recent(self.now);
        let cluster = self.cluster();
        let config = &cluster.plan().timings.etcd;
        let count = missed.min(config.snapshot_count + config.snapshot_catchup_entries + 1);
        if count > 0 && cluster.etcd.iter().take(cluster.plan().etcd_initial).any(Option::is_none) {
            self.append(Rewrites { count, bytes: 0 });
        }
    }

    /// Near the quota of etcd, each write counts. So all routines wake and stay awake.
    pub(super) fn check_quota(&mut self) {
        let space = self.quiet.skipped.most_space();
        if self.quiet.is_calm && self.cluster().etcd.iter().flatten().any(|member| !member.has_room_for(space)) {
            let bytes = self.quiet.skipped.totals(self.now).db_bytes;
            self.wake(&Reach::Everything, Time::NEVER);
            if bytes > 0 {
                self.append(Rewrites { count: 1, bytes });
            }
        }
    }

    /// Passes skipped writes through the log.
    fn append(&mut self, rewrites: Rewrites) {
        let now = self.now;
        let Some(Address::Etcd(Member(leader))) = self.cluster().etcd_leader() else { return };
        let member = self.cluster().etcd[usize::from(leader) - 1].as_mut().expect("the leader runs");
        if member.append_rewrites(now, rewrites) {
            self.quiet.skipped.appended(now, rewrites);
        }
        self.rearm(Address::Etcd(Member(leader)));
    }
}
