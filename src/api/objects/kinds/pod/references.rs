//! The ConfigMaps and Secrets that a pod needs before its containers can start.

use clustersim_base::Name;
use serde_json::Value;

use super::PodSpec;
use super::environment::data;
use crate::kinds::Kind;
use crate::print::look::Look;
use crate::{Key, Object};

/// A ConfigMap or Secret that a pod refers to.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Reference {
    pub kind: Kind,
    pub name: Name,
    /// The path of the reference in the pod's spec, for example `volumes[0].configMap`.
    pub path: String,
    /// The keys that it names.
    pub keys: Vec<Name>,
    pub is_optional: bool,
}

impl Reference {
    pub fn key(&self, namespace: &str) -> Key {
        Key::new(self.kind, namespace, &self.name)
    }

    /// The first of its keys that the ConfigMap or Secret lacks.
    pub fn missing_key(&self, object: &Object) -> Option<&Name> {
        self.keys.iter().find(|key| !object.has_key(key))
    }
}

impl Object {
    /// Whether this ConfigMap or Secret has a key.
    pub fn has_key(&self, key: &str) -> bool {
        !data(self, Some(key), true).is_empty()
    }

    /// Whether this ConfigMap or Secret waits for a controller to fill it.
    pub fn is_placeholder(&self) -> bool {
        data(self, None, true).is_empty()
    }
}

impl PodSpec {
    /// The ConfigMaps and Secrets that must exist: those of volumes and environment variables, but
    /// none that is marked as optional.
    pub fn references(&self) -> Vec<Reference> {
        self.all_references().into_iter().filter(|reference| !reference.is_optional).collect()
    }

    /// The same, with the optional ones.
    pub fn all_references(&self) -> Vec<Reference> {
        let mut found = Vec::new();
        for (number, volume) in self.volumes.iter().enumerate() {
            let at = format!("volumes[{number}]");
            add_sources(|field| volume.rest.get(field), &at, &mut found);
            let sources = volume.rest.get("projected").and_then(|projected| projected["sources"].as_array());
            for (number, source) in sources.into_iter().flatten().enumerate() {
                add_sources(|field| source.get(field), &format!("{at}.projected.sources[{number}]"), &mut found);
            }
        }
        for (list, containers) in [("initContainers", &self.init_containers), ("containers", &self.containers)] {
            for (number, container) in containers.iter().enumerate() {
                let lists = [("env", "configMapKeyRef", "secretKeyRef"), ("envFrom", "configMapRef", "secretRef")];
                for (field, config_map, secret) in lists {
                    let items = container.rest.get(field).and_then(Value::as_array);
                    for (index, item) in items.into_iter().flatten().enumerate() {
                        let mut at = format!("{list}[{number}].{field}[{index}]");
                        let mut source = item;
                        if field == "env" {
                            at.push_str(".valueFrom");
                            source = &item["valueFrom"];
                        }
                        add("ConfigMap", source.get(config_map), "name", format!("{at}.{config_map}"), &mut found);
                        add("Secret", source.get(secret), "name", format!("{at}.{secret}"), &mut found);
                    }
                }
            }
        }
        found
    }
}

/// Adds the sources of a volume, or of one element of a projected volume.
fn add_sources<'a>(field: impl Fn(&str) -> Option<&'a Value>, at: &str, found: &mut Vec<Reference>) {
    add("ConfigMap", field("configMap"), "name", format!("{at}.configMap"), found);
    // The field has another name in volumes than in projected volumes.
    for name in ["secretName", "name"] {
        add("Secret", field("secret"), name, format!("{at}.secret"), found);
    }
}

fn add(kind: &str, source: Option<&Value>, field: &str, path: String, found: &mut Vec<Reference>) {
    let Some(source) = source else { return };
    if let (Some(kind), Some(name)) = (Kind::find("v1", kind), source[field].as_str()) {
        let keys = source.list("items").iter().chain([source]).filter_map(|item| item["key"].as_str());
        found.push(Reference {
            kind,
            name: Name::new(name),
            path,
            keys: keys.map(Name::new).collect(),
            is_optional: source.flag("optional"),
        });
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn optional_references_are_left_out() {
        let spec: PodSpec = serde_json::from_value(json!({
            "volumes": [
                {"name": "a", "configMap": {"name": "files"}},
                {"name": "b", "secret": {"secretName": "keys"}},
                {"name": "c", "projected": {"sources": [{"secret": {"name": "token"}}, {"configMap": {"name": "x", "optional": true}}]}},
            ],
            "containers": [{"name": "main", "envFrom": [{"configMapRef": {"name": "settings"}}], "env": [
                {"name": "A", "value": "1"},
                {"name": "B", "valueFrom": {"secretKeyRef": {"name": "password", "key": "p"}}},
            ]}],
        }))
        .expect("a pod spec");
        let found: Vec<String> =
            spec.references().iter().map(|it| format!("{} {} {}", it.kind, it.name, it.path)).collect();
        assert_eq!(
            found,
            [
                "ConfigMap files volumes[0].configMap",
                "Secret keys volumes[1].secret",
                "Secret token volumes[2].projected.sources[0].secret",
                "Secret password containers[0].env[1].valueFrom.secretKeyRef",
                "ConfigMap settings containers[0].envFrom[0].configMapRef",
            ]
        );
    }
}
