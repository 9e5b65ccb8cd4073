//! Answers what the tools in a pod ask the network. The answer is found at once, and changes
//! nothing.

use std::net::Ipv4Addr;

use clustersim_base::Time;
use clustersim_base::{Cause, Duration, Order};
use clustersim_clients::network::names::{Meaning, Resolver};
use clustersim_clients::network::ports::Port;
use clustersim_containers::shell::network::{Answer, Lookup, NoAddress, OUTSIDE, Question, Reply};
use clustersim_objects::pod::PodIp;
use clustersim_objects::{Key, Pod, Service};
use clustersim_protocol::wire::blockage::Blockage;
use clustersim_protocol::wire::reasons::Setback;
use serde_json::Value;

use super::super::Run;
use super::responses::Inquiry;
use super::service::{Arrival, view};
use super::{Progress, Sender, Stop, Walk, api_server};
use crate::host::sim::SimHost;

/// The usual address of the cluster's DNS.
const DNS_ADDRESS: &str = "10.96.0.10";
/// What has a name or an address.
#[derive(Clone)]
pub(super) enum Found {
    Service(Key),
    Pods(Vec<PodIp>),
    /// A host of the scenario's `external`, or of a route.
    Outside,
}

impl SimHost {
    fn dns_address(&self) -> &str {
        self.way.objects.service(&self.plan.networking.dns.service).map_or(DNS_ADDRESS, |it| &it.spec.cluster_ip)
    }

    /// The file `/etc/resolv.conf` of a pod.
    pub(in crate::host::sim) fn resolv_conf(&self, pod: &Pod) -> String {
        Resolver::of(&pod.meta.namespace, &pod.spec, &self.plan.networking.dns.searches).text(self.dns_address())
    }

    /// The answer for a pod, and the pods that its request has reached. `number` counts the
    /// questions, so that each has its own random draws. `run` is set for `kubectl exec`.
    pub(in crate::host::sim) fn ask(
        &self,
        (now, number): (Time, u64),
        run: Option<&Run>,
        pod: &Pod,
        question: &Question,
    ) -> (Answer, Vec<PodIp>) {
        let machine =
            pod.node.as_ref().and_then(|node| self.way.machines.get(node)).copied().unwrap_or(self.way.outside);
        let from = Sender {
            machine,
            pod: self.runtimes.get(&machine).and_then(|runtime| runtime.address(&pod.meta.uid)),
            is_external: false,
        };
        self.inquire((now, number), run, &|inquiry| inquiry.answer(from, pod, question))
    }
}

impl Run {
    pub fn ask(&self, pod: &Pod, question: &Question, number: u64) -> (Answer, Vec<PodIp>) {
        self.engine.host.ask((self.engine.now(), number), Some(self), pod, question)
    }
}

impl Inquiry<'_> {
    pub(super) fn answer(&mut self, from: Sender, pod: &Pod, question: &Question) -> Answer {
        self.is_local = question.is_local();
        let walk = &mut self.walk;
        let host = question.host.as_str();
        let (takes, result) = walk.resolve(from, pod, host);
        let found = if host.parse::<Ipv4Addr>().is_ok() {
            walk.at_address(from, pod, host)
        } else {
            result.as_ref().ok().map(|(_, found)| found.clone())
        };
        // A user reads why a name is missing. A script would wait for it in vain.
        let is_unanswered = result.as_ref().is_err_and(|error| !error.is_answer);
        if self.run.is_none() && !is_unanswered && walk.is_beyond(host, found.as_ref()) {
            return Answer::assumed(question);
        }
        let result = result.map(|(name, found)| (name, walk.addresses(&found)));
        let lookup = Lookup { server: walk.host.dns_address().to_owned(), takes, result };
        let asks_api = matches!(&found, Some(Found::Service(key)) if api_server::is_behind(key));
        let doubt = if asks_api { question.request.as_ref().and_then(api_server::doubt) } else { None };
        let reply = question.port.filter(|_| lookup.result.is_ok()).map(|port| match found {
            Some(found) => self.connect(from, (host, found), port, question.request.as_ref()),
            None => Reply::Dropped(format!("nothing has the address {host}")),
        });
        Answer { lookup, reply, doubt }
    }
}

fn has_address(service: &Service, address: &str) -> bool {
    let outer = service.status.get("loadBalancer").map(|status| &status["ingress"][0]["ip"]);
    service.spec.cluster_ip == address || outer.is_some_and(|it| it == address)
}

impl Walk<'_> {
    /// What a host stands for that needs no look-up.
    fn at_address(&self, from: Sender, pod: &Pod, host: &str) -> Option<Found> {
        if ["localhost", "127.0.0.1", "0.0.0.0", &*pod.meta.name].contains(&host) {
            return Some(Found::Pods(vec![from.pod?]));
        }
        let ip = PodIp(host.parse::<Ipv4Addr>().ok()?.into());
        let service = self.host.way.objects.services().filter(|it| has_address(it.1, host)).map(|it| it.0).min();
        let is_pod = self.host.pod(ip).is_some_and(|(_, machine)| self.pod_at(machine, ip).is_some());
        let outside = (host == OUTSIDE || self.host.plan.external.contains_key(host)).then_some(Found::Outside);
        service.cloned().map(Found::Service).or(is_pod.then(|| Found::Pods(vec![ip]))).or(outside)
    }

    /// Whether a host may exist in reality, although the simulation has nothing behind it.
    fn is_beyond(&self, host: &str, found: Option<&Found>) -> bool {
        let objects = &self.host.way.objects;
        let has_namespace =
            |namespace: &str| namespace == "default" || objects.services().any(|(key, _)| key.namespace() == namespace);
        let is_complete = self.host.plan.served.is_some() && self.host.plan.imported.is_none();
        match (found, &Vec::from_iter(host.split('.'))[..]) {
            (Some(Found::Service(key)), _) => {
                key.name() != "kubernetes"
                    && objects.service(key).is_some_and(|service| service.spec.selector.is_empty())
                    && objects.endpoints(key).next().is_none()
            }
            (Some(Found::Pods(_) | Found::Outside), _) => false,
            (None, ["kubernetes" | "kube-dns", ..]) => true,
            (None, [_]) => false,
            (None, [_, namespace, "svc", ..] | [_, _, namespace, "svc", ..]) => {
                !is_complete && !has_namespace(namespace)
            }
            (None, [_, last]) => !has_namespace(last) && objects.services().all(|(key, _)| key.name() != *last),
            (None, _) => true,
        }
    }

    /// What a complete name stands for.
    fn find(&self, name: &str, resolver: &Resolver) -> Option<Found> {
        let objects = &self.host.way.objects;
        let (key, member) = match Meaning::of(name) {
            Meaning::Service(service) if resolver.asks_cluster => (service, None),
            Meaning::Member { service, host } if resolver.asks_cluster => (service, Some(host)),
            Meaning::Outside => {
                let is_routed = objects.routes.iter().any(|it| !it.host.is_empty() && it.has_host(name));
                return (is_routed || self.host.plan.external.contains_key(name)).then_some(Found::Outside);
            }
            Meaning::Service(_) | Meaning::Member { .. } | Meaning::Nothing => return None,
        };
        let spec = &objects.service(&key)?.spec;
        if spec.kind == "ExternalName" {
            // Only one alias is followed, so that aliases can't form a loop.
            let alias = spec.rest.get("externalName").and_then(Value::as_str)?.trim_end_matches('.');
            let is_alias = |key: &Key| objects.service(key).is_some_and(|it| it.spec.kind == "ExternalName");
            return match Meaning::of(alias) {
                Meaning::Outside => Some(Found::Outside),
                Meaning::Service(key) | Meaning::Member { service: key, .. } if is_alias(&key) => None,
                Meaning::Service(_) | Meaning::Member { .. } | Meaning::Nothing => self.find(alias, resolver),
            };
        } else if spec.cluster_ip != "None" && member.is_none() {
            return Some(Found::Service(key));
        }
        let is_named = |pod: &Pod, host: &str| {
            let field = |name: &str| pod.spec.rest.get(name).and_then(Value::as_str);
            let is_of_set = pod.meta.controller().is_some_and(|it| it.kind == "StatefulSet");
            (field("hostname") == Some(host) && field("subdomain") == Some(key.name()))
                || (is_of_set && pod.meta.name == host)
        };
        let ready = objects.endpoints(&key).filter(|it| it.conditions.ready);
        let named = ready
            .filter(|it| member.as_ref().is_none_or(|host| objects.pod_of(it).is_some_and(|pod| is_named(pod, host))));
        let mut pods: Vec<PodIp> = named.filter_map(|it| it.addresses.first().copied()).collect();
        pods.order();
        (!pods.is_empty()).then_some(Found::Pods(pods))
    }

    fn addresses(&self, found: &Found) -> Vec<String> {
        match found {
            Found::Service(key) => {
                self.host.way.objects.service(key).iter().map(|it| it.spec.cluster_ip.to_string()).collect()
            }
            Found::Pods(pods) => pods.iter().map(PodIp::to_string).collect(),
            Found::Outside => vec![OUTSIDE.to_owned()],
        }
    }

    /// Runs a look-up to its end, without advancing the cluster. Also returns how long it takes.
    fn resolve(&mut self, from: Sender, pod: &Pod, host: &str) -> (Duration, Result<(String, Found), NoAddress>) {
        let literal = host.parse::<Ipv4Addr>().ok().map(|ip| Found::Pods(vec![PodIp(ip.into())]));
        if let Some(found) = literal.or_else(|| self.at_address(from, pod, host)) {
            return (Duration::ZERO, Ok((host.to_owned(), found)));
        }
        let search = self.search(from, pod, host, &|name, resolver| self.find(name, resolver).is_some());
        let (mut progress, mut takes) = (Progress::default(), Duration::ZERO);
        while let Err(stop) = self.look_up(from, &search, &mut progress) {
            if !stop.is_silent {
                let is_answer = matches!(stop.blockage(), Some(Blockage::UnknownName { .. }));
                let mut why = self.words(&stop, "");
                if is_answer && host.contains('.') && !host.contains(".svc") {
                    why += "; outside the cluster, only the hosts of routes and of the scenario's \"external\" exist";
                }
                return (takes, Err(NoAddress { is_answer, why }));
            }
            takes += search.resolver.timeout;
        }
        let name = search.name().expect("a look-up succeeds only with a name");
        (takes, Ok((name.to_string(), self.find(name, &search.resolver).expect("the name was found above"))))
    }

    /// A connection to the address of a pod.
    pub(super) fn at_pod(&self, from: Sender, ip: PodIp, port: u16) -> Result<Arrival, Reply> {
        let found = self.host.pod(ip).and_then(|(_, machine)| Some((machine, self.pod_at(machine, ip)?)));
        let (machine, pod) = found.ok_or_else(|| Reply::Dropped(format!("no pod has the address {ip}")))?;
        if let Some(stop) = self.denial(from, Some((pod, ip, machine)), view(pod, ip), Port::tcp(port)) {
            return Err(self.failure(&stop, ""));
        }
        Ok(Arrival { pod: ip, machine, cause: Cause::NONE })
    }

    pub(super) fn failure(&self, stop: &Stop, host: &str) -> Reply {
        let why = self.words(stop, host);
        if stop.is_silent { Reply::Dropped(why) } else { Reply::Refused(why) }
    }

    pub(super) fn words(&self, stop: &Stop, host: &str) -> String {
        match stop.blockage() {
            Some(blockage) => blockage.to_string(),
            None if stop.setback == Setback::NoEndpoint => format!("{host} has no ready endpoint on this port"),
            None if stop.is_silent => format!("the node of a pod of {host} does not answer"),
            None => format!("a pod of {host} does not serve"),
        }
    }
}
