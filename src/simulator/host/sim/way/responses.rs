//! The way of one request from a tool or from outside, and what its pod answers. It has the delays
//! and failures of this instant, but takes no place in a queue.

use clustersim_base::random::Seed;
use clustersim_base::{Duration, Time};
use clustersim_clients::network::connection::dialled_port;
use clustersim_clients::network::controllers::is_ingress_controller;
use clustersim_clients::network::ports::Protocol;
use clustersim_clients::network::ports::target_port;
use clustersim_containers::shell::network::ECHO;
use clustersim_containers::shell::network::{Reply, Request};
use clustersim_containers::shell::server::Dial;
use clustersim_objects::Key;
use clustersim_objects::Pod;
use clustersim_objects::pod::PodIp;
use clustersim_protocol::wire::blockage::Blockage;
use clustersim_protocol::wire::reasons::Setback;

use super::questions::Found;
use super::service::{Arrival, Entrance};
use super::{Memory, Progress, Sender, Stop, Walk, api_server};
use crate::engine::plan::Call;
use crate::engine::plan::Url;
use crate::host::sim::requests::clients::Destination;
use crate::host::sim::{Run, SimHost};
use crate::models::server::Turn;

/// The most pods that one request reaches through calls.
const MOST_HITS: usize = 50;
/// A longer wait in a queue is not computed in full.
const LONGEST_WAIT: Duration = Duration::from_secs(60);

pub(super) struct Inquiry<'a> {
    pub walk: Walk<'a>,
    /// Set if the request comes from outside the run.
    pub run: Option<&'a Run>,
    /// Whether a connection from a pod to itself uses its loopback address, as a port-forward does.
    pub is_local: bool,
    hits: Vec<PodIp>,
}

impl SimHost {
    /// Also returns the pods that have got a request.
    pub(super) fn inquire<T>(
        &self,
        (now, number): (Time, u64),
        run: Option<&Run>,
        ask: &dyn Fn(&mut Inquiry) -> T,
    ) -> (T, Vec<PodIp>) {
        let mut memory = Memory::new(Seed(self.plan.seed).stream(&format!("question {number} at {}", now.nanos())));
        let walk =
            Walk { host: self, memory: &mut memory, now, client: None, draws: None, backend: None, backend_port: None };
        let mut inquiry = Inquiry { walk, run, is_local: true, hits: Vec::new() };
        (ask(&mut inquiry), inquiry.hits)
    }
}

impl Inquiry<'_> {
    pub fn connect(
        &mut self,
        from: Sender,
        (host, found): (&str, Found),
        port: u16,
        request: Option<&Request>,
    ) -> Reply {
        match found {
            Found::Service(_) if port == ECHO => {
                Reply::Dropped("the address of a Service forwards only its ports".to_owned())
            }
            Found::Service(key) if api_server::is_behind(&key) && port == super::HTTPS => {
                match (self.outside(from, "the API server", port), request.and_then(api_server::refusal)) {
                    (Reply::Response(_), Some(refusal)) => refusal,
                    (reply, _) => reply,
                }
            }
            Found::Service(key) => {
                let to = self.walk.dialled(&key, Some(port), Protocol::Tcp);
                let arrival = self.walk.enter(from, from.machine, &to, Entrance::ClusterIp);
                self.through_service(from, arrival, (&key, port), request)
            }
            Found::Pods(pods) => {
                let pod = pods[self.walk.memory.stream.index(pods.len())];
                let arrival = match self.walk.at_pod(from, pod, port) {
                    Ok(arrival) => arrival,
                    Err(reply) => return reply,
                };
                let declared = self.walk.pod_at(arrival.machine, pod).and_then(|pod| pod.spec.declared_instead(port));
                let mut dial = Dial::new(Some(port), self.is_local && from.pod == Some(pod), request);
                dial.is_undeclared = declared.is_some();
                self.arrive(from, arrival, dial, request).unwrap_or_else(|stop| self.walk.failure(&stop, host))
            }
            Found::Outside => {
                let routes = &self.walk.host.way.objects.routes;
                let is_routed = |request: &&Request| {
                    routes.iter().any(|route| !route.host.is_empty() && route.has_host(&request.host))
                };
                match (self.outside(from, host, port), request.filter(is_routed)) {
                    (Reply::Response(_), Some(request)) => self.routed(Sender { pod: None, ..from }, request),
                    (reply, _) => reply,
                }
            }
        }
    }

    /// The reply of the endpoint that was chosen for a port of a Service.
    pub fn through_service(
        &mut self,
        from: Sender,
        arrival: Result<Arrival, Stop>,
        (key, port): (&Key, u16),
        request: Option<&Request>,
    ) -> Reply {
        let reply = arrival.and_then(|arrival| {
            self.arrive(from, arrival, Dial::new(self.target_port(key, port, arrival), false, request), request)
        });
        reply.unwrap_or_else(|stop| self.walk.failure(&stop, key.name()))
    }

    /// The port of a pod to which the port of a Service leads.
    fn target_port(&self, service: &Key, port: u16, at: Arrival) -> Option<u16> {
        let dialled = dialled_port(self.walk.host.way.objects.service(service)?, Some(port), Protocol::Tcp)?;
        Some(target_port(&dialled, &self.walk.pod_at(at.machine, at.pod)?.spec)?.number)
    }

    fn outside(&self, from: Sender, host: &str, port: u16) -> Reply {
        let externals = &self.walk.host.externals;
        let trouble =
            externals.address_of(&host.into()).and_then(|address| externals.trouble(&externals.at(address)?.0));
        match self.walk.denial_outside(from, Some(port)) {
            Some(stop) => self.walk.failure(&stop, host),
            None if trouble.is_some_and(|(trouble, _)| trouble.down.is_some()) => {
                Reply::Dropped(format!("{host} is down"))
            }
            None => Reply::status(200, format!("{host} answers")),
        }
    }

    fn arrive(&mut self, from: Sender, at: Arrival, dial: Dial, request: Option<&Request>) -> Result<Reply, Stop> {
        let host = self.walk.host;
        self.walk.reach_machine(at.machine, from.machine, from.pod.filter(|own| *own != at.pod))?;
        self.walk.reach(from.machine, at.pod, at.machine)?;
        let Some(pod) = self.walk.pod_at(at.machine, at.pod) else {
            return Ok(Reply::status(200, format!("a deleted pod at {} answers", at.pod)));
        };
        let own = Sender { machine: at.machine, pod: Some(at.pod), is_external: false };
        let routes = !host.way.objects.routes.is_empty()
            && pod.spec.containers.iter().any(|container| is_ingress_controller(&container.image));
        let mut reply = match request.filter(|_| routes && self.walk.backend.is_none()) {
            Some(request) => self.routed(own, request),
            None => host.reply_of_pod(self.run, (at.machine, pod), dial),
        };
        if let Reply::Response(response) = &mut reply {
            let round_trips = 1 + u64::from(request.is_some());
            response.takes +=
                host.links.round_trip(from.machine, at.machine, &mut self.walk.memory.stream) * round_trips;
            if request.is_some()
                && let Err((status, why)) = self.work(at, pod, &mut response.takes)
            {
                response.status = status;
                response.file = None;
                response.words = format!("{} with an error: {why}", response.words);
            }
        }
        Ok(reply)
    }

    /// Adds the time that a pod needs for a request, with its calls. An error has the status.
    fn work(&mut self, at: Arrival, pod: &Pod, takes: &mut Duration) -> Result<(), (u16, String)> {
        let host = self.walk.host;
        let now = self.walk.now;
        let Some(answering) = host.runtimes[&at.machine].serving(at.pod, now, &host.workloads) else { return Ok(()) };
        self.hits.push(at.pod);
        match host.machines[at.machine.0 as usize].servers.turn(now, at.pod, LONGEST_WAIT) {
            Turn::After { wait, .. } => *takes += wait,
            Turn::Refused => return Err((503, "its queue is full".to_owned())),
        }
        *takes += host.workloads.service_time(answering.pod, answering.container, &mut self.walk.memory.stream);
        let (calls, error_rate) = host.workloads.work(answering.pod, answering.container);
        for call in calls.iter().flat_map(|calls| calls.iter()).filter(|call| call.entry.is_none()) {
            let is_made = self.walk.memory.stream.chance(call.per_request_milli.min(1000) as f64 / 1000.0);
            if is_made
                && self.hits.len() < MOST_HITS
                && let Err(why) = self.call(at, pod, call, takes)
                && !call.is_optional
            {
                return Err((502, format!("its call of {} fails: {why}", call.host)));
            }
        }
        if self.walk.memory.stream.chance(error_rate) {
            Err((500, "its behaviour has an errorRate".to_owned()))
        } else {
            Ok(())
        }
    }

    /// One attempt of a call. The callee may speak any protocol.
    fn call(&mut self, at: Arrival, pod: &Pod, call: &Call, takes: &mut Duration) -> Result<(), String> {
        let from = Sender { machine: at.machine, pod: Some(at.pod), is_external: false };
        let (callee, member) = self.walk.host.plan.callee(&call.host, &pod.meta.namespace);
        let to =
            Destination { host: call.host.clone(), port: call.port, callee, pod: member.map(Into::into), url: None };
        let arrival = self.walk.go(from, &to, &mut Progress::default());
        let arrival = arrival.and_then(|found| {
            found.map(|it| self.walk.reach(from.machine, it.pod, it.machine).map(|()| it)).transpose()
        });
        let mut own = Duration::ZERO;
        let result = match arrival {
            Ok(Some(next)) => self
                .walk
                .pod_at(next.machine, next.pod)
                .map_or(Ok(()), |pod| self.work(next, pod, &mut own))
                .map_err(|(_, why)| why),
            Ok(None) => match self.outside(from, &call.host, call.port.unwrap_or(super::HTTPS)) {
                Reply::Response(_) => Ok(()),
                Reply::Refused(why) | Reply::Dropped(why) => Err(why),
            },
            Err(stop) => {
                own = if stop.is_silent { LONGEST_WAIT } else { own };
                Err(self.walk.words(&stop, &call.host))
            }
        };
        *takes += own.min(call.policy.timeout);
        result.and(if own > call.policy.timeout { Err("it does not answer in time".to_owned()) } else { Ok(()) })
    }

    /// The response of an ingress controller, with the statuses of ingress-nginx.
    pub(super) fn routed(&mut self, from: Sender, request: &Request) -> Reply {
        let url = Url { host: request.host.as_str().into(), path: request.path.as_str().into(), has_controller: false };
        let arrival = self.walk.follow_accepted_route(from, &url);
        let reply = arrival.and_then(|arrival| {
            let backend = self.walk.backend.as_ref().zip(self.walk.backend_port);
            let port = backend.and_then(|(service, port)| self.target_port(service, port, arrival));
            // The controller ends TLS.
            self.arrive(from, arrival, Dial { is_tls: false, ..Dial::new(port, false, Some(request)) }, Some(request))
        });
        let stop = match reply {
            Ok(Reply::Refused(why) | Reply::Dropped(why)) => return Reply::status(502, why),
            Ok(response) => return response,
            Err(stop) => stop,
        };
        let status = match stop.blockage() {
            Some(Blockage::NoRoute { .. }) => 404,
            _ if stop.is_silent => 504,
            Some(Blockage::NoBackend { .. }) => 503,
            _ if stop.setback == Setback::NoEndpoint => 503,
            _ => 502,
        };
        Reply::status(status, self.walk.words(&stop, "the backend"))
    }
}
