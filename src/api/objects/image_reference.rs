//! Names of images: `[HOST[:PORT]/]PATH[:TAG][@DIGEST]`, with the rules of distribution/reference.

/// The name of an image with its tag, without what is understood: `docker.io/library/rust` is
/// `rust:latest`. A digest after the tag is dropped.
pub fn normal(name: &str) -> String {
    let name = name.strip_prefix("docker.io/").unwrap_or(name);
    let name = name.strip_prefix("library/").unwrap_or(name);
    let name = name.split_once('@').map_or(name, |(name, _)| name);
    let last = name.rsplit('/').next().unwrap_or_default();
    if last.contains(':') { name.to_owned() } else { format!("{name}:latest") }
}

/// The registry of images whose name has no host.
pub const DEFAULT_HOST: &str = "docker.io";

/// Whether the first part of a name is a host.
pub fn is_host(part: &str) -> bool {
    part.contains(['.', ':']) || part == "localhost"
}

/// The host of an image's registry.
pub fn host(name: &str) -> &str {
    name.split_once('/').map(|(first, _)| first).filter(|first| is_host(first)).unwrap_or(DEFAULT_HOST)
}

/// The [`normal`] name without its tag.
pub fn repository(name: &str) -> String {
    let mut name = normal(name);
    name.truncate(name.rfind(':').unwrap_or(name.len()));
    name
}

/// One spelling for all names of the same tag or digest. A digest replaces the tag.
pub fn canonical(name: &str) -> String {
    name.split_once('@').map_or_else(|| normal(name), |(_, digest)| format!("{}@{digest}", repository(name)))
}

/// Whether two names are spellings of the same tag or digest.
pub fn is_same(one: &str, other: &str) -> bool {
    /// The last part of the path. Most names differ in it, and finding it allocates nothing.
    fn stem(name: &str) -> Option<&str> {
        name.rsplit('/').next()?.split([':', '@']).next()
    }
    one == other || stem(one) == stem(other) && canonical(one) == canonical(other)
}

/// Whether an image is one of Docker's official ones: `postgres:18`, without a user or registry.
pub fn is_official(name: &str) -> bool {
    !normal(name).contains('/')
}

/// Whether `name` means an image, also if that has a digest after its tag.
pub fn is_named(image: &str, name: &str) -> bool {
    is_same(image, name) || image.split_once('@').is_some_and(|(tagged, _)| is_same(tagged, name))
}

/// Checks a name. The error has the words of the engine.
pub fn check(name: &str) -> Result<(), &'static str> {
    if is_valid(name) {
        return Ok(());
    }
    match is_valid(&name.to_ascii_lowercase()) {
        true => Err("invalid reference format: repository name must be lowercase"),
        false => Err("invalid reference format"),
    }
}

fn is_valid(name: &str) -> bool {
    let (name, digest) = name.split_once('@').map_or((name, None), |(name, digest)| (name, Some(digest)));
    let is_digest = |digest: &str| {
        let (algorithm, hex) = digest.split_once(':').unwrap_or_default();
        let is_known = [("sha256", 64), ("sha384", 96), ("sha512", 128)].contains(&(algorithm, hex.len()));
        is_known && hex.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
    };
    // The first part is a host if it looks like one.
    let path = match name.split_once('/') {
        Some((host, rest)) if is_host(host) && is_domain(host) => rest,
        _ => name,
    };
    let (path, tag) = path.split_once(':').map_or((path, None), |(path, tag)| (path, Some(tag)));
    let is_tag = |tag: &str| {
        let valid = |letter: char| letter.is_ascii_alphanumeric() || "_.-".contains(letter);
        (1..=128).contains(&tag.len()) && !tag.starts_with(['.', '-']) && tag.chars().all(valid)
    };
    path.len() <= 255 && path.split('/').all(is_component) && tag.is_none_or(is_tag) && digest.is_none_or(is_digest)
}

/// A DNS name or an IPv6 address in brackets, with or without a port.
fn is_domain(host: &str) -> bool {
    let is_port = |port: &str| !port.is_empty() && port.bytes().all(|byte| byte.is_ascii_digit());
    let name = host.rsplit_once(':').filter(|(_, port)| is_port(port)).map_or(host, |(name, _)| name);
    let is_label = |label: &str| {
        let valid = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-';
        !label.is_empty() && !label.starts_with('-') && !label.ends_with('-') && label.bytes().all(valid)
    };
    match name.strip_prefix('[').and_then(|name| name.strip_suffix(']')) {
        Some(address) => address.bytes().all(|byte| byte.is_ascii_hexdigit() || byte == b':'),
        None => name.split('.').all(is_label),
    }
}

/// Lower-case letters and digits, with `.`, `_`, `__` or any number of `-` between them.
fn is_component(part: &str) -> bool {
    let is_plain = |letter: char| letter.is_ascii_lowercase() || letter.is_ascii_digit();
    let separators = part.split(is_plain).filter(|separator| !separator.is_empty());
    let valid =
        |separator: &str| matches!(separator, "." | "_" | "__") || separator.chars().all(|letter| letter == '-');
    part.starts_with(is_plain) && part.ends_with(is_plain) && separators.into_iter().all(valid)
}

/// The last parts of host names that no public registry has (RFC 6761 and RFC 6762).
const RESERVED: [&str; 7] = ["localhost", "example", "test", "invalid", "local", "internal", "example.com"];

/// Whether a name is in a registry that cannot be a public one.
pub fn is_private(name: &str) -> bool {
    let host = host(name).rsplit_once(':').map_or(host(name), |(host, _)| host);
    let is_reserved = |end: &&str| host.strip_suffix(*end).is_some_and(|rest| rest.is_empty() || rest.ends_with('.'));
    RESERVED.iter().any(is_reserved) || !host.contains('.') || host.parse::<std::net::Ipv4Addr>().is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_compared_without_what_is_understood() {
        assert_eq!(normal("docker.io/library/rust"), "rust:latest");
        assert_eq!(normal("localhost:5000/a/b:1@sha256:12"), "localhost:5000/a/b:1");
        assert_eq!(normal("localhost:5000/a"), "localhost:5000/a:latest");
    }

    #[test]
    fn names_are_checked() {
        for name in ["a", "a/b/c:x_1.2", "localhost/q", "h:5000/a--b__c.d", "a:V1", "A.io/b", "[::1]:5/a"] {
            assert_eq!(check(name), Ok(()), "{name}");
        }
        for name in ["a:b:c", "a/", "-a", "a..b", "a:", "a@sha256:1", "", "${HOST}.io/a", "h:port/a", "https://a.io/b"]
        {
            assert_eq!(check(name), Err("invalid reference format"), "{name}");
        }
        assert_eq!(check("UPPER:1"), Err("invalid reference format: repository name must be lowercase"));
    }
}
