//! Published ports, in the short form `127.0.0.1:8080:80/tcp` and the long form.

use std::net::IpAddr;

use clustersim_manifest::{Node, Value};

use super::tree::scalar;

/// A port of a container, and where it is published on the host.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Port {
    /// The address of the host. Empty: all addresses.
    pub host_ip: String,
    /// The first and the last port of the host; the engine takes a free one of them. `None`: any
    /// free port.
    pub published: Option<(u16, u16)>,
    pub target: u16,
    /// `tcp`, `udp` or `sctp`.
    pub protocol: String,
}

impl Port {
    /// Whether two containers can't both publish their port.
    pub fn conflicts(&self, other: &Port) -> bool {
        let covers = |port: &Port, address: &str| match port.host_ip.as_str() {
            "" => true,
            "0.0.0.0" => !address.contains(':'),
            "::" => address.contains(':'),
            own => own == address,
        };
        // Port 0 asks for any free port.
        let single = |port: &Port| port.published.filter(|(first, last)| first == last && *first != 0);
        single(self).is_some()
            && single(self) == single(other)
            && self.protocol == other.protocol
            && (covers(self, &other.host_ip) || covers(other, &self.host_ip))
    }
}

/// An entry of `ports`: its first port, and the number of ports that follow it.
#[derive(Clone, Debug, PartialEq)]
pub struct Ports {
    first: Port,
    more: u16,
}

impl From<Port> for Ports {
    fn from(first: Port) -> Ports {
        Ports { first, more: 0 }
    }
}

impl Ports {
    pub fn count(&self) -> usize {
        usize::from(self.more) + 1
    }

    pub fn each(&self) -> impl Iterator<Item = Port> {
        (0..=self.more).map(|offset| Port {
            published: self.first.published.map(|(first, last)| (first + offset, last + offset)),
            target: self.first.target + offset,
            ..self.first.clone()
        })
    }
}

/// What makes a publication the same as that of an earlier file.
pub fn identity(node: &Node) -> String {
    match entry(node) {
        Ok(Ports { first: Port { host_ip, published, target, protocol }, more }) => {
            let host_ip = if host_ip.is_empty() { "0.0.0.0" } else { &host_ip };
            format!("{host_ip}:{published:?}:{target}+{more}/{protocol}")
        }
        Err(_) => node.to_json().to_string(),
    }
}

/// Reads an entry of `ports`. A range gives one port for each of its members. The error has Docker
/// Compose's words.
pub fn read(node: &Node) -> Result<Vec<Port>, String> {
    entry(node).map(|ports| ports.each().collect())
}

/// Reads an entry of `ports` without listing the members of a range.
pub fn entry(node: &Node) -> Result<Ports, String> {
    if !matches!(node.value, Value::Map(_)) {
        return short(&scalar(node));
    }
    let field = |key: &str| node.get(key).map(scalar).unwrap_or_default();
    let protocol = match field("protocol") {
        protocol if protocol.is_empty() => "tcp".to_owned(),
        protocol => protocol.to_lowercase(),
    };
    if node.get("target").is_none() {
        return Err("service ports is missing a target port".to_owned());
    }
    let published = match field("published") {
        text if text.is_empty() => None,
        text => Some(range(&text).ok_or_else(|| format!("invalid published port: {text}"))?),
    };
    let target = field("target");
    let target = target.parse().map_err(|_| format!("invalid target port: {target}"))?;
    Ok(Ports { first: Port { host_ip: field("host_ip"), published, target, protocol }, more: 0 })
}

/// Reads the short form, which `docker run -p` has too.
pub fn short(text: &str) -> Result<Ports, String> {
    let (ports, protocol) = text.split_once('/').unwrap_or((text, "tcp"));
    let protocol = if protocol.is_empty() { "tcp".to_owned() } else { protocol.to_lowercase() };
    if !matches!(protocol.as_str(), "tcp" | "udp" | "sctp") {
        return Err(format!("invalid proto: {protocol}"));
    }
    let (before, target_text) = ports.rsplit_once(':').unwrap_or(("", ports));
    let (host_ip, published_text) = before.rsplit_once(':').unwrap_or(("", before));
    if target_text.is_empty() {
        return Err(format!("no port specified: {text}<empty>"));
    }
    let targets = range(target_text).ok_or_else(|| format!("invalid containerPort: {target_text}"))?;
    let host_ip = host_ip.strip_prefix('[').and_then(|inside| inside.strip_suffix(']')).unwrap_or(host_ip).to_owned();
    if !host_ip.is_empty() && host_ip.parse::<IpAddr>().is_err() {
        return Err(format!("invalid IP address: {host_ip}"));
    }
    let published = match published_text {
        "" => None,
        text => Some(range(text).ok_or_else(|| format!("invalid hostPort: {text}"))?),
    };
    let width = |(first, last): (u16, u16)| last - first;
    if let Some(published) = published
        && width(published) != width(targets)
        && width(targets) > 0
    {
        return Err(format!(
            "invalid ranges specified for container and host Ports: {target_text} and {published_text}"
        ));
    }
    if targets.0 == 0 {
        return Err("service ports is missing a target port".to_owned());
    }
    let more = width(targets);
    let published = published.map(|(first, last)| (first, last - more));
    Ok(Ports { first: Port { host_ip, published, target: targets.0, protocol }, more })
}

/// Reads `80` or `8000-8010`.
fn range(text: &str) -> Option<(u16, u16)> {
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    let (first, last) = (first.parse().ok()?, last.parse().ok()?);
    (first <= last).then_some((first, last))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compose::tree::text;

    fn shown(entry: &str) -> String {
        match read(&text(entry)) {
            Err(message) => message,
            Ok(ports) => {
                let one = |port: &Port| {
                    let published = port.published.map_or_else(String::new, |(first, last)| {
                        if first == last { first.to_string() } else { format!("{first}-{last}") }
                    });
                    format!("{}:{published}:{}/{}", port.host_ip, port.target, port.protocol)
                };
                ports.iter().map(one).collect::<Vec<_>>().join(" ")
            }
        }
    }

    #[test]
    fn short_forms_are_read_as_docker_compose_reads_them() {
        let cases = [
            ("80", "::80/tcp"),
            ("82:83", ":82:83/tcp"),
            (":2283:2283", ":2283:2283/tcp"),
            ("127.0.0.1:84:85/udp", "127.0.0.1:84:85/udp"),
            ("127.0.0.1::80", "127.0.0.1::80/tcp"),
            ("[::1]:5:6", "::1:5:6/tcp"),
            ("90-91:92-93", ":90:92/tcp :91:93/tcp"),
            ("94-95", "::94/tcp ::95/tcp"),
            ("96-99:100", ":96-99:100/tcp"),
            ("x:80", "invalid hostPort: x"),
            ("99999:80", "invalid hostPort: 99999"),
            ("80:x", "invalid containerPort: x"),
            ("80-82:80-81", "invalid ranges specified for container and host Ports: 80-81 and 80-82"),
            ("80/http", "invalid proto: http"),
            ("a.b:1:1", "invalid IP address: a.b"),
        ];
        for (entry, expected) in cases {
            assert_eq!(shown(entry), expected, "{entry}");
        }
    }

    #[test]
    fn one_port_of_the_host_serves_one_container() {
        let port = |entry: &str| read(&text(entry)).unwrap().remove(0);
        assert!(port("80:1").conflicts(&port("127.0.0.1:80:2")));
        for other in ["81:1", "80:1/udp", "80-81:1", "1"] {
            assert!(!port("80:1").conflicts(&port(other)), "{other}");
        }
        assert!(!port("127.0.0.1:80:1").conflicts(&port("127.0.0.2:80:1")));
    }
}
