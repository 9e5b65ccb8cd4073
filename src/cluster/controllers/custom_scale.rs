//! Reads the subresource `scale` of custom objects, for PodDisruptionBudgets and
//! HorizontalPodAutoscalers.

use clustersim_objects::print::look::Look;
use clustersim_objects::{Definition, Key, Kind, LabelSelector, Object, selector};
use clustersim_protocol::client::Cache;
use serde_json::Value;

/// A version of a custom kind that the cluster serves.
#[derive(Clone, Copy)]
pub struct CustomKind<'c> {
    pub kind: Kind,
    definition: Definition<'c>,
    /// Its `subresources.scale`.
    paths: &'c Value,
}

pub struct Scale {
    pub desired: u64,
    pub observed: u64,
    pub selector: Option<LabelSelector>,
}

impl<'c> CustomKind<'c> {
    pub fn find(cache: &'c Cache, api_version: &str, name: &str) -> Option<CustomKind<'c>> {
        let (group, _) = api_version.split_once('/')?;
        let mut definitions = cache.list(Kind::DEFINITION).filter_map(|(_, stored)| Definition::of(&stored.object));
        let definition = definitions.find(|it| it.group() == group && it.spec.text("names.kind") == name)?;
        let version = definition.version(api_version).filter(|_| definition.serves(api_version))?;
        Some(CustomKind { kind: definition.established_kind()?, definition, paths: version.at("subresources.scale") })
    }

    pub fn key(self, namespace: &str, name: &str) -> Key {
        Key::new(self.kind, namespace, name)
    }

    /// The error is the message for a condition.
    pub fn scale(self, object: &Object) -> Result<Scale, String> {
        let resource = self.kind.qualified_resource();
        let (Object::Data(data), true) = (object, self.paths.is_object()) else {
            return Err(format!("{resource} does not implement the scale subresource"));
        };
        let mut paths = self.paths;
        // Only the webhook knows where the stored version has the fields of another one.
        if self.definition.has_conversion_webhook() {
            let stored = self.definition.version(&data.api_version).map(|version| version.at("subresources.scale"));
            paths = stored.filter(|paths| paths.is_object()).ok_or_else(|| {
                format!("the simulator reads the scale of {resource} only in the stored version {}", data.api_version)
            })?;
        }
        let mut document = object.to_json();
        if let Some(version) = self.definition.version(&data.api_version) {
            clustersim_fields::custom::set_defaults(version.at("schema.openAPIV3Schema"), &mut document);
        }
        let path = paths.text("specReplicasPath");
        let desired = document.at(path).as_u64();
        let desired = desired
            .ok_or_else(|| format!("Internal error occurred: the spec replicas field {path:?} does not exist"))?;
        let written = paths["labelSelectorPath"].as_str().map_or("", |path| document.text(path));
        Ok(Scale {
            desired,
            observed: document.at(paths.text("statusReplicasPath")).as_u64().unwrap_or(0),
            selector: selector::parse(written).ok().filter(|selector| !selector.is_empty()),
        })
    }
}
