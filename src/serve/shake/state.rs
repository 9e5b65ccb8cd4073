//! The objects of a run, without the values that depend on time or on the order of requests.

use std::net::IpAddr;

use clustersim_apiserver::catalog::{Backing, Catalog};
use clustersim_apiserver::rest;
use clustersim_base::text::fits;
use clustersim_base::{Order, Revision, SortedMap};
use clustersim_objects::print::look::Look;
use clustersim_objects::{Key, Kind, Stored};
use clustersim_simulator::host::sim::Run;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::uids::Uids;
use crate::session::troubles::short_name;

/// The resources that are neither disturbed nor compared.
pub const NOISE: [&str; 2] = ["events", "leases"];
pub const DELETION: &str = "metadata.deletionTimestamp";
/// The conditions that are true while an object is healthy.
pub const HEALTHY: [&str; 4] = ["Ready", "Available", "Synced", "Reconciled"];
/// The fields that are left out, at any depth.
const BOOKKEEPING: [&str; 6] = [
    "deployment.kubernetes.io/revision",
    "generation",
    "kubectl.kubernetes.io/last-applied-configuration",
    "managedFields",
    "observedGeneration",
    "resourceVersion",
];
/// The ends of the paths whose values follow from the node that the scheduler has chosen.
const TOPOLOGY: [&str; 3] = ["topology.kubernetes.io/zone", "topology.kubernetes.io/region", "endpoints[].zone"];

/// The values at each path. A list adds `[NAME]` or `[]` to a path, so its order does not count.
pub type Fields = SortedMap<String, Vec<String>>;

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Item {
    pub plural: String,
    pub name: String,
    pub is_custom: bool,
    pub fields: Fields,
}

/// A value of `--ignore`: `PLURAL[/NAME][:PATH]`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Ignored {
    object: String,
    path: Option<String>,
}

impl Ignored {
    pub fn parse(text: &str) -> Result<Ignored, String> {
        let (object, path) = text.split_once(':').map_or((text, None), |(object, path)| (object, Some(path)));
        if !object.starts_with(|first: char| first.is_lowercase() || first == '*') || path == Some("") {
            return Err("expected PLURAL[/NAME][:PATH], as in sites:status.retries or configmaps/lock-*".to_owned());
        }
        let object = if object.contains('/') { object.to_owned() } else { format!("{object}/*") };
        Ok(Ignored { object, path: path.map(str::to_owned) })
    }

    pub(super) fn covers_object(&self, title: &str) -> bool {
        self.path.is_none() && fits(&self.object, title)
    }

    pub(super) fn covers_field(&self, title: &str, path: &str) -> bool {
        let Some(own) = &self.path else { return false };
        fits(&self.object, title) && ["", ".*", "[*"].iter().any(|rest| fits(&format!("{own}{rest}"), path))
    }
}

impl Item {
    #[cfg(test)]
    pub fn site(name: &str, object: Value) -> Item {
        let fields = fields_of(&object, &|_| false);
        Item { plural: "sites".to_owned(), name: name.to_owned(), is_custom: true, fields }
    }

    /// The first value at a path. It is empty if there is none.
    pub fn value(&self, path: &str) -> &str {
        self.fields.get(path).and_then(|values| values.first()).map_or("", String::as_str)
    }

    /// The finalizers, if the object is being deleted.
    pub fn held_by(&self) -> Option<Vec<String>> {
        self.fields
            .contains_key(DELETION)
            .then(|| self.fields.get("metadata.finalizers[]").cloned().unwrap_or_default())
    }

    /// `PLURAL/NAME`
    pub fn title(&self) -> String {
        format!("{}/{}", self.plural, self.name)
    }
}

/// An object as it was last read.
struct Tracked {
    revision: Revision,
    uid: String,
    /// The UIDs in its values. It is read again when one of their objects is deleted.
    mentions: Vec<String>,
    item: Item,
}

#[derive(Default)]
pub struct State {
    revision: Revision,
    /// The field of the latest change, as `--ignore` takes it.
    pub last_field: String,
    objects: SortedMap<Key, Tracked>,
    uids: Uids,
    catalog: Catalog,
    /// The revisions of the CustomResourceDefinitions in the catalog.
    definitions: Vec<Revision>,
}

impl State {
    pub fn items(&self) -> Vec<&Item> {
        self.objects.values().map(|tracked| &tracked.item).collect()
    }

    /// The key and the document of the first object that is wanted.
    pub fn find(&self, run: &Run, is_wanted: &dyn Fn(&Item) -> bool) -> Option<(Key, Value)> {
        let (key, _) = self.objects.iter().find(|(_, tracked)| is_wanted(&tracked.item))?;
        Some((key.clone(), self.served(run.engine.actors.observer().get(key)?)?))
    }

    /// The plurals of the custom kinds that have the subresource `status`.
    pub fn kinds_with_status(&self) -> impl Iterator<Item = String> {
        let customs = self.catalog.resources().iter().filter(|it| it.custom.is_some());
        customs.filter(|it| it.subresource("status").is_some()).map(|it| it.plural.to_string())
    }

    /// Returns whether anything has changed.
    pub fn update(&mut self, run: &Run, ignored: &[Ignored]) -> bool {
        let observer = run.engine.actors.observer();
        if std::mem::replace(&mut self.revision, observer.revision()) == self.revision {
            return false;
        }
        self.update_catalog(run);
        let deleted = self.update_uids(run);
        let before = self.objects.len();
        self.objects.retain(|key, _| observer.get(key).is_some());
        let mut has_changed = self.objects.len() < before;
        for (key, stored) in observer.objects().iter() {
            let known = self.objects.get(key);
            let is_current =
                |it: &Tracked| it.revision == stored.revision && !it.mentions.iter().any(|uid| deleted.contains(uid));
            if known.is_some_and(is_current) || NOISE.contains(&key.kind().resource()) {
                continue;
            }
            let Some(json) = self.served(stored) else { continue };
            let mut item = item_of(key, json, &|name| observer.get(&Key::node(name)).is_some());
            let title = item.title();
            if ignored.iter().any(|it| it.covers_object(&title)) {
                continue;
            }
            item.fields.retain(|path, _| !ignored.iter().any(|it| it.covers_field(&title, path)));
            let mut mentions = Vec::new();
            for values in item.fields.values_mut() {
                for value in values.iter_mut() {
                    mentions.extend(self.uids.replace_in(value));
                }
                values.order();
            }
            if let Some(Tracked { item: old, .. }) = known
                && let Some((path, _)) = item.fields.iter().find(|(path, values)| old.fields.get(*path) != Some(values))
            {
                self.last_field = format!("{title}:{path}");
            }
            has_changed |= known.is_none_or(|old| old.item != item);
            let uid = stored.object.meta().uid.to_string();
            self.objects.insert(key.clone(), Tracked { revision: stored.revision, uid, mentions, item });
        }
        has_changed
    }

    /// Returns the UIDs of the objects that have been deleted since the last update.
    fn update_uids(&mut self, run: &Run) -> Vec<String> {
        let observer = run.engine.actors.observer();
        let mut deleted = Vec::new();
        for (key, tracked) in &self.objects {
            if observer.get(key).is_none_or(|stored| *stored.object.meta().uid != *tracked.uid) {
                self.uids.mark_deleted(&tracked.uid);
                deleted.push(tracked.uid.clone());
            }
        }
        for (key, stored) in observer.objects().iter() {
            if self.objects.get(key).is_none_or(|tracked| tracked.revision != stored.revision) {
                let name = if key.kind() == Kind::Node { "*".to_owned() } else { short_name(key) };
                self.uids.add(&stored.object.meta().uid, format!("{}/{name}", key.kind().resource()));
            }
        }
        deleted
    }

    fn update_catalog(&mut self, run: &Run) {
        let objects = run.engine.actors.observer().objects().values();
        let definitions = Vec::from_iter(objects.filter(|stored| stored.key.kind() == Kind::DEFINITION));
        let revisions = Vec::from_iter(definitions.iter().map(|stored| stored.revision));
        let release = run.plan.timings.apiserver.release;
        if revisions != self.definitions || release != self.catalog.release() {
            self.catalog = Catalog::new(release, definitions.iter().map(|stored| &*stored.object));
            self.definitions = revisions;
        }
    }

    /// The JSON that the server sends for an object. `None` if no client can read it.
    fn served(&self, stored: &Stored) -> Option<Value> {
        let kind = stored.key.kind();
        if kind == Kind::DEFINITION {
            // Its schema can have a megabyte.
            return Some(Value::Null);
        }
        // Another version than the stored one may need a conversion webhook.
        let written = stored.object.to_json();
        let versions = self.catalog.resources().iter().filter(|it| it.kind == kind && it.backing == Backing::Stored);
        let resource = versions.min_by_key(|it| it.api_version != *written.text("apiVersion"))?;
        Some(rest::view(resource, stored))
    }
}

fn item_of(key: &Key, mut json: Value, is_node: &dyn Fn(&str) -> bool) -> Item {
    let kind = key.kind();
    if kind.resource() == "secrets" {
        // Frameworks copy the data into annotations.
        for part in ["/data", "/metadata/annotations"] {
            for value in
                json.pointer_mut(part).and_then(Value::as_object_mut).into_iter().flat_map(|all| all.values_mut())
            {
                *value = format!("{SECRET}{}", value.text("")).into();
            }
        }
    }
    Item {
        plural: kind.resource().to_owned(),
        name: short_name(key),
        is_custom: kind.is_custom(),
        fields: fields_of(&json, is_node),
    }
}

/// Marks the value of a Secret, which no difference may show.
pub const SECRET: &str = "\0secret ";

fn fields_of(object: &Value, is_node: &dyn Fn(&str) -> bool) -> Fields {
    let mut fields = Fields::new();
    add_fields(object, "", is_node, &mut fields);
    fields.remove("metadata.name");
    fields.remove("metadata.uid");
    remove_preemption_marks(&mut fields);
    if let Some(observed) = object.at("status.observedGeneration").as_i64() {
        let word = if observed == object.int("metadata.generation") { "current" } else { "outdated" };
        fields.insert("status.observedGeneration".to_owned(), vec![word.to_owned()]);
    }
    for values in fields.values_mut() {
        values.order();
    }
    fields
}

/// A preemption that is repeated or abandoned leaves marks without effect. Kubernetes expects that:
/// it sets a stale DisruptionTarget to False, and reads the nominated node only of a pending pod.
fn remove_preemption_marks(fields: &mut Fields) {
    fields.retain(|path, _| !path.starts_with("status.conditions[DisruptionTarget]"));
    if fields.contains_key("spec.nodeName") {
        fields.remove("status.nominatedNodeName");
    }
}

fn path_of_field(parent: &str, name: &str) -> String {
    if parent.is_empty() { name.to_owned() } else { format!("{parent}.{name}") }
}

fn path_of_element(list: &str, element: &Value) -> String {
    format!("{list}[{}]", element["name"].as_str().unwrap_or(element.text("type")))
}

/// The JSON pointer for a path of [`Fields`].
pub fn pointer_to(document: &Value, wanted: &str) -> Option<String> {
    let mut open = vec![(document, String::new(), String::new())];
    while let Some((value, path, pointer)) = open.pop() {
        if path == wanted {
            return Some(pointer);
        } else if !wanted.starts_with(&path) {
            continue;
        }
        for (name, field) in value.pairs("") {
            open.push((
                field,
                path_of_field(&path, name),
                format!("{pointer}/{}", name.replace('~', "~0").replace('/', "~1")),
            ));
        }
        for (index, element) in value.list("").iter().enumerate() {
            open.push((element, path_of_element(&path, element), format!("{pointer}/{index}")));
        }
    }
    None
}

fn add_fields(value: &Value, path: &str, is_node: &dyn Fn(&str) -> bool, fields: &mut Fields) {
    let text = match value {
        Value::Null => return,
        Value::Object(inner) => {
            for (key, field) in inner {
                let is_prose = key == "message" && path.contains("conditions[");
                if !BOOKKEEPING.contains(&key.as_str()) && !is_prose {
                    add_fields(field, &path_of_field(path, key), is_node, fields);
                }
            }
            return;
        }
        Value::Array(items) => {
            for item in items {
                add_fields(item, &path_of_element(path, item), is_node, fields);
            }
            return;
        }
        Value::String(text) if is_time(text) => "a time".to_owned(),
        Value::String(text) if text.parse::<IpAddr>().is_ok() => "an address".to_owned(),
        Value::String(text) if text.len() < 254 && is_node(text) => "a node".to_owned(),
        Value::String(_) if TOPOLOGY.iter().any(|end| path.ends_with(end)) => "a zone".to_owned(),
        Value::Number(_) if path.ends_with("odePort") => "a port".to_owned(),
        Value::String(_) | Value::Number(_) | Value::Bool(_) => value.plain(""),
    };
    fields.entry(path.to_owned()).or_default().push(text);
}

fn is_time(text: &str) -> bool {
    let shape: String = text.chars().take(19).map(|it| if it.is_ascii_digit() { '0' } else { it }).collect();
    text.len() < 40 && shape.replace(' ', "T") == "0000-00-00T00:00:00"
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn times_addresses_and_the_order_of_lists_do_not_count() {
        let fields = |status| fields_of(&json!({ "status": status }), &|_| false);
        let first = fields(json!({ "at": "2026-01-01T00:00:00Z", "ip": "10.0.0.1", "members": ["a", "b"] }));
        assert_eq!(first, fields(json!({ "at": "2027-02-02T01:01:01.5Z", "ip": "10.0.0.2", "members": ["b", "a"] })));
        assert_ne!(
            first,
            fields(json!({ "at": "2026-01-01T00:00:00Z", "ip": "10.0.0.1", "members": ["a", "b", "b"] }))
        );
    }

    #[test]
    fn the_zone_of_a_pod_does_not_count() {
        let fields = |label: &str, value| fields_of(&json!({ "metadata": { "labels": { label: value } } }), &|_| false);
        assert_eq!(fields(TOPOLOGY[0], "a"), fields(TOPOLOGY[0], "b"));
        assert_ne!(fields("zone", "a"), fields("zone", "b"));
    }

    #[test]
    fn each_path_leads_back_to_its_value() {
        let object = json!({ "data": { "a.b/c~": "1", "a": "2" }, "spec": { "containers": [{ "name": "x" }, { "name": "y", "image": "3" }] } });
        for (path, values) in fields_of(&object, &|_| false) {
            assert_eq!(object.pointer(&pointer_to(&object, &path).unwrap()), Some(&json!(values[0])), "{path}");
        }
        assert_eq!(pointer_to(&object, "spec.containers[x].image"), None);
    }

    #[test]
    fn the_marks_of_an_abandoned_preemption_do_not_count() {
        let count = |kind| fields_of(&json!({ "status": { "conditions": [{ "type": kind }] } }), &|_| false).len();
        assert_eq!(["DisruptionTarget", "Ready"].map(count), [0, 1]);
        for node in [None, Some("a")] {
            let pod = json!({ "spec": { "nodeName": node }, "status": { "nominatedNodeName": "b" } });
            assert_eq!(fields_of(&pod, &|_| false).contains_key("status.nominatedNodeName"), node.is_none());
        }
    }

    #[test]
    fn an_ignored_path_covers_what_is_below_it_and_no_longer_name() {
        let ignored = Ignored::parse("sites:status.try").unwrap();
        for (path, is_covered) in [("status.try", true), ("status.try[a].b", true), ("status.trying", false)] {
            assert_eq!(ignored.covers_field("sites/a", path), is_covered, "{path}");
        }
        assert!(!ignored.covers_field("pods/a", "status.try") && !ignored.covers_object("sites/a"));
        assert!(Ignored::parse("Site").is_err());
    }
}
