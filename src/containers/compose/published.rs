//! Checks the published ports of a project against each other. `docker compose config` doesn't, but
//! the engine refuses to start a container whose port is taken.

use clustersim_base::{Order, SortedSet};
use clustersim_manifest::{Errors, InputError, Node, Path};

use super::limits::MAX_PORTS;
use super::ports::{self, Port};
use super::project::Service;
use super::sources::Sources;
use super::tree::{entries_at, items_at, scalar, wrong};

/// Refuses more ports than the limit, before the members of their ranges are listed.
pub fn count(model: &Node) -> Result<(), InputError> {
    let mut count = 0;
    for service in entries_at(model, "services") {
        for entry in items_at(&service.node, "ports") {
            count += ports::entry(entry).map_or(1, |ports| ports.count());
            if count > MAX_PORTS {
                let message = format!("the project has more ports than the limit of {MAX_PORTS}");
                return Err(wrong(entry.place, &Path::new("services").key(&service.key).key("ports"), message));
            }
        }
    }
    Ok(())
}

/// A port of the host that a service asks for.
struct Claim<'a> {
    number: u16,
    port: Port,
    service: &'a Service,
    entry: &'a Node,
    /// The entry's position among those of all services.
    order: usize,
}

/// Finds the entries that need the same port of the host. `services` are those of the model, in
/// its order.
pub fn check(model: &Node, services: &[Service], sources: &Sources) -> Vec<InputError> {
    let mut errors = Errors::default();
    let mut claims = claims(model, services);
    // Addresses that cover others come first.
    let rank = |claim: &Claim| !matches!(claim.port.host_ip.as_str(), "" | "0.0.0.0" | "::");
    claims.order_by(|a, b| {
        let key = |it: &Claim| (it.number, rank(it));
        (&a.port.protocol, key(a), &a.port.host_ip).cmp(&(&b.port.protocol, key(b), &b.port.host_ip))
    });
    let mut reported = SortedSet::new();
    for same in claims.chunk_by(|a, b| a.number == b.number && a.port.protocol == b.port.protocol) {
        for (index, claim) in same.iter().enumerate() {
            let before = same[..index].iter().take(3).chain(same[..index].last());
            // Docker Compose drops a port that a service repeats.
            let mut others = before.filter(|other| other.service.name != claim.service.name || !other.repeats(claim));
            let (earlier, later) = match others.find(|other| claim.port.conflicts(&other.port)) {
                Some(other) if other.order < claim.order => (other, claim),
                Some(other) => (claim, other),
                None if claim.service.replicas > 1 => (claim, claim),
                None => continue,
            };
            if reported.insert(later.order) {
                errors.push(clash(earlier, later, sources));
            }
        }
    }
    errors.into_vec()
}

impl Claim<'_> {
    fn repeats(&self, other: &Claim) -> bool {
        let is_any = |claim: &Claim| matches!(claim.port.host_ip.as_str(), "" | "0.0.0.0");
        self.port.target == other.port.target
            && (self.port.host_ip == other.port.host_ip || is_any(self) && is_any(other))
    }

    /// The entry in the short form.
    fn written(&self) -> String {
        let Port { host_ip, target, .. } = &self.port;
        match scalar(self.entry) {
            short if !short.is_empty() => short,
            _ if host_ip.is_empty() => format!("{}:{target}", self.number),
            _ => format!("{host_ip}:{}:{target}", self.number),
        }
    }
}

fn claims<'a>(model: &'a Node, services: &'a [Service]) -> Vec<Claim<'a>> {
    let publishes = |service: &Service| service.networks != ["host"] && service.replicas > 0;
    let written = entries_at(model, "services").iter().zip(services).filter(|(_, service)| publishes(service));
    let entries = written.flat_map(|(it, service)| items_at(&it.node, "ports").iter().map(move |it| (service, it)));
    let mut claims = Vec::new();
    for (order, (service, entry)) in entries.enumerate() {
        // With a range or port 0, the engine chooses a free port.
        for port in ports::read(entry).unwrap_or_default().into_iter().filter(|port| port.conflicts(port)) {
            claims.push(Claim { number: port.published.map_or(0, |(first, _)| first), port, service, entry, order });
        }
    }
    claims
}

fn clash(earlier: &Claim, later: &Claim, sources: &Sources) -> InputError {
    let address = if later.port.host_ip.is_empty() { "0.0.0.0" } else { &later.port.host_ip };
    let path = Path::new("services").key(&later.service.name).key("ports");
    let error = |reason: String| {
        let message = format!("Bind for {address}:{} failed: port is already allocated, since {reason}", later.number);
        wrong(later.entry.place, &path, message)
    };
    if earlier.order == later.order {
        return error(format!("each of the {} replicas publishes it", later.service.replicas));
    }
    if earlier.service.name != later.service.name {
        return error(format!("service {} publishes it, too", earlier.service.name));
    }
    let [first, second] = [earlier, later].map(|it| sources.locate(wrong(it.entry.place, &path, String::new())));
    let line = first.place.map_or(1, |place| place.line);
    let both = format!("\"{}\" and \"{}\" ({}:{line}) both publish it", later.written(), earlier.written(), first.file);
    if first.file == second.file {
        return error(both);
    }
    error(format!(
        "{both}. The lists of ports of several files are joined; \"ports: !override\" replaces the earlier list"
    ))
}
