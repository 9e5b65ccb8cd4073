//! The addresses and the ports of the host that running containers hold (moby `libnetwork`). A
//! container takes them when it starts, and its start fails if another one has them.

use std::net::{IpAddr, Ipv6Addr};

use clustersim_base::{Name, SortedMap};

use super::{Engine, Failure};
use crate::docker::spec::DockerVersion;

/// An address as a number. IPv4 addresses are mapped into IPv6.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Address(u128);

impl From<IpAddr> for Address {
    fn from(address: IpAddr) -> Address {
        Address(match address {
            IpAddr::V4(address) => address.to_ipv6_mapped().into(),
            IpAddr::V6(address) => address.into(),
        })
    }
}

impl Address {
    pub fn next(self) -> Address {
        Address(self.0.saturating_add(1))
    }

    pub fn ip(self) -> IpAddr {
        Ipv6Addr::from(self.0).to_canonical()
    }
}

/// The addresses of a subnet, including the first and the last one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Block {
    pub first: Address,
    pub last: Address,
    pub is_v4: bool,
}

impl Block {
    /// Reads `172.20.0.0/24`.
    pub fn parse(text: &str) -> Option<Block> {
        let (address, length) = text.split_once('/')?;
        let address: IpAddr = address.parse().ok()?;
        let free = (if address.is_ipv4() { 32u32 } else { 128 }).checked_sub(length.parse().ok()?)?;
        let (mask, Address(bits)) = (u128::MAX.checked_shr(128 - free).unwrap_or(0), address.into());
        Some(Block { first: Address(bits & !mask), last: Address(bits | mask), is_v4: address.is_ipv4() })
    }

    /// The number after the slash.
    pub fn prefix(&self) -> u32 {
        (if self.is_v4 { 32 } else { 128 }) - (self.last.0 - self.first.0).count_ones()
    }

    pub fn contains(&self, address: Address) -> bool {
        (self.first..=self.last).contains(&address)
    }
}

/// The place of a container on a network whose addresses matter.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Endpoint {
    pub network: Name,
    /// `ipv4_address` and `ipv6_address`.
    pub fixed: Vec<IpAddr>,
    /// The engine takes the lowest free address of these. Empty if it has to choose none.
    pub pools: Vec<Block>,
    /// The addresses of the gateways, of the subnets themselves, and for broadcasts.
    pub reserved: Vec<Address>,
}

/// A port of the host that a container publishes.
#[derive(Clone, Debug, PartialEq)]
pub struct Binding {
    /// `None`: all addresses of the host.
    pub address: Option<IpAddr>,
    /// The engine takes the first free port from one to the other.
    pub ports: (u16, u16),
    pub protocol: Name,
}

/// A container and the number of the run for which it took something.
type Holder = (usize, u32);

/// Everything that was taken. An entry is void once the run of its holder has ended.
#[derive(Debug, Default)]
pub struct Leases {
    addresses: SortedMap<Name, SortedMap<Address, Holder>>,
    /// For the pools of each network, by their first addresses: no lower address is free.
    floors: SortedMap<Name, SortedMap<Address, Address>>,
    ports: SortedMap<u16, Vec<PortLease>>,
}

impl Leases {
    pub(in crate::docker) fn forget_floors(&mut self) {
        self.floors.clear();
    }
}

#[derive(Debug)]
struct PortLease {
    protocol: Name,
    address: Option<IpAddr>,
    holder: Holder,
}

/// Whether two addresses of the host have one in common.
fn overlap(one: Option<IpAddr>, other: Option<IpAddr>) -> bool {
    let Some((one, other)) = one.zip(other) else { return true };
    one == other || one.is_ipv4() == other.is_ipv4() && (one.is_unspecified() || other.is_unspecified())
}

impl Engine {
    /// Gives a starting container its network, its addresses and its ports.
    pub(in crate::docker) fn take_endpoints(&mut self, at: usize) -> Result<(), Failure> {
        self.join_network(at)?;
        let bindings = self.bindings(at);
        self.containers[at].addresses.clear();
        let container = &self.containers[at];
        let mut endpoints = container.spec.endpoints.clone();
        for network in container.networks.iter().filter(|it| self.served.is_on && !it.starts_with("container:")) {
            if container.spec.endpoints.iter().all(|endpoint| endpoint.network != *network) {
                endpoints.extend(self.served_endpoints(at, network)?);
            }
        }
        let holder = (at, container.runs + 1);
        let taken = endpoints.iter().try_for_each(|endpoint| self.take_addresses(holder, endpoint));
        let taken = taken.and_then(|()| bindings.iter().try_for_each(|binding| self.take_port(holder, binding)));
        taken.map_err(|failure| {
            self.leases.addresses.values_mut().for_each(|leases| leases.retain(|_, other| *other != holder));
            self.leases.ports.values_mut().for_each(|leases| leases.retain(|lease| lease.holder != holder));
            match self.wording(at) {
                DockerVersion::V20_10 => failure,
                DockerVersion::Current => {
                    Failure { text: format!("failed to set up container networking: {}", failure.text), ..failure }
                }
            }
        })
    }

    /// The release whose errors about networks a container gets. The release that the API names
    /// still has the words of 20.10.
    pub(in crate::docker) fn wording(&self, at: usize) -> DockerVersion {
        if self.containers[at].spec.asked.is_some() { DockerVersion::V20_10 } else { self.version }
    }

    /// Notes that the addresses of a container may be free.
    pub(in crate::docker) fn release_addresses(&mut self, at: usize) {
        for (network, address) in &self.containers[at].addresses {
            for (first, floor) in self.leases.floors.get_mut(network).into_iter().flatten() {
                *floor = (*floor).min(*address).max(*first);
            }
        }
    }

    /// Gives a running container its addresses on a network that it joins, or takes them back.
    pub(in crate::docker) fn change_addresses(
        &mut self,
        at: usize,
        network: &Name,
        joins: bool,
    ) -> Result<(), Failure> {
        let holder = (at, self.containers[at].runs);
        if joins && self.holds(holder) {
            let endpoints = self.served_endpoints(at, network)?;
            let Err(failure) = endpoints.iter().try_for_each(|it| self.take_addresses(holder, it)) else {
                return Ok(());
            };
            return self.change_addresses(at, network, false).and(Err(failure));
        }
        self.release_addresses(at);
        self.containers[at].addresses.retain(|(other, _)| other != network);
        if let Some(leases) = self.leases.addresses.get_mut(network) {
            leases.retain(|_, other| *other != holder);
        }
        Ok(())
    }

    /// The port that a running container took for one of its bindings.
    pub(in crate::docker) fn taken_port(&self, at: usize, binding: &Binding) -> Option<u16> {
        let is_its =
            |lease: &PortLease| lease.holder == (at, self.containers[at].runs) && lease.protocol == binding.protocol;
        let mut leases = self.leases.ports.range(binding.ports.0..=binding.ports.1);
        leases.find(|(_, leases)| leases.iter().any(is_its)).map(|(port, _)| *port)
    }

    pub(in crate::docker) fn is_port_held(&self, port: u16) -> bool {
        self.leases.ports.get(&port).is_some_and(|leases| leases.iter().any(|lease| self.holds(lease.holder)))
    }

    fn holds(&self, (at, run): Holder) -> bool {
        let container = &self.containers[at];
        container.runs == run && container.sandbox.is_running() || container.runs + 1 == run && container.is_starting
    }

    fn take_addresses(&mut self, holder: Holder, endpoint: &Endpoint) -> Result<(), Failure> {
        let Endpoint { network, fixed, pools, reserved } = endpoint;
        let none = SortedMap::new();
        let leases = self.leases.addresses.get(network).unwrap_or(&none);
        let mut taken: Vec<Address> = fixed.iter().map(|address| (*address).into()).collect();
        let is_used = |address| reserved.contains(address) || leases.get(address).is_some_and(|by| self.holds(*by));
        if taken.iter().any(is_used) {
            return Err(Failure::new("Address already in use").with_status(403));
        }
        let lowest = |pool: &Block| {
            let floor = *self.leases.floors.get(network).and_then(|it| it.get(&pool.first)).unwrap_or(&pool.first);
            let mut held = leases.range(floor..).filter(|(_, by)| self.holds(**by)).map(|(at, _)| *at).peekable();
            let mut all = (floor.0..=pool.last.0).map(Address);
            Some((pool.first, all.find(|address| held.next_if_eq(address).is_none() && !reserved.contains(address))?))
        };
        if !pools.is_empty() {
            let exhausted = || format!("no available IPv4 addresses on this network's address pools: {network}");
            let (pool, address) = pools.iter().find_map(lowest).ok_or_else(|| Failure::new(exhausted()))?;
            self.leases.floors.entry(network.clone()).or_default().insert(pool, address);
            taken.push(address);
        }
        self.containers[holder.0].addresses.extend(taken.iter().map(|address| (network.clone(), *address)));
        self.leases.addresses.entry(network.clone()).or_default().extend(taken.into_iter().map(|it| (it, holder)));
        Ok(())
    }

    fn take_port(&mut self, holder: Holder, binding: &Binding) -> Result<(), Failure> {
        let Binding { address, ports: (first, last), protocol } = binding.clone();
        let is_rival = |other: &PortLease| {
            other.protocol == protocol && overlap(other.address, address) && self.holds(other.holder)
        };
        let is_free = |port: &u16| self.leases.ports.get(port).is_none_or(|leases| !leases.iter().any(is_rival));
        let Some(port) = (first..=last).find(is_free) else {
            let container = &self.containers[holder.0];
            let address = address.map_or_else(|| "0.0.0.0".to_owned(), |address| address.to_string());
            let why = match first == last {
                true => format!("Bind for {address}:{first} failed: port is already allocated"),
                false => "all ports are allocated".to_owned(),
            };
            let id = container.spec.asked.as_ref().map(|_| format!(" ({})", container.endpoint_id("")));
            let endpoint = format!("{}{}", container.spec.name, id.unwrap_or_default());
            let text = format!("driver failed programming external connectivity on endpoint {endpoint}: {why}");
            return Err(Failure::new(text));
        };
        let leases = self.leases.ports.entry(port).or_default();
        leases.retain(|lease| lease.holder.0 != holder.0 || lease.holder == holder);
        leases.push(PortLease { protocol, address, holder });
        Ok(())
    }
}
