//! The daemon of a node's container runtime is stopped (SIGSTOP), so the kubelet gets no responses
//! and no reports of exits. Containers continue. So do HTTP and TCP probes, which the kubelet sends
//! itself.
//!
//! The runtime holds back requests and reports, and the machine's image pulls receive no data.

use clustersim_base::{Cause, Incarnation, Time};
use clustersim_protocol::wire::container::ContainerEvent;
use clustersim_protocol::wire::{Input, MachineId};

use super::{Change, Effect};
use crate::engine::Queue;
use crate::engine::plan::RuntimePause;
use crate::engine::run::event::{Event, push};
use crate::host::sim::SimHost;
use crate::models::container_engine::Answer;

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
