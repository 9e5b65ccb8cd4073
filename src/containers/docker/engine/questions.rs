//! Answers what the tools of a container, and the clients of published ports, ask the network.

use clustersim_base::{Duration, Name, Time};

use super::Engine;
use crate::shell::network::{Answer, Lookup, NoAddress, Question, Reply, Request};
use crate::shell::server::Dial;

/// The address of the engine's own DNS server.
const DNS: &str = "127.0.0.11";

/// A port of the host that leads to a container.
pub struct Published {
    pub port: u16,
    pub container: Name,
    pub target: u16,
}

impl Engine {
    pub(super) fn running(&self) -> impl Iterator<Item = usize> {
        (0..self.containers.len()).filter(|at| self.containers[*at].sandbox.is_running())
    }

    /// Only served containers always take an address. The others get one by their number.
    fn address(&self, at: usize) -> String {
        let own = self.containers[at].addresses.first();
        own.map_or_else(|| format!("172.18.{}.{}", at / 250, at % 250 + 2), |(_, address)| address.ip().to_string())
    }

    /// The containers for which a host stands, as one container sees them. The default bridge has
    /// no names.
    fn behind(&self, from: usize, question: &Question) -> Vec<usize> {
        let own = &self.containers[self.namespace(from).0];
        let host = question.host.trim_end_matches('.');
        if question.is_local() || own.spec.config.hostname.as_deref().unwrap_or(&own.id[..12]) == host {
            return vec![from];
        } else if let Ok(ip) = host.parse::<std::net::IpAddr>() {
            return self
                .running()
                .filter(|at| {
                    self.address(*at) == host || self.containers[*at].addresses.iter().any(|(_, own)| own.ip() == ip)
                })
                .collect();
        }
        let linked = own.spec.asked.as_ref().and_then(|asked| asked.linked(host));
        let has_names =
            |network: &Name| !matches!(network.as_str(), "bridge" | "host" | "none") && own.networks.contains(network);
        let running =
            self.named(linked.as_deref().unwrap_or(host)).filter(|at| self.containers[*at].sandbox.is_running());
        let found: clustersim_base::SortedSet<usize> =
            running.filter(|at| linked.is_some() || self.containers[*at].networks.iter().any(has_names)).collect();
        found.iter().copied().collect()
    }

    pub(super) fn answer_question(&self, now: Time, from: usize, question: &Question) -> Answer {
        let host = question.host.trim_end_matches('.');
        let found = self.behind(from, question);
        let is_offline = |name: &Name| {
            name == "none" || self.networks.get(name).is_some_and(|network| network.asked["Internal"] == true)
        };
        let lookup = |result| Lookup { server: DNS.to_owned(), takes: Duration::ZERO, result };
        let is_private = host.parse::<std::net::Ipv4Addr>().is_ok_and(|address| address.is_private());
        if found.is_empty() && !is_private {
            let networks = &self.containers[self.namespace(from).0].networks;
            if host.contains('.') && !networks.iter().all(is_offline) {
                return Answer::assumed(question);
            }
            let hint =
                if networks.iter().all(|name| name == "bridge") { "; the default network has no names" } else { "" };
            let why = format!("no running container on the networks of this one has the name {host}{hint}");
            return Answer { lookup: lookup(Err(NoAddress { is_answer: true, why })), reply: None, doubt: None };
        }
        let chosen = found.get(clustersim_base::stable_hash(&now.nanos()) as usize % found.len().max(1));
        let reply = question.port.map(|port| match chosen.filter(|at| self.share_a_network(from, **at)) {
            Some(at) => self.reply_of(now, *at, Dial::new(Some(port), question.is_local(), question.request.as_ref())),
            None => Reply::Dropped(format!("no container on the networks of this one has the address {host}")),
        });
        let addresses = if question.is_local() {
            vec!["127.0.0.1".to_owned()]
        } else {
            found.iter().map(|at| self.address(*at)).collect()
        };
        Answer { lookup: lookup(Ok((host.to_owned(), addresses))), reply, doubt: None }
    }

    pub(in crate::docker) fn published(&self) -> Vec<Published> {
        let mut all = Vec::new();
        for at in self.running().filter(|at| !self.containers[*at].spec.config.ports.published.is_empty()) {
            for (port, place) in self.open_ports(at).into_iter().filter(|(port, _)| port.protocol == "tcp") {
                all.extend(place.map(|(_, number)| Published {
                    port: number,
                    container: self.containers[at].spec.name.clone(),
                    target: port.target,
                }));
            }
        }
        all
    }

    pub(in crate::docker) fn visit(&self, now: Time, port: u16, request: &Request) -> Reply {
        let published = self.published().into_iter().find(|published| published.port == port);
        match published.and_then(|published| Some((self.find(&published.container)?, published.target))) {
            Some((at, target)) => self.reply_of(now, at, Dial::new(Some(target), false, Some(request))),
            None => Reply::Refused(format!("no container publishes the port {port}")),
        }
    }
}
