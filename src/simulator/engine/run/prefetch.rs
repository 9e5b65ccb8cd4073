//! Loads the state of a node into the processor's cache shortly before its event.

use clustersim_base::prefetch;
use clustersim_protocol::wire::{Address, MachineId, NodeId};

use super::{Actors, Engine};
use crate::engine::event::{Event, HostEvent, Pending};
use crate::engine::host::Host;

/// With fewer processes, the state of all nodes stays in the cache.
const MANY_PROCESSES: usize = 64;

/// The part of a cluster that an event is for.
enum Due {
    Kubelet(NodeId),
    Runtime(MachineId),
    /// The other parts are few, so their state stays in the cache.
    Other,
}

impl Due {
    #[inline]
    fn of(pending: Option<&Pending>) -> Due {
        match pending.map(|pending| &pending.event) {
            Some(Event::Kubelet(node, _)) => Due::Kubelet(*node),
            Some(Event::Host(HostEvent::ContainerRuntime(machine))) => Due::Runtime(*machine),
            _ => Due::Other,
        }
    }
}

#[derive(Default)]
pub(super) struct Prefetched {
    kubelets: Recent,
    runtimes: Recent,
}

/// The numbers of the last few things that were prefetched, so that it isn't done again.
#[derive(Default)]
struct Recent([u32; 16]);

impl Recent {
    /// Notes a number. Returns false if it was noted a short while ago.
    #[inline]
    fn is_new(&mut self, number: u32) -> bool {
        std::mem::replace(&mut self.0[number as usize % self.0.len()], number) != number
    }
}

impl<A: Actors, H: Host> Engine<A, H> {
    /// Begins to load the state for the next event and for one that follows soon.
    #[inline]
    pub(super) fn prefetch(&mut self) {
        if self.processes.len() < MANY_PROCESSES {
            return;
        }
        let [next, later] = self.queue.soon();
        let (next, later) = (Due::of(next), Due::of(later));
        if !matches!((&next, &later), (Due::Other, Due::Other)) {
            self.prefetch_for(next);
            self.prefetch_for(later);
        }
    }

    fn prefetch_for(&mut self, due: Due) {
        match due {
            Due::Kubelet(node) if self.prefetched.kubelets.is_new(node.0) => {
                prefetch(&self.processes[self.directory.index(Address::Kubelet(node))]);
                self.host.prefetch_process(Address::Kubelet(node));
                self.actors.prefetch_kubelet(node);
            }
            Due::Runtime(machine) if self.prefetched.runtimes.is_new(machine.0) => self.host.prefetch_runtime(machine),
            Due::Kubelet(_) | Due::Runtime(_) | Due::Other => {}
        }
    }
}
