//! Carries the owners of an object's replicas to its `Scale` and back.

use serde_json::Value;

use super::managers::{self, Entry};
use super::set::Set;

const IN_SCALE: [&str; 2] = ["spec", "replicas"];

/// Returns the path of the replicas in an API version, such as `.spec.size`. It is empty if the
/// version has no `Scale`, and `None` if the kind no longer has the version.
type Replicas<'a> = &'a dyn Fn(&str) -> Option<&'a str>;

fn owns(entry: &Entry, path: &Set) -> bool {
    !path.intersection(&entry.fields).is_empty()
}

fn path_in(replicas: Replicas, api_version: &str) -> Set {
    let path = replicas(api_version).filter(|path| !path.is_empty());
    path.map(|path| Set::of_path(&Vec::from_iter(path.split('.').skip(1)))).unwrap_or_default()
}

/// Gives `scale` an entry for each manager that owns the replicas of `parent`.
pub fn lend_to_scale(parent: &Value, replicas: Replicas, scale: &mut Value) {
    let mut entries = managers::read(parent);
    entries.retain(|entry| owns(entry, &path_in(replicas, &entry.api_version)));
    for entry in &mut entries {
        (entry.fields, entry.api_version) = (Set::of_path(&IN_SCALE), "autoscaling/v1".to_owned());
    }
    managers::write(scale, entries);
}

/// Makes the owners of the replicas in `scale` the owners of the replicas of `parent`.
pub fn take_from_scale(parent: &mut Value, replicas: Replicas, scale: &Value) {
    let in_scale = Set::of_path(&IN_SCALE);
    let mut owners = managers::read(scale);
    owners.retain(|entry| owns(entry, &in_scale));
    let mut entries = managers::read(parent);
    entries.retain(|entry| replicas(&entry.api_version).is_some());
    for entry in &mut entries {
        let path = path_in(replicas, &entry.api_version);
        // An update has another identity in the `Scale`, so it always gets a new entry.
        if owns(entry, &path) && managers::take(&mut owners, entry).is_none() {
            entry.fields.subtract(&path);
        }
    }
    let api_version = parent["apiVersion"].as_str().unwrap_or_default();
    let path = path_in(replicas, api_version);
    for owner in owners {
        // A real server loses the time of such an entry. It also keeps an older one with the same
        // identity, which hides this one from the next write.
        entries.push(Entry { api_version: api_version.to_owned(), time: None, fields: path.clone(), ..owner });
    }
    managers::write(parent, entries);
}
