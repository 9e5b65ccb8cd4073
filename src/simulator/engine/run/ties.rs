//! The order of events that are due at the same instant.
//!
//! Events are delivered first in, first out, with one exception in a simulated cluster with nodes.
//! Heartbeats set timers in members, API servers and kubelets. [Their sleep](super::quiet)
//! therefore changes when the wake-ups of these processes are queued, but it must not change their
//! order. They follow the other queued events, in the order of the processes. A turn of heartbeats
//! follows them. Events that any of these adds for the same instant come later.

use clustersim_base::random::Seed;
use clustersim_base::{Order, SortedMap, Stream};
use clustersim_protocol::wire::{Address, Input};

use super::{Actors, Directory, Engine};
use crate::engine::run::event::{Event, QueuedEvent};
use crate::engine::run::host::Host;

/// How a run orders the events of one instant.
#[derive(Clone)]
pub(super) enum Ties {
    AsQueued,
    WakeUpsLast,
    Shuffled(Box<Stream>),
}

impl Ties {
    pub fn new(processes: &[Address], shuffle: Option<u64>) -> Ties {
        match shuffle {
            Some(seed) => Ties::Shuffled(Box::new(Seed(seed).stream("shuffle ties"))),
            None if processes.iter().any(|address| matches!(address, Address::Kubelet(_) | Address::Autoscaler)) => {
                Ties::WakeUpsLast
            }
            None => Ties::AsQueued,
        }
    }
}

impl<A: Actors, H: Host> Engine<A, H> {
    /// Delivers `first` and the queued events of its instant. `tied` is an empty buffer that is
    /// reused.
    #[inline(never)]
    pub(super) fn deliver_ties(&mut self, first: QueuedEvent, tied: &mut Vec<QueuedEvent>) {
        tied.push(first);
        while self.queue.has_tie() {
            tied.push(self.queue.pop_item());
        }
        match &mut self.ties {
            Ties::AsQueued => {}
            Ties::WakeUpsLast => tied.order_by_key(|pending| rank(&pending.event, &self.directory)),
            Ties::Shuffled(stream) => shuffle(tied, stream),
        }
        for pending in tied.drain(..) {
            if self.goes_on() {
                self.deliver(pending);
            }
        }
    }
}

/// The sort key of an event. Events with `None` come first and keep their order.
fn rank(event: &Event, directory: &Directory) -> Option<usize> {
    if let Event::Etcd(_, Input::Wake) | Event::Api(_, Input::Wake) | Event::Kubelet(_, Input::Wake) = event {
        return event.target().map(|address| directory.index(address));
    }
    matches!(event, Event::Heartbeats(_)).then_some(usize::MAX)
}

/// Shuffles events, but keeps the order of events of the same source.
fn shuffle(ties: &mut [QueuedEvent], stream: &mut Stream) {
    let sources: Vec<_> = ties.iter().map(|pending| pending.event.source()).collect();
    let mut order: Vec<usize> = (0..ties.len()).collect();
    stream.shuffle(&mut order);
    // The shuffle assigns places to sources. The events of each source fill its places in their
    // original order.
    let mut places: SortedMap<_, Vec<usize>> = SortedMap::new();
    for (place, event) in order.iter().enumerate() {
        places.entry(sources[*event]).or_default().push(place);
    }
    let mut target = vec![0; ties.len()];
    let mut taken: SortedMap<_, usize> = SortedMap::new();
    for (event, source) in sources.iter().enumerate() {
        let nth = taken.entry(*source).or_insert(0);
        target[event] = places[source][*nth];
        *nth += 1;
    }
    for start in 0..target.len() {
        while target[start] != start {
            let to = target[start];
            ties.swap(start, to);
            target.swap(start, to);
        }
    }
}
