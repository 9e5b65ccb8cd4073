//! The ways into a cluster for a request from outside.

pub(in crate::host::sim) mod controller;

use clustersim_base::Name;
use clustersim_base::Order;
use clustersim_clients::network::ports::Protocol;
use clustersim_containers::shell::network::{Reply, Request};
use clustersim_objects::Key;
use clustersim_objects::pod::PodIp;
use clustersim_protocol::wire::MachineId;

use super::balancer::EXCLUDED;
use super::questions::Found;
use super::responses::Inquiry;
use super::service::Entrance;
use super::{Progress, Sender};
use crate::host::sim::Run;

/// Each has a port of its Service or pod.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Door {
    LoadBalancer(Key, u16),
    /// At the first node that runs.
    NodePort(Key, u16),
    /// The API server's proxy chooses a ready endpoint itself.
    Service(Key, u16),
    Pod(Key, u16),
}

impl Run {
    /// Changes whenever [`Run::doors`] or [`Run::routes`] may.
    pub fn door_changes(&self) -> u64 {
        self.engine.host.way.service_changes + self.engine.host.way.objects.route_changes
    }

    /// The load balancers and node ports, each with the port that a real client would use.
    pub fn doors(&self) -> Vec<(Door, u16)> {
        let mut all = Vec::new();
        for (key, service) in self.engine.host.way.objects.services() {
            for port in service.spec.ports.iter().filter(|port| matches!(&*port.protocol, "" | "TCP")) {
                if service.spec.kind == "LoadBalancer" {
                    all.push((Door::LoadBalancer(key.clone(), port.port), port.port));
                }
                let of_node = port.rest.get("nodePort").and_then(|number| u16::try_from(number.as_u64()?).ok());
                all.extend(of_node.map(|number| (Door::NodePort(key.clone(), port.port), number)));
            }
        }
        all.order();
        all
    }

    /// The reply to a request, and the pods that it has reached. `number` counts the requests.
    pub fn visit(&self, door: &Door, request: &Request, number: u64) -> (Reply, Vec<PodIp>) {
        self.engine.host.inquire((self.engine.now(), number), Some(self), &|inquiry| self.enter(inquiry, door, request))
    }

    fn enter(&self, inquiry: &mut Inquiry, door: &Door, request: &Request) -> Reply {
        let host = &self.engine.host;
        let walk = &mut inquiry.walk;
        let from = Sender { machine: host.way.outside, pod: None, is_external: true };
        let (Door::LoadBalancer(key, port)
        | Door::NodePort(key, port)
        | Door::Service(key, port)
        | Door::Pod(key, port)) = door;
        let to = walk.dialled(key, Some(*port), Protocol::Tcp);
        let arrival = match door {
            Door::Pod(..) => {
                let found =
                    host.way.objects.pod(key).and_then(|pod| host.pod(pod.status.pod_ip?).zip(pod.status.pod_ip));
                let Some(((_, machine), ip)) = found else {
                    return Reply::Refused(format!("the pod {} has no address", key.name()));
                };
                // The connection begins on the node of the pod, so no policy applies.
                let own = Sender { machine, pod: Some(ip), is_external: false };
                let reply =
                    walk.reach_machine(from.machine, machine, None).map_err(|stop| walk.failure(&stop, key.name()));
                return reply.err().unwrap_or_else(|| {
                    inquiry.connect(own, (key.name(), Found::Pods(vec![ip])), *port, Some(request))
                });
            }
            Door::Service(..) => walk.enter(from, from.machine, &to, Entrance::Direct),
            Door::LoadBalancer(..) if let Some(number) = walk.balancer(from, key) => {
                walk.balance(from, number, Some(*port), &mut Progress::default())
            }
            Door::LoadBalancer(..) | Door::NodePort(..) => {
                let nodes = match door {
                    Door::LoadBalancer(..) => self.targets(key, to.is_external_local),
                    Door::NodePort(..) | Door::Service(..) | Door::Pod(..) => {
                        self.nodes().map(|node| node.machine).filter(|machine| host.runs(*machine)).take(1).collect()
                    }
                };
                let Some(&node) = nodes.get(walk.memory.stream.index(nodes.len().max(1))) else {
                    return Reply::Refused(format!("no node takes the requests for {}", key.name()));
                };
                if walk.reach_machine(from.machine, node, None).is_err() {
                    return Reply::Dropped(format!(
                        "the request went to the node {}, which does not answer",
                        host.way.nodes[&node].0
                    ));
                }
                walk.enter(from, node, &to, Entrance::NodePort)
            }
        };
        inquiry.through_service(from, arrival, (key, *port), Some(request))
    }

    /// The targets of a load balancer that the scenario does not describe: the Ready nodes.
    fn targets(&self, service: &Key, is_local: bool) -> Vec<MachineId> {
        let endpoints = || self.engine.host.way.objects.endpoints(service).filter(|endpoint| endpoint.conditions.ready);
        let is_target = |name: &Name| {
            let node = self.engine.actors.observer().get(&Key::node(name)).and_then(|stored| stored.object.as_node());
            node.is_some_and(|node| node.is_ready() && node.meta.label(EXCLUDED).is_none())
                && (!is_local || endpoints().any(|endpoint| endpoint.node_name.as_ref() == Some(name)))
        };
        self.nodes().filter(|node| is_target(&node.shape.name)).map(|node| node.machine).collect()
    }
}
