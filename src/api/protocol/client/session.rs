//! A client of the Kubernetes API: one connection to a server or to the load balancer, requests
//! with ids, deadlines and rate limits, and reflectors that fill one [`Cache`].
//!
//! If the connection breaks or the deadline passes, a request is answered with `ConnectionLost` or
//! `Timeout`. The outcome of a write is then unknown, and only the sender can decide what to do.
//! The session itself repeats only two kinds of requests: lists and watches of reflectors
//! (`reflector.rs`), and requests that the server rejected with a `Retry-After` (429 and 5xx, up to
//! 10 times; client-go `rest/with_retry.go`). A request without a connection waits for one until
//! its deadline.
//!
//! If a connection is lost on which the server had responded, the session dials again at once.
//! Otherwise it backs off first. client-go dials with the next request, and its reflectors back off
//! in the same way after a refused connection (`tools/cache/reflector.go`).
//!
//! A session for a node's heartbeats ([`Session::for_heartbeats`]) has no reflectors. It never
//! backs off: a dial that fails fails the waiting requests, and the next request dials again.
//!
//! A session for commands ([`Session::for_commands`]) dials with each request, as a new kubectl
//! process does, and again every second while a request waits.
//!
//! Invariants: every `send` is answered exactly once, unless `stop` is called first. A request in
//! `requests` waits in exactly one place: its limiter's queue, `unsent`, a retry timer, or the
//! server.

use std::cmp::Reverse;
use std::collections::VecDeque;

use clustersim_base::{Agenda, Cause, Duration, Map, Order, Revision, Stream, Time, shrink_if_sparse};
use clustersim_objects::{Kind, Stored};

use super::backoff::Backoff;
use super::cache::{Cache, Change};
use super::limiter::TokenBucket;
use super::reflector::Reflector;
use crate::wire::api::{ApiRequest, ApiResponse, Body, Reason, Scope, Verb, WatchEvent};
use crate::wire::{Address, ApiError, ClientMessage, CloseReason, Conn, Input, KeepAlive, Message, Outbox};

/// Maximum number of retries of a request (client-go `rest/with_retry.go`, `maxRetries`).
const RETRIES_MAX: u8 = 10;

/// The pause after which a command that was refused a connection is run again.
const COMMAND_REDIAL: Duration = Duration::from_secs(1);

/// The settings of a session.
#[derive(Clone, Debug)]
pub struct SessionConfig {
    /// The load balancer or a single API server.
    pub server: Address,
    /// The rate limiters, which requests select by index: (thousandths of a request per second,
    /// burst). (0, 0) means no limit. Reflectors are not limited.
    pub limits: Vec<(u64, u64)>,
    /// How long a request may take before it is answered with `Timeout`. 0 means no timeout. The
    /// time starts when the rate limiter admits the request, as for `rest.Config.Timeout`. The
    /// timeout also applies to the lists of reflectors.
    pub timeout: Duration,
    /// The kinds and scopes of objects that reflectors keep in the cache.
    pub reflect: Vec<(Kind, Scope)>,
}

/// A successful response.
#[derive(Clone, Debug)]
pub enum Reply {
    Object(Stored),
    Done,
    List { revision: Revision, items: Vec<Stored> },
}

/// An output of a session for its actor.
#[derive(Clone, Debug)]
pub enum SessionOutput<T> {
    /// The response to a `send`. After a successful write, `cause` is the written revision,
    /// otherwise the cause of the request.
    Answer { token: T, cause: Cause, result: Result<Reply, ApiError> },
    /// An object in the cache has changed. The cache already contains the change.
    Change(Change),
    /// Every reflector has listed, so the cache is complete for the first time since `start`.
    Synced,
}

/// A cache, and the kind, scope and last seen revision of each reflector that has listed.
pub struct Informers<'a> {
    pub cache: &'a Cache,
    pub reflected: Vec<(Kind, &'a Scope, Revision)>,
}

/// A client of the Kubernetes API. The actor passes its inputs to `step` or `handle`, calls `wake`
/// at the `deadline`, and sends requests with `send`. `T` identifies a request in the actor's own
/// terms.
#[derive(Clone)]
pub struct Session<T> {
    server: Address,
    timeout: Duration,
    for_heartbeats: bool,
    /// From when on the requests are those of commands. May be `NEVER`.
    commands_from: Time,
    cache: Cache,
    /// Rarely used fields are boxed, because each kubelet has two sessions.
    stream: Box<Stream>,
    started: bool,
    synced: bool,
    link: Link,
    dial_backoff: Box<Backoff>,
    /// Connections that `stop` closed and on which something may still arrive.
    retired: Vec<Conn>,
    next_id: u64,
    requests: Map<u64, Request<T>>,
    /// Requests that their limiters have admitted but that have no connection. May contain requests
    /// that have timed out.
    unsent: VecDeque<u64>,
    limiters: Vec<Limiter>,
    /// The account of each limiter's requests. Only the controller manager has any.
    pub accounts: Box<[Option<crate::wire::user::ControllerAccount>]>,
    /// Set for a client in a pod.
    pub sender: Option<std::sync::Arc<crate::wire::load::Sender>>,
    /// Deadlines and retries of requests, and deadlines of lists. Entries of completed requests are
    /// ignored when they are due.
    timers: Agenda,
    reflectors: Vec<Reflector>,
    /// When the first back-off of a reflector ends.
    reflectors_deadline: Time,
    /// When the next token for a waiting request becomes available.
    limiters_deadline: Time,
}

/// The state of the connection.
#[derive(Clone)]
enum Link {
    Idle,
    BackOff {
        until: Time,
        cause: Cause,
    },
    Dialing(Conn),
    /// `heard` is true if the server has sent something on this connection.
    Open {
        conn: Conn,
        heard: bool,
    },
}

#[derive(Clone)]
struct Request<T> {
    token: T,
    verb: Verb,
    cause: Cause,
    limiter: usize,
    timeout: Duration,
    /// `NEVER` while the limiter holds the request, and if there is no timeout.
    deadline: Time,
    retries: u8,
    /// When to send the request again; `NEVER` if it is not waiting for a retry.
    retry_at: Time,
    /// Whether the request has been sent and awaits a response.
    sent: bool,
}

#[derive(Clone)]
struct Limiter {
    /// `None` means no limit.
    bucket: Option<TokenBucket>,
    queue: VecDeque<u64>,
    /// In thousandths of a request per second.
    rate_milli: u64,
    /// The longest queue so far, and when it first had this length.
    longest: (usize, Reverse<Time>),
}

/// The longest time for which a request has waited for its client's rate limit.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, serde::Serialize, serde::Deserialize)]
pub struct Throttled {
    pub waited: Duration,
    pub since: Time,
    /// The limit, in thousandths of a request per second.
    pub rate_milli: u64,
}

impl<T> Session<T> {
    /// `stream` is used for the jitter of back-offs and for watch timeouts.
    pub fn new(config: SessionConfig, stream: Stream) -> Session<T> {
        let limiter = |&(rate_milli, burst): &(u64, u64)| Limiter {
            bucket: ((rate_milli, burst) != (0, 0)).then(|| TokenBucket::new(rate_milli, burst)),
            queue: VecDeque::new(),
            rate_milli,
            longest: (0, Reverse(Time::ZERO)),
        };
        Session {
            limiters: config.limits.iter().map(limiter).collect(),
            accounts: Box::default(),
            sender: None,
            reflectors: config.reflect.iter().map(|(kind, scope)| Reflector::new(*kind, scope.clone())).collect(),
            server: config.server,
            timeout: config.timeout,
            for_heartbeats: false,
            commands_from: Time::NEVER,
            cache: Cache::default(),
            stream: Box::new(stream),
            started: false,
            synced: false,
            link: Link::Idle,
            dial_backoff: Box::new(Backoff::reflector()),
            retired: Vec::new(),
            next_id: 1,
            requests: Map::default(),
            unsent: VecDeque::new(),
            timers: Agenda::default(),
            reflectors_deadline: Time::NEVER,
            limiters_deadline: Time::NEVER,
        }
    }

    /// The session carries the heartbeats of a node. Its dials have the cause
    /// [`Cause::HEARTBEAT`].
    pub fn for_heartbeats(mut self) -> Session<T> {
        assert!(self.reflectors.is_empty(), "a session for heartbeats has no reflectors");
        self.for_heartbeats = true;
        self
    }

    /// From this time on, the requests are those of commands, which don't wait for the back-off of
    /// earlier ones.
    pub fn for_commands(mut self, from: Time) -> Session<T> {
        self.commands_from = from;
        self
    }

    /// The watches last as long as their connection, instead of five to ten minutes.
    pub fn make_watches_last(&mut self) {
        self.reflectors.iter_mut().for_each(|reflector| reflector.is_lasting = true);
    }

    pub fn cache(&self) -> &Cache {
        &self.cache
    }

    /// The cache and the reflectors that fill it.
    pub fn informers(&self) -> Informers<'_> {
        let listed = self.reflectors.iter().filter(|reflector| reflector.has_listed());
        let reflected = listed.map(|reflector| (reflector.kind, &reflector.scope, reflector.revision())).collect();
        Informers { cache: &self.cache, reflected }
    }

    /// Dials and starts the reflectors. `send` also works before `start`; the session then dials on
    /// demand.
    pub fn start(&mut self, now: Time, out: &mut Outbox) {
        if self.started {
            return;
        }
        self.started = true;
        for reflector in &mut self.reflectors {
            reflector.start(out.cause());
        }
        self.dial_if_idle(out);
        self.send_reflector_requests(now, out);
    }

    /// Starts a reflector for all objects of a kind, unless there is one. The session must have
    /// started.
    pub fn add_reflector(&mut self, now: Time, kind: Kind, out: &mut Outbox) {
        if self.reflectors.iter().all(|reflector| reflector.kind != kind) {
            self.reflectors.push(Reflector::new(kind, Scope::all()));
            self.reflectors.last_mut().expect("the reflector was added").start(out.cause());
            self.send_reflector_requests(now, out);
        }
    }

    /// Ends the reflector of a kind and removes its objects from the cache.
    pub fn remove_reflector(&mut self, kind: Kind, out: &mut Outbox, outputs: &mut Vec<SessionOutput<T>>) {
        let Some(index) = self.reflectors.iter().position(|reflector| reflector.kind == kind) else { return };
        let reflector = self.reflectors.remove(index);
        if let (Some(watch), Some(conn)) = (reflector.watch_id(), self.connection()) {
            let request = ApiRequest::new(self.new_id(), Verb::CancelWatch { watch });
            out.write(conn, Message::ApiRequest(Box::new(request)));
        }
        let change = |change| outputs.push(SessionOutput::Change(change));
        self.cache.replace(kind, &reflector.scope, Vec::new(), reflector.revision(), out.cause(), change);
        self.report_if_synced(outputs);
    }

    /// Whether every reflector has listed since `start`.
    pub fn is_synced(&self) -> bool {
        self.synced
    }

    pub fn is_connected(&self) -> bool {
        matches!(self.link, Link::Open { .. })
    }

    /// The connection, if it is open.
    pub fn connection(&self) -> Option<Conn> {
        if let Link::Open { conn, .. } = self.link { Some(conn) } else { None }
    }

    /// Whether the reflector of this kind has requested its watch.
    pub fn watches(&self, kind: Kind) -> bool {
        self.reflectors.iter().any(|reflector| reflector.kind == kind && reflector.is_watching())
    }

    /// `None` if the session has no limiter.
    pub fn throttled(&self) -> Option<Throttled> {
        let of = |&Limiter { longest: (requests, Reverse(since)), rate_milli, .. }: &Limiter| {
            let waited = Duration::from_millis(requests as u64 * 1_000_000 / rate_milli.max(1));
            Throttled { waited, since, rate_milli }
        };
        self.limiters.iter().map(of).max()
    }

    /// Number of requests that have not been answered yet.
    pub fn pending(&self) -> usize {
        self.requests.len()
    }

    /// Sends a request through limiter number `limiter`, as soon as the limiter admits it. The
    /// request carries the outbox's current cause.
    pub fn send(&mut self, now: Time, limiter: usize, verb: Verb, token: T, out: &mut Outbox) {
        self.send_within(now, limiter, verb, self.timeout, token, out);
    }

    /// Like `send`, but with its own timeout (0: none).
    pub fn send_within(
        &mut self,
        now: Time,
        limiter: usize,
        verb: Verb,
        timeout: Duration,
        token: T,
        out: &mut Outbox,
    ) {
        assert!(limiter < self.limiters.len(), "there is no limiter {limiter}, only {}", self.limiters.len());
        let (id, cause) = (self.new_id(), out.cause());
        let (deadline, retry_at) = (Time::NEVER, Time::NEVER);
        self.requests
            .insert(id, Request { token, verb, cause, limiter, timeout, deadline, retries: 0, retry_at, sent: false });
        self.limit(now, id, out);
    }

    /// Processes an input of an actor that has no other connections. Starts the session at `Boot`
    /// and handles every other input.
    pub fn step(
        &mut self,
        now: Time,
        input: Input<ClientMessage>,
        out: &mut Outbox,
        outputs: &mut Vec<SessionOutput<T>>,
    ) {
        if let Input::Boot(_) = input {
            return self.start(now, out);
        }
        let wake = matches!(input, Input::Wake);
        self.handle(now, input, out, outputs);
        if wake {
            self.wake(now, out, outputs);
        }
    }

    /// Processes an input. Returns it unchanged if it belongs to another connection or to the actor
    /// itself.
    pub fn handle(
        &mut self,
        now: Time,
        input: Input<ClientMessage>,
        out: &mut Outbox,
        outputs: &mut Vec<SessionOutput<T>>,
    ) -> Option<Input<ClientMessage>> {
        let conn = match &input {
            Input::Opened(conn) | Input::Refused(conn) | Input::Data(conn, _) | Input::Closed(conn, _) => *conn,
            Input::Blocked(conn) | Input::Writable(conn) => *conn,
            _ => return Some(input),
        };
        if !self.owns(conn) {
            if !self.retired.contains(&conn) {
                return Some(input);
            }
            if matches!(input, Input::Refused(_) | Input::Closed(..)) {
                self.retired.retain(|retired| *retired != conn);
            }
            return None;
        }
        let cause = out.cause();
        match input {
            Input::Opened(_) => self.opened(now, conn, out, outputs),
            Input::Refused(_) => self.disconnected(now, CloseReason::Reset, out, outputs),
            Input::Closed(_, reason) => self.disconnected(now, reason, out, outputs),
            Input::Data(_, response) => {
                self.link = Link::Open { conn, heard: true };
                self.respond(now, *response, out, outputs);
            }
            // Ignore back-pressure: requests are small, and each of them has to be sent.
            _ => {}
        }
        out.because(cause.without_heartbeat());
        None
    }

    /// Whether this is the session's connection. Its inputs must be passed to `handle`.
    pub fn owns(&self, conn: Conn) -> bool {
        matches!(self.link, Link::Dialing(mine) | Link::Open { conn: mine, .. } if mine == conn)
    }

    /// Processes timeouts, rate-limited requests, reconnects and relists. Call this at `Wake`,
    /// after `handle`.
    pub fn wake(&mut self, now: Time, out: &mut Outbox, outputs: &mut Vec<SessionOutput<T>>) {
        if now < self.deadline() {
            return;
        }
        let cause = out.cause();
        if let Link::BackOff { until, cause } = self.link
            && until <= now
        {
            out.because(cause);
            self.dial(out);
        }
        while let Some((at, id)) = self.timers.pop_due(now) {
            self.timer(now, at, id, out, outputs);
        }
        if self.limiters_deadline <= now {
            self.let_through(now, out);
        }
        if self.reflectors_deadline <= now {
            self.reflectors.iter_mut().for_each(|reflector| reflector.wake(now));
            self.send_reflector_requests(now, out);
        }
        out.because(cause);
    }

    pub fn deadline(&self) -> Time {
        let dial = if let Link::BackOff { until, .. } = self.link { until } else { Time::NEVER };
        dial.min(self.timers.next()).min(self.limiters_deadline).min(self.reflectors_deadline)
    }

    /// Drops the connection, all requests and the cache. The requests are not answered. Used when a
    /// manager loses its leadership.
    pub fn stop(&mut self, out: &mut Outbox) {
        if let Link::Dialing(conn) | Link::Open { conn, .. } = self.link {
            out.close(conn);
            self.retired.push(conn);
        }
        self.link = Link::Idle;
        self.started = false;
        self.synced = false;
        self.cache = Cache::default();
        self.requests.clear();
        self.unsent.clear();
        self.timers = Agenda::default();
        self.limiters.iter_mut().for_each(|limiter| limiter.queue.clear());
        self.limiters_deadline = Time::NEVER;
        self.reflectors.iter_mut().for_each(Reflector::stop);
        self.reflectors_deadline = Time::NEVER;
    }

    /// Closes the open connection, which seems to be dead, and treats its requests as if the peer
    /// had reset it. A dial in progress continues.
    pub fn reconnect(&mut self, now: Time, out: &mut Outbox, outputs: &mut Vec<SessionOutput<T>>) {
        if let Link::Open { conn, .. } = self.link {
            out.close(conn);
            self.disconnected(now, CloseReason::Reset, out, outputs);
        }
    }

    /// Replaces a dial in progress by a new one, instead of waiting for its next retransmission.
    pub fn restart_dial(&mut self, out: &mut Outbox) {
        if let Link::Dialing(conn) = self.link {
            out.close(conn);
            self.retired.push(conn);
            self.dial(out);
        }
    }

    // Connection.

    fn dial_if_idle(&mut self, out: &mut Outbox) {
        if matches!(self.link, Link::Idle) {
            self.dial(out);
        }
    }

    fn dial(&mut self, out: &mut Outbox) {
        let cause = out.cause();
        if self.for_heartbeats {
            out.because(Cause::HEARTBEAT);
        }
        self.link = Link::Dialing(out.dial(self.server, KeepAlive::HTTP2));
        out.because(cause);
    }

    fn opened(&mut self, now: Time, conn: Conn, out: &mut Outbox, outputs: &mut Vec<SessionOutput<T>>) {
        self.link = Link::Open { conn, heard: false };
        for id in std::mem::take(&mut self.unsent) {
            self.write(id, out);
        }
        self.send_reflector_requests(now, out);
        self.report_if_synced(outputs);
    }

    fn disconnected(&mut self, now: Time, reason: CloseReason, out: &mut Outbox, outputs: &mut Vec<SessionOutput<T>>) {
        let fault = out.cause();
        let heard = matches!(self.link, Link::Open { heard: true, .. });
        let mut lost: Vec<u64> = self.requests.iter().filter(|(_, request)| request.sent).map(|(id, _)| *id).collect();
        if self.for_heartbeats {
            lost.extend(std::mem::take(&mut self.unsent));
        }
        lost.order();
        for id in lost {
            let error = ApiError::new(Reason::ConnectionLost, "the connection was lost before the answer came");
            self.answer(id, Err(error), outputs);
        }
        for reflector in &mut self.reflectors {
            reflector.disconnected(now, reason, fault, &mut self.stream);
        }
        self.reflectors_deadline = self.reflectors.iter().map(Reflector::deadline).min().unwrap_or(Time::NEVER);
        let has_unsent = self.unsent.iter().any(|id| self.requests.contains_key(id));
        if self.for_heartbeats || !(self.started || has_unsent) {
            self.link = Link::Idle;
        } else if heard {
            self.dial(out);
        } else if self.commands_from <= now && has_unsent {
            self.link = Link::BackOff { until: now + COMMAND_REDIAL, cause: fault };
        } else {
            let until = now + self.dial_backoff.delay(now, &mut self.stream);
            self.link = Link::BackOff { until, cause: fault };
        }
    }

    // Requests.

    fn new_id(&mut self) -> u64 {
        self.next_id += 1;
        self.next_id - 1
    }

    /// Passes a request to its limiter.
    fn limit(&mut self, now: Time, id: u64, out: &mut Outbox) {
        let limiter = &mut self.limiters[self.requests[&id].limiter];
        let passes = limiter.queue.is_empty() && limiter.bucket.as_mut().is_none_or(|bucket| bucket.try_take(now));
        if passes {
            self.pass(now, id, out);
        } else {
            limiter.queue.push_back(id);
            limiter.longest = limiter.longest.max((limiter.queue.len(), Reverse(now)));
            self.limiters_deadline = self.limiters_deadline.min(limiter.next(now));
        }
    }

    /// Sends all requests that the limiters now admit.
    fn let_through(&mut self, now: Time, out: &mut Outbox) {
        for index in 0..self.limiters.len() {
            while let Some(id) = self.limiters[index].take(now) {
                self.pass(now, id, out);
            }
        }
        self.limiters_deadline = self.limiters.iter().map(|limiter| limiter.next(now)).min().unwrap_or(Time::NEVER);
    }

    /// A limiter has admitted the request. Its timeout starts, and it is sent as soon as there is a
    /// connection.
    fn pass(&mut self, now: Time, id: u64, out: &mut Outbox) {
        // The request may have timed out while it waited for a retry.
        let Some(request) = self.requests.get_mut(&id) else { return };
        if request.deadline == Time::NEVER && request.timeout != Duration::ZERO {
            request.deadline = now + request.timeout;
            self.timers.insert(request.deadline, id);
        }
        if self.is_connected() {
            let cause = out.cause();
            self.write(id, out);
            out.because(cause);
        } else {
            self.unsent.push_back(id);
            if self.commands_from <= now && matches!(self.link, Link::BackOff { .. }) {
                self.link = Link::Idle;
            }
            self.dial_if_idle(out);
        }
    }

    /// Writes a request to the open connection, unless it has timed out.
    fn write(&mut self, id: u64, out: &mut Outbox) {
        let Link::Open { conn, .. } = self.link else {
            unreachable!("a request is written without an open connection")
        };
        let Some(request) = self.requests.get_mut(&id) else { return };
        request.sent = true;
        out.because(request.cause);
        let account = self.accounts.get(request.limiter).copied().flatten();
        let (verb, sender, timeout) = (request.verb.clone(), self.sender.clone(), request.timeout);
        out.write(conn, Message::ApiRequest(Box::new(ApiRequest { id, verb, account, sender, timeout })));
    }

    fn timer(&mut self, now: Time, at: Time, id: u64, out: &mut Outbox, outputs: &mut Vec<SessionOutput<T>>) {
        let Some(request) = self.requests.get_mut(&id) else { return self.list_timed_out(now, id) };
        if request.deadline == at {
            let text = if request.sent { "no answer came in time" } else { "there was no connection in time" };
            self.answer(id, Err(ApiError::new(Reason::Timeout, text)), outputs);
        } else if request.retry_at == at {
            request.retry_at = Time::NEVER;
            self.limit(now, id, out);
        }
    }

    fn respond(&mut self, now: Time, response: ApiResponse, out: &mut Outbox, outputs: &mut Vec<SessionOutput<T>>) {
        let ApiResponse { id, body } = response;
        if let Some(index) = self.reflectors.iter().position(|reflector| reflector.awaits(id)) {
            return self.reflect(now, index, body, out, outputs);
        }
        let result = match body {
            Body::Object(stored) => Ok(Reply::Object(stored)),
            Body::Submitted(submitted) => Ok(Reply::Object(submitted.stored)),
            Body::Done => Ok(Reply::Done),
            Body::List { revision, items } => Ok(Reply::List { revision, items }),
            Body::Error(error) if self.retries(now, id, &error) => return,
            Body::Error(error) => Err(error),
            // An event of a watch that has been replaced.
            Body::Watch(_) => return,
        };
        self.answer(id, result, outputs);
    }

    /// Whether this rejected request is retried. If so, plans the retry.
    fn retries(&mut self, now: Time, id: u64, error: &ApiError) -> bool {
        let Some(request) = self.requests.get_mut(&id) else { return false };
        let Some(after) = error.retry_after.filter(|after| *after != Duration::ZERO) else { return false };
        let code = error.reason.code();
        if !(code == 429 || code >= 500) || request.retries == RETRIES_MAX || request.deadline <= now + after {
            return false;
        }
        request.retries += 1;
        request.sent = false;
        request.retry_at = now + after;
        self.timers.insert(request.retry_at, id);
        true
    }

    /// Answers a request, unless it has already been answered.
    fn answer(&mut self, id: u64, result: Result<Reply, ApiError>, outputs: &mut Vec<SessionOutput<T>>) {
        let Some(request) = self.requests.remove(&id) else { return };
        if request.deadline != Time::NEVER {
            self.timers.remove(request.deadline, id);
        }
        // A kubelet rarely sends. Unlike this table, a new one will be in the processor's cache.
        if self.requests.is_empty() && self.requests.capacity() < 4 {
            self.requests = Map::default();
        }
        shrink_if_sparse(&mut self.requests);
        let cause = match &result {
            Ok(Reply::Object(stored)) if is_write(&request.verb) => stored.because(),
            _ => request.cause,
        };
        outputs.push(SessionOutput::Answer { token: request.token, cause, result });
    }

    // Reflectors.

    /// Sends the requests of the reflectors and computes when the next back-off ends.
    fn send_reflector_requests(&mut self, now: Time, out: &mut Outbox) {
        self.reflectors_deadline = Time::NEVER;
        let before = out.cause();
        for reflector in &mut self.reflectors {
            if let Link::Open { conn, .. } = self.link
                && let Some(verb) = reflector.next_request(now, self.next_id, &mut self.stream)
            {
                let id = self.next_id;
                self.next_id += 1;
                if matches!(verb, Verb::List { .. }) && self.timeout != Duration::ZERO {
                    self.timers.insert(now + self.timeout, id);
                }
                out.because(reflector.cause());
                out.write(conn, Message::ApiRequest(Box::new(ApiRequest::new(id, verb))));
            }
            self.reflectors_deadline = self.reflectors_deadline.min(reflector.deadline());
        }
        out.because(before);
    }

    fn list_timed_out(&mut self, now: Time, id: u64) {
        if let Some(reflector) = self.reflectors.iter_mut().find(|reflector| reflector.awaits(id)) {
            let error = ApiError::new(Reason::Timeout, "no answer came in time");
            reflector.failed(now, &error, reflector.cause(), &mut self.stream);
            self.reflectors_deadline = self.reflectors_deadline.min(reflector.deadline());
        }
    }

    /// Processes a response for a reflector.
    fn reflect(&mut self, now: Time, index: usize, body: Body, out: &mut Outbox, outputs: &mut Vec<SessionOutput<T>>) {
        let reflector = &mut self.reflectors[index];
        match body {
            Body::Watch(WatchEvent::Added(stored) | WatchEvent::Modified(stored)) => {
                reflector.saw(stored.revision);
                outputs.extend(self.cache.put(stored).map(SessionOutput::Change));
            }
            Body::Watch(WatchEvent::Deleted(last)) => {
                reflector.saw(last.revision);
                outputs.extend(self.cache.remove(&last).map(SessionOutput::Change));
            }
            Body::Watch(WatchEvent::Bookmark(revision)) => reflector.saw(revision),
            Body::Watch(WatchEvent::End(error)) => {
                reflector.ended(now, error.as_ref(), out.cause(), &mut self.stream);
                self.send_reflector_requests(now, out);
            }
            Body::Error(error) => {
                reflector.failed(now, &error, out.cause(), &mut self.stream);
                self.send_reflector_requests(now, out);
            }
            Body::List { revision, items } => {
                let (kind, cause) = (reflector.kind, reflector.cause().or(out.cause()));
                let change = |change| outputs.push(SessionOutput::Change(change));
                self.cache.replace(kind, &reflector.scope, items, revision, cause, change);
                reflector.listed(revision);
                self.send_reflector_requests(now, out);
                self.report_if_synced(outputs);
            }
            Body::Object(_) | Body::Submitted(_) | Body::Done => {
                let error = ApiError::new(Reason::InternalError, "a list was answered with something else");
                reflector.failed(now, &error, out.cause(), &mut self.stream);
                self.send_reflector_requests(now, out);
            }
        }
    }

    fn report_if_synced(&mut self, outputs: &mut Vec<SessionOutput<T>>) {
        if self.started && !self.synced && self.reflectors.iter().all(Reflector::has_listed) {
            self.synced = true;
            outputs.push(SessionOutput::Synced);
        }
    }
}

impl Limiter {
    /// Removes and returns the first request in the queue if a token is available.
    fn take(&mut self, now: Time) -> Option<u64> {
        self.queue.front()?;
        self.bucket.as_mut().is_none_or(|bucket| bucket.try_take(now)).then(|| self.queue.pop_front()).flatten()
    }

    /// When a token for the first request in the queue becomes available.
    fn next(&self, now: Time) -> Time {
        match &self.bucket {
            Some(bucket) if !self.queue.is_empty() => bucket.next_token(now),
            _ => Time::NEVER,
        }
    }
}

fn is_write(verb: &Verb) -> bool {
    !matches!(verb, Verb::Get { .. } | Verb::List { .. } | Verb::Watch { .. } | Verb::CancelWatch { .. })
}

#[cfg(test)]
mod tests;
