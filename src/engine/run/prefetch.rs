//! Loads the state of a node into the processor's cache shortly before its event.

use super::{Actors, Engine};
use crate::base::prefetch;
use crate::engine::event::{Event, HostEvent};
use crate::engine::host::Host;
use crate::wire::Address;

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
        for pending in self.queue.soon().into_iter().flatten() {
            // The other parts of a cluster are few, so their state stays in the cache.
            match pending.event {
                Event::Kubelet(node, _) if self.prefetched.kubelets.is_new(node.0) => {
                    prefetch(&self.processes[self.directory.index(Address::Kubelet(node))]);
                    self.host.prefetch_process(Address::Kubelet(node));
                    self.actors.prefetch_kubelet(node);
                }
                Event::Host(HostEvent::ContainerRuntime(machine)) if self.prefetched.runtimes.is_new(machine.0) => {
                    self.host.prefetch_runtime(machine);
                }
                _ => {}
            }
        }
    }
}
