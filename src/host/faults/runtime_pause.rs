//! The daemon of a node's container runtime is stopped (SIGSTOP), so the kubelet gets no responses
//! and no reports of exits. Containers continue. So do HTTP and TCP probes, which the kubelet sends
//! itself.
//!
//! In a simulated run, the runtime holds back requests and reports, and the machine's image pulls
//! receive no data. In a real run, all nodes share one daemon, and other users of the machine may
//! use it, too. It is therefore not stopped. Instead, the supervisor holds back the messages
//! between the daemon and the node's kubelet. The daemon still completes earlier requests,
//! including the kill at the end of a grace period.

use super::{Change, Effect, RealEffect};
use crate::base::{Cause, Incarnation, Time};
use crate::engine::Queue;
use crate::engine::event::{Event, push};
use crate::engine::plan::RuntimePause;
use crate::host::real::control::ToChild;
use crate::host::real::runtime::Answer as RealAnswer;
use crate::host::real::supervisor::Supervisor;
use crate::host::sim::SimHost;
use crate::models::container_engine::Answer;
use crate::wire::container::{ContainerEvent, ContainerOp};
use crate::wire::{Address, Input, MachineId, NodeId};

impl Effect for RuntimePause {
    fn begin(&self, host: &mut SimHost, change: Change<'_>) {
        let Change { now, fault, cause, queue } = change;
        for id in &self.on {
            if !host.machine(*id).powered || host.runtimes.get(id).is_none() {
                continue;
            }
            let machine = host.machine(*id);
            machine.runtime_pauses.push((fault, cause));
            if machine.runtime_pauses.len() > 1 {
                continue;
            }
            if let Some(runtime) = host.runtimes.get_mut(id) {
                runtime.pause(now);
            }
            host.update_speeds(now, *id, queue);
            host.report_silent_runtime(now, *id, Incarnation(0), queue);
            host.arm_runtime(*id, queue);
        }
    }

    fn end(&self, host: &mut SimHost, change: Change<'_>) {
        for id in &self.on {
            host.machine(*id).runtime_pauses.retain(|(fault, _)| *fault != change.fault);
            host.resume_runtime(change.now, *id, change.cause, change.queue);
        }
    }

    fn real(&self) -> Option<&dyn RealEffect> {
        Some(self)
    }
}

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

impl SimHost {
    /// Informs the kubelet of a machine that its container runtime does not respond. `life` is the
    /// kubelet's incarnation, or 0 for the current one.
    pub(in crate::host) fn report_silent_runtime(
        &mut self,
        now: Time,
        id: MachineId,
        life: Incarnation,
        queue: &mut Queue,
    ) {
        let machine = self.machine(id);
        let Some(&(_, cause)) = machine.runtime_pauses.first() else { return };
        if let Some(kubelet) = machine.kubelet {
            let silent = Input::Container(Box::new(ContainerEvent::Unresponsive));
            push(queue, now, Event::input(kubelet, silent), life, cause);
        }
    }

    /// Resumes the daemon, unless another fault pauses it or its machine is frozen.
    pub(in crate::host) fn resume_runtime(&mut self, now: Time, id: MachineId, cause: Cause, queue: &mut Queue) {
        let machine = &self.machines[id.0 as usize];
        let kubelet = machine.kubelet;
        if !machine.runtime_pauses.is_empty() || machine.frozen.is_some() {
            return;
        }
        let asks = kubelet
            .and_then(|kubelet| self.processes.get(&kubelet))
            .filter(|process| process.up)
            .map(|process| process.incarnation);
        let Some(runtime) = self.runtimes.get_mut(&id).filter(|runtime| runtime.is_paused()) else { return };
        let held_back = runtime.resume(now, asks, &mut self.registry);
        self.update_speeds(now, id, queue);
        if let Some(kubelet) = kubelet {
            let answers = Input::Container(Box::new(ContainerEvent::Responsive));
            push(queue, now, Event::input(kubelet, answers), Incarnation(0), cause);
            for Answer { asked, cause, event } in held_back {
                let input = Event::input(kubelet, Input::Container(Box::new(event)));
                push(queue, now, input, asked.unwrap_or(Incarnation(0)), cause);
            }
        }
        self.begin_shared_work(now, id, queue);
        self.arm_runtime(id, queue);
        self.arm_registry(queue);
    }

    /// Clears the runtime pauses of a machine that lost power, since its daemon is gone.
    pub(in crate::host) fn forget_runtime_pauses(&mut self, now: Time, id: MachineId, queue: &mut Queue) {
        if !std::mem::take(&mut self.machine(id).runtime_pauses).is_empty() {
            self.update_speeds(now, id, queue);
        }
    }
}

impl Supervisor {
    fn has_paused_runtime(&self, machine: MachineId) -> bool {
        self.runtime_pauses.iter().any(|(_, of)| *of == machine)
    }

    /// Informs a kubelet that started while its container runtime was paused.
    pub(in crate::host) fn report_silent_runtime(&self, machine: MachineId) {
        if let Some((fault, _)) = self.runtime_pauses.iter().find(|(_, of)| *of == machine) {
            self.send_to_kubelet(machine, self.fault_facts[*fault], ContainerEvent::Unresponsive);
        }
    }

    /// Whether a request to the runtime must wait, because the machine's disk is stalled or the
    /// runtime is paused.
    pub(in crate::host) fn holds_back_request(&self, machine: MachineId, op: &ContainerOp) -> bool {
        // The disk delays only requests that write. Probes and lists don't.
        let writes = !matches!(op, ContainerOp::List | ContainerOp::Probe { .. });
        (writes && self.disk(machine).stalled)
            || (!matches!(op, ContainerOp::Probe { .. }) && self.has_paused_runtime(machine))
    }

    /// Whether a response of the runtime must wait.
    pub(in crate::host) fn holds_back_answer(&self, answer: &RealAnswer) -> bool {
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
    pub(in crate::host) fn end_runtime_pauses(&mut self, fault: usize, cause: Cause) {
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
