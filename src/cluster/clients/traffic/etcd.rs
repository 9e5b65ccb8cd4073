//! A client of etcd that reads and writes keys, keeps a lease alive, and watches.
//!
//! It reports each operation and what it saw (`wire::history`), so that checks can verify the
//! consistency of the store. It also counts the results of each second.
//!
//! Transactions compare a key with the revision or value that the client last saw, or read or write
//! two keys at once. So they test atomicity as well as the order of changes. Each value is written
//! only once, since it consists of the client's id and a number.
//!
//! Keys with a lease have their own range (`/load/9000000` and up), since they disappear without an
//! operation of a client.
//!
//! Not used: ranges with a limit, reads of old revisions, nested transactions. The store's own
//! tests cover these.

use std::sync::Arc;

use clustersim_base::planted::Planted;
use clustersim_base::ranks::lower_quantile;
use clustersim_base::{Agenda, Cause, Duration, Incarnation, Map, Order, Revision, Stream, Time};
use clustersim_protocol::client::etcd::{EtcdClient, EtcdOutput};
use clustersim_protocol::wire::etcd::{
    Answer, Compare, CompareResult, CompareTarget, EtcdError, KeyRange, LeaseId, Op, OpAnswer, Operation, Range,
    RangeAnswer, Response, StoreKey, Txn,
};
use clustersim_protocol::wire::fact::{Fact, Subject, What};
use clustersim_protocol::wire::history::{self, HistoryEvent, Key, OperationId, Outcome, Step, Written};
use clustersim_protocol::wire::{Actor, Address, Input, Member, Outbox, ServerMessage};
use smallvec::SmallVec;

/// The settings of a client.
#[derive(Clone, Debug, PartialEq)]
pub struct Config {
    pub endpoints: Vec<Member>,
    pub pace: Pace,
    pub mix: Mix,
    /// The names of the keys, shared by all clients of a group.
    pub keys: Arc<[StoreKey]>,
    pub value_size: u32,
    /// After this long without an answer the client gives up an operation.
    pub timeout: Duration,
    pub begin: Time,
    pub until: Time,
    /// The time to live of the client's lease. It writes a key under the lease at each renewal.
    pub lease: Option<Duration>,
    /// Watch all keys of the load.
    pub watch: bool,
    /// Report each operation and what the client saw.
    pub records: bool,
    pub planted: Planted,
}

/// When the next operation starts.
#[derive(Clone, Debug, PartialEq)]
pub enum Pace {
    /// At random times, at this average rate in thousandths per second. The client doesn't wait for
    /// answers.
    Random { rate_milli: u64 },
    /// At this interval. The client doesn't wait for answers.
    Every(Duration),
    /// After an answer, so that this many operations are in flight. The pause before the next one
    /// is exponentially distributed, with the mean `think`.
    Pipeline { operations: u32, think: Duration },
}

/// How often each kind of operation occurs, as weights.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Mix {
    pub get: u32,
    /// Read up to four neighbouring keys.
    pub range: u32,
    /// Read a key from the member's local data, which may be stale.
    pub serializable_get: u32,
    pub put: u32,
    pub delete: u32,
    pub txn: u32,
}

impl Default for Mix {
    /// Our choice: half of the operations write. Writes find more bugs, but need reads that observe
    /// them.
    fn default() -> Mix {
        Mix { get: 30, range: 10, serializable_get: 10, put: 25, delete: 5, txn: 20 }
    }
}

impl Mix {
    pub fn total(&self) -> u64 {
        [self.get, self.range, self.serializable_get, self.put, self.delete, self.txn].into_iter().map(u64::from).sum()
    }
}

/// The time that one bucket covers.
const BUCKET: Duration = Duration::from_secs(1);
/// The most neighbouring keys that one range reads.
const SPAN_MAX: usize = 4;
/// The shortest time from one operation of a pipeline to the next. Without it, time would not pass
/// in a network without latency.
const OPERATION_TIME_MIN: Duration = Duration::from_micros(10);
/// How often a client requests the progress of its watch (our choice).
const PROGRESS: Duration = Duration::from_secs(5);
/// The pause after a failed request for a lease (our choice).
const LEASE_PAUSE: Duration = Duration::from_secs(1);
/// The bits for the numbers of one incarnation: 2^24 numbers, and 255 restarts.
const NUMBERS: u32 = 24;

/// The request that an answer belongs to.
#[derive(Clone)]
enum Token {
    Operation(InFlight),
    Grant {
        lease: LeaseId,
        asked: Time,
    },
    KeepAlive {
        lease: LeaseId,
        asked: Time,
    },
    /// A write under the lease.
    Leased {
        asked: Time,
    },
    /// A request for the current revision, to restart a watch whose revisions were compacted.
    Relist,
}

/// An operation in flight.
#[derive(Clone)]
struct InFlight {
    id: OperationId,
    began: Time,
    writes: bool,
    /// Its keys and values. `None` if neither the history nor transactions need them.
    meaning: Option<Box<history::Operation>>,
}

/// Counts of the operations that started in one second.
#[derive(Clone, Default)]
struct Bucket {
    sent: u32,
    ok: u32,
    failed: u32,
    unknown: u32,
    latencies: Vec<Duration>,
    cause: Cause,
}

/// The lease of a client.
#[derive(Clone, Copy)]
enum Lease {
    /// Request a lease at this time.
    Wanted {
        at: Time,
    },
    Asked,
    Held {
        lease: LeaseId,
        ttl: Duration,
        next: Time,
    },
}

/// A client of etcd. It is an actor without I/O: its host delivers inputs to `step`, and calls it
/// again at `deadline`.
#[derive(Clone)]
pub struct Client {
    id: u32,
    config: Arc<Config>,
    stream: Stream,
    client: EtcdClient<Token>,
    /// When the next operations start: several with a pipeline. The number distinguishes operations
    /// that start at the same time.
    due: Agenda,
    /// The last number of an operation, value, lease or watch. Numbers are never reused, not even
    /// after a restart.
    number: u32,
    /// The counts by second, with the start of each second: the current one, and earlier ones with
    /// operations in flight.
    buckets: SmallVec<(Time, Bucket), 1>,
    /// The last known value of each key, and the revision that wrote it (zero if the key is
    /// absent).
    known: Map<u32, (Option<Written>, Revision)>,
    lease: Option<Lease>,
    /// The id of the watch in `EtcdClient`, and its number in the history.
    watch: Option<(u64, u32)>,
    /// When to request the progress of the watch.
    next_progress: Time,
}

impl Client {
    /// `network` is the random stream for the connections, `stream` the one for operations.
    pub fn new(id: u32, config: Arc<Config>, incarnation: Incarnation, network: Stream, stream: Stream) -> Client {
        let mut client = EtcdClient::new(config.endpoints.clone(), network);
        client.plant(config.planted);
        Client {
            id,
            client,
            stream,
            due: Agenda::default(),
            number: incarnation.0.saturating_sub(1) << NUMBERS,
            buckets: SmallVec::new(),
            known: Map::default(),
            lease: config.lease.map(|_| Lease::Wanted { at: config.begin }),
            watch: None,
            next_progress: Time::NEVER,
            config,
        }
    }

    fn boot(&mut self, now: Time, out: &mut Outbox) {
        self.client.start(now, out);
        let begin = self.config.begin.max(now);
        match self.config.pace {
            Pace::Random { .. } => {
                let gap = self.gap();
                self.due.insert(begin + gap, 0);
            }
            Pace::Every(interval) => {
                // The clients of a group start at different times.
                let phase = self.stream.duration_between(Duration::ZERO, interval);
                self.due.insert(begin + phase, 0);
            }
            Pace::Pipeline { operations, .. } => (0..operations).for_each(|nth| self.due.insert(begin, u64::from(nth))),
        }
        if self.config.watch {
            self.watch_from(now, Revision::ZERO, out);
        }
        if let Some(Lease::Wanted { at }) = &mut self.lease {
            *at = (*at).max(now);
        }
    }

    /// Watches the changes after a revision.
    fn watch_from(&mut self, now: Time, after: Revision, out: &mut Outbox) {
        let ours = self.number();
        self.report(HistoryEvent::Watching { client: self.id, watch: ours, from: after.next() }, out);
        self.watch = Some((self.client.watch(now, Key::all(), after, out), ours));
        self.next_progress = now + PROGRESS;
    }

    fn number(&mut self) -> u32 {
        self.number += 1;
        self.number
    }

    fn report(&self, event: HistoryEvent, out: &mut Outbox) {
        if self.config.records {
            out.history(event);
        }
    }

    // Operations.

    /// The time until the next operation.
    fn gap(&mut self) -> Duration {
        let mean = match self.config.pace {
            Pace::Random { rate_milli } => Duration::from_nanos(1_000_000_000_000 / rate_milli.max(1)),
            Pace::Every(interval) => return interval,
            Pace::Pipeline { think, .. } => think,
        };
        if mean == Duration::ZERO {
            mean
        } else {
            Duration::from_secs_f64(mean.as_secs_f64() * self.stream.exponential())
        }
    }

    fn send_due(&mut self, now: Time, out: &mut Outbox) {
        while let Some((at, nth)) = self.due.pop_due(now) {
            if at >= self.config.until {
                continue;
            }
            self.begin_operation(now, out);
            if !matches!(self.config.pace, Pace::Pipeline { .. }) {
                // After a pause of the process the client doesn't catch up.
                let next = (at + self.gap()).max(now);
                self.due.insert(next, nth);
            }
        }
    }

    fn begin_operation(&mut self, now: Time, out: &mut Outbox) {
        let (request, operation) = self.draw();
        let id = OperationId { client: self.id, number: self.number() };
        if self.config.records {
            out.history(HistoryEvent::Called(id, operation.clone()));
        }
        self.bucket(now).sent += 1;
        let writes = operation.writes();
        let meaning = (self.config.records || self.config.mix.txn > 0).then(|| Box::new(operation));
        let token = Token::Operation(InFlight { id, began: now, writes, meaning });
        self.client.send(now, request, now + self.config.timeout, token, out);
    }

    /// Chooses the next operation at random: the request, and its keys and values for the history.
    fn draw(&mut self) -> (Operation, history::Operation) {
        let mix = self.config.mix;
        let mut at = self.stream.below(mix.total().max(1));
        let mut is = |weight: u32| {
            let hit = at < u64::from(weight);
            at = at.wrapping_sub(u64::from(weight));
            hit
        };
        let (get, range, serializable, put, delete) =
            (is(mix.get), is(mix.range), is(mix.serializable_get), is(mix.put), is(mix.delete));
        let key = self.key();
        if get || (serializable && !range) {
            let range = Range { serializable: !get, ..Range::one(self.text(key)) };
            let operation = history::Operation {
                then: [Step::Read(key)].into(),
                serializable: !get,
                ..history::Operation::default()
            };
            (Operation::Range(range.into()), operation)
        } else if range {
            self.range(key)
        } else if put {
            let (op, step) = self.put(key);
            (
                Operation::Txn(Txn::unconditional(op).into()),
                history::Operation { then: [step].into(), ..history::Operation::default() },
            )
        } else if delete {
            let op = Op::delete(KeyRange::One(self.text(key)));
            let operation = history::Operation { then: [Step::Delete(key)].into(), ..history::Operation::default() };
            (Operation::Txn(Txn::unconditional(op).into()), operation)
        } else {
            self.txn(key)
        }
    }

    fn key(&mut self) -> Key {
        Key(self.stream.index(self.config.keys.len()) as u32)
    }

    fn text(&self, key: Key) -> StoreKey {
        self.config.keys[key.0 as usize].clone()
    }

    fn put(&mut self, key: Key) -> (Op, Step) {
        let written = self.value();
        let value = written.value(self.config.value_size);
        (Op::put(self.text(key), value, LeaseId::default()), Step::Write(key, written))
    }

    fn value(&mut self) -> Written {
        let number = self.number();
        Written(u64::from(self.id) << 32 | u64::from(number))
    }

    fn range(&mut self, first: Key) -> (Operation, history::Operation) {
        let last = (first.0 as usize + SPAN_MAX).min(self.config.keys.len());
        let keys = match self.config.keys.get(last) {
            Some(end) => KeyRange::Between(self.text(first), end.clone()),
            // The first key after the last one is its name with a zero byte.
            None => KeyRange::Between(self.text(first), format!("{}\0", self.text(Key(last as u32 - 1))).into()),
        };
        let then = (first.0..last as u32).map(|key| Step::Read(Key(key))).collect();
        (Operation::Range(Range::of(keys).into()), history::Operation { then, ..history::Operation::default() })
    }

    /// Chooses one of four transactions: write a key if it hasn't changed since it was last seen,
    /// else read it; write two keys; read two keys; write two keys if the first hasn't changed,
    /// else read both.
    fn txn(&mut self, key: Key) -> (Operation, history::Operation) {
        let kind = self.stream.below(4);
        let other = self.key();
        let pair = other != key;
        let mut meaning = history::Operation::default();
        let (mut compares, mut then, mut otherwise) = (Vec::new(), Vec::new(), Vec::new());
        let read = |me: &Client, key: Key| (Op::Range(Range::one(me.text(key)).into()), Step::Read(key));
        let keys = if kind > 0 && pair { vec![key, other] } else { vec![key] };
        if kind == 0 || kind == 3 {
            let (value, revision) = self.known.get(&key.0).copied().unwrap_or_default();
            let target = match value {
                Some(written) if self.stream.chance(0.5) => CompareTarget::Value(written.value(self.config.value_size)),
                _ => CompareTarget::ModRevision(revision),
            };
            compares.push(Compare { keys: KeyRange::One(self.text(key)), target, result: CompareResult::Equal });
            meaning.compares.push((key, value));
            for &key in &keys {
                let (op, step) = read(self, key);
                otherwise.push(op);
                meaning.otherwise.push(step);
            }
        }
        for &key in &keys {
            let (op, step) = if kind == 2 { read(self, key) } else { self.put(key) };
            then.push(op);
            meaning.then.push(step);
        }
        (
            Operation::Txn(Txn { compares: compares.into(), then: then.into(), otherwise: otherwise.into() }.into()),
            meaning,
        )
    }

    fn returned(
        &mut self,
        now: Time,
        flight: InFlight,
        result: Result<Response, EtcdError>,
        cause: Cause,
        out: &mut Outbox,
    ) {
        let InFlight { id, began, writes, meaning } = flight;
        let outcome = match result {
            Ok(response) => self.outcome(meaning.as_deref(), &response),
            Err(error) if is_certain(error) || !writes => Outcome::Failed,
            Err(_) => Outcome::Unknown,
        };
        let bucket = self.bucket(began);
        match &outcome {
            Outcome::Done { .. } => {
                bucket.ok += 1;
                bucket.latencies.push(now.since(began));
            }
            Outcome::Failed => bucket.failed += 1,
            Outcome::Unknown => bucket.unknown += 1,
        }
        if !matches!(outcome, Outcome::Done { .. }) && bucket.cause.is_none() {
            bucket.cause = cause;
        }
        if self.config.records {
            out.history(HistoryEvent::Returned(id, outcome));
        }
        if matches!(self.config.pace, Pace::Pipeline { .. }) {
            let next = (now + self.gap()).max(began + OPERATION_TIME_MIN);
            self.due.insert(next, u64::from(id.number));
        }
    }

    /// The outcome of a successful operation. Remembers the values and revisions of keys in the
    /// response.
    fn outcome(&mut self, operation: Option<&history::Operation>, response: &Response) -> Outcome {
        let mut reads = Vec::new();
        let mut succeeded = true;
        match (operation, &response.result) {
            (Some(operation), Ok(Answer::Range(answer))) => {
                for step in &operation.then {
                    if let Step::Read(key) = step {
                        reads.push(self.observe(*key, answer));
                    }
                }
            }
            (Some(operation), Ok(Answer::Txn { succeeded: held, answers })) => {
                succeeded = *held;
                let branch = operation.branch(succeeded);
                for (step, answer) in branch.iter().zip(answers) {
                    match (step, answer) {
                        (Step::Read(key), OpAnswer::Range(answer)) => reads.push(self.observe(*key, answer)),
                        (Step::Write(key, written), _) => self.remember(*key, Some(*written), response.revision),
                        (Step::Delete(key), _) => self.remember(*key, None, Revision::ZERO),
                        (Step::Read(_), _) => {}
                    }
                }
            }
            _ => {}
        }
        Outcome::Done { succeeded, reads, revision: response.revision, member: response.member }
    }

    fn observe(&mut self, key: Key, answer: &RangeAnswer) -> Option<Written> {
        let text = &self.config.keys[key.0 as usize];
        let found = answer.kvs.iter().find(|kv| kv.key == *text);
        let seen = found.and_then(|kv| Some((Written::of(&kv.value)?, kv.mod_revision)));
        self.remember(key, seen.map(|(written, _)| written), seen.map_or(Revision::ZERO, |(_, revision)| revision));
        seen.map(|(written, _)| written)
    }

    fn remember(&mut self, key: Key, value: Option<Written>, revision: Revision) {
        if self.config.mix.txn > 0 {
            self.known.insert(key.0, (value, revision));
        }
    }

    // The lease.

    fn lease_due(&self) -> Time {
        match self.lease {
            Some(Lease::Wanted { at } | Lease::Held { next: at, .. }) => at,
            Some(Lease::Asked) | None => Time::NEVER,
        }
    }

    fn renew_lease(&mut self, now: Time, out: &mut Outbox) {
        if self.lease_due() > now {
            return;
        }
        let wanted = self.config.lease.unwrap_or_default();
        match self.lease {
            Some(Lease::Wanted { .. }) => {
                let lease = LeaseId((u64::from(self.id) + 1) << 32 | u64::from(self.number()));
                self.lease = Some(Lease::Asked);
                let request = Operation::LeaseGrant { id: lease, ttl: wanted };
                self.client.send(now, request, now + wanted, Token::Grant { lease, asked: now }, out);
            }
            Some(Lease::Held { lease, ttl, .. }) => {
                // clientv3 sends one each third of the time to live (etcd `client/v3/lease.go`,
                // nextKeepAlive).
                self.lease = Some(Lease::Held { lease, ttl, next: now + ttl.scale(1, 3) });
                let token = Token::KeepAlive { lease, asked: now };
                self.client.send(now, Operation::LeaseKeepAlive { id: lease }, now + ttl, token, out);
                let value = self.value().value(self.config.value_size);
                let put = Op::put(Key(Key::LEASED + self.id).store_key(), value, lease);
                self.bucket(now).sent += 1;
                let request = Operation::Txn(Txn::unconditional(put).into());
                self.client.send(now, request, now + self.config.timeout, Token::Leased { asked: now }, out);
            }
            Some(Lease::Asked) | None => {}
        }
    }

    fn report_lease(&mut self, now: Time, lease: LeaseId, ttl: Duration, asked: Time, out: &mut Outbox) {
        self.report(HistoryEvent::LeaseAlive { client: self.id, lease, ttl, asked: now.since(asked) }, out);
    }

    fn leased(&mut self, now: Time, asked: Time, result: Result<Response, EtcdError>) {
        let bucket = self.bucket(asked);
        match result {
            Ok(_) => {
                bucket.ok += 1;
                bucket.latencies.push(now.since(asked));
            }
            Err(error) if is_certain(error) => bucket.failed += 1,
            Err(_) => bucket.unknown += 1,
        }
    }

    // Answers and counts.

    fn handle(&mut self, now: Time, output: EtcdOutput<Token>, out: &mut Outbox) {
        match output {
            EtcdOutput::Answer { token: Token::Operation(flight), cause, result } => {
                self.returned(now, flight, result, cause, out)
            }
            EtcdOutput::Answer { token: Token::Leased { asked }, result, .. } => self.leased(now, asked, result),
            EtcdOutput::Answer { token: Token::Grant { lease, asked }, result, .. } => {
                self.lease = Some(match result.map(|response| response.result) {
                    Ok(Ok(Answer::LeaseGranted { ttl })) => {
                        self.report_lease(now, lease, ttl, asked, out);
                        Lease::Held { lease, ttl, next: now }
                    }
                    _ => Lease::Wanted { at: now + LEASE_PAUSE },
                });
            }
            EtcdOutput::Answer { token: Token::KeepAlive { lease, asked }, result, .. } => {
                let is_mine = matches!(self.lease, Some(Lease::Held { lease: mine, .. }) if mine == lease);
                match result.map(|response| response.result) {
                    Ok(Ok(Answer::LeaseKeptAlive { ttl })) if ttl > Duration::ZERO => {
                        self.report_lease(now, lease, ttl, asked, out)
                    }
                    // The lease has expired: request a new one with a new id.
                    Ok(Ok(Answer::LeaseKeptAlive { .. })) | Err(EtcdError::LeaseNotFound) if is_mine => {
                        self.lease = Some(Lease::Wanted { at: now });
                    }
                    _ => {}
                }
            }
            EtcdOutput::Answer { token: Token::Relist, result, .. } => match result {
                Ok(response) => self.watch_from(now, response.revision, out),
                Err(_) => self.relist(now, out),
            },
            EtcdOutput::Events { watch, events, .. } => {
                if let Some((_, watch)) = self.watch.filter(|(name, _)| *name == watch) {
                    self.report(HistoryEvent::Watched { client: self.id, watch, events }, out);
                }
            }
            EtcdOutput::Progress { watch, revision } => {
                if let Some((_, watch)) = self.watch.filter(|(name, _)| *name == watch) {
                    self.report(HistoryEvent::Bookmark { client: self.id, watch, revision }, out);
                }
            }
            EtcdOutput::Compacted { watch, compact_revision } => {
                if let Some((_, watch)) = self.watch.take_if(|(name, _)| *name == watch) {
                    self.report(HistoryEvent::WatchCompacted { client: self.id, watch, compact_revision }, out);
                    self.relist(now, out);
                }
            }
        }
    }

    fn relist(&mut self, now: Time, out: &mut Outbox) {
        let range = Range { count_only: true, ..Range::of(Key::all()) };
        self.client.send(now, Operation::Range(range.into()), now + self.config.timeout, Token::Relist, out);
    }

    fn ask_progress(&mut self, now: Time, out: &mut Outbox) {
        if self.next_progress <= now {
            self.next_progress = now + PROGRESS;
            if let Some((watch, _)) = self.watch {
                self.client.request_progress(watch, out);
            }
        }
    }

    fn bucket(&mut self, began: Time) -> &mut Bucket {
        let start = Time::from_nanos(began.nanos() - began.nanos() % BUCKET.nanos());
        let after = self.buckets.iter().rposition(|(of, _)| *of <= start).map_or(0, |before| before + 1);
        if after == 0 || self.buckets[after - 1].0 < start {
            self.buckets.insert(after, (start, Bucket::default()));
            return &mut self.buckets[after].1;
        }
        &mut self.buckets[after - 1].1
    }

    /// Records the buckets of past seconds whose operations have all ended.
    fn flush(&mut self, now: Time, out: &mut Outbox) {
        while let Some((began, bucket)) = self.buckets.first() {
            let until = *began + BUCKET;
            if until > now || bucket.ok + bucket.failed + bucket.unknown < bucket.sent {
                break;
            }
            let (_, Bucket { sent, ok, failed, unknown, mut latencies, cause }) = self.buckets.remove(0);
            latencies.order();
            let quantile = |per_mille| lower_quantile(&latencies, per_mille);
            let what =
                What::EtcdOperations { until, sent, ok, failed, unknown, p50: quantile(500), p99: quantile(990) };
            out.because(cause);
            out.record(Fact::new(Subject::Actor(Address::EtcdClient(self.id)), what));
        }
    }
}

impl Actor for Client {
    type Message = ServerMessage;

    fn step(&mut self, now: Time, input: Input<ServerMessage>, out: &mut Outbox) {
        let mut outputs = Vec::new();
        match input {
            Input::Boot(_) => self.boot(now, out),
            Input::Wake => self.client.wake(now, out, &mut outputs),
            input => {
                self.client.handle(now, input, out, &mut outputs);
            }
        }
        for output in outputs {
            self.handle(now, output, out);
        }
        // New operations are caused by the clock, not by the input.
        out.because(Cause::NONE);
        self.send_due(now, out);
        self.renew_lease(now, out);
        self.ask_progress(now, out);
        self.flush(now, out);
    }

    fn deadline(&self) -> Time {
        let progress = if self.watch.is_some() { self.next_progress } else { Time::NEVER };
        self.due.next().min(self.client.deadline()).min(self.lease_due()).min(progress)
    }
}

/// Whether a write with this error was certainly not done.
///
/// It may have been done after a lost answer or a timeout, and also after `NoSpace`: the write that
/// exceeds the quota is applied, and gets this error (etcd `server/etcdserver/apply/apply.go`,
/// quotaApplier).
fn is_certain(error: EtcdError) -> bool {
    match error {
        EtcdError::TooManyRequests
        | EtcdError::Compacted
        | EtcdError::FutureRevision
        | EtcdError::LeaseNotFound
        | EtcdError::LeaseExists
        | EtcdError::LeaseTooLong
        | EtcdError::KeyNotFound
        | EtcdError::ValueProvided
        | EtcdError::LeaseProvided
        | EtcdError::DuplicateKey
        | EtcdError::TooManyOperations
        | EtcdError::TooLarge
        | EtcdError::Unavailable
        | EtcdError::Learner => true,
        EtcdError::NoLeader
        | EtcdError::LeaderChanged
        | EtcdError::Timeout
        | EtcdError::NoSpace
        | EtcdError::MemberNotFound
        | EtcdError::MemberExists
        | EtcdError::MemberNotLearner
        | EtcdError::LearnerNotReady
        | EtcdError::TooManyLearners
        | EtcdError::UnhealthyCluster
        | EtcdError::NotLeader
        | EtcdError::Corrupt => false,
    }
}
