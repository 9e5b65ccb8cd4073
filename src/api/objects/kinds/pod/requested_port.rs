//! The port to which a probe or a hook connects, and what the pod's spec says about it.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Container, PodSpec, Probe};
use crate::imported::REDACTED;

/// A port in the pod's own network.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct RequestedPort {
    pub number: u16,
    /// The port looks like a mistake: the container declares other ports, and nothing in the pod
    /// can name this one. Many programs have an undeclared port for paths such as `/healthz`, so a
    /// request with a path never counts.
    pub is_undeclared: bool,
}

impl Container {
    /// The port to which a probe connects. `None` for a command, or a name that no port has.
    pub fn port_of(&self, probe: &Probe) -> Option<u16> {
        let action = [&probe.http_get, &probe.tcp_socket, &probe.grpc].into_iter().flatten().next()?;
        self.port_number(action.get("port")?)
    }

    fn port_number(&self, port: &Value) -> Option<u16> {
        match port.as_u64() {
            Some(number) => u16::try_from(number).ok(),
            None => Some(self.ports.iter().find(|it| it.name == *port.as_str().unwrap_or_default())?.container_port),
        }
    }
}

impl PodSpec {
    /// The port of an action `httpGet`, `tcpSocket` or `grpc`, whose fields are read by `field`.
    /// `None` if a program outside the pod may answer, or if the port has an unknown name.
    pub(super) fn requested_port<'a>(
        &self,
        container: &Container,
        field: &dyn Fn(&str) -> Option<&'a Value>,
    ) -> Option<RequestedPort> {
        let text = |name: &str| field(name).and_then(Value::as_str).unwrap_or_default();
        if self.host_network || !text("host").is_empty() {
            return None;
        }
        let number = container.port_number(field("port")?)?;
        let is_undeclared = !container.ports.is_empty()
            && matches!(text("path"), "" | "/")
            && !self.containers.iter().chain(&self.init_containers).any(|other| may_open(other, number));
        Some(RequestedPort { number, is_undeclared })
    }
}

/// Whether a container declares or mentions a port, or has settings that may do so.
fn may_open(container: &Container, port: u16) -> bool {
    if container.ports.iter().any(|declared| declared.container_port == port) {
        return true;
    }
    let signs = [&port.to_string(), REDACTED, "KeyRef"];
    let mut settings =
        ["command", "args", "env"].into_iter().filter_map(|name| container.rest.get(name)).map(Value::to_string);
    let mut mounts = container.rest.get("volumeMounts").and_then(Value::as_array).into_iter().flatten();
    container.rest.get("envFrom").is_some()
        || settings.any(|text| signs.iter().any(|sign| text.contains(sign)))
        || mounts.any(|mount| mount["mountPath"] != "/var/run/secrets/kubernetes.io/serviceaccount")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_port_is_undeclared_only_if_nothing_hints_at_it() {
        for (action, mut container, expected) in [
            (json!({ "port": 81 }), json!({}), Some(true)),
            (json!({ "port": 80 }), json!({}), Some(false)),
            (json!({ "port": "web" }), json!({}), Some(false)),
            (json!({ "port": 81, "path": "/healthz" }), json!({}), Some(false)),
            (json!({ "port": 81 }), json!({ "args": ["--health=:81"] }), Some(false)),
            (json!({ "port": 81 }), json!({ "volumeMounts": [{ "mountPath": "/etc/app" }] }), Some(false)),
            (json!({ "port": 81, "host": "db" }), json!({}), None),
            (json!({ "port": "other" }), json!({}), None),
        ] {
            container["ports"] = json!([{ "name": "web", "containerPort": 80 }]);
            let spec: PodSpec = serde_json::from_value(json!({ "containers": [container] })).unwrap();
            let port = spec.requested_port(&spec.containers[0], &|name| action.get(name));
            assert_eq!(port.map(|port| port.is_undeclared), expected, "{action} {container}");
        }
    }
}
