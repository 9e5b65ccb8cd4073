//! The way from the port of a Service to the port of a pod.

use clustersim_objects::int_or_string::IntOrString;
use clustersim_objects::kinds::service::ServicePort;
use clustersim_objects::{PodSpec, Service};

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Protocol {
    Tcp,
    Udp,
    Sctp,
}

impl Protocol {
    /// Reads the field `protocol` of a port. The default is TCP.
    pub fn of(name: &str) -> Protocol {
        match name {
            "UDP" => Protocol::Udp,
            "SCTP" => Protocol::Sctp,
            _ => Protocol::Tcp,
        }
    }

    pub fn name(self) -> &'static str {
        match self {
            Protocol::Tcp => "TCP",
            Protocol::Udp => "UDP",
            Protocol::Sctp => "SCTP",
        }
    }
}

/// The port on which a connection arrives.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Port {
    pub number: u16,
    pub protocol: Protocol,
}

impl Port {
    pub fn tcp(number: u16) -> Port {
        Port { number, protocol: Protocol::Tcp }
    }
}

/// The port of a Service that a client dials. Without a number, it is the first one that looks
/// like the port of an application, or else the first one.
pub fn service_port(service: &Service, number: Option<u16>, protocol: Protocol) -> Option<&ServicePort> {
    let fits = |it: &&ServicePort| Protocol::of(&it.protocol) == protocol && number.is_none_or(|own| own == it.port);
    let is_usual = |it: &&ServicePort| {
        matches!(it.port, 80 | 443) || ["http", "https", "http2", "grpc", "web"].contains(&it.name.as_str())
    };
    let ports = || service.spec.ports.iter().filter(fits);
    ports().find(is_usual).or_else(|| ports().next())
}

/// The port of a pod to which a Service's port leads. `None` if the pod has no port with its name.
pub fn target_port(port: &ServicePort, pod: &PodSpec) -> Option<Port> {
    let protocol = Protocol::of(&port.protocol);
    let number = match &port.target_port {
        None | Some(IntOrString::Int(0)) => port.port,
        Some(target) => pod.target_port(target, protocol.name())?,
    };
    Some(Port { number, protocol })
}
