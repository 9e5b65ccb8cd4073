//! The metrics that autoscalers read, with the delays of the real pipeline.
//!
//! cAdvisor looks at a container every 10 to 15 s. metrics-server collects what the kubelets know
//! every 15 s, and computes the CPU usage from the last two values of each container. A new
//! container therefore has no metrics for 10 to 30 s, and a change is complete in the metrics after
//! up to 45 s (kubernetes-sigs/metrics-server `pkg/storage/pod.go`, google/cadvisor
//! `manager/container.go`).
//!
//! All of this is computed from the cache when an autoscaler asks. There are no events in between.
//!
//! Simplifications: the metrics of a lost node's pods are missing from when the Node is not Ready,
//! not from the next collection. The requests to metrics-server take no time.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Arc, PoisonError, RwLock};

use clustersim_base::digest::stable_hash;
use clustersim_base::{Duration, Name, SortedMap, Time};
use clustersim_objects::{ContainerState, ContainerStatus, Key, Pod};
use clustersim_protocol::client::Cache;
use clustersim_protocol::wire::container::{PodIdentity, entry_name, names};
use clustersim_protocol::wire::usage::{Level, Usage};

use super::endpoints::Endpoints;
use super::hits::Hits;
use super::replicas::Sample;

/// The shortest time between two looks of cAdvisor at a container, and by how much it can be longer
/// (kubelet flag `--housekeeping-interval`; cAdvisor's limit of 15 s).
const HOUSEKEEPING: Duration = Duration::from_secs(10);
const HOUSEKEEPING_SPREAD: Duration = Duration::from_secs(5);
/// How often metrics-server collects (its manifest, `--metric-resolution=15s`).
const RESOLUTION: Duration = Duration::from_secs(15);
/// When it collects for the first time. Any value below the resolution will do (ours).
const PHASE: Time = Time::from_millis(7_500);
/// The window of a metric that is not a resource (k/k `podautoscaler/metrics/client.go`).
const DEFAULT_WINDOW: Duration = Duration::from_secs(60);

/// What a run's scenario says about metrics.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct MetricSources {
    /// The start of the run, from which the time of named metrics counts.
    pub start: Time,
    /// By `NAME` or `NAMESPACE/NAME` of the workload.
    pub usage: SortedMap<Name, WorkloadUsage>,
    /// It takes precedence over `usage`.
    pub given: GivenUsage,
    pub traffic: Vec<RequestSource>,
    /// Metrics of the types `Pods`, `Object` and `External`, by name.
    pub named: BTreeMap<Name, NamedSource>,
    /// The times in which no API for metrics responds.
    pub outages: Vec<Range<Time>>,
}

/// What the containers of a workload use.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct WorkloadUsage {
    pub default: Usage,
    /// The usage of containers that have an entry of their own, by name.
    pub containers: SortedMap<Name, Usage>,
}

/// The usage that faults and annotations give while a run goes on, by `NAMESPACE/WORKLOAD` or
/// `NAMESPACE/WORKLOAD/POD`. The simulated host writes it, between two steps of actors.
#[derive(Clone, Debug, Default)]
pub struct GivenUsage {
    usage: Arc<RwLock<SortedMap<String, Arc<WorkloadUsage>>>>,
    hits: Arc<std::sync::Mutex<Hits>>,
}

impl PartialEq for GivenUsage {
    fn eq(&self, other: &GivenUsage) -> bool {
        Arc::ptr_eq(&self.usage, &other.usage) || (self.is_empty() && other.is_empty())
    }
}

impl GivenUsage {
    pub fn hits(&self) -> std::sync::MutexGuard<'_, Hits> {
        self.hits.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn set(&self, key: String, usage: Option<WorkloadUsage>) {
        let mut all = self.usage.write().unwrap_or_else(PoisonError::into_inner);
        all.remove(&key);
        all.extend(usage.map(|usage| (key, Arc::new(usage))));
    }

    pub fn is_empty(&self) -> bool {
        let hits = self.hits();
        !hits.assumes_all && hits.is_empty() && self.usage.read().unwrap_or_else(PoisonError::into_inner).is_empty()
    }

    fn of(&self, PodIdentity { namespace, pod, workload, .. }: &PodIdentity) -> Option<Arc<WorkloadUsage>> {
        let all = Some(self.usage.read().unwrap_or_else(PoisonError::into_inner)).filter(|all| !all.is_empty())?;
        let of_workload = names(workload).find_map(|name| all.get(&format!("{namespace}/{name}")));
        of_workload.or_else(|| all.get(&format!("{namespace}/{workload}/{pod}"))).cloned()
    }
}

impl WorkloadUsage {
    fn of(&self, container: &ContainerStatus) -> &Usage {
        let entry = entry_name(self.containers.keys(), &container.name, &container.image);
        self.containers.get(entry).unwrap_or(&self.default)
    }

    /// Whether any container has a use of CPU or memory.
    pub fn is_known(&self) -> bool {
        self.containers.values().chain([&self.default]).any(|usage| usage.cpu.is_some() || usage.memory.is_some())
    }
}

/// Requests to a Service.
#[derive(Clone, Debug, PartialEq)]
pub struct RequestSource {
    pub service: Key,
    /// Thousandths of a request per second.
    pub rate_milli: u64,
    pub start: Time,
    pub end: Time,
}

/// The value of a named metric.
#[derive(Clone, Debug, PartialEq)]
pub enum NamedSource {
    /// A value over the time of the run, in thousandths. Each pod has the same.
    Level(Level),
    /// The requests per second to a Service. `None`: to all of them. Each pod has those that it
    /// receives.
    Requests(Option<Key>),
}

impl MetricSources {
    /// Whether the scenario says what any container uses. Otherwise the cluster has no
    /// metrics-server.
    pub fn has_usage(&self) -> bool {
        self.usage.values().any(WorkloadUsage::is_known) || !self.given.is_empty()
    }

    fn planned(&self, pod: &PodIdentity) -> Option<&WorkloadUsage> {
        let own = self.usage.get(format!("{}/{}", pod.namespace, pod.workload).as_str());
        own.filter(|own| own.is_known()).or_else(|| self.usage.get(&pod.workload))
    }
}

/// Everything that decides about the metrics at a time.
pub struct MetricsPipeline<'a> {
    pub sources: &'a MetricSources,
    pub endpoints: &'a Endpoints,
    pub cache: &'a Cache,
}

impl MetricsPipeline<'_> {
    /// The usage of each pod as metrics-server returns it at `now`: CPU in thousandths of a core,
    /// or memory in thousandths of a byte. `container`: only of this container.
    pub fn resource(&self, pods: &[&Pod], resource: &str, container: Option<&str>, now: Time) -> Vec<Option<Sample>> {
        let collected = last_collection(now);
        let sample = |pod: &&Pod| collected.and_then(|at| self.pod(pod, resource, container, at));
        pods.iter().map(sample).collect()
    }

    fn pod(&self, pod: &Pod, resource: &str, only: Option<&str>, collected: Time) -> Option<Sample> {
        let node = self.cache.node(pod.node.as_ref()?)?;
        if !node.is_ready() {
            return None;
        }
        let identity = PodIdentity::of(pod);
        let given = self.sources.given.of(&identity);
        let workload = given.as_deref().or_else(|| self.sources.planned(&identity));
        let hits = self.sources.given.hits();
        let mut total: Option<Sample> = None;
        for status in pod.status.init_container_statuses.iter().chain(&pod.status.container_statuses) {
            let ContainerState::Running { started_at } = status.state else { continue };
            let looks = Looks::at(&pod.meta.uid, &status.name, started_at);
            // A pod has metrics only if all of its containers have.
            let (before, last) = looks.last_two(collected)?;
            if only.is_some_and(|only| *status.name != *only) {
                continue;
            }
            let is_first = pod.spec.containers.first().is_some_and(|first| first.name == status.name);
            let usage = hits.complete(
                workload.map_or(&Usage::default(), |workload| workload.of(status)),
                &identity,
                &status.image,
                is_first,
            );
            let requests = |from: Time, to: Time| {
                let ip = pod.status.pod_ip;
                ip.map_or(0, |ip| self.endpoints.requests(None, ip, from, to) + hits.rate(ip, from, to))
            };
            let (from, to) = (before.since(started_at), last.since(started_at));
            let value_milli = match resource {
                "cpu" => {
                    let wanted = usage.cpu.as_ref()?.mean(from, to, requests(before, last)).div_ceil(1_000_000);
                    wanted.min(cpu_limit_milli(pod, &status.name))
                }
                "memory" => usage.memory.as_ref()?.at(to, requests(before, last)).saturating_mul(1000),
                _ => return None,
            };
            let value_milli = i64::try_from(value_milli).unwrap_or(i64::MAX);
            let sample = Sample { value_milli, at: last, window: last.since(before) };
            total = Some(match total {
                None => sample,
                Some(sum) => {
                    let oldest = if sample.at < sum.at { sample } else { sum };
                    Sample { value_milli: sum.value_milli.saturating_add(value_milli), ..oldest }
                }
            });
        }
        total
    }

    /// A named metric of each pod that runs. `None` if the scenario has no such metric.
    pub fn of_pods(&self, pods: &[&Pod], name: &str, now: Time) -> Option<Vec<Option<Sample>>> {
        let source = self.sources.named.get(name)?;
        let at = last_collection(now)?;
        let value = |pod: &Pod| match source {
            NamedSource::Level(level) => level.at(at.since(self.sources.start), 0),
            NamedSource::Requests(service) => {
                let before = at - RESOLUTION;
                pod.status.pod_ip.map_or(0, |ip| self.endpoints.requests(service.as_ref(), ip, before, at))
            }
        };
        let sample = |pod: &&Pod| {
            let runs = pod.status.start_time.is_some_and(|started| started <= at) && pod.status.pod_ip.is_some();
            runs.then(|| Sample { value_milli: to_i64(value(pod)), at, window: DEFAULT_WINDOW })
        };
        Some(pods.iter().map(sample).collect())
    }

    /// The value of a named metric as a whole, in thousandths. `None` if the scenario has no such
    /// metric.
    pub fn total(&self, name: &str, now: Time) -> Option<i64> {
        let at = last_collection(now)?;
        Some(to_i64(match self.sources.named.get(name)? {
            NamedSource::Level(level) => level.at(at.since(self.sources.start), 0),
            NamedSource::Requests(service) => {
                let wanted = |source: &&RequestSource| {
                    (source.start..source.end).contains(&at)
                        && service.as_ref().is_none_or(|service| source.service == *service)
                };
                self.sources.traffic.iter().filter(wanted).map(|source| source.rate_milli).sum()
            }
        }))
    }
}

/// The CPU limit of a container, in thousandths of a core. The kernel lets it use no more.
fn cpu_limit_milli(pod: &Pod, container: &str) -> u64 {
    let mut all = pod.spec.init_containers.iter().chain(&pod.spec.containers);
    let limits = all.find(|one| *one.name == *container).map(|one| &one.resources.limits);
    let limit = limits.and_then(|limits| limits.get("cpu")).map(|limit| limit.milli_value());
    limit.map_or(u64::MAX, i64::unsigned_abs)
}

fn to_i64(value: u64) -> i64 {
    i64::try_from(value).unwrap_or(i64::MAX)
}

/// When metrics-server last collected. `None` before the first time.
fn last_collection(now: Time) -> Option<Time> {
    let since = (now >= PHASE).then(|| now.since(PHASE))?;
    Some(PHASE + RESOLUTION * (since.nanos() / RESOLUTION.nanos()))
}

/// When cAdvisor looks at a container: at a regular interval from its start.
struct Looks {
    started: Time,
    every: Duration,
}

impl Looks {
    fn at(uid: &str, container: &str, started: Time) -> Looks {
        let spread = stable_hash(&(uid, container)) % HOUSEKEEPING_SPREAD.nanos();
        Looks { started, every: HOUSEKEEPING + Duration::from_nanos(spread) }
    }

    /// The last look up to this time. `None` before the first one.
    fn last(&self, until: Time) -> Option<Time> {
        let count = until.since(self.started).nanos() / self.every.nanos();
        (until > self.started && count > 0).then(|| self.started + self.every * count)
    }

    /// The two values from which metrics-server computes the usage after it has collected at this
    /// time.
    fn last_two(&self, collected: Time) -> Option<(Time, Time)> {
        let last = self.last(collected)?;
        // For a container that is younger than the resolution, its start is the first value.
        if last.since(self.started) < RESOLUTION {
            return Some((self.started, last));
        }
        let earlier = (1..).map(|times| collected.since(self.started).saturating_sub(RESOLUTION * times));
        let before = earlier
            .take_while(|age| *age > Duration::ZERO)
            .find_map(|age| self.last(self.started + age).filter(|before| *before < last));
        Some((before.unwrap_or(self.started), last))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_container_has_metrics_10_to_30_seconds_after_its_start() {
        for nth in 0..200u64 {
            let started = Time::from_secs(1_000) + Duration::from_millis(nth * 77);
            let looks = Looks::at(&format!("pod-{nth}"), "main", started);
            let seen = (0..600).map(|tenths| started + Duration::from_millis(tenths * 100));
            let first = seen.into_iter().find(|now| looks.last_two(last_collection(*now).unwrap()).is_some()).unwrap();
            let delay = first.since(started);
            assert!(delay >= Duration::from_secs(10) && delay <= Duration::from_secs(30), "{delay}");
            let (before, last) = looks.last_two(started + Duration::from_secs(300)).unwrap();
            let window = last.since(before);
            assert!(window >= Duration::from_secs(10) && window <= Duration::from_secs(30), "{window}");
        }
    }
}
