//! An etcd member as an actor. It runs Raft over connections and a write-ahead log, applies
//! committed entries to the store, and answers clients.
//!
//! The behaviour follows etcd's server (`server/etcdserver`):
//!
//! - A proposal is answered by the member that received it, as soon as that member has applied it.
//!   If this does not happen within 7 s, the answer is `Timeout` and the outcome is unknown.
//! - Proposals wait while no leader is known. If the leader has died but the member has not noticed
//!   yet, they are lost.
//! - Linearizable reads wait for a read index. Reads that arrive in the meantime share the next
//!   one.
//!
//! Not modelled: authentication, and the limit of 5,000 committed but unapplied entries
//! (`ErrTooManyRequests`), because committed entries are applied at once here.
//!
//! If the host can keep a [`Database`], the applied state survives a restart there. Otherwise a
//! restarted member rebuilds it from the log. The log is then only truncated when the store is
//! compacted, and a snapshot of the whole store takes the place of the removed entries.

mod apply;
mod database;
mod defragmentation;
mod forward;
mod leases;
mod membership;
mod peers;
mod requests;
mod sleep;
mod wal;

use std::collections::VecDeque;
use std::sync::Arc;

use clustersim_base::{Cause, Duration, Index, Revision, Set, Stream, Term, Time};
use clustersim_protocol::wire::actor::{Boot, DiskRecord};
use clustersim_protocol::wire::etcd::{Operation, StoreSnapshot};
use clustersim_protocol::wire::raft::{self as raft_wire, Configuration, HardState, Snapshot};
use clustersim_protocol::wire::{Actor, Address, Conn, EtcdMessage, Fact, Input, Member, Outbox, What, fact::Subject};
pub use database::Database;
use forward::Forwards;
use leases::LeaseExpiries;
use membership::LeaderMove;
use peers::PeerLink;
use requests::{Proposals, Reads};

use super::Config;
use super::raft::{self, Persist, Raft, RaftRole, Ready, RoleChange};
use super::store::Store;
use super::watch::{Notice, Watchers};

/// The interval at which lagging watchers are served (etcd
/// `server/storage/mvcc/watchable_store.go`, `watchResyncPeriod`).
const WATCH_PASS: Duration = Duration::from_millis(100);
/// The interval of progress notifications (etcd `server/etcdserver/api/v3rpc/watch.go`,
/// `progressReportInterval`).
const WATCH_PROGRESS: Duration = Duration::from_secs(600);
/// Watches are cancelled after this many successive checks without a leader. There is one check per
/// election timeout (etcd `v3rpc/interceptor.go`).
const LEADERLESS_CHECKS: u64 = 3;
/// Maximum number of commit latencies that are kept until they are read.
const LATENCIES_MAX: usize = 1 << 16;

/// How long the heartbeats of nodes wait in a member. Those of one instant are then replicated
/// together, however they have reached the leader.
const HEARTBEAT_WAIT: Duration = Duration::from_nanos(1);

/// A member of an etcd cluster. Pass it inputs through the [`Actor`] trait; create a new one for
/// each start of the process.
#[derive(Clone)]
pub struct EtcdMember {
    config: Config,
    me: Member,
    members: Vec<Member>,
    /// Used for the election timeout. Moved to the running state at `Boot`.
    stream: Option<Stream>,
    /// The database from before the restart, until `Boot`.
    database: Option<Box<Database>>,
    keeps_database: bool,
    running: Option<Running>,
}

/// The state of a running member. A crash loses it.
#[derive(Clone)]
struct Running {
    config: Config,
    me: Member,
    keeps_database: bool,
    now: Time,
    booted: Time,
    raft: Raft,
    ready: Option<Box<Ready>>,
    store: Store,
    watchers: Watchers,
    notices: Vec<Notice>,
    /// The last applied entry. `revision_entries` holds the entry that created each revision since
    /// the last compaction.
    applied: Index,
    /// Whether that entry is a heartbeat of a node.
    applied_heartbeat: bool,
    /// The log has been truncated up to this entry.
    released: Index,
    /// The size of the entries applied since then, if `snapshot_bytes` is set.
    unreleased_bytes: usize,
    revision_entries: VecDeque<Index>,
    leases: LeaseExpiries,
    forwards: Forwards,
    /// When this member last proposed an alarm that has not been raised yet.
    alarm_proposed: Option<Time>,
    links: Vec<PeerLink>,
    /// Clients that wait for the leadership to move.
    moving: Vec<LeaderMove>,
    /// Configurations that took effect while this member was the leader and that have not been
    /// recorded yet.
    membership_changed: Vec<Configuration>,
    /// The membership at the last snapshot and after each later change, by entry. Only used if
    /// there is no database.
    configurations: Vec<(Index, Configuration)>,
    /// Whether the member has been removed from the cluster and is about to exit.
    has_left: bool,
    clients: Set<Conn>,
    proposals: Proposals,
    reads: Reads,
    /// The leader at the last check.
    leader: Option<Member>,
    /// When the member last heard from the leader, and the cause of that message.
    heard: (Time, Cause),
    leaderless_since: Option<Time>,
    /// While there is no leader: the last candidacy that this member recorded or was asked to vote
    /// for. It is the cause of the next election if it has no winner.
    candidacy: Cause,
    /// Clients are served only after the member has seen a leader; until then etcd does not listen.
    serving: bool,
    next_progress: Time,
    /// The revision of the last progress notifications.
    progressed: Revision,
    /// When lagging watchers are served next; `NEVER` if there are none.
    watch_pass: Time,
    /// When the heartbeats that have been proposed are replicated; `NEVER` if there are none.
    heartbeats_due: Time,
    /// The term of the last candidacy that was recorded.
    candidate_for: Term,
    /// When each batch was appended while this member was the leader: (first index, last index,
    /// time).
    appended: VecDeque<(Index, Index, Time)>,
    appended_to: Index,
    latencies: Vec<Duration>,
    defragmentation: Option<Box<defragmentation::Defragmentation>>,
}

/// The state of a member that samples and invariant checks read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct MemberStatus {
    pub role: RaftRole,
    pub term: Term,
    pub leader: Option<Member>,
    pub commit: Index,
    pub applied: Index,
    pub last_index: Index,
    pub revision: Revision,
    pub compacted: Revision,
    pub db_bytes: u64,
    /// The last entry that is durable on this member.
    pub stable: Index,
    pub vote: Option<Member>,
}

impl Actor for EtcdMember {
    type Message = EtcdMessage;

    fn step(&mut self, now: Time, input: Input<EtcdMessage>, out: &mut Outbox) {
        if let Input::Boot(mut boot) = input {
            if !wal::check_records(&mut boot, self.config.planted, self.me, out) {
                return;
            }
            let stream = self.stream.take().expect("a member boots only once; create a new one for each start");
            let mut running = Running::new(self, now, *boot, stream);
            running.start(out);
            self.running = Some(running);
        } else if let Some(running) = &mut self.running {
            running.step(now, input, out);
        }
    }

    fn deadline(&self) -> Time {
        self.running.as_ref().map_or(Time::NEVER, Running::deadline)
    }
}

impl EtcdMember {
    /// `members` are the initial voters of the cluster. A member that joins later is not in this
    /// list. `stream` is for the election timeouts of this incarnation.
    pub fn new(config: Config, me: Member, members: Vec<Member>, stream: Stream) -> EtcdMember {
        EtcdMember { config, me, members, stream: Some(stream), database: None, keeps_database: false, running: None }
    }

    /// Use this if the host keeps the member's database between restarts. `database` is the one
    /// from before the restart, if any.
    pub fn with_database(mut self, database: Option<Box<Database>>) -> EtcdMember {
        (self.database, self.keeps_database) = (database, true);
        self
    }

    /// The database, which survives the end of the process.
    pub fn into_database(self) -> Option<Box<Database>> {
        self.running.filter(|running| running.keeps_database).map(|running| Box::new(Database::from_running(running)))
    }

    /// The disk contents of each member in a cluster that is already running when the run starts.
    /// An entry of term `term` created the state.
    pub fn boot_records(state: StoreSnapshot, term: Term, configuration: Configuration) -> Vec<DiskRecord> {
        // At least one entry created each revision.
        let index = Index(state.revision.0.max(1));
        vec![
            DiskRecord::Snapshot(Arc::new(Snapshot { index, term, configuration, state: Arc::new(state) })),
            DiskRecord::HardState(HardState { term, vote: None, commit: index }),
        ]
    }

    /// Returns `None` before the member has booted.
    pub fn status(&self) -> Option<MemberStatus> {
        let running = self.running.as_ref()?;
        Some(MemberStatus {
            role: running.raft.role(),
            term: running.raft.term(),
            leader: running.raft.leader(),
            commit: running.raft.commit(),
            applied: running.applied,
            last_index: running.raft.last_index(),
            revision: running.store.revision(),
            compacted: running.store.compacted(),
            db_bytes: running.store.db_bytes(),
            stable: running.raft.stable(),
            vote: running.raft.vote(),
        })
    }

    /// The term of a log entry; `None` if the entry is not in the log.
    pub fn entry_term(&self, index: Index) -> Option<Term> {
        self.running.as_ref()?.raft.entry_term(index)
    }

    /// The Raft state, for invariant checks.
    pub fn raft(&self) -> Option<&Raft> {
        self.running.as_ref().map(|running| &running.raft)
    }

    /// The membership as of the last applied entry.
    pub fn configuration(&self) -> Option<&Configuration> {
        self.running.as_ref().map(|running| running.raft.configuration())
    }

    /// The store as of the last applied entry.
    pub fn store(&self) -> Option<&Store> {
        self.running.as_ref().map(|running| &running.store)
    }

    /// Returns the times from append to commit of the entries that this member committed as the
    /// leader since the last call.
    pub fn take_commit_latencies(&mut self) -> Vec<Duration> {
        self.running.as_mut().map_or_else(Vec::new, |running| std::mem::take(&mut running.latencies))
    }
}

impl Running {
    fn new(member: &mut EtcdMember, now: Time, boot: Boot, stream: Stream) -> Running {
        let Boot { incarnation, disk, .. } = boot;
        let (config, me) = (member.config.clone(), member.me);
        let raft_config = raft::Config {
            me,
            members: member.members.clone(),
            tick: config.heartbeat_interval,
            election_ticks: (config.election_timeout.nanos() / config.heartbeat_interval.nanos()).max(2),
            max_in_flight: config.max_inflight,
            max_message_bytes: config.max_message_bytes,
            lease_reads: config.lease_reads,
            planted: config.planted,
        };
        let database = member.database.take();
        let applied = database.as_ref().map(|database| database.applied());
        let mut running = Running {
            raft: Raft::new(raft_config, &disk, applied, now, stream),
            links: Vec::new(),
            moving: Vec::new(),
            membership_changed: Vec::new(),
            configurations: vec![(Index::ZERO, Configuration::of(member.members.iter().copied()))],
            has_left: false,
            // 5 s for queueing and the disk, plus two election timeouts (etcd
            // `server/config/config.go`, `ReqTimeout`).
            proposals: Proposals::new(me, incarnation, Duration::from_secs(5) + config.election_timeout * 2),
            leases: LeaseExpiries::new(config.clone()),
            forwards: Forwards::new(incarnation),
            alarm_proposed: None,
            store: Store::new().with(config.planted).weighing(config.counted.bytes),
            watchers: Watchers::new(config.max_request_bytes, config.planted),
            config,
            me,
            keeps_database: member.keeps_database,
            now,
            booted: now,
            ready: None,
            notices: Vec::new(),
            applied: Index::ZERO,
            applied_heartbeat: false,
            released: Index::ZERO,
            unreleased_bytes: 0,
            revision_entries: VecDeque::new(),
            clients: Set::default(),
            reads: Reads::new(incarnation),
            leader: None,
            heard: (now, Cause::NONE),
            leaderless_since: Some(now),
            candidacy: Cause::NONE,
            serving: false,
            next_progress: now + WATCH_PROGRESS,
            progressed: Revision::ZERO,
            watch_pass: Time::NEVER,
            heartbeats_due: Time::NEVER,
            candidate_for: Term::default(),
            appended: VecDeque::new(),
            appended_to: Index::ZERO,
            latencies: Vec::new(),
            defragmentation: None,
        };
        if let Some(database) = database {
            database.open(&mut running);
        }
        running
    }

    /// Reads the log and dials the other members.
    fn start(&mut self, out: &mut Outbox) {
        if self.raft.ready(self.ready.get_or_insert_default()) {
            self.replay();
        }
        self.update_links(&self.raft.configuration().clone());
        for link in &mut self.links {
            link.dial(out);
        }
        self.drive(out);
    }

    fn step(&mut self, now: Time, input: Input<EtcdMessage>, out: &mut Outbox) {
        self.now = now;
        if self.has_left {
            return;
        }
        let input = if self.defragmentation.is_some() { self.hold_back(input, out) } else { Some(input) };
        let Some(input) = input else { return };
        let is_heartbeat = out.cause().is_heartbeat() && is_proposal(&input);
        match input {
            Input::Boot(_) => unreachable!("EtcdMember::step handles Boot"),
            Input::Wake => self.wake(out),
            Input::Data(conn, EtcdMessage::Raft(message)) if self.handle_outside_raft(conn, &message, out) => return,
            Input::Accepted(conn, from) => {
                if !matches!(from, Address::Etcd(_)) {
                    self.clients.insert(conn);
                }
            }
            Input::Data(_, EtcdMessage::Raft(message)) => {
                if Some(message.from) == self.leader && !out.cause().is_heartbeat() {
                    self.heard = (now, out.cause());
                }
                if self.leader.is_none() && matches!(message.body, raft_wire::Body::Vote { .. }) {
                    self.candidacy = out.cause();
                }
                self.raft.step(now, out.cause(), *message);
            }
            Input::Data(_, EtcdMessage::Peer(message)) => self.peer_lease(*message, out),
            Input::Data(conn, EtcdMessage::Client(request)) => self.request(conn, *request, out),
            Input::Opened(conn) => self.link_opened(conn, out),
            Input::Refused(conn) => self.link_lost(conn),
            Input::Closed(conn, _) => {
                self.link_lost(conn);
                self.clients.remove(&conn);
                self.watchers.remove_connection(conn);
            }
            Input::Blocked(conn) => self.set_blocked(conn, true),
            Input::Writable(conn) => self.set_blocked(conn, false),
            // The id is not needed, because there is only one write at a time.
            Input::Synced(_) => self.raft.synced(now, out.cause()),
            Input::Done(work) => self.end_defragmentation(work, out),
            Input::Container(_) => {}
        }
        if is_heartbeat { self.gather_heartbeats(now) } else { self.drive(out) }
    }

    /// Takes the place of [`Running::drive`] after a heartbeat of a node has been proposed.
    fn gather_heartbeats(&mut self, now: Time) {
        self.now = now;
        self.note_appended();
        if self.raft.may_be_ready() {
            self.heartbeats_due = self.heartbeats_due.min(now + HEARTBEAT_WAIT);
        }
    }

    /// O(1), because every part keeps its own earliest deadline.
    fn deadline(&self) -> Time {
        self.raft
            .deadline()
            .min(self.proposals.deadline())
            .min(self.reads.deadline())
            .min(self.lease_deadline())
            .min(self.forwards.deadline())
            .min(self.redial_due())
            .min(self.watch_pass)
            .min(self.heartbeats_due)
            .min(if self.watchers.is_empty() { Time::NEVER } else { self.progress_due().min(self.leaderless_limit()) })
    }

    fn progress_due(&self) -> Time {
        if self.raft.is_asleep() && self.progressed == self.store.revision() { Time::NEVER } else { self.next_progress }
    }

    fn wake(&mut self, out: &mut Outbox) {
        let now = self.now;
        if self.raft.deadline() <= now {
            self.raft.tick(now);
        }
        self.redial(out);
        self.expire_leases();
        if self.proposals.deadline().min(self.reads.deadline()) <= now {
            self.time_out_requests(out);
        }
        if self.forwards.deadline() <= now {
            self.forward_again(out);
        }
        if self.watch_pass <= now {
            self.watch_pass = Time::NEVER;
            self.watchers.catch_up(&self.store, &mut self.notices);
        }
        if self.progress_due() <= now {
            self.progressed = self.store.revision();
            self.next_progress = now.next_tick(self.booted, WATCH_PROGRESS).max(self.next_progress + WATCH_PROGRESS);
            self.watchers.progress(&mut self.notices);
        }
        if self.leaderless_limit() <= now {
            self.cancel_watches(out);
        }
    }

    /// Carries out everything that Raft requests, until there is nothing left to do before the next
    /// input.
    fn drive(&mut self, out: &mut Outbox) {
        let input_cause = out.cause().without_heartbeat();
        self.heartbeats_due = Time::NEVER;
        loop {
            // These steps may give Raft more to do: they propose commands that waited for a leader,
            // and request the next read index.
            self.note_appended();
            if self.raft.leader() != self.leader {
                self.note_leader(out);
            }
            self.answer_leader_moves(out);
            if self.proposals.has_waiting_for_leader() && self.leader.is_some() && !self.raft.is_transferring() {
                self.propose_waiting();
            }
            self.serve_reads(out);
            // Most inputs end here, at once or in the second round.
            if !self.raft.may_be_ready() {
                break;
            }
            let mut ready = self.ready.take().unwrap_or_default();
            let has_more = self.raft.ready(&mut ready);
            if has_more {
                self.perform(&mut ready, input_cause, out);
            }
            self.ready = Some(ready);
            if !has_more {
                break;
            }
        }
        self.flush_watches(out);
        self.plan_watch_pass();
        out.because(input_cause);
        if !(self.membership_changed.is_empty() && self.raft.configuration().removed.is_empty()) {
            self.record_membership(out);
        }
    }

    fn perform(&mut self, ready: &mut Ready, input_cause: Cause, out: &mut Outbox) {
        let fact = if ready.changes.is_empty() { Cause::NONE } else { self.record_changes(&ready.changes, out) };
        for (cause, message) in ready.messages.drain(..) {
            out.because(if matches!(message.body, raft_wire::Body::Propose { .. }) { cause } else { fact.or(cause) });
            self.send(message, out);
        }
        out.because(fact.or(input_cause));
        if let Some(persist) = ready.persist.take() {
            if persist.is_heartbeat {
                out.because(Cause::HEARTBEAT);
            }
            write(persist, out);
        }
        if let Some(snapshot) = ready.restore.take() {
            self.restore(&snapshot);
        }
        for run in &ready.committed {
            self.apply(run, out);
        }
        out.because(fact.or(input_cause));
        self.reads.confirmed(&ready.reads);
        if !ready.snapshots_wanted.is_empty() {
            self.send_snapshots(&ready.snapshots_wanted);
        }
        self.release_log();
    }

    /// Records when the leader's new entries were appended.
    fn note_appended(&mut self) {
        let last = self.raft.last_index();
        if self.raft.role() != RaftRole::Leader {
            self.appended.clear();
        } else if last > self.appended_to {
            self.appended.push_back((self.appended_to.next(), last, self.now));
        }
        self.appended_to = last;
    }

    /// Records the changes of role as facts. Returns the last fact as a cause, or none.
    #[cold]
    fn record_changes(&mut self, changes: &[RoleChange], out: &mut Outbox) -> Cause {
        let mut fact = Cause::NONE;
        let me = Subject::Actor(Address::Etcd(self.me));
        for change in changes {
            out.because(fact.or(change.cause));
            let silent = |of: Member, since| {
                Fact::new(me.clone(), What::Silent { of: Subject::Actor(Address::Etcd(of)), since })
            };
            let what = match change.to {
                RaftRole::Follower => {
                    for &of in &change.silent {
                        out.record(silent(of, self.config.election_timeout));
                    }
                    What::BecameFollower { term: change.term }
                }
                // Record an election only once, however many attempts and steps it has.
                RaftRole::PreCandidate | RaftRole::Candidate if change.term == self.candidate_for => continue,
                RaftRole::PreCandidate | RaftRole::Candidate => {
                    self.candidate_for = change.term;
                    if let (Some(leader), RaftRole::Follower) = (change.leader_before, change.from) {
                        let (at, cause) = self.heard;
                        out.because(cause);
                        out.record(silent(leader, self.now - at));
                    } else {
                        out.because(self.candidacy.or(out.cause()));
                    }
                    What::BecameCandidate { term: change.term }
                }
                RaftRole::Leader => What::BecameLeader { term: change.term },
            };
            fact = out.record(Fact::new(me.clone(), what));
            if matches!(change.to, RaftRole::PreCandidate | RaftRole::Candidate) {
                self.candidacy = fact;
            }
            match change.to {
                RaftRole::Leader => self.leases.lead(&self.store, self.now),
                _ => self.leases.follow(),
            }
        }
        fact
    }

    /// Reacts to a leader that was found or lost.
    #[cold]
    fn note_leader(&mut self, out: &mut Outbox) {
        let leader = self.raft.leader();
        self.leader = leader;
        if leader.is_some() {
            self.heard = (self.now, out.cause());
            self.leaderless_since = None;
            self.candidacy = Cause::NONE;
            self.serving = true;
            self.leader_changed(out);
        } else {
            self.leaderless_since = Some(self.now);
        }
    }

    /// When watches are cancelled because there is no leader.
    fn leaderless_limit(&self) -> Time {
        let interval = self.config.election_timeout;
        self.leaderless_since
            .map_or(Time::NEVER, |since| since.next_tick(self.booted, interval) + interval * (LEADERLESS_CHECKS - 1))
    }

    /// Plans when lagging watchers are served: at the first tick after a watcher started to lag.
    /// The time is kept until then. Recomputing it on each input would skip ticks on a real host,
    /// where every wake is slightly late.
    fn plan_watch_pass(&mut self) {
        if !self.watchers.has_lagging() {
            self.watch_pass = Time::NEVER;
        } else if self.watch_pass == Time::NEVER {
            self.watch_pass = self.now.next_tick(self.booted, WATCH_PASS);
        }
    }
}

/// Whether an input is a write on its way to the leader's log.
fn is_proposal(input: &Input<EtcdMessage>) -> bool {
    match input {
        Input::Data(_, EtcdMessage::Client(request)) => matches!(request.operation, Operation::Txn(_)),
        Input::Data(_, EtcdMessage::Raft(message)) => matches!(message.body, raft_wire::Body::Propose { .. }),
        _ => false,
    }
}

/// Writes what Raft wants to persist. The hard state comes before the entries, so that the log
/// never has entries of a term that it does not know.
fn write(persist: Persist, out: &mut Outbox) {
    if let Some(snapshot) = persist.snapshot {
        out.disk_write(DiskRecord::Snapshot(snapshot));
    }
    if let Some(release) = persist.release {
        out.disk_write(DiskRecord::Release(release));
    }
    if let Some(state) = persist.hard_state {
        out.disk_write(DiskRecord::HardState(state));
    }
    if !persist.entries.is_empty() {
        out.disk_write(DiskRecord::Entries(persist.entries));
    }
    out.disk_sync();
}
