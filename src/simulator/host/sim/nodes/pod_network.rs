//! A pod gets its sandbox only if its volumes can be mounted, if an address is left, and if its
//! node's network agent runs.

use clustersim_base::{Cause, Incarnation, Time};
use clustersim_objects::pod::PodIp;
use clustersim_protocol::wire::MachineId;
use clustersim_protocol::wire::container::{ContainerOp, PodIdentity, RuntimeError};

use crate::host::sim::SimHost;

impl SimHost {
    /// Refuses the operation if it asks for a sandbox that can't be made. Returns whether it
    /// did.
    pub(in crate::host::sim) fn refuses_sandbox(
        &mut self,
        now: Time,
        machine: MachineId,
        (asked, cause): (Incarnation, Cause),
        op: &ContainerOp,
    ) -> bool {
        let ContainerOp::RunSandbox { pod, identity } = op else { return false };
        let runtime = &self.runtimes[&machine];
        if runtime.is_paused() || runtime.address(pod).is_some() {
            return false;
        }
        let lost = self.lost_agents.get(&machine).copied();
        let needs_agent = (lost.is_some() || self.plan.pod_network.is_agent_required) && !self.is_agent(identity);
        let (error, cause) = if let Some(refusal) = runtime.mount_error(identity) {
            refusal
        } else if identity.host_network {
            return false;
        } else if needs_agent && !runtime.has_started_up(now, &|it| self.is_agent(it)) {
            (RuntimeError::NoNetworkAgent, lost.unwrap_or_default().or(cause))
        } else if self.is_out_of_addresses(machine) {
            (RuntimeError::NoAddress, cause)
        } else {
            return false;
        };
        let runtime = self.runtimes.get_mut(&machine).expect("the runtime exists");
        runtime.refuse_sandbox(now, asked, cause, pod.clone(), error);
        true
    }

    fn is_agent(&self, pod: &PodIdentity) -> bool {
        self.plan.pod_network.agents.iter().any(|agent| agent.has(pod))
    }

    pub(in crate::host::sim) fn is_out_of_addresses(&self, machine: MachineId) -> bool {
        let network = &self.plan.pod_network;
        let zone_of = |machine: MachineId| &self.machines[machine.0 as usize].zone;
        let used_in_zone = || {
            let neighbours = self.runtimes.iter().filter(|(other, _)| zone_of(*other) == zone_of(machine));
            neighbours.map(|(_, runtime)| runtime.addresses_in_use()).sum::<u64>()
        };
        network.addresses_per_node.is_some_and(|most| self.runtimes[&machine].addresses_in_use() >= most)
            || network.addresses_per_zone.get(zone_of(machine)).is_some_and(|most| used_in_zone() >= *most)
    }

    /// A pod of a dump does not run on its node. It may be the node's network agent.
    pub(in crate::host::sim) fn note_missing_pod(&mut self, machine: MachineId, pod: &PodIdentity) {
        if self.is_agent(pod) {
            self.lost_agents.insert(machine, Cause::NONE);
        }
    }

    /// A container of the pod at this address ends. The pod may be the node's network agent.
    pub(in crate::host::sim) fn note_end_of_agent(&mut self, machine: MachineId, pod: PodIp, cause: Cause) {
        let is_agent = || self.runtimes[&machine].identity_at(pod).is_some_and(|it| self.is_agent(it));
        if !self.plan.pod_network.agents.is_empty() && is_agent() {
            self.lost_agents.insert(machine, cause);
        }
    }
}
