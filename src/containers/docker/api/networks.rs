//! The routes for networks, and the places of containers on them (moby `daemon/network.go`).

use std::net::IpAddr;

use clustersim_base::{Name, SortedMap, SortedSet, Time};
use serde_json::{Value, json};

use super::fields::{Fields, overlay};
use super::operations::Pending;
use super::reply::{ApiError, Reply, Routed};
use super::system::NO_SWARM;
use super::wire::{Connection, Request};
use crate::build::files::digest_texts;
use crate::docker::engine::container::Container;
use crate::docker::engine::endpoints::{Address, Block, Endpoint};
use crate::docker::engine::subnets::{BUILT_IN, Network, Subnet};
use crate::docker::engine::{Api, Engine, Failure};
use crate::docker::images::words::long;
use crate::docker::spec::ContainerSpec;

fn is_built_in(name: &str) -> bool {
    BUILT_IN.iter().any(|(known, _)| *known == name)
}

/// The addresses that the settings of an endpoint ask for.
fn fixed_addresses(settings: &Value) -> Result<Vec<IpAddr>, ApiError> {
    let read =
        |(field, family): (&str, &str)| {
            let text = settings["IPAMConfig"].given(field)?;
            let address = text.parse::<IpAddr>().ok().filter(|address| address.is_ipv4() == (family == "IPv4"));
            Some(address.ok_or_else(|| {
                ApiError::invalid(format!("invalid endpoint settings: invalid {family} address: {text}"))
            }))
        };
    [("IPv4Address", "IPv4"), ("IPv6Address", "IPv6")].into_iter().filter_map(read).collect()
}

/// Reads an entry of `IPAM.Config`.
fn subnet(config: &Value) -> Result<Subnet, ApiError> {
    let wrong = |what: &str, text: &str| ApiError::invalid(format!("invalid network config: invalid {what} {text}"));
    let block = Block::parse(config.text("Subnet")).ok_or_else(|| wrong("subnet", config.text("Subnet")))?;
    let pool = config.given("IPRange").map(|text| {
        let pool = Block::parse(text).filter(|pool| block.contains(pool.first) && block.contains(pool.last));
        pool.ok_or_else(|| wrong("ip-range", text))
    });
    let address = |what, text: &str| {
        let address = text.parse::<IpAddr>().ok().map(Address::from);
        address.filter(|address| block.contains(*address)).ok_or_else(|| wrong(what, text))
    };
    let gateway = config.given("Gateway").map(|text| address("gateway", text)).transpose()?;
    let reserved = config.labels("AuxiliaryAddresses").into_values().map(|text| address("auxiliary address", &text));
    Ok(Subnet { reserved: reserved.collect::<Result<_, _>>()?, ..Subnet::new(block, pool.transpose()?, gateway) })
}

impl Network {
    pub(super) fn driver(&self) -> &str {
        self.asked.given("Driver").unwrap_or("bridge")
    }

    fn label(&self, name: &str) -> Option<&str> {
        self.asked["Labels"][name].as_str()
    }
}

impl Container {
    /// The id of its place on a network in this run.
    pub(in crate::docker) fn endpoint_id(&self, network: &str) -> String {
        long(digest_texts([self.id.as_str(), network, &self.runs.to_string()])).split_off("sha256:".len())
    }

    /// Whether clients see it on its networks.
    pub(super) fn is_connected(&self) -> bool {
        !self.is_gone && self.visible().running && !self.visible().restarting
    }
}

impl Engine {
    pub(super) fn serve_built_in_networks(&mut self) {
        for (name, driver) in BUILT_IN {
            let subnets = self.free_subnet().filter(|_| name == "bridge").into_iter().collect();
            let (id, asked) = (self.new_id(&format!("network/{name}")), json!({"Driver": driver}));
            self.networks.insert(Name::new(name), Network { id, created: Time::ZERO, subnets, asked });
        }
    }

    /// Adds a network, and reports it.
    pub(in crate::docker) fn keep_network(&mut self, now: Time, name: &Name, subnets: Vec<Subnet>, asked: Value) {
        let id = self.new_id(&format!("network/{name}/{}/{}", now.nanos(), self.story.notes.len()));
        self.networks.insert(name.clone(), Network { id, created: now, subnets, asked });
        self.publish_of_network(now, "create", name, None);
    }

    /// The name of the network with this name, or whose id begins like this.
    fn network(&self, name: &str) -> Result<Name, ApiError> {
        let mut by_id = self.networks.iter().filter(|(_, network)| !name.is_empty() && network.id.starts_with(name));
        let found = self.networks.get_key_value(name).or_else(|| by_id.next().filter(|_| by_id.next().is_none()));
        found.map(|(name, _)| name.clone()).ok_or_else(|| ApiError::not_found(format!("network {name} not found")))
    }

    /// The running containers on a network.
    fn members(&self, name: &Name) -> impl Iterator<Item = usize> {
        let is_member = move |container: &Container| container.is_connected() && container.networks.contains(name);
        (0..self.containers.len()).filter(move |at| is_member(&self.containers[*at]))
    }

    pub(super) fn network_route(
        &mut self,
        now: Time,
        connection: Connection,
        path: &[&str],
        request: &Request,
    ) -> Routed {
        match (request.method.as_str(), path) {
            ("GET", [] | [""]) => self.list_networks(request),
            ("POST", ["create"]) => self.create_network_for_client(now, request),
            ("POST", ["prune"]) => self.prune_networks(now, request),
            ("GET", [name]) if matches!(request.value("scope"), "" | "local") => {
                self.inspect_network(&self.network(name)?)
            }
            ("GET", [name]) => Err(ApiError::not_found(format!("network {name} not found"))),
            ("DELETE", [name]) => {
                let name = self.network(name)?;
                if is_built_in(&name) {
                    return Err(ApiError::forbidden(format!("{name} is a pre-defined network and cannot be removed")));
                } else if self.members(&name).next().is_some() {
                    let why = format!("network {name} id {} has active endpoints", self.networks[&name].id);
                    return Err(ApiError::forbidden(format!("error while removing network: {why}")));
                }
                self.remove_network(now, &name);
                Ok(Reply::Empty(204))
            }
            ("POST", [name, verb @ ("connect" | "disconnect")]) => {
                let body = request.fields()?;
                let (at, network) = (self.container(body.text("Container"))?, self.network(name)?);
                self.prepare_connection(at, &network, (*verb == "connect").then_some(&body["EndpointConfig"]))?;
                let api = Api::Network { network, connects: *verb == "connect" };
                self.ask_for(now, connection, (at, verb), api, Pending::Status(200))
            }
            _ => Err(ApiError::no_route()),
        }
    }

    fn shown_network(&self, name: &str, network: &Network) -> Value {
        let (asked, map) = (&network.asked, |name| json!(network.asked.labels(name)));
        let given = asked["IPAM"].list("Config").iter().filter(|config| config.given("Subnet").is_some());
        let chosen = network.subnets.iter().skip(given.clone().count()).map(|Subnet { block, gateway, .. }| {
            json!({"Subnet": format!("{}/{}", block.first.ip(), block.prefix()), "Gateway": gateway.ip().to_string()})
        });
        let subnets = Some(given.cloned().chain(chosen).collect::<Vec<_>>()).filter(|subnets| !subnets.is_empty());
        json!({
            "Name": name, "Id": network.id, "Created": self.served.calendar.date(network.created), "Scope": "local",
            "Driver": network.driver(), "EnableIPv6": asked.flag("EnableIPv6"), "Internal": asked.flag("Internal"),
            "IPAM": {"Driver": "default", "Options": asked["IPAM"]["Options"], "Config": subnets},
            "Attachable": asked.flag("Attachable"), "Ingress": false, "ConfigFrom": {"Network": ""},
            "ConfigOnly": false, "Containers": {}, "Options": map("Options"), "Labels": map("Labels"),
        })
    }

    fn inspect_network(&self, name: &Name) -> Routed {
        let mut shown = self.shown_network(name, &self.networks[name]);
        for at in self.members(name) {
            let (container, place) = (&self.containers[at], self.shown_endpoint(at, name));
            let with_prefix = |address, prefix| place.given(address).map(|it| format!("{it}/{}", place.number(prefix)));
            shown["Containers"][&container.id] = json!({
                "Name": container.spec.name, "EndpointID": place["EndpointID"], "MacAddress": place["MacAddress"],
                "IPv4Address": with_prefix("IPAddress", "IPPrefixLen").unwrap_or_default(),
                "IPv6Address": with_prefix("GlobalIPv6Address", "GlobalIPv6PrefixLen").unwrap_or_default(),
            });
        }
        Reply::ok(shown)
    }

    fn used_networks(&self) -> SortedSet<&Name> {
        self.containers().filter(|container| container.is_connected()).flat_map(|it| &it.networks).collect()
    }

    fn list_networks(&self, request: &Request) -> Routed {
        let filters = request.filters(&["dangling", "driver", "id", "label", "name", "scope", "type"])?;
        if let Some(kind) = filters.values("type").iter().find(|kind| !matches!(kind.as_str(), "builtin" | "custom")) {
            return Err(ApiError::invalid(format!("invalid filter: 'type'='{kind}'")));
        }
        let (has_name, has_id) = (filters.pattern("name"), filters.pattern("id"));
        let dangling = filters.flag("dangling")?.map(|dangling| (dangling, self.used_networks()));
        let shown = self.networks.iter().filter(|(name, network)| {
            has_name(name)
                && has_id(&network.id)
                && filters.allows("driver", |driver| driver == network.driver())
                && filters.allows("scope", |scope| scope == "local")
                && filters.allows("type", |kind| (kind == "builtin") == is_built_in(name))
                && filters.allows_labels(|label| network.label(label))
                && dangling.as_ref().is_none_or(|(wanted, used)| *wanted != (is_built_in(name) || used.contains(name)))
        });
        Reply::ok(shown.map(|(name, network)| self.shown_network(name, network)).collect())
    }

    fn create_network_for_client(&mut self, now: Time, request: &Request) -> Routed {
        let asked = request.fields()?;
        let name = Name::new(asked.text("Name"));
        match asked.given("Driver").unwrap_or("bridge") {
            _ if is_built_in(&name) || name == "default" => {
                return Err(ApiError::forbidden(format!("operation is not permitted on predefined {name} network ")));
            }
            _ if name.trim().is_empty() => return Err(ApiError::invalid("invalid name: name is empty")),
            _ if self.networks.contains_key(&name) => {
                return Err(ApiError::conflict(format!("network with name {name} already exists")));
            }
            "bridge" | "ipvlan" | "macvlan" => {}
            "overlay" => return Err(ApiError::new(503, NO_SWARM)),
            driver @ ("host" | "null") => {
                return Err(ApiError::forbidden(format!("only one instance of \"{driver}\" network is allowed")));
            }
            driver => return Err(ApiError::not_found(format!("plugin \"{driver}\" not found"))),
        }
        let given = asked["IPAM"].list("Config").iter().filter(|config| config.given("Subnet").is_some());
        let mut subnets = given.map(subnet).collect::<Result<Vec<_>, _>>()?;
        if subnets.iter().any(|subnet| self.is_taken(&subnet.block)) {
            return Err(ApiError::forbidden(
                "invalid pool request: Pool overlaps with other one on this address space",
            ));
        } else if subnets.iter().all(|subnet| !subnet.block.is_v4) {
            let none = "could not find an available, non-overlapping IPv4 address pool among the defaults to assign to \
                        the network";
            subnets.push(self.free_subnet().ok_or_else(|| ApiError::not_found(none))?);
        }
        self.note_act(now, format!("a client: create the network {name}"));
        self.keep_network(now, &name, subnets, asked);
        Ok(Reply::Json(201, json!({"Id": self.networks[&name].id, "Warning": ""})))
    }

    fn remove_network(&mut self, now: Time, name: &str) {
        self.publish_of_network(now, "destroy", name, None);
        let Some(removed) = self.networks.remove(name) else { return };
        // A container that has run knows its networks by their ids (moby `getNetworkID`).
        for container in self
            .containers
            .iter_mut()
            .filter(|container| container.runs > 0 && container.networks.iter().any(|own| own == name))
        {
            container.removed_networks.entry(Name::new(name)).or_insert_with(|| removed.id.clone());
        }
        self.leases.forget_floors();
    }

    fn prune_networks(&mut self, now: Time, request: &Request) -> Routed {
        let (filters, calendar) = (request.filters(&["label", "label!", "until"])?, self.served.calendar);
        let (until, used) = (filters.until(calendar.nanos(now))?, self.used_networks());
        let unused = self.networks.iter().filter(|(name, network)| {
            !is_built_in(name)
                && !used.contains(name)
                && until.is_none_or(|until| calendar.nanos(network.created) <= until)
                && filters.allows_labels(|label| network.label(label))
        });
        let names: Vec<Name> = unused.map(|(name, _)| name.clone()).collect();
        drop(used);
        names.iter().for_each(|name| self.remove_network(now, name));
        self.served.publish_prune(now, "network", 0);
        Reply::ok(json!({"NetworksDeleted": Some(names).filter(|names| !names.is_empty())}))
    }

    /// Checks the settings of a container for a network. The network need not exist yet.
    fn check_endpoint(&self, name: &Name, settings: &Value) -> Result<(), ApiError> {
        let wrong = |why: &str| Err(ApiError::invalid(format!("invalid endpoint settings: {why}")));
        let fixed = fixed_addresses(settings)?;
        if is_built_in(name) && !settings.list("Aliases").is_empty() {
            return wrong("network-scoped alias is supported only for containers in user defined networks");
        } else if is_built_in(name) && !fixed.is_empty() {
            return wrong("user specified IP address is supported on user defined networks only");
        }
        let Some(network) = self.networks.get(name) else { return Ok(()) };
        let is_outside = |address: &&IpAddr| network.subnets.iter().all(|it| !it.block.contains((**address).into()));
        if !fixed.is_empty() && network.asked["IPAM"].list("Config").is_empty() {
            wrong(
                "user specified IP address is supported only when connecting to networks with user configured subnets",
            )
        } else if let Some(address) = fixed.iter().find(is_outside) {
            wrong(&format!("no configured subnet or ip-range contain the IP address {address}"))
        } else {
            Ok(())
        }
    }

    /// Puts a new container on its networks, and returns its settings for each.
    pub(super) fn asked_endpoints(
        &self,
        spec: &mut ContainerSpec,
        (config, host): (&Value, &mut Value),
        networking: &Value,
        request: &Request,
    ) -> Result<SortedMap<Name, Value>, ApiError> {
        let named = |name: &str| match name {
            "" | "default" => Name::new("bridge"),
            name => self.network(name).unwrap_or_else(|_| Name::new(name)),
        };
        for link in host.texts("Links") {
            let name = link.split(':').next().unwrap_or_default();
            let missing = |error: ApiError| format!("could not get container for {name}: {}", error.message);
            self.container(name).map_err(|error| ApiError::invalid(missing(error)))?;
        }
        let mut mode = named(host.text("NetworkMode"));
        if let Some(owner) = mode.strip_prefix("container:") {
            mode =
                self.container(owner).map_or(mode.clone(), |at| format!("container:{}", self.containers[at].id).into());
            (host["NetworkMode"], spec.networks) = (json!(mode), vec![mode]);
            return Ok(SortedMap::new());
        } else if matches!(host.text("NetworkMode"), "" | "default") {
            host["NetworkMode"] = json!(mode);
        }
        let mut endpoints: SortedMap<Name, Value> =
            networking.entries("EndpointsConfig").map(|(name, settings)| (named(name), settings.clone())).collect();
        if endpoints.is_empty() {
            endpoints.insert(mode.clone(), Value::Null);
        } else if endpoints.len() > 1 && request.is_before(44) {
            let names = Vec::from_iter(endpoints.keys().map(Name::as_str)).join(", ");
            return Err(ApiError::invalid(format!("Container cannot be connected to network endpoints: {names}")));
        }
        if let Some((address, settings)) = config.given("MacAddress").zip(endpoints.get_mut(&mode)) {
            *settings = if settings.is_object() { settings.take() } else { json!({}) };
            settings["MacAddress"] = json!(address);
        }
        for (name, settings) in &endpoints {
            let within = |error: ApiError| format!("invalid config for network {name}: {}", error.message);
            self.check_endpoint(name, settings).map_err(|error| ApiError::invalid(within(error)))?;
            spec.networks.insert(if *name == mode { 0 } else { spec.networks.len() }, name.clone());
            spec.aliases.extend(settings.texts("Aliases").into_iter().map(Name::from));
        }
        Ok(endpoints)
    }

    /// Checks that a container may join a network with these settings, or leave it, and keeps them.
    fn prepare_connection(&mut self, at: usize, network: &Name, settings: Option<&Value>) -> Result<(), ApiError> {
        let networks = &self.containers[at].networks;
        let is_shared = |name: &Name| *name == "host" || name.starts_with("container:");
        if is_shared(network) || networks.iter().any(is_shared) {
            let why = "container sharing network namespace with another container or host cannot be connected to \
                       any other network";
            return Err(ApiError::forbidden(why));
        }
        let Some(settings) = settings.filter(|_| !networks.contains(network)) else { return Ok(()) };
        if !networks.is_empty() && networks.iter().chain([network]).any(|name| *name == "none") {
            let why =
                "container cannot be connected to multiple networks with one of the networks in private (none) mode";
            return Err(ApiError::invalid(why));
        }
        self.check_endpoint(network, settings)?;
        settings.texts("Aliases").into_iter().for_each(|alias| self.add_alias(at, alias.into()));
        if let Some(entry) = self.served.entries.get_mut(&at) {
            entry.endpoints.insert(network.clone(), settings.clone());
        }
        Ok(())
    }

    fn endpoint_settings(&self, at: usize, network: &Name) -> &Value {
        self.served.entries.get(&at).and_then(|entry| entry.endpoints.get(network)).unwrap_or(&Value::Null)
    }

    /// The addresses that a container has to take on a network.
    pub(in crate::docker) fn served_endpoints(&self, at: usize, name: &Name) -> Result<Vec<Endpoint>, Failure> {
        let missing = || Failure::new(format!("network {name} not found")).with_status(404);
        if let Some(id) = self.containers[at].removed_networks.get(name) {
            return Err(Failure::new(format!("network {id} not found")).with_status(404));
        }
        let fixed = fixed_addresses(self.endpoint_settings(at, name)).unwrap_or_default();
        Ok(self.networks.get(name).ok_or_else(missing)?.endpoints(name, &fixed))
    }

    /// An entry of `NetworkSettings.Networks`.
    pub(super) fn shown_endpoint(&self, at: usize, name: &Name) -> Value {
        let (container, settings, network) =
            (&self.containers[at], self.endpoint_settings(at, name), self.networks.get(name));
        let is_connected = container.is_connected();
        let place = |is_v4: bool| {
            let mut addresses = container.addresses.iter().filter(|(other, _)| is_connected && other == name);
            let (_, address) = addresses.find(|(_, address)| address.ip().is_ipv4() == is_v4)?;
            let subnet = network?.subnets.iter().find(|subnet| subnet.block.contains(*address));
            let (prefix, gateway) =
                subnet.map(|it| (it.block.prefix(), it.gateway.ip().to_string())).unwrap_or_default();
            Some((address.ip().to_string(), prefix, gateway))
        };
        let (v4, v6) = (place(true).unwrap_or_default(), place(false).unwrap_or_default());
        let octets = v4.0.split('.').filter_map(|octet| octet.parse::<u8>().ok()).map(|octet| format!(":{octet:02x}"));
        let mac = Some(octets.collect::<String>()).filter(|it| !it.is_empty()).map(|octets| format!("02:42{octets}"));
        let mut shown = json!({
            "IPAMConfig": settings["IPAMConfig"], "Links": settings["Links"], "Aliases": settings["Aliases"],
            "MacAddress": settings.given("MacAddress").or(mac.as_deref()).unwrap_or_default(),
            "NetworkID": network.filter(|_| container.has_started).map_or("", |network| &network.id),
            "EndpointID": if is_connected { container.endpoint_id(name) } else { String::new() },
            "IPAddress": v4.0, "IPPrefixLen": v4.1, "Gateway": v4.2, "DriverOpts": settings["DriverOpts"],
            "GlobalIPv6Address": v6.0, "GlobalIPv6PrefixLen": v6.1, "IPv6Gateway": v6.2, "DNSNames": null,
        });
        if container.has_started && !is_built_in(name) {
            let aliases = match container.spec.asked {
                Some(_) => settings.texts("Aliases"),
                None => container.spec.aliases.iter().map(Name::to_string).collect(),
            };
            let mut names =
                [vec![container.spec.name.to_string()], aliases, vec![container.id[..12].to_owned()]].concat();
            names.dedup();
            overlay(&mut shown, json!({"DNSNames": names}));
        }
        shown
    }
}
