//! Decides which clients count their requests instead of sending them, and for how long.
//!
//! The counting of a client begins at a whole second at which none of its requests can fail
//! (`forecast.rs`). It ends at the instant at which something on their way changes, or a little
//! earlier if that is known in advance. Clients that reach pods with a capacity affect each other,
//! so they are counted all together or not at all.
//!
//! In a run without calls, each request has random draws of its own. So the same requests fail,
//! whether or not the others were counted. `long_runs.rs` has what differs in a long run.

mod checks;
mod long_runs;

use std::ops::Range;
use std::sync::Arc;

use clustersim_base::random::Seed;
use clustersim_base::{Cause, Duration, Map, Order, Set, SortedMap, SortedSet, Stream, Time};
use clustersim_clients::proxy::service_of;
use clustersim_objects::Key;
use clustersim_objects::pod::PodIp;
use clustersim_protocol::wire::container::ContainerOp;
use clustersim_protocol::wire::fact::Fact;
use clustersim_protocol::wire::{Address, EndpointChange, MachineId};

use super::edges::EdgeId;
use super::forecast::{Leg, Station, Survey};
use crate::engine::Queue;
use crate::engine::plan::reach::Reach;
use crate::engine::plan::{Network, Plan, Predicate};
use crate::engine::run::event::HostEvent;
use crate::engine::run::host::RequestCounter;
use crate::host::sim::SimHost;
use crate::models::workload::Behaviour;

/// Counting ends at least a second before a planned fault, step or exit, so that the requests that
/// it hits are under way. The decision is made once a second.
const AHEAD: Duration = Duration::from_secs(2);
/// The longest mean time of a counted request, in seconds, with calls and without. A request that
/// is under way when its pod ends without a warning has already been counted as answered.
const LONGEST: (f64, f64) = (1.0, 0.02);
/// The time for which a client sends requests before they are counted, if connections are kept. It
/// opens them meanwhile.
const WARM_UP: Duration = Duration::from_secs(5);
/// The time until a client whose requests may fail is looked at again.
const PAUSE: Duration = Duration::from_secs(3);
/// The time for which the load on pods with a capacity is judged in advance.
const HORIZON: Duration = Duration::from_secs(60);
/// To draw a request with all its calls is expensive. So a client keeps this many times, draws from
/// them, and replaces one with every `RENEW`th request.
const KEPT_TIMES: usize = 1024;
const RENEW: u64 = 16;

/// What has changed.
pub(in crate::host) enum Disturbed<'k> {
    Everything,
    Machine(MachineId),
    Service(&'k Key),
    Pod(PodIp),
}

/// What is known about the requests of a counted client.
#[derive(Clone)]
struct Forecast {
    entry: Leg,
    stations: Arc<[Station]>,
    /// The calls that each request causes, and their mean time.
    calls: Vec<(EdgeId, f64, Duration)>,
    /// The same for the callers that have a budget of retries.
    budgets: Vec<(Address, f64)>,
    times: Vec<Duration>,
    /// When the forecast has to be made again.
    until: Time,
    /// When a request times out by chance. `NEVER` in a short run.
    times_out_at: Time,
}

#[derive(Clone, Default)]
struct State {
    forecast: Option<Forecast>,
    /// Whether its requests reached a pod with a capacity when it was last looked at.
    is_limited: bool,
    sends_since: Time,
    next_review: Time,
}

#[derive(Clone)]
pub(in crate::host::sim) struct Counter {
    /// By the number of the client. Empty if none is countable.
    clients: Vec<State>,
    /// The clients whose counting must end now.
    disturbed: SortedSet<u32>,
    /// The counted clients that depend on each Service, and the Services of each pod. Both may have
    /// entries that no longer hold.
    watchers: Map<Key, SortedSet<u32>>,
    services: Map<PodIp, Vec<Key>>,
    /// The last change of each Service's endpoints, and the last one that may concern all.
    changes: (Map<Key, Time>, Time),
    gone: Set<Key>,
    /// The times of the plan's faults and steps, in order, each with what it may disturb.
    planned: Vec<(Time, Reach)>,
    resting: SortedMap<checks::Asker, checks::Rest>,
    pub is_long: bool,
    has_calls: bool,
    stream: Stream,
}

/// Gives each request of the plan's clients its own draws, so that a short run can count them.
/// Calls share their draws, and the time in the queue of a pod could only be estimated.
pub(in crate::host::sim) fn separate_draws(plan: &mut Plan) {
    let has_queues = plan.all_behaviours().any(Behaviour::has_limits);
    if !plan.must_stay_awake() && !has_queues && !plan.has_calls() {
        plan.traffic.iter_mut().for_each(|source| source.is_countable = true);
    }
}

impl Counter {
    pub fn new(plan: &Plan, is_long: bool) -> Counter {
        let has_calls = plan.has_calls();
        let is_countable = is_long || has_calls || plan.traffic.iter().all(|source| source.is_countable);
        let sources = plan.traffic.iter().filter(|_| is_countable && plan.network.loss <= Network::default().loss);
        let clients = sources.flat_map(|source| source.from.iter().map(|_| source.start.max(plan.start)));
        let mut planned = Vec::from_iter(plan.steps.iter().map(|step| (step.at, Reach::Everything)));
        for fault in &plan.faults {
            planned.push((fault.at, if is_long { Reach::ahead(fault, plan) } else { Reach::Everything }));
        }
        planned.order_by_key(|(at, _)| *at);
        Counter {
            clients: clients.map(|sends_since| State { sends_since, ..State::default() }).collect(),
            disturbed: SortedSet::new(),
            watchers: Map::default(),
            services: Map::default(),
            changes: Default::default(),
            gone: Set::default(),
            planned,
            resting: SortedMap::new(),
            is_long,
            has_calls,
            stream: Seed(plan.seed).stream("counted requests"),
        }
    }

    pub fn last_change(&self, service: &Key) -> Time {
        self.changes.0.get(service).copied().unwrap_or_default().max(self.changes.1)
    }

    /// Whether the Service was deleted. Its slices may outlast it.
    pub fn is_gone(&self, service: &Key) -> bool {
        self.gone.contains(service)
    }

    fn disturb(&mut self, now: Time, client: u32) {
        let state = &mut self.clients[client as usize];
        if state.forecast.is_some() && self.disturbed.insert(client) {
            state.sends_since = now;
            if state.is_limited {
                for (other, state) in (0..).zip(&mut self.clients).filter(|(_, it)| it.is_limited) {
                    self.disturbed.extend(state.forecast.is_some().then_some(other));
                    state.sends_since = now;
                }
            }
        }
    }

    fn disturb_all(&mut self, now: Time) {
        (0..self.clients.len() as u32).for_each(|client| self.disturb(now, client));
    }

    fn disturb_service(&mut self, now: Time, service: &Key) {
        self.watchers.remove(service).into_iter().flatten().for_each(|client| self.disturb(now, client));
    }

    fn disturb_pod(&mut self, now: Time, pod: PodIp) {
        self.services.remove(&pod).into_iter().flatten().for_each(|service| self.disturb_service(now, &service));
    }
}

impl SimHost {
    /// Lets the clients send their requests again that a change may concern.
    pub(in crate::host) fn stop_counting(&mut self, now: Time, what: Disturbed<'_>, queue: &mut Queue) {
        if !self.counter.resting.is_empty() {
            self.resume_checks(now, queue);
        }
        let counter = &mut self.counter;
        if counter.watchers.is_empty() {
            return;
        }
        let is_first = counter.disturbed.is_empty();
        match what {
            Disturbed::Everything => counter.disturb_all(now),
            // A machine without pods may still be the target of a load balancer.
            Disturbed::Machine(_) if counter.is_long && !self.plan.networking.balancers.is_empty() => {
                counter.disturb_all(now);
            }
            Disturbed::Machine(machine) => {
                let pods = self.runtimes.get(&machine).into_iter().flat_map(|runtime| runtime.addresses());
                pods.for_each(|pod| counter.disturb_pod(now, pod));
            }
            Disturbed::Service(service) => counter.disturb_service(now, service),
            Disturbed::Pod(pod) => counter.disturb_pod(now, pod),
        }
        if is_first && !counter.disturbed.is_empty() {
            SimHost::push_host(queue, now, HostEvent::Disturbed, Cause::NONE);
        }
    }

    /// A kubelet asks its container runtime for an operation, which may end or limit a pod.
    pub(in crate::host::sim) fn container_asked(
        &mut self,
        now: Time,
        machine: MachineId,
        op: &ContainerOp,
        queue: &mut Queue,
    ) {
        let pod = match op {
            ContainerOp::Stop { container, .. } | ContainerOp::Resize { container, .. } => &container.pod,
            ContainerOp::StopSandbox { pod } => pod,
            _ => return,
        };
        if let Some(pod) = self.runtimes[&machine].address(pod) {
            self.stop_counting(now, Disturbed::Pod(pod), queue);
        }
    }

    pub(in crate::host::sim) fn endpoints_changed(&mut self, now: Time, change: &EndpointChange, queue: &mut Queue) {
        if self.counter.clients.is_empty() && !(self.counter.is_long && self.counter.has_calls) {
            return;
        }
        let service = match change {
            EndpointChange::Service { key, .. } => {
                self.counter.gone.remove(key);
                Some(key.clone())
            }
            EndpointChange::ServiceGone { key } => {
                self.counter.gone.insert(key.clone());
                Some(key.clone())
            }
            EndpointChange::Slice(slice) => service_of(slice),
            EndpointChange::SliceGone { .. } => None,
        };
        self.stop_counting(now, service.as_ref().map_or(Disturbed::Everything, Disturbed::Service), queue);
        match service {
            Some(service) => _ = self.counter.changes.0.insert(service, now),
            None => self.counter.changes.1 = now,
        }
    }

    /// The highest rate of a client's requests per second in the near future.
    fn peak_rate(&self, now: Time, client: u32) -> f64 {
        let Some(source) = self.clients.of_traffic[client as usize].source else { return 0.0 };
        let source = &self.plan.traffic[source];
        let first = source.curve.partition_point(|(from, _)| *from <= now);
        let changes = source.curve[first..].iter().map(|(from, _)| *from).take_while(|from| *from < now + HORIZON);
        let start = Some(source.start).filter(|start| (now..now + HORIZON).contains(start));
        let peak = changes.chain(start).chain([now]).map(|at| source.rate_at(at)).max().unwrap_or(0);
        peak as f64 / 1000.0 / source.from.len() as f64
    }

    /// The shortest time that an expectation allows for a share of a client's requests, in seconds.
    fn tightest_limit(&self, client: u32) -> f64 {
        let source = self.clients.of_traffic[client as usize].source;
        let levels = self.plan.expectations.iter().filter_map(|expectation| match &expectation.predicate {
            Predicate::ServiceLevel { traffic, level } if source.is_some_and(|it| traffic.contains(&it)) => Some(level),
            _ => None,
        });
        levels.flat_map(|level| &level.quantiles).map(|(_, limit)| limit.as_secs_f64()).fold(f64::MAX, f64::min)
    }

    /// The forecast for a client, if none of its requests can fail.
    fn forecast(&self, now: Time, client: u32, mut entry: Leg, stations: &Arc<[Station]>) -> Option<Forecast> {
        let (state, time) = (&self.counter.clients[client as usize], entry.estimate(stations));
        let timeouts = self.rare_timeouts(now, client, &entry, stations);
        if timeouts.is_none() {
            entry.check(time, 0.0);
        }
        let visits = entry.visits(stations);
        let reached = || visits.iter().map(|(position, visits)| (&stations[*position], *visits));
        let calls = || reached().flat_map(|(station, visits)| station.legs.iter().map(move |leg| (leg, visits)));
        let legs = || calls().map(|(leg, _)| leg).chain([&entry]);
        let planned =
            self.next_planned(now, client, &SortedSet::from_iter(reached().map(|(station, _)| station.machine)));
        let until = reached().map(|(station, _)| station.ends).fold(planned, Time::min) - AHEAD;
        let is_safe = now < until
            && reached().all(|(station, _)| station.is_clear)
            && legs().all(|leg| leg.is_clear && (!leg.keeps_connections || now >= state.sends_since + WARM_UP))
            && time.mean <= if self.counter.has_calls || self.are_ends_announced(now, client) { LONGEST.0 } else { LONGEST.1 }
            // The times in queues are only estimates.
            && (!state.is_limited || time.mean + time.spread / 2.0 <= self.tightest_limit(client));
        if !is_safe {
            return None;
        }
        let (mut edges, mut budgets) = (SortedMap::<EdgeId, (f64, f64)>::new(), Vec::new());
        for (leg, visits) in calls() {
            let (Some(edge), made) = (leg.edge, visits * leg.per_request()) else { continue };
            let (all, seconds) = edges.entry(edge).or_default();
            (*all, *seconds) = (*all + made, *seconds + made * leg.estimate(stations).mean);
            let retries = self.clients.caller(leg.client).and_then(|caller| caller.call.policy.retries.as_ref());
            budgets.extend(retries.and_then(|retries| retries.budget).map(|_| (leg.client, made)));
        }
        let mean =
            |(edge, (calls, seconds)): (EdgeId, (f64, f64))| (edge, calls, Duration::from_secs_f64(seconds / calls));
        let rates_hold_until = match (state.is_limited, timeouts) {
            (true, _) => self.next_load(now) - AHEAD,
            (false, Some(rate)) if rate > 0.0 => self.next_change(now, client),
            (false, _) => Time::NEVER,
        };
        let times_out_at = self.next_timeout(now, client, timeouts.unwrap_or(0.0));
        Some(Forecast {
            entry,
            stations: stations.clone(),
            calls: edges.into_iter().map(mean).collect(),
            budgets,
            times: Vec::new(),
            until: until.min(rates_hold_until).min(times_out_at),
            times_out_at,
        })
    }

    /// Notes what a client with this forecast depends on.
    fn watch(&mut self, client: u32, forecast: &Forecast) {
        let visits = forecast.entry.visits(&forecast.stations);
        let legs = visits.iter().flat_map(|(position, _)| &forecast.stations[*position].legs).chain([&forecast.entry]);
        for service in legs.flat_map(|leg| &leg.services) {
            if self.counter.watchers.entry(service.clone()).or_default().insert(client) {
                for pod in self.endpoints.usable(service) {
                    let services = self.counter.services.entry(pod).or_default();
                    services.extend((!services.contains(service)).then(|| service.clone()));
                }
            }
        }
    }

    /// Follows the requests of these clients, and notes which of them reach pods with a capacity.
    fn survey_clients(&mut self, now: Time, clients: Vec<u32>, survey: &mut Survey) -> Vec<(u32, Leg)> {
        let survey_client = |client: u32| {
            let entry = self.survey(now, Address::Traffic(client), survey);
            let is_limited = self.workloads.has_limits()
                && entry.visits(&survey.stations).iter().any(|(at, _)| survey.stations[*at].capacity.is_some());
            self.counter.clients[client as usize].is_limited = is_limited;
            (client, entry)
        };
        clients.into_iter().map(survey_client).collect()
    }
}

impl RequestCounter for SimHost {
    fn countable_clients(&self) -> u32 {
        self.counter.clients.len() as u32
    }

    fn review(&mut self, now: Time, is_calm: &dyn Fn(u32) -> bool) -> Vec<u32> {
        let has_limits = self.workloads.has_limits();
        let is_due = |client: u32, state: &State| match &state.forecast {
            Some(forecast) => now >= forecast.until,
            None => now >= state.next_review && (has_limits || is_calm(client)) && self.peak_rate(now, client) > 0.0,
        };
        let states = || (0..).zip(&self.counter.clients);
        let due: Vec<u32> = states().filter(|(client, state)| is_due(*client, state)).map(|it| it.0).collect();
        if due.is_empty() {
            return due;
        }
        let is_joined = |client: u32, state: &State| {
            state.is_limited && due.binary_search(&client).is_err() && self.peak_rate(now, client) > 0.0
        };
        let joined = states().filter(|(client, state)| is_joined(*client, state)).map(|it| it.0).collect();
        let mut survey = Survey::default();
        survey.caution = self.caution();
        let mut entries = self.survey_clients(now, due, &mut survey);
        if entries.iter().any(|(client, _)| self.counter.clients[*client as usize].is_limited) {
            entries.extend(self.survey_clients(now, joined, &mut survey));
        }
        let mut rates = vec![0.0; survey.stations.len()];
        for (client, entry) in &entries {
            let rate = self.peak_rate(now, *client);
            entry.visits(&survey.stations).into_iter().for_each(|(position, visits)| rates[position] += rate * visits);
        }
        self.estimate(&mut survey, &rates);
        let stations: Arc<[Station]> = survey.stations.into();
        let forecast = |(client, entry): (u32, Leg)| {
            let is_limited = self.counter.clients[client as usize].is_limited;
            let may_count = is_calm(client) && self.flaps.is_empty();
            (client, is_limited, self.forecast(now, client, entry, &stations).filter(|_| may_count))
        };
        let forecasts: Vec<_> = entries.into_iter().map(forecast).collect();
        let are_limited_safe = forecasts.iter().all(|(_, is_limited, forecast)| !is_limited || forecast.is_some());
        let mut begun = Vec::new();
        for (client, is_limited, forecast) in forecasts {
            let Some(forecast) = forecast.filter(|_| are_limited_safe || !is_limited) else {
                let state = &mut self.counter.clients[client as usize];
                let has_sent_for_long = self.counter.is_long && state.forecast.is_none();
                let longer = if has_sent_for_long { now.since(state.sends_since).scale(1, 20) } else { PAUSE };
                state.next_review = now + longer.max(PAUSE);
                self.counter.disturb(now, client);
                continue;
            };
            self.watch(client, &forecast);
            begun.extend(self.counter.clients[client as usize].forecast.replace(forecast).is_none().then_some(client));
        }
        begun
    }

    fn time_of_request(&mut self, client: u32) -> Duration {
        let Counter { clients, stream, .. } = &mut self.counter;
        let Some(Forecast { entry, stations, calls, times, .. }) = &mut clients[client as usize].forecast else {
            return Duration::ZERO;
        };
        let draw = |stream: &mut Stream| Duration::from_secs_f64(entry.draw(stations, stream));
        if calls.is_empty() {
            return draw(stream);
        } else if times.len() < KEPT_TIMES {
            times.push(draw(stream));
            return times[times.len() - 1];
        }
        let luck = stream.below(KEPT_TIMES as u64 * RENEW);
        let kept = &mut times[(luck / RENEW) as usize];
        if luck.is_multiple_of(RENEW) {
            *kept = draw(stream);
        }
        *kept
    }

    fn counted(&mut self, now: Time, client: u32, requests: u64) {
        let Some(forecast) = &self.counter.clients[client as usize].forecast else { return };
        for (edge, calls, mean) in &forecast.calls {
            self.edges.get(*edge).counted(requests as f64 * calls, *mean);
        }
        for (address, calls) in &forecast.budgets {
            let calls = (requests as f64 * calls + self.counter.stream.unit()) as u64;
            self.clients.caller_mut(*address).into_iter().for_each(|caller| caller.requester.counted(now, calls));
        }
    }

    fn counted_span(&mut self, client: u32, time: Range<Time>, requests: u64) {
        for (edge, calls, mean) in self.counter.clients[client as usize].forecast.iter().flat_map(|it| &it.calls) {
            self.edges.get(*edge).counted_span(time.clone(), requests as f64 * calls, *mean, &mut self.facts);
        }
    }

    fn recent_time(&self, client: u32) -> Duration {
        let has_budgets =
            self.counter.clients[client as usize].forecast.as_ref().is_some_and(|it| !it.budgets.is_empty());
        let has_retries = self.source_of(client).is_some_and(|source| source.retries.is_some());
        if has_budgets || has_retries { long_runs::BUDGET_WINDOW } else { Duration::from_secs(1) }
    }

    fn take_timeout(&mut self, now: Time, client: u32) -> bool {
        let forecast = self.counter.clients[client as usize].forecast.as_mut();
        let Some(forecast) = forecast.filter(|forecast| forecast.times_out_at <= now) else { return false };
        forecast.times_out_at = Time::NEVER;
        true
    }

    fn is_due(&self, now: Time, client: u32) -> bool {
        self.counter.clients[client as usize].forecast.as_ref().is_none_or(|forecast| now >= forecast.until)
    }

    fn next_review(&self, now: Time) -> Time {
        let of_client = |(client, state): (u32, &State)| match &state.forecast {
            Some(forecast) => forecast.until,
            None if self.peak_rate(now, client) > 0.0 => state.next_review,
            None => self.next_change(now, client) - HORIZON,
        };
        (0..).zip(&self.counter.clients).map(of_client).min().unwrap_or(Time::NEVER)
    }

    fn end_counting(&mut self, client: u32) {
        self.counter.clients[client as usize].forecast = None;
    }

    fn end_second(&mut self, now: Time, is_last: bool) {
        if is_last {
            self.count_resting_calls(now);
        }
        self.edges.end_second(now, is_last, &mut self.facts);
    }

    fn has_news(&self) -> bool {
        !self.facts.is_empty() || !self.counter.disturbed.is_empty()
    }

    fn take_disturbed(&mut self) -> Vec<u32> {
        std::mem::take(&mut self.counter.disturbed).into_iter().collect()
    }

    fn take_facts(&mut self) -> Vec<(Cause, Fact)> {
        std::mem::take(&mut self.facts)
    }
}
