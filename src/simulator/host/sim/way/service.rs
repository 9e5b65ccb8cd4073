//! From a Service to a pod: the port, the traffic policy, the endpoint, and the NetworkPolicies.

use std::sync::Arc;

use clustersim_base::random::Seed;
use clustersim_base::{Cause, Duration, Time};
use clustersim_clients::network::connection::{Filter, dialled_port};
use clustersim_clients::network::policy::{Peer, PodView};
use clustersim_clients::network::ports::{Port, Protocol, target_port};
use clustersim_clients::proxy::{NodeTable, Scope, Selection};
use clustersim_containers::shell::server::Dial;
use clustersim_objects::int_or_string::IntOrString;
use clustersim_objects::kinds::service::ServicePort;
use clustersim_objects::pod::PodIp;
use clustersim_objects::{Key, Pod};
use clustersim_protocol::wire::MachineId;
use clustersim_protocol::wire::blockage::Blockage;
use clustersim_protocol::wire::reasons::Setback;
use serde_json::Value;

use super::objects::latest;
use super::{Sender, Stop, Walk};

/// A pod that runs from the start finds the rules of its node complete. So nodes apply the changes
/// of this first time of a run at once.
const FIRST_RULES: Duration = Duration::from_secs(2);

/// A port of a Service, with the Service's settings.
pub(super) struct Dialled {
    /// Its number in the caches.
    id: u32,
    pub service: Key,
    /// `None` if the Service does not exist, or has no port.
    port: Option<ServicePort>,
    /// The port that was dialled, if the Service has no such port.
    pub missing: Option<u16>,
    protocol: Protocol,
    is_headless: bool,
    internal: Scope,
    pub is_external_local: bool,
}

impl Dialled {
    /// Whether the rules of kube-proxy choose the endpoint.
    fn is_proxied(&self, by: Entrance) -> bool {
        !self.is_headless && by != Entrance::Direct
    }
}

/// How a connection finds its endpoint.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Entrance {
    ClusterIp,
    /// Through the port of a node, from a load balancer.
    NodePort,
    /// The client knows the endpoints itself, as an ingress controller does.
    Direct,
}

impl<'a> Walk<'a> {
    pub(super) fn dialled(&mut self, service: &Key, number: Option<u16>, protocol: Protocol) -> Arc<Dialled> {
        let key = (service.clone(), number, protocol);
        if let Some(known) = self.memory.dialled.get(&key) {
            return Arc::clone(known);
        }
        let found = self.host.way.objects.service(service);
        let setting = |name: &str| found.and_then(|it| it.spec.rest.get(name)).and_then(Value::as_str);
        let is_headless = found.is_some_and(|it| it.is_headless());
        let port = found.and_then(|service| dialled_port(service, number, protocol));
        let internal = match (setting("internalTrafficPolicy"), setting("trafficDistribution")) {
            _ if is_headless => Scope::All,
            (Some("Local"), _) => Scope::OnlyNode,
            (_, Some("PreferSameNode")) => Scope::PreferNode,
            (_, Some("PreferClose" | "PreferSameZone")) => Scope::PreferZone,
            _ => Scope::All,
        };
        self.memory.ids += 1;
        let dialled = Arc::new(Dialled {
            id: self.memory.ids,
            service: service.clone(),
            missing: number.filter(|_| found.is_some() && port.is_none()),
            port,
            protocol,
            is_headless,
            internal,
            is_external_local: setting("externalTrafficPolicy") == Some("Local"),
        });
        self.memory.dialled.insert(key, Arc::clone(&dialled));
        dialled
    }

    /// The endpoints among which the proxy of a machine chooses, and the cause of its rules.
    pub(super) fn endpoints(&mut self, here: MachineId, to: &Dialled, by: Entrance) -> (Arc<[PodIp]>, Cause) {
        let (host, memory) = (self.host, &mut *self.memory);
        let (config, machine) = (&host.plan.timings.proxy, &host.machines[here.0 as usize]);
        let has_calls = host.workloads.has_calls();
        let stall = host.proxy_stall(here);
        let is_bypass = stall.is_some() && !to.is_proxied(by);
        let (table, phase) = memory.tables.entry((here, is_bypass)).or_insert_with(|| {
            // The order in which machines first dial depends on which requests are counted.
            let mut own = has_calls.then(|| Seed(host.plan.seed).stream(&format!("proxy of {here}")));
            let stream = own.as_mut().unwrap_or(&mut memory.stream);
            (NodeTable::default(), stream.duration_between(Duration::ZERO, config.min_sync_period))
        });
        // A node that is cut off from the API servers receives no changes.
        let heard = machine.lost_api_at.unwrap_or(self.now);
        let heard = stall.filter(|_| !is_bypass).map_or(heard, |stall| heard.min(stall.since));
        let first = if has_calls { FIRST_RULES } else { Duration::ZERO };
        table.catch_up(&host.log, config, *phase, Time::NEVER, heard.min(host.plan.start + first));
        table.catch_up(&host.log, config, *phase, self.now, heard);
        let scope = match by {
            Entrance::ClusterIp if machine.kubelet.is_some() => to.internal,
            Entrance::NodePort if to.is_external_local => Scope::OnlyNode,
            Entrance::ClusterIp | Entrance::NodePort | Entrance::Direct => Scope::All,
        };
        table.rule((to.id, scope), &|| {
            let (node, zone) = host.way.nodes.get(&here).cloned().unwrap_or_default();
            let objects = &host.way.objects;
            let has_several = objects.service(&to.service).is_some_and(|it| it.spec.ports.len() > 1);
            let is_named = |it: &&ServicePort| has_several && matches!(it.target_port, Some(IntOrString::String(_)));
            let without_port = to.port.iter().filter(is_named).flat_map(|port| {
                let pods = objects.endpoints(&to.service).filter_map(|it| objects.pod_of(it));
                pods.filter(|pod| target_port(port, &pod.spec).is_none()).filter_map(|pod| pod.status.pod_ip)
            });
            let without_port = without_port.collect();
            Selection { service: to.service.clone(), is_headless: to.is_headless, without_port, node, zone }
        })
    }

    /// Chooses the endpoint of a new connection that enters the Service on the machine `here`.
    pub(super) fn enter(&mut self, from: Sender, here: MachineId, to: &Dialled, by: Entrance) -> Result<Arrival, Stop> {
        let change = || self.host.way.objects.change_of(&to.service);
        if let Some(port) = to.missing {
            // The proxy has no rule for the port, so the packets are lost.
            return Err(Stop::dropped(change(), Blockage::NoSuchPort { service: to.service.clone(), port }));
        }
        let (pods, cause) = self.endpoints(here, to, by);
        if pods.is_empty() {
            let is_local = if by == Entrance::NodePort { to.is_external_local } else { to.internal == Scope::OnlyNode };
            if to.is_proxied(by) && !is_local {
                self.check_rules(here, &to.service, None)?;
            }
            if !self.endpoints(here, to, Entrance::Direct).0.is_empty() {
                return Err(Stop::dropped(cause, Blockage::NoLocalEndpoint { service: to.service.clone(), lag: None }));
            }
            return Err(Stop::refused(cause, Setback::NoEndpoint));
        }
        let chosen = self.client.filter(|_| to.protocol == Protocol::Tcp);
        let chosen = chosen.and_then(|client| self.host.own_choice(self.now, client, &pods));
        let pods = chosen.as_deref().unwrap_or(&pods);
        if pods.is_empty() {
            return Err(Stop::refused(cause, Setback::NoEndpoint));
        }
        let pod = pods[self.draws().index(pods.len())];
        if to.is_proxied(by) {
            self.check_rules(here, &to.service, Some(pod))?;
        }
        self.arrive(from, to, pod, cause)
    }

    /// Checks a connection to one endpoint. `cause` is that of the rules that chose it.
    pub(super) fn arrive(&mut self, from: Sender, to: &Dialled, pod: PodIp, cause: Cause) -> Result<Arrival, Stop> {
        let Some((_, machine)) = self.host.pod(pod) else { return Err(Stop::refused(cause, Setback::NoEndpoint)) };
        let key = (from, pod, to.id);
        let version = self.host.runtimes.get(&machine).map_or(0, |runtime| runtime.listeners_version);
        if self.memory.verdicts.get(&key).is_none_or(|(known, _)| *known != version) {
            let verdict = self.judge_unless_reached(from, to, (pod, machine));
            self.memory.verdicts.insert(key, (version, verdict.map(Box::new)));
        }
        self.memory.verdicts[&key].1.as_deref().map_or(Ok(Arrival { pod, machine, cause }), |stop| Err(stop.clone()))
    }

    fn judge_unless_reached(&mut self, from: Sender, to: &Dialled, (ip, machine): (PodIp, MachineId)) -> Option<Stop> {
        let runtime = self.host.runtimes.get(&machine)?;
        let connection = (from, to.id, runtime.version() + runtime.listeners_version);
        if self.memory.reached.get(&ip) == Some(&connection) {
            debug_assert!(self.judge(from, to, (ip, machine)).is_none(), "a change has not cleared `reached`");
            return None;
        }
        let verdict = self.judge(from, to, (ip, machine));
        let has_address = || self.pod_at(machine, ip).is_some_and(|pod| pod.status.pod_ip == Some(ip));
        if verdict.is_none() && from.pod.is_none() && has_address() {
            self.memory.reached.insert(ip, connection);
        }
        verdict
    }

    fn judge(&self, from: Sender, to: &Dialled, (ip, machine): (PodIp, MachineId)) -> Option<Stop> {
        let (pod, objects) = (self.pod_at(machine, ip)?, &self.host.way.objects);
        let port = target_port(to.port.as_ref()?, &pod.spec)?;
        let runtime = self.host.runtimes.get(&machine)?;
        let dial = Dial::new(Some(port.number), false, None);
        // A pod whose containers are not all there refuses connections for another reason.
        let is_known = port.protocol == Protocol::Tcp && runtime.has_all_containers(pod);
        let taker = is_known.then(|| runtime.accept(&pod.meta.uid, dial, &self.host.workloads));
        let listener = taker.iter().flatten().find_map(|id| runtime.listener(id));
        let is_open = objects.undeclared.contains(&(to.service.clone(), port.number))
            || listener
                .is_some_and(|listener| listener.has_port(port.number) || listener.is_main && listener.is_complete());
        self.filtered(from, Some((pod, ip, machine)), &|filter, sender| {
            let filter = Filter { has_open_ports: filter.has_open_ports || is_open, ..filter };
            let rejected = || Some(Blockage::Rejected { service: to.service.clone(), why: taker.clone()?.err()? });
            filter.at_endpoint(sender, &to.service, view(pod, ip), port).or_else(rejected)
        })
    }

    /// The object of the pod that has an address now.
    pub(super) fn pod_at(&self, machine: MachineId, ip: PodIp) -> Option<&'a Pod> {
        let identity = self.host.runtimes.get(&machine)?.identity_at(ip)?;
        self.host.way.objects.pod(&Key::pod(&identity.namespace, &identity.pod))
    }

    /// What the NetworkPolicies do to a connection. `receiver` is the pod behind `to`, if there is
    /// one.
    pub(super) fn denial(
        &self,
        from: Sender,
        receiver: Option<(&Pod, PodIp, MachineId)>,
        to: Peer<'_>,
        port: Port,
    ) -> Option<Stop> {
        if self.host.way.objects.policies.is_empty() {
            return None;
        }
        self.filtered(from, receiver, &|filter, sender| filter.denial(sender, to, port))
    }

    /// Lets `decide` judge a connection with the rules that apply to it, and finds the cause.
    pub(super) fn filtered(
        &self,
        from: Sender,
        receiver: Option<(&Pod, PodIp, MachineId)>,
        decide: &dyn Fn(Filter<'_>, Peer<'_>) -> Option<Blockage>,
    ) -> Option<Stop> {
        let objects = &self.host.way.objects;
        let settings = &self.host.plan.networking;
        let sender = from.pod.and_then(|ip| Some((self.pod_at(from.machine, ip)?, ip)));
        // A pod always reaches itself, and its node always reaches it.
        let is_node = !from.is_external && sender.is_none_or(|(pod, _)| pod.spec.host_network);
        let is_exempt = settings.unfiltered == Some(from.machine)
            || receiver.is_some_and(|(_, ip, machine)| from.pod == Some(ip) || (is_node && machine == from.machine));
        let filter =
            Filter { policies: (!is_exempt).then_some(&objects.policies), has_open_ports: settings.has_open_ports };
        let unknown = if from.is_external { Peer::Outside(None) } else { Peer::Anyone };
        let blockage = decide(filter, sender.map_or(unknown, |(pod, ip)| view(pod, ip)))?;
        if let (Blockage::ClosedPort { service, .. } | Blockage::Rejected { service, .. }, Some((pod, ..))) =
            (&blockage, receiver)
        {
            let cause = latest([service, &pod.key()].map(|key| objects.change_of(key)));
            return Some(Stop::refused(cause, Setback::Blocked(Box::new(blockage))));
        }
        let pods = sender.map(|it| it.0).into_iter().chain(receiver.map(|it| it.0));
        // A pod that has lost a label is to blame only if it is newer than the policies.
        let of_pods = pods.flat_map(|pod| {
            [
                objects.change_of(&pod.key()),
                objects.policy_changes.get(&pod.meta.namespace).copied().unwrap_or_default(),
            ]
        });
        Some(Stop::dropped(latest(of_pods), blockage))
    }
}

/// The pod that a connection reaches, unless its machine is silent or it does not listen.
#[derive(Clone, Copy)]
pub(in crate::host) struct Arrival {
    pub pod: PodIp,
    pub machine: MachineId,
    pub cause: Cause,
}

pub(super) fn view(pod: &Pod, ip: PodIp) -> Peer<'_> {
    Peer::Pod(PodView { namespace: &pod.meta.namespace, labels: &pod.meta.labels, spec: &pod.spec, ip: Some(ip) })
}
