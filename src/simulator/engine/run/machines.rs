//! Connects the cloud to the run: passes requests to it, and its decisions to the host.

use clustersim_base::{Cause, Time};
use clustersim_protocol::wire::{Address, Outbox};

use super::{Actors, Engine, Process};
use crate::engine::cloud::{MachineChange, SimCloud};
use crate::engine::run::event::{Event, QueuedEvent};
use crate::engine::run::host::Host;

impl<A: Actors, H: Host> Engine<A, H> {
    /// Calls the cloud between two steps of actors.
    pub(super) fn call_cloud(&mut self, cause: Cause, call: &dyn Fn(&mut SimCloud, Time, &mut Outbox)) {
        let Some(cluster) = self.actors.cluster() else { return };
        self.out.begin(cause);
        call(&mut cluster.cloud, self.now, &mut self.out);
        while let Some((cause, fact)) = self.out.pop() {
            self.perform_other(Address::Autoscaler, cause, fact);
        }
        self.follow_cloud();
    }

    /// Orders a node that is like the one with this name.
    pub(crate) fn add_node(&mut self, like: &str) {
        self.call_cloud(Cause::NONE, &|cloud, now, out| cloud.order_like(now, like, out));
    }

    pub(super) fn wake_cloud(&mut self) {
        self.call_cloud(Cause::NONE, &|cloud, now, out| {
            if cloud.armed <= now {
                cloud.armed = Time::NEVER;
                cloud.wake(now, out);
            }
        });
    }

    /// Carries out what the cloud has decided since the last call.
    #[inline(never)]
    pub(super) fn follow_cloud(&mut self) {
        let Some(cluster) = self.actors.cluster() else { return };
        for (node, change, cause) in std::mem::take(&mut cluster.cloud.changes) {
            if let MachineChange::Add = change {
                self.directory.add(Address::Kubelet(node), self.processes.len());
                self.processes.push(Process::new(Address::Kubelet(node)));
                cluster.node_added(node, &mut self.recorder);
            }
            self.host.change_machine(self.now, (&cluster.cloud.table, node), change, cause, &mut self.queue);
        }
        let cloud = &mut cluster.cloud;
        if cloud.deadline() < cloud.armed {
            cloud.armed = cloud.deadline();
            self.queue.push(cloud.armed, QueuedEvent::any(Event::Cloud, Cause::NONE));
        }
        if cloud.has_events() {
            self.rearm(Address::Autoscaler);
        }
    }
}
