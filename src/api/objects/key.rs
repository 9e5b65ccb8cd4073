//! The key of an object: kind, namespace and name in one value.

use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::kinds::{Kind, REGISTRY};

/// The key of an object. Its text is the etcd key (`/registry/pods/default/web-1`), and the
/// namespace and name are slices of it. Clones share the text. Keys are ordered by their text, as
/// in etcd.
#[derive(Clone)]
pub struct Key {
    path: Arc<str>,
    kind: Kind,
    /// The offsets of the namespace and the name in `path`. They are equal for kinds without
    /// namespaces.
    namespace_at: u16,
    name_at: u16,
}

impl Key {
    /// `namespace` is ignored for kinds that have none.
    pub fn new(kind: Kind, namespace: &str, name: &str) -> Key {
        let path = Key::with_path(kind, namespace, name, |path| Arc::<str>::from(path));
        let namespace_at = REGISTRY.len() + kind.path().len() + 1;
        let name_at = if kind.namespaced() { namespace_at + namespace.len() + 1 } else { namespace_at };
        Key { path, kind, namespace_at: namespace_at as u16, name_at: name_at as u16 }
    }

    /// Calls `read` with the text of a key. Unlike [`Key::new`], this usually doesn't allocate.
    pub fn with_path<T>(kind: Kind, namespace: &str, name: &str, read: impl FnOnce(&str) -> T) -> T {
        let parts = Key::parts(kind, namespace, name);
        let (mut bytes, mut length) = ([0; 128], 0);
        for part in parts {
            let Some(room) = bytes.get_mut(length..length + part.len()) else { return read(&parts.concat()) };
            room.copy_from_slice(part.as_bytes());
            length += part.len();
        }
        read(str::from_utf8(&bytes[..length]).expect("joined strings are valid UTF-8"))
    }

    fn parts<'a>(kind: Kind, namespace: &'a str, name: &'a str) -> [&'a str; 6] {
        let (namespace, slash) = if kind.namespaced() { (namespace, "/") } else { ("", "") };
        [REGISTRY, kind.path(), "/", namespace, slash, name]
    }

    /// Parses an etcd key. `None` if it is not the key of an object.
    pub fn from_path(path: &Arc<str>) -> Option<Key> {
        let (kind, namespace_at) = Kind::of_key(path)?;
        // For the few bytes of a namespace, `str::find` is slower than this loop.
        let slash = || path.as_bytes()[namespace_at..].iter().position(|byte| *byte == b'/');
        let name_at = if kind.namespaced() { namespace_at + slash()? + 1 } else { namespace_at };
        Some(Key { path: path.clone(), kind, namespace_at: namespace_at as u16, name_at: name_at as u16 })
    }

    pub fn node(name: &str) -> Key {
        Key::new(Kind::Node, "", name)
    }

    pub fn pod(namespace: &str, name: &str) -> Key {
        Key::new(Kind::Pod, namespace, name)
    }

    pub fn kind(&self) -> Kind {
        self.kind
    }

    /// Empty for kinds without namespaces.
    pub fn namespace(&self) -> &str {
        if self.namespace_at == self.name_at {
            ""
        } else {
            &self.path[usize::from(self.namespace_at)..usize::from(self.name_at) - 1]
        }
    }

    pub fn name(&self) -> &str {
        &self.path[usize::from(self.name_at)..]
    }

    /// The etcd key.
    pub fn path(&self) -> &Arc<str> {
        &self.path
    }
}

impl PartialEq for Key {
    #[inline]
    fn eq(&self, other: &Key) -> bool {
        Arc::ptr_eq(&self.path, &other.path) || self.path == other.path
    }
}

impl Eq for Key {}

impl PartialOrd for Key {
    fn partial_cmp(&self, other: &Key) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Key {
    fn cmp(&self, other: &Key) -> std::cmp::Ordering {
        self.path.cmp(&other.path)
    }
}

impl std::hash::Hash for Key {
    fn hash<H: std::hash::Hasher>(&self, state: &mut H) {
        self.path.hash(state);
    }
}

/// Valid because equality, order and hash of a key are those of its path.
impl std::borrow::Borrow<str> for Key {
    fn borrow(&self) -> &str {
        &self.path
    }
}

/// For example `Pod default/web-1` or `Node worker-3`.
impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        [self.kind.name(), " ", &self.path[usize::from(self.namespace_at)..]]
            .into_iter()
            .try_for_each(|it| f.write_str(it))
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl Serialize for Key {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.path)
    }
}

impl<'de> Deserialize<'de> for Key {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Key, D::Error> {
        let path: Arc<str> = Arc::from(String::deserialize(deserializer)?);
        Key::from_path(&path).ok_or_else(|| serde::de::Error::custom(format!("{path} is not the key of a known kind")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kinds::DataKind;

    #[test]
    fn a_key_is_its_path() {
        let key = Key::pod("shop", "web-1");
        assert_eq!(&**key.path(), "/registry/pods/shop/web-1");
        assert_eq!((key.namespace(), key.name(), key.to_string().as_str()), ("shop", "web-1", "Pod shop/web-1"));
        assert_eq!(Key::from_path(key.path()), Some(key));
        let node = Key::node("worker-1");
        assert_eq!((node.namespace(), node.name()), ("", "worker-1"));
        assert_eq!(Key::from_path(node.path()).unwrap().to_string(), "Node worker-1");
        assert_eq!(Key::from_path(&Arc::from("/registry/cows/a/b")), None);
    }

    #[test]
    fn a_name_of_any_valid_length_is_kept_whole() {
        for name in (1..=253).map(|length| "n".repeat(length)) {
            assert_eq!(**Key::pod("shop", &name).path(), format!("/registry/pods/shop/{name}"));
        }
    }

    #[test]
    fn the_key_of_a_custom_resource_says_what_its_kind_is() {
        let custom = |kind: &str, plural: &str, namespaced| {
            DataKind::custom("example.com", kind, plural, namespaced).map(Kind::Data).expect("few kinds")
        };
        let widget = Key::new(custom("Service", "services", true), "shop", "first");
        assert_eq!(&**widget.path(), "/registry/example.com/Service:services/shop/first");
        let issuer = Key::new(custom("Issuer", "issuers", false), "ignored", "ca");
        assert_eq!(&**issuer.path(), "/registry/example.com/Issuer:issuers:cluster/ca");
        for key in [widget, issuer] {
            let read = Key::from_path(&Arc::from(&**key.path())).expect("a key");
            assert_eq!((read.kind(), read.namespace(), read.name()), (key.kind(), key.namespace(), key.name()));
        }
        assert_ne!(custom("Service", "services", true), Kind::Service);
        for wrong in ["/registry/example.com/Widget/a/b", "/registry/example.com/Widget:widgets:x/a/b"] {
            assert_eq!(Key::from_path(&Arc::from(wrong)), None);
        }
    }
}
