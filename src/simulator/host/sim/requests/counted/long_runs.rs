//! What the counting of requests does differently in a long run.
//!
//! - A fault only disturbs the clients that use a machine within its reach.
//! - A forecast holds until a rate changes.
//! - Rare is not never. If the chance of a timeout is known, its time is drawn. Otherwise a client
//!   is only counted if the whole run will probably have none.
//!
//! A long run lasts more than an hour. Timeouts are drawn unless the client has retries, or its
//! pods have `serving` or calls. Requests to pods with `serving`, through a load balancer, and
//! through a route with one backend are counted. So are requests of up to 1 s without calls, unless
//! an autoscaler or a recent step may end a pod that has no `preStop` sleep.

use clustersim_base::random::Seed;
use clustersim_base::{Duration, SortedSet, Time, maths};
use clustersim_objects::Kind;
use clustersim_protocol::wire::MachineId;

use super::{Counter, Disturbed, HORIZON};
use crate::engine::Queue;
use crate::engine::plan::reach::Reach;
use crate::engine::plan::{Fault, Step, Traffic};
use crate::host::sim::SimHost;
use crate::host::sim::requests::forecast::{Leg, NEGLIGIBLE, Station};

/// The time in which a budget of retries counts requests.
pub(super) const BUDGET_WINDOW: Duration = Duration::from_secs(10);
/// The most timeouts that are drawn, per request and per second. More are simulated.
const MOST_TIMEOUTS: (f64, f64) = (1e-3, 0.05);
/// The expected number of failures in a whole run that may be left out.
const MISSED_FAILURES: f64 = 0.02;
/// The time after a step in which its rollout or drain may still end pods.
const STEP_LASTS: Duration = Duration::from_secs(3_600);

impl SimHost {
    /// Call this before the first event.
    pub(in crate::host::sim) fn count_long_spans(&mut self) {
        self.counter = Counter::new(&self.plan, true);
    }

    pub(super) fn source_of(&self, client: u32) -> Option<&Traffic> {
        Some(&self.plan.traffic[self.clients.of_traffic[client as usize].source?])
    }

    /// The machines of a reach, unless it may also disturb requests that use none of them.
    fn only_machines<'r>(&self, reach: &'r Reach) -> Option<&'r [MachineId]> {
        let (networking, traffic) = (&self.plan.networking, &self.plan.traffic);
        let has_hops =
            networking.dns.has_pods || !networking.balancers.is_empty() || traffic.iter().any(|it| it.url.is_some());
        match reach {
            Reach::Workers(machines) if self.counter.is_long && !has_hops => Some(machines),
            Reach::Workers(_) | Reach::Pods | Reach::AnyWorker | Reach::Everything => None,
        }
    }

    /// A fault begins or ends.
    pub(in crate::host::sim) fn stop_counting_for(&mut self, now: Time, fault: &Fault, queue: &mut Queue) {
        let reach = if self.counter.is_long { Reach::of(fault, &self.plan) } else { Reach::Everything };
        let has_client = |machine: &MachineId| self.plan.traffic.iter().any(|source| source.from.contains(machine));
        match self.only_machines(&reach).filter(|machines| !machines.iter().any(has_client)) {
            Some(machines) => machines.iter().for_each(|it| self.stop_counting(now, Disturbed::Machine(*it), queue)),
            None => self.stop_counting(now, Disturbed::Everything, queue),
        }
    }

    /// The next fault or step that may disturb a client whose requests reach these machines.
    pub(super) fn next_planned(&self, now: Time, client: u32, machines: &SortedSet<MachineId>) -> Time {
        let own = self.clients.of_traffic[client as usize].machine;
        let is_used = |machine: &MachineId| *machine == own || machines.contains(machine);
        let coming = &self.counter.planned[self.counter.planned.partition_point(|(at, _)| *at < now)..];
        let disturbs = |reach: &Reach| self.only_machines(reach).is_none_or(|hit| hit.iter().any(is_used));
        coming.iter().find(|(_, reach)| disturbs(reach)).map_or(Time::NEVER, |(at, _)| *at)
    }

    /// Whether no pod will end without a warning while it has a request of this client.
    pub(super) fn are_ends_announced(&self, now: Time, client: u32) -> bool {
        let plan = &self.plan;
        if !self.counter.is_long {
            return false;
        }
        let has_autoscaler =
            plan.cloud.is_some() || plan.timings.controllers.kinds.contains(&Kind::HorizontalPodAutoscaler);
        let is_recent = |step: &Step| !step.is_workload && (step.at..step.at + STEP_LASTS).contains(&now);
        let may_end_any_time = has_autoscaler || plan.steps.iter().any(is_recent);
        !may_end_any_time || self.source_of(client).is_some_and(|source| self.all_sleep_before_stop(&source.service))
    }

    /// When the rate of a client changes next.
    pub(super) fn next_change(&self, now: Time, client: u32) -> Time {
        let Some(source) = self.source_of(client) else { return Time::NEVER };
        let next_point = source.curve.get(source.curve.partition_point(|(from, _)| *from <= now));
        let changes = [source.start, source.end].into_iter().chain(next_point.map(|(from, _)| *from));
        changes.filter(|at| *at > now).min().unwrap_or(Time::NEVER)
    }

    /// Until when the rates that were judged for pods with a capacity are not exceeded.
    pub(super) fn next_load(&self, now: Time) -> Time {
        let horizon = now + HORIZON;
        if !self.counter.is_long {
            return horizon;
        }
        let changes = (0..self.counter.clients.len() as u32).map(|client| self.next_change(now, client));
        changes.min().map_or(Time::NEVER, |change| change.max(horizon))
    }

    /// See [`Survey::caution`](crate::host::sim::requests::forecast::Survey::caution). It assumes
    /// that the chance of a long time falls exponentially.
    pub(super) fn caution(&self) -> f64 {
        if !self.counter.is_long {
            return 0.0;
        }
        (maths::ln(MISSED_FAILURES / self.most_requests().max(1.0)) / maths::ln(NEGLIGIBLE) - 1.0).max(0.0)
    }

    /// The requests of the whole run, if each source keeps its highest rate.
    fn most_requests(&self) -> f64 {
        let rates = self.plan.traffic.iter().map(|source| source.rate_milli as f64 / 1000.0);
        rates.sum::<f64>() * self.plan.duration.as_secs_f64()
    }

    /// The timeouts per second of a client, if they are known and few enough to be drawn.
    pub(super) fn rare_timeouts(&self, now: Time, client: u32, entry: &Leg, stations: &[Station]) -> Option<f64> {
        let source =
            self.source_of(client).filter(|it| self.counter.is_long && it.retries.is_none() && it.users.is_none())?;
        let chance = entry.chance_of_timeout(stations, self.plan.network.loss)?;
        let rate = chance * source.rate_at(now) as f64 / 1000.0 / source.from.len() as f64;
        // A rate of 0 may rise, so the forecast must end then.
        let rate = if chance * self.most_requests() > MISSED_FAILURES { rate.max(f64::MIN_POSITIVE) } else { 0.0 };
        (chance <= MOST_TIMEOUTS.0 && rate <= MOST_TIMEOUTS.1).then_some(rate)
    }

    /// Draws the next timeout at this rate.
    pub(super) fn next_timeout(&self, now: Time, client: u32, rate: f64) -> Time {
        if rate == 0.0 {
            return Time::NEVER;
        }
        let mut stream = Seed(self.plan.seed).stream(&format!("timeouts of client {client} at {}", now.nanos()));
        let wait = stream.exponential() / rate;
        if wait < self.plan.duration.as_secs_f64() { now + Duration::from_secs_f64(wait) } else { Time::NEVER }
    }
}
