//! The kinds of objects in a scenario's manifests.

use clustersim_base::{SortedMap, SortedSet};
use clustersim_objects::Kind;
use clustersim_objects::kinds::CustomKinds;
use clustersim_objects::print::look::Look;
use serde_json::Value as Json;

use super::tree::{Node, Value};

/// The kinds that have been found in the manifests of a scenario.
#[derive(Default)]
pub struct UsedKinds {
    custom: CustomKinds,
    /// The `spec.versions` of the definitions, by group and kind.
    versions: SortedMap<String, Vec<Json>>,
    /// Kinds without behaviour that the user has already been warned about.
    warned: SortedSet<Kind>,
}

impl UsedKinds {
    /// Reads the CustomResourceDefinitions of a document, which may be a list.
    pub fn define(&mut self, document: &Node) {
        match document.get("items").map(|items| &items.value) {
            Some(Value::List(items)) => items.iter().for_each(|item| self.define(item)),
            _ if document.get("kind").and_then(Node::as_str) == Some("CustomResourceDefinition") => {
                let definition = document.to_json();
                self.custom.define(&definition);
                self.learn_versions(&definition);
            }
            _ => {}
        }
    }

    /// Checks the custom objects of later manifests against this CustomResourceDefinition.
    pub fn learn_versions(&mut self, definition: &Json) {
        let name = format!("{}.{}", definition.text("spec.names.kind"), definition.text("spec.group"));
        self.versions.insert(name, definition.list("spec.versions").to_vec());
    }

    /// The kind of a manifest. `None` if no cluster has such a kind.
    pub fn find(&mut self, api_version: &str, name: &str) -> Option<Kind> {
        // If a built-in kind is used with a wrong API version, return it anyway. The error message
        // then contains the right version.
        self.custom.find(api_version, name).or_else(|| Kind::from_name(name))
    }

    /// The served elements of `spec.versions` in the definition of a kind. The simulator's own
    /// definition has precedence. Empty if none is known.
    pub fn versions(&self, kind: Kind) -> Vec<&Json> {
        let own = Some((kind.strategy().versions)()).filter(|own| !own.is_empty());
        let all = own.or_else(|| self.versions.get(&kind.qualified_name()).map(Vec::as_slice)).unwrap_or_default();
        all.iter().filter(|version| kind.is_custom() && version.flag("served")).collect()
    }

    /// The one of [`UsedKinds::versions`] that an `apiVersion` names.
    pub fn version(&self, kind: Kind, api_version: &str) -> Option<&Json> {
        self.versions(kind).into_iter().find(|version| version["name"].as_str() == api_version.rsplit('/').next())
    }

    /// Whether this is the first manifest of a kind without behaviour.
    pub fn is_first(&mut self, kind: Kind) -> bool {
        self.warned.insert(kind)
    }
}

/// The names of all built-in kinds, for suggestions.
pub fn known() -> impl Iterator<Item = &'static str> {
    Kind::built_in().map(Kind::name).chain(["List"])
}
