//! One reflector of a session (client-go `tools/cache/reflector.go`). It decides what to request
//! next and what a response means. The session sends the requests and applies the responses to the
//! cache.
//!
//! A reflector sends a LIST, then a WATCH from the list's revision. When a watch ends normally, it
//! continues from the last revision that it has seen. In these cases it backs off and then lists
//! again: a list failed; a watch expired, ended with another error, or ended within a second
//! without an event; or its connection timed out (client-go reports this as a decoding error).
//! After a 429, it backs off and then resumes the watch.
//!
//! Not modelled: WatchList streams (`sendInitialEvents`), paging, periodic resync (callers can
//! iterate over the cache), and the client's rate limiter for these requests.

use clustersim_base::{Cause, Duration, Revision, Stream, Time};
use clustersim_objects::Kind;

use super::backoff::Backoff;
use crate::wire::CloseReason;
use crate::wire::api::{ApiError, Reason, Scope, Verb};

/// client-go asks the server to end a watch after a random whole number of seconds in [5, 10) min
/// (`minWatchTimeout`).
const WATCH_SECONDS_MIN: u64 = 300;

/// A watch that ends earlier than this without an event counts as failed ("very short watch").
const WATCH_SHORT: Duration = Duration::from_secs(1);

#[derive(Clone)]
pub(super) struct Reflector {
    pub kind: Kind,
    pub scope: Scope,
    /// Whether the watches have no timeout.
    pub is_lasting: bool,
    state: State,
    /// The last revision seen in a list, an event or a bookmark.
    revision: Revision,
    /// Whether a list has succeeded since the start.
    listed: bool,
    backoff: Backoff,
    /// The cause of the next or the current request.
    cause: Cause,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Request {
    List,
    Watch,
}

#[derive(Clone, Copy, Debug)]
enum State {
    Stopped,
    /// Sends this request as soon as there is a connection.
    Ready(Request),
    BackOff {
        until: Time,
        then: Request,
    },
    Listing {
        id: u64,
    },
    Watching {
        id: u64,
        since: Time,
        events: bool,
    },
}

impl Reflector {
    pub fn new(kind: Kind, scope: Scope) -> Reflector {
        let (state, backoff) = (State::Stopped, Backoff::reflector());
        Reflector {
            kind,
            scope,
            is_lasting: false,
            state,
            revision: Revision::ZERO,
            listed: false,
            backoff,
            cause: Cause::NONE,
        }
    }

    pub fn start(&mut self, cause: Cause) {
        self.stop();
        self.ready(Request::List, cause);
    }

    pub fn stop(&mut self) {
        *self = Reflector { is_lasting: self.is_lasting, ..Reflector::new(self.kind, self.scope.clone()) };
    }

    pub fn has_listed(&self) -> bool {
        self.listed
    }

    pub fn is_watching(&self) -> bool {
        matches!(self.state, State::Watching { .. })
    }

    /// The id of the request that started the current watch.
    pub fn watch_id(&self) -> Option<u64> {
        if let State::Watching { id, .. } = self.state { Some(id) } else { None }
    }

    /// The last revision that the reflector has seen. Its part of the cache is complete up to this
    /// revision.
    pub fn revision(&self) -> Revision {
        self.revision
    }

    pub fn cause(&self) -> Cause {
        self.cause
    }

    /// Whether the reflector is waiting for a response to request `id`.
    pub fn awaits(&self, id: u64) -> bool {
        matches!(self.state, State::Listing { id: mine } | State::Watching { id: mine, .. } if mine == id)
    }

    /// Returns the request to send now with this `id`, if any. Call this only if the connection is
    /// open.
    pub fn next_request(&mut self, now: Time, id: u64, stream: &mut Stream) -> Option<Verb> {
        let State::Ready(request) = self.state else { return None };
        let (kind, scope) = (self.kind, self.scope.clone());
        Some(match request {
            Request::List => {
                self.state = State::Listing { id };
                // The first list may come from any cache. Later lists must not be older than what
                // was already seen. Upstream requests "not older than the last revision seen"; a
                // consistent read always satisfies this.
                Verb::List { kind, scope, fresh: self.revision != Revision::ZERO }
            }
            Request::Watch => {
                self.state = State::Watching { id, since: now, events: false };
                let timeout = Duration::from_secs(WATCH_SECONDS_MIN + stream.below(WATCH_SECONDS_MIN));
                let timeout = if self.is_lasting { Duration::from_nanos(u64::MAX) } else { timeout };
                Verb::Watch { kind, scope, from: self.revision, timeout }
            }
        })
    }

    /// The list has arrived.
    pub fn listed(&mut self, revision: Revision) {
        self.revision = revision;
        self.listed = true;
        self.state = State::Ready(Request::Watch);
    }

    /// An event or a bookmark of the watch has arrived.
    pub fn saw(&mut self, revision: Revision) {
        self.revision = self.revision.max(revision);
        if let State::Watching { events, .. } = &mut self.state {
            *events = true;
        }
    }

    /// The watch ended, normally or with an error.
    pub fn ended(&mut self, now: Time, error: Option<&ApiError>, cause: Cause, stream: &mut Stream) {
        match error {
            None if self.was_short(now) => self.back_off(now, Request::List, cause, stream),
            None => self.ready(Request::Watch, cause),
            Some(error) => self.failed(now, error, cause, stream),
        }
    }

    /// The list or the watch was answered with an error.
    pub fn failed(&mut self, now: Time, error: &ApiError, cause: Cause, stream: &mut Stream) {
        let watches = self.is_watching();
        let then = if watches && error.reason == Reason::TooManyRequests { Request::Watch } else { Request::List };
        self.back_off(now, then, cause, stream);
    }

    /// The connection that carried the request is closed.
    pub fn disconnected(&mut self, now: Time, reason: CloseReason, cause: Cause, stream: &mut Stream) {
        match self.state {
            // client-go retries a GET (`rest/with_retry.go`).
            State::Listing { .. } => self.ready(Request::List, cause),
            State::Watching { .. } if reason == CloseReason::TimedOut || self.was_short(now) => {
                self.back_off(now, Request::List, cause, stream);
            }
            State::Watching { .. } => self.ready(Request::Watch, cause),
            State::Stopped | State::Ready(_) | State::BackOff { .. } => {}
        }
    }

    /// Ends the back-off if its time has come.
    pub fn wake(&mut self, now: Time) {
        if let State::BackOff { until, then } = self.state
            && until <= now
        {
            self.state = State::Ready(then);
        }
    }

    pub fn deadline(&self) -> Time {
        if let State::BackOff { until, .. } = self.state { until } else { Time::NEVER }
    }

    fn was_short(&self, now: Time) -> bool {
        matches!(self.state, State::Watching { since, events: false, .. } if now.since(since) < WATCH_SHORT)
    }

    fn ready(&mut self, request: Request, cause: Cause) {
        self.cause = cause;
        self.state = State::Ready(request);
    }

    fn back_off(&mut self, now: Time, then: Request, cause: Cause, stream: &mut Stream) {
        self.cause = cause;
        self.state = State::BackOff { until: now + self.backoff.delay(now, stream), then };
    }
}
