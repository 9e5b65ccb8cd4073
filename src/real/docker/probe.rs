//! Probes of Docker containers. They follow the manifest: an HTTP request or a TCP connection to
//! the pod's address, or a command in the container. A payload is always probed at its health port.

use std::sync::Arc;
use std::time::Duration as Span;

use clustersim_base::{Cause, Incarnation, Time};
use clustersim_objects::pod::Container as Spec;
use clustersim_protocol::wire::NodeId;
use clustersim_protocol::wire::container::{ContainerEvent, ContainerId, ProbeKind};
use serde_json::json;

use super::DockerRuntime;
use super::client::{Body, DockerClient, Error};
use crate::addresses::HEALTH_PORT;
use crate::runtime::{Answer, RuntimeNotice};
use crate::{http, threads};

impl DockerRuntime {
    pub(super) fn probe(
        &self,
        node: NodeId,
        asked: Incarnation,
        cause: Cause,
        id: ContainerId,
        kind: ProbeKind,
        timeout: clustersim_base::Duration,
    ) {
        let (ip, made, container) = {
            let state = self.shared.lock();
            let sandbox = state.sandboxes.get(&id.pod);
            let container = sandbox.and_then(|sandbox| self.shared.specs.container(&sandbox.info.identity, id.index));
            let made = state.containers.get(&id).map(|one| (one.name.clone(), one.payload));
            (sandbox.map(|sandbox| sandbox.info.ip), made, container)
        };
        let (limit, port) = (Span::from_nanos(timeout.nanos()), HEALTH_PORT + id.index);
        let event = move |success| ContainerEvent::Probed {
            container: id,
            probe: kind,
            success,
            holds_until: Time::ZERO,
            hindrance: None,
        };
        let own = made.as_ref().is_none_or(|(_, payload)| *payload);
        if let (false, Some(command), Some((name, _))) =
            (own, container.as_ref().and_then(|one| command(one, kind)), made)
        {
            return self.task(move |shared| {
                let success = exec(&shared.docker.within(limit), &name, &command).unwrap_or(false);
                shared.answer(node, asked, cause, event(success));
            });
        }
        let check = match container.as_ref().filter(|_| !own).and_then(network_probe) {
            Some((_, check)) => check,
            None => NetworkProbe::HttpPath("/healthz".to_owned()),
        };
        let notices = Arc::clone(&self.shared.notices);
        threads::spawn(move || {
            let success = ip.is_some_and(|ip| match &check {
                NetworkProbe::HttpPath(path) => http::healthy(ip, port, path, limit),
                NetworkProbe::Connection => http::is_listening(ip, port, limit),
            });
            notices(RuntimeNotice::Answer(Answer { node, asked: Some(asked), cause, event: event(success) }));
        });
    }
}

/// Runs the command of an exec probe. Returns whether it has exited with status 0.
fn exec(docker: &DockerClient, name: &str, command: &[String]) -> Result<bool, Error> {
    let made = docker.call("POST", &format!("/containers/{name}/exec"), &[], Body::Json(json!({ "Cmd": command })))?;
    let path = format!("/exec/{}", made["Id"].as_str().unwrap_or_default());
    // The output is not attached. It is empty unless the command can't be started.
    docker.stream("POST", &format!("{path}/start"), &[], Body::Json(json!({ "Detach": false })), &mut drop)?;
    loop {
        let state = docker.get(&format!("{path}/json"), &[])?;
        if state["Running"] != true {
            return Ok(state["ExitCode"] == 0);
        }
        threads::pause(Span::from_millis(5));
    }
}

/// What a probe over the network checks.
pub(super) enum NetworkProbe {
    HttpPath(String),
    Connection,
}

/// Returns the port of a container's HTTP or TCP probe, and what to check there. Only one probe is
/// used: the readiness probe, or else the liveness probe, or else the startup probe.
pub(super) fn network_probe(container: &Spec) -> Option<(u16, NetworkProbe)> {
    let probes = [&container.readiness_probe, &container.liveness_probe, &container.startup_probe];
    probes.into_iter().flatten().find_map(|probe| {
        let (action, check) = match (&probe.http_get, &probe.tcp_socket) {
            (Some(get), _) => {
                (get, NetworkProbe::HttpPath(get.get("path").and_then(|path| path.as_str()).unwrap_or("/").to_owned()))
            }
            (None, Some(tcp)) => (tcp, NetworkProbe::Connection),
            (None, None) => return None,
        };
        let named =
            |name: &str| container.ports.iter().find(|port| *port.name == *name).map(|port| port.container_port);
        let port = action.get("port")?;
        let port = port.as_u64().and_then(|port| u16::try_from(port).ok()).or_else(|| named(port.as_str()?))?;
        Some((port, check))
    })
}

/// Returns the command of a container's exec probe of this kind.
fn command(container: &Spec, kind: ProbeKind) -> Option<Vec<String>> {
    let words = kind.of(container)?.exec.as_ref()?.get("command")?.as_array()?;
    Some(words.iter().filter_map(|word| word.as_str().map(str::to_owned)).collect())
}
