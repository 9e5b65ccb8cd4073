//! The sandbox of a pod: the container that has its network namespace and its published ports.

use std::collections::BTreeMap;
use std::io;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::os::unix::net::UnixStream;
use std::sync::Arc;

use clustersim_objects::Uid;
use clustersim_objects::pod::{Container as Spec, PodIp, PodSpec};
use clustersim_protocol::wire::NodeId;
use clustersim_protocol::wire::container::{ContainerId, PodIdentity, RuntimeError, SandboxInfo};
use serde_json::json;

use super::client::{self, Error};
use super::probe::network_probe;
use super::relay::Relay;
use super::{Sandbox, Shared, State, is_payload};
use crate::addresses::{HEALTH_PORT, SERVICE_PORT};
use crate::payload::SANDBOX;

/// For each port inside a pod, such as `80/tcp`, its ports on the pod's address.
type Ports = BTreeMap<String, Vec<u16>>;

impl Shared {
    /// Returns the standard input of the sandbox, once that has removed its default route.
    fn start_sandbox(&self, name: &str, ports: &Ports, ip: PodIp) -> Result<Arc<UnixStream>, RuntimeError> {
        let mut bindings = BTreeMap::new();
        for (inside, outside) in ports {
            let binding = |ip: String, port: String| json!({ "HostIp": ip, "HostPort": port });
            let all = if self.features.needs_relays {
                vec![binding(Ipv4Addr::LOCALHOST.to_string(), String::new())]
            } else {
                outside.iter().map(|port| binding(ip.to_string(), port.to_string())).collect()
            };
            bindings.insert(inside, all);
        }
        let host = json!({
            "NetworkMode": self.network(),
            "PortBindings": bindings,
            "CapAdd": ["NET_ADMIN"],
            // Otherwise the engine would forward DNS queries to the host's resolver.
            "Dns": ["127.0.0.1"],
        });
        self.make(name, &self.image(), host)?;
        let input = self.start_attached(name, SANDBOX)?;
        client::await_output(&input).map_err(|error| self.refused(name, "isolate", &error.into()))?;
        Ok(input)
    }

    /// Connects the usual ports of a started sandbox with those that the engine has chosen.
    fn relays(&self, name: &str, ports: &Ports, ip: PodIp) -> Result<Vec<Relay>, Error> {
        let mut all = Vec::new();
        if !self.features.needs_relays {
            return Ok(all);
        }
        let sandbox = self.docker.get(&format!("/containers/{name}/json"), &[])?;
        for (inside, outside) in ports {
            let chosen = sandbox["NetworkSettings"]["Ports"][inside][0]["HostPort"].as_str();
            let chosen = chosen.and_then(|port| port.parse().ok());
            let chosen = chosen.ok_or_else(|| io::Error::other(format!("{inside} is not published")))?;
            for port in outside {
                all.push(Relay::new(
                    SocketAddrV4::new(ip.0.into(), *port),
                    SocketAddrV4::new(Ipv4Addr::LOCALHOST, chosen),
                )?);
            }
        }
        Ok(all)
    }

    pub(super) fn run_sandbox(&self, node: NodeId, pod: &Uid, identity: PodIdentity) -> Result<PodIp, RuntimeError> {
        let spec = self.specs.get(&identity);
        let name = self.name("pod");
        let ip = {
            let mut state = self.lock();
            if let Some(present) = state.sandboxes.get(pod) {
                return Ok(present.info.ip);
            }
            let State { next_address, sandboxes, .. } = &mut *state;
            let used = |ip: PodIp| sandboxes.values().any(|sandbox| sandbox.info.ip == ip);
            let ip =
                self.addresses.free(node, next_address.entry(node).or_default(), used).ok_or(RuntimeError::Engine)?;
            let info = SandboxInfo { pod: pod.clone(), identity, ip };
            state
                .sandboxes
                .insert(pod.clone(), Sandbox { node, info, name: name.clone(), input: None, relays: Vec::new() });
            ip
        };
        let ports = ports(spec.as_deref());
        let started = self.start_sandbox(&name, &ports, ip).and_then(|input| {
            let relays =
                self.relays(&name, &ports, ip).map_err(|error| self.refused(&name, "publish the ports of", &error))?;
            Ok((input, relays))
        });
        let mut state = self.lock();
        // The pod may have been stopped in the meantime, or its node may have lost power.
        if let Some(sandbox) = state.sandboxes.get_mut(pod).filter(|sandbox| sandbox.name == name) {
            if let Ok((input, relays)) = started {
                sandbox.input = Some(input);
                sandbox.relays = relays;
                return Ok(ip);
            }
            state.sandboxes.remove(pod);
        }
        drop(state);
        self.remove(&name);
        Err(RuntimeError::Engine)
    }

    pub(super) fn stop_sandbox(&self, pod: &Uid) {
        let (running, dead, sandbox) = {
            let mut state = self.lock();
            let of = |state: &State, runs: bool| -> Vec<(ContainerId, String)> {
                let those = state.containers.iter().filter(|(id, one)| id.pod == *pod && one.runs() == runs);
                those.map(|(id, one)| (id.clone(), one.name.clone())).collect()
            };
            (of(&state, true), of(&state, false), state.sandboxes.remove(pod))
        };
        for (id, name) in &running {
            self.kill(name);
            self.report_exit(id, name);
        }
        for (_, name) in running.iter().chain(&dead) {
            self.remove(name);
        }
        if let Some(sandbox) = sandbox {
            self.remove(&sandbox.name);
        }
    }
}

/// Returns the containers of a pod in the order of their indexes: init containers first.
fn containers(spec: &PodSpec) -> impl Iterator<Item = &Spec> {
    spec.init_containers.iter().chain(&spec.containers)
}

/// Returns the ports that a pod publishes: the health port of each container, and the service
/// port of the first container that has one. Init containers don't serve requests.
fn ports(spec: Option<&PodSpec>) -> Ports {
    let mut ports = Ports::new();
    let mut publish = |inside: u16, outside: u16| ports.entry(format!("{inside}/tcp")).or_default().push(outside);
    let initial = spec.map_or(0, |spec| spec.init_containers.len());
    let mut served = false;
    let mut serves = |index: usize| index >= initial && !std::mem::replace(&mut served, true);
    for (index, container) in spec.into_iter().flat_map(containers).enumerate() {
        let health = HEALTH_PORT + index as u16;
        if is_payload(&container.image) {
            publish(health, health);
            if serves(index) {
                publish(SERVICE_PORT, SERVICE_PORT);
            }
            continue;
        }
        if let Some(port) = container.ports.first().filter(|_| serves(index)) {
            publish(port.container_port, SERVICE_PORT);
        }
        if let Some((port, _)) = network_probe(container) {
            publish(port, health);
        }
    }
    ports
}
