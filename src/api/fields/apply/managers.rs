//! The entries of `metadata.managedFields`.

use clustersim_base::{Order, SortedMap};
use serde_json::{Map, Value};

use super::set::Set;

/// `DefaultMaxUpdateManagers` (apimachinery `util/managedfields/internal/fieldmanager.go`).
const MAX_UPDATES: usize = 10;

/// The manager that gets the fields of the oldest updates.
const ANCIENT: &str = "ancient-changes";

#[derive(Clone, Debug)]
pub struct Entry {
    pub manager: String,
    pub is_update: bool,
    pub api_version: String,
    pub subresource: String,
    /// RFC 3339 in UTC, so texts have the order of times.
    pub time: Option<String>,
    pub fields: Set,
}

impl Entry {
    /// A manager has one entry for all its applies, and one for its updates in each API version.
    pub fn identity(&self) -> (&str, bool, &str, &str) {
        (&self.manager, self.is_update, if self.is_update { &self.api_version } else { "" }, &self.subresource)
    }

    /// The owner as a conflict names it.
    pub fn owner(&self) -> String {
        let mut text = Value::from(self.manager.as_str()).to_string();
        if !self.subresource.is_empty() {
            text += &format!(" with subresource \"{}\"", self.subresource);
        }
        if self.is_update {
            text += &format!(" using {}", self.api_version);
        }
        text
    }

    fn read(entry: &Value) -> Option<Entry> {
        let text = |name: &str| entry[name].as_str().unwrap_or_default().to_owned();
        let is_update = entry["operation"] == "Update";
        let is_valid = (is_update || entry["operation"] == "Apply") && entry["fieldsType"] == "FieldsV1";
        let mut fields = if entry["fieldsV1"].is_null() { Set::default() } else { Set::read(&entry["fieldsV1"])? };
        fields.is_member = false;
        let entry = Entry {
            manager: text("manager"),
            is_update,
            api_version: text("apiVersion"),
            subresource: text("subresource"),
            time: entry["time"].as_str().map(str::to_owned),
            fields,
        };
        (is_valid && !entry.api_version.is_empty()).then_some(entry)
    }

    fn write(self) -> Value {
        let texts = [
            ("apiVersion", self.api_version),
            ("fieldsType", "FieldsV1".to_owned()),
            ("manager", self.manager),
            ("operation", if self.is_update { "Update" } else { "Apply" }.to_owned()),
            ("subresource", self.subresource),
            ("time", self.time.unwrap_or_default()),
        ];
        let mut entry = Map::new();
        for (name, text) in texts.into_iter().filter(|(_, text)| !text.is_empty()) {
            entry.insert(name.to_owned(), Value::String(text));
        }
        entry.insert("fieldsV1".to_owned(), self.fields.write());
        Value::Object(entry)
    }
}

/// The entries of a document. If one is malformed, there are none.
pub fn read(document: &Value) -> Vec<Entry> {
    let entries = document["metadata"]["managedFields"].as_array().into_iter().flatten();
    let mut entries: Vec<Entry> = entries.rev().map(Entry::read).collect::<Option<_>>().unwrap_or_default();
    entries.order_by(|one, other| one.identity().cmp(&other.identity()));
    entries.dedup_by(|one, other| one.identity() == other.identity());
    entries
}

/// Stores the entries that own a field: first the applies, then the updates, each by time.
pub fn write(document: &mut Value, mut entries: Vec<Entry>) {
    entries.retain(|entry| !entry.fields.is_empty());
    entries.order_by(|one, other| {
        (one.is_update, &one.time, one.identity()).cmp(&(other.is_update, &other.time, other.identity()))
    });
    let Some(Value::Object(meta)) = document.get_mut("metadata") else { return };
    if entries.is_empty() {
        meta.remove("managedFields");
    } else {
        meta.insert("managedFields".to_owned(), entries.into_iter().map(Entry::write).collect());
    }
}

/// Removes and returns the entry with the identity of `like`.
pub fn take(entries: &mut Vec<Entry>, like: &Entry) -> Option<Entry> {
    entries.iter().position(|entry| entry.identity() == like.identity()).map(|at| entries.remove(at))
}

/// Unites the oldest updates of each API version until few enough are left.
pub fn limit_updates(entries: &mut Vec<Entry>) {
    entries.retain(|entry| !entry.fields.is_empty());
    let mut excess = entries.iter().filter(|entry| entry.is_update).count().saturating_sub(MAX_UPDATES);
    if excess == 0 {
        return;
    }
    let is_newer = |entry: &Entry| entry.manager != ANCIENT;
    entries.order_by(|one, other| {
        (is_newer(one), &one.time, one.identity()).cmp(&(is_newer(other), &other.time, other.identity()))
    });
    let mut oldest: SortedMap<String, Entry> = SortedMap::new();
    for entry in std::mem::take(entries) {
        if !entry.is_update || excess == 0 {
            entries.push(entry);
        } else if let Some(first) = oldest.get_mut(&entry.api_version) {
            first.fields.add(&entry.fields);
            (first.manager, first.subresource, first.time) = (ANCIENT.to_owned(), String::new(), entry.time);
            excess -= 1;
        } else {
            oldest.insert(entry.api_version.clone(), entry);
        }
    }
    entries.extend(oldest.into_values());
}

/// Whether two values of `managedFields` differ at most in their times.
pub fn differ_only_in_times(old: &Value, new: &Value) -> bool {
    let (Some(old), Some(new)) = (old.as_array(), new.as_array()) else { return false };
    let names = ["manager", "operation", "apiVersion", "subresource", "fieldsV1"];
    let same = |one: &Value, other: &Value| names.iter().all(|name| one[name] == other[name]);
    old.len() == new.len() && old.iter().zip(new).all(|(one, other)| same(one, other))
}
