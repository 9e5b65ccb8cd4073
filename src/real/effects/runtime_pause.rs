//! Pauses the container runtime of a node.
//!
//! All nodes share one daemon, and other users of the machine may use it, too. It is therefore not
//! stopped. Instead, the supervisor holds back the messages between the daemon and the node's
//! kubelet. The daemon still completes earlier requests, including the kill at the end of a grace
//! period.

use clustersim_base::Cause;
use clustersim_protocol::wire::container::{ContainerEvent, ContainerOp};
use clustersim_protocol::wire::{Address, MachineId, NodeId};
use clustersim_simulator::engine::plan::RuntimePause;

use super::RealEffect;
use crate::control::ToChild;
use crate::runtime::Answer;
use crate::supervisor::Supervisor;

impl RealEffect for RuntimePause {
    fn begin(&self, cluster: &mut Supervisor, fault: usize, cause: Cause) {
        for machine in &self.on {
            // A machine without power has no daemon. It starts a new one when it boots.
            if !cluster.has_no_power(*machine) {
                cluster.runtime_pauses.push((fault, *machine));
                cluster.send_to_kubelet(*machine, cause, ContainerEvent::Unresponsive);
            }
        }
    }
}

impl Supervisor {
    fn has_paused_runtime(&self, machine: MachineId) -> bool {
        self.runtime_pauses.iter().any(|(_, of)| *of == machine)
    }

    /// Informs a kubelet that started while its container runtime was paused.
    pub(crate) fn report_silent_runtime(&self, machine: MachineId) {
        if let Some((fault, _)) = self.runtime_pauses.iter().find(|(_, of)| *of == machine) {
            self.send_to_kubelet(machine, self.fault_facts[*fault], ContainerEvent::Unresponsive);
        }
    }

    /// Whether a request to the runtime must wait, because the machine's disk is stalled or the
    /// runtime is paused.
    pub(crate) fn holds_back_request(&self, machine: MachineId, op: &ContainerOp) -> bool {
        // The disk delays only requests that write. Probes and lists don't.
        let writes = !matches!(op, ContainerOp::List | ContainerOp::Probe { .. });
        (writes && self.disk(machine).stalled)
            || (!matches!(op, ContainerOp::Probe { .. }) && self.has_paused_runtime(machine))
    }

    /// Whether a response of the runtime must wait.
    pub(crate) fn holds_back_answer(&self, answer: &Answer) -> bool {
        let machine = self.plan.nodes[answer.node.0 as usize].machine;
        !answer.event.is_without_runtime() && self.has_paused_runtime(machine)
    }

    fn send_to_kubelet(&self, machine: MachineId, cause: Cause, event: ContainerEvent) {
        let processes = self.processes.iter();
        for kubelet in processes.filter(|one| one.machine == machine && matches!(one.address, Address::Kubelet(_))) {
            kubelet.send(&ToChild::Container(cause, Box::new(event.clone())));
        }
    }

    /// Ends the runtime pauses of a fault, except on machines that are frozen.
    pub(crate) fn end_runtime_pauses(&mut self, fault: usize, cause: Cause) {
        let paused: Vec<_> = self.runtime_pauses.extract_if(.., |(number, _)| *number == fault).collect();
        for (_, machine) in paused {
            match self.frozen.iter().find(|(_, of)| *of == machine) {
                // The machine is frozen, so the pause lasts until the freeze ends.
                Some((freeze, _)) => self.runtime_pauses.push((*freeze, machine)),
                None => self.resume_runtime(machine, cause),
            }
        }
    }

    /// Delivers the runtime's held responses, and then the held requests of kubelets that are still
    /// running. Does nothing if another fault pauses the runtime.
    fn resume_runtime(&mut self, machine: MachineId, cause: Cause) {
        if self.has_paused_runtime(machine) {
            return;
        }
        self.send_to_kubelet(machine, cause, ContainerEvent::Responsive);
        let answers = std::mem::take(&mut self.held_answers);
        self.answer(answers);
        let lives: Vec<_> =
            self.processes.iter().filter(|one| one.child.is_some()).map(|one| (one.address, one.life)).collect();
        let elsewhere = |node: NodeId| self.plan.nodes[node.0 as usize].machine != machine;
        self.held_requests
            .retain(|(node, life, ..)| elsewhere(*node) || lives.contains(&(Address::Kubelet(*node), *life)));
        self.send_held_requests();
    }
}
