//! Lowers `traffic`: the clients of Services.

pub(super) mod calls;
mod curve;
pub(super) mod graph;
pub(super) mod way;

use std::collections::BTreeMap;

use clustersim_base::words::grouped;
use clustersim_base::{Duration, Name, Time};
use clustersim_objects::service::selects;
use clustersim_objects::{Key, Kind, Object};
use clustersim_simulator::engine::plan::{
    self, Behaviour, Expectation, Predicate, Retries, ServiceLevel, Users, behaviour_of, quantile_name,
};

use super::warnings::dangling::PodOwners;
use super::{Lowering, at, short};
use crate::file;
use crate::units::format_duration;

/// The longest wait before a second attempt: Envoy's default base interval
/// (`config.route.v3.RetryPolicy.retry_back_off`).
const BACKOFF: Duration = Duration::from_millis(25);

/// The longest wait before any attempt, in multiples of the first one: Envoy's default.
const MAX_BACKOFF: u64 = 10;

impl Lowering<'_> {
    pub fn traffic(&mut self, written: &[file::Traffic], behaviours: &BTreeMap<Name, Behaviour>) -> Vec<plan::Traffic> {
        if written.is_empty() {
            return Vec::new();
        }
        let (mut lowered, owners) = (Vec::new(), PodOwners::new(&self.objects));
        for (index, traffic) in written.iter().enumerate() {
            let path = format!("traffic[{index}]");
            let service =
                self.workload_key(&traffic.service, &traffic.namespace, &at(&path, "service"), &[Kind::Service]);
            // An unknown service has been reported. A placeholder keeps the numbers of the later
            // sources.
            let service = service.unwrap_or_else(|| Key::new(Kind::Service, "default", &traffic.service));
            let servers = self.servers(&service, &owners, behaviours);
            let (rate_milli, users) = self.requests(traffic, &servers, &path);
            // 1 s (our choice). Clients often wait longer, but their users regard a request that
            // takes longer as failed.
            let timeout = traffic.timeout.map_or(Duration::from_secs(1), |span| span.0);
            if timeout == Duration::ZERO {
                self.error(&at(&path, "timeout"), "the timeout is zero".to_owned(), |error| {
                    error.expecting("more than 0s")
                });
            }
            let start = traffic.start.map_or(self.start, |span| self.instant(span, &at(&path, "start")));
            let end = traffic.end.map_or(Time::NEVER, |span| self.instant(span, &at(&path, "end")));
            if end <= start {
                let message = "the requests end before they begin".to_owned();
                self.error(&at(&path, "end"), message, |error| error.expecting("a time after \"start\""));
            }
            let from = match &traffic.from {
                Some(places) => self.places(places, &at(&path, "from")),
                None => vec![self.client_machine()],
            };
            let retries = traffic.retries.as_ref().map(|retries| self.retries(retries, &at(&path, "retries")));
            let curve = self.curve_of(traffic, &path);
            let ramps = match &traffic.curve {
                Some(points) if !curve.is_empty() => {
                    curve::ramps(points, traffic.repeat.map(|span| span.0), self.start, self.duration)
                }
                Some(_) | None => Vec::new(),
            };
            lowered.push(plan::Traffic {
                curve,
                ramps,
                timeout,
                end,
                users,
                keep_alive: traffic.keep_alive.unwrap_or(0) as u32,
                has_times: retries.is_some(),
                retries,
                has_capacity: !servers.is_empty() && servers.iter().all(|server| server.has_limits()),
                outliers: self.outliers(traffic.outlier_detection.as_ref(), &path),
                ..plan::Traffic::new(service, rate_milli, start, from)
            });
        }
        lowered
    }

    /// How often requests are sent: their rate, or the clients that wait for answers.
    fn requests(&mut self, traffic: &file::Traffic, servers: &[Behaviour], path: &str) -> (u64, Option<Users>) {
        let given = [
            ("rate", traffic.rate.is_some()),
            ("curve", traffic.curve.is_some()),
            ("clients", traffic.clients.is_some()),
        ];
        if !self.exactly_one(&given, "the number of requests", path) {
            return (1000, None);
        }
        let Some(count) = traffic.clients else {
            if traffic.think_time.is_some() {
                let message = "only \"clients\" wait for answers".to_owned();
                self.error(&at(path, "thinkTime"), message, |error| error.expecting("\"clients\" instead of \"rate\""));
            }
            if let Some(points) = &traffic.curve {
                return (points.iter().map(|point| point.rate.0).max().unwrap_or(0), None);
            }
            let rate = traffic.rate.map_or(1000, |rate| rate.0);
            self.check_rate(rate, path);
            return (rate, None);
        };
        // 1 s (our choice).
        let think = traffic.think_time.map_or(Duration::from_secs(1), |span| span.0);
        let answer = servers.first().map_or_else(|| Behaviour::default().service_time, |one| one.service_time.clone());
        let period = (think + answer.mean()).nanos().max(1);
        let rate = u128::from(count) * 1_000_000_000_000 / u128::from(period);
        let users = Users { count: count as u32, think };
        (u64::try_from(rate).unwrap_or(u64::MAX).max(1), Some(users))
    }

    /// The rates of a source over the whole run. Empty without a curve, and after an error.
    fn curve_of(&mut self, traffic: &file::Traffic, path: &str) -> Vec<(Time, u64)> {
        let Some(points) = &traffic.curve else {
            if traffic.repeat.is_some() {
                self.error(&at(path, "repeat"), "only a curve can repeat".to_owned(), |error| {
                    error.expecting("\"curve\"")
                });
            }
            return Vec::new();
        };
        if !self.check_curve(points, path) {
            return Vec::new();
        }
        let Some(period) = traffic.repeat.map(|span| span.0) else { return curve::once(points, self.start) };
        let last = points[points.len() - 1].at.0;
        if period < last.max(Duration::from_secs(1)) {
            let least = format_duration(last.max(Duration::from_secs(1)));
            let message = format!("the curve does not fit into {}", format_duration(period));
            self.error(&at(path, "repeat"), message, |error| error.expecting(format!("at least {least}")));
            return Vec::new();
        }
        let steps = curve::repeated(points, period, self.start, self.duration);
        if steps.is_none() {
            let message = format!("the rate would change more than {} times", grouped(curve::MOST_STEPS as u64));
            self.error(&at(path, "repeat"), message, |error| {
                error.expecting("a longer time, fewer points or a shorter run")
            });
        }
        steps.unwrap_or_default()
    }

    /// Returns whether the curve has points, and they are in order.
    fn check_curve(&mut self, points: &[file::RatePoint], path: &str) -> bool {
        let path = at(path, "curve");
        if points.iter().all(|point| point.rate.0 == 0) {
            self.error(&path, "the curve has no requests".to_owned(), |error| {
                error.expecting(r#"points such as { "at": "5m", "rate": "100/s" }"#)
            });
        }
        let mut is_valid = !points.is_empty();
        for (index, point) in points.iter().enumerate() {
            let path = format!("{path}[{index}]");
            if point.rate.0 > 0 {
                self.check_rate(point.rate.0, &path);
            }
            let Some(before) = index.checked_sub(1).map(|index| &points[index]) else { continue };
            if point.at.0 <= before.at.0 {
                let message = "this point is not later than the one before it".to_owned();
                self.error(&at(&path, "at"), message, |error| error.expecting("points in ascending order of time"));
                is_valid = false;
            }
        }
        is_valid
    }

    /// Checks a number of requests in thousandths per second.
    pub fn check_rate(&mut self, rate: u64, path: &str) {
        if !(1..=1_000_000_000).contains(&rate) {
            let message = format!("{}.{:03} requests per second", rate / 1000, rate % 1000);
            self.error(&at(path, "rate"), message, |error| error.expecting("0.001/s to 1000000/s"));
        }
    }

    pub(super) fn retries(&mut self, written: &file::Retries, path: &str) -> Retries {
        let backoff = written.backoff.map_or(BACKOFF, |span| span.0);
        let max_backoff = written.max_backoff.map_or(backoff * MAX_BACKOFF, |span| span.0);
        if max_backoff < backoff {
            let message = "this is shorter than \"backoff\"".to_owned();
            self.error(&at(path, "maxBackoff"), message, |error| error.expecting("at least \"backoff\""));
        }
        Retries { attempts: written.attempts as u32, backoff, max_backoff, budget: written.budget.map(|share| share.0) }
    }

    /// Lowers the condition `slo`. `has_interval`: whether the expectation says which requests
    /// count.
    pub fn service_level(
        &mut self,
        written: &file::Slo,
        has_interval: bool,
        traffic: &[plan::Traffic],
        path: &str,
    ) -> Option<(Predicate, String)> {
        if !has_interval {
            let message = "a service level is about many requests, not about one instant".to_owned();
            self.error(path, message, |error| error.expecting("one of atEnd, by, always"));
        }
        let path = at(path, "slo");
        let service =
            self.workload_key(&written.service, &written.namespace, &at(&path, "service"), &[Kind::Service])?;
        let sources = traffic.iter().enumerate().filter(|(_, source)| source.service == service);
        let sources: Vec<usize> = sources.map(|(number, _)| number).collect();
        if sources.is_empty() {
            let message = format!("no client sends requests to {}", short(&written.service));
            self.error(&at(&path, "service"), message, |error| error.expecting("a Service in \"traffic\""));
        }
        let availability = written.availability.map(|share| (share.0 * 1e6 + 0.5) as u64);
        let times = [(500, written.p50), (900, written.p90), (990, written.p99), (999, written.p999)];
        let quantiles: Vec<(u64, Duration)> =
            times.into_iter().filter_map(|(share, limit)| Some((share, limit?.0))).collect();
        let mut limits: Vec<String> = availability
            .iter()
            .map(|share| {
                let digits = format!("{}.{:04}", share / 10_000, share % 10_000);
                format!("{} % answered", digits.trim_end_matches('0').trim_end_matches('.'))
            })
            .collect();
        let quantile =
            |(share, limit): &(u64, Duration)| format!("{} within {}", quantile_name(*share), format_duration(*limit));
        limits.extend(quantiles.iter().map(quantile));
        if limits.is_empty() {
            self.error(&path, "the service level has no limit".to_owned(), |error| {
                error.expecting("availability, p50, p90, p99 or p999")
            });
        }
        let text = format!("requests to {}: {}", written.service, limits.join(", "));
        let level = ServiceLevel { availability, quantiles };
        Some((Predicate::ServiceLevel { traffic: sources, level }, text))
    }

    /// The behaviours of the workloads whose pods a service selects.
    fn servers(&self, service: &Key, owners: &PodOwners, behaviours: &BTreeMap<Name, Behaviour>) -> Vec<Behaviour> {
        let Some(Object::Service(found)) = self.objects.get(service).map(|object| &**object) else { return Vec::new() };
        let selector = &found.spec.selector;
        let is_selected = |object: &&Object| object.pod_labels().is_some_and(|labels| selects(selector, labels));
        let selected = owners.candidates(service.namespace(), selector).filter(is_selected);
        let behaviour = |key: &Key| behaviour_of(behaviours, key.namespace(), key.name()).cloned();
        selected.map(|object| behaviour(&object.key()).unwrap_or_default()).collect()
    }
}

/// Records the times of all requests that an expectation needs.
pub fn record_times(traffic: &mut [plan::Traffic], expectations: &[Expectation]) {
    for expectation in expectations {
        if let Predicate::ServiceLevel { traffic: sources, .. } = &expectation.predicate {
            sources.iter().for_each(|source| traffic[*source].has_times = true);
        }
    }
}
