//! The connections that the kubelet opens for probes and hooks.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Container, PodSpec, Probe};
use crate::images::well_known;

/// A connection to the address of a pod.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct KubeletRequest {
    pub port: u16,
    /// Set for `httpGet`. It has no query.
    pub path: Option<String>,
    pub is_tls: bool,
    pub is_grpc: bool,
    /// See [`PodSpec::declared_instead`].
    pub is_undeclared: bool,
}

impl Container {
    /// The port to which a probe connects. `None` for a command, or a name that no port has.
    pub fn port_of(&self, probe: &Probe) -> Option<u16> {
        let action = [&probe.http_get, &probe.tcp_socket, &probe.grpc].into_iter().flatten().next()?;
        self.port_number(action.get("port")?)
    }

    pub(super) fn port_number(&self, port: &Value) -> Option<u16> {
        match port.as_u64() {
            Some(number) => u16::try_from(number).ok(),
            None => Some(self.ports.iter().find(|it| it.name == *port.as_str().unwrap_or_default())?.container_port),
        }
    }
}

impl PodSpec {
    /// The request of an action `httpGet`, `tcpSocket` or `grpc`, whose fields are read by `field`.
    /// `None` if a program outside the pod may answer, or if the port has an unknown name.
    pub(super) fn request<'a>(
        &self,
        container: &Container,
        field: &dyn Fn(&str) -> Option<&'a Value>,
        is_http: bool,
    ) -> Option<KubeletRequest> {
        let text = |name: &str| field(name).and_then(Value::as_str).unwrap_or_default();
        let is_known = || well_known(&container.image).is_some_and(|image| image.server.is_some());
        if self.host_network && !is_known() || !text("host").is_empty() {
            return None;
        }
        let port = container.port_number(field("port")?)?;
        Some(KubeletRequest {
            port,
            path: if is_http { text("path").split(['?', '#']).next().map(str::to_owned) } else { None },
            is_tls: text("scheme") == "HTTPS",
            is_grpc: false,
            is_undeclared: !self.host_network && self.declared_instead(port).is_some(),
        })
    }
}
