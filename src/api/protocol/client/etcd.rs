//! The etcd client (etcd `client/v3/{retry_interceptor,retry,watch}.go`). It has a connection to
//! each endpoint and distributes requests over the open ones in turn. It retries requests where
//! that is safe, and moves watches to another member when their member fails.
//!
//! A request waits while no connection is open. If a member is unavailable or its connection
//! breaks, a read is retried on the next member until the deadline. A mutation is sent only once.
//! If its response is lost or the deadline passes, its outcome is unknown, and the sender gets
//! `Timeout`. A request that a learner rejects certainly had no effect, so it always goes to the
//! next member. The sender decides whether a read is linearizable or serializable; any member can
//! serve both. All watches are on the same member, because the watches of one etcd client share one
//! gRPC stream.
//!
//! A member whose machine is lost or cut off causes delays. It keeps getting its share of the
//! requests until the connection times out, 10 s after the first write into it
//! (`KeepAlive::ETCD_CLIENT`). Only then are its repeatable requests sent to other members. If two
//! successive renewals of a Lease go to that member within these 10 s (each waits 5 s), a healthy
//! leader loses its lease. The real client has the same problem.
//!
//! Invariants: every `send` is answered exactly once. A watch delivers each revision once and in
//! order, even if it moves between members: it continues after the last revision that it delivered
//! or that a progress notification covered.

use std::collections::VecDeque;

use clustersim_base::planted::{Bug, Planted};
use clustersim_base::{Agenda, Cause, Duration, Map, Revision, SortedMap, Stream, Time};
use smallvec::SmallVec;

use super::backoff::Backoff;
use crate::wire::etcd::{Answer, EtcdError, KeyRange, Operation, Request, Response, Watch, WatchEvent};
use crate::wire::{Address, Conn, Input, KeepAlive, Member, Message, Outbox, ServerMessage};

/// The pause before a retry, after each quorum of attempts: 25 ms +-10 % (etcd
/// `client/v3/options.go`, `defaultBackoffWaitBetween`).
const RETRY_PAUSE: Duration = Duration::from_millis(25);
/// Maximum number of attempts (`defaultUnaryMaxRetries`).
const TRIES_MAX: u32 = 100;
/// The pause before a watch that its member rejected is opened again: 100 ms +-10 %. etcd's
/// `client/v3/watch.go` backs off up to 100 ms.
const WATCH_PAUSE: Duration = Duration::from_millis(100);

/// An output of the client for its actor.
#[derive(Clone, Debug)]
pub enum EtcdOutput<T> {
    /// The response to a `send`. `Timeout` means that there was no response in time; the outcome of
    /// a mutation is then unknown.
    Answer { token: T, cause: Cause, result: Result<Response, EtcdError> },
    /// Events of a watch. Each revision is delivered once and in order, even across reconnects.
    /// `revision` and `cause` are those of the last event.
    Events { watch: u64, events: Vec<WatchEvent>, revision: Revision, cause: Cause },
    /// All events up to `revision` have been delivered.
    Progress { watch: u64, revision: Revision },
    /// The next revision of the watch has been compacted. The watch has ended, and the actor must
    /// list again.
    Compacted { watch: u64, compact_revision: Revision },
}

/// A client of an etcd cluster. `T` identifies a request in the actor's own terms.
///
/// A load generator has thousands of clients, and each is used only now and then. The fields that
/// every request needs are therefore stored together, and the others are boxed.
#[derive(Clone)]
pub struct EtcdClient<T> {
    endpoints: SmallVec<Endpoint, 3>,
    stream: Box<Stream>,
    started: bool,
    /// Indexes of the endpoints that get the next request and the next heartbeat of a node.
    /// Heartbeats take their own turns, so that they don't change where other requests go.
    turn: usize,
    heartbeat_turn: usize,
    next_id: u64,
    requests: Requests<T>,
    /// Requests that wait for an open connection. May contain requests that have timed out.
    unsent: VecDeque<u64>,
    /// Deadlines and retries of requests. Entries of completed requests are ignored when they are
    /// due.
    timers: Agenda,
    watches: SortedMap<u64, Watching>,
    /// The watch that belongs to each open stream.
    streams: Map<u64, u64>,
    /// The member that serves the watches.
    watch_endpoint: Option<Member>,
    planted: Planted,
    /// When rejected watches are opened again.
    watch_at: Time,
}

#[derive(Clone)]
struct Endpoint {
    member: Member,
    link: Link,
    backoff: Box<Backoff>,
}

#[derive(Clone, Copy)]
enum Link {
    Down { until: Time, cause: Cause },
    Dialing(Conn),
    Open(Conn),
}

#[derive(Clone)]
struct Pending<T> {
    token: T,
    operation: Operation,
    cause: Cause,
    deadline: Time,
    /// The member that has received the request and not answered it.
    sent: Option<Member>,
    tries: u32,
    /// When to send the request again; `NEVER` if it is not waiting for a retry.
    retry_at: Time,
}

/// Requests sorted by id. There are few, and they are answered nearly in order.
#[derive(Clone)]
struct Requests<T>(VecDeque<(u64, Pending<T>)>);

impl<T> Requests<T> {
    fn place(&self, id: u64) -> Option<usize> {
        match (self.0.front(), self.0.back()) {
            (Some((first, _)), _) if *first == id => Some(0),
            (_, Some((last, _))) if *last == id => Some(self.0.len() - 1),
            _ => self.0.binary_search_by_key(&id, |(id, _)| *id).ok(),
        }
    }

    /// Adds a request. Its id must be the highest so far.
    fn push(&mut self, id: u64, request: Pending<T>) {
        debug_assert!(self.0.back().is_none_or(|(last, _)| *last < id));
        self.0.push_back((id, request));
    }

    fn get_mut(&mut self, id: u64) -> Option<&mut Pending<T>> {
        let place = self.place(id)?;
        Some(&mut self.0[place].1)
    }

    fn remove(&mut self, id: u64) -> Option<Pending<T>> {
        let (_, request) = self.0.remove(self.place(id)?)?;
        if self.0.is_empty() {
            // Reset the ring buffer to its start, so that a client with one request at a time
            // always uses the same memory.
            self.0.clear();
        }
        Some(request)
    }

    /// The ids of the requests that a member has received and not answered.
    fn of(&self, member: Member) -> Vec<u64> {
        self.0.iter().filter(|(_, request)| request.sent == Some(member)).map(|(id, _)| *id).collect()
    }
}

#[derive(Clone)]
struct Watching {
    /// `start` is the first revision that has not been delivered.
    watch: Watch,
    /// The parts received so far of a response that is split into several.
    parts: Vec<WatchEvent>,
    cause: Cause,
    /// The id of the watch's stream, if it is open.
    stream: Option<u64>,
    /// Whether the member has answered on that stream.
    is_confirmed: bool,
}

impl<T> EtcdClient<T> {
    pub fn new(members: Vec<Member>, stream: Stream) -> EtcdClient<T> {
        EtcdClient {
            endpoints: members.into_iter().map(Endpoint::new).collect(),
            stream: Box::new(stream),
            started: false,
            turn: 0,
            heartbeat_turn: 0,
            next_id: 1,
            requests: Requests(VecDeque::new()),
            unsent: VecDeque::new(),
            timers: Agenda::default(),
            watches: SortedMap::new(),
            streams: Map::default(),
            watch_endpoint: None,
            planted: Planted::default(),
            watch_at: Time::NEVER,
        }
    }

    /// Plants a bug.
    pub fn plant(&mut self, planted: Planted) {
        self.planted = planted;
    }

    /// Dials every endpoint. The first request goes to a random one, so that not all clients start
    /// with the same member.
    pub fn start(&mut self, _now: Time, out: &mut Outbox) {
        if self.started {
            return;
        }
        self.started = true;
        // grpc-go's round robin also begins at a random endpoint.
        self.turn = if self.endpoints.is_empty() { 0 } else { self.stream.index(self.endpoints.len()) };
        self.heartbeat_turn = self.turn;
        for index in 0..self.endpoints.len() {
            self.dial(index, out);
        }
    }

    /// Sends a request that must be answered by `deadline`. It carries the outbox's current cause.
    pub fn send(&mut self, _now: Time, operation: Operation, deadline: Time, token: T, out: &mut Outbox) {
        let id = self.new_id();
        let cause = out.cause();
        self.keep(id, Pending { token, operation, cause, deadline, sent: None, tries: 0, retry_at: Time::NEVER });
        self.dispatch(id, out);
    }

    /// Sends a request to this member only, without retries. Returns false if the member is not
    /// connected.
    pub fn send_to(
        &mut self,
        member: Member,
        operation: Operation,
        deadline: Time,
        token: T,
        out: &mut Outbox,
    ) -> bool {
        let Some(endpoint) = self.endpoints.iter().find(|endpoint| endpoint.member == member) else { return false };
        let Link::Open(conn) = endpoint.link else { return false };
        let id = self.new_id();
        let cause = out.cause();
        write(out, conn, id, operation.clone());
        self.keep(
            id,
            Pending { token, operation, cause, deadline, sent: Some(member), tries: TRIES_MAX, retry_at: Time::NEVER },
        );
        true
    }

    /// Watches `keys` after revision `from` until the watch is cancelled, with previous values and
    /// progress notifications. Returns the watch's id.
    pub fn watch(&mut self, now: Time, keys: KeyRange, from: Revision, out: &mut Outbox) -> u64 {
        self.watch_as(now, Watch { previous_value: true, progress_notify: true, ..Watch::of(keys, from.next()) }, out)
    }

    /// Watches with the given options. The watch must have a start revision, because the client
    /// tracks by revision what it has delivered.
    pub fn watch_as(&mut self, _now: Time, watch: Watch, out: &mut Outbox) -> u64 {
        assert!(watch.start > Revision::ZERO, "a watch needs a start revision");
        let name = self.new_id();
        self.watches
            .insert(name, Watching { watch, parts: Vec::new(), cause: out.cause(), stream: None, is_confirmed: false });
        self.open_watches(out);
        name
    }

    /// Ends a watch. There will be no further output for it.
    pub fn cancel_watch(&mut self, watch: u64, out: &mut Outbox) {
        let Some(Watching { stream: Some(stream), .. }) = self.watches.remove(&watch) else { return };
        self.streams.remove(&stream);
        if let Some(conn) = self.watch_conn() {
            let id = self.new_id();
            write(out, conn, id, Operation::WatchCancel { watch: stream });
        }
    }

    /// Asks the member for the progress of a watch. The answer is a `Progress` output, unless the
    /// member fails first.
    pub fn request_progress(&mut self, watch: u64, out: &mut Outbox) {
        let stream = self.watches.get(&watch).and_then(|watching| watching.stream);
        if let (Some(stream), Some(conn)) = (stream, self.watch_conn()) {
            let id = self.new_id();
            write(out, conn, id, Operation::WatchProgress { watch: stream });
        }
    }

    /// Processes an input. Returns it unchanged if it belongs to another connection or to the actor
    /// itself.
    pub fn handle(
        &mut self,
        now: Time,
        input: Input<ServerMessage>,
        out: &mut Outbox,
        outputs: &mut Vec<EtcdOutput<T>>,
    ) -> Option<Input<ServerMessage>> {
        let conn = match &input {
            Input::Opened(conn) | Input::Refused(conn) | Input::Data(conn, _) | Input::Closed(conn, _) => *conn,
            Input::Blocked(conn) | Input::Writable(conn) => *conn,
            _ => return Some(input),
        };
        let Some(endpoint) = self.endpoint_of(conn) else { return Some(input) };
        let cause = out.cause();
        match input {
            Input::Opened(_) => self.opened(endpoint, conn, out),
            Input::Refused(_) => self.disconnected(now, endpoint, out, outputs),
            Input::Closed(..) => self.disconnected(now, endpoint, out, outputs),
            Input::Data(_, ServerMessage::Etcd(response)) => self.respond(now, *response, out, outputs),
            _ => {}
        }
        out.because(cause.without_heartbeat());
        None
    }

    /// Processes timeouts, retries and reconnects. Call this at `Wake`.
    pub fn wake(&mut self, now: Time, out: &mut Outbox, outputs: &mut Vec<EtcdOutput<T>>) {
        if now < self.deadline() {
            return;
        }
        let cause = out.cause();
        for index in 0..self.endpoints.len() {
            if let Link::Down { until, cause } = self.endpoints[index].link
                && until <= now
            {
                out.because(cause);
                self.dial(index, out);
            }
        }
        while let Some((at, id)) = self.timers.pop_due(now) {
            let Some(request) = self.requests.get_mut(id) else { continue };
            if request.deadline == at {
                self.answer(id, Err(EtcdError::Timeout), outputs);
            } else if request.retry_at == at {
                request.retry_at = Time::NEVER;
                self.dispatch(id, out);
            }
        }
        if self.watch_at <= now {
            self.watch_at = Time::NEVER;
            self.open_watches(out);
        }
        out.because(cause);
    }

    /// When `wake` has to be called next. Costs O(endpoints).
    pub fn deadline(&self) -> Time {
        let dial = |endpoint: &Endpoint| if let Link::Down { until, .. } = endpoint.link { until } else { Time::NEVER };
        let dials = self.endpoints.iter().map(dial).min().unwrap_or(Time::NEVER);
        dials.min(self.timers.next()).min(self.watch_at)
    }

    // Connections.

    fn endpoint_of(&self, conn: Conn) -> Option<usize> {
        self.endpoints
            .iter()
            .position(|endpoint| matches!(endpoint.link, Link::Dialing(mine) | Link::Open(mine) if mine == conn))
    }

    fn dial(&mut self, index: usize, out: &mut Outbox) {
        let endpoint = &mut self.endpoints[index];
        endpoint.link = Link::Dialing(out.dial(Address::Etcd(endpoint.member), KeepAlive::ETCD_CLIENT));
    }

    fn opened(&mut self, index: usize, conn: Conn, out: &mut Outbox) {
        self.endpoints[index].link = Link::Open(conn);
        self.endpoints[index].backoff.succeeded();
        for id in std::mem::take(&mut self.unsent) {
            self.dispatch(id, out);
        }
        if self.watch_at == Time::NEVER {
            self.open_watches(out);
        }
    }

    /// Dials again: at once if the connection was open, like grpc-go's round robin, or after a
    /// back-off if the dial had failed.
    fn disconnected(&mut self, now: Time, index: usize, out: &mut Outbox, outputs: &mut Vec<EtcdOutput<T>>) {
        let fault = out.cause();
        let endpoint = &mut self.endpoints[index];
        let member = endpoint.member;
        if matches!(endpoint.link, Link::Open(_)) {
            self.dial(index, out);
        } else {
            let until = now + endpoint.backoff.delay(now, &mut self.stream);
            endpoint.link = Link::Down { until, cause: fault };
        }
        self.lost(now, member, out, outputs);
    }

    /// Retries the requests of a lost member on other members, or answers them with an unknown
    /// outcome. Moves the watches if the member served them.
    fn lost(&mut self, now: Time, member: Member, out: &mut Outbox, outputs: &mut Vec<EtcdOutput<T>>) {
        let fault = out.cause();
        for id in self.requests.of(member) {
            if !self.retries(now, id, false, out) {
                self.answer(id, Err(EtcdError::Timeout), outputs);
            }
        }
        if self.watch_endpoint == Some(member) {
            self.watch_endpoint = None;
            self.streams.clear();
            for watching in self.watches.values_mut() {
                watching.detach(self.planted);
                watching.cause = fault;
            }
            self.open_watches(out);
        }
    }

    /// Chooses the next open connection in turn.
    fn pick(&mut self, cause: Cause) -> Option<(Member, Conn)> {
        let turn = if cause.is_heartbeat() { &mut self.heartbeat_turn } else { &mut self.turn };
        for _ in 0..self.endpoints.len() {
            let index = *turn;
            *turn = (*turn + 1) % self.endpoints.len();
            if let Link::Open(conn) = self.endpoints[index].link {
                return Some((self.endpoints[index].member, conn));
            }
        }
        None
    }

    // Requests.

    /// Stores a request until it is answered or times out.
    fn keep(&mut self, id: u64, request: Pending<T>) {
        if request.deadline != Time::NEVER {
            self.timers.insert(request.deadline, id);
        }
        self.requests.push(id, request);
    }

    fn new_id(&mut self) -> u64 {
        self.next_id += 1;
        self.next_id - 1
    }

    /// Sends a request to the next member in turn. If no member is connected, the request waits.
    fn dispatch(&mut self, id: u64, out: &mut Outbox) {
        let Some(place) = self.requests.place(id) else { return };
        let cause = self.requests.0[place].1.cause;
        let Some((member, conn)) = self.pick(cause) else { return self.unsent.push_back(id) };
        let (_, request) = &mut self.requests.0[place];
        request.sent = Some(member);
        request.tries += 1;
        let before = out.cause();
        out.because(request.cause);
        write(out, conn, id, request.operation.clone());
        out.because(before);
    }

    fn respond(&mut self, now: Time, response: Response, out: &mut Outbox, outputs: &mut Vec<EtcdOutput<T>>) {
        let id = response.id;
        if let Some(&watch) = self.streams.get(&id) {
            return self.watched(now, watch, response, out, outputs);
        }
        match response.result {
            Err(error) if is_unavailable(error) && self.retries(now, id, false, out) => {}
            Err(EtcdError::Learner) if self.endpoints.len() > 1 && self.retries(now, id, true, out) => {}
            Err(error) => self.answer(id, Err(error), outputs),
            Ok(_) => self.answer(id, Ok(response), outputs),
        }
    }

    /// Whether a failed request is retried. If so, sends it at once, or plans the retry after a
    /// pause if a quorum of members has been tried. `refused` means that the request certainly had
    /// no effect.
    fn retries(&mut self, now: Time, id: u64, refused: bool, out: &mut Outbox) -> bool {
        let quorum = self.endpoints.len() as u32 / 2 + 1;
        let Some(request) = self.requests.get_mut(id) else { return false };
        let may = refused || is_repeatable(&request.operation) || self.planted.has(Bug::WriteRetried);
        if !may || request.tries >= TRIES_MAX || request.deadline <= now {
            return false;
        }
        request.sent = None;
        if request.tries.is_multiple_of(quorum) {
            request.retry_at = now + with_jitter(RETRY_PAUSE, &mut self.stream);
            self.timers.insert(request.retry_at, id);
        } else {
            self.dispatch(id, out);
        }
        true
    }

    /// Answers a request, unless it has already been answered.
    fn answer(&mut self, id: u64, result: Result<Response, EtcdError>, outputs: &mut Vec<EtcdOutput<T>>) {
        let Some(request) = self.requests.remove(id) else { return };
        if request.deadline != Time::NEVER {
            self.timers.remove(request.deadline, id);
        }
        outputs.push(EtcdOutput::Answer { token: request.token, cause: request.cause, result });
    }

    // Watches.

    fn watch_conn(&self) -> Option<Conn> {
        let member = self.watch_endpoint?;
        match self.endpoints.iter().find(|endpoint| endpoint.member == member)?.link {
            Link::Open(conn) => Some(conn),
            _ => None,
        }
    }

    /// Opens every watch that has no stream. They all go to the member that already serves watches,
    /// or else to the next one in turn.
    fn open_watches(&mut self, out: &mut Outbox) {
        if self.watches.values().all(|watching| watching.stream.is_some()) {
            return;
        }
        if self.watch_endpoint.is_none() {
            self.watch_endpoint = self.pick(Cause::NONE).map(|(member, _)| member);
        }
        let Some(conn) = self.watch_conn() else { return };
        let before = out.cause();
        for (name, watching) in &mut self.watches {
            if watching.stream.is_some() {
                continue;
            }
            let id = self.next_id;
            self.next_id += 1;
            watching.stream = Some(id);
            self.streams.insert(id, *name);
            out.because(watching.cause);
            write(out, conn, id, Operation::Watch(watching.watch.clone()));
        }
        out.because(before);
    }

    /// Processes a response on the stream of a watch.
    fn watched(
        &mut self,
        now: Time,
        name: u64,
        response: Response,
        out: &mut Outbox,
        outputs: &mut Vec<EtcdOutput<T>>,
    ) {
        let Response { id, revision, result, .. } = response;
        let watching = self.watches.get_mut(&name).expect("every open stream belongs to a watch");
        watching.is_confirmed = true;
        match result {
            Ok(Answer::WatchFragment(part)) => watching.parts.extend(part),
            Ok(Answer::WatchEvents(mut events)) => {
                if !watching.parts.is_empty() {
                    let mut whole = std::mem::take(&mut watching.parts);
                    whole.append(&mut events);
                    events = whole;
                }
                // Drop events before the start. A correct member never sends any, but a faulty one
                // could cause duplicates here.
                events.retain(|event| event.kv.mod_revision >= watching.watch.start);
                let Some(last) = events.last() else { return };
                let revision = last.kv.mod_revision;
                watching.watch.start = revision.next();
                outputs.push(EtcdOutput::Events { watch: name, events, revision, cause: Cause::revision(revision) });
            }
            Ok(Answer::WatchProgress) => {
                watching.watch.start = watching.watch.start.max(revision.next());
                outputs.push(EtcdOutput::Progress { watch: name, revision });
            }
            Ok(Answer::WatchCanceled { compact_revision }) if compact_revision != Revision::ZERO => {
                self.watches.remove(&name);
                self.streams.remove(&id);
                outputs.push(EtcdOutput::Compacted { watch: name, compact_revision });
            }
            Err(EtcdError::Compacted) => {
                let compact_revision = watching.watch.start;
                self.watches.remove(&name);
                self.streams.remove(&id);
                outputs.push(EtcdOutput::Compacted { watch: name, compact_revision });
            }
            // The member cancelled the watch because it may not serve it or has no leader
            // (`WithRequireLeader`). This ends the shared stream, so all watches move to another
            // member.
            Ok(Answer::WatchCanceled { .. }) | Err(_) => self.move_watches(now, out),
            Ok(_) => {}
        }
    }

    /// Cancels all watches on their current member. They are opened on the next one after a pause.
    fn move_watches(&mut self, now: Time, out: &mut Outbox) {
        let Some(conn) = self.watch_conn() else { return };
        let cause = out.cause();
        self.streams.clear();
        for watching in self.watches.values_mut() {
            watching.cause = cause;
            if let Some(stream) = watching.detach(self.planted) {
                let id = self.next_id;
                self.next_id += 1;
                write(out, conn, id, Operation::WatchCancel { watch: stream });
            }
        }
        self.watch_endpoint = None;
        self.watch_at = now + with_jitter(WATCH_PAUSE, &mut self.stream);
    }
}

impl Endpoint {
    fn new(member: Member) -> Endpoint {
        let link = Link::Down { until: Time::NEVER, cause: Cause::NONE };
        Endpoint { member, link, backoff: Box::new(Backoff::grpc()) }
    }
}

impl Watching {
    /// Detaches the watch from its member and drops an incomplete response. Returns the id of the
    /// watch's stream, if it had one.
    fn detach(&mut self, planted: Planted) -> Option<u64> {
        self.parts.clear();
        self.is_confirmed = false;
        if planted.has(Bug::WatchResumesLate) {
            self.watch.start = self.watch.start.next();
        } else if planted.has(Bug::WatchResumesEarly) {
            self.watch.start = Revision(self.watch.start.0.saturating_sub(1).max(1));
        }
        self.stream.take()
    }
}

fn write(out: &mut Outbox, conn: Conn, id: u64, operation: Operation) {
    out.write(conn, Message::EtcdRequest(Box::new(Request { id, operation })));
}

/// `pause` with a jitter of +-10 %.
fn with_jitter(pause: Duration, stream: &mut Stream) -> Duration {
    stream.duration_between(pause.scale(9, 10), pause.scale(11, 10))
}

/// Whether gRPC reports this error with the code `Unavailable` (etcd
/// `api/v3rpc/rpctypes/error.go`).
fn is_unavailable(error: EtcdError) -> bool {
    matches!(error, EtcdError::Unavailable | EtcdError::NoLeader | EtcdError::LeaderChanged | EtcdError::Timeout)
}

/// Whether an operation may be repeated even if it may already have been applied (etcd
/// `client/v3/retry.go`). A lease grant is not repeated, because the sender chooses the id: the
/// second attempt would fail with `LeaseExists`.
fn is_repeatable(operation: &Operation) -> bool {
    match operation {
        Operation::Range(_) | Operation::Status | Operation::HashKv { .. } | Operation::Snapshot => true,
        Operation::LeaseKeepAlive { .. } | Operation::LeaseRevoke { .. } => true,
        Operation::LeaseTimeToLive { .. } | Operation::LeaseList => true,
        Operation::AlarmList | Operation::AlarmDisarm => true,
        Operation::MemberList | Operation::MoveLeader { .. } => true,
        Operation::Txn(txn) => txn.is_read_only(),
        Operation::LeaseGrant { .. } | Operation::Compact { .. } | Operation::Defragment => false,
        Operation::MemberAdd { .. } | Operation::MemberPromote { .. } => false,
        Operation::MemberRemove { .. } | Operation::MemberReplace { .. } => false,
        // Watch streams are moved to another member separately.
        Operation::Watch(_) | Operation::WatchCancel { .. } | Operation::WatchProgress { .. } => false,
    }
}

#[cfg(test)]
mod tests;
