//! The availability of each Service and workload: the share of the time outside its incidents.
//!
//! A workload has an incident while it wants pods, and has no ready one on a running machine. A
//! Service has one while it has no such endpoint, or while its requests fail. The time counts from
//! the first ready pod, so an installation is no incident unless it never succeeds.

use clustersim_base::{Duration, Order, Time};
use clustersim_objects::{Key, Kind};

use crate::Analysis;
use crate::buckets::{self, Bucket};
use crate::harms::{MAX_FAILED, Requests};
use crate::levels::TracedGauge;
use crate::metrics::{ALWAYS, HarmKind, Millionths};
use crate::model::path_name;

/// An uninterrupted time in which a Service or a workload was not available.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Incident {
    pub from: Time,
    pub until: Time,
    pub failed_requests: u64,
    /// The position of a fact whose causes are those of its beginning.
    pub fact: Option<usize>,
}

/// The incidents of one Service or workload.
#[derive(Clone, Debug)]
pub struct Uptime {
    pub object: Key,
    /// The time that counts.
    pub observed: Duration,
    /// In order of time.
    pub incidents: Vec<Incident>,
}

impl Incident {
    pub fn length(&self) -> Duration {
        self.until.since(self.from)
    }
}

impl Uptime {
    pub fn is_of_service(&self) -> bool {
        self.object.kind() == Kind::Service
    }

    /// In millionths of a per cent, rounded down: 100 % means that there was no incident.
    pub fn availability(&self) -> Millionths {
        let down: u64 = self.incidents.iter().map(|incident| incident.length().nanos()).sum();
        let observed = self.observed.nanos().max(1);
        (u128::from(observed.saturating_sub(down)) * u128::from(ALWAYS) / u128::from(observed)) as Millionths
    }

    pub fn longest(&self) -> Duration {
        self.incidents.iter().map(Incident::length).max().unwrap_or_default()
    }
}

impl Analysis<'_> {
    /// The Services, and the workloads other than Jobs, that ever had or wanted a pod or a request.
    #[doc(hidden)]
    pub fn uptimes(&self) -> &[Uptime] {
        self.model.uptimes.get_or_init(|| {
            let model = &self.model;
            let gauges = &model.levels().all;
            let mut objects = Vec::from_iter(gauges.keys().filter(|key| key.kind() != Kind::PodDisruptionBudget));
            objects.extend(model.traffic.iter().map(|it| it.service).filter(|key| !gauges.contains_key(*key)));
            objects.into_iter().filter_map(|object| self.uptime(object, gauges.get(object))).collect()
        })
    }

    fn uptime(&self, object: &Key, pods: Option<&TracedGauge>) -> Option<Uptime> {
        let model = &self.model;
        let mut since = None;
        let mut incidents = Vec::new();
        if let Some(pods) = pods {
            let levels = &pods.gauge.levels;
            let first_ready = levels.iter().find(|(_, level)| level.ready > 0);
            since = first_ready.or(levels.iter().find(|(_, level)| level.wanted > 0)).map(|(at, _)| *at);
            let mut is_down = false;
            for ((from, until, level), fact) in pods.gauge.spans(model.end).zip(&pods.facts) {
                // A DaemonSet wants no pod on a lost node, but that does not end its incident.
                let is_wanted = level.wanted.max(level.needed) > 0 || (is_down && object.kind().has_pod_per_node());
                is_down = level.ready == 0 && is_wanted;
                if is_down {
                    incidents.push(Incident { from, until, failed_requests: 0, fact: *fact });
                }
            }
        }
        if let Ok(service) = model.traffic.binary_search_by_key(&object, |traffic| traffic.service) {
            let requests = &model.traffic[service].buckets;
            since = since.or(requests.first().map(Bucket::from));
            incidents.extend(self.failing_periods(object, requests));
        }
        let since = since?.max(model.start);
        Some(Uptime { object: object.clone(), observed: model.end.since(since), incidents: joined(incidents, since) })
    }

    /// The periods in which more than stray requests to a Service failed.
    fn failing_periods(&self, service: &Key, requests: &[Bucket]) -> Vec<Incident> {
        let measure = self.measures().all.get(&(HarmKind::FailedRequests, path_name(service)));
        let mut incidents = Vec::new();
        for period in measure.iter().flat_map(|measure| &measure.periods) {
            let Some((from, until)) = period.from.zip(period.until) else { continue };
            let sent = buckets::sum(&buckets::within(requests, from, until), |bucket| bucket.sent);
            let failed = period.amount.value as u64;
            if (Requests { sent, failed }).are_too_many(MAX_FAILED) {
                let until = until.min(self.model.end);
                incidents.push(Incident { from, until, failed_requests: failed, fact: period.fact });
            }
        }
        incidents
    }
}

/// Cuts off the time before `since`, and joins the incidents that touch.
fn joined(mut parts: Vec<Incident>, since: Time) -> Vec<Incident> {
    parts.order_by_key(|part| part.from);
    let mut all: Vec<Incident> = Vec::new();
    for part in parts.into_iter().filter(|part| part.until > part.from.max(since)) {
        match all.last_mut() {
            Some(last) if part.from <= last.until => {
                last.until = last.until.max(part.until);
                last.failed_requests += part.failed_requests;
                last.fact = last.fact.or(part.fact);
            }
            Some(_) | None => all.push(Incident { from: part.from.max(since), ..part }),
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overlapping_times_are_one_incident_and_the_start_is_none() {
        let parts = [(0, 10), (150, 170), (100, 160), (500, 530)].map(|(from, until)| Incident {
            from: Time::from_secs(from),
            until: Time::from_secs(until),
            failed_requests: 1,
            fact: None,
        });
        let uptime = Uptime {
            object: Key::new(Kind::Service, "default", "web"),
            observed: Duration::from_secs(1000),
            incidents: joined(parts.into(), Time::from_secs(10)),
        };
        assert_eq!(Vec::from_iter(uptime.incidents.iter().map(|it| it.failed_requests)), [2, 1]);
        assert_eq!((uptime.availability(), uptime.longest().as_secs()), (90_000_000, 70));
    }
}
