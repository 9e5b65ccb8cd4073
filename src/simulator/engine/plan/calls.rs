//! What a plan says about calls between services, and about hosts outside the cluster.

use std::sync::Arc;

use clustersim_base::{Duration, Name, SortedMap, Time};
use clustersim_clients::network::names::Meaning;
pub use clustersim_clients::traffic::OutlierDetection;
pub use clustersim_clients::traffic::requester::Policy as CallPolicy;
pub use clustersim_containers::docker::program::Without;
use clustersim_controllers::autoscaler::metrics::RequestSource;
use clustersim_objects::service::selects;
use clustersim_objects::{Key, Kind, Object};
pub use clustersim_protocol::wire::calls::Callee;
use clustersim_protocol::wire::container::ProbeKind;

use super::{Behaviour, Fault, Plan, Target, Traffic};
use crate::models::distribution::Distribution;

/// A call that a container makes for its requests.
#[derive(Clone, Debug, PartialEq)]
pub struct Call {
    /// The host as the application writes it. [`Plan::callee`] says what it stands for.
    pub host: Name,
    pub port: Option<u16>,
    /// Whether the request is answered even if the call fails.
    pub is_optional: bool,
    /// The mean number of calls for each request, in thousandths.
    pub per_request_milli: u64,
    pub policy: CallPolicy,
    /// The most open calls of one pod. Further ones fail at once.
    pub max_concurrent: Option<u32>,
    pub outliers: Option<OutlierDetection>,
    /// If set, the call is made only for requests that come straight from this entry of
    /// [`Plan::traffic`].
    pub entry: Option<usize>,
}

impl Call {
    /// The default timeout of a route in Envoy (`config.route.v3.RouteAction.timeout`).
    pub const TIMEOUT: Duration = Duration::from_secs(15);

    /// One required call for each request, without retries.
    pub fn new(host: Name, port: Option<u16>) -> Call {
        Call {
            host,
            port,
            is_optional: false,
            per_request_milli: 1000,
            policy: CallPolicy { timeout: Call::TIMEOUT, keep_alive: 0, retries: None },
            max_concurrent: None,
            outliers: None,
            entry: None,
        }
    }
}

/// Something that a container asks apart from its requests.
#[derive(Clone, Debug, PartialEq)]
pub struct Need {
    pub on: Needed,
    pub uses: Vec<NeedUse>,
    /// Whether the process exits without it, as on a Docker host.
    pub without: Without,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Needed {
    Call(Arc<Call>),
    /// A container of the same pod, which must run and have started up.
    Container(Name),
}

/// When a container asks for what it needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NeedUse {
    /// The process waits for an answer before it does anything else.
    Start,
    /// All the time.
    Running,
    Probe(ProbeKind),
}

/// A host outside the cluster is down, slow, or answers with errors.
#[derive(Clone, Debug, PartialEq)]
pub struct ExternalTrouble {
    pub on: ExternalHost,
    pub down: Option<Down>,
    /// Replaces its usual latency.
    pub latency: Option<Distribution>,
    /// The probability of an error, from 0 to 1.
    pub error_rate: f64,
}

/// How a host is down.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Down {
    Refused,
    Silent,
}

/// A key of [`Plan::external`].
#[derive(Clone, Debug, PartialEq)]
pub struct ExternalHost(pub Name);

impl Target for ExternalHost {
    fn names(&self, _machines: &[Name]) -> Vec<Name> {
        vec![self.0.clone()]
    }
}

/// The Service that a host name stands for in this namespace, and the pod if it names one of a
/// StatefulSet. `exists` decides between `SERVICE.NAMESPACE` and `POD.SERVICE`. `None` if the name
/// can't be that of a Service.
pub fn service_of_host<'h>(
    host: &'h str,
    namespace: &str,
    exists: &dyn Fn(&Key) -> bool,
) -> Option<(Key, Option<&'h str>)> {
    let host = host.trim_end_matches('.');
    let short = host.strip_suffix(".svc.cluster.local").or(host.strip_suffix(".svc"));
    let service = |namespace: &str, name: &str| Key::new(Kind::Service, namespace, name);
    let is_pod = |label: &str| label.rsplit_once('-').is_some_and(|(_, number)| number.parse::<u32>().is_ok());
    match short.unwrap_or(host).split('.').collect::<Vec<_>>()[..] {
        [name] if short.is_none() => Some((service(namespace, name), None)),
        [pod, name] if short.is_none() && is_pod(pod) && !exists(&service(name, pod)) => {
            Some((service(namespace, name), Some(pod)))
        }
        [name, namespace] => Some((service(namespace, name), None)),
        [pod, name, namespace] if is_pod(pod) => Some((service(namespace, name), Some(pod))),
        _ => None,
    }
}

/// The Service that leads to the API servers.
pub fn api_service() -> Key {
    Key::new(Kind::Service, "default", "kubernetes")
}

/// Whether a pod in this namespace reaches the API servers under this name.
pub fn is_api_server(host: &str, namespace: &str) -> bool {
    service_of_host(host, namespace, &|_| true) == Some((api_service(), None))
}

/// The most calls that a request makes one below the other.
pub(crate) const DEEPEST: usize = 16;

impl Traffic {
    /// The rates in thousandths per second, each with the times from and until which it holds.
    pub fn rates(&self) -> impl Iterator<Item = (Time, Time, u64)> {
        let ends = self.curve.iter().skip(1).map(|(at, _)| *at).chain([Time::NEVER]);
        let steps = self.curve.iter().zip(ends).map(|((from, rate), until)| (*from, until, *rate));
        let all = steps.chain(self.curve.is_empty().then_some((self.start, self.end, self.rate_milli)));
        all.map(|(from, until, rate)| (from.max(self.start), until.min(self.end), rate)).filter(|it| it.0 < it.1)
    }

    pub fn rate_at(&self, at: Time) -> u64 {
        if !(self.start..self.end).contains(&at) {
            return 0;
        }
        let step = self.curve.partition_point(|(from, _)| *from <= at).checked_sub(1);
        step.map_or(if self.curve.is_empty() { self.rate_milli } else { 0 }, |step| self.curve[step].1)
    }
}

impl Plan {
    /// The behaviours of workloads, and those that faults give them.
    pub fn all_behaviours(&self) -> impl Iterator<Item = &Behaviour> {
        let changed = self.faults.iter().filter_map(|planned| match &planned.fault {
            Fault::NewBehaviour(new) => Some(&*new.behaviour),
            _ => None,
        });
        self.behaviours.values().chain(changed)
    }

    /// Whether any container has calls, needs or errors of its own.
    pub fn has_calls(&self) -> bool {
        self.all_behaviours().any(Behaviour::has_calls)
    }

    /// What a host stands for if a pod of this namespace calls it, and the pod that it names. A
    /// name that can't be that of a Service is [`Callee::External`], even if the plan doesn't know
    /// it.
    pub fn callee<'h>(&self, host: &'h str, namespace: &str) -> (Callee, Option<&'h str>) {
        let exists = |key: &Key| self.manifests().any(|object| object.kind() == Kind::Service && object.key() == *key);
        match service_of_host(host, namespace, &exists).filter(|_| !self.external.contains_key(host)) {
            Some((service, pod)) => (self.alias(&service).unwrap_or(Callee::Service(service)), pod),
            None => (Callee::External(Name::new(host)), None),
        }
    }

    /// What a Service of the type ExternalName stands for.
    fn alias(&self, service: &Key) -> Option<Callee> {
        let mut aliases = self.manifests().filter_map(Object::as_service).filter(|it| it.spec.kind == "ExternalName");
        let found =
            aliases.find(|it| *it.meta.namespace == *service.namespace() && *it.meta.name == *service.name())?;
        let name = found.spec.rest.get("externalName")?.as_str()?.trim_end_matches('.');
        Some(match Meaning::of(name) {
            Meaning::Service(service) | Meaning::Member { service, .. } => Callee::Service(service),
            Meaning::Nothing | Meaning::Outside => Callee::External(Name::new(name)),
        })
    }

    /// The load on each Service: that of `traffic`, and the calls that follow from it if none
    /// fails.
    pub fn request_sources(&self) -> Vec<RequestSource> {
        let (has_calls, mut calls, mut all) = (self.has_calls(), SortedMap::new(), Vec::new());
        for (entry, source) in self.traffic.iter().enumerate() {
            let mut shares = SortedMap::from([(source.service.clone(), 1.0)]);
            let mut level = shares.clone();
            for depth in 0..if has_calls { DEEPEST } else { 0 } {
                for (service, share) in std::mem::take(&mut level) {
                    let own = calls.entry(service).or_insert_with_key(|service| self.calls_of(service));
                    let is_made = |call: &Call| call.entry.is_none_or(|only| only == entry && depth == 0);
                    for (callee, call) in own.iter().filter(|(callee, call)| is_made(call) && *callee != source.service)
                    {
                        let more = share * call.per_request_milli as f64 / 1000.0;
                        *level.entry(callee.clone()).or_default() += more;
                        *shares.entry(callee.clone()).or_default() += more;
                    }
                }
            }
            for (service, share) in shares {
                all.extend(source.rates().map(|(start, end, rate)| RequestSource {
                    service: service.clone(),
                    rate_milli: (rate as f64 * share) as u64,
                    start,
                    end,
                }));
            }
        }
        all
    }

    /// The calls to other Services that the first workload behind a Service makes.
    fn calls_of(&self, service: &Key) -> Vec<(Key, Arc<Call>)> {
        let near = || self.manifests().filter(|object| *object.meta().namespace == *service.namespace());
        let found = near().filter_map(Object::as_service).find(|found| *found.meta.name == *service.name());
        let is_selected = |object: &&Object| {
            found.zip(object.pod_labels()).is_some_and(|(found, labels)| selects(&found.spec.selector, labels))
        };
        let behaviour = near()
            .filter(is_selected)
            .find_map(|object| super::behaviour_of(&self.behaviours, service.namespace(), &object.meta().name));
        let containers = behaviour.into_iter().flat_map(|it| [it].into_iter().chain(it.containers.values()));
        let calls = containers.filter_map(|it| it.calls.as_deref()).next().unwrap_or_default();
        let to_service = |call: &Arc<Call>| {
            let (callee, _) = self.callee(&call.host, service.namespace());
            Some((callee.service().filter(|callee| *callee != service)?.clone(), call.clone()))
        };
        calls.iter().filter_map(to_service).collect()
    }
}
