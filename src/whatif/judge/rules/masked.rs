//! Finds the values of manifests that can't be compared, because an import has masked the old ones.

use std::sync::Arc;

use clustersim_analysis::model::path_name;
use clustersim_base::words::some_of;
use clustersim_base::{Name, SortedSet};
use clustersim_objects::imported::{LAST_APPLIED, REDACTED};
use clustersim_objects::print::look::Look;
use clustersim_objects::{Key, Labels, Object};
use clustersim_simulator::engine::plan::Action;
use serde_json::Value;

use super::fields::is_unknown_annotation;
use super::{Explanation, Finding, Risk};
use crate::Assumption;
use crate::judge::Edit;
use crate::state;

pub const UNMASK: &str = "give the old manifests with --base, or use the dump itself";

/// The applied manifests that the base does not have, each with its old object.
fn without_base<'r>(edit: &'r Edit) -> Vec<(&'r Object, &'r Object)> {
    let base = edit.experiment.base_objects();
    let new = edit.applied().filter(|manifest| !base.contains(&manifest.key()));
    new.filter_map(|manifest| Some((manifest, edit.old(&manifest.key())?))).collect()
}

/// The applied objects with masked values, apart from their own annotations.
pub fn masked_objects(edit: &Edit) -> Vec<Key> {
    let has_masked_values = |(manifest, old): &(&Object, &Object)| {
        let mut json = old.to_json();
        json["metadata"].take();
        // Other programs annotate templates, too: `kubectl rollout restart`.
        json.pointer_mut("/spec/template/metadata").filter(|_| old.workload().is_some()).map(Value::take);
        json.to_string().contains(REDACTED) || !template_annotations(manifest, old).is_empty()
    };
    without_base(edit).into_iter().filter(has_masked_values).map(|(manifest, _)| manifest.key()).collect()
}

/// The annotations of the manifests whose old values are masked, each with its object.
pub fn masked_annotations(edit: &Edit) -> Vec<(Key, Name)> {
    let mut found = Vec::new();
    for (manifest, old) in without_base(edit) {
        let own = annotations(&manifest.meta().annotations, &old.meta().annotations);
        let keys = own.into_iter().chain(template_annotations(manifest, old));
        found.extend(keys.map(|key| (manifest.key(), key)));
    }
    found
}

/// The masked values whose change would have an unknown effect.
pub fn unknown_values(edit: &Edit) -> Vec<Finding> {
    let has_masked_command = |(_, old): &(&Object, &Object)| {
        let is_masked =
            |json: Value| COMMANDS.iter().filter_map(|at| json.pointer(at)).any(|it| it.to_string().contains(REDACTED));
        state::containers(old).filter_map(|container| serde_json::to_value(container).ok()).any(is_masked)
    };
    let commands: SortedSet<String> =
        without_base(edit).iter().filter(|it| has_masked_command(it)).map(|it| path_name(&it.0.key())).collect();
    let annotations = masked_annotations(edit).into_iter().filter(|(_, name)| is_unknown_annotation(name));
    let annotations = annotations.map(|(key, name)| format!("{name} of {key}")).collect();
    let all = [("masked-commands", "the command of", commands), ("masked-annotations", "the annotation", annotations)];
    let finding = |(name, what, names): (&str, &str, SortedSet<String>)| {
        let summary = format!("whether {what} {} changes is not known", some_of(names.into_iter()));
        let why = Explanation::new("the import has masked it").instead(UNMASK);
        Finding::unknown(Risk::Masked, name, summary, why).detailed(name.trim_start_matches("masked-"))
    };
    all.into_iter().filter(|(.., names)| !names.is_empty()).map(finding).collect()
}

/// The commands of a container that can keep it from starting or from getting ready.
const COMMANDS: [&str; 6] =
    ["/command", "/args", "/livenessProbe/exec", "/readinessProbe/exec", "/startupProbe/exec", "/lifecycle/postStart"];

/// The annotations that a manifest sets, and that are masked in the old object.
fn annotations(manifest: &Labels, old: &Labels) -> Vec<Name> {
    let is_masked = |key: &&Name| **key != LAST_APPLIED && old.get(*key).is_some_and(|value| *value == REDACTED);
    manifest.keys().filter(is_masked).cloned().collect()
}

/// The masked annotations in the template of a workload.
fn template_annotations(manifest: &Object, old: &Object) -> Vec<Name> {
    let Some((new, old)) = manifest.workload().zip(old.workload()) else { return Vec::new() };
    annotations(&new.template.meta.annotations, &old.template.meta.annotations)
}

/// The old version of a written object, with the base's values where an import has masked them.
pub fn restored<'r>(edit: &Edit<'r>, key: &Key) -> Option<&'r Object> {
    let Action::Apply(base) = edit.experiment.action(edit.experiment.base?) else { return None };
    let with_values = |manifest: &Arc<Object>| {
        let key = &Some(manifest.key()).filter(|key| edit.written.contains(key))?;
        let mut old = Some(edit.old(key)?.to_json()).filter(|old| old.to_string().contains(REDACTED))?;
        restore(&mut old, &manifest.to_json(), &edit.get(key)?.to_json());
        Some((key.clone(), Object::from_json_as(key.kind(), old).ok()?))
    };
    edit.indexes.restored.get_or_init(|| base.iter().filter_map(with_values).collect()).get(key)
}

/// A value that is still masked in the `new` object has not changed, and stays masked.
fn restore(old: &mut Value, base: &Value, new: &Value) {
    match old {
        _ if *old == *new => {}
        Value::String(text) if text.contains(REDACTED) && base.is_string() => *old = base.clone(),
        Value::Object(fields) => {
            for (name, field) in fields {
                restore(field, &base[name], &new[name]);
            }
        }
        Value::Array(items) => {
            for (index, item) in items.iter_mut().enumerate() {
                let [base, new] = [base, new].map(|list| match item.get("name") {
                    Some(name) => list.list("").iter().find(|it| it["name"] == *name).unwrap_or(&Value::Null),
                    None => &list[index],
                });
                restore(item, base, new);
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

/// The other masked values are assumed to be unchanged.
pub fn equal_values(edit: &Edit) -> Option<Assumption> {
    let masked = masked_objects(edit).into_iter().chain(masked_annotations(edit).into_iter().map(|(key, _)| key));
    let template = "masked values in {} equal those of the manifests (--base shows changes)";
    Assumption::naming(template, masked.map(|key| path_name(&key)))
}
