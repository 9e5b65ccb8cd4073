//! The addresses of a run. Each run has its own block 127.R.0.0/16, in which every actor and every
//! pod has an address. If the run has its own [network](super::network), its actors have addresses
//! in 10.R.0.0/16 there, except for the clients of services.

use std::net::{Ipv4Addr, SocketAddrV4};

use clustersim_base::Map;
use clustersim_objects::pod::PodIp;
use clustersim_protocol::wire::{Address, MachineId, NodeId};

/// The port on which every actor listens (our choice). It is above the privileged ports and below
/// Linux's ephemeral ports, which start at 32768.
const ACTOR_PORT: u16 = 20_000;
/// The port on which a pod serves requests.
pub const SERVICE_PORT: u16 = 8080;
/// The port of the health endpoint of a pod's first container. Each further container uses the next
/// port.
pub const HEALTH_PORT: u16 = 8100;
/// Maximum number of nodes. In the address of a pod, the third byte is its node's number, which is
/// below this value. In the address of an actor, it is at least this value.
pub const NODES_MAX: usize = 200;
/// Number of pod addresses per node.
const PODS_MAX: u32 = 250;
/// Number of actors that have the same third byte in their addresses.
const ROW: usize = 250;
/// Maximum number of actors per run.
pub const ACTORS_MAX: usize = (256 - NODES_MAX) * ROW;
/// The blocks that runs may use, one per concurrent run: 127.64.0.0/16 to 127.254.0.0/16. Other
/// programs on this machine listen in 127.0.0.0/16.
pub const BLOCKS: std::ops::RangeInclusive<u8> = 64..=254;

/// Maps each actor of a run to its machine and its listening address.
#[derive(Clone, Debug)]
pub struct Addresses {
    block: u8,
    places: Vec<(Address, MachineId)>,
    numbers: Map<Address, usize>,
    node_machines: Vec<MachineId>,
    on_network: bool,
}

impl Addresses {
    /// `places` lists all actors of the plan with their machines. It must be in the plan's order,
    /// so that every process computes the same addresses.
    pub fn new(block: u8, places: Vec<(Address, MachineId)>) -> Addresses {
        let numbers = places.iter().enumerate().map(|(number, (address, _))| (*address, number)).collect();
        let kubelets = places.iter().filter(|(address, _)| matches!(address, Address::Kubelet(_)));
        let node_machines = kubelets.map(|(_, machine)| *machine).collect();
        Addresses { block, places, numbers, node_machines, on_network: false }
    }

    /// Moves all actors to the run's own network, except for the clients of services.
    #[must_use]
    pub fn on_network(self) -> Addresses {
        Addresses { on_network: true, ..self }
    }

    /// The run's block, which is the second byte of its addresses.
    pub fn block(&self) -> u8 {
        self.block
    }

    /// The index of an actor in [`Addresses::places`].
    pub fn number(&self, actor: Address) -> usize {
        self.numbers[&actor]
    }

    pub fn machine(&self, actor: Address) -> MachineId {
        self.places[self.number(actor)].1
    }

    pub fn places(&self) -> &[(Address, MachineId)] {
        &self.places
    }

    /// The address and port on which an actor listens.
    pub fn socket_of(&self, actor: Address) -> SocketAddrV4 {
        let number = self.number(actor);
        let first = if self.on_network && !matches!(actor, Address::Traffic(_)) { 10 } else { 127 };
        let ip = Ipv4Addr::new(first, self.block, (NODES_MAX + number / ROW) as u8, (number % ROW + 1) as u8);
        SocketAddrV4::new(ip, ACTOR_PORT)
    }

    /// The `nth` pod address of a node. After 250 addresses, the first one is used again.
    pub fn pod(&self, node: NodeId, nth: u32) -> PodIp {
        PodIp(Ipv4Addr::new(127, self.block, node.0 as u8, (nth % PODS_MAX + 1) as u8).into())
    }

    /// Returns a pod address for which `used` is false, or `None` if all are in use. `next` is the
    /// number of the next address to try. It only grows, so that a freed address is not reused
    /// soon.
    pub fn free(&self, node: NodeId, next: &mut u32, used: impl Fn(PodIp) -> bool) -> Option<PodIp> {
        let nth = (*next..*next + PODS_MAX).find(|nth| !used(self.pod(node, *nth)))?;
        *next = nth + 1;
        Some(self.pod(node, nth))
    }

    /// The machine of the pod with this address. `None` if the address belongs to another run.
    pub fn machine_of_pod(&self, ip: PodIp) -> Option<MachineId> {
        let [first, block, node, _] = Ipv4Addr::from(ip.0).octets();
        if (first, block) != (127, self.block) {
            return None;
        }
        self.node_machines.get(usize::from(node)).copied()
    }
}

#[cfg(test)]
mod tests {
    use clustersim_protocol::wire::Member;

    use super::*;

    #[test]
    fn actors_and_pods_have_their_own_loopback_addresses() {
        let kubelet = |n| (Address::Kubelet(NodeId(n)), MachineId(n + 1));
        let addresses = Addresses::new(77, vec![(Address::Etcd(Member(1)), MachineId(0)), kubelet(0), kubelet(1)]);
        assert_eq!(addresses.socket_of(Address::Etcd(Member(1))).to_string(), "127.77.200.1:20000");
        assert_eq!(addresses.socket_of(Address::Kubelet(NodeId(1))).to_string(), "127.77.200.3:20000");
        let pod = addresses.pod(NodeId(1), 0);
        assert_eq!(pod.to_string(), "127.77.1.1");
        assert_eq!(addresses.machine_of_pod(pod), Some(MachineId(2)));
        assert_eq!(
            addresses.machine_of_pod(PodIp(Ipv4Addr::new(127, 78, 1, 1).into())),
            None,
            "the address belongs to another run"
        );
    }
}
