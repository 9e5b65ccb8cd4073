//! The limits of a server that has a [`Capacity`]. Without one, requests cost nothing.
//!
//! A request waits for its seats (`flow_control`), then computes on the shared cores for the time
//! that it costs (`estimate`, `costs`), and is then handled as on any server. It keeps its seats
//! and its memory until it is answered. A server that needs more memory than it has exits.
//!
//! `counted` handles the requests of pods, and `steady` has the load without requests. `strain`
//! and `figures` report to the record.

mod capacity;
mod costs;
mod counted;
mod estimate;
mod figures;
mod steady;
mod strain;

use std::sync::Arc;

pub use capacity::{Capacity, Stock};
use clustersim_base::{Cause, Duration, Incarnation, Map, Name, SortedMap, Time, stable_hash};
use clustersim_objects::Kind;
use clustersim_protocol::wire::api::{Body, Reason, Verb};
use clustersim_protocol::wire::etcd::Value;
use clustersim_protocol::wire::load::{ApiVerb, LIST_OBJECTIVE, OBJECTIVE, RequestClass, Shortage};
use clustersim_protocol::wire::{ApiError, ApiRequest, Conn, Effect, Message, NetOp, Outbox, Server, Work, WorkId};
pub use costs::IDLE_MEMORY;
use costs::{Cost, REQUEST_MEMORY};
use counted::Watches;
use figures::Figures;
use steady::History;

use crate::ApiServer;
use crate::flow_control::{Attributes, Class, FLOW_SCHEMA, FlowControl, PRIORITY_LEVEL};
use crate::server::{Asker, Timer};

/// How often a server with requests looks at its memory and at late requests.
const REVIEW_PERIOD: Duration = Duration::from_secs(1);
/// After this much CPU time, a long request looks whether its client still waits.
const SLICE: Duration = Duration::from_millis(250);
/// A request that has waited this long shows that sleeping heartbeats could be held up, too.
const BACKLOG: Duration = Duration::from_millis(500);

#[derive(Clone)]
pub(crate) struct Load {
    capacity: Arc<Capacity>,
    me: Server,
    started_at: Time,
    flow_control: FlowControl,
    /// The requests without an answer, in the order of their arrival.
    open: SortedMap<u64, Open>,
    numbers: Map<(Conn, u64), u64>,
    queued: u32,
    lists: u64,
    /// The running work, each with its request and its CPU time.
    works: Map<WorkId, (u64, Duration)>,
    /// The work of filling the caches after a restart.
    filling: Option<WorkId>,
    /// The counted requests that wait for etcd.
    at_etcd: Map<u64, Asker>,
    /// The value of the last counted write.
    filler: Value,
    watches: Watches,
    history: History,
    /// The cores that each steady load takes.
    background: Vec<(RequestClass, f64)>,
    sleeping_cores: f64,
    cached_bytes: u64,
    request_bytes: u64,
    is_review_due: bool,
    has_backlog: bool,
    /// During an overload: when a request was last late or refused.
    troubled_at: Option<Time>,
    /// The fact of the last overload.
    strain: Cause,
    is_killed: bool,
    figures: Figures,
}

#[derive(Clone)]
struct Open {
    client: Asker,
    /// Until it is handled.
    verb: Option<Verb>,
    class: RequestClass,
    flow: Class,
    level: Name,
    is_list: bool,
    cost: Cost,
    cpu_left: Duration,
    /// The bytes that it holds. Those of a list grow as it is made.
    memory: u64,
    stage: Stage,
    arrived: Time,
    seated_at: Option<Time>,
    deadline: Time,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    Queued,
    Computing,
    Handled,
}

#[derive(Clone, Copy)]
enum Outcome {
    Answered,
    Refused,
    TimedOut,
    /// Its connection has ended.
    Abandoned,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum LoadTimer {
    Review,
    /// The request with this number has waited as long as it may.
    QueueEnds(u64),
    /// The events of a write have been sent.
    SeatsFree(u64),
}

impl Open {
    fn is_late(&self, now: Time) -> bool {
        now.since(self.arrived) > if self.is_list { LIST_OBJECTIVE } else { OBJECTIVE }
    }
}

impl Load {
    pub fn new(capacity: Arc<Capacity>, me: Server, now: Time, incarnation: Incarnation, out: &mut Outbox) -> Load {
        let mut load = Load {
            flow_control: FlowControl::new(now, capacity.seats),
            capacity,
            me,
            started_at: now,
            open: SortedMap::new(),
            numbers: Map::default(),
            queued: 0,
            lists: 0,
            works: Map::default(),
            filling: None,
            at_etcd: Map::default(),
            filler: Value::bytes(&[]),
            watches: Watches::default(),
            history: History::default(),
            background: Vec::new(),
            sleeping_cores: 0.0,
            cached_bytes: 0,
            request_bytes: 0,
            is_review_due: false,
            has_backlog: false,
            troubled_at: None,
            strain: Cause::NONE,
            is_killed: false,
            figures: Figures::default(),
        };
        load.figures.since = now;
        // The counted objects are there before the run begins, and so are their caches.
        if incarnation > Incarnation(1) {
            load.filling = Some(out.compute(Work::Shared { cpu: load.time_to_fill() }));
        }
        load
    }

    pub fn is_filling(&self) -> bool {
        self.filling.is_some()
    }

    pub fn is_killed(&self) -> bool {
        self.is_killed
    }

    fn memory(&self) -> u64 {
        let of_watches = self.watches.count * REQUEST_MEMORY;
        (IDLE_MEMORY + of_watches).saturating_add(self.cached_bytes).saturating_add(self.request_bytes)
    }

    /// Varies the CPU time of a list by up to a quarter. Otherwise lists that begin together would
    /// all end together, and no seat would be free in between.
    fn spread(&mut self, cpu: Duration) -> Duration {
        self.lists += 1;
        cpu.scale(75 + stable_hash(&self.lists) % 51, 100)
    }

    fn note_peaks(&mut self) {
        self.figures.note_peaks(self.memory(), self.flow_control.seats_in_use(), self.queued);
    }

    fn check_memory(&mut self, out: &mut Outbox) {
        self.note_peaks();
        if self.memory() > self.capacity.memory && !std::mem::replace(&mut self.is_killed, true) {
            self.record_strain(Shortage::Memory { limit: self.capacity.memory, cached: self.cached_bytes }, out);
            out.exit();
        }
    }

    /// Lets the requests compute that have got their seats.
    fn start_seated(&mut self, now: Time, out: &mut Outbox) {
        while let Some(number) = self.flow_control.next_seated() {
            let Some(open) = self.open.get_mut(&number) else { continue };
            (open.stage, open.seated_at) = (Stage::Computing, Some(now));
            self.queued -= 1;
            self.compute(number, out);
        }
    }

    fn compute(&mut self, number: u64, out: &mut Outbox) {
        let open = self.open.get_mut(&number).expect("the request is open");
        let cpu = open.cpu_left.min(SLICE);
        let progress = 1.0 - open.cpu_left.saturating_sub(cpu).as_secs_f64() / open.cost.cpu.as_secs_f64();
        let memory = REQUEST_MEMORY + (open.cost.memory as f64 * progress) as u64;
        self.request_bytes = self.request_bytes - std::mem::replace(&mut open.memory, memory) + memory;
        out.because(open.client.cause);
        self.works.insert(out.compute(Work::Shared { cpu }), (number, cpu));
    }
}

impl ApiServer {
    /// Runs a function with the load, which the server lacks meanwhile. Afterwards, frees the seats
    /// of the requests that this step has answered, and gives them to others.
    fn with_load(&mut self, now: Time, out: &mut Outbox, act: impl FnOnce(&mut ApiServer, &mut Load, &mut Outbox)) {
        let Some(mut load) = self.load.take() else { return };
        act(self, &mut load, out);
        let mut answered = Vec::new();
        for effect in out.effects() {
            if let Effect::Net(NetOp::Write(conn, Message::ApiResponse(response))) = effect {
                answered.extend(load.numbers.get(&(*conn, response.id)).copied());
            }
        }
        for number in answered {
            self.close(&mut load, now, number, Outcome::Answered);
        }
        load.start_seated(now, out);
        load.check_memory(out);
        if !load.open.is_empty() || !load.watches.changes.is_empty() {
            self.plan_review(&mut load, now);
        }
        self.load = Some(load);
    }

    /// Must end each step of a server with a capacity.
    pub(crate) fn follow_answers(&mut self, now: Time, out: &mut Outbox) {
        self.with_load(now, out, |_, _, _| {});
    }

    fn plan_review(&mut self, load: &mut Load, now: Time) {
        if !std::mem::replace(&mut load.is_review_due, true) {
            self.arm(now + REVIEW_PERIOD, Timer::Load(LoadTimer::Review));
        }
    }

    /// Takes a request that has to wait for its seats and for the cores.
    pub(crate) fn admit(&mut self, now: Time, client: Asker, request: ApiRequest, out: &mut Outbox) {
        self.with_load(now, out, |server, load, out| {
            let ApiRequest { verb, sender, timeout, .. } = request;
            let sender = sender.unwrap_or_else(|| server.sender_of(client, &verb));
            let estimate = server.estimate(load, &verb);
            let flow = load.flow_control.classify(&Attributes {
                user: &sender.user,
                verb: estimate.verb,
                group: &estimate.resource.group,
                resource: &estimate.resource.name,
                subresource: estimate.subresource,
                namespace: &estimate.namespace,
            });
            let longest = server.config.request_timeout;
            let timeout = if timeout == Duration::ZERO { longest } else { timeout.min(longest) };
            let named = if estimate.is_list { ApiVerb::List } else { estimate.verb };
            let cpu = if estimate.is_list { load.spread(estimate.cost.cpu) } else { estimate.cost.cpu };
            let open = Open {
                client,
                verb: Some(verb),
                class: RequestClass { client: sender.client.clone(), verb: named, resource: estimate.resource.name },
                flow,
                level: load.flow_control.level_name(flow).clone(),
                is_list: estimate.is_list,
                cost: Cost { seats: load.flow_control.width(flow, estimate.cost.seats), cpu, ..estimate.cost },
                cpu_left: cpu,
                memory: REQUEST_MEMORY,
                stage: Stage::Queued,
                arrived: now,
                seated_at: None,
                // A watch has no timeout while it sends its initial events.
                deadline: if estimate.verb == ApiVerb::Watch { Time::NEVER } else { now + timeout },
            };
            server.enqueue(load, now, open, timeout.scale(1, 4), out);
        });
    }

    fn enqueue(&mut self, load: &mut Load, now: Time, open: Open, patience: Duration, out: &mut Outbox) {
        let number = self.number();
        let taken = load.flow_control.take(now, number, open.flow, open.cost.seats);
        load.numbers.insert((open.client.conn, open.client.id), number);
        load.request_bytes += open.memory;
        load.queued += 1;
        load.open.insert(number, open);
        load.start_seated(now, out);
        if let Err(retry_after) = taken {
            self.refuse_for_seats(load, now, number, retry_after, out);
        } else if load.open[&number].stage == Stage::Queued {
            self.arm(now + patience, Timer::Load(LoadTimer::QueueEnds(number)));
        }
    }

    fn refuse_for_seats(&mut self, load: &mut Load, now: Time, number: u64, retry_after: Duration, out: &mut Outbox) {
        let open = &load.open[&number];
        let (client, lack) = (open.client, load.lack_of_seats(&open.level));
        load.note_trouble(now, lack, out);
        self.plan_review(load, now);
        self.close(load, now, number, Outcome::Refused);
        let error = ApiError::new(Reason::TooManyRequests, "Too many requests, please try again later.");
        self.reply(client, client.cause, Body::Error(ApiError { retry_after: Some(retry_after), ..error }), out);
    }

    /// Frees all that a request holds.
    fn close(&mut self, load: &mut Load, now: Time, number: u64, outcome: Outcome) {
        let Some(open) = load.open.remove(&number) else { return };
        load.numbers.remove(&(open.client.conn, open.client.id));
        load.request_bytes -= open.memory;
        load.queued -= u32::from(open.stage == Stage::Queued);
        load.figures.count(now, &open, outcome);
        if open.stage == Stage::Handled && open.cost.lingers > Duration::ZERO {
            self.arm(now + open.cost.lingers, Timer::Load(LoadTimer::SeatsFree(number)));
        } else {
            load.flow_control.remove(now, number);
        }
    }

    pub(crate) fn computed(&mut self, now: Time, work: WorkId, out: &mut Outbox) {
        if self.load.as_deref_mut().is_some_and(|load| load.filling.take_if(|own| *own == work).is_some()) {
            return self.check_ready(out);
        }
        self.with_load(now, out, |server, load, out| {
            let Some((number, cpu)) = load.works.remove(&work) else { return };
            load.figures.cpu += cpu;
            let Some(open) = load.open.get_mut(&number) else { return };
            open.cpu_left = open.cpu_left.saturating_sub(cpu);
            let (client, is_over, is_done) = (open.client, open.deadline <= now, open.cpu_left == Duration::ZERO);
            if open.is_late(now) {
                load.note_trouble(now, load.shortage_of(now, &load.open[&number]), out);
            }
            if is_over {
                server.close(load, now, number, Outcome::TimedOut);
                let why = "Timeout: request did not complete within the allotted timeout";
                server.reply(client, client.cause, Body::Error(ApiError::new(Reason::Timeout, why)), out);
            } else if is_done {
                server.hand_over(load, now, number, out);
            } else {
                load.compute(number, out);
            }
        });
    }

    /// Handles a request that has had its CPU time.
    fn hand_over(&mut self, load: &mut Load, now: Time, number: u64, out: &mut Outbox) {
        let open = load.open.get_mut(&number).expect("the request is open");
        open.stage = Stage::Handled;
        let (client, verb) = (open.client, open.verb.take().expect("a request is handled once"));
        let is_watch = open.class.verb == ApiVerb::Watch || matches!(verb, Verb::Watch { .. });
        out.because(client.cause);
        match verb {
            Verb::Counted(counted) => self.run_counted(load, now, number, &counted, out),
            verb => self.handle(now, client, verb, out),
        }
        if is_watch {
            self.close(load, now, number, Outcome::Answered);
        }
    }

    pub(crate) fn load_timer(&mut self, now: Time, timer: LoadTimer, out: &mut Outbox) {
        self.with_load(now, out, |server, load, out| match timer {
            LoadTimer::Review => server.review_load(load, now, out),
            LoadTimer::SeatsFree(number) => load.flow_control.remove(now, number),
            LoadTimer::QueueEnds(number) => {
                if let Some(open) = load.open.get(&number).filter(|open| open.stage == Stage::Queued) {
                    let retry_after = load.flow_control.refuse(now, open.flow);
                    server.refuse_for_seats(load, now, number, retry_after, out);
                }
            }
        });
    }

    fn review_load(&mut self, load: &mut Load, now: Time, out: &mut Outbox) {
        load.is_review_due = false;
        load.flow_control.advance(now);
        load.cached_bytes = self.cached_bytes(load);
        let had_changes = load.review_background();
        load.review_strain(now, out);
        let is_held_up =
            |open: &Open| open.stage == Stage::Queued || (open.stage == Stage::Computing && load.lacks_cpu());
        let mut old = load.open.values().take_while(|open| open.arrived + BACKLOG <= now);
        load.has_backlog = old.any(is_held_up);
        if had_changes || load.has_backlog || load.troubled_at.is_some() {
            self.plan_review(load, now);
        }
    }

    /// Ends the requests and the counted watches of a connection. With `only`, ends just that one.
    pub(crate) fn abandon(&mut self, now: Time, conn: Conn, only: Option<u64>) {
        let Some(mut load) = self.load.take() else { return };
        let is_its = |open: &Open| open.client.conn == conn && only.is_none_or(|id| id == open.client.id);
        for number in Vec::from_iter(load.open.iter().filter(|(_, open)| is_its(open)).map(|(number, _)| *number)) {
            self.close(&mut load, now, number, Outcome::Abandoned);
        }
        if only.is_none() {
            load.watches.remove(conn);
        }
        self.plan_review(&mut load, now);
        self.load = Some(load);
    }

    /// Follows a change of the objects of this kind.
    pub(crate) fn configure_flow_control(&mut self, now: Time, changed: Kind) {
        let kinds = [FLOW_SCHEMA, PRIORITY_LEVEL];
        if kinds.contains(&changed)
            && let Some(load) = self.load.as_deref_mut()
        {
            let caches = kinds.iter().filter_map(|kind| self.kinds.get(*kind));
            let stored = Vec::from_iter(caches.flat_map(|state| state.cache.objects()).map(|stored| &*stored.object));
            load.flow_control.configure(now, &stored);
        }
    }
}
