//! Counts the requests of clients while none of them can fail, and records the facts of the host.
//!
//! The host decides when the counting of a client begins and ends (`host/sim/requests/counted.rs`).
//! In between, the client causes no events: at each second it draws the beginnings of its requests
//! as usual, and the host draws how long each has taken.

use clustersim_base::Cause;
use clustersim_protocol::wire::Address;

use super::host::Host;
use super::{Actors, Engine};

impl<A: Actors, H: Host> Engine<A, H> {
    /// Called at the end of each second.
    pub(super) fn review_requests(&mut self) {
        // Clients that send their requests record their seconds at the same times as counted ones.
        for client in 0..self.host.counter().map_or(0, |counter| counter.countable_clients()) {
            if !self.is_frozen(Address::Traffic(client)) {
                self.count_requests(client);
            }
        }
        let Engine { actors, host, processes, directory, now, options, .. } = self;
        let (Some(counter), Some(cluster)) = (host.counter(), actors.cluster()) else { return };
        counter.end_second(*now, false);
        let is_calm = |client: u32| {
            let process = &processes[directory.index(Address::Traffic(client))];
            process.state == super::State::Up
                && process.clock.show(*now) == *now
                && cluster.clients[client as usize].as_ref().is_some_and(|it| it.is_calm(*now))
        };
        let begun = if options.exact { Vec::new() } else { counter.review(*now, &is_calm) };
        for client in begun {
            cluster.clients[client as usize].iter_mut().for_each(|it| it.set_counted(true));
        }
        self.follow_host();
    }

    /// Records the facts of the host, and lets the clients send requests again that it no longer
    /// counts.
    pub(super) fn follow_host(&mut self) {
        let Some(counter) = self.host.counter().filter(|counter| counter.has_news()) else { return };
        let (disturbed, facts) = (counter.take_disturbed(), counter.take_facts());
        for (cause, fact) in facts {
            let id = self.out.next_fact_id();
            self.recorder.record(self.now, id, cause, fact);
        }
        for client in disturbed {
            self.count_requests(client);
            self.host.counter().into_iter().for_each(|counter| counter.end_counting(client));
            if let Some(actor) = self.actors.cluster().and_then(|it| it.clients[client as usize].as_mut()) {
                actor.set_counted(false);
                self.rearm(Address::Traffic(client));
            }
        }
    }

    fn count_requests(&mut self, client: u32) {
        let actor = self.actors.cluster().and_then(|cluster| cluster.clients[client as usize].as_mut());
        let (Some(actor), Some(counter)) = (actor, self.host.counter()) else { return };
        self.out.begin(Cause::NONE);
        let requests = actor.count(self.now, &mut || counter.time_of_request(client), &mut self.out);
        counter.counted(self.now, client, requests);
        self.perform(Address::Traffic(client));
    }
}
