//! Shutdowns in order that first wait for the machine's kubelet (graceful node shutdown).

use clustersim_base::{Cause, Duration, Time};
use clustersim_protocol::wire::container::ContainerEvent;
use clustersim_protocol::wire::{Input, MachineId};

use crate::engine::Queue;
use crate::engine::run::event::HostEvent;
use crate::host::sim::SimHost;

/// A shutdown that waits for the kubelet.
#[derive(Clone, Copy, Debug)]
pub struct Shutdown {
    fault: u32,
    /// From the end of all programs until the machine boots. `MAX` if it never does.
    takes: Duration,
    cause: Cause,
}

impl SimHost {
    /// Restarts a machine in order. If its kubelet runs and is configured to, the machine first
    /// waits until the kubelet has ended its pods and exits.
    pub(in crate::host) fn reboot(
        &mut self,
        now: Time,
        fault: u32,
        id: MachineId,
        takes: Duration,
        cause: Cause,
        queue: &mut Queue,
    ) {
        if self.machine(id).shutdown.is_some() {
            return;
        }
        self.machine(id).shutdown = Some(Shutdown { fault, takes, cause });
        let longest = self.plan.timings.kubelet.shutdown.total();
        let is_frozen = self.machine(id).frozen.is_some();
        let kubelet = self.machine(id).kubelet.filter(|kubelet| !is_frozen && self.processes[kubelet].up);
        match kubelet.filter(|_| longest > Duration::ZERO) {
            None => self.finish_shutdown(now, id, queue),
            Some(kubelet) => {
                self.push_input(queue, now, kubelet, Input::Container(Box::new(ContainerEvent::ShuttingDown)), cause);
                SimHost::push_host(queue, now + longest, HostEvent::ShutDown { fault, machine: id }, cause);
            }
        }
    }

    /// The longest time for this shutdown is over.
    pub(in crate::host::sim) fn end_shutdown(&mut self, now: Time, fault: u32, id: MachineId, queue: &mut Queue) {
        if self.machine(id).shutdown.is_some_and(|shutdown| shutdown.fault == fault) {
            self.finish_shutdown(now, id, queue);
        }
    }

    /// Turns the machine off if it is shutting down, and boots it later.
    pub(in crate::host::sim) fn finish_shutdown(&mut self, now: Time, id: MachineId, queue: &mut Queue) {
        if let Some(Shutdown { fault, takes, cause }) = self.machine(id).shutdown.take() {
            self.power_off(now, fault, id, true, cause, queue);
            if takes != Duration::MAX {
                SimHost::push_host(queue, now + takes, HostEvent::Rebooted { fault, machine: id }, cause);
            }
        }
    }
}
