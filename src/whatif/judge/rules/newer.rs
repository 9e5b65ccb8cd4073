//! Finds the manifests that need a later release than 1.34. The simulated API server takes them in
//! each release, and drops their new fields.

use clustersim_manifest::Node;
use clustersim_manifest::upstream::{NewerField, newer_fields, release_of_kind};
use clustersim_objects::{Key, Object};
use clustersim_scenario::beyond;
use clustersim_scenario::undecided::{is_about_placement, words_for};

use super::{Class, Finding, Risk};
use crate::change::input::Document;
use crate::judge::Edit;

pub fn later_releases(edit: &Edit) -> Vec<Finding> {
    let has_base = edit.experiment.question.base.is_some();
    let (base, applied) = edit.experiment.inputs.all.split_at(usize::from(has_base));
    let base = base.first().map_or(&[][..], |input| &input.documents);
    let mut found = Vec::new();
    for document in applied.iter().flat_map(|input| &input.documents) {
        let old = || base.iter().find(|old| old.id() == document.id());
        for field in newer_fields(&document.node) {
            if old().is_none_or(|old| matters(&field, old, document)) {
                found.extend(finding(edit, document, &field.entry.key, words_for(&field)));
            }
        }
        let cluster = edit.experiment.plan.timings.kubelet.version;
        if let Some((_, taken)) = beyond::take(as_written(document), cluster)
            && old().is_none_or(|old| as_written(old).to_json() != as_written(document).to_json())
        {
            found.extend(taken.into_iter().filter_map(|part| finding(edit, document, &part.field, part.why)));
        }
        let (version, own) = (document.text("apiVersion"), cluster.minor());
        if let Some(release) = release_of_kind(version, document.text("kind")).filter(|release| *release > own)
            && old().is_none_or(|old| old.text("apiVersion") != version)
        {
            let cause =
                format!("Kubernetes before 1.{release} lacks it in {version}, and the cluster is taken for 1.{own}");
            found.extend(finding(edit, document, "apiVersion", cause));
        }
    }
    found
}

fn as_written(document: &Document) -> &Node {
    document.as_written.as_ref().unwrap_or(&document.node)
}

/// A field about placement matters to each change of the spec. Another one matters if it is new.
fn matters(field: &NewerField, old: &Document, new: &Document) -> bool {
    if is_about_placement(field) {
        let spec = |document: &Document| document.node.get("spec").map(|spec| spec.to_json());
        return spec(old) != spec(new);
    }
    let value = field.entry.node.to_json();
    !newer_fields(&old.node)
        .iter()
        .any(|known| known.entry.key == field.entry.key && known.entry.node.to_json() == value)
}

fn finding(edit: &Edit, document: &Document, field: &str, cause: String) -> Option<Finding> {
    let [_, kind, namespace, name] = document.id();
    let is_it = |key: &Key| {
        (key.kind().name(), key.name()) == (kind, name)
            && (namespace == key.namespace() || namespace.is_empty() || !key.kind().namespaced())
    };
    let key = edit.applied().map(Object::key).find(is_it)?;
    let summary = format!("{key} needs a recent release of Kubernetes");
    Some(Finding::contradiction(Class::Unknown, Risk::UnknownField, &key, summary, cause).detailed(field))
}
