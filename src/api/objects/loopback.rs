//! Decides which URLs of webhooks lead to this machine. `sim serve` connects to nothing else.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

/// An `https` URL whose host is a loopback address or `localhost`. Only [`LoopbackUrl::parse`]
/// makes one.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LoopbackUrl {
    text: String,
    /// `None` for `localhost`, which is never looked up.
    ip: Option<IpAddr>,
    port: u16,
}

const SCHEME: &str = "https://";

impl LoopbackUrl {
    /// `None` for any other URL, and for one with a user, a query or a fragment.
    pub fn parse(text: &str) -> Option<LoopbackUrl> {
        let (authority, path) = split(text.strip_prefix(SCHEME)?);
        if !path.bytes().all(|byte| byte.is_ascii_graphic() && !matches!(byte, b'?' | b'#')) {
            return None;
        }
        let (host, port) = match authority.rsplit_once(':').filter(|(_, port)| !port.ends_with(']')) {
            Some((host, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => (host, port.parse().ok()?),
            Some(_) => return None,
            None => (authority, 443),
        };
        let ip = match host.strip_prefix('[') {
            Some(rest) => Some(IpAddr::V6(rest.strip_suffix(']')?.parse().ok()?)),
            None if host.eq_ignore_ascii_case("localhost") => None,
            None => Some(IpAddr::V4(host.parse().ok()?)),
        };
        ip.is_none_or(|ip| ip.is_loopback()).then(|| LoopbackUrl { text: text.to_owned(), ip, port })
    }

    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// The address that the certificate must name. `None` if it must name `localhost`.
    pub fn ip(&self) -> Option<IpAddr> {
        self.ip
    }

    /// The addresses to try, in this order.
    pub fn addresses(&self) -> Vec<SocketAddr> {
        let ips = self.ip.map_or_else(|| vec![Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()], |ip| vec![ip]);
        ips.into_iter().map(|ip| SocketAddr::new(ip, self.port)).collect()
    }

    /// The host with its port, and the path, which may be empty.
    pub fn parts(&self) -> (&str, &str) {
        split(&self.text[SCHEME.len()..])
    }
}

fn split(rest: &str) -> (&str, &str) {
    rest.split_at(rest.find('/').unwrap_or(rest.len()))
}
