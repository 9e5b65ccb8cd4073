//! The effect of a node's Lease renewal on an idle control plane. `engine/run/renewals.rs` decides
//! when it is applied.

use super::Cluster;
use crate::base::Time;
use crate::base::planted::Bug;
use crate::engine::recorder::Recorder;
use crate::etcd::raft::Role;
use crate::kubelet::Kubelet;
use crate::wire::{NodeId, Server};

impl Cluster {
    /// The kubelet of a node, if it runs.
    pub(in crate::engine) fn kubelet(&mut self, node: NodeId) -> Option<&mut Kubelet> {
        self.kubelets[node.0 as usize].as_mut()
    }

    /// Whether a write would reach all members, all API servers and the leading manager without
    /// waiting, provided that no message is under way between them.
    fn is_idle(&self) -> bool {
        let mut members = self.etcd.iter().map(|member| member.as_ref()?.idle_at());
        let Some(Some((position, role))) = members.next() else { return false };
        let mut leaders = usize::from(role == Role::Leader);
        for member in members {
            let Some((_, role)) = member.filter(|(other, _)| *other == position) else { return false };
            leaders += usize::from(role == Role::Leader);
        }
        let watches: Option<usize> = self.servers.iter().map(|server| server.as_ref()?.idle_lease_watches()).sum();
        let mut leading = self.managers.iter().flatten().filter(|manager| manager.is_leading());
        leaders == 1
            && watches == Some(1)
            && leading.next().is_some_and(|manager| manager.watches_leases())
            && leading.next().is_none()
    }

    /// Applies the renewal that a kubelet withholds. Returns false, and changes nothing, if a
    /// component is not idle.
    pub(in crate::engine) fn count_renewal(
        &mut self,
        now: Time,
        node: NodeId,
        receiver: Server,
        recorder: &mut Recorder,
    ) -> bool {
        let renewal = self.kubelets[node.0 as usize].as_ref().and_then(Kubelet::withheld_renewal);
        let Some(renewal) = renewal.filter(|_| self.is_idle()) else { return false };
        let revision = self.observer.count_revision();
        self.checks.counted(revision, &mut recorder.violations);
        for member in self.etcd.iter_mut().flatten() {
            let applied = member.count_rewrite(now, renewal.key.path(), renewal.size);
            assert_eq!(applied, revision, "an idle member has applied every revision");
        }
        for (number, server) in self.servers.iter_mut().flatten().enumerate() {
            server.count_renewal(revision, number + 1 == usize::from(receiver.0));
        }
        if !self.plan.timings.etcd.planted.has(Bug::RenewalUnseen) {
            for manager in self.managers.iter_mut().flatten() {
                manager.count_renewal(renewal.node, renewal.renew_time, revision);
            }
        }
        self.expectations.advance(now, &self.observer, recorder);
        true
    }
}
