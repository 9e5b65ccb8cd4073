//! The effect of heartbeats of nodes on the control plane. `engine/run/heartbeats.rs` decides
//! when it is applied.

use clustersim_base::planted::Bug;
use clustersim_base::{Index, Revision, Time};
use clustersim_etcd::raft::RaftRole;
use clustersim_etcd::store::Rewrites;
use clustersim_etcd::{EtcdMember, HEARTBEAT_WAIT};
use clustersim_kubelet::Kubelet;
use clustersim_objects::{Kind, Stored};
use clustersim_protocol::wire::{Member, NodeId, Server};

use super::Cluster;
use crate::engine::record::recorder::Recorder;
use crate::engine::run::gate::Renewal;

fn rewrites_of(renewals: &[Renewal]) -> Rewrites {
    Rewrites { count: renewals.len() as u64, bytes: renewals.iter().map(|renewal| u64::from(renewal.bytes)).sum() }
}

impl Cluster {
    /// The kubelet of a node, if it runs.
    pub(in crate::engine) fn kubelet(&mut self, node: NodeId) -> Option<&mut Kubelet> {
        self.kubelets[node.0 as usize].as_mut()
    }

    /// The members without the spares. `None` for one that does not run.
    fn first_members(&self) -> impl Iterator<Item = Option<&EtcdMember>> {
        self.etcd.iter().take(self.plan.etcd_initial).map(Option::as_deref)
    }

    /// Lets the members drop the history of their stores, if the control plane has started and no
    /// watch needs it. Returns whether they have.
    pub(in crate::engine) fn forget_history(&mut self) -> bool {
        let has_started = self.servers.iter().all(|server| server.as_ref().is_some_and(|it| it.follows_etcd()))
            && self.first_members().all(|member| member.is_some_and(EtcdMember::has_served_watchers))
            && self.managers.iter().all(Option::is_some)
            && self.managers.iter().flatten().any(|manager| manager.watches_leases());
        if has_started {
            self.etcd.iter_mut().flatten().for_each(|member| member.forget_history());
        }
        has_started
    }

    /// Whether these writes would reach all members, all API servers and the leading manager
    /// without waiting, provided that no message is under way between them.
    fn is_idle(&self, rewrites: Rewrites) -> bool {
        let mut members = self.first_members().map(|member| member?.idle_at(rewrites));
        let Some(Some((position, role))) = members.next() else { return false };
        let mut leaders = usize::from(role == RaftRole::Leader);
        for member in members {
            let Some((_, role)) = member.filter(|(other, _)| *other == position) else { return false };
            leaders += usize::from(role == RaftRole::Leader);
        }
        let watches: Option<usize> = self.servers.iter().map(|server| server.as_ref()?.idle_lease_watches()).sum();
        let mut leading = self.managers.iter().flatten().filter(|manager| manager.is_leading());
        leaders == 1
            && watches == Some(1)
            && leading.next().is_some_and(|manager| manager.watches_leases())
            && leading.next().is_none()
    }

    /// Applies renewals of Leases. Returns false, and changes nothing, if a component is not idle.
    pub(in crate::engine) fn count_renewals(
        &mut self,
        now: Time,
        renewals: &mut [Renewal],
        recorder: &mut Recorder,
    ) -> bool {
        let rewrites = rewrites_of(renewals);
        if !self.is_idle(rewrites) {
            return false;
        }
        let revision = self.count_in_etcd(now, Kind::Lease, rewrites, recorder);
        self.pass_on(renewals, Some(revision));
        true
    }

    /// Lets the leader of a busy etcd replicate entries that stand for renewals of Leases. Returns
    /// the leader and the last entry, or `None`, without a change, if something is amiss. The
    /// controller manager learns of the renewals at once, which is too early.
    pub(in crate::engine) fn append_renewals(
        &mut self,
        now: Time,
        renewals: &mut [Renewal],
    ) -> Option<(Member, Index)> {
        let rewrites = rewrites_of(renewals);
        let views: Option<Vec<_>> = self.first_members().map(|member| member?.steady_under(rewrites)).collect();
        let views = views?;
        let (_, leader) = *views.first().filter(|first| views.iter().all(|view| view == *first))?;
        let is_steady = self.servers.iter().all(|server| server.as_ref().is_some_and(|it| it.follows_etcd()))
            && self.managers.iter().flatten().any(|manager| manager.is_leading());
        let member = self.etcd[usize::from(leader.0) - 1].as_mut().filter(|_| is_steady)?;
        let last = member.append_rewrites(now, rewrites);
        self.pass_on(renewals, None);
        Some((leader, last))
    }

    /// Whether all members have applied an entry of [`Cluster::append_renewals`] as usual.
    pub(in crate::engine) fn have_applied(&self, index: Index) -> bool {
        self.first_members().all(|member| member.is_some_and(|member| member.has_applied(index)))
    }

    /// Accounts for renewals in the API servers and managers. `revision` is the last of them, if
    /// they have been applied.
    fn pass_on(&mut self, renewals: &mut [Renewal], revision: Option<Revision>) {
        for (server, number) in self.servers.iter_mut().flatten().zip(1..) {
            let received = renewals.iter().filter(|renewal| renewal.server == Server(number)).count();
            server.count_renewals(revision, received);
        }
        if !self.plan.timings.etcd.planted.has(Bug::RenewalUnseen) {
            for manager in self.managers.iter_mut().flatten() {
                manager.count_renewals(renewals, revision.unwrap_or(Revision::ZERO));
            }
        }
    }

    /// Applies statuses in which only the times are new. Each has the server that receives it, and
    /// the Node as its kubelet knows it. `bytes` is the size of all with their keys. Returns false,
    /// and changes nothing, if a component is not idle or a Node has changed.
    pub(in crate::engine) fn count_statuses(
        &mut self,
        now: Time,
        statuses: &[(Server, Stored)],
        bytes: u64,
        recorder: &mut Recorder,
    ) -> bool {
        let rewrites = Rewrites { count: statuses.len() as u64, bytes };
        let is_newest = |(server, node): &(Server, Stored)| {
            self.servers[usize::from(server.0) - 1].as_ref().is_some_and(|server| server.has_version(node))
        };
        if !self.is_idle(rewrites) || !statuses.iter().all(is_newest) {
            return false;
        }
        let first = self.observer.revision().next();
        self.count_in_etcd(now, Kind::Node, rewrites, recorder);
        for (server, number) in self.servers.iter_mut().flatten().zip(1..) {
            for ((receiver, _), revision) in statuses.iter().zip(first.0..) {
                server.count_status(now + HEARTBEAT_WAIT, Revision(revision), *receiver == Server(number));
            }
        }
        true
    }

    /// Returns the last revision.
    fn count_in_etcd(&mut self, now: Time, kind: Kind, rewrites: Rewrites, recorder: &mut Recorder) -> Revision {
        let first = self.observer.revision().next();
        let last = self.observer.count_revisions(rewrites.count);
        self.checks.counted(first..=last, &mut recorder.violations);
        let prefix = kind.prefix();
        for member in self.etcd.iter_mut().take(self.plan.etcd_initial).flatten() {
            let applied = member.count_rewrites(now, &prefix, rewrites);
            assert_eq!(applied, last, "an idle member has applied every revision");
        }
        self.expectations.advance(now, &self.observer, recorder);
        last
    }
}
