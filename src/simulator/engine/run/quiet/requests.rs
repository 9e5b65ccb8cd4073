//! Counts the requests of clients while none of them can fail, and records the facts of the host.
//!
//! The host decides when the counting of a client begins and ends (`host/sim/requests/counted.rs`).
//! In between, the client causes no events. In a short run, it draws the beginnings of its requests
//! at each second as usual, and the host draws how long each has taken. In a long run, it draws
//! their number when the counting ends, or when an expectation needs it.

use clustersim_base::{Cause, Time};
use clustersim_protocol::wire::Address;

use super::{Actors, Engine, Host};
use crate::engine::run::State;

impl<A: Actors, H: Host> Engine<A, H> {
    /// Called at the end of each second.
    pub(in crate::engine::run) fn review_requests(&mut self) {
        let (now, is_long) = (self.now, self.quiet.sleepers.is_long);
        let counts_all = !is_long || now >= self.quiet.next_cut;
        if is_long && counts_all {
            self.quiet.next_cut = self.cluster().expectations.next_edge(now);
        }
        // Clients that send their requests record their seconds at the same times as counted ones.
        for client in 0..self.host.counter().map_or(0, |counter| counter.countable_clients()) {
            if !self.is_frozen(Address::Traffic(client)) && (counts_all || !self.do_requests_rest(now, client)) {
                self.count_requests(client);
            }
        }
        let Engine { actors, host, processes, directory, now, options, .. } = self;
        let (Some(counter), Some(cluster)) = (host.counter(), actors.cluster()) else { return };
        counter.end_second(*now, false);
        let is_calm = |client: u32| {
            let process = &processes[directory.index(Address::Traffic(client))];
            process.state == State::Up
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
    pub(in crate::engine::run) fn follow_host(&mut self) {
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

    /// Counts the requests that a long run has not recorded yet, because it ends.
    pub(in crate::engine::run) fn count_last_requests(&mut self) {
        if self.quiet.sleepers.is_long {
            for client in 0..self.host.counter().map_or(0, |counter| counter.countable_clients()) {
                self.count_requests(client);
            }
        }
    }

    /// Whether the forecast of a client still holds, and the client has nothing else to record.
    fn do_requests_rest(&mut self, now: Time, client: u32) -> bool {
        let is_at_rest = self.cluster().clients[client as usize].as_ref().is_some_and(|it| it.is_at_rest());
        is_at_rest && self.host.counter().is_some_and(|counter| !counter.is_due(now, client))
    }

    fn count_requests(&mut self, client: u32) {
        let actor = self.actors.cluster().and_then(|cluster| cluster.clients[client as usize].as_mut());
        let (Some(actor), Some(counter)) = (actor, self.host.counter()) else { return };
        self.out.begin(Cause::NONE);
        if self.quiet.sleepers.is_long {
            let until = self.now - counter.recent_time(client);
            for (from, until, requests) in
                actor.count_spans(until, &mut || counter.time_of_request(client), &mut self.out)
            {
                counter.counted_span(client, from..until, requests);
            }
            if counter.take_timeout(self.now, client) {
                actor.count_timeout(self.now);
            }
        }
        let requests = actor.count(self.now, &mut || counter.time_of_request(client), &mut self.out);
        counter.counted(self.now, client, requests);
        self.perform(Address::Traffic(client));
    }
}
