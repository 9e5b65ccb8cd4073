//! The ports of `docker run -p` and `--expose`, and how `docker ps`, `port` and `inspect` show
//! them. The host has only IPv4 addresses, unless a command names another one.

use std::ops::RangeInclusive;

use clustersim_base::words::grouped;
use clustersim_base::{Name, Order, SortedMap};

use super::command::{Options, Reader, Refusal, is_set};
use super::numbers;
use super::options::all;
use super::template::Data;
use crate::compose::ports::{self, Port, Ports};
use crate::docker::engine::Engine;
use crate::docker::engine::container::Container;
use crate::docker::engine::endpoints::Binding;
use crate::docker::spec::DockerVersion;

/// The most ports that one command publishes and exposes: all of TCP and UDP.
const MOST_PORTS: usize = 131_072;
/// The number of ports from which taking them is most of the work of a start.
const MANY_PORTS: usize = 100;
/// The ports that the engine chooses from: Linux's `ip_local_port_range`.
const EPHEMERAL: RangeInclusive<u16> = 32_768..=60_999;

/// Ranges are kept whole, so that a command takes little memory.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct PortConfig {
    pub published: Vec<Ports>,
    exposed: Vec<Ports>,
}

/// A port of a running container, with the address and the port of the host if it is published.
pub(in crate::docker) type Open = (Port, Option<(String, u16)>);

impl Reader<'_> {
    pub(in crate::docker) fn ports(&self, options: &Options) -> Result<PortConfig, Refusal> {
        let refuse = |text: String| self.conflict(&format!("{text}."));
        let published = |text: &String| {
            ports::short(text).map_err(|why| match self.version {
                DockerVersion::V20_10 => {
                    refuse(why[..1].to_uppercase() + &why[1..].replace("IP address", "ip address"))
                }
                DockerVersion::Current => refuse(why),
            })
        };
        let mut config = PortConfig {
            published: all(options, "publish").iter().map(published).collect::<Result<_, _>>()?,
            exposed: all(options, "expose")
                .iter()
                .map(|text| exposed(text).map_err(refuse))
                .collect::<Result<_, _>>()?,
        };
        if config.published.iter().chain(&config.exposed).map(Ports::count).sum::<usize>() > MOST_PORTS {
            let limit = grouped(MOST_PORTS as u64);
            return Err(refuse(format!("more than {limit} ports of one container are not simulated")));
        }
        if is_set(options, "publish-all") {
            config.published.append(&mut config.exposed);
        }
        Ok(config)
    }
}

/// The value of `--expose`: `80`, `8000-8010/udp`.
fn exposed(text: &str) -> Result<Ports, String> {
    if text.contains(':') {
        return Err(format!("invalid port format for --expose: {text}"));
    }
    let wrong = |why: String| format!("invalid range format for --expose: {text}, error: {why}");
    let range = text.split('/').next().unwrap_or_default();
    let (first, last) = range.split_once('-').unwrap_or((range, range));
    if numbers::short(first).map_err(wrong)? > numbers::short(last).map_err(wrong)? {
        return Err(wrong(format!("Invalid range specified for the Port: {range}")));
    }
    ports::short(text)
}

/// The ports of the host that it may take. `None`: any free one.
pub fn binding(port: &Port) -> Option<Binding> {
    let ports = port.published.filter(|(first, _)| *first != 0)?;
    Some(Binding { address: port.host_ip.parse().ok(), ports, protocol: Name::new(&port.protocol) })
}

fn key(port: &Port) -> String {
    format!("{}/{}", port.target, port.protocol)
}

fn host_port(address: &str, port: String) -> Data {
    Data::fields("nat.PortBinding", [("HostIP:HostIp", address.into()), ("HostPort", port.into())])
}

/// A map from `80/tcp` to the places on the host.
fn port_map(entries: impl Iterator<Item = (String, Option<Data>)>) -> Data {
    let mut map: SortedMap<String, Vec<Data>> = SortedMap::new();
    entries.for_each(|(key, place)| map.entry(key).or_default().extend(place));
    let list = |places: Vec<Data>| if places.is_empty() { Data::NoList } else { Data::List(places) };
    Data::Map(map.into_iter().map(|(key, places)| (key, list(places))).collect())
}

impl PortConfig {
    /// The ports of a Compose service.
    pub fn of(ports: &[Port]) -> PortConfig {
        PortConfig { published: ports.iter().cloned().map(Ports::from).collect(), exposed: Vec::new() }
    }

    /// Adds ports that are not published.
    pub(in crate::docker) fn exposing(self, ports: Vec<Port>) -> PortConfig {
        PortConfig { exposed: ports.into_iter().map(Ports::from).collect(), ..self }
    }

    /// `HostConfig.PortBindings`.
    pub(in crate::docker) fn asked(&self) -> Data {
        port_map(self.published.iter().flat_map(Ports::each).map(|port| {
            let range = port.published.map(|(first, last)| span(first, last)).unwrap_or_default();
            (key(&port), Some(host_port(&port.host_ip, range)))
        }))
    }

    /// `Config.ExposedPorts`.
    pub(in crate::docker) fn exposed(&self) -> Data {
        let ports = self.published.iter().chain(&self.exposed).flat_map(Ports::each);
        Data::Map(ports.map(|port| (key(&port), Data::fields("struct {}", []))).collect())
    }
}

fn span(first: u16, last: u16) -> String {
    if first == last { first.to_string() } else { format!("{first}-{last}") }
}

impl Container {
    /// The ports that it publishes. It has none without a network of its own.
    fn published(&self) -> impl Iterator<Item = Port> {
        let entries = self.spec.config.ports.published.iter().filter(|_| self.has_ports());
        entries.flat_map(Ports::each)
    }

    fn has_ports(&self) -> bool {
        !self.networks.iter().any(|name| matches!(name.as_str(), "host" | "none") || name.starts_with("container:"))
    }
}

impl Engine {
    /// The ports of the host that a starting container has to take. It gets the next ephemeral
    /// ones for the others.
    pub(in crate::docker) fn bindings(&mut self, at: usize) -> Vec<Binding> {
        let container = &mut self.containers[at];
        let (bindings, count) =
            (container.published().filter_map(|port| binding(&port)), container.published().count());
        let bindings: Vec<Binding> = bindings.collect();
        let chosen = if self.served.is_on { self.choose_ports(at) } else { Vec::new() };
        self.containers[at].ephemeral = self.ephemeral;
        self.ephemeral += count - bindings.len();
        if count >= MANY_PORTS {
            // They count towards the limit of a run, but say nothing about its later pace.
            self.pace.steps += count as u64;
            self.begin_sample(self.timing.now);
        }
        // Compose has worked out the bindings of its containers.
        let planned = &self.containers[at].spec.bindings;
        [if planned.is_empty() { bindings } else { planned.clone() }, chosen].concat()
    }

    /// The next free ephemeral ports, for those that a container leaves to the engine. A client can
    /// learn them and ask for the same, so a served container takes them like any other port.
    fn choose_ports(&mut self, at: usize) -> Vec<Binding> {
        let open: Vec<Port> = self.containers[at].published().filter(|port| binding(port).is_none()).collect();
        let number = |place: usize| EPHEMERAL.start() + (place % EPHEMERAL.len()) as u16;
        let (mut free, end) = (0, self.ephemeral + EPHEMERAL.len());
        while free < open.len() && self.ephemeral < end {
            if self.is_port_held(number(self.ephemeral + free)) {
                (self.ephemeral, free) = (self.ephemeral + free + 1, 0);
            } else {
                free += 1;
            }
        }
        let numbers = (self.ephemeral..).map(number);
        open.into_iter()
            .zip(numbers)
            .filter_map(|(port, it)| binding(&Port { published: Some((it, it)), ..port }))
            .collect()
    }

    pub(in crate::docker) fn open_ports(&self, at: usize) -> Vec<Open> {
        let container = &self.containers[at];
        if !container.visible().running || container.visible().restarting || !container.has_ports() {
            return Vec::new();
        }
        let mut ephemeral = EPHEMERAL.cycle().skip(container.ephemeral % EPHEMERAL.len());
        let published = container.published().map(|port| {
            let number = binding(&port).map_or_else(|| ephemeral.next(), |binding| self.taken_port(at, &binding));
            let address = if port.host_ip.is_empty() { "0.0.0.0".to_owned() } else { port.host_ip.clone() };
            (port, number.map(|number| (address, number)))
        });
        let exposed = container.spec.config.ports.exposed.iter().flat_map(Ports::each);
        let mut open: Vec<Open> = published.chain(exposed.map(|port| (port, None))).collect();
        open.order_by_key(|(port, _)| (port.target, port.protocol.clone()));
        open.dedup_by(|(port, place), (before, taken)| key(port) == key(before) && (place.is_none() || place == taken));
        open
    }

    /// `NetworkSettings.Ports`.
    pub(in crate::docker) fn inspected_ports(&self, at: usize) -> Data {
        let place = |(address, number): (String, u16)| host_port(&address, number.to_string());
        port_map(self.open_ports(at).into_iter().map(|(port, taken)| (key(&port), taken.map(place))))
    }

    /// The lines of `docker port`, for all ports or for one such as `80/tcp`.
    pub(in crate::docker) fn port_lines(&self, at: usize, wanted: Option<&str>) -> Vec<String> {
        let line = |(port, place): Open| {
            let (address, number) = place?;
            match wanted {
                Some(wanted) => (key(&port) == wanted).then(|| format!("{address}:{number}")),
                None => Some(format!("{} -> {address}:{number}", key(&port))),
            }
        };
        self.open_ports(at).into_iter().filter_map(line).collect()
    }

    /// The column of `docker ps` (docker/cli, `DisplayablePorts`). Neighbours that keep their
    /// numbers on the host form a range, and the other ports come last.
    pub(in crate::docker) fn port_words(&self, at: usize) -> String {
        // An address and a protocol, with the first and the last port.
        let mut ranges: Vec<(Option<String>, String, u16, u16)> = Vec::new();
        let mut moved = Vec::new();
        let mut latest: SortedMap<(Option<String>, String), usize> = SortedMap::new();
        for (port, place) in self.open_ports(at) {
            if let Some((address, number)) = place.as_ref().filter(|(_, number)| *number != port.target) {
                moved.push(format!("{address}:{number}->{}", key(&port)));
                continue;
            }
            let group = (place.map(|(address, _)| address), port.protocol);
            match latest.get(&group).filter(|index| port.target.checked_sub(1) == Some(ranges[**index].3)) {
                Some(index) => ranges[*index].3 = port.target,
                None => {
                    latest.insert(group.clone(), ranges.len());
                    ranges.push((group.0, group.1, port.target, port.target));
                }
            }
        }
        let words = ranges.into_iter().map(|(address, protocol, first, last)| match (address, span(first, last)) {
            (Some(address), ports) => format!("{address}:{ports}->{ports}/{protocol}"),
            (None, ports) => format!("{ports}/{protocol}"),
        });
        words.chain(moved).collect::<Vec<_>>().join(", ")
    }
}
