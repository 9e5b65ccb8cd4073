//! The subnets of a project's networks, and the addresses that its services ask for (moby
//! `libnetwork/ipams`). The engine finds out during the run whether an address is free.

use std::net::IpAddr;

use clustersim_base::{Name, Order, SortedMap};
use clustersim_manifest::{Node, Path};

use super::load::Loader;
use super::project::{Resource, Service};
use super::startup::{DAEMON, Startup};
use super::tree::{entries_at, items, items_at, scalar};
use crate::docker::engine::endpoints::{Address, Block, Endpoint};
use crate::docker::up::Moment;

/// The networks that services use, by their key in the file.
pub struct Networks(SortedMap<String, Network>);

#[derive(Default)]
struct Network {
    name: String,
    /// `up` creates it, and the engine itself manages its addresses.
    is_known: bool,
    subnets: Vec<Block>,
    pools: Vec<Block>,
    reserved: Vec<Address>,
    /// Why the engine refuses to create it.
    error: Option<String>,
}

fn given(node: &Node, path: &str) -> Option<String> {
    node.at(path).map(scalar).filter(|text| !text.is_empty())
}

impl Network {
    fn read(resource: &Resource, node: Option<&Node>) -> Network {
        let is_usual = |key: &str, usual: &str| node.and_then(|node| given(node, key)).is_none_or(|it| it == usual);
        let is_known = !resource.external && is_usual("driver", "bridge") && is_usual("ipam.driver", "default");
        let mut network = Network { name: resource.name.clone(), is_known, ..Network::default() };
        let configs = node.filter(|_| is_known).and_then(|node| node.at("ipam.config")).map(items).unwrap_or_default();
        network.error = configs.iter().try_for_each(|config| network.add(config, is_usual("internal", "false"))).err();
        network
    }

    fn add(&mut self, config: &Node, has_gateway: bool) -> Result<(), String> {
        let Some(text) = given(config, "subnet") else { return Ok(()) };
        let subnet =
            Block::parse(&text).ok_or_else(|| format!("invalid subnet {text}: invalid CIDR block notation"))?;
        let range = given(config, "ip_range").and_then(|range| Block::parse(&range));
        let gateway = given(config, "gateway").and_then(|gateway| gateway.parse::<IpAddr>().ok());
        if let Some(gateway) = gateway.filter(|gateway| !subnet.contains((*gateway).into())) {
            return Err(format!("invalid gateway {gateway}: parent subnet {text} doesn't contain this address"));
        }
        // With a range, the place of the usual gateway depends on the release.
        let usual = (has_gateway && range.is_none()).then(|| subnet.first.next());
        self.reserved.extend(gateway.map(Address::from).or(usual));
        if subnet.is_v4 {
            self.reserved.extend([subnet.first, subnet.last]);
            self.pools.push(range.unwrap_or(subnet));
        }
        self.subnets.push(subnet);
        Ok(())
    }
}

impl Networks {
    pub fn read(model: &Node, used: &[Resource]) -> Networks {
        let nodes: SortedMap<&String, &Node> =
            entries_at(model, "networks").iter().map(|it| (&it.key, &it.node)).collect();
        let mut networks: Vec<Network> = used.iter().map(|it| Network::read(it, nodes.get(&it.key).copied())).collect();
        let numbered = networks.iter().enumerate();
        let mut subnets: Vec<(Block, usize)> =
            numbered.flat_map(|(at, it)| it.subnets.iter().map(move |it| (*it, at))).collect();
        subnets.order_by_key(|(subnet, _)| subnet.first);
        for pair in subnets.windows(2).filter(|pair| pair[0].0.contains(pair[1].0.first)) {
            // Two keys can name one network.
            if networks[pair[0].1].name != networks[pair[1].1].name {
                let message = "invalid pool request: Pool overlaps with other one on this address space";
                networks[pair[1].1].error.get_or_insert_with(|| message.to_owned());
            }
        }
        Networks(used.iter().map(|resource| resource.key.clone()).zip(networks).collect())
    }

    /// Notes the places of a service on its networks, and the errors that these cause.
    pub fn place(&self, service: &Service, node: &Node, startup: &mut Startup, loader: &mut Loader) {
        let listed = items_at(node, "networks").iter().map(|key| (scalar(key), None));
        let mapped = entries_at(node, "networks").iter().map(|entry| (entry.key.clone(), Some(&entry.node)));
        let mut joined: Vec<(String, Option<&Node>)> = listed.chain(mapped).collect();
        if joined.is_empty() && given(node, "network_mode").is_none() {
            joined.push(("default".to_owned(), None));
        }
        joined.order_by(|a, b| a.0.cmp(&b.0));
        for (key, settings) in joined {
            let Some(network) = self.0.get(&key) else { continue };
            let name = &network.name;
            let refused = network.error.iter().map(|why| format!("failed to create network {name}: {DAEMON}: {why}"));
            startup.failures.extend(refused.map(|message| (Moment::Prepare, message)));
            let mut fixed = Vec::new();
            for (field, family) in [("ipv4_address", "IPv4"), ("ipv6_address", "IPv6")] {
                let Some(text) = settings.and_then(|settings| given(settings, field)) else { continue };
                let mut refuse = |why: String| {
                    let message =
                        format!("{DAEMON}: invalid config for network {name}: invalid endpoint settings: {why}");
                    startup.failures.push((Moment::Create, message));
                };
                let Some(address) = text.parse::<IpAddr>().ok().filter(|it| it.is_ipv4() == (family == "IPv4")) else {
                    refuse(format!("invalid {family} address: {text}"));
                    continue;
                };
                let mut subnets = network.subnets.iter().filter(|subnet| subnet.is_v4 == address.is_ipv4()).peekable();
                if subnets.peek().is_some() {
                    if !subnets.any(|subnet| subnet.contains(address.into())) {
                        refuse(format!("no configured subnet contains IP address {address}"));
                    }
                } else if network.is_known {
                    let path = Path::new("services").key(&service.name).key("networks").key(&key).key(field);
                    let message = "the network has no subnet for this address; up fails unless the engine happens to \
                                   choose one that contains it (expected ipam.config with a subnet)";
                    loader.warn(settings.and_then(|it| it.place_of(field)), path.as_str(), message.to_owned());
                }
                fixed.push(address);
            }
            if !fixed.is_empty() || !network.pools.is_empty() {
                let pools = if fixed.iter().any(IpAddr::is_ipv4) { Vec::new() } else { network.pools.clone() };
                startup.endpoints.push(Endpoint {
                    network: Name::new(name),
                    fixed,
                    pools,
                    reserved: network.reserved.clone(),
                });
            }
        }
    }
}
