//! The simulation loop: takes the earliest event, delivers it to its actor, and performs the
//! effects that the actor asks for.
//!
//! The loop manages the lives of processes. It drops inputs for a life that is over, and holds back
//! inputs for a frozen process. It also arms wake-ups: each actor has at most one in the queue,
//! which is checked against `deadline()` when it is due. A deadline that was moved later therefore
//! costs one extra check.
//!
//! The functions that deliver an event or send a message are always inlined. The compiler doesn't
//! do that by itself, and it saves about 4 % of a large run.

mod added_faults;
mod boot;
mod clock;
#[doc(hidden)]
pub mod cluster;
mod directory;
#[doc(hidden)]
pub mod event;
#[doc(hidden)]
pub mod expectations;
pub(super) mod gate;
#[doc(hidden)]
pub mod host;
mod machines;
#[doc(hidden)]
pub mod observer;
mod quiet;
mod strain;
mod ties;
mod truth;

use std::hash::{Hash, Hasher};

use clustersim_base::digest::{Digester, StableHasher};
use clustersim_base::{Cause, Digest, FactId, Incarnation, Name, Revision, Time};
use clustersim_protocol::wire::container::ContainerOp;
use clustersim_protocol::wire::etcd::Applied;
use clustersim_protocol::wire::fact::{Fact, Subject, What};
use clustersim_protocol::wire::{Address, Conn, Effect, Input, Message, NetOp, Outbox, Provision, codec};
use quiet::{Quiet, Seconds};
use ties::Ties;

use super::checks::history::StoreHistory;
#[cfg(feature = "planted-bugs")]
use super::checks::planted::{Bug, Planted};
use super::checks::streams::Streams;
use super::record::audit::Audit;
use super::record::recorder::Recorder;
use super::run::event::{Event, EventShape, LifeChange, Queue, QueuedEvent, Tag, push};
use super::run::host::Host;
use crate::engine::plan::{Fault, FaultPlan};

pub use clock::MachineClock;
pub use directory::Directory;
pub use gate::Gate;
pub use quiet::{Course, LastHeartbeats, Sleepers};

/// The actors of a run, as the loop uses them.
pub trait Actors {
    /// Creates the actor for a new incarnation of a process.
    fn spawn(&mut self, address: Address, incarnation: Incarnation);

    /// Drops the actor of an incarnation that has ended.
    fn retire(&mut self, address: Address);

    fn step(&mut self, now: Time, event: Event, out: &mut Outbox);

    fn deadline(&self, address: Address) -> Time;

    /// A member of the store applied a revision. Checks invariants across members and records facts
    /// about objects.
    fn applied(&mut self, _now: Time, _from: Address, _applied: Applied, _recorder: &mut Recorder, _out: &mut Outbox) {}

    /// The actors as a whole cluster, whose routines can sleep.
    fn cluster(&mut self) -> Option<&mut super::Cluster> {
        None
    }

    /// Whether [`Actors::applied`] needs the changes of each revision.
    fn reads_changes(&self) -> bool {
        true
    }

    /// Passes the store's initial contents, if there are any.
    fn preload(
        &mut self,
        _now: Time,
        _stored: &[clustersim_objects::Stored],
        _recorder: &mut Recorder,
        _out: &mut Outbox,
    ) {
    }

    /// A process will start with different data on its disk, so its earlier promises no longer bind
    /// it. Returns the revision to which the store was restored, if it was restored.
    fn provisioned(&mut self, _provision: &Provision, _recorder: &mut Recorder) -> Option<Revision> {
        None
    }

    /// Records what a restore of the store has undone, unless that is recorded already.
    fn record_restore(&mut self, _now: Time, _cause: Cause, _recorder: &mut Recorder, _out: &mut Outbox) {}

    /// Called at the end of each second of virtual time, for samples and regular checks. A long run
    /// leaves out the seconds without an event.
    fn second(&mut self, _now: Time, _up: &dyn Fn(Address) -> bool, _recorder: &mut Recorder) {}

    /// An etcd client added an event to the recorder's history, where it is now the last one.
    fn history_added(&mut self, _recorder: &mut Recorder) {}

    /// The clients with requests that have waited for more than a second.
    fn late_clients(&self, _now: Time) -> Vec<Address> {
        Vec::new()
    }

    /// Ends these requests, because the run ends.
    fn finish_client(&mut self, _now: Time, _client: Address, _out: &mut Outbox) {}

    /// The connection of a request that a client will no longer wait for.
    fn gives_up(&self, _now: Time, _client: Address) -> Option<Conn> {
        None
    }

    /// A process that was paused or frozen runs again.
    fn resumed(&mut self, _now: Time, _address: Address) {}

    /// A process sent a message.
    fn message_sent(&mut self, _now: Time, _from: (Address, Conn), _message: &Message, _recorder: &mut Recorder) {}

    /// An actor finished a step. Called only with [`Options::check_full`].
    fn step_done(&mut self, _address: Address, _recorder: &mut Recorder) {}

    /// Runs the expensive checks at the end of each second. Called only with
    /// [`Options::check_full`].
    fn check_full(&mut self, _history: &StoreHistory, _recorder: &mut Recorder) {}

    /// Replaces the targets that a fault names by role, such as the leader of etcd, with those that
    /// have the role now.
    fn resolve(&self, fault: &FaultPlan) -> FaultPlan {
        fault.clone()
    }

    /// The processes on these machines.
    fn on_machines(&self, _machines: &[clustersim_protocol::wire::MachineId]) -> Vec<Address> {
        Vec::new()
    }
}

/// Options of a run. They must not change the outcome, except for `shuffle_ties` and `exact`: with
/// these, the outcome may differ by chance, but all checks must still succeed.
#[derive(Clone, Copy, Debug, Default)]
pub struct Options {
    /// Encode and decode every message, as between real processes.
    pub codec: bool,
    /// Seed for shuffling events that are due at the same time and come from different sources.
    /// This finds code that depends on their order by accident.
    pub shuffle_ties: Option<u64>,
    /// Also run the expensive checks, which compare caches with the store.
    pub check_full: bool,
    /// Simulate every heartbeat, request and second, even if its outcome is known. That changes
    /// some random draws. `shuffle_ties` implies it for heartbeats and seconds.
    pub exact: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum State {
    Down,
    Up,
    Frozen,
}

#[derive(Clone)]
struct Process {
    address: Address,
    incarnation: Incarnation,
    state: State,
    clock: MachineClock,
    /// When the queued wake-up is due; `NEVER` if none is queued.
    armed: Time,
    /// Inputs that arrived while it was frozen.
    waiting: Vec<QueuedEvent>,
}

impl Process {
    fn new(address: Address) -> Process {
        let (incarnation, clock) = (Incarnation(0), MachineClock::default());
        Process { address, incarnation, state: State::Down, clock, armed: Time::NEVER, waiting: Vec::new() }
    }
}

/// A run in progress.
#[derive(Clone)]
pub struct Engine<A, H> {
    pub actors: A,
    pub host: H,
    pub recorder: Recorder,
    /// Set it to collect the writes to the API.
    pub audit: Option<Audit>,
    pub(crate) queue: Queue,
    pub gate: Gate,
    quiet: Quiet,
    seconds: Seconds,
    out: Outbox,
    /// Empty between steps. Kept to reuse its allocation.
    applied: Vec<Applied>,
    processes: Vec<Process>,
    directory: Directory,
    faults: Vec<FaultPlan>,
    /// Each fault that has begun, with its resolved targets. The same targets recover when it ends.
    injected: Vec<Option<FaultPlan>>,
    /// The changes of load that are still to come, the next one last.
    loads: Vec<(Time, Fact)>,
    options: Options,
    ties: Ties,
    /// Covers the events up to the last whole second, and those since then.
    trace: Digester,
    recent_trace: StableHasher,
    streams: Streams,
    /// Only with [`Options::check_full`].
    history: Option<StoreHistory>,
    /// Messages that a test alters on purpose.
    #[cfg(feature = "planted-bugs")]
    pub planted: Planted,
    start: Time,
    now: Time,
    seed: u64,
    events: u64,
    messages: u64,
}

impl<A: Actors, H: Host> Engine<A, H> {
    /// Creates a run that begins at `start`. `processes` has the start time of each process, in the
    /// order that [`Directory`] needs.
    pub fn new(
        actors: A,
        host: H,
        processes: &[(Address, Time)],
        start: Time,
        seed: u64,
        faults: Vec<FaultPlan>,
        options: Options,
    ) -> Engine<A, H> {
        let addresses: Vec<Address> = processes.iter().map(|(address, _)| *address).collect();
        let mut engine = Engine {
            actors,
            host,
            recorder: Recorder::new(start),
            audit: None,
            gate: Gate::new(start, &clustersim_kubelet::Config::default()),
            quiet: Quiet::default(),
            seconds: Seconds::new(start),
            queue: Queue::new(),
            out: Outbox::new(),
            applied: Vec::new(),
            processes: addresses.iter().copied().map(Process::new).collect(),
            directory: Directory::new(&addresses),
            injected: vec![None; faults.len()],
            faults,
            loads: Vec::new(),
            options,
            ties: Ties::new(&addresses, options.shuffle_ties),
            trace: Digester::default(),
            recent_trace: StableHasher::default(),
            streams: Streams::new(options.check_full),
            history: options.check_full.then(StoreHistory::default),
            #[cfg(feature = "planted-bugs")]
            planted: Planted::default(),
            start,
            now: start,
            seed,
            events: 0,
            messages: 0,
        };
        if !options.check_full && !engine.actors.reads_changes() {
            engine.out.omit_changes();
        }
        for (address, at) in processes {
            engine.queue.push(*at, QueuedEvent::any(Event::Life(*address, LifeChange::Start), Cause::NONE));
        }
        for (number, fault) in engine.faults.iter().enumerate() {
            let event = |begins| QueuedEvent::any(Event::Fault { fault: number as u32, begins }, Cause::NONE);
            engine.queue.push(fault.at.max(start), event(true));
            if let Some(until) = fault.until {
                engine.queue.push(until.max(start), event(false));
            }
        }
        engine.seconds.cover(start, &mut engine.queue);
        engine
    }

    /// Prepares the engine for one process of a real run. `lived` is the number of its earlier
    /// incarnations, and `first_fact` is its first fact id.
    pub fn in_its_own_process(&mut self, lived: Incarnation, first_fact: FactId) {
        assert_eq!(self.events, 0, "the engine has already handled events");
        self.out.number_facts_from(first_fact);
        for process in &mut self.processes {
            process.incarnation = lived;
        }
    }

    pub fn options(&self) -> Options {
        self.options
    }

    pub fn now(&self) -> Time {
        self.now
    }

    /// The number of events delivered to actors so far.
    pub fn events(&self) -> u64 {
        self.events
    }

    /// The number of messages sent so far.
    pub fn messages(&self) -> u64 {
        self.messages
    }

    pub fn trace_digest(&self) -> Digest {
        let mut trace = self.trace.clone();
        trace.number(self.recent_trace.finish());
        trace.digest()
    }

    pub fn is_up(&self, address: Address) -> bool {
        self.processes[self.directory.index(address)].state != State::Down
    }

    /// Whether the process is paused, or its machine is frozen.
    pub fn is_frozen(&self, address: Address) -> bool {
        self.processes[self.directory.index(address)].state == State::Frozen
    }

    /// Passes the store's initial contents for a run that begins with a running cluster.
    pub fn preload(&mut self, stored: &[clustersim_objects::Stored]) {
        if let Some(history) = &mut self.history {
            history.preload(stored);
        }
        self.actors.preload(self.now, stored, &mut self.recorder, &mut self.out);
    }

    /// When the next event is due.
    pub fn next_event(&mut self) -> Time {
        self.queue.next_time().unwrap_or(Time::NEVER)
    }

    /// Reads the deadline of an actor again, after it was changed from outside.
    pub fn rearm(&mut self, address: Address) {
        self.arm(self.directory.index(address));
    }

    /// Runs everything that is due up to and including `until`, or up to the first broken
    /// invariant.
    pub fn run_until(&mut self, until: Time) {
        let mut tied = Vec::new();
        while self.goes_on()
            && let Some(next) = self.queue.next_time().filter(|next| *next <= until)
        {
            let reached = self.host.advance(next, &mut self.queue);
            if reached < next {
                continue;
            }
            let pending = self.queue.pop_item();
            self.now = next;
            self.seconds.cover(next, &mut self.queue);
            if self.queue.has_tie() && !matches!(self.ties, Ties::AsQueued) {
                self.deliver_ties(pending, &mut tied);
            } else {
                self.deliver(pending);
            }
        }
        if self.recorder.violations.is_empty() {
            self.now = self.now.max(until);
        }
    }

    fn goes_on(&self) -> bool {
        self.recorder.violations.is_empty()
    }

    /// Does one turn on a host that runs in real time: waits until the next event is due or an
    /// input arrives, then handles everything that is due. Unlike with [`Engine::run_until`],
    /// actors see the time at which they really woke up, which may be late.
    pub fn turn(&mut self) {
        let next = self.queue.next_time().unwrap_or(Time::NEVER);
        let reached = self.host.advance(next, &mut self.queue);
        self.now = self.now.max(reached);
        while self.recorder.violations.is_empty() && self.queue.next_time().is_some_and(|next| next <= self.now) {
            let pending = self.queue.pop_item();
            self.deliver(pending);
        }
    }

    fn deliver(&mut self, pending: QueuedEvent) {
        let QueuedEvent { event, incarnation, mut cause } = pending;
        let Some(address) = event.target() else {
            match event {
                Event::Life(address, life) => self.life(address, life, cause),
                Event::Host(event::HostEvent::Starvation(machine)) => self.check_starvation(machine),
                Event::Host(host_event) => {
                    self.host.wake(self.now, host_event, cause, &mut self.queue);
                    self.follow_host();
                }
                Event::Traffic(caller, input) => {
                    self.host.deliver_to_pod(self.now, (caller, input), cause, &mut self.queue);
                    self.follow_host();
                }
                Event::ApiClient(client, input) => {
                    self.host.deliver_to_api_client(self.now, (client, input), cause, &mut self.queue);
                    self.follow_host();
                }
                Event::Fault { fault, begins } => self.fault(fault as usize, begins),
                Event::Heartbeats(turn) => self.take_turn(turn),
                Event::Cloud => self.wake_cloud(),
                _ => self.second(),
            }
            return;
        };
        let index = self.directory.index(address);
        let process = &mut self.processes[index];
        if incarnation.0 != 0 && incarnation != process.incarnation {
            return;
        }
        match process.state {
            State::Down => return,
            State::Frozen => {
                process.waiting.push(QueuedEvent { event, incarnation: process.incarnation, cause });
                return;
            }
            State::Up => {}
        }
        let now = process.clock.show(self.now);
        let shape = event.shape();
        if shape.tag == Tag::Wake {
            // An earlier wake-up has replaced this one. If this one queued another, both chains of
            // wake-ups would continue forever.
            if process.armed > self.now {
                return;
            }
            process.armed = Time::NEVER;
            if self.actors.deadline(address) > now {
                self.arm(index);
                return;
            }
            if let Address::Kubelet(node) = address
                && self.let_node_sleep(index, node)
            {
                return;
            }
            // A client that gives up waiting can't know why there was no answer, but the host does.
            if let Some(conn) = self.actors.gives_up(now, address) {
                cause = self.host.left_unanswered_by(self.now, address, conn);
            }
        }
        if let Some(conn) = shape.conn()
            && matches!(shape.tag, Tag::Data | Tag::Closed | Tag::Opened)
            && !self.host.delivers(address, conn, shape.tag == Tag::Closed)
        {
            return;
        }
        if let Some(conn) = shape.conn().filter(|_| shape.tag == Tag::Closed) {
            self.streams.closed(conn);
        }
        self.step(index, now, event, shape, cause);
    }

    #[inline(always)]
    fn step(&mut self, index: usize, now: Time, mut event: Event, shape: EventShape, cause: Cause) {
        let address = self.processes[index].address;
        if now != self.now
            && let Event::Kubelet(_, Input::Container(report)) = &mut event
        {
            self.processes[index].clock.show_in(report);
        }
        self.events += 1;
        (self.now, index as u64 | (shape.tag as u64) << 32, shape.number).hash(&mut self.recent_trace);
        if let (Some(audit), Event::Api(server, input)) = (&mut self.audit, &event) {
            audit.received(self.now, *server, input);
        }
        self.out.begin(cause);
        self.actors.step(now, event, &mut self.out);
        self.perform(address);
        if let Address::Kubelet(node) = address {
            self.kubelet_stepped(node);
        } else if let Address::Autoscaler = address {
            self.follow_cloud();
        }
        self.arm(index);
    }

    /// Ends the requests that clients still wait for, because the run ends.
    pub fn end_requests(&mut self) {
        self.count_last_requests();
        for client in self.actors.late_clients(self.now) {
            self.out.begin(Cause::NONE);
            self.actors.finish_client(self.now, client, &mut self.out);
            self.perform(client);
        }
        self.host.counter().into_iter().for_each(|counter| counter.end_second(self.now, true));
        self.follow_host();
    }

    /// Performs the actor's effects in order. Applied revisions come last, so that facts are
    /// numbered in order.
    #[inline(always)]
    fn perform(&mut self, address: Address) {
        let has_applied = self.out.has_applied();
        if has_applied {
            self.out.take_applied(&mut self.applied);
            if let Some(history) = &mut self.history {
                self.applied.iter().for_each(|applied| history.applied(applied));
            }
        }
        let mut provisioned_by = None;
        while let Some((cause, effect)) = self.out.pop() {
            match effect {
                Effect::Net(NetOp::Write(conn, message)) => self.write(address, conn, cause, message),
                effect @ Effect::Provision(_) => {
                    provisioned_by = Some(cause);
                    self.perform_other(address, cause, effect);
                }
                effect => self.perform_other(address, cause, effect),
            }
        }
        if let Some(cause) = provisioned_by {
            self.actors.record_restore(self.now, cause, &mut self.recorder, &mut self.out);
        }
        if self.out.has_events() {
            for (component, event) in self.out.drain_events() {
                self.recorder.event_objects.report(self.now, address, component, event);
            }
            self.pass_event_objects();
        }
        if has_applied {
            for what in self.applied.drain(..) {
                self.host.committed(self.now, &what, &mut self.queue);
                self.actors.applied(self.now, address, what, &mut self.recorder, &mut self.out);
            }
        }
        if self.options.check_full {
            self.actors.step_done(address, &mut self.recorder);
        }
        debug_assert!(self.out.is_empty());
    }

    /// Checks a message, and passes it to the host or to the gate.
    #[inline(always)]
    fn write(&mut self, from: Address, conn: Conn, cause: Cause, message: Message) {
        self.messages += 1;
        let (history, violations) = (self.history.as_ref(), &mut self.recorder.violations);
        #[cfg(feature = "planted-bugs")]
        let (message, bug) = {
            let mut message = message;
            let bug = self.planted.bug(&mut message);
            (message, bug)
        };
        #[cfg(feature = "planted-bugs")]
        match bug {
            Bug::Lost => return,
            Bug::Twice => self.streams.written(from, conn, &message, self.events, history, violations),
            Bug::LostOnTheWay | Bug::None => {}
        }
        if !matches!(message, Message::Raft(_)) {
            self.streams.written(from, conn, &message, self.events, history, violations);
        }
        if let (Some(audit), Address::Api(server), Message::ApiResponse(response)) = (&mut self.audit, from, &message) {
            audit.answered(self.now, server, conn, response);
        }
        self.actors.message_sent(self.now, (from, conn), &message, &mut self.recorder);
        #[cfg(feature = "planted-bugs")]
        if bug == Bug::LostOnTheWay {
            return;
        }
        let message = if self.options.codec { through_codec(&message) } else { message };
        if let (true, Address::Kubelet(node)) = (cause.is_heartbeat(), from)
            && let Some(beat) = gate::Beat::of(&message)
            && self.host.heartbeat_peer(conn).is_some()
        {
            return self.gate.join(self.now, beat, (node, conn, message), &mut self.queue);
        }
        self.host.write(self.now, from, conn, cause, message, &mut self.queue);
    }

    /// Performs an effect that is not a message.
    #[inline(never)]
    fn perform_other(&mut self, address: Address, cause: Cause, effect: Effect) {
        match effect {
            Effect::Record(id, mut fact) => {
                self.add_truth(address, cause, &mut fact);
                let cause = match &fact.what {
                    What::Silent { of, .. } => self.recorder.cause_of_silence(of, self.now, &self.host).or(cause),
                    What::Strained(_) | What::Eased { .. } => self.follow_strain(address, id, &fact.what).or(cause),
                    _ => cause,
                };
                if let (Subject::Object(key), What::Scaling(scaling)) = (&fact.subject, &fact.what)
                    && let Some(cluster) = self.actors.cluster()
                {
                    cluster.check_scaling(self.now, key.name(), scaling, &mut self.recorder);
                }
                self.recorder.record(self.now, id, cause, *fact);
            }
            Effect::Machine(op) => {
                self.out.because(cause);
                self.actors.cluster().expect("only a cluster has steps").cloud.request(self.now, op, &mut self.out);
                self.follow_cloud();
            }
            Effect::History(event) => {
                self.recorder.history(self.now, *event);
                self.actors.history_added(&mut self.recorder);
                self.recorder.drop_delivered();
            }
            effect => {
                if let Effect::Net(NetOp::Close(conn)) = &effect {
                    self.streams.closed(*conn);
                } else if let Effect::Provision(provision) = &effect
                    && let Some(revision) = self.actors.provisioned(provision, &mut self.recorder)
                {
                    self.out.rewind_applied(revision);
                } else if let Effect::Container(op) = &effect
                    && let ContainerOp::RunSandbox { identity, .. } = &**op
                    && let Some(introduction) = self.actors.cluster().and_then(|it| it.introduction(identity))
                {
                    self.host.introduce(identity, introduction);
                }
                self.host.perform(self.now, address, cause, effect, &mut self.queue);
            }
        }
    }

    fn arm(&mut self, index: usize) {
        let process = &mut self.processes[index];
        let deadline = self.actors.deadline(process.address);
        if deadline == Time::NEVER {
            return;
        }
        let at = process.clock.truth(deadline).max(self.now);
        if at < process.armed {
            process.armed = at;
            let wake = Event::input(process.address, clustersim_protocol::wire::Input::Wake);
            push(&mut self.queue, at, wake, process.incarnation, Cause::NONE);
        }
    }

    #[cold]
    fn life(&mut self, address: Address, life: LifeChange, cause: Cause) {
        let index = self.directory.index(address);
        if self.processes[index].incarnation.0 > 0 {
            self.wake_for_process(address);
        }
        let process = &mut self.processes[index];
        match life {
            LifeChange::Start if process.state == State::Down && self.host.may_start(address) => {
                process.state = State::Up;
                process.incarnation = process.incarnation.next();
                process.armed = Time::NEVER;
                let incarnation = process.incarnation;
                self.actors.spawn(address, incarnation);
                self.recorder.event_objects.started(self.now, address);
                let boot = self.host.boot(self.now, address, incarnation);
                if incarnation.0 > 1 {
                    self.record_fact(cause, Subject::Actor(address), What::Started);
                }
                let event = Event::input(address, clustersim_protocol::wire::Input::Boot(Box::new(boot)));
                let now = self.processes[index].clock.show(self.now);
                let shape = event.shape();
                self.step(index, now, event, shape, cause);
            }
            LifeChange::Stop if process.state != State::Down => {
                process.state = State::Down;
                process.waiting.clear();
                self.actors.retire(address);
                self.recorder.event_objects.stopped(address);
                self.host.stopped(self.now, address, cause, &mut self.queue);
                self.record_fact(cause, Subject::Actor(address), What::Stopped);
            }
            LifeChange::Freeze if process.state == State::Up => process.state = State::Frozen,
            LifeChange::Thaw if process.state == State::Frozen => {
                process.state = State::Up;
                self.actors.resumed(self.now, address);
                // Deliver the held-back inputs first, in their order. Timers run late, as after
                // SIGCONT.
                for mut pending in std::mem::take(&mut process.waiting) {
                    // With any of them, a client finds that its requests have timed out. A step has
                    // one cause, so an input without one shares that of the timeouts.
                    if let Some(conn) = self.actors.gives_up(self.processes[index].clock.show(self.now), address) {
                        pending.cause = pending.cause.or(self.host.left_unanswered_by(self.now, address, conn));
                    }
                    self.deliver(pending);
                }
                self.arm(index);
            }
            LifeChange::Start | LifeChange::Stop | LifeChange::Freeze | LifeChange::Thaw => {}
        }
    }

    /// Records a fact of the engine itself.
    fn record_fact(&mut self, cause: Cause, subject: Subject, what: What) -> Cause {
        let id = self.out.next_fact_id();
        self.recorder.record(self.now, id, cause, Fact::new(subject, what));
        Cause::fact(id)
    }

    #[cold]
    fn fault(&mut self, number: usize, begins: bool) {
        if begins {
            if self.faults[number].is_cancelled() {
                return;
            }
            let plan = self.actors.resolve(&self.faults[number]);
            self.wake_for_fault(number, &plan, true);
            let what = What::FaultInjected { fault: number as u32, description: plan.description.clone() };
            let cause = self.record_fact(Cause::NONE, Subject::Place(plan.description.clone()), what);
            self.recorder.fault_began(number, &plan, cause);
            self.drift(&plan.fault, 1);
            self.host.inject(self.now, number as u32, &plan.fault, cause, &mut self.queue);
            self.call_cloud(cause, &|cloud, now, out| cloud.inject(now, number, &plan, out));
            self.injected[number] = Some(plan);
        } else if let Some(plan) = self.injected[number].take() {
            self.wake_for_fault(number, &plan, false);
            let what = What::FaultEnded { fault: number as u32, description: plan.description.clone() };
            let began = self.recorder.fault_cause(number);
            self.drift(&plan.fault, -1);
            let cause = self.record_fact(began, Subject::Place(plan.description.clone()), what);
            self.host.heal(self.now, number as u32, &plan.fault, cause, &mut self.queue);
            self.call_cloud(cause, &|cloud, _, _| cloud.heal(number));
        }
    }

    /// Changes the rate of clocks when a clock fault begins, and back when it ends (`sign` -1).
    fn drift(&mut self, fault: &Fault, sign: i64) {
        let Fault::ClockDrift(drift) = fault else { return };
        for address in self.actors.on_machines(&drift.on) {
            let index = self.directory.index(address);
            let process = &mut self.processes[index];
            process.clock = process.clock.drifting(self.now, sign * drift.ppm * 1000);
            // The process's next deadline may be earlier now.
            if process.state == State::Up {
                self.arm(index);
            }
        }
    }

    /// Passes changed Event objects to their writer. Only a served run has any to pass.
    fn pass_event_objects(&mut self) {
        if self.recorder.event_objects.has_changed()
            && let Some(cluster) = self.actors.cluster()
        {
            cluster.write_event_objects(&mut self.recorder.event_objects);
            self.rearm(Address::Outside);
        }
    }

    #[inline(never)]
    fn second(&mut self) {
        self.record_loads();
        self.review_requests();
        self.review_routines();
        self.share_steady_load();
        let Engine { actors, recorder, processes, directory, history, .. } = self;
        let up = |address: Address| processes[directory.index(address)].state != State::Down;
        actors.second(self.now, &up, recorder);
        recorder.event_objects.advance(self.now);
        if let Some(history) = history {
            actors.check_full(history, recorder);
        }
        self.pass_event_objects();
        self.trace.number(std::mem::take(&mut self.recent_trace).finish());
        self.recorder.checkpoint(self.now, self.trace.digest());
        self.queue_next_second();
    }

    /// The position in the run, for messages about broken invariants.
    pub fn whereabouts(&self) -> Name {
        format!("seed {}, {} after {} events", self.seed, self.now.since(self.start), self.events).into()
    }
}

#[cold]
fn through_codec(message: &Message) -> Message {
    let frame = codec::encode(message);
    codec::decode(&frame).unwrap_or_else(|error| panic!("{message:?} cannot be decoded: {error}"))
}
