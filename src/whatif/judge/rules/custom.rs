//! What the table of custom kinds says about the custom objects of a change.

use clustersim_autoscalers::karpenter::NodeClass;
use clustersim_base::SortedSet;
use clustersim_base::words::some_of;
use clustersim_objects::print::look::Look;
use clustersim_objects::{Key, Kind, Object};
use clustersim_scenario::custom_kinds::{
    FieldClass, Mismatch, Named, Row, STANDS_FOR, changed_paths, is_published, mismatches,
};
use serde_json::Value;

use super::removals::may_be_pruned;
use super::{Class, Edit, Finding, Risk, fields, references};
use crate::change::removal::Fate;

/// The kinds that custom objects usually refer to.
const NAMED: [&str; 5] = ["ConfigMap", "Secret", "Service", "ServiceAccount", "PersistentVolumeClaim"];

pub fn row<'r>(edit: &'r Edit, kind: Kind) -> Option<&'r Row> {
    if kind.is_custom() { edit.experiment.question.kinds.row(&kind.qualified_name()) } else { None }
}

pub fn key_of(named: &Named) -> Key {
    Key::new(named.kind, &named.namespace, &named.name)
}

fn staying<'r>(edit: &'r Edit) -> impl Iterator<Item = (&'r Key, &'r Object)> {
    let all = edit.after.iter().map(|(key, stored)| (key, &*stored.object));
    all.filter(|(key, _)| key.kind().is_custom() && !may_be_pruned(edit, key))
}

pub fn created_by(edit: &Edit, object: &Object) -> Vec<Key> {
    let created = row(edit, object.kind()).and_then(|row| row.creates(&object.to_json()).ok());
    created.iter().flatten().map(key_of).collect()
}

/// Whether a custom object makes its controller create this one.
pub fn is_created(edit: &Edit, key: &Key) -> bool {
    staying(edit).any(|(_, object)| created_by(edit, object).contains(key))
}

/// The objects that controllers created before the changes, and no longer do.
pub fn no_longer_created(edit: &Edit) -> Vec<Key> {
    let removed = edit.experiment.arrival.removals.iter().map(|it| &it.key);
    let old = edit.written.iter().chain(removed).filter_map(|key| edit.old(key));
    old.flat_map(|object| created_by(edit, object)).filter(|key| !is_created(edit, key)).collect()
}

/// The endings of API groups whose kinds are not all in the catalogue of published CRDs: those of
/// Kubernetes itself, and the constraints that Gatekeeper generates.
const PUBLIC_GROUPS: [&str; 3] = [".k8s.io", ".x-k8s.io", ".gatekeeper.sh"];

/// Why the effect of a written custom object is not known.
pub struct Unexplained {
    pub cause: String,
    /// Whether the user's own program decides it: as the controller, or as the reader of a value.
    pub is_left_to_program: bool,
}

/// The written custom objects whose rows don't cover their change.
pub fn unexplained_changes(edit: &Edit) -> Vec<Finding> {
    let mut found = Vec::new();
    for key in edit.written.iter().filter(|key| key.kind().is_custom() && edit.object(key).is_some()) {
        if !is_read_by_karpenter(edit, key)
            && !is_read_by_kueue(edit, key)
            && !fields::is_only_described(edit, key)
            && let Some(why) = unexplained(edit, key)
        {
            let summary = format!("what the controller of {key} does with the change is not known");
            found.push(Finding::unknown(Risk::CustomResource, key, summary, why.cause));
        }
    }
    found
}

/// Whether the simulated Karpenter does with the change of an object what the real one would.
pub fn is_read_by_karpenter(edit: &Edit, key: &Key) -> bool {
    let is_lost_class = NodeClass::is_class(key.kind()) && edit.get(key).is_none();
    key.kind().is_read_by_karpenter() && edit.experiment.plan.has_karpenter() && !is_lost_class
}

/// The same for the simulated Kueue.
fn is_read_by_kueue(edit: &Edit, key: &Key) -> bool {
    edit.experiment.plan.timings.controllers.kueue.is_some()
        && clustersim_kueue::setup::Setup::reads(key.kind())
        && edit.object(key).is_some_and(|object| clustersim_kueue::setup::checks::unknown_fields(object).0.is_empty())
}

/// `None` if the row of its kind covers the change.
pub fn unexplained(edit: &Edit, key: &Key) -> Option<Unexplained> {
    let is_public = PUBLIC_GROUPS.iter().any(|ending| key.kind().group().ends_with(ending));
    let is_own = !is_public && !is_published(&key.kind().qualified_name());
    let unknown = |cause: &str| Some(Unexplained { cause: cause.to_owned(), is_left_to_program: false });
    let Some(row) = row(edit, key.kind()) else {
        let cause = "custom controllers are not modelled, and no row of --kinds describes this kind".to_owned();
        return Some(Unexplained { cause, is_left_to_program: is_own || has_only_new_images(edit, key) });
    };
    let Some(new) = edit.get(key).map(Object::to_json) else {
        return if row.may_be_removed { None } else { unknown("its controller may delete what it has made") };
    };
    let old = edit.old(key).map(Object::to_json).unwrap_or_default();
    let given = match row
        .needs(&new)
        .and(row.creates(&new))
        .and(row.refers(&new))
        .and(row.sealed(&new))
        .and(row.doubts(&old, &new))
        .and(row.gives(&new))
    {
        Ok(given) => given,
        Err(why) => return unknown(&format!("the row of its kind does not fit it: {why}")),
    };
    if row.gives(&old).as_ref() != Ok(&given) && !given.iter().all(|stand_in| is_simulated(edit, key, stand_in)) {
        return unknown("the inputs have the real objects that it gives, and only its controller changes them");
    }
    if given.is_empty() && row.lacks_pods(&new) {
        return unknown("the row of its kind does not describe its pods");
    }
    if fields::is_surely_new(edit, key) && !row.is_pointer() {
        return None;
    }
    let mut unlisted = row.unlisted_changes(&old, &new, edit.experiment.question.follows_pointers);
    // Controllers select monitors and the like by their labels.
    let reads_metadata = !row.may_be_removed || given.is_empty();
    if reads_metadata && !old.is_null() && !fields::has_only_described_metadata(edit, key) {
        unlisted.insert("metadata".to_owned());
    }
    if unlisted.is_empty() {
        None
    } else if row.is_pointer() && row.unlisted_changes(&old, &new, true).is_empty() {
        unknown("only --since renders what it points to")
    } else {
        let is_passed = |path: &String| row.class_of(path) == Some(FieldClass::Passed);
        let is_left_to_program = is_own || unlisted.iter().all(is_passed);
        unlisted.retain(|path| is_left_to_program || !is_passed(path));
        let cause = format!("the row of its kind does not read {}", some_of(unlisted.into_iter()));
        Some(Unexplained { cause, is_left_to_program })
    }
}

/// Whether a change only gives the containers in a custom object other images or settings.
fn has_only_new_images(edit: &Edit, key: &Key) -> bool {
    const OF_PROGRAM: [&str; 5] = ["args", "command", "env.name", "env.value", "image"];
    let Some((old, new)) = edit.old(key).zip(edit.get(key)) else { return false };
    let mut paths = SortedSet::new();
    changed_paths("", &old.to_json(), &new.to_json(), &mut paths);
    paths.retain(|path| !path.starts_with("metadata."));
    let is_of_program = |path: &String| {
        path.strip_prefix("spec.template.spec.containers.").is_some_and(|field| OF_PROGRAM.contains(&field))
    };
    paths.iter().all(is_of_program) && fields::has_only_described_metadata(edit, key)
}

fn is_simulated(edit: &Edit, source: &Key, stand_in: &Value) -> bool {
    let name = stand_in["metadata"]["name"].as_str().unwrap_or(source.name());
    let is_it = |it: &&Object| it.kind().name() == stand_in.text("kind") && it.meta().name == *name;
    edit.applied().filter(is_it).any(|it| it.meta().annotation(STANDS_FOR).is_some())
}

/// The custom objects that have the name of a removed object in any field.
pub fn naming_removed(edit: &Edit) -> Vec<Finding> {
    let mut found = Vec::new();
    let removals = edit.experiment.arrival.removals.iter().filter(|it| it.fate != Fate::Stays).map(|it| &it.key);
    for removed in removals.filter(|key| NAMED.contains(&key.kind().name()) && !is_created(edit, key)) {
        for (key, object) in staying(edit).filter(|(key, _)| key.namespace() == removed.namespace()) {
            let mut json = object.to_json();
            let is_covered = |row: &Row| {
                row.may_be_removed
                    || row.gives(&json).is_ok_and(|all| all.iter().any(|given| has_text(given, removed.name())))
                    || clustersim_clients::network::routes::has_routes(key.kind())
            };
            if row(edit, key.kind()).is_some_and(is_covered) || references::is_needed_by(edit, object, removed) {
                continue;
            }
            json["metadata"].take();
            if has_text(&json, removed.name()) {
                let summary = format!("{key} has the name of {removed}, which is removed");
                let finding = Finding::contradiction(
                    Class::Unknown,
                    Risk::StillNeeded,
                    key,
                    summary,
                    "its controller may need it",
                );
                found.push(finding.about(removed));
            }
        }
    }
    found
}

fn has_text(value: &Value, text: &str) -> bool {
    value == text
        || value.list("").iter().any(|item| has_text(item, text))
        || value.pairs("").iter().any(|(_, field)| has_text(field, text))
}

/// The fields that the changes begin to use, and that don't fit the published CRD of their kind.
pub fn misspelled_fields(edit: &Edit) -> Vec<Finding> {
    let mut found = Vec::new();
    for (key, object) in staying(edit).filter(|(key, _)| edit.written.contains(*key)) {
        let mut unknown = mismatches(&object.to_json());
        if unknown.is_empty() || has_definition(edit, key.kind()) {
            continue;
        }
        // An old object with the field shows that the cluster takes it.
        let peers = staying(edit).filter(|(other, _)| other.kind() == key.kind());
        for old in peers.filter_map(|(other, _)| edit.old(other)) {
            let used = mismatches(&old.to_json());
            unknown.retain(|path, mismatch| used.get(path) != Some(mismatch));
        }
        let paths = some_of(unknown.into_iter().map(|(path, mismatch)| match mismatch {
            Mismatch::Unknown(Some(name)) => format!("{path} (did you mean {name}?)"),
            Mismatch::Unknown(None) => format!("{path} (unknown)"),
            Mismatch::Missing => format!("{path} (required)"),
            Mismatch::Expected(expected) => format!("{path} (expected {expected})"),
        }));
        if !paths.is_empty() {
            let summary = format!("{key} does not fit its published CRD: {paths}");
            let cause = "the API server refuses or drops it, unless the cluster has another release of the CRD";
            found.push(Finding::contradiction(Class::Unknown, Risk::UnknownField, key, summary, cause));
        }
    }
    found
}

/// Whether the inputs have the CRD of a kind. Its schema has then checked the objects.
fn has_definition(edit: &Edit, kind: Kind) -> bool {
    let objects = edit.after.iter();
    let definitions = objects.filter(|(key, _)| key.kind().name() == "CustomResourceDefinition");
    definitions
        .map(|(_, stored)| stored.object.to_json())
        .any(|it| it.text("spec.group") == kind.group() && it.text("spec.names.kind") == kind.name())
}

#[cfg(test)]
pub(super) mod examples {
    use crate::judge::rules::example::{CERTIFICATE, Example};

    const LOGIN: &str = "{ apiVersion: v1, kind: Secret, metadata: { name: login } }";

    const DATABASE: &str = "
        apiVersion: example.com/v1
        kind: Database
        metadata: { name: db }
        spec: { size: small, credentials: login }";

    pub fn misspelled_fields() -> Example {
        Example::new(&[CERTIFICATE]).replacing("dnsNames", "dnsName").finds("unknown-field:Certificate/default/web")
    }

    pub fn naming_removed() -> Example {
        Example::new(&[DATABASE, LOGIN]).removing(LOGIN).pruning().finds("still-needed:Secret/default/login")
    }

    pub fn unexplained_changes() -> Example {
        Example::new(&[DATABASE]).replacing("small", "large").finds("custom-resource:Database/default/db")
    }
}
