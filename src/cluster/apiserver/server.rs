//! The API server's actor: start-up, connections and reads.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, VecDeque};
use std::sync::Arc;

use clustersim_base::random::Seed;
use clustersim_base::{Cause, Duration, Incarnation, Map, Name, Revision, Set, Stream, Time, stable_hash};
use clustersim_objects::{Key, Kind, PerKind, Stored, Uid};
use clustersim_protocol::client::{EtcdClient, EtcdOutput};
use clustersim_protocol::wire::api::{Body, Reason, Scope, Verb};
use clustersim_protocol::wire::etcd::{
    Answer, EtcdError, KeyRange, Operation, Range, Response, Watch, WatchEvent as StoreEvent,
};
use clustersim_protocol::wire::load::{CountedAction, Sender};
use clustersim_protocol::wire::{
    Actor, Address, ApiError, ApiRequest, ApiResponse, Boot, Conn, Input, Member, Message, Outbox, Server,
    ServerMessage, Work, WorkId,
};

use super::TopologyLabels;
use super::admission::{INITIAL_NAMESPACES, Specs};
use super::compaction::Compaction;
use super::custom::{Definitions, not_served};
use super::load::{Load, LoadTimer};
use super::new_pods::KnownViolations;
use super::past_lists::PastList;
use super::quota::Quotas;
use super::recent_conditions::RecentConditions;
use super::transaction::Write;
use super::watch_cache::{self, KindCache};
use super::watchers::{WatcherId, Watchers};
use super::webhooks::calls::Webhooks;
use super::webhooks::outside::OutsideWebhooks;
use super::{CallFailure, Catalog, Config};

/// How long a consistent list waits for the cache to reach etcd's revision (upstream
/// `storage/cacher`, `blockTimeout`, 3 s).
const FRESHNESS_LIMIT: Duration = Duration::from_secs(3);
/// Time between two progress requests to etcd while a list waits (upstream `progressRequestPeriod`,
/// 100 ms).
const PROGRESS_PERIOD: Duration = Duration::from_millis(100);
/// How long a client's connection may stay blocked before the server closes it. Upstream closes a
/// watcher if its buffer (10 to 1000 events) is full and dispatching an event to it takes longer
/// than the timeout of at most 100 ms. On a busy server, a connection that has accepted nothing for
/// a second would have reached that limit.
const BLOCKED_LIMIT: Duration = Duration::from_secs(1);
/// Time between two attempts to list a kind (upstream reflector back-off: first 800 ms).
const RETRY_PERIOD: Duration = Duration::from_millis(800);
/// Lists with more objects than this take time on the server's machine (`Work::List`).
const HEAVY_LIST: usize = 500;
/// The `Retry-After` of temporary errors (upstream: 1 s).
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// An API server. It stores objects in etcd and serves reads and watches from its watch cache.
///
/// Start it with [`Input::Boot`]. It answers 503 until [`ApiServer::is_ready`].
#[derive(Clone)]
pub struct ApiServer {
    pub(super) config: Config,
    pub(super) me: Server,
    pub(super) incarnation: Incarnation,
    pub(super) stream: Stream,
    pub(super) etcd: EtcdClient<Token>,
    pub(super) kinds: PerKind<KindState>,
    /// The resources that REST clients can use.
    pub(super) catalog: Catalog,
    pub(super) definitions: Definitions,
    ready: bool,
    /// The kinds that are listed when etcd has answered the first list. Otherwise a served cluster
    /// would repeat some 60 lists until etcd has a leader, which is most of the work of its start.
    later_fills: Vec<Kind>,
    pub(super) clients: Set<Conn>,
    /// The process at the other end of each client's connection.
    pub(super) peers: Map<Conn, Address>,
    /// The sender on each connection from a pod.
    pub(super) pod_users: Map<Conn, Arc<Sender>>,
    /// The clients that accept no messages.
    pub(super) blocked_since: Map<Conn, Time>,
    pub(super) watchers: Watchers,
    /// Reads that wait for an answer from etcd.
    reads: Map<u64, Read>,
    pub(super) past_lists: Map<u64, PastList>,
    /// Lists that wait until the cache has reached a revision.
    waiting: Vec<(Revision, Read)>,
    /// Whether the timer that checks `waiting` is armed.
    freshness_timer_armed: bool,
    /// Large lists that the server's machine is still processing.
    pub(super) heavy: Map<WorkId, (Asker, Body)>,
    /// Only a server with a capacity has one.
    pub(super) load: Option<Box<Load>>,
    pub(super) writes: Map<u64, Write>,
    pub(super) quotas: Quotas,
    pub(super) webhooks: Webhooks,
    pub(super) policies: super::policies::Policies,
    pub(super) outside: OutsideWebhooks,
    pub(super) violations: KnownViolations,
    pub(super) next_number: u64,
    pub(super) specs: Specs,
    pub(super) topology_labels: TopologyLabels,
    pub(super) conditions: RecentConditions,
    uids: u64,
    imported_uids: Arc<Set<Uid>>,
    pub(super) compaction: Compaction,
    timers: BinaryHeap<Reverse<(Time, Timer)>>,
    /// The timers of bookmarks, sorted. They are most timers, and are armed almost in this order.
    bookmarks: VecDeque<(Time, Timer)>,
    pub(super) sleepers: super::sleep::Sleepers,
    outputs: Vec<EtcdOutput<Token>>,
    pub(super) concerned: Vec<WatcherId>,
}

#[derive(Clone, Default)]
pub(super) struct KindState {
    pub cache: KindCache,
    /// The id of the etcd watch that updates the cache.
    watch: Option<u64>,
    /// False for a kind that the cluster lacks, or whose definition is gone.
    is_served: bool,
}

/// The recipient of an answer: connection and id of the request, and the request's cause.
#[derive(Clone, Copy, Debug)]
pub(super) struct Asker {
    pub conn: Conn,
    pub id: u64,
    pub cause: Cause,
    pub account: Option<clustersim_protocol::wire::user::ControllerAccount>,
}

/// A get or list that waits for etcd or for the cache.
#[derive(Clone)]
struct Read {
    client: Asker,
    verb: Verb,
    since: Time,
}

impl Read {
    /// The kind of a consistent list.
    fn listed(&self) -> Option<Kind> {
        if let Verb::List { kind, .. } = self.verb { Some(kind) } else { None }
    }
}

/// The purpose of a request to etcd, which identifies its answer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Token {
    Fill(Kind),
    /// A consistent get, or a read that returns the revision that a consistent list must reach.
    Read(u64),
    /// A list at an earlier revision.
    PastList(u64),
    /// The namespace of a new object, read because the cache doesn't contain it.
    Namespace(u64),
    /// The ServiceAccount or RuntimeClass of a new pod, read for the same reason.
    Reference(u64),
    /// The live version of an object that is being written.
    Live(u64),
    /// The disruption budgets in the namespace of a pod that is being evicted.
    Budgets(u64),
    Txn(u64),
    /// A request of a pod.
    Counted(u64),
    /// The new usage of a quota: the first write that it counts, and the number of the quota.
    Quota {
        write: u64,
        nth: usize,
    },
    CompactionTurn,
    Compact,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Timer {
    Fill(Kind),
    InitialObjects,
    Bookmark(WatcherId),
    WatchEnds(WatcherId),
    Blocked(Conn),
    Freshness,
    Compaction,
    /// The timeout of the call of a webhook, and the answer of a slow one.
    CallEnds(u64),
    CallAnswered(u64),
    Definitions,
    /// A webhook on this machine has replied, or the time of the write with this number is over.
    Review(u64),
    Load(LoadTimer),
}

impl ApiServer {
    /// `stream` belongs to this incarnation. It provides name suffixes, cluster IPs, watch timeouts
    /// and the random choices of the etcd client.
    pub fn new(config: Config, me: Server, members: Vec<Member>, mut stream: Stream) -> ApiServer {
        let etcd_stream = Seed(stream.next_u64()).stream("etcd client");
        let mut kinds = PerKind::<KindState>::default();
        for kind in config.kinds.iter() {
            kinds.get_mut(*kind).is_served = true;
        }
        let release = config.release;
        ApiServer {
            config,
            me,
            incarnation: Incarnation::default(),
            stream,
            etcd: EtcdClient::new(members, etcd_stream),
            kinds,
            catalog: Catalog::built_in(release),
            definitions: Definitions::default(),
            ready: false,
            clients: Set::default(),
            peers: Map::default(),
            pod_users: Map::default(),
            blocked_since: Map::default(),
            watchers: Watchers::default(),
            reads: Map::default(),
            past_lists: Map::default(),
            waiting: Vec::new(),
            freshness_timer_armed: false,
            heavy: Map::default(),
            load: None,
            writes: Map::default(),
            quotas: Quotas::default(),
            webhooks: Webhooks::default(),
            policies: Default::default(),
            outside: OutsideWebhooks::default(),
            violations: KnownViolations::default(),
            next_number: 0,
            specs: Specs::new(release),
            topology_labels: TopologyLabels::default(),
            conditions: RecentConditions::default(),
            uids: 0,
            imported_uids: Arc::default(),
            compaction: Compaction::default(),
            later_fills: Vec::new(),
            timers: BinaryHeap::new(),
            bookmarks: VecDeque::new(),
            sleepers: Default::default(),
            outputs: Vec::new(),
            concerned: Vec::new(),
        }
    }

    /// Sets the uids of the objects in a dump. If `sim` has made the dump, new objects would get
    /// them again.
    pub fn avoid_uids(&mut self, imported: Arc<Set<Uid>>) {
        self.imported_uids = imported;
    }

    /// Whether the server has listed every kind and can serve requests.
    pub fn is_ready(&self) -> bool {
        self.ready
    }
}

impl Actor for ApiServer {
    type Message = ServerMessage;

    fn step(&mut self, now: Time, input: Input<ServerMessage>, out: &mut Outbox) {
        if let Input::Boot(boot) = input {
            return self.boot(now, &boot, out);
        }
        if self.load.as_ref().is_some_and(|load| load.is_killed()) {
            return;
        }
        let mut outputs = std::mem::take(&mut self.outputs);
        match self.etcd.handle(now, input, out, &mut outputs) {
            None => {}
            Some(Input::Wake) => {
                self.etcd.wake(now, out, &mut outputs);
                self.fire(now, out);
            }
            Some(Input::Accepted(conn, peer)) => {
                self.clients.insert(conn);
                self.peers.insert(conn, peer);
            }
            Some(Input::Data(conn, ServerMessage::Client(request))) => self.request(now, conn, *request, out),
            Some(Input::Closed(conn, clustersim_protocol::wire::CloseReason::ExpiredCertificate)) => {
                self.webhook_dialled(now, conn, Some(|_| crate::CallFailure::ExpiredCertificate), out);
            }
            Some(Input::Closed(conn, clustersim_protocol::wire::CloseReason::ServerError)) => {
                self.webhook_dialled(now, conn, Some(|_| crate::CallFailure::ServerError), out);
            }
            Some(Input::Closed(conn, _)) => self.drop_client(now, conn),
            Some(Input::Opened(conn)) => self.webhook_dialled(now, conn, None, out),
            Some(Input::Refused(conn)) => self.webhook_dialled(now, conn, Some(crate::CallFailure::Refused), out),
            Some(Input::Blocked(conn)) if self.clients.contains(&conn) => {
                self.blocked_since.insert(conn, now);
                self.arm(now + BLOCKED_LIMIT, Timer::Blocked(conn));
            }
            Some(Input::Writable(conn)) => {
                self.blocked_since.remove(&conn);
            }
            Some(Input::Done(work)) => match self.heavy.remove(&work) {
                Some((client, body)) => self.reply(client, client.cause, body, out),
                None => self.computed(now, work, out),
            },
            // The remaining inputs come from connections that the server has already closed.
            Some(_) => {}
        }
        for output in outputs.drain(..) {
            self.etcd_output(now, output, out);
        }
        self.outputs = outputs;
        if self.load.is_some() {
            self.follow_answers(now, out);
        }
    }

    fn deadline(&self) -> Time {
        if self.load.as_ref().is_some_and(|load| load.is_killed()) {
            return Time::NEVER;
        }
        let timer = self.timers.peek().map_or(Time::NEVER, |Reverse((at, _))| *at);
        timer.min(self.bookmarks.front().map_or(Time::NEVER, |(at, _)| *at)).min(self.etcd.deadline())
    }
}

impl ApiServer {
    fn boot(&mut self, now: Time, boot: &Boot, out: &mut Outbox) {
        self.incarnation = boot.incarnation;
        out.health(false);
        if let Some(capacity) = self.config.capacity.clone() {
            self.load = Some(Box::new(Load::new(capacity, self.me, now, boot.incarnation, out)));
            self.arm(now, Timer::Load(LoadTimer::Review));
        }
        self.etcd.start(now, out);
        let mut kinds = self.config.kinds.to_vec();
        if self.config.kinds.is_open() {
            self.later_fills = kinds.split_off(1);
        }
        for kind in kinds {
            self.fill(now, kind, out);
        }
        // The first server of a machine is somewhere in its interval when the run begins.
        let interval = self.config.compaction_interval;
        let is_first = boot.incarnation == Incarnation(1);
        let first = if is_first { self.stream.instant(now, interval) } else { now + interval };
        self.arm(first, Timer::Compaction);
    }

    pub(super) fn arm(&mut self, at: Time, timer: Timer) {
        if matches!(timer, Timer::Bookmark(_)) && self.bookmarks.back().is_none_or(|last| *last < (at, timer)) {
            self.bookmarks.push_back((at, timer));
        } else {
            self.timers.push(Reverse((at, timer)));
        }
    }

    /// Removes the earliest timer if it is due.
    fn due_timer(&mut self, now: Time) -> Option<Timer> {
        let other = self.timers.peek().map(|Reverse(other)| *other).filter(|(at, _)| *at <= now);
        let bookmark = self.bookmarks.pop_front_if(|it| it.0 <= now && other.is_none_or(|other| *it < other));
        bookmark.or_else(|| other.inspect(|_| _ = self.timers.pop())).map(|(_, timer)| timer)
    }

    pub(super) fn number(&mut self) -> u64 {
        self.next_number += 1;
        self.next_number
    }

    pub(super) fn cache(&self, kind: Kind) -> &KindCache {
        &self.kinds.get(kind).expect("the kind is served").cache
    }

    /// The newest version in the cache. `None` if the cache doesn't contain the object or is not
    /// filled yet.
    pub(super) fn cached(&self, key: &Key) -> Option<&Stored> {
        let cache = self.cache(key.kind());
        if cache.is_filled() { cache.get(key) } else { None }
    }

    /// A new uid in the form of a version-4 UUID. It is unique because it is the hash of the
    /// server, its incarnation and a counter.
    pub(super) fn new_uid(&mut self) -> Uid {
        loop {
            self.uids += 1;
            let half = |part: u8| stable_hash(&("uid", self.me, self.incarnation, self.uids, part));
            let new = uid(half(0), half(1));
            if !self.imported_uids.contains(&new) {
                return new;
            }
        }
    }

    fn fire(&mut self, now: Time, out: &mut Outbox) {
        while let Some(timer) = self.due_timer(now) {
            out.because(Cause::NONE);
            if self.holds_back(now, timer) {
                continue;
            }
            match timer {
                Timer::Fill(kind) => self.fill(now, kind, out),
                Timer::InitialObjects => self.create_initial_objects(now, out),
                Timer::Bookmark(id) => self.bookmark(now, id, out),
                Timer::WatchEnds(id) => self.end_watch(id, out),
                Timer::Blocked(conn) => self.check_blocked(now, conn, out),
                Timer::Freshness => {
                    self.freshness_timer_armed = false;
                    self.serve_waiting(now, None, out);
                }
                Timer::Definitions => self.keep_up_definitions(now, out),
                Timer::Load(timer) => self.load_timer(now, timer, out),
                Timer::Review(write) => self.review_due(now, write, out),
                Timer::Compaction => self.compaction_turn(now, out),
                Timer::CallEnds(call) => self.call_due(now, call, Err(CallFailure::NoAnswer), out),
                Timer::CallAnswered(call) => self.call_due(now, call, Ok(()), out),
            }
        }
    }

    // Watch cache.

    pub(super) fn serves(&self, kind: Kind) -> bool {
        self.kinds.get(kind).is_some_and(|state| state.is_served)
    }

    /// Begins to serve a kind, unless it is served already.
    pub(super) fn start_cache(&mut self, now: Time, kind: Kind, out: &mut Outbox) {
        if !std::mem::replace(&mut self.kinds.get_mut(kind).is_served, true) {
            self.fill(now, kind, out);
        }
    }

    /// Stops serving a kind. The lists that wait for its cache get a 404.
    pub(super) fn stop_cache(&mut self, kind: Kind, out: &mut Outbox) {
        if let Some(watch) = std::mem::take(self.kinds.get_mut(kind)).watch {
            self.etcd.cancel_watch(watch, out);
        }
        let waits = |(_, read): &mut (Revision, Read)| read.listed() == Some(kind);
        for (_, read) in self.waiting.extract_if(.., waits).collect::<Vec<_>>() {
            self.reply(read.client, read.client.cause, Body::Error(not_served()), out);
        }
    }

    pub(super) fn end_watches(&mut self, kind: Kind, out: &mut Outbox) {
        for id in self.watchers.of_kind(kind) {
            self.end_watch(id, out);
        }
    }

    fn fill(&mut self, now: Time, kind: Kind, out: &mut Outbox) {
        let range = Range::of(KeyRange::Prefix(kind.prefix().into()));
        self.etcd.send(now, Operation::Range(range.into()), now + self.config.request_timeout, Token::Fill(kind), out);
    }

    fn filled(&mut self, now: Time, kind: Kind, result: Result<Response, EtcdError>, out: &mut Outbox) {
        // The definition of the kind has been deleted, and perhaps created again, in the meantime.
        if !self.serves(kind) || self.cache(kind).is_filled() {
            return;
        }
        let Ok(Response { revision, result: Ok(Answer::Range(range)), .. }) = result else {
            return self.arm(now + RETRY_PERIOD, Timer::Fill(kind));
        };
        for later in std::mem::take(&mut self.later_fills) {
            self.fill(now, later, out);
        }
        // Unlike upstream, this watch needs no previous values, because the cache has them.
        let watch = Watch::of(KeyRange::Prefix(kind.prefix().into()), revision.next());
        let watch = self.etcd.watch_as(now, Watch { progress_notify: true, ..watch }, out);
        let state = self.kinds.get_mut(kind);
        state.cache.fill(&range.kvs, revision);
        state.watch = Some(watch);
        self.configure_webhooks(kind);
        self.configure_flow_control(now, kind);
        self.follow_definitions(now, kind, out);
        if !self.ready && self.all_filled() {
            self.create_initial_objects(now, out);
            self.check_ready(out);
        }
        self.serve_waiting(now, Some(kind), out);
    }

    /// etcd has compacted revisions that the watch had not delivered yet. Ends all client watches
    /// of this kind, so that the clients start new ones, and lists the kind again.
    fn watch_lost(&mut self, now: Time, watch: u64, out: &mut Outbox) {
        let Some(kind) = self.kind_of(watch) else { return };
        let state = self.kinds.get_mut(kind);
        state.watch = None;
        state.cache.invalidate();
        self.end_watches(kind, out);
        self.fill(now, kind, out);
    }

    fn kind_of(&self, watch: u64) -> Option<Kind> {
        self.kinds.iter().find(|(_, state)| state.watch == Some(watch)).map(|(kind, _)| kind)
    }

    fn all_filled(&self) -> bool {
        self.config.kinds.iter().copied().chain(self.definitions.kinds()).all(|kind| self.cache(kind).is_filled())
    }

    /// Reports the server as ready when every kind is listed and the initial namespaces exist.
    pub(super) fn check_ready(&mut self, out: &mut Outbox) {
        let namespaces =
            || INITIAL_NAMESPACES.iter().all(|name| self.cached(&Key::new(Kind::Namespace, "", name)).is_some());
        let is_filling = self.load.as_ref().is_some_and(|load| load.is_filling());
        if !self.ready && !is_filling && self.all_filled() && namespaces() {
            self.ready = true;
            out.health(true);
        }
    }

    fn store_events(&mut self, now: Time, watch: u64, events: &[StoreEvent], out: &mut Outbox) {
        let Some(kind) = self.kind_of(watch) else { return };
        self.dispatch(now, kind, events, out);
        self.count_events(kind, events);
        self.limit_history(now, events, out);
        self.configure_webhooks(kind);
        self.configure_flow_control(now, kind);
        self.follow_definitions(now, kind, out);
        if matches!(kind, Kind::Namespace | Kind::DEFINITION) && !self.ready {
            self.check_ready(out);
            if self.ready && self.config.kinds.is_open() {
                self.create_initial_objects(now, out);
            }
        }
        self.serve_waiting(now, Some(kind), out);
    }

    fn etcd_output(&mut self, now: Time, output: EtcdOutput<Token>, out: &mut Outbox) {
        match output {
            EtcdOutput::Events { watch, events, .. } => self.store_events(now, watch, &events, out),
            EtcdOutput::Progress { watch, revision } => {
                if let Some(kind) = self.kind_of(watch) {
                    self.kinds.get_mut(kind).cache.advance(revision);
                    self.serve_waiting(now, Some(kind), out);
                }
            }
            EtcdOutput::Compacted { watch, .. } => self.watch_lost(now, watch, out),
            EtcdOutput::Answer { token, cause, result } => {
                out.because(cause);
                // Errors of the member and errors of the client are handled in the same way.
                let result = result.and_then(|response| match response.result {
                    Ok(_) => Ok(response),
                    Err(error) => Err(error),
                });
                match token {
                    Token::Fill(kind) => self.filled(now, kind, result, out),
                    Token::Read(number) => self.read_answered(now, number, result, out),
                    Token::PastList(number) => self.past_list_answered(number, result, out),
                    Token::Namespace(number) => self.namespace_answered(now, number, result, out),
                    Token::Reference(number) => self.reference_answered(now, number, result, out),
                    Token::Live(number) => self.live_answered(now, number, result, out),
                    Token::Budgets(number) => self.budgets_answered(now, number, result, out),
                    Token::Txn(number) => self.txn_answered(now, number, result, out),
                    Token::Counted(number) => self.counted_answered(number, result, out),
                    Token::Quota { write, nth } => self.quota_answered(now, write, nth, result, out),
                    Token::CompactionTurn => self.compaction_answered(now, result, out),
                    Token::Compact => {}
                }
            }
        }
    }

    // Requests.

    pub(super) fn reply(&self, client: Asker, cause: Cause, body: Body, out: &mut Outbox) {
        if self.clients.contains(&client.conn) {
            out.because(cause);
            out.write(client.conn, response(client.id, body));
        }
    }

    fn request(&mut self, now: Time, conn: Conn, request: ApiRequest, out: &mut Outbox) {
        let client = Asker { conn, id: request.id, cause: out.cause(), account: request.account };
        if !self.ready {
            return self.reply(client, client.cause, Body::Error(unavailable()), out);
        }
        if let Some(sender) = request.sender.as_ref().filter(|_| self.peers.get(&conn) != Some(&Address::Outside)) {
            self.pod_users.insert(conn, sender.clone());
        }
        match request.verb {
            Verb::CancelWatch { watch } if self.load.is_some() => {
                self.abandon(now, conn, Some(watch));
                self.handle(now, client, request.verb, out);
            }
            _ if self.load.is_some() => self.admit(now, client, request, out),
            verb => self.handle(now, client, verb, out),
        }
    }

    pub(super) fn handle(&mut self, now: Time, client: Asker, verb: Verb, out: &mut Outbox) {
        if self.config.kinds.is_open() && !self.can_answer(&verb) {
            return self.reply(client, client.cause, Body::Error(not_served()), out);
        }
        match verb {
            Verb::Get { ref key, fresh: false } if self.cache(key.kind()).is_filled() => {
                let body = self
                    .cache(key.kind())
                    .get(key)
                    .map_or_else(|| Body::Error(ApiError::not_found(key)), |it| Body::Object(it.clone()));
                self.reply(client, client.cause, body, out);
            }
            Verb::Get { ref key, .. } => {
                let range = Range::one(key.path().clone());
                self.read(now, client, range, verb, out);
            }
            Verb::List { kind, ref scope, fresh: false } => self.list(client, kind, scope, out),
            Verb::List { kind, .. } => {
                // Only the revision in the answer's header matters, so the request counts a single
                // key.
                let range = Range { count_only: true, ..Range::one(kind.prefix().into()) };
                self.read(now, client, range, verb, out);
            }
            Verb::ListAt { kind, scope, revision } => self.list_at(now, client, kind, scope, revision, out),
            Verb::Watch { kind, scope, from, timeout } => self.watch(now, client, kind, scope, from, timeout, out),
            Verb::CancelWatch { watch } => {
                if let Some(id) = self.watchers.find(client.conn, watch) {
                    self.watchers.remove(id);
                }
            }
            // Without a capacity, it costs nothing.
            Verb::Counted(counted) if matches!(counted.action, CountedAction::Watch { .. }) => {}
            Verb::Counted(_) => self.reply(client, client.cause, Body::Done, out),
            verb => self.begin_write(now, Some(client), verb, out),
        }
    }

    fn read(&mut self, now: Time, client: Asker, range: Range, verb: Verb, out: &mut Outbox) {
        let number = self.number();
        self.reads.insert(number, Read { client, verb, since: now });
        self.etcd.send(
            now,
            Operation::Range(range.into()),
            now + self.config.request_timeout,
            Token::Read(number),
            out,
        );
    }

    fn read_answered(&mut self, now: Time, number: u64, result: Result<Response, EtcdError>, out: &mut Outbox) {
        let Some(read) = self.reads.remove(&number) else { return };
        let (revision, range) = match result {
            Ok(Response { revision, result: Ok(Answer::Range(range)), .. }) => (revision, range),
            Ok(other) => unreachable!("etcd answered a range request with {other:?}"),
            Err(error) => return self.reply(read.client, read.client.cause, Body::Error(etcd_error(error)), out),
        };
        if let Verb::Get { key, .. } = &read.verb {
            let stored = range.kvs.first().and_then(watch_cache::stored);
            let body = stored.map_or_else(|| Body::Error(ApiError::not_found(key)), Body::Object);
            return self.reply(read.client, read.client.cause, body, out);
        }
        let &Verb::List { kind, .. } = &read.verb else { unreachable!("a read that is not a get must be a list") };
        if kind.is_custom() && !self.serves(kind) {
            return self.reply(read.client, read.client.cause, Body::Error(not_served()), out);
        }
        if self.cache(kind).revision() < revision {
            self.request_progress(now, kind, out);
        }
        self.waiting.push((revision, Read { since: now, ..read }));
        self.serve_waiting(now, Some(kind), out);
    }

    /// Asks etcd for its current revision. Without this, the cache of a kind whose objects don't
    /// change would never reach that revision.
    fn request_progress(&mut self, now: Time, kind: Kind, out: &mut Outbox) {
        if let Some(watch) = self.kinds.get(kind).and_then(|state| state.watch) {
            self.etcd.request_progress(watch, out);
        }
        // All kinds share one timer. If each kind armed its own, each expiry would arm several new
        // ones.
        if !std::mem::replace(&mut self.freshness_timer_armed, true) {
            self.arm(now + PROGRESS_PERIOD, Timer::Freshness);
        }
    }

    /// Answers the waiting lists whose revision the cache has reached. With `only`, handles just
    /// that kind. Without it, also rejects lists that have waited too long and requests progress
    /// for the others.
    fn serve_waiting(&mut self, now: Time, only: Option<Kind>, out: &mut Outbox) {
        if self.waiting.is_empty() {
            return;
        }
        let expired = only.is_none();
        let mut waiting = std::mem::take(&mut self.waiting);
        waiting.retain(|(revision, read)| {
            let Verb::List { kind, scope, .. } = &read.verb else { unreachable!("only lists wait") };
            let cache = self.cache(*kind);
            if cache.is_filled() && cache.revision() >= *revision {
                self.list(read.client, *kind, scope, out);
                return false;
            }
            if expired && read.since + FRESHNESS_LIMIT <= now {
                let current = self.cache(*kind).revision();
                let why = format!("Timeout: Too large resource version: {revision}, current: {current}");
                let error = ApiError { retry_after: Some(RETRY_AFTER), ..ApiError::new(Reason::Timeout, why) };
                self.reply(read.client, read.client.cause, Body::Error(error), out);
                return false;
            }
            true
        });
        if expired {
            let defined = self.definitions.kinds().filter(|kind| !self.config.kinds.contains(kind));
            for kind in self.config.kinds.iter().copied().chain(defined).collect::<Vec<_>>() {
                let waits = |(_, read): &&(Revision, Read)| read.listed() == Some(kind);
                if let Some((_, read)) = waiting.iter().find(waits) {
                    out.because(read.client.cause);
                    self.request_progress(now, kind, out);
                }
            }
        }
        self.waiting = waiting;
    }

    fn list(&mut self, client: Asker, kind: Kind, scope: &Scope, out: &mut Outbox) {
        let cache = self.cache(kind);
        if !cache.is_filled() {
            return self.reply(client, client.cause, Body::Error(unavailable()), out);
        }
        self.send_list(client, cache.revision(), cache.list(kind, scope), out);
    }

    pub(super) fn send_list(&mut self, client: Asker, revision: Revision, items: Vec<Stored>, out: &mut Outbox) {
        let objects = items.len();
        let body = Body::List { revision, items };
        if objects > HEAVY_LIST && self.config.capacity.is_none() {
            out.because(client.cause);
            let work = out.compute(Work::List { objects: objects as u32 });
            self.heavy.insert(work, (client, body));
        } else {
            self.reply(client, client.cause, body, out);
        }
    }

    // Connections.

    fn check_blocked(&mut self, now: Time, conn: Conn, out: &mut Outbox) {
        if self.blocked_since.get(&conn).is_some_and(|since| *since + BLOCKED_LIMIT <= now) {
            out.close(conn);
            self.drop_client(now, conn);
        }
    }

    fn drop_client(&mut self, now: Time, conn: Conn) {
        self.abandon(now, conn, None);
        self.clients.remove(&conn);
        self.peers.remove(&conn);
        self.pod_users.remove(&conn);
        self.blocked_since.remove(&conn);
        self.watchers.remove_conn(conn);
        self.waiting.retain(|(_, read)| read.client.conn != conn);
    }
}

pub(super) fn response(id: u64, body: Body) -> Message {
    Message::ApiResponse(Box::new(ApiResponse { id, body }))
}

pub(super) fn unavailable() -> ApiError {
    let why = "the server is currently unable to handle the request";
    ApiError { retry_after: Some(RETRY_AFTER), ..ApiError::new(Reason::ServiceUnavailable, why) }
}

/// The API error for an error of etcd.
pub(super) fn etcd_error(error: EtcdError) -> ApiError {
    match error {
        EtcdError::Timeout => ApiError::new(
            Reason::Timeout,
            "the server was unable to return a response in the time allotted, but may still be processing the request",
        ),
        EtcdError::TooManyRequests => {
            ApiError { retry_after: Some(RETRY_AFTER), ..ApiError::new(Reason::TooManyRequests, error.to_string()) }
        }
        other => ApiError::new(Reason::InternalError, other.to_string()),
    }
}

/// Formats 128 bits as a version-4 UUID.
pub fn uid(high: u64, low: u64) -> Uid {
    // Six bits state the version and the variant (RFC 9562).
    let mut bits = u128::from(high & !0xf000 | 0x4000) << 64 | u128::from(low & !(3 << 62) | 1 << 63);
    let mut text = *b"00000000-0000-0000-0000-000000000000";
    for digit in text.iter_mut().rev().filter(|digit| **digit != b'-') {
        *digit = b"0123456789abcdef"[bits as usize % 16];
        bits >>= 4;
    }
    Name::new(str::from_utf8(&text).expect("hex digits are valid UTF-8"))
}
