//! An API server that a partition has cut off leaves the load balancer of the control plane. Its
//! `/readyz` fails without etcd, and the balancer stands on the side of the nodes.

use clustersim_base::Cause;
use clustersim_base::Time;
use clustersim_protocol::wire::MachineId;
use clustersim_protocol::wire::Server;

use super::network::{HEALTH_CHECK, HEALTH_FALLS};
use crate::engine::Queue;
use crate::engine::run::event::HostEvent;
use crate::host::sim::SimHost;

impl SimHost {
    /// Queues the health checks that notice the beginning or the end of a partition.
    pub(in crate::host) fn check_isolation(&self, now: Time, queue: &mut Queue) {
        for number in 1..=self.plan.api_servers.len() as u16 {
            SimHost::push_host(
                queue,
                now + HEALTH_CHECK * HEALTH_FALLS,
                HostEvent::HealthChecked(Server(number)),
                Cause::NONE,
            );
        }
    }

    /// If all servers are cut off, the balancer keeps them all.
    pub(super) fn leaves_balancer(&self, server: MachineId) -> bool {
        self.is_isolated(server) && !self.plan.api_servers.iter().all(|other| self.is_isolated(*other))
    }

    fn is_isolated(&self, server: MachineId) -> bool {
        let are_linked = |one, other| self.links.cut(one, other).or(self.links.cut(other, one)).is_none();
        let members = &self.plan.etcd[..self.plan.etcd_initial];
        let has_quorum =
            |member| 2 * members.iter().filter(|other| are_linked(member, **other)).count() > members.len();
        let reaches_etcd = members.iter().any(|member| are_linked(server, *member) && has_quorum(*member));
        let nodes = &self.plan.nodes;
        let reaches_nodes = nodes.is_empty() || nodes.iter().any(|node| are_linked(server, node.machine));
        !(reaches_etcd && reaches_nodes)
    }
}
