//! Answers what a user in a pod asks the network, for `kubectl exec`. The run does not change.

use std::net::Ipv4Addr;

use clustersim_base::random::Seed;
use clustersim_base::{Cause, Duration, Order};
use clustersim_clients::network::controllers::is_ingress_controller;
use clustersim_clients::network::names::{Meaning, Resolver};
use clustersim_clients::network::ports::{Port, Protocol};
use clustersim_containers::shell::network::{Lookup, NoAddress, Reply};
use clustersim_objects::pod::PodIp;
use clustersim_objects::{Key, Kind, Pod, Service};
use clustersim_protocol::wire::blockage::Blockage;
use clustersim_protocol::wire::reasons::Setback;
use serde_json::Value;

use super::super::Run;
use super::service::{Arrival, Entrance, view};
use super::{Memory, Progress, Sender, Stop, Walk};
use crate::engine::plan::Url;

/// The usual address of the cluster's DNS.
const DNS_ADDRESS: &str = "10.96.0.10";
/// The address of every host outside the cluster. It is reserved for tests (RFC 2544).
const OUTSIDE: &str = "198.19.0.1";

/// What has a name or an address.
enum Found {
    Service(Key),
    Pods(Vec<PodIp>),
    /// A host of the scenario's `external`, or of a route.
    Outside,
}

impl Run {
    /// `number` counts the questions, so that each has its own random draws.
    fn ask<T>(&self, pod: &Pod, number: u64, ask: impl FnOnce(&mut Walk<'_>, Sender) -> T) -> Option<T> {
        let (host, now) = (&self.engine.host, self.engine.now());
        let machine = *host.way.machines.get(pod.node.as_ref()?)?;
        let from = Sender { machine, pod: Some(pod.status.pod_ip?), is_external: false };
        let mut memory = Memory::new(Seed(self.plan.seed).stream(&format!("question {number} at {}", now.nanos())));
        Some(ask(&mut Walk { host, memory: &mut memory, now, client: None, draws: None, backend: None }, from))
    }

    fn dns_address(&self) -> &str {
        let service = self.engine.host.way.objects.service(&self.plan.networking.dns.service);
        service.map_or(DNS_ADDRESS, |it| &it.spec.cluster_ip)
    }

    /// The file `/etc/resolv.conf` of a pod.
    pub fn resolv_conf(&self, pod: &Pod) -> String {
        Resolver::of(&pod.meta.namespace, &pod.spec, &self.plan.networking.dns.searches).text(self.dns_address())
    }

    /// `None` if the pod has no address.
    pub fn look_up(&self, pod: &Pod, host: &str, number: u64) -> Option<Lookup> {
        self.ask(pod, number, |walk, from| {
            let (takes, result) = walk.resolve(from, pod, host);
            let result = result.map(|(name, found)| (name, walk.addresses(&found)));
            Lookup { server: self.dns_address().to_owned(), takes, result }
        })
    }

    /// What happens to a connection from a pod, after the look-up of `host` has succeeded.
    pub fn connect(
        &self,
        pod: &Pod,
        (host, port): (&str, u16),
        request: Option<(&str, &str)>,
        number: u64,
    ) -> Option<Reply> {
        self.ask(pod, number, |walk, from| {
            let url = request.map(|(host, path)| Url { host: host.into(), path: path.into(), has_controller: false });
            let resolver = Resolver::of(&pod.meta.namespace, &pod.spec, &self.plan.networking.dns.searches);
            let named = || resolver.candidates(host).iter().find_map(|it| walk.find(&it.0, &resolver));
            match walk.at_address(from, pod, host).or_else(named) {
                Some(found) => walk.reply(from, (host, found), port, url.as_ref()),
                None => Reply::Dropped(format!("nothing has the address {host}")),
            }
        })
    }
}

fn has_address(service: &Service, address: &str) -> bool {
    let outer = service.status.get("loadBalancer").map(|status| &status["ingress"][0]["ip"]);
    service.spec.cluster_ip == address || outer.is_some_and(|it| it == address)
}

impl Walk<'_> {
    /// What a host stands for that needs no look-up.
    fn at_address(&self, from: Sender, pod: &Pod, host: &str) -> Option<Found> {
        if ["localhost", "127.0.0.1", &*pod.meta.name].contains(&host) {
            return Some(Found::Pods(vec![from.pod?]));
        }
        let ip = PodIp(host.parse::<Ipv4Addr>().ok()?.into());
        let service = self.host.way.objects.services().filter(|it| has_address(it.1, host)).map(|it| it.0).min();
        let is_pod = self.host.pod(ip).is_some_and(|(_, machine)| self.pod_at(machine, ip).is_some());
        let outside = (host == OUTSIDE || self.host.plan.external.contains_key(host)).then_some(Found::Outside);
        service.cloned().map(Found::Service).or(is_pod.then(|| Found::Pods(vec![ip]))).or(outside)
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

    fn reply(&mut self, from: Sender, (host, found): (&str, Found), port: u16, url: Option<&Url>) -> Reply {
        let arrival = match found {
            Found::Service(key) if key == Key::new(Kind::Service, "default", "kubernetes") && port == super::HTTPS => {
                return self.outside(from, "the API server", port);
            }
            Found::Service(key) => {
                let to = self.dialled(&key, Some(port), Protocol::Tcp);
                self.enter(from, from.machine, &to, Entrance::ClusterIp)
            }
            Found::Pods(pods) => {
                let pod = pods[self.memory.stream.index(pods.len())];
                match self.at_pod(from, pod, port) {
                    Ok(arrival) => Ok(arrival),
                    Err(reply) => return reply,
                }
            }
            Found::Outside => {
                let routes = &self.host.way.objects.routes;
                let is_routed = |url: &&Url| routes.iter().any(|it| !it.host.is_empty() && it.has_host(&url.host));
                return match (self.outside(from, host, port), url.filter(is_routed)) {
                    (Reply::Status(..), Some(url)) => self.routed(Sender { pod: None, ..from }, url),
                    (reply, _) => reply,
                };
            }
        };
        match arrival.and_then(|it| self.reach(from.machine, it.pod, it.machine).map(|()| it)) {
            Ok(arrival) => self.response(arrival, url),
            Err(stop) => self.failure(&stop, host),
        }
    }

    fn outside(&self, from: Sender, host: &str, port: u16) -> Reply {
        let denial = self.denial_outside(from, Some(port));
        denial.map_or_else(|| Reply::Status(200, format!("[simulated] {host} answers\n")), |it| self.failure(&it, host))
    }

    /// A connection to the address of a pod.
    fn at_pod(&self, from: Sender, ip: PodIp, port: u16) -> Result<Arrival, Reply> {
        let found = self.host.pod(ip).and_then(|(_, machine)| Some((machine, self.pod_at(machine, ip)?)));
        let (machine, pod) = found.ok_or_else(|| Reply::Dropped(format!("no pod has the address {ip}")))?;
        if let Some(stop) = self.denial(from, Some((pod, ip, machine)), view(pod, ip), Port::tcp(port)) {
            return Err(self.failure(&stop, ""));
        } else if self.declared_instead(pod, port).is_some() {
            return Err(Reply::Refused(format!("the pod {} declares other ports than {port}", pod.meta.name)));
        }
        Ok(Arrival { pod: ip, machine, cause: Cause::NONE })
    }

    fn response(&mut self, at: Arrival, url: Option<&Url>) -> Reply {
        let pod = self.pod_at(at.machine, at.pod);
        let mut images = pod.into_iter().flat_map(|it| &it.spec.containers).map(|it| &it.image);
        match url.filter(|_| images.any(|image| is_ingress_controller(image))) {
            Some(url) if !self.host.way.objects.routes.is_empty() => {
                self.routed(Sender { machine: at.machine, pod: Some(at.pod), is_external: false }, url)
            }
            _ => {
                let name =
                    pod.map_or_else(|| at.pod.to_string(), |it| format!("{}/{}", it.meta.namespace, it.meta.name));
                Reply::Status(200, format!("[simulated] the pod {name} answers\n"))
            }
        }
    }

    /// The response of an ingress controller, with the statuses of ingress-nginx.
    fn routed(&mut self, from: Sender, url: &Url) -> Reply {
        let arrival = self.follow_route(from, url, &mut Progress::default());
        match arrival.and_then(|it| self.reach(from.machine, it.pod, it.machine).map(|()| it)) {
            Ok(arrival) => self.response(arrival, None),
            Err(stop) => {
                let status = match stop.blockage() {
                    Some(Blockage::NoRoute { .. }) => 404,
                    _ if stop.is_silent => 504,
                    Some(Blockage::NoBackend { .. }) => 503,
                    _ if stop.setback == Setback::NoEndpoint => 503,
                    _ => 502,
                };
                Reply::Status(status, self.words(&stop, "the backend"))
            }
        }
    }

    fn failure(&self, stop: &Stop, host: &str) -> Reply {
        let why = self.words(stop, host);
        if stop.is_silent { Reply::Dropped(why) } else { Reply::Refused(why) }
    }

    fn words(&self, stop: &Stop, host: &str) -> String {
        match stop.blockage() {
            Some(blockage) => blockage.to_string(),
            None if stop.setback == Setback::NoEndpoint => format!("{host} has no ready endpoint on this port"),
            None if stop.is_silent => format!("the node of a pod of {host} does not answer"),
            None => format!("a pod of {host} does not serve"),
        }
    }
}
