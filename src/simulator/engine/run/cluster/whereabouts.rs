//! Finds the targets of a fault that are known only when it begins: leaders, and nodes of pods.

use clustersim_base::{Name, SortedSet};
use clustersim_objects::Key;
use clustersim_protocol::wire::{Address, MachineId};

use super::Cluster;
use crate::engine::plan::{Leader, Machine, NodePlan, Whereabouts};

impl Whereabouts for Cluster {
    fn leaders(&self, of: Leader) -> Vec<Address> {
        let leader = match of {
            Leader::Etcd => self.etcd_leader(),
            Leader::ControllerManager => self.manager_leader(),
            Leader::Scheduler => self.scheduler_leader(),
        };
        leader.into_iter().collect()
    }

    fn added_machines(&self) -> &[(Machine, NodePlan)] {
        self.cloud.table.added()
    }

    fn exists(&self, node: &str) -> bool {
        self.cloud.has(node)
    }

    fn machines_of_pods(&self, workload: &Key) -> Vec<MachineId> {
        let one = self.observer.get(workload).and_then(|stored| stored.object.as_pod());
        let bound = one.into_iter().chain(self.observer.pods(workload)).filter(|pod| !pod.status.phase.is_terminal());
        let names: SortedSet<&Name> = bound.filter_map(|pod| pod.node.as_ref()).collect();
        self.cloud.table.nodes().filter(|node| names.contains(&node.shape.name)).map(|node| node.machine).collect()
    }
}
