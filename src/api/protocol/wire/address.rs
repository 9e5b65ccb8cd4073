//! Addresses of actors and machines. They are numbers that the plan assigns, and are equal in every
//! process.

use std::fmt;

use clustersim_objects::pod::PodIp;
use serde::{Deserialize, Serialize};

/// Declares a newtype over a small number that is printed with a prefix.
macro_rules! number {
    ($(#[$doc:meta])* $name:ident($inner:ty), $prefix:literal) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(transparent)]
        pub struct $name(pub $inner);
        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result { write!(f, concat!($prefix, "-{}"), self.0) }
        }
        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result { fmt::Display::fmt(self, f) }
        }
    };
}
number! {
    /// An etcd member, numbered from 1. Raft also calls its peers members.
    Member(u16), "etcd"
}
number! {
    /// An API server, numbered from 1.
    Server(u16), "apiserver"
}
number! {
    /// An instance of the controller manager or of the scheduler, numbered from 1.
    Replica(u16), "replica"
}
number! {
    /// A worker node, by its number in the plan. The API object is found by the node's name, which
    /// is in the plan too.
    NodeId(u32), "node"
}
number! {
    /// A machine. It has power, cores, disks, a clock and a place in the network.
    MachineId(u32), "machine"
}

/// An actor, or a name that a dial resolves to an actor.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Address {
    Etcd(Member),
    Api(Server),
    Manager(Replica),
    Scheduler(Replica),
    Kubelet(NodeId),
    /// The watcher that keeps the log of endpoint changes. Every node's proxy reads this log.
    Proxy,
    /// The actor that applies the scenario's steps to the Kubernetes API, as a user of kubectl
    /// would.
    Operator,
    /// A client of a Service: a load generator, numbered from 0 in the plan's order, or the calls
    /// of a pod, numbered from [`Address::FIRST_CALLER`].
    Traffic(u32),
    /// The load balancer in front of the API servers. A dial is resolved to a healthy server;
    /// existing connections stay where they are.
    ApiBalancer,
    /// A cluster IP. The proxy on the dialling machine resolves a dial to a pod or refuses it.
    Service(PodIp),
    /// A process in a pod, addressed by the pod's IP.
    Pod(PodIp),
    /// A load-generating client of etcd, numbered from 0 in the plan's order.
    EtcdClient(u32),
    /// The actor that applies the scenario's steps to etcd, as a user of etcdctl would.
    Etcdctl,
    /// The actor that forwards the requests of programs outside of the simulation (`sim serve`).
    Outside,
    /// The node autoscalers, and the controllers of the cloud.
    Autoscaler,
    /// The client of the API in a container. The simulated host runs it.
    ApiClient(u32),
}

impl Address {
    /// The first [`Address::Traffic`] that belongs to a pod. Such a client is no actor: the
    /// simulated host runs it, as it runs the rest of the pod.
    pub const FIRST_CALLER: u32 = 1 << 31;
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Address::Etcd(member) => member.fmt(f),
            Address::Api(server) => server.fmt(f),
            Address::Manager(Replica(n)) => write!(f, "controller-manager-{n}"),
            Address::Scheduler(Replica(n)) => write!(f, "scheduler-{n}"),
            Address::Kubelet(NodeId(n)) => write!(f, "kubelet-{n}"),
            Address::Proxy => f.write_str("kube-proxy"),
            Address::Operator => f.write_str("operator"),
            Address::Traffic(n) => write!(f, "traffic-{n}"),
            Address::ApiBalancer => f.write_str("apiserver-balancer"),
            Address::Service(ip) => write!(f, "service {ip}"),
            Address::Pod(ip) => write!(f, "pod {ip}"),
            Address::EtcdClient(n) => write!(f, "etcd-client-{n}"),
            Address::Etcdctl => f.write_str("etcdctl"),
            Address::Autoscaler => f.write_str("node-autoscaler"),
            Address::Outside => f.write_str("outside"),
            Address::ApiClient(n) => write!(f, "api-client-{n}"),
        }
    }
}

impl fmt::Debug for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
