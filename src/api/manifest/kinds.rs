//! The kinds of objects in a scenario's manifests.

use clustersim_base::SortedSet;
use clustersim_objects::Kind;
use clustersim_objects::kinds::CustomKinds;

use super::tree::{Node, Value};

/// The kinds that have been found in the manifests of a scenario.
#[derive(Default)]
pub struct UsedKinds {
    custom: CustomKinds,
    /// Kinds without behaviour that the user has already been warned about.
    warned: SortedSet<Kind>,
}

impl UsedKinds {
    /// Reads the CustomResourceDefinitions of a document, which may be a list.
    pub fn define(&mut self, document: &Node) {
        match document.get("items").map(|items| &items.value) {
            Some(Value::List(items)) => items.iter().for_each(|item| self.define(item)),
            _ if document.get("kind").and_then(Node::as_str) == Some("CustomResourceDefinition") => {
                self.custom.define(&document.to_json());
            }
            _ => {}
        }
    }

    /// The kind of a manifest. `None` if no cluster has such a kind.
    pub(super) fn find(&mut self, api_version: &str, name: &str) -> Option<Kind> {
        // If a built-in kind is used with a wrong API version, return it anyway. The error message
        // then contains the right version.
        self.custom.find(api_version, name).or_else(|| Kind::from_name(name))
    }

    /// Whether this is the first manifest of a kind without behaviour.
    pub(super) fn is_first(&mut self, kind: Kind) -> bool {
        self.warned.insert(kind)
    }
}

/// The names of all built-in kinds, for suggestions.
pub(super) fn known() -> impl Iterator<Item = &'static str> {
    Kind::built_in().map(Kind::name).chain(["List"])
}
