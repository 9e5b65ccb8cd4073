//! Carries the owners of an object's replicas to its `Scale` and back.

use serde_json::Value;

use super::managers::{self, Entry};
use super::set::Set;

const IN_SCALE: [&str; 2] = ["spec", "replicas"];

fn owns(entry: &Entry, path: &Set) -> bool {
    !path.intersection(&entry.fields).is_empty()
}

/// Gives `scale` an entry for each manager that owns the field `replicas` of `parent`.
pub fn lend_to_scale(parent: &Value, replicas: &[&str], scale: &mut Value) {
    let (path, mut entries) = (Set::of_path(replicas), managers::read(parent));
    entries.retain(|entry| owns(entry, &path));
    for entry in &mut entries {
        (entry.fields, entry.api_version) = (Set::of_path(&IN_SCALE), "autoscaling/v1".to_owned());
    }
    managers::write(scale, entries);
}

/// Makes the owners of the replicas in `scale` the owners of the field `replicas` of `parent`.
pub fn take_from_scale(parent: &mut Value, replicas: &[&str], scale: &Value) {
    let (path, in_scale) = (Set::of_path(replicas), Set::of_path(&IN_SCALE));
    let mut owners = managers::read(scale);
    owners.retain(|entry| owns(entry, &in_scale));
    let mut entries = managers::read(parent);
    for entry in entries.iter_mut().filter(|entry| owns(entry, &path)) {
        let like = Entry { api_version: "autoscaling/v1".to_owned(), ..entry.clone() };
        if managers::take(&mut owners, &like).is_none() {
            entry.fields.subtract(&path);
        }
    }
    let api_version = parent["apiVersion"].as_str().unwrap_or_default();
    for owner in owners {
        // A real server loses the time of such an entry.
        let entry = Entry { api_version: api_version.to_owned(), time: None, fields: path.clone(), ..owner };
        managers::take(&mut entries, &entry);
        entries.push(entry);
    }
    managers::write(parent, entries);
}
