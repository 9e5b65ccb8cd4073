//! The main function of a child process, which runs one actor of the plan.

use std::io::{self, Read, Write};
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError};

use clustersim_base::random::Seed;
use clustersim_base::{Cause, FactId, Incarnation, Time};
use clustersim_protocol::wire::{Address, Boot, Effect, NetOp};
use clustersim_simulator::engine::plan::Plan;
use clustersim_simulator::engine::{Cluster, Engine, Options};
use clustersim_simulator::host::prepare;
use nix::sys::prctl;
use nix::sys::signal::Signal;
use nix::unistd::getppid;

use super::addresses::Addresses;
use super::arrival::{ActorInput, Caused, InboxMessage, InboxSender};
use super::clock::{MonotonicClock, cpu_time};
use super::control::{DiskTrouble, Effort, FromChild, Lag, Setup, ToChild};
use super::disk::Log;
use super::journal::{self, Journal, Line};
use super::live::{Backend, LiveHost};
use super::transport::Transport;
use super::{frame, network, threads};

/// The name of the journal for an incarnation, in the actor's folder.
pub fn journal_name(incarnation: Incarnation) -> String {
    format!("journal-{incarnation}")
}

/// Asks the kernel for SIGKILL when the thread that started this process ends. This works even
/// while the process is stopped.
pub fn die_with_parent() {
    // If this fails, the process still exits when its standard input closes.
    let _ = prctl::set_pdeathsig(Signal::SIGKILL);
}

/// The id of the first fact of an incarnation. An id consists of the process (16 bits), the
/// incarnation (12 bits) and a number (32 bits).
pub fn first_fact(process: usize, incarnation: Incarnation) -> FactId {
    FactId((process as u64 + 1) << 44 | u64::from(incarnation.0 & 0xfff) << 32 | 1)
}

/// Creates an engine that runs only the actor in `setup`.
pub fn engine<B: Backend>(
    mut plan: Plan,
    setup: &Setup,
    at: Time,
    boot: Boot,
    backend: B,
) -> Engine<Cluster, LiveHost<B>> {
    let (outside, service_ips) = prepare::prepare(&mut plan);
    // The supervisor injects the faults. Expectations are evaluated only by the simulator.
    plan.faults.clear();
    plan.expectations.clear();
    let seed = plan.seed;
    let cluster = Cluster::new(Arc::new(plan), &service_ips);
    let process = cluster
        .places(outside)
        .iter()
        .position(|(address, _)| *address == setup.actor)
        .expect("the plan contains the actor");
    let host = LiveHost::new(setup.actor, boot, backend);
    let mut engine = Engine::new(cluster, host, &[(setup.actor, at)], at, seed, Vec::new(), Options::default());
    engine.actors.introduce(&mut engine.recorder);
    engine.recorder.keep_unresolved();
    engine.in_its_own_process(Incarnation(setup.incarnation.0 - 1), first_fact(process, setup.incarnation));
    engine
}

/// Returns the actors of a plan with their machines. The order is the same in every process.
pub fn places(plan: &Plan) -> Vec<(Address, clustersim_protocol::wire::MachineId)> {
    let mut plan = plan.clone();
    let (outside, service_ips) = prepare::prepare(&mut plan);
    Cluster::new(Arc::new(plan), &service_ips).places(outside)
}

/// Runs an actor until the supervisor ends the run, or until the supervisor itself has ended.
pub fn run(setup: Setup, plan: Plan, mut input: impl Read + Send + 'static, mut output: impl Write) -> io::Result<()> {
    super::interrupt::allow();
    die_with_parent();
    if getppid().as_raw() != setup.supervisor.cast_signed() {
        return Err(io::Error::other("the supervisor has ended"));
    }
    let mut addresses = Addresses::new(setup.block, places(&plan));
    if let Some(namespace) = &setup.namespace {
        // Threads inherit the namespace from the thread that starts them, so this comes before any
        // thread.
        network::enter(Path::new(namespace))?;
        addresses = addresses.on_network();
    }
    let (inbox_sender, inbox) = InboxSender::new();
    let incarnation = format!("incarnation {}", setup.incarnation);
    let stream = |of: &str| Seed(plan.seed).stream(&format!("{} {of} {incarnation}", setup.actor));
    let proxy = plan.timings.proxy.clone();
    let transport = Transport::new(
        setup.actor,
        setup.token,
        addresses,
        inbox_sender.clone(),
        proxy,
        stream("proxy"),
        stream("slow links"),
    );
    frame::write(&mut output, &FromChild::Ready)?;
    output.flush()?;
    let mut disk_now = DiskTrouble::default();
    let (clock, begins) = loop {
        match frame::next(&mut input)? {
            Some(ToChild::Go { anchor, begins }) => break (MonotonicClock { anchor, start: plan.start }, begins),
            Some(ToChild::Links(links)) => transport.set_links(links),
            Some(ToChild::Disk(now)) => disk_now = now,
            Some(_) => {}
            None => return Ok(()),
        }
    };
    let folder = Path::new(&setup.folder);
    let (log, disk) = Log::open(&folder.join("wal"), stream("slow disk"))?;
    let (control, links, disk_faults) = (inbox_sender.0.clone(), transport.clone(), log.faults());
    disk_faults.set(disk_now);
    threads::spawn(move || {
        while let Ok(Some(message)) = frame::next(&mut input) {
            // These messages don't wait in the queue, because the actor must not see any data that
            // arrives after a cut.
            match message {
                ToChild::Links(now) => {
                    links.set_links(now);
                    continue;
                }
                ToChild::Disk(now) => {
                    disk_faults.set(now);
                    continue;
                }
                _ => {}
            }
            if control.send(InboxMessage::Control(message)).is_err() {
                return;
            }
        }
        let _ = control.send(InboxMessage::Orphaned);
        // If the main loop is busy, it handles the message above too late. The process must not
        // outlive the supervisor for long.
        threads::pause(std::time::Duration::from_secs(1));
        std::process::exit(1);
    });
    let at = clock.now().max(begins);
    let begin = Line::Begin { setup: Box::new(setup.clone()), at, disk };
    let journal = Journal::create(&folder.join(journal_name(setup.incarnation)), &begin)?;
    let Line::Begin { disk, .. } = begin else { unreachable!("the entry was created above") };
    let boot = Boot { incarnation: setup.incarnation, machine_boot: setup.machine_boot, disk, damaged: Vec::new() };
    let listening = transport.clone();
    let backend = LiveBackend {
        clock,
        inbox,
        inbox_sender,
        transport,
        log,
        journal,
        parent: output,
        over: false,
        lag: Lag::default(),
        messages: 0,
        error: None,
    };
    let mut engine = engine(plan, &setup, at, boot, backend);
    threads::pause(clock.until(at));
    listening.listen()?;
    let (mut sent, cpu_before) = (0, cpu_time());
    loop {
        engine.turn();
        let facts = engine.recorder.facts();
        let parent = &mut engine.host.backend.parent;
        if facts.len() > sent {
            frame::write(parent, &FromChild::Facts(facts[sent..].to_vec()))?;
            parent.flush()?;
            sent = facts.len();
        }
        if let Some(violation) = engine.recorder.violations.first() {
            return Err(io::Error::other(format!("a broken invariant: {violation}")));
        }
        if let Some(error) = engine.host.backend.error.take() {
            return Err(error);
        }
        if engine.host.backend.over {
            break;
        }
    }
    let outcome = engine.recorder.outcome_digest();
    let backend = &mut engine.host.backend;
    backend.journal.end(outcome)?;
    let lag = Lag { ended: clock.now(), ..backend.lag };
    let effort = Effort { messages: backend.messages, cpu_nanos: cpu_time() - cpu_before };
    frame::write(&mut backend.parent, &FromChild::Ended(lag, effort))?;
    backend.parent.flush()
}

/// The real environment of an actor.
struct LiveBackend<W> {
    clock: MonotonicClock,
    inbox: Receiver<InboxMessage>,
    inbox_sender: InboxSender,
    transport: Transport,
    log: Log,
    journal: Journal,
    parent: W,
    over: bool,
    lag: Lag,
    /// The number of messages that have arrived on connections.
    messages: u64,
    error: Option<io::Error>,
}

/// Maximum number of arrivals per turn. Further ones wait for the next turn, so that the actor's
/// timers are not delayed.
const TURN_MAX: usize = 256;

impl<W: Write> LiveBackend<W> {
    fn receive(&mut self, message: InboxMessage, arrivals: &mut Vec<Caused>) {
        match message {
            InboxMessage::Arrival(arrival) => {
                self.messages += u64::from(matches!(arrival.1, ActorInput::Data(..)));
                arrivals.push(arrival);
            }
            InboxMessage::Control(ToChild::Container(cause, event)) => {
                arrivals.push((cause, ActorInput::Container(event)))
            }
            InboxMessage::Control(ToChild::Endpoints(cause, change)) => {
                self.transport.endpoints(self.clock.now(), cause, change)
            }
            InboxMessage::Control(ToChild::End) | InboxMessage::Orphaned => self.over = true,
            InboxMessage::Control(ToChild::Go { .. } | ToChild::Links(_) | ToChild::Disk(_)) => {}
        }
    }

    fn send(&mut self, message: &FromChild) {
        let sent = frame::write(&mut self.parent, message).and_then(|()| self.parent.flush());
        self.keep_error(sent);
    }

    fn keep_error<T>(&mut self, result: io::Result<T>) -> Option<T> {
        result.map_err(|error| self.error.get_or_insert(error).kind()).ok()
    }
}

impl<W: Write> Backend for LiveBackend<W> {
    fn wait(&mut self, deadline: Time) -> (Time, Vec<Caused>) {
        let mut arrivals = Vec::new();
        loop {
            while arrivals.len() < TURN_MAX
                && let Ok(message) = self.inbox.try_recv()
            {
                self.receive(message, &mut arrivals);
            }
            let now = self.clock.now();
            if !arrivals.is_empty() || now >= deadline || self.over {
                if now >= deadline {
                    self.lag.note(now.since(deadline).nanos());
                }
                let written = self.journal.turn(now, arrivals);
                return (now, self.keep_error(written).unwrap_or_default());
            }
            match self.inbox.recv_timeout(self.clock.until(deadline)) {
                Ok(message) => self.receive(message, &mut arrivals),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => unreachable!("this backend itself owns a sender"),
            }
        }
    }

    fn perform(&mut self, now: Time, cause: Cause, effect: Effect) {
        self.journal.effect(journal::digest_of(&journal::bytes_of(cause, &effect)));
        match effect {
            Effect::Net(NetOp::Dial(conn, to, keep_alive)) => self.transport.dial(now, cause, conn, to, keep_alive),
            Effect::Net(NetOp::Write(conn, message)) => self.transport.write(cause, conn, &message),
            Effect::Net(NetOp::Close(conn)) => self.transport.close(conn),
            Effect::Net(NetOp::Health(ready)) => self.transport.set_ready(ready),
            Effect::Disk(op) => self.log.perform(cause, op, &self.inbox_sender),
            Effect::Container(op) => self.send(&FromChild::Container(cause, *op)),
            Effect::Endpoints(change) => self.send(&FromChild::Endpoints(cause, *change)),
            Effect::Compute(..) => {}
            Effect::Exit => self.over = true,
            Effect::Machine(_) => unreachable!("real runs replace no nodes"),
            Effect::History(_) | Effect::Provision(_) => unreachable!("real runs have no clients of etcd"),
            Effect::Record(..) => unreachable!("the engine does not pass these to the host"),
        }
    }
}
