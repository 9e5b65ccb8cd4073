//! Holds up virtual time while a webhook on this machine thinks.

use clustersim_apiserver::webhooks::outside::{CallId, OpenCall, Reply};
use clustersim_base::{SortedMap, Time};
use serde::{Deserialize, Serialize};

use super::Session;

/// The calls that have no reply yet.
#[derive(Default)]
pub(crate) struct Calls {
    /// The calls of API servers, each with the request that waits for it.
    pub(super) open: SortedMap<CallId, Option<u64>>,
    /// Those among them that no task makes yet.
    pub new: Vec<OpenCall>,
    /// The number of calls that convert objects for an answer.
    pub conversions: usize,
    /// By the title of the webhook.
    pub tallies: SortedMap<String, Tally>,
}

/// The calls of one webhook so far.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Tally {
    pub answered: usize,
    pub failed: usize,
    /// Why the last one has failed, if it has.
    pub failure: Option<String>,
}

impl Calls {
    pub fn note(&mut self, webhook: &str, reply: &Reply) {
        let tally = self.tallies.entry(webhook.to_owned()).or_default();
        tally.failure = reply.as_ref().err().cloned();
        if reply.is_ok() {
            tally.answered += 1;
        } else {
            tally.failed += 1;
        }
    }
}

impl Session {
    pub(super) fn collect_calls(&mut self) {
        for call in self.run.engine.actors.take_calls() {
            self.clients.calls.open.insert(call.id, call.request);
            self.clients.calls.new.push(call);
        }
    }

    pub fn end_call(&mut self, id: CallId) {
        self.clients.calls.open.remove(&id);
        self.clock.set(self.now());
    }

    pub fn end_conversion(&mut self) {
        self.clients.calls.conversions -= 1;
        self.clock.set(self.now());
    }

    pub(super) fn awaits_webhook(&self) -> bool {
        !self.clients.calls.open.is_empty() || self.clients.calls.conversions > 0
    }

    /// How far the simulation may go while a webhook thinks. As with a paused clock, the requests
    /// that wait for no webhook still advance it: they may come from the webhook itself.
    pub(super) fn held_for_webhook(&self) -> Time {
        let is_blocked = |id: &u64| self.clients.calls.open.values().any(|request| *request == Some(*id));
        if self.clients.asked.keys().all(is_blocked) { self.settled_at } else { Time::NEVER }
    }
}
