//! The client of the API in a container. It sends the requests of its behaviour, and may hold a
//! Lease. With a Lease, only the leader sends requests, as with controller-runtime.

use std::sync::Arc;

use clustersim_base::random::Seed;
use clustersim_base::{Agenda, Cause, Duration, Name, Stream, Time};
use clustersim_objects::{Key, Kind};
use clustersim_protocol::client::{
    Backoff, LeaderConfig, LeaderElector, LeaderTimings, Leadership, Reply, Session, SessionConfig, SessionOutput,
};
use clustersim_protocol::wire::api::{Reason, Verb};
use clustersim_protocol::wire::load::{ApiResource, Counted, CountedAction, Selection, Sender};
use clustersim_protocol::wire::user::UserInfo;
use clustersim_protocol::wire::{Actor, Address, ApiError, ClientMessage, Conn, Input, Outbox};

/// The least pause of a loop after a failed request.
const PAUSE_AFTER_ERROR: Duration = Duration::from_secs(1);
/// The control plane of a cluster that runs from the start has booted after this long.
const BOOT: Duration = Duration::from_secs(10);

/// How a container uses the API.
#[derive(Clone, Debug, PartialEq)]
pub struct ApiUse {
    pub habits: Vec<Habit>,
    pub lease: Option<LeaderTimings>,
    /// The name of its ServiceAccount. `None` for a member of `system:masters`.
    pub account: Option<Name>,
}

/// A request that a container sends again and again.
#[derive(Clone, Debug, PartialEq)]
pub struct Habit {
    pub resource: ApiResource,
    pub reach: Reach,
    pub action: CountedAction,
    pub rhythm: Rhythm,
    /// How many of these run side by side.
    pub concurrency: u32,
    pub timeout: Duration,
}

/// The objects that a request is about, as seen from its pod.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Reach {
    Cluster,
    Namespace,
    Node,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Rhythm {
    /// From one request to the next, unless the answer takes longer.
    Every(Duration),
    /// Until it succeeds.
    Once,
    /// A list and then a watch. It lists again if the watch can't be resumed.
    Informer { has_events: bool },
}

/// The container of a client.
pub struct Origin {
    pub namespace: Name,
    pub workload: Name,
    pub node: Name,
    /// Unique for each start of a container.
    pub identity: Name,
    /// Whether it was running before the run began. Its informers have then listed already.
    pub has_run: bool,
    /// Whether it stands for the leader of that time.
    pub has_led: bool,
}

#[derive(Clone)]
pub struct PodClient {
    session: Session<Token>,
    elector: Option<LeaderElector>,
    lease_timeout: Duration,
    loops: Vec<Loop>,
    /// When each waiting loop sends next.
    agenda: Agenda,
    stream: Stream,
    has_run: bool,
    /// For the leader from before the run, until it sees a holder of its Lease: how long after its
    /// boot it exits, and when that is.
    patience: Option<Duration>,
    gives_up_at: Time,
    change: Option<Leadership>,
}

#[derive(Clone, Copy)]
enum Token {
    Lease,
    Loop(usize),
}

#[derive(Clone)]
struct Loop {
    request: Counted,
    rhythm: Rhythm,
    timeout: Duration,
    /// Set while an informer has its list.
    watch: Option<Watch>,
    sent_at: Time,
    backoff: Backoff,
    cause: Cause,
}

#[derive(Clone, Copy)]
struct Watch {
    broke_at: Option<Time>,
}

impl PodClient {
    pub fn new(config: &ApiUse, origin: &Origin, mut stream: Stream) -> PodClient {
        let seed = Seed(stream.next_u64());
        let (limits, reflect) = (vec![(0, 0)], Vec::new());
        let settings = SessionConfig { server: Address::ApiBalancer, limits, timeout: Duration::ZERO, reflect };
        let mut session = Session::new(settings, seed.stream("session")).for_commands(Time::ZERO);
        let user = match &config.account {
            Some(account) => UserInfo::of_account(&origin.namespace, account),
            None => UserInfo::administrator(),
        };
        let client = format!("{}/{}", origin.namespace, origin.workload).into();
        session.sender = Some(Arc::new(Sender { client, user }));
        let elector = config.lease.map(|timings| {
            let lease = Key::new(Kind::Lease, &origin.namespace, &origin.workload);
            LeaderElector::new(LeaderConfig { lease, identity: origin.identity.clone(), timings }, seed.stream("lease"))
        });
        let mut loops = Vec::new();
        for habit in &config.habits {
            loops.extend(std::iter::repeat_n(Loop::new(habit, origin), habit.concurrency as usize));
        }
        let lease_timeout = config.lease.unwrap_or_default().request_timeout();
        let (agenda, has_run) = (Agenda::default(), origin.has_run);
        let patience = config.lease.filter(|_| origin.has_led).map(|timings| BOOT + timings.renew_deadline);
        let (gives_up_at, change) = (Time::NEVER, None);
        PodClient { session, elector, lease_timeout, loops, agenda, stream, has_run, patience, gives_up_at, change }
    }

    /// Whether it has gained or lost its Lease since the last call. After a loss, it must exit.
    pub fn take_change(&mut self) -> Option<Leadership> {
        self.change.take()
    }

    pub fn elector(&mut self) -> Option<&mut LeaderElector> {
        self.elector.as_mut()
    }

    pub fn connection(&self) -> Option<Conn> {
        self.session.connection()
    }

    /// A container that has run before is somewhere in its periods.
    fn begin_loops(&mut self, now: Time, cause: Cause) {
        for (number, own) in self.loops.iter_mut().enumerate() {
            own.cause = cause;
            let at = match (own.rhythm, self.has_run) {
                (Rhythm::Once, true) => continue,
                (Rhythm::Every(period), true) if period > Duration::ZERO => self.stream.instant(now, period),
                (Rhythm::Informer { .. }, true) => {
                    own.watch = Some(Watch { broke_at: None });
                    now
                }
                (Rhythm::Once | Rhythm::Every(_) | Rhythm::Informer { .. }, _) => now,
            };
            self.agenda.insert(at, number as u64);
        }
    }

    fn send(&mut self, now: Time, number: usize, out: &mut Outbox) {
        let own = &mut self.loops[number];
        own.sent_at = now;
        let (action, timeout) = match (own.watch, own.rhythm) {
            (Some(Watch { broke_at }), Rhythm::Informer { has_events }) => {
                (CountedAction::Watch { broke_at, has_events }, Duration::ZERO)
            }
            _ => (own.request.action, own.timeout),
        };
        out.because(own.cause);
        let verb = Verb::Counted(Box::new(Counted { action, ..own.request.clone() }));
        self.session.send_within(now, 0, verb, timeout, Token::Loop(number), out);
    }

    /// `news` is the cause of the input that has brought the answer.
    fn answered(&mut self, now: Time, number: usize, error: Option<&ApiError>, news: Cause) {
        let own = &mut self.loops[number];
        let next = match (own.rhythm, error) {
            (Rhythm::Once, None) => return,
            (Rhythm::Every(period), None) => now.max(own.sent_at + period),
            (Rhythm::Every(period), Some(_)) => (now + PAUSE_AFTER_ERROR).max(own.sent_at + period),
            (Rhythm::Informer { .. }, None) => {
                own.watch = Some(Watch { broke_at: None });
                now
            }
            (Rhythm::Once | Rhythm::Informer { .. }, Some(error)) => {
                if let Some(watch) = &mut own.watch {
                    match error.reason {
                        Reason::Expired => own.watch = None,
                        Reason::ConnectionLost => (watch.broke_at, own.cause) = (Some(now), news.or(own.cause)),
                        _ => {}
                    }
                }
                now + own.backoff.delay(now, &mut self.stream)
            }
        };
        self.agenda.insert(next, number as u64);
    }

    fn lease_answered(&mut self, now: Time, result: &Result<Reply, ApiError>) {
        let stored = result.as_ref().map(|reply| if let Reply::Object(stored) = reply { Some(stored) } else { None });
        if let Some(change) = self.elector.as_mut().and_then(|elector| elector.answer(now, stored)) {
            self.change = Some(change);
            self.begin_loops(now, Cause::NONE);
        }
    }
}

impl Loop {
    fn new(habit: &Habit, origin: &Origin) -> Loop {
        let selection = match habit.reach {
            Reach::Cluster => Selection::Cluster,
            Reach::Namespace => Selection::Namespace(origin.namespace.clone()),
            Reach::Node => Selection::Node(origin.node.clone()),
        };
        Loop {
            request: Counted { resource: habit.resource.clone(), selection, action: habit.action },
            rhythm: habit.rhythm,
            timeout: habit.timeout,
            watch: None,
            sent_at: Time::ZERO,
            backoff: Backoff::reflector(),
            cause: Cause::NONE,
        }
    }
}

impl Actor for PodClient {
    type Message = ClientMessage;

    fn step(&mut self, now: Time, input: Input<ClientMessage>, out: &mut Outbox) {
        let (news, mut outputs) = (out.cause().without_heartbeat(), Vec::new());
        match input {
            Input::Boot(_) if self.elector.is_none() => self.begin_loops(now, news),
            Input::Boot(_) => self.gives_up_at = self.patience.map_or(Time::NEVER, |patience| now + patience),
            input => self.session.step(now, input, out, &mut outputs),
        }
        for output in outputs {
            match output {
                SessionOutput::Answer { token: Token::Lease, result, .. } => self.lease_answered(now, &result),
                SessionOutput::Answer { token: Token::Loop(number), result, .. } => {
                    self.answered(now, number, result.as_ref().err(), news);
                }
                SessionOutput::Change(_) | SessionOutput::Synced => {}
            }
        }
        if let Some(elector) = &mut self.elector {
            self.change = elector.wake(now).or(self.change);
            if elector.is_leading() || !elector.holder().is_empty() {
                self.gives_up_at = Time::NEVER;
            } else if self.gives_up_at <= now {
                self.change = Some(Leadership::Lost);
            }
            // A standby that takes over has to list all that it watches.
            self.has_run &= elector.is_leading() || elector.holder().is_empty();
            if let Some(verb) = elector.poll(now) {
                out.because(Cause::NONE);
                self.session.send_within(now, 0, verb, self.lease_timeout, Token::Lease, out);
            }
        }
        while let Some((_, number)) = self.agenda.pop_due(now) {
            self.send(now, number as usize, out);
        }
    }

    fn deadline(&self) -> Time {
        let of_lease = self.elector.as_ref().map_or(Time::NEVER, LeaderElector::deadline);
        of_lease.min(self.gives_up_at).min(self.agenda.next()).min(self.session.deadline())
    }
}
