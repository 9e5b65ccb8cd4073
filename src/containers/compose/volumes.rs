//! The volumes of services, in the short form `data:/var/lib/data:ro` and the long form.

use clustersim_manifest::{Node, Value};

use super::sources::join;
use super::tree::{items_at, scalar};
use super::units;
use crate::docker::launch::Mounts;

/// Where a volume of a service comes from.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Source {
    /// A volume of the section `volumes`.
    Named(String),
    /// A folder or file of the host, a file system in memory, or a volume without a name.
    Other,
}

/// The path in the container, which makes a volume the same as that of an earlier file.
pub fn target(node: &Node) -> String {
    let written = match &node.value {
        Value::Map(_) => node.get("target").map(scalar).unwrap_or_default(),
        _ => {
            let text = scalar(node);
            parts(&text).get(usize::from(parts(&text).len() > 1)).copied().unwrap_or_default().to_owned()
        }
    };
    join("", &written)
}

/// The paths to which the containers of a service can write.
pub fn mounts(service: &Node) -> Mounts {
    let is_locked = |node: &Node| node.get("read_only").is_some_and(|flag| units::flag(&scalar(flag)) == Ok(true));
    // The paths of `volumes_from` are not known.
    let mut mounts = Mounts([("/".to_owned(), !is_locked(service) || service.get("volumes_from").is_some())].into());
    for written in items_at(service, "tmpfs").iter().map(scalar) {
        mounts.add(parts(&written)[0].to_owned(), &written);
    }
    for volume in items_at(service, "volumes") {
        mounts.add(target(volume), &if is_locked(volume) { ":ro".to_owned() } else { scalar(volume) });
    }
    mounts
}

/// The source of a volume. The error has Docker Compose's words.
pub fn source(node: &Node) -> Result<Source, String> {
    let named = |name: &str| if name.is_empty() { Source::Other } else { Source::Named(name.to_owned()) };
    if let Value::Map(_) = node.value {
        let source = node.get("source").map(scalar).unwrap_or_default();
        return match node.get("type").and_then(Node::as_str) {
            _ if node.get("target").is_none() => Err("service volume is missing a mount target".to_owned()),
            Some("bind") if source.is_empty() => {
                Err("invalid mount config for type \"bind\": field Source must not be empty".to_owned())
            }
            Some("volume") => Ok(named(&source)),
            _ => Ok(Source::Other),
        };
    }
    let text = scalar(node);
    if text.is_empty() {
        return Err("invalid empty volume spec".to_owned());
    }
    if text.len() <= 2 {
        return Ok(Source::Other);
    }
    if parts(&text).contains(&"") {
        return Err(format!("invalid spec: {text}: empty section between colons"));
    }
    if parts(&text).len() > 3 {
        return Err(format!("invalid spec: {text}: too many colons"));
    }
    Ok(match parts(&text).as_slice() {
        [source, _, ..] if !source.starts_with(['/', '.', '~', '\\']) && !is_drive(source) => named(source),
        _ => Source::Other,
    })
}

/// Splits at colons, but not at the one of a Windows drive.
fn parts(text: &str) -> Vec<&str> {
    let mut parts = Vec::new();
    let mut begin = 0;
    for (index, _) in text.match_indices(':') {
        let is_drive = index == begin + 1 && text.as_bytes()[begin].is_ascii_alphabetic();
        if !is_drive {
            parts.push(&text[begin..index]);
            begin = index + 1;
        }
    }
    parts.push(&text[begin..]);
    parts
}

fn is_drive(source: &str) -> bool {
    source.as_bytes().get(1) == Some(&b':')
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compose::tree::text;

    #[test]
    fn only_names_refer_to_the_section_of_volumes() {
        let cases = [
            ("/data", Source::Other, "/data"),
            ("db:/var/lib", Source::Named("db".to_owned()), "/var/lib"),
            ("db:/var/lib:ro,z", Source::Named("db".to_owned()), "/var/lib"),
            ("./a:/b:rw", Source::Other, "/b"),
            ("~/x:/y", Source::Other, "/y"),
            ("C:\\x:/y", Source::Other, "/y"),
            // Docker Compose takes one letter for a drive.
            ("w:/w", Source::Other, "w:/w"),
        ];
        for (entry, expected, path) in cases {
            assert_eq!(source(&text(entry)), Ok(expected), "{entry}");
            assert_eq!(target(&text(entry)), path, "{entry}");
        }
    }
}
