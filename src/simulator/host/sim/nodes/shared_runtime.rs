//! The container daemon that all machines share. It exists only if the plan has a measured profile
//! of a host, on which all nodes use one daemon. [`SharedDaemon`](crate::models::shared_daemon::SharedDaemon) models how
//! long concurrent operations take.

use clustersim_base::{Cause, Time};
use clustersim_protocol::wire::MachineId;

use crate::engine::Queue;
use crate::engine::run::event::HostEvent;
use crate::host::sim::SimHost;

impl SimHost {
    /// Passes the new operations of a machine's container runtime to the shared daemon.
    pub(in crate::host) fn begin_shared_work(&mut self, now: Time, id: MachineId, queue: &mut Queue) {
        let begun = self.runtimes.get_mut(&id).map(|runtime| runtime.take_begun()).unwrap_or_default();
        if begun.is_empty() {
            return;
        }
        for (number, verb, length) in begun {
            self.shared_runtime.request(now, id, number, verb, length);
        }
        // Earlier operations may take longer now. The wake-up that is already queued for them then
        // has no effect.
        self.arm_shared_runtime(queue);
    }

    pub(in crate::host::sim) fn wake_shared_runtime(&mut self, now: Time, queue: &mut Queue) {
        // An earlier wake-up has replaced this one, as in `wake_registry`.
        if now < self.shared_runtime_armed {
            return;
        }
        self.shared_runtime_armed = Time::NEVER;
        for (id, number) in self.shared_runtime.wake(now) {
            if let Some(runtime) = self.runtimes.get_mut(&id) {
                runtime.finish(now, number);
            }
            self.arm_runtime(id, queue);
        }
        self.arm_shared_runtime(queue);
    }

    fn arm_shared_runtime(&mut self, queue: &mut Queue) {
        let deadline = self.shared_runtime.deadline();
        if deadline < self.shared_runtime_armed {
            self.shared_runtime_armed = deadline;
            SimHost::push_host(queue, deadline, HostEvent::SharedContainerRuntime, Cause::NONE);
        }
    }
}
