//! The machine and the name of each process.

use clustersim_base::Name;
use clustersim_protocol::wire::{Address, MachineId, Member, NodeId, Replica, Server};

use super::{Cluster, Recorder};
use crate::engine::cloud::ledger::Ledger;

impl Cluster {
    /// Every process with its machine, in the order that the `Directory` requires.
    /// Processes outside the cluster (the operator, the proxies' watcher) are placed on `outside`.
    pub fn places(&self, outside: MachineId) -> Vec<(Address, MachineId)> {
        let plan = &self.plan;
        let mut places = Vec::new();
        if !plan.is_etcd_only() {
            places.extend([(Address::Operator, outside), (Address::Proxy, outside)]);
        }
        places.extend(plan.served.is_some().then_some((Address::Outside, outside)));
        places.extend(plan.cloud.is_some().then_some((Address::Autoscaler, outside)));
        let mut numbered = |machines: &[MachineId], address: &dyn Fn(u16) -> Address| {
            places.extend(machines.iter().enumerate().map(|(index, machine)| (address(index as u16 + 1), *machine)));
        };
        numbered(&plan.etcd, &|n| Address::Etcd(Member(n)));
        numbered(&plan.api_servers, &|n| Address::Api(Server(n)));
        numbered(&plan.managers, &|n| Address::Manager(Replica(n)));
        numbered(&plan.schedulers, &|n| Address::Scheduler(Replica(n)));
        places.extend(
            self.client_plans.iter().enumerate().map(|(n, client)| (Address::Traffic(n as u32), client.machine)),
        );
        let etcd_clients = self.etcd_client_plans.iter().enumerate();
        places.extend(etcd_clients.map(|(n, client)| (Address::EtcdClient(n as u32), client.machine)));
        if !plan.etcd_steps.is_empty() {
            places.push((Address::Etcdctl, outside));
        }
        // Kubelets come last, because the cloud adds more.
        places.extend(
            self.cloud.table.nodes().enumerate().map(|(n, node)| (Address::Kubelet(NodeId(n as u32)), node.machine)),
        );
        places
    }

    /// Registers the names of processes and machines with the recorder, which uses them to resolve
    /// names in facts.
    pub fn introduce(&self, recorder: &mut Recorder) {
        if self.plan.served.is_some() {
            recorder.event_objects.collect_changed();
        }
        for (number, node) in self.plan.nodes.iter().enumerate() {
            recorder.set_process_of_name(node.shape.name.clone(), Address::Kubelet(NodeId(number as u32)));
        }
        for (address, _) in self.places(MachineId(0)) {
            recorder.set_process_of_name(Name::from(address.to_string()), address);
        }
        recorder.ledger = Ledger::new(&self.cloud);
        recorder.set_machine_names(self.plan.machines.iter().map(|machine| machine.name.clone()).collect());
    }
}
