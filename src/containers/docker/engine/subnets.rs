//! The networks of a host with their subnets. Only a served host gives each container an address.

use std::net::IpAddr;

use clustersim_base::{Name, SortedMap, Time};
use serde_json::Value;

use super::Engine;
use super::endpoints::{Address, Block, Endpoint};

/// The networks that every host has, with their drivers.
pub const BUILT_IN: [(&str, &str); 3] = [("bridge", "bridge"), ("host", "host"), ("none", "null")];

#[derive(Debug, Default)]
pub struct Network {
    pub id: String,
    pub created: Time,
    pub subnets: Vec<Subnet>,
    /// The body of the request that created it.
    pub asked: Value,
}

#[derive(Clone, Debug)]
pub struct Subnet {
    pub block: Block,
    /// The addresses from which the engine chooses.
    pub pool: Block,
    pub gateway: Address,
    /// Further addresses that no container gets.
    pub reserved: Vec<Address>,
}

impl Subnet {
    /// Without a gateway, the first address of the pool is taken.
    pub fn new(block: Block, pool: Option<Block>, gateway: Option<Address>) -> Subnet {
        let pool = pool.unwrap_or(block);
        let gateway = gateway.unwrap_or(pool.first.max(block.first.next()));
        Subnet { block, pool, gateway, reserved: Vec::new() }
    }
}

/// The networks of a new host.
pub(in crate::docker) fn built_in() -> SortedMap<Name, Network> {
    BUILT_IN.iter().map(|(name, _)| (Name::new(name), Network::default())).collect()
}

impl Network {
    /// The places of a container, one for each family of addresses. `fixed` are those that it asks
    /// for.
    pub(in crate::docker) fn endpoints(&self, name: &Name, fixed: &[IpAddr]) -> Vec<Endpoint> {
        let of_family = |is_v4: bool| {
            let subnets = self.subnets.iter().filter(|subnet| subnet.block.is_v4 == is_v4);
            let fixed: Vec<IpAddr> = fixed.iter().copied().filter(|address| address.is_ipv4() == is_v4).collect();
            let pools = subnets.clone().filter(|_| fixed.is_empty()).map(|subnet| subnet.pool).collect();
            let reserved =
                subnets.flat_map(|it| [&it.reserved[..], &[it.gateway, it.block.first, it.block.last]].concat());
            Endpoint { network: name.clone(), fixed, pools, reserved: reserved.collect() }
        };
        let has_v6 = self.asked["EnableIPv6"] == true;
        [of_family(true)].into_iter().chain(has_v6.then(|| of_family(false))).collect()
    }
}

impl Engine {
    /// Whether a network has an address of this block.
    pub(in crate::docker) fn is_taken(&self, block: &Block) -> bool {
        let mut subnets = self.networks.values().flat_map(|network| &network.subnets);
        subnets.any(|other| other.block.first <= block.last && block.first <= other.block.last)
    }

    /// The first free one of the engine's 31 default subnets (moby `libnetwork/ipamutils`).
    pub(in crate::docker) fn free_subnet(&self) -> Option<Subnet> {
        let large = (17..32).map(|part| format!("172.{part}.0.0/16"));
        let all = large.chain((0..16).map(|part| format!("192.168.{}.0/20", part * 16)));
        let free = all.filter_map(|text| Block::parse(&text)).find(|block| !self.is_taken(block));
        free.map(|block| Subnet::new(block, None, None))
    }

    /// Adds a network with the default settings. Returns false if there is one with this name.
    pub(in crate::docker) fn add_network(&mut self, now: Time, name: &Name) -> bool {
        let is_new = !self.networks.contains_key(name);
        if is_new && self.served.is_on && !name.starts_with("container:") {
            let (subnets, asked) = (self.free_subnet().into_iter().collect(), self.served.compose_network(name));
            self.keep_network(now, name, subnets, asked);
        } else if is_new && !self.served.is_on {
            self.networks.insert(name.clone(), Network::default());
        }
        is_new
    }
}
