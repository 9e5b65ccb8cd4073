//! The webhooks that clients of `sim serve` run on this machine. The server only writes down its
//! questions. Its host asks them, and passes the replies back as inputs of the run.
//!
//! `review` has the steps of admission as plain functions. One that lacks a reply stops with
//! [`Stop::Wait`]. When the replies are there, `writes` runs the steps again from their beginning,
//! and they find each reply by its question. `registered` knows which URLs may be called.

mod conversion;
mod registered;
mod review;
mod writes;

use std::sync::Arc;

use clustersim_base::{Duration, Incarnation, Order, SortedMap, Time};
use clustersim_objects::{Edition, Kind};
use clustersim_protocol::wire::{ApiError, Server};
pub use conversion::Converter;
pub use registered::{Destination, LocalServices, NotCalled, Registered};
use review::Review;
use serde_json::Value;
pub(crate) use writes::{Reviewed, Stage, part_of};

use super::{Webhook, written};
use crate::ApiServer;
use crate::server::Timer;

/// Identifies a call within a run.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct CallId {
    pub server: Server,
    pub incarnation: Incarnation,
    pub number: u64,
}

/// What to send to a webhook.
#[derive(Clone, PartialEq, Debug)]
pub struct Question {
    pub destination: Destination,
    /// In wall time.
    pub timeout: Duration,
    pub topic: Topic,
    /// An AdmissionReview or ConversionReview, without the `uid` of its request.
    pub review: Value,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Topic {
    Mutation,
    Validation,
    Conversion,
}

/// The `response` of a review, with its `patch` decoded, or why the call has failed.
pub type Reply = Result<Value, String>;

/// A call that the host has to make.
pub struct OpenCall {
    pub id: CallId,
    pub question: Question,
    /// The id of the outside client's request that waits for it.
    pub request: Option<u64>,
}

/// Why the steps of a review don't go on.
enum Stop {
    Wait,
    Refused(ApiError),
}

impl From<ApiError> for Stop {
    fn from(error: ApiError) -> Stop {
        Stop::Refused(error)
    }
}

/// An admission webhook that has a URL, or a Service on this machine.
struct Hook {
    webhook: Webhook,
    /// Its element of `webhooks`.
    written: Value,
    destination: Result<Destination, NotCalled>,
}

#[derive(Clone, Default)]
pub(crate) struct OutsideWebhooks {
    registered: Registered,
    /// In the order of their calls.
    hooks: Vec<Arc<Hook>>,
    /// The writes that wait for replies, by their numbers.
    waiting: SortedMap<u64, (Stage, Review)>,
    /// The number of calls so far.
    count: u64,
    /// The calls up to this number have been handed to the host.
    taken: u64,
}

impl OutsideWebhooks {
    pub fn is_empty(&self) -> bool {
        self.hooks.is_empty() && self.registered.is_empty()
    }
}

impl ApiServer {
    /// Sets the URLs that may be called. It must precede the write that stores one.
    pub fn allow_calls(&mut self, registered: Registered) {
        self.outside.registered = registered;
    }

    pub fn has_new_calls(&self) -> bool {
        let OutsideWebhooks { waiting, taken, .. } = &self.outside;
        waiting.values().any(|(_, review)| review.open().any(|(number, _)| number > *taken))
    }

    /// The calls without a reply that this function has not returned before.
    pub fn take_calls(&mut self) -> Vec<OpenCall> {
        let (taken, mut calls) = (std::mem::replace(&mut self.outside.taken, self.outside.count), Vec::new());
        for (write, (_, review)) in &self.outside.waiting {
            let write = &self.writes[write];
            let request = write.client.filter(|_| write.is_submitted()).map(|client| client.id);
            for (number, question) in review.open().filter(|(number, _)| *number > taken) {
                let id = CallId { server: self.me, incarnation: self.incarnation, number };
                calls.push(OpenCall { id, question: question.clone(), request });
            }
        }
        calls
    }

    /// Takes the reply to a call, unless no write waits for it. Read the deadline again afterwards.
    /// Returns whether a write waited for this reply.
    pub fn answer_call(&mut self, id: CallId, reply: Reply) -> bool {
        let has_asked = |review: &Review| review.open().any(|(number, _)| number == id.number);
        let found = self.outside.waiting.iter_mut().find(|(_, (_, review))| has_asked(review));
        if let Some((&write, (_, review))) = found.filter(|_| id.incarnation == self.incarnation) {
            review.answer(id.number, reply);
            self.arm(Time::ZERO, Timer::Review(write));
            return true;
        }
        false
    }

    /// Reads the webhooks that have no simulated pods again.
    pub(super) fn configure_outside_webhooks(&mut self) {
        if !self.config.kinds.is_open_since(Edition::Second) {
            return;
        }
        let kinds = self.config.kinds.iter().filter(|kind| Webhook::is_configured_by(**kind));
        let mut hooks = Vec::new();
        for stored in kinds.flat_map(|kind: &Kind| self.cache(*kind).objects()) {
            let all = Webhook::all_of(&stored.object).into_iter().zip(written(&stored.object));
            for ((webhook, written), destination) in all.zip(self.outside.registered.destinations(&stored.object)) {
                if webhook.service.is_none() || destination.is_ok() {
                    hooks.push(Arc::new(Hook { webhook, written: written.clone(), destination }));
                }
            }
        }
        hooks.order_by(|one, other| one.webhook.configuration.cmp(&other.webhook.configuration));
        self.outside.hooks = hooks;
    }
}

/// The first version of reviews in a webhook's list that the server knows.
fn review_version(versions: &[Value]) -> &str {
    versions.iter().filter_map(Value::as_str).find(|version| ["v1", "v1beta1"].contains(version)).unwrap_or("v1")
}
