//! Addresses of actors and machines. They are numbers that the plan assigns, and are equal in every
//! process.

use std::cmp::Ordering;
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
#[derive(Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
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
    /// A load generator, numbered from 0 in the plan's order.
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
}

impl Address {
    /// The number of variants.
    pub const ROLES: usize = 13;

    /// The position of the variant in the declaration.
    #[inline(always)]
    pub fn role(self) -> usize {
        match self {
            Address::Etcd(_) => 0,
            Address::Api(_) => 1,
            Address::Manager(_) => 2,
            Address::Scheduler(_) => 3,
            Address::Kubelet(_) => 4,
            Address::Proxy => 5,
            Address::Operator => 6,
            Address::Traffic(_) => 7,
            Address::ApiBalancer => 8,
            Address::Service(_) => 9,
            Address::Pod(_) => 10,
            Address::EtcdClient(_) => 11,
            Address::Etcdctl => 12,
        }
    }

    /// The number in the variant, or 0 if it has none.
    #[inline(always)]
    pub fn number(self) -> u32 {
        match self {
            Address::Etcd(Member(number))
            | Address::Api(Server(number))
            | Address::Manager(Replica(number))
            | Address::Scheduler(Replica(number)) => number.into(),
            Address::Kubelet(NodeId(number))
            | Address::Traffic(number)
            | Address::Service(PodIp(number))
            | Address::Pod(PodIp(number))
            | Address::EtcdClient(number) => number,
            Address::Proxy | Address::Operator | Address::ApiBalancer | Address::Etcdctl => 0,
        }
    }

    /// A faster `==` for the path of each message. `PartialEq` has to stay derived, so that users
    /// of the library can match constants.
    #[inline(always)]
    pub fn is(self, other: Address) -> bool {
        self.role() == other.role() && self.number() == other.number()
    }
}

/// The order of the declaration, without the jump table of a derived comparison.
impl Ord for Address {
    #[inline]
    fn cmp(&self, other: &Address) -> Ordering {
        self.role().cmp(&other.role()).then_with(|| self.number().cmp(&other.number()))
    }
}

impl PartialOrd for Address {
    #[inline]
    fn partial_cmp(&self, other: &Address) -> Option<Ordering> {
        Some(self.cmp(other))
    }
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
        }
    }
}

impl fmt::Debug for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_ordered_by_variant_and_then_by_number() {
        let sorted = [
            Address::Etcd(Member(1)),
            Address::Etcd(Member(2)),
            Address::Api(Server(1)),
            Address::Manager(Replica(1)),
            Address::Scheduler(Replica(1)),
            Address::Kubelet(NodeId(1)),
            Address::Kubelet(NodeId(65_537)),
            Address::Proxy,
            Address::Operator,
            Address::Traffic(0),
            Address::ApiBalancer,
            Address::Service(PodIp(0)),
            Address::Pod(PodIp(0)),
            Address::EtcdClient(0),
            Address::Etcdctl,
        ];
        for (left, one) in sorted.iter().enumerate() {
            // The codec begins with the position of the variant.
            assert_eq!(usize::from(postcard::to_stdvec(one).expect("an address can be written")[0]), one.role());
            for (right, other) in sorted.iter().enumerate() {
                assert_eq!((one.cmp(other), one.is(*other)), (left.cmp(&right), left == right), "{one}, {other}");
            }
        }
    }
}
