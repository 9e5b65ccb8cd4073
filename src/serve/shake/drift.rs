//! Deletes and edits the objects that a controller manages, as another client might.
//!
//! A deleted object must come back. An edit must be undone if the controller manages the field:
//! it copies the value from a custom spec, changes it during the test, or restores it at its next
//! start. Many correct controllers set their other fields only once.

use base64::prelude::{BASE64_STANDARD, Engine};
use clustersim_base::{Duration, Order, SortedSet};
use clustersim_objects::Key;
use clustersim_objects::print::look::Look;
use clustersim_protocol::wire::api::{Part, Patch};
use clustersim_protocol::wire::submission::{Change, FieldValidation, Submission};
use clustersim_protocol::wire::user::UserInfo;
use clustersim_simulator::engine::plan::{ClientTrouble, ManagedObject, Mishap};
use serde_json::{Value, json};

use super::difference::Difference;
use super::reference::{Expected, Field, Reference};
use super::script::Fault;
use super::state::{DELETION, Item, SECRET, pointer_to};
use super::trial::Played;
use crate::session::troubles::Act;

/// The most fields of one object that are edited.
const EDITS: usize = 2;
/// A controller can't bring back the data or the history that goes with these.
const IRREPLACEABLE: [&str; 7] = [
    "controllerrevisions",
    "customresourcedefinitions",
    "namespaces",
    "nodes",
    "persistentvolumeclaims",
    "persistentvolumes",
    "volumesnapshots",
];

/// The deletion and the edits of each object, after the stage in which the controller creates it.
pub fn faults(run: &[Played], reference: &Reference) -> Vec<Fault> {
    let mut all = Vec::new();
    let mut seen = SortedSet::new();
    for (position, (stage, expected)) in run.iter().zip(&reference.stages).enumerate() {
        let creations = stage.trace.iter().filter(|(_, act)| matches!(act, Act::Write { creates: true, .. }));
        let created = SortedSet::from_iter(
            creations.filter_map(|(point, _)| Some(format!("{}/{}", point.resource, point.name.as_ref()?))),
        );
        // A fault comes before the time passes in a stage.
        let passes_time = position > 0 && run[position - 1].at == stage.at;
        for item in stage.items.iter().filter(|item| created.contains(&item.title()) && !passes_time) {
            let title = reference.title(item);
            let is_usual = expected.groups.get(&title).is_some_and(|group| group.least > 0);
            // At its start, a controller may create objects for itself, such as a lock.
            let is_own = position == 0 && owner_kinds(item).is_empty();
            if !is_usual || is_own || !is_replaceable(item) || !seen.insert(title.clone()) {
                continue;
            }
            let at = Duration::from_nanos(stage.at.nanos().midpoint(stage.until.nanos()));
            let fields = editable_fields(item, stage, expected, reference);
            for field in [None].into_iter().chain(fields.into_iter().map(Some)) {
                let meets = if field.is_some() { Mishap::EditedObject } else { Mishap::DeletedObject };
                let object = ManagedObject { resource: item.plural.clone(), name: reference.masked(&item.name), field };
                all.push(Fault::new(at, ClientTrouble { object: Some(Box::new(object)), ..ClientTrouble::new(meets) }));
            }
        }
    }
    all
}

fn owner_kinds(item: &Item) -> Vec<&String> {
    let of_owners = item.fields.iter().filter(|(path, _)| path.starts_with("metadata.ownerReferences["));
    of_owners.filter(|(path, _)| path.ends_with("].kind")).flat_map(|(_, kinds)| kinds).collect()
}

/// A pod or Job that has ended need not run again.
fn is_replaceable(item: &Item) -> bool {
    let has_ended = match item.plural.as_str() {
        "pods" => ["Succeeded", "Failed"].contains(&item.value("status.phase")),
        "jobs" => {
            ["Complete", "Failed"].iter().any(|it| item.value(&format!("status.conditions[{it}].status")) == "True")
        }
        _ => false,
    };
    !has_ended && !IRREPLACEABLE.contains(&item.plural.as_str()) && !item.fields.contains_key(DELETION)
}

/// The fields that the controller is known to manage, or else one that it may manage.
fn editable_fields(item: &Item, stage: &Played, expected: &Expected, reference: &Reference) -> Vec<String> {
    let is_custom = |kind: &&String| stage.items.iter().any(|other| other.is_custom && other.value("kind") == *kind);
    // The object of a built-in owner, such as a pod, is replaced along with that owner.
    if !owner_kinds(item).iter().all(is_custom) {
        return Vec::new();
    }
    let title = reference.title(item);
    let has_autoscaler = stage.items.iter().any(|other| other.plural == "horizontalpodautoscalers");
    let is_constant = |path: &&String| matches!(expected.groups[&title].fields.get(*path), Some(Field::Exactly(values)) if values.len() == 1);
    let mut paths =
        Vec::from_iter(item.fields.keys().filter(is_constant).filter(|path| is_content(item, path)).cloned());
    paths.retain(|path| !["true", "false"].contains(&item.value(path)) && !(has_autoscaler && path == "spec.replicas"));
    paths.order_by_key(|path| !is_managed(reference, &title, path));
    let managed = paths.iter().filter(|path| is_managed(reference, &title, path)).count();
    paths.truncate(managed.clamp(1, EDITS));
    paths
}

/// Whether users rely on a field, and the API lets it change.
fn is_content(item: &Item, path: &str) -> bool {
    match item.plural.as_str() {
        _ if item.is_custom => path.starts_with("spec."),
        "configmaps" | "secrets" => path.starts_with("data."),
        "services" => path.starts_with("spec.selector.") || path.ends_with("].targetPort"),
        "deployments" | "statefulsets" | "daemonsets" => {
            let is_of_container = path.starts_with("spec.template.spec.containers[");
            path == "spec.replicas" || (is_of_container && (path.ends_with("].image") || path.ends_with("].value")))
        }
        "cronjobs" => path.ends_with("].image"),
        _ => false,
    }
}

/// Whether a field has a value of another custom object's spec, or changes during the test.
pub fn is_managed(reference: &Reference, title: &str, path: &str) -> bool {
    let mut values = Vec::new();
    for stage in &reference.stages {
        let Some(field @ Field::Exactly(own)) = stage.groups.get(title).and_then(|group| group.fields.get(path)) else {
            continue;
        };
        let customs = || stage.groups.iter().filter(|(other, group)| group.is_custom && *other != title);
        // The name of the owner is in many fields, and never changes.
        let is_name = customs().any(|(other, _)| other.rsplit('/').next() == own.first().map(String::as_str));
        let is_copy =
            customs().flat_map(|(_, group)| &group.fields).any(|(path, it)| path.starts_with("spec.") && it == field);
        if is_copy && !is_name {
            return true;
        }
        values.push(own);
    }
    values.windows(2).any(|pair| pair[0] != pair[1])
}

/// A change that another client has made.
pub struct Drift {
    object: ManagedObject,
    /// The number of objects of that resource before a deletion.
    count: usize,
    /// The value after an edit, as the state has it.
    edited: Option<String>,
}

impl Drift {
    /// The change of the object with this key and document, and its request. `None` if the object
    /// has no such field.
    pub fn new(object: &ManagedObject, key: Key, document: &Value, items: &[&Item]) -> Option<(Drift, Submission)> {
        let mut drift = Drift { object: object.clone(), count: 0, edited: None };
        drift.count = drift.living(items).count();
        let mut change = Change::Delete(json!({ "propagationPolicy": "Background" }));
        if let Some(path) = &object.field {
            let pointer = pointer_to(document, path)?;
            let (value, mark) = match document.pointer(&pointer)? {
                Value::String(_) if object.resource == "secrets" => (BASE64_STANDARD.encode("edited").into(), SECRET),
                Value::String(text) => (format!("{text}-edited").into(), ""),
                other => (Value::from(other.as_i64()?.saturating_add(1)), ""),
            };
            drift.edited = Some(format!("{mark}{}", value.plain("")));
            change = Change::Patch(Patch::Json(json!([{ "op": "replace", "path": pointer, "value": value }])));
        }
        let submission = Submission {
            key,
            api_version: document.text("apiVersion").into(),
            part: Part::Main,
            change,
            manager: "kubectl-edit".into(),
            is_dry_run: false,
            validation: FieldValidation::Ignore,
            user: UserInfo::administrator(),
        };
        Some((drift, submission))
    }

    /// A replacement may have another name, so all objects of the resource count.
    fn living<'i>(&self, items: &[&'i Item]) -> impl Iterator<Item = &'i Item> {
        items.iter().copied().filter(|item| item.plural == self.object.resource && !item.fields.contains_key(DELETION))
    }

    /// `None` if the controller has undone the change.
    pub fn difference(&self, items: &[&Item]) -> Option<Difference> {
        let is_edited = |item: &Item| {
            let is_meant = clustersim_base::text::fits(&self.object.name, &item.name);
            is_meant && self.object.field.as_ref().map(|path| item.value(path)) == self.edited.as_deref()
        };
        let lasts = if self.edited.is_some() {
            self.living(items).any(is_edited)
        } else {
            self.living(items).count() < self.count
        };
        lasts.then(|| Difference::NotRestored { object: self.object.title(), path: self.object.field.clone() })
    }
}

#[cfg(test)]
mod tests {
    use clustersim_simulator::engine::plan::ClientVerb;

    use super::*;
    use crate::session::troubles::Point;

    fn child(plural: &str, name: &str, object: Value) -> Item {
        Item { plural: plural.to_owned(), is_custom: false, ..Item::site(name, object) }
    }

    #[test]
    fn objects_that_the_controller_has_created_are_deleted_and_their_managed_fields_are_edited() {
        let children = [
            child("configmaps", "page", json!({ "data": { "format": "html", "owner": "blog", "title": "News" } })),
            child("services", "web", json!({ "spec": { "selector": { "a": "x", "b": "y" } } })),
            child("jobs", "done", json!({ "status": { "conditions": [{ "type": "Complete", "status": "True" }] } })),
            child("persistentvolumeclaims", "data", json!({})),
        ];
        let creation = |item: &Item| {
            let point =
                Point { verb: ClientVerb::Create, resource: item.plural.clone(), name: Some(item.name.clone()) };
            (point, Act::Write { has_precondition: false, creates: true })
        };
        let site = Item::site("blog", json!({ "spec": { "title": "News", "host": "blog" } }));
        let others = [site, child("configmaps", "of-user", json!({ "data": { "title": "News" } }))];
        let items = [&children[..], &others].concat();
        let stage = Played {
            at: Duration::from_secs(1),
            items,
            trace: children.iter().map(creation).collect(),
            ..Played::default()
        };
        let run = [Played::default(), stage];
        let expected = [
            "another client deleted configmaps/page",
            "another client changed data.title of configmaps/page",
            "another client deleted services/web",
            "another client changed spec.selector.a of services/web",
        ];
        assert_eq!(Vec::from_iter(faults(&run, &Reference::of(&[&run])).iter().map(Fault::to_string)), expected);
    }
}
