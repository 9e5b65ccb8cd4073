//! The controller manager. This actor takes part in leader election. While it leads, it runs all
//! controllers of the [`registry`](super::registry).
//!
//! As in kube-controller-manager, informers and controllers start only after the manager has become
//! leader. When it loses the lead, the process exits and starts again as a candidate without any
//! state (client-go `tools/leaderelection`, k/k `cmd/kube-controller-manager`).
//!
//! Each controller's client has its own rate limiter, and so has leader election (k/k
//! `cmd/kube-controller-manager/app/controllermanager.go`, `ClientBuilder.ClientOrDie`). Each start
//! of the process has its own identity in leader election; upstream uses the host name and a new
//! UUID. Therefore a manager that has lost the lead must wait until its old lease expires, like
//! every other candidate.
//!
//! Invariant: a controller only runs while its manager leads, and after the cache has been complete
//! once since the manager became leader.

use clustersim_base::planted::Bug;
use clustersim_base::random::Seed;
use clustersim_base::{Cause, Duration, Incarnation, Map, Name, Stream, Time};
use clustersim_objects::{Definition, Key, Kind, PerKind, ServedKinds, Stored};
use clustersim_protocol::client::{
    Cache, Change, Informers, LeaderConfig, LeaderElector, Leadership, Reply, Session, SessionConfig, SessionOutput,
};
use clustersim_protocol::wire::api::{Body, Scope};
use clustersim_protocol::wire::fact::{Fact, Subject, What};
use clustersim_protocol::wire::user::ControllerAccount;
use clustersim_protocol::wire::{Actor, Address, ApiError, ClientMessage, Conn, Input, Outbox, Replica, WorkId};

use super::adapter::{CommandCause, ErasedController, ManagerCommand};
use super::{Config, LostWakeUp, registry};

/// A replica of the controller manager.
#[derive(Clone)]
pub struct Manager {
    config: Config,
    replica: Replica,
    server: Address,
    incarnation: Incarnation,
    /// How often this manager has lost the lead since `incarnation` started.
    losses: u32,
    identity: Name,
    stream: Stream,
    /// The running process. `None` before the first `Boot` input.
    process: Option<Process>,
    reports_recounts: bool,
    may_loops_rest: bool,
}

/// What the heartbeats of a node do from now on.
#[derive(Clone, Copy)]
pub enum Heartbeats {
    /// They succeed, but are not simulated.
    Asleep,
    /// They are simulated again. The last renewal was `sent`, and has `arrived` at the manager.
    Awake { sent: Time, arrived: Time },
}

/// The state of one process. It is dropped when the lead is lost.
#[derive(Clone)]
struct Process {
    elector: LeaderElector,
    /// The API session for leader election. The controllers have another one.
    election: Session<()>,
    /// The previous leader, according to the lease.
    predecessor: Option<Predecessor>,
    /// `Some` while this manager leads.
    leading: Option<Leading>,
}

/// The previous leader: its identity, its last renewal, and the fact that caused it.
#[derive(Clone)]
struct Predecessor {
    identity: Name,
    renewed: Time,
    because: Cause,
}

/// The controllers and their API session, while this manager leads.
#[derive(Clone)]
struct Leading {
    session: Session<Token>,
    controllers: Vec<Running>,
    /// Indexes of the controllers that watch a kind.
    watchers: PerKind<Vec<usize>>,
    /// The kinds that need no definition.
    kinds: ServedKinds,
    /// Indexes of the controllers with [`Controller::JUDGES_HEARTBEATS`](super::Controller).
    judges_heartbeats: Vec<usize>,
    /// The controller and the worker that wait for a piece of work.
    work: Map<WorkId, (usize, usize)>,
    /// The informers have received their first lists.
    synced: bool,
    /// Set in the first leader of a run: determines where its loops are in their periods.
    phases: Option<Seed>,
    commands: Vec<ManagerCommand>,
    /// See [`Manager::take_violations`].
    violations: Vec<String>,
}

/// A controller in a manager that leads.
#[derive(Clone)]
struct Running {
    controller: Box<dyn ErasedController>,
    /// Index of its client's rate limiter in the session.
    limiter: usize,
    /// When the controller has to run. Most inputs concern only one or two controllers.
    due: Time,
}

/// The worker that waits for an answer, and the number of its request.
#[derive(Clone, Copy, Debug)]
struct Token {
    controller: usize,
    worker: usize,
    number: usize,
}

impl Manager {
    /// `stream` provides the randomness for leader election and for the back-off of informers. The
    /// engine creates a new stream for each incarnation.
    pub fn new(config: Config, replica: Replica, server: Address, stream: Stream) -> Manager {
        let (incarnation, identity) = (Incarnation::default(), Name::default());
        Manager {
            config,
            replica,
            server,
            incarnation,
            losses: 0,
            identity,
            stream,
            process: None,
            reports_recounts: false,
            may_loops_rest: false,
        }
    }

    /// Lets the controllers make [recounts](super::Recounts). Call this before the first step.
    pub fn report_recounts(&mut self) {
        self.reports_recounts = true;
    }

    /// The differences that recounts have found since the last call.
    pub fn take_violations(&mut self) -> Vec<String> {
        let leading = self.process.as_mut().and_then(|process| process.leading.as_mut());
        leading.map(|leading| std::mem::take(&mut leading.violations)).unwrap_or_default()
    }

    pub fn is_leading(&self) -> bool {
        self.process.as_ref().is_some_and(|process| process.leading.is_some())
    }

    /// The cache of the controllers while this manager leads, for invariant checks.
    pub fn cache(&self) -> Option<&Cache> {
        self.process.as_ref()?.leading.as_ref().map(|leading| leading.session.cache())
    }

    /// The kinds that the controllers watch and their cache, once it is complete.
    pub fn watched(&self) -> Option<(impl Fn(Kind) -> bool, &Cache)> {
        let leading = self.process.as_ref()?.leading.as_ref().filter(|leading| leading.synced)?;
        Some((|kind| leading.watchers.get(kind).is_some_and(|all| !all.is_empty()), leading.session.cache()))
    }

    /// The writes that are due and that no controller will send. The cache must equal the store:
    /// otherwise a write may only be one that the cache does not show yet.
    pub fn lost_wake_ups(&self, now: Time) -> Vec<LostWakeUp> {
        let Some(leading) = self.process.as_ref().and_then(|it| it.leading.as_ref()) else { return Vec::new() };
        let pairs = leading.controllers.iter().zip(registry(&self.config, Seed(0)));
        let lost = pairs.flat_map(|(Running { controller, .. }, successor)| {
            let writes = controller.missed_writes(successor, now, leading.session.cache());
            writes.into_iter().filter_map(|write| LostWakeUp::new(controller.name(), &write, leading.session.cache()))
        });
        lost.collect()
    }

    /// The controllers whose lost wake-ups can't be known at this instant.
    pub fn busy_controllers(&self) -> Vec<&'static str> {
        let Some(leading) = self.process.as_ref().and_then(|it| it.leading.as_ref()) else { return Vec::new() };
        leading.controllers.iter().filter(|it| it.controller.is_busy()).map(|it| it.controller.name()).collect()
    }

    /// The informer caches while this manager leads, for invariant checks.
    pub fn informers(&self) -> Option<Informers<'_>> {
        self.process.as_ref()?.leading.as_ref().map(|leading| leading.session.informers())
    }

    pub fn throttled(&self) -> Option<clustersim_protocol::client::Throttled> {
        self.process.as_ref()?.leading.as_ref()?.session.throttled()
    }

    /// Whether the controllers run and follow the changes of Leases.
    pub fn watches_leases(&self) -> bool {
        let leading = self.process.as_ref().and_then(|process| process.leading.as_ref());
        leading.is_some_and(|leading| leading.synced && leading.session.watches(Kind::Lease))
    }

    /// Tells the controllers, if they run, that a node sleeps or wakes. The deadline may change.
    pub fn heartbeats_changed(&mut self, now: Time, node: &Name, heartbeats: Heartbeats) {
        let Some(leading) = self.process.as_mut().and_then(|process| process.leading.as_mut()) else { return };
        for at in &leading.judges_heartbeats {
            let running = &mut leading.controllers[*at];
            running.controller.heartbeats_changed(now, node, heartbeats);
            running.due = running.due.min(running.controller.deadline());
        }
    }

    /// Lets idle loops of the controllers leave out their turns. Call this before the first step.
    pub fn let_loops_rest(&mut self) {
        self.may_loops_rest = true;
    }

    /// The elector and its connection. `None` before the manager has booted.
    pub fn elector(&mut self) -> Option<(&mut LeaderElector, Option<Conn>)> {
        self.process.as_mut().map(|process| (&mut process.elector, process.election.connection()))
    }

    /// The connection on which the controllers watch.
    pub fn watch_connection(&self) -> Option<Conn> {
        self.process.as_ref()?.leading.as_ref()?.session.connection()
    }

    fn subject(&self) -> Subject {
        Subject::Actor(Address::Manager(self.replica))
    }

    /// Starts as a candidate: after a boot, and after the lead was lost.
    fn become_candidate(&mut self, now: Time, out: &mut Outbox) {
        let seed = Seed(self.stream.next_u64());
        let timings = self.config.leader;
        self.identity = identity(self.replica, self.incarnation, self.losses);
        let elector = LeaderElector::new(
            LeaderConfig {
                lease: Key::new(Kind::Lease, "kube-system", "kube-controller-manager"),
                identity: self.identity.clone(),
                timings,
            },
            seed.stream("leader election"),
        );
        let mut election = Session::new(
            SessionConfig {
                server: self.server,
                limits: vec![(self.config.client_qps_milli, self.config.client_burst)],
                // The timeout is half of the renew deadline (client-go
                // `tools/leaderelection/resourcelock/interface.go`).
                timeout: timings.renew_deadline.scale(1, 2),
                reflect: Vec::new(),
            },
            seed.stream("election session"),
        );
        election.start(now, out);
        self.process = Some(Process { elector, election, predecessor: None, leading: None });
    }

    /// Starts the controllers after this manager has become leader.
    fn became_leader(&mut self, now: Time, out: &mut Outbox) {
        let subject = self.subject();
        let seed = Seed(self.stream.next_u64());
        let mut leading = Leading::new(&self.config, self.server, seed);
        if self.reports_recounts {
            leading.controllers.iter_mut().for_each(|running| running.controller.report_recounts());
        }
        if self.may_loops_rest {
            leading.controllers.iter_mut().for_each(|running| running.controller.let_loops_rest());
        }
        let process = self.process.as_mut().expect("only a candidate becomes leader");
        let is_first = self.incarnation == Incarnation(1) && self.losses == 0 && process.predecessor.is_none();
        leading.phases = is_first.then_some(seed);
        if let Some(predecessor) = process.predecessor.take() {
            out.because(predecessor.because);
            out.record(Fact::new(subject.clone(), predecessor.silence_fact(now)));
        }
        out.record(Fact::new(subject, What::Leading));
        process.leading = Some(leading);
        process.leading.as_mut().expect("the controllers were created above").session.start(now, out);
    }

    /// Stops the controllers after the lead was lost, and becomes a candidate again.
    fn lost_lead(&mut self, now: Time, out: &mut Outbox) {
        let mut process = self.process.take();
        let since = process.as_ref().map_or(Duration::ZERO, |process| process.elector.since_renewal(now));
        let silent = What::Silent { of: Subject::Actor(self.server), since };
        out.record(Fact::new(self.subject(), silent));
        out.record(Fact::new(self.subject(), What::StoppedLeading));
        self.losses += 1;
        let mut kept = None;
        if let Some(process) = &mut process {
            process.election.stop(out);
            if self.config.planted.has(Bug::LostLeadIgnored) {
                kept = process.leading.take();
            } else if let Some(leading) = &mut process.leading {
                leading.session.stop(out);
            }
        }
        self.become_candidate(now, out);
        if let (Some(process), Some(leading)) = (&mut self.process, kept) {
            process.leading = Some(leading);
        }
    }

    /// Passes answers to the elector and sends its next request.
    fn elect(&mut self, now: Time, answers: Vec<SessionOutput<()>>, out: &mut Outbox) {
        let Some(process) = &mut self.process else { return };
        let mut change = None;
        for output in answers {
            if let SessionOutput::Answer { cause, result, .. } = output {
                out.because(cause);
                let seen = match &result {
                    Ok(Reply::Object(stored)) => Ok(Some(stored)),
                    Ok(_) => Ok(None),
                    Err(error) => Err(error),
                };
                if let Ok(Some(stored)) = seen {
                    process.remember(stored, &self.identity);
                }
                change = process.elector.answer(now, seen).or(change);
            }
        }
        change = change.or_else(|| process.elector.wake(now));
        match change {
            Some(Leadership::Gained) => self.became_leader(now, out),
            Some(Leadership::Lost) => self.lost_lead(now, out),
            None => {}
        }
        let process = self.process.as_mut().expect("the manager is a candidate after its first boot");
        if let Some(verb) = process.elector.poll(now) {
            process.election.send(now, 0, verb, (), out);
        }
    }
}

/// The identity in leader election. It differs for each incarnation and after each loss of the
/// lead, because the holder of a lease is recognised by this name alone.
fn identity(replica: Replica, incarnation: Incarnation, losses: u32) -> Name {
    Name::from(format!("{}_{incarnation}.{losses}", Address::Manager(replica)))
}

/// The manager that uses this identity.
fn manager_with_identity(identity: &str) -> Option<Address> {
    let (number, _) = identity.strip_prefix("controller-manager-")?.split_once('_')?;
    number.parse().ok().map(|number| Address::Manager(Replica(number)))
}

impl Actor for Manager {
    type Message = ClientMessage;

    fn step(&mut self, now: Time, input: Input<ClientMessage>, out: &mut Outbox) {
        let (mut votes, mut outputs) = (Vec::new(), Vec::new());
        let is_heartbeat = out.cause().is_heartbeat()
            && matches!(&input, Input::Data(_, response) if matches!(response.body, Body::Watch(_)));
        if let Input::Boot(boot) = input {
            self.incarnation = boot.incarnation;
            self.become_candidate(now, out);
        } else {
            let Some(process) = &mut self.process else { return };
            let rest = process.election.handle(now, input, out, &mut votes);
            if let (Some(leading), Some(input)) = (&mut process.leading, rest) {
                // Other inputs are superfluous wake-ups or belong to closed connections.
                if let Some(Input::Done(id)) = leading.session.handle(now, input, out, &mut outputs)
                    && let Some((controller, worker)) = leading.work.remove(&id)
                {
                    leading.controllers[controller].controller.computed(worker);
                    leading.controllers[controller].due = now;
                }
            }
        }
        if let Some(process) = &mut self.process {
            process.election.wake(now, out, &mut votes);
            if let Some(leading) = &mut process.leading {
                leading.session.wake(now, out, &mut outputs);
                leading.step(now, outputs, is_heartbeat, out);
            }
        }
        self.elect(now, votes, out);
    }

    fn deadline(&self) -> Time {
        let Some(process) = &self.process else { return Time::NEVER };
        let candidate = process.elector.deadline().min(process.election.deadline());
        process.leading.as_ref().map_or(candidate, |leading| candidate.min(leading.deadline()))
    }
}

impl Process {
    fn remember(&mut self, stored: &Stored, own: &Name) {
        let Some(lease) = stored.object.as_lease() else { return };
        let holder = &lease.spec.holder_identity;
        if holder != own {
            self.predecessor = (!holder.is_empty()).then(|| Predecessor {
                identity: holder.clone(),
                renewed: lease.spec.renew_time.unwrap_or(Time::ZERO),
                because: stored.because(),
            });
        }
    }
}

impl Predecessor {
    /// The fact that the previous leader has stopped renewing the lease. The engine replaces the
    /// cause of this fact by the fault that silenced the leader.
    fn silence_fact(&self, now: Time) -> What {
        let of =
            manager_with_identity(&self.identity).map_or_else(|| Subject::Place(self.identity.clone()), Subject::Actor);
        What::Silent { of, since: now.since(self.renewed) }
    }
}

impl Leading {
    fn new(config: &Config, server: Address, seed: Seed) -> Leading {
        let mut clients: Vec<(&'static str, (u64, u64))> = Vec::new();
        let mut watchers = PerKind::<Vec<usize>>::default();
        let (mut controllers, mut judges_heartbeats) = (Vec::new(), Vec::new());
        for controller in registry(config, seed) {
            let limiter = clients.iter().position(|(client, _)| *client == controller.client()).unwrap_or_else(|| {
                clients.push((controller.client(), controller.rate_factors()));
                clients.len() - 1
            });
            for kind in controller.watches() {
                watchers.get_mut(*kind).push(controllers.len());
            }
            judges_heartbeats.extend(controller.judges_heartbeats().then_some(controllers.len()));
            controllers.push(Running { controller, limiter, due: Time::ZERO });
        }
        let watched = watchers.iter().filter(|(_, controllers)| !controllers.is_empty()).map(|(kind, _)| kind);
        let mut session = Session::new(
            SessionConfig {
                server,
                limits: clients
                    .iter()
                    .map(|(_, (rate, burst))| (config.client_qps_milli * rate, config.client_burst * burst))
                    .collect(),
                // The clients set no timeout. The API server ends a request after 60 s (apiserver
                // `pkg/server/config.go`, RequestTimeout).
                timeout: Duration::from_secs(60),
                reflect: watched.map(|kind| (kind, Scope::all())).collect(),
            },
            seed.stream("session"),
        );
        session.accounts = clients.iter().map(|(client, _)| ControllerAccount::of_client(client)).collect();
        Leading {
            session,
            controllers,
            watchers,
            kinds: config.kinds.clone(),
            judges_heartbeats,
            work: Map::default(),
            synced: false,
            phases: None,
            commands: Vec::new(),
            violations: Vec::new(),
        }
    }

    /// `is_heartbeat`: the changes are heartbeats of nodes, which most controllers don't need.
    fn step(&mut self, now: Time, outputs: Vec<SessionOutput<Token>>, is_heartbeat: bool, out: &mut Outbox) {
        let mut further = Vec::new();
        for output in outputs {
            match output {
                SessionOutput::Change(change) => {
                    if self.kinds.is_open() && change.kind() == Kind::DEFINITION {
                        self.follow_definition(now, &change, out, &mut further);
                    }
                    let watchers = self.watchers.get(change.kind()).into_iter().flatten();
                    for at in watchers.filter(|at| !is_heartbeat || self.judges_heartbeats.contains(at)) {
                        let running = &mut self.controllers[*at];
                        if running.controller.observe(now, &change, self.session.cache()) {
                            running.due = now;
                        }
                    }
                }
                SessionOutput::Answer { token, result, .. } => self.answer(token, result),
                SessionOutput::Synced => {
                    self.synced = true;
                    for (at, running) in self.controllers.iter_mut().enumerate() {
                        let phases = self.phases.map(|seed| seed.stream(&format!("loops of controller {at}")));
                        running.controller.start(now, self.session.cache(), phases);
                    }
                }
            }
        }
        if !further.is_empty() {
            return self.step(now, further, false, out);
        }
        if self.synced {
            for at in 0..self.controllers.len() {
                if self.controllers[at].due <= now {
                    self.run(now, at, out);
                }
            }
        }
    }

    /// Starts the informer of a kind when its definition is established, and ends it when the
    /// definition is gone.
    fn follow_definition(
        &mut self,
        now: Time,
        change: &Change,
        out: &mut Outbox,
        outputs: &mut Vec<SessionOutput<Token>>,
    ) {
        let defined = |stored: &Stored| {
            Definition::of(&stored.object)?.established_kind().filter(|kind| !self.kinds.contains(kind))
        };
        let (old, new) = (change.old.as_ref().and_then(defined), change.new.as_ref().and_then(defined));
        if old == new {
            return;
        }
        if let Some(kind) = old {
            self.session.remove_reflector(kind, out, outputs);
        }
        if let Some(kind) = new {
            let follows = |at: &usize| self.controllers[*at].controller.watches_defined_kinds();
            *self.watchers.get_mut(kind) = (0..self.controllers.len()).filter(follows).collect();
            self.session.add_reflector(now, kind, out);
        }
    }

    fn answer(&mut self, token: Token, result: Result<Reply, ApiError>) {
        self.controllers[token.controller].controller.answer(token.worker, token.number, result);
        self.controllers[token.controller].due = Time::ZERO;
    }

    /// Runs a controller's workers and executes their commands.
    fn run(&mut self, now: Time, at: usize, out: &mut Outbox) {
        let Running { controller, limiter, due } = &mut self.controllers[at];
        controller.run(now, self.session.cache(), &mut self.commands);
        *due = controller.deadline();
        let mut recorded = Cause::NONE;
        for command in self.commands.drain(..) {
            let known = |cause: CommandCause| match cause {
                CommandCause::Known(cause) => cause,
                CommandCause::LastRecorded => recorded,
            };
            match command {
                ManagerCommand::Send { worker, number, verb, cause } => {
                    out.because(known(cause));
                    self.session.send(now, *limiter, verb, Token { controller: at, worker, number }, out);
                }
                ManagerCommand::Record { fact, cause } => {
                    out.because(known(cause));
                    recorded = out.record(fact);
                }
                ManagerCommand::Event { source, event } => out.event(source, event),
                ManagerCommand::Violation(violation) => self.violations.push(violation),
                ManagerCommand::Compute { worker, work, cause } => {
                    out.because(cause);
                    self.work.insert(out.compute(work), (at, worker));
                }
            }
        }
    }

    fn deadline(&self) -> Time {
        let queues = self.controllers.iter().map(|running| running.due);
        if self.synced { queues.fold(self.session.deadline(), Time::min) } else { self.session.deadline() }
    }
}

#[cfg(test)]
mod tests {
    use clustersim_base::Revision;
    use clustersim_objects::{Object, ServedKinds};
    use clustersim_protocol::wire::api::{Body, Verb};
    use clustersim_protocol::wire::{ApiResponse, Effect, Message, NetOp, Server};

    use super::*;

    /// Answers the manager's requests as an API server that only stores the lease, until the
    /// manager sends no more.
    fn serve(manager: &mut Manager, now: Time, out: &mut Outbox, facts: &mut Vec<Fact>, lists: &mut Vec<Kind>) {
        loop {
            let effects: Vec<Effect> = out.drain().map(|(_, effect)| effect).collect();
            if effects.is_empty() {
                return;
            }
            for effect in effects {
                let input = match effect {
                    Effect::Net(NetOp::Dial(conn, ..)) => Input::Opened(conn),
                    Effect::Net(NetOp::Write(conn, Message::ApiRequest(request))) => {
                        let body = match request.verb {
                            Verb::Get { key, .. } => Body::Error(ApiError::not_found(&key)),
                            Verb::Create { object } | Verb::Update { object, .. } => {
                                assert!(matches!(*object, Object::Lease(_)));
                                Body::Object(Stored::new(Revision(1), Cause::NONE, object))
                            }
                            Verb::List { kind, .. } => {
                                lists.push(kind);
                                Body::List { revision: Revision(1), items: Vec::new() }
                            }
                            _ => continue,
                        };
                        Input::Data(conn, Box::new(ApiResponse { id: request.id, body }))
                    }
                    Effect::Compute(id, _) => Input::Done(id),
                    Effect::Record(_, fact) => {
                        facts.push(*fact);
                        continue;
                    }
                    _ => continue,
                };
                manager.step(now, input, out);
            }
        }
    }

    #[test]
    fn the_manager_lists_objects_only_as_leader_and_loses_the_lead_when_the_server_stops_answering() {
        let stream = Seed(7).stream("manager 1");
        let mut manager = Manager::new(Config::default(), Replica(1), Address::Api(Server(1)), stream);
        let (mut out, mut facts, mut lists) = (Outbox::new(), Vec::new(), Vec::new());
        let mut now = Time::from_secs(100);
        manager.step(now, Input::Boot(Box::default()), &mut out);
        assert!(!manager.is_leading());
        while !manager.is_leading() {
            serve(&mut manager, now, &mut out, &mut facts, &mut lists);
            assert!(lists.is_empty() || manager.is_leading());
            if !manager.is_leading() {
                now = manager.deadline().max(now + Duration::from_millis(1));
                assert!(now < Time::from_secs(120), "the manager must become leader within 20 s");
                manager.step(now, Input::Wake, &mut out);
            }
        }
        serve(&mut manager, now, &mut out, &mut facts, &mut lists);
        lists.sort_unstable();
        assert_eq!(lists, *ServedKinds::default());
        assert!(matches!(facts[..], [Fact { what: What::Leading, .. }]));
        // The server stops answering. The manager must lose the lead after the renew deadline of
        // 10 s, not earlier.
        let silent = now;
        while manager.is_leading() {
            now = manager.deadline().max(now + Duration::from_millis(1));
            manager.step(now, Input::Wake, &mut out);
        }
        let held = now - silent;
        assert!(held >= Duration::from_secs(10) && held < Duration::from_secs(13), "{held}");
        assert!(
            out.drain()
                .any(|(_, effect)| matches!(effect, Effect::Record(_, fact) if fact.what == What::StoppedLeading))
        );
    }
}
