//! Finds the manifests that the cluster takes only if it has other than the default settings of its
//! release.

use clustersim_fields::optional_kinds;
use clustersim_manifest::Node;
use clustersim_objects::intake::gates::DisabledField;
use clustersim_objects::{Key, Kind, Object};
use clustersim_scenario::beyond;
use clustersim_scenario::undecided::{disabled_in_manifest, is_decisive, words_for};

use super::{Class, Edit, Finding, Risk};
use crate::change::input::Document;

pub fn later_releases(edit: &Edit) -> Vec<Finding> {
    let has_base = edit.experiment.question.base.is_some();
    let (base, applied) = edit.experiment.inputs.all.split_at(usize::from(has_base));
    let base = base.first().map_or(&[][..], |input| &input.documents);
    let cluster = edit.experiment.plan.release();
    let mut found = Vec::new();
    for document in applied.iter().flat_map(|input| &input.documents) {
        let old = || base.iter().find(|old| old.id() == document.id());
        let disabled = |document: &Document| match Kind::find(document.text("apiVersion"), document.text("kind")) {
            Some(kind) => disabled_in_manifest(kind, cluster, &document.node),
            None => Vec::new(),
        };
        for field in disabled(document) {
            if old().is_none_or(|old| matters(&field, &disabled(old), old, document)) {
                found.extend(finding(edit, document, field.name(), words_for(&field, cluster)));
            }
        }
        if let Some((_, taken)) = beyond::take(as_written(document), cluster)
            && old().is_none_or(|old| as_written(old).to_json() != as_written(document).to_json())
        {
            found.extend(taken.into_iter().filter_map(|part| finding(edit, document, &part.field, part.why)));
        }
        let version = document.text("apiVersion");
        if let Some(release) = optional_kinds::release_of(version, document.text("kind")).filter(|it| *it > cluster)
            && old().is_none_or(|old| old.text("apiVersion") != version)
        {
            let cause =
                format!("Kubernetes before {release} lacks it in {version}, and the cluster is taken for {cluster}");
            found.extend(finding(edit, document, "apiVersion", cause));
        }
    }
    found
}

fn as_written(document: &Document) -> &Node {
    document.as_written.as_ref().unwrap_or(&document.node)
}

/// A field about placement matters to each change of the spec. Another one matters if it is new.
fn matters(field: &DisabledField, known: &[DisabledField], old: &Document, new: &Document) -> bool {
    if is_decisive(field) {
        let spec = |document: &Document| document.node.get("spec").map(|spec| spec.to_json());
        return spec(old) != spec(new);
    }
    !known.iter().any(|known| known.name() == field.name() && known.value == field.value)
}

fn finding(edit: &Edit, document: &Document, field: &str, cause: String) -> Option<Finding> {
    let [_, kind, namespace, name] = document.id();
    let is_it = |key: &Key| {
        (key.kind().name(), key.name()) == (kind, name)
            && (namespace == key.namespace() || namespace.is_empty() || !key.kind().namespaced())
    };
    let key = edit.applied().map(Object::key).find(is_it)?;
    let summary = format!("{key} needs a feature gate, or a later release of Kubernetes");
    Some(Finding::contradiction(Class::Unknown, Risk::UnknownField, &key, summary, cause).detailed(field))
}

#[cfg(test)]
pub(super) mod examples {
    use crate::judge::rules::example::{Example, WEB};

    pub fn later_releases() -> Example {
        Example::new(&[WEB])
            .replacing("containers:", "schedulingGroup: { podGroupName: web }, containers:")
            .finds("unknown-field.schedulingGroup:Deployment/default/web")
    }
}
