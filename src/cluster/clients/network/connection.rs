//! Whether the ports and the NetworkPolicies let a connection through.

use std::sync::LazyLock;

use clustersim_objects::pod::ContainerPort;
use clustersim_objects::service::ServicePort;
use clustersim_objects::{Key, Labels, PodSpec, Service};
use clustersim_protocol::wire::blockage::Blockage;

use super::policy::{Denial, Peer, PodView, Policies};
use super::ports::{Port, Protocol, service_port};

pub const DNS_PORT: u16 = 53;

/// The DNS pods of a scenario that has none: the namespace, labels and spec of those of kubeadm and
/// of OpenShift, and their ports. An egress policy has to allow one of them.
static STAND_INS: LazyLock<[(&str, Labels, PodSpec, u16); 2]> = LazyLock::new(|| {
    let openshift = ("openshift-dns", "dns.operator.openshift.io/daemonset-dns", "default", 5353);
    [("kube-system", "k8s-app", "kube-dns", DNS_PORT), openshift].map(|(namespace, label, value, container_port)| {
        let port = ContainerPort { name: "dns".into(), container_port, protocol: "UDP".into(), ..Default::default() };
        let container = clustersim_objects::Container { ports: vec![port], ..Default::default() };
        let spec = PodSpec { containers: vec![container], ..PodSpec::default() };
        (namespace, Labels::from([(label.into(), value.into())]), spec, container_port)
    })
});

/// The objects and settings that decide about a connection.
#[derive(Clone, Copy)]
pub struct Filter<'a> {
    /// `None` if the network plugin does not apply them to this connection.
    pub policies: Option<&'a Policies>,
    /// Pods listen on every port, whatever they declare.
    pub has_open_ports: bool,
}

/// The port of a Service that a client dials. `None` if the Service lacks it.
pub fn dialled_port(service: &Service, number: Option<u16>, protocol: Protocol) -> Option<ServicePort> {
    // Without a proxy in between, the client dials the port of the pod.
    match number.filter(|_| service.is_headless()) {
        Some(port) => Some(ServicePort { port, protocol: protocol.name().into(), ..ServicePort::default() }),
        None => service_port(service, number, protocol).cloned(),
    }
}

impl Filter<'_> {
    pub fn denial(&self, from: Peer<'_>, to: Peer<'_>, port: Port) -> Option<Blockage> {
        let Denial { is_egress, policies } = self.policies?.denial(from, to, port)?;
        Some(Blockage::Denied { policies, is_egress, port: port.number, protocol: port.protocol.name().into() })
    }

    /// What stops a connection that a Service has sent to this port of a pod.
    pub fn at_endpoint(&self, from: Peer<'_>, service: &Key, to: Peer<'_>, port: Port) -> Option<Blockage> {
        self.denial(from, to, port).or_else(|| {
            let Peer::Pod(pod) = to else { return None };
            if self.has_open_ports {
                return None;
            }
            let declared = pod.spec.declared_instead(port.number)?;
            Some(Blockage::ClosedPort { service: service.clone(), port: port.number, declared })
        })
    }

    /// What stops the queries of a pod if the pods of the cluster's DNS are not known.
    pub fn at_unknown_dns(&self, from: Peer<'_>) -> Option<Blockage> {
        let [of_kubeadm, of_openshift] = STAND_INS.each_ref().map(|(namespace, labels, spec, number)| {
            let to = Peer::Pod(PodView { namespace, labels, spec, ip: None });
            let denial = self.denial(from, to, Port { number: *number, protocol: Protocol::Udp });
            denial.filter(|denial| matches!(denial, Blockage::Denied { is_egress: true, .. }))
        });
        of_openshift.and(of_kubeadm)
    }
}
