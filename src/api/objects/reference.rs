//! The names by which people refer to objects, in scenarios and on the command line:
//! `[KIND/][NAMESPACE/]NAME`.
//!
//! | text | object |
//! | --- | --- |
//! | `db` | `db` in the namespace "default", or else in the only namespace that has one |
//! | `shop/db` | `db` in the namespace `shop` |
//! | `statefulset/db`, `sts/db` | the StatefulSet `db` |
//! | `sts/shop/db` | the StatefulSet `db` in the namespace `shop` |
//!
//! A first part that is the name of a kind, as kubectl accepts it, is a kind and not a namespace.

use super::key::Key;
use super::kinds::Kind;

/// A name in its parts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Reference<'t> {
    pub kind: Option<Kind>,
    pub namespace: Option<&'t str>,
    pub name: &'t str,
}

/// The forms of a name, for error messages.
pub const FORMS: &str = "NAME, NAMESPACE/NAME, KIND/NAME or KIND/NAMESPACE/NAME";

impl<'t> Reference<'t> {
    /// `None` if the text has none of the [`FORMS`].
    pub fn parse(text: &'t str) -> Option<Reference<'t>> {
        let parts: Vec<&'t str> = text.split('/').collect();
        if parts.iter().any(|part| part.is_empty()) {
            return None;
        }
        match parts[..] {
            [name] => Some(Reference { kind: None, namespace: None, name }),
            [first, name] => Some(match Kind::named(first) {
                None => Reference { kind: None, namespace: Some(first), name },
                kind => Reference { kind, namespace: None, name },
            }),
            [first, second, name] => Some(match Kind::named(first) {
                // `sim whatif` had the namespace first.
                None => Reference { kind: Some(Kind::named(second)?), namespace: Some(first), name },
                kind => Reference { kind, namespace: Some(second), name },
            }),
            _ => None,
        }
    }

    /// The shortest name that refers only to this object: `statefulset/db`, `statefulset/shop/db`.
    pub fn to(key: &Key) -> String {
        let kind = key.kind().name().to_lowercase();
        match key.namespace() {
            "" | "default" => format!("{kind}/{}", key.name()),
            namespace => format!("{kind}/{namespace}/{}", key.name()),
        }
    }
}

impl Kind {
    /// The built-in kind that kubectl knows by this name: `pod`, `pods`, `po`, `deployments.apps`.
    pub fn named(word: &str) -> Option<Kind> {
        Kind::built_in().find(|kind| kind.answers_to(word, &[]))
    }

    /// The names by which kubectl knows this kind: `pod`, `pods`, `po`.
    pub fn words(self) -> impl Iterator<Item = String> {
        let short = self.names().short.iter().map(|name| (*name).to_owned());
        [self.name().to_lowercase(), self.resource().to_owned()].into_iter().chain(short)
    }

    /// Whether `word` is the plural, singular or a short name of this kind, in upper or lower case.
    /// The group may follow. `more` has further short names.
    pub fn answers_to(self, word: &str, more: &[String]) -> bool {
        let word = word.to_lowercase();
        let (name, group) = word.split_once('.').map_or((word.as_str(), None), |(name, group)| (name, Some(group)));
        let is_named = self.words().chain(more.iter().cloned()).any(|known| known == name);
        // `deployments.apps` and `deployments.v1.apps` are the same.
        let of_group = |group: &str| {
            group == self.group() || group.split_once('.').is_some_and(|(_, group)| group == self.group())
        };
        is_named && group.is_none_or(of_group)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_may_have_a_kind_and_a_namespace() {
        let sts = Kind::from_name("StatefulSet");
        for (text, kind, namespace) in [
            ("db", None, None),
            ("shop/db", None, Some("shop")),
            ("sts/db", sts, None),
            ("StatefulSet/db", sts, None),
            ("statefulsets.apps/shop/db", sts, Some("shop")),
        ] {
            assert_eq!(Reference::parse(text), Some(Reference { kind, namespace, name: "db" }), "{text}");
        }
        for wrong in ["", "/db", "sts/", "statefulsett/shop/db", "a/b/c/d"] {
            assert_eq!(Reference::parse(wrong), None, "{wrong}");
        }
        let key = Key::new(Kind::Deployment, "shop", "web");
        assert_eq!(Reference::to(&key), "deployment/shop/web");
    }
}
