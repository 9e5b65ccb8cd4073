//! The contract between an actor and its host.
//!
//! The host starts an actor with [`Input::Boot`], passes it one input at a time, and carries out
//! the effects that the actor wrote to the [`Outbox`]. It calls the actor again when its
//! [`Actor::deadline`] is reached.
//!
//! - The first input of an actor is `Boot`, with its incarnation and what its disk still has.
//!   Wake-ups and answers name the incarnation that asked for them, and are dropped if it is gone.
//!   The world behind an effect goes on: the container still starts, the write may still take
//!   effect. The next incarnation finds out by listing.
//! - `now` is the clock of the actor's own machine, which may drift.
//! - A step of an actor takes no time. Work that takes time (a scheduling cycle over n nodes, a
//!   list of n objects) is an effect, `Compute`, which the simulated host answers after the
//!   modelled time on that machine's cores. An actor never adds a modelled delay to a timer.
//! - A loop that polls its own state has a phase and a period. Its deadline is the next tick of
//!   that phase at which there is something to find. An answer can carry `holds_until`, so that the
//!   loop sleeps until the answer can change. A test compares each such loop with one that polls.

use std::collections::VecDeque;
use std::sync::Arc;

use clustersim_base::{Cause, Duration, FactId, Incarnation, Name, Revision, Time};
use clustersim_objects::pod::PodIp;
use clustersim_objects::{EndpointSlice, Key};
use serde::{Deserialize, Serialize};

use super::address::Address;
use super::container::{ContainerEvent, ContainerOp};
use super::fact::Fact;
use super::history::HistoryEvent;
use super::object_event::ObjectEvent;
use super::{Message, etcd, raft};

/// A deterministic state machine: a component of the cluster, such as an etcd member or a kubelet.
/// It reads the time only from `now`, acts only through `out`, and draws random numbers only from
/// the streams it was created with.
///
/// `now` is the *monotonic* clock of the actor's own machine. This clock may run faster or slower
/// than others but never jumps. Go's timers and etcd's leases use that clock, too (package `time`,
/// "Monotonic Clocks"; etcd `server/lease/lessor.go`). We therefore don't model jumps of the wall
/// clock, which would only affect time stamps for people. Jepsen's clock nemesis found that etcd's
/// keys and values were unharmed by them (etcd 3.4.3).
pub trait Actor {
    /// The messages that this actor can receive. The engine converts each [`Message`] to this type
    /// at delivery, so an actor needs no code for misrouted messages.
    type Message;

    /// Processes one input. The first input after each start is [`Input::Boot`].
    fn step(&mut self, now: Time, input: Input<Self::Message>, out: &mut Outbox);

    /// The earliest time at which this actor wants an [`Input::Wake`].
    ///
    /// The engine keeps one queue entry per actor; the actor keeps its own finer timers. Wakes are
    /// never cancelled, so an actor must ignore a wake that comes too early. Must be O(1).
    fn deadline(&self) -> Time {
        Time::NEVER
    }
}

/// A connection. Both ends use the same id, which the host assigns and never reuses.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Conn(pub u64);

impl std::fmt::Debug for Conn {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "conn-{}", self.0)
    }
}

/// Identifies a `Sync`; the answer carries the same id.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct SyncId(pub u64);

/// Identifies a `Compute`; the answer carries the same id.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct WorkId(pub u64);

/// An input of an actor.
#[derive(Clone, Debug, Default)]
pub enum Input<M> {
    /// The process has started. Holds what survived from its previous run.
    Boot(Box<Boot>),
    /// `deadline()` has been reached. The wake may also come too early; the actor then ignores it.
    #[default]
    Wake,
    /// Another actor dialled this one. The connection is open.
    Accepted(Conn, Address),
    /// A connection that this actor dialled is open.
    Opened(Conn),
    /// The dial failed: nothing listens at the address, or no backend is behind the service or
    /// balancer.
    Refused(Conn),
    Data(Conn, M),
    Closed(Conn, CloseReason),
    /// The unsent bytes exceeded the high-water mark. The actor should write only what is
    /// necessary.
    Blocked(Conn),
    /// The unsent bytes fell below the low-water mark.
    Writable(Conn),
    /// Everything written before this `Sync` is durable.
    Synced(SyncId),
    Container(Box<ContainerEvent>),
    /// The work of the `Compute` effect with this id is done.
    Done(WorkId),
}

/// The state that survived from the previous run of a process, as read by the host.
#[derive(Clone, Debug, Default)]
pub struct Boot {
    pub incarnation: Incarnation,
    /// How often the machine itself has been started. A change means that containers and unsynced
    /// writes are gone.
    pub machine_boot: Incarnation,
    /// The surviving records of this actor's log, in order, including damaged ones.
    pub disk: Vec<DiskRecord>,
    /// The records of `disk` whose checksums don't match, in order. An actor that reads its log
    /// must check this list.
    pub damaged: Vec<Damaged>,
}

/// A record whose checksum does not match.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Damaged {
    /// Index into `Boot::disk`.
    pub at: usize,
    /// True if the record is incomplete, as the last one is when power fails during its write.
    /// False if bits of it have changed.
    pub torn: bool,
}

/// Why a connection ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum CloseReason {
    /// The peer's process died, or it aborted the connection.
    Reset,
    /// The peer closed the connection normally.
    Fin,
    /// This side's keep-alive or TCP gave up on a peer that did not answer.
    TimedOut,
    /// The TLS handshake failed, because the certificate of one side has expired.
    ExpiredCertificate,
    /// A webhook has answered with an error. Its call is modelled as a connection without data.
    ServerError,
}

/// How soon this side of a connection notices a silent peer.
///
/// After `interval` without traffic it sends a check, and it closes the connection if the check is
/// not answered within `timeout`. It also closes the connection if the peer's machine does not
/// acknowledge written data within `unacknowledged`. The host computes the time of the close; it
/// does not simulate the individual checks.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct KeepAlive {
    pub interval: Duration,
    pub timeout: Duration,
    /// TCP_USER_TIMEOUT. Zero selects the kernel's own limit of about 15 minutes
    /// (`net.ipv4.tcp_retries2`), which no connection in the model reaches.
    pub unacknowledged: Duration,
}

impl KeepAlive {
    /// client-go's HTTP/2 health check: 30 s + 15 s (golang.org/x/net/http2 ReadIdleTimeout and
    /// PingTimeout, apimachinery `util/net/http.go`).
    pub const HTTP2: KeepAlive = KeepAlive::of(30, 15);
    /// kube-apiserver to etcd: 30 s + 10 s (apiserver `storage/storagebackend/factory/etcd3.go`).
    /// grpc-go also uses the keep-alive's timeout as the socket's TCP_USER_TIMEOUT (gRPC proposal
    /// A18). A busy connection to a lost machine therefore ends 10 s after the first write into it.
    pub const ETCD_CLIENT: KeepAlive = KeepAlive { unacknowledged: Duration::from_secs(10), ..KeepAlive::of(30, 10) };
    /// etcd's peer streams: a read timeout of 5 s (etcd `server/etcdserver/api/rafthttp/peer.go`,
    /// `ConnReadTimeout`).
    pub const ETCD_PEER: KeepAlive = KeepAlive::of(0, 5);

    /// `interval` and `timeout` are in seconds. `unacknowledged` is the kernel's own limit.
    pub const fn of(interval: u64, timeout: u64) -> KeepAlive {
        KeepAlive {
            interval: Duration::from_secs(interval),
            timeout: Duration::from_secs(timeout),
            unacknowledged: Duration::ZERO,
        }
    }
}

/// Everything that an actor can ask of its host. Answers come as later inputs; nothing is
/// synchronous. Keep this type small: each effect is moved several times, and most effects are
/// messages.
#[derive(Clone, Debug)]
pub enum Effect {
    Net(NetOp),
    Disk(DiskOp),
    Container(Box<ContainerOp>),
    Compute(WorkId, Work),
    Record(FactId, Box<Fact>),
    /// An event that a client of etcd reports, for the record and the consistency checks.
    History(Box<HistoryEvent>),
    /// From an operator: stop the process if it runs, replace the records on its disk by these, and
    /// start it.
    Provision(Box<Provision>),
    /// From an operator to the cloud.
    Machine(MachineOp),
    /// From the proxy's watcher: a change of endpoints, which each node's proxy applies after its
    /// own delay.
    Endpoints(Box<EndpointChange>),
    /// This process ends itself, as after a fatal error. It is started again only when a fault on
    /// it ends or when it gets a new disk.
    Exit,
}

/// A request to the cloud about a node of the plan.
#[derive(Clone, Copy, Debug)]
pub enum MachineOp {
    /// The kubelet starts this long after the cloud has accepted the order.
    Order(super::NodeId, Duration),
    /// Turns the machine off for good.
    Return(super::NodeId),
}

/// An operation on the network.
#[derive(Clone, Debug)]
pub enum NetOp {
    /// Answered by `Opened`, `Refused` or `Closed(TimedOut)`.
    Dial(Conn, Address, KeepAlive),
    Write(Conn, Message),
    /// Closes in order: everything written before still arrives.
    Close(Conn),
    /// Sets whether a load balancer may send new connections to this actor.
    Health(bool),
}

/// An operation on the actor's own log on its machine's disk. Records become durable only with
/// `Sync`.
#[derive(Clone, Debug)]
pub enum DiskOp {
    Write(DiskRecord),
    /// Answered by [`Input::Synced`].
    Sync(SyncId),
    /// Removes an incomplete last record. Durable at once.
    Repair,
}

/// One record of a write-ahead log.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum DiskRecord {
    HardState(raft::HardState),
    /// Entries to append. An entry whose index already exists replaces that entry and all later
    /// ones.
    Entries(raft::Entries),
    /// The whole state at an index. The records before it may be dropped.
    Snapshot(Arc<raft::Snapshot>),
    /// The state machine's own file holds everything up to this entry. A host that keeps such files
    /// may drop the entries up to it.
    Release(raft::Release),
}

/// A process and the records of its new disk.
#[derive(Clone, Debug)]
pub struct Provision {
    pub process: Address,
    pub disk: Vec<DiskRecord>,
}

/// Work that takes time on the actor's machine. The host determines how long.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Work {
    /// A scheduling cycle that considers this many nodes.
    SchedulingCycle { nodes: u32 },
    /// Listing this many objects from the watch cache or etcd.
    List { objects: u32 },
    /// Applying a batch of this many bytes to the store.
    Apply { bytes: u32 },
    /// A pass of the node lifecycle controller over this many nodes.
    MonitorPass { nodes: u32 },
    /// Work of an API server or of etcd that shares the cores with all other such work.
    Shared { cpu: Duration },
    /// Rewriting this much of etcd's database.
    Defragment { kilobytes: u32 },
}

/// A change of services or endpoints, as kube-proxy sees it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum EndpointChange {
    /// A service with this cluster IP exists.
    Service {
        key: Key,
        cluster_ip: PodIp,
    },
    ServiceGone {
        key: Key,
    },
    Slice(#[serde(with = "super::codec::as_json")] Arc<EndpointSlice>),
    SliceGone {
        key: Key,
    },
}

/// Collects the effects of an actor's step. The host empties it after each step.
///
/// Every effect carries the outbox's current cause. At the start of a step this is the cause of the
/// input; [`Outbox::because`] and [`Outbox::record`] change it.
#[derive(Clone, Debug)]
pub struct Outbox {
    effects: VecDeque<(Cause, Effect)>,
    /// The revisions that etcd members applied. They are kept apart from the effects because a run
    /// has millions of revisions.
    applied: Vec<etcd::Applied>,
    /// The reported events about objects, each with the component that reported it. They are kept
    /// apart from the effects because no host performs them.
    events: Vec<(Name, ObjectEvent)>,
    reports_changes: bool,
    cause: Cause,
    next_fact: u64,
    next_conn: u64,
    next_answer: u64,
    /// The newest revision that any member has applied.
    newest_applied: Revision,
}

impl Default for Outbox {
    fn default() -> Outbox {
        Outbox::new()
    }
}

impl Outbox {
    pub fn new() -> Outbox {
        Outbox {
            effects: VecDeque::new(),
            applied: Vec::new(),
            events: Vec::new(),
            reports_changes: true,
            cause: Cause::NONE,
            next_fact: 1,
            next_conn: 1,
            next_answer: 1,
            newest_applied: Revision::ZERO,
        }
    }

    /// Sets the id of the next fact. In a run with several processes, each process has its own
    /// range of ids.
    pub fn number_facts_from(&mut self, first: FactId) {
        debug_assert!(first.0 >= self.next_fact);
        self.next_fact = first.0;
    }

    /// Sets the id of the next connection. A host that runs actors itself gives them another range.
    pub fn number_conns_from(&mut self, first: Conn) {
        self.next_conn = first.0;
    }

    /// Starts a step whose input has this cause.
    pub fn begin(&mut self, cause: Cause) {
        debug_assert!(self.is_empty());
        self.cause = cause;
    }

    /// The cause that the next effect will carry.
    pub fn cause(&self) -> Cause {
        self.cause
    }

    /// Sets the cause of the following effects: that of a timer, a stored object or a work-queue
    /// key.
    pub fn because(&mut self, cause: Cause) {
        self.cause = cause;
    }

    /// Dials an address. The connection's id is valid at once; the result of the dial arrives later
    /// as an input.
    pub fn dial(&mut self, to: Address, keep_alive: KeepAlive) -> Conn {
        let conn = Conn(self.next_conn);
        self.next_conn += 1;
        self.push(Effect::Net(NetOp::Dial(conn, to, keep_alive)));
        conn
    }

    pub fn write(&mut self, conn: Conn, message: Message) {
        self.push(Effect::Net(NetOp::Write(conn, message)));
    }

    pub fn close(&mut self, conn: Conn) {
        self.push(Effect::Net(NetOp::Close(conn)));
    }

    pub fn health(&mut self, ready: bool) {
        self.push(Effect::Net(NetOp::Health(ready)));
    }

    pub fn disk_write(&mut self, record: DiskRecord) {
        self.push(Effect::Disk(DiskOp::Write(record)));
    }

    pub fn disk_sync(&mut self) -> SyncId {
        let id = SyncId(self.next_answer_id());
        self.push(Effect::Disk(DiskOp::Sync(id)));
        id
    }

    pub fn disk_repair(&mut self) {
        self.push(Effect::Disk(DiskOp::Repair));
    }

    pub fn container(&mut self, op: ContainerOp) {
        self.push(Effect::Container(Box::new(op)));
    }

    pub fn compute(&mut self, work: Work) -> WorkId {
        let id = WorkId(self.next_answer_id());
        self.push(Effect::Compute(id, work));
        id
    }

    /// Omits the changes from [`etcd::Applied`]. Use this if the run has neither Kubernetes objects
    /// nor histories of clients, so that nothing reads them.
    pub fn omit_changes(&mut self) {
        self.reports_changes = false;
    }

    /// Whether an etcd member that applies this revision should report its changes. Only the first
    /// member reports them; for the others a hash is enough.
    pub fn needs_changes(&self, revision: Revision) -> bool {
        self.reports_changes && revision > self.newest_applied
    }

    /// Call this when a store has been reset to an older revision (`etcdctl snapshot restore`). The
    /// changes of the revisions after it will be reported again.
    pub fn rewind_applied(&mut self, revision: Revision) {
        self.newest_applied = self.newest_applied.min(revision);
    }

    /// An etcd member reports that it applied an entry which created a revision. The engine's
    /// observer uses the first report of each revision and checks that all members agree.
    pub fn applied(&mut self, applied: etcd::Applied) {
        self.newest_applied = self.newest_applied.max(applied.revision);
        self.applied.push(applied);
    }

    /// Reports an event about an object, for `kubectl get events` and `kubectl describe`.
    /// `component` is the name that upstream reports as the event's source, for example `kubelet`.
    /// This has no effect on the run.
    pub fn event(&mut self, component: impl Into<Name>, event: ObjectEvent) {
        self.events.push((component.into(), event));
    }

    /// Reports what a client of etcd did or saw.
    pub fn history(&mut self, event: HistoryEvent) {
        self.push(Effect::History(Box::new(event)));
    }

    pub fn exit(&mut self) {
        self.push(Effect::Exit);
    }

    pub fn provision(&mut self, process: Address, disk: Vec<DiskRecord>) {
        self.push(Effect::Provision(Box::new(Provision { process, disk })));
    }

    pub fn machine(&mut self, op: MachineOp) {
        self.push(Effect::Machine(op));
    }

    pub fn endpoints(&mut self, change: EndpointChange) {
        self.push(Effect::Endpoints(Box::new(change)));
    }

    /// Records a fact that was caused by the current cause. The new fact becomes the current cause
    /// and is returned.
    pub fn record(&mut self, fact: Fact) -> Cause {
        let id = FactId(self.next_fact);
        self.next_fact += 1;
        self.push(Effect::Record(id, Box::new(fact)));
        self.cause = Cause::fact(id);
        self.cause
    }

    /// Reserves the id of a fact that the engine itself records.
    pub fn next_fact_id(&mut self) -> FactId {
        let id = FactId(self.next_fact);
        self.next_fact += 1;
        id
    }

    /// The effects written so far, in order.
    pub fn effects(&self) -> impl Iterator<Item = &Effect> {
        self.effects.iter().map(|(_, effect)| effect)
    }

    /// Removes and returns the effects, in order, with their causes.
    pub fn drain(&mut self) -> std::collections::vec_deque::Drain<'_, (Cause, Effect)> {
        self.effects.drain(..)
    }

    /// Removes and returns the first effect with its cause.
    #[inline]
    pub fn pop(&mut self) -> Option<(Cause, Effect)> {
        if self.effects.is_empty() && self.effects.capacity() > 64 {
            // This moves a large ring buffer back to its start, which is in the processor's cache.
            self.effects.clear();
        }
        self.effects.pop_front()
    }

    /// Moves the list of applied revisions into `applied`, replacing its contents, and leaves an
    /// empty list.
    pub fn take_applied(&mut self, applied: &mut Vec<etcd::Applied>) {
        applied.clear();
        std::mem::swap(&mut self.applied, applied);
    }

    /// Removes and returns the events about objects, in order, each with its component.
    pub fn drain_events(&mut self) -> std::vec::Drain<'_, (Name, ObjectEvent)> {
        self.events.drain(..)
    }

    pub fn has_applied(&self) -> bool {
        !self.applied.is_empty()
    }

    pub fn has_events(&self) -> bool {
        !self.events.is_empty()
    }

    /// Whether there are neither effects nor applied revisions.
    pub fn is_empty(&self) -> bool {
        self.effects.is_empty() && self.applied.is_empty()
    }

    fn next_answer_id(&mut self) -> u64 {
        let number = self.next_answer;
        self.next_answer += 1;
        number
    }

    fn push(&mut self, effect: Effect) {
        self.effects.push_back((self.cause, effect));
    }
}
