//! The files of the fixes: a patch or a manifest for each object, a script for kubectl, and a
//! component for Kustomize.

use clustersim_base::text::quoted;
use clustersim_objects::Key;
use serde::Serialize;
use serde_json::json;

use super::fixes::Manifests;
use crate::advice::patch;

pub const SCRIPT: &str = "apply.sh";
const COMPONENT: &str = "kustomization.yaml";

/// All fixes of one object. It has only the fields that they change.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Patch {
    pub file: String,
    /// Whether `text` is the manifest of a new object, and no strategic merge patch.
    pub is_new: bool,
    pub text: String,
    #[serde(skip)]
    pub(crate) object: Key,
    /// Whether another namespace has an object of this kind and name.
    #[serde(skip)]
    has_namesake: bool,
}

pub(super) fn between(before: &Manifests, after: &Manifests) -> Vec<Patch> {
    let mut patches = Vec::new();
    for (key, new) in after.objects.iter().filter(|(key, new)| before.objects.get(*key) != Some(*new)) {
        let old = before.objects.get(key);
        let name = format!("{}.{}.{}.yaml", key.kind().name().to_lowercase(), key.namespace(), key.name());
        patches.push(Patch {
            // Nothing checks the names in a dump.
            file: name.replace(|it: char| !it.is_ascii_alphanumeric() && !".-".contains(it), "_"),
            is_new: old.is_none(),
            text: patch::yaml(&[(old.map(|it| it.to_json()).unwrap_or_default(), new.to_json())]),
            object: key.clone(),
            has_namesake: before
                .objects
                .keys()
                .any(|it| it != key && it.kind() == key.kind() && it.name() == key.name()),
        });
    }
    patches
}

/// The name and the text of each file. Empty without a patch.
pub fn files(patches: &[Patch]) -> Vec<(String, String)> {
    let mut files = Vec::from_iter(patches.iter().map(|patch| (patch.file.clone(), patch.text.clone())));
    if !files.is_empty() {
        files.push((SCRIPT.to_owned(), script(patches)));
        files.push((COMPONENT.to_owned(), component(patches)));
    }
    files
}

/// Whether one of the [`files`] could have this name.
pub fn may_be_written(name: &str) -> bool {
    let is_patch = name.strip_suffix(".yaml").is_some_and(|stem| stem.split('.').count() >= 3);
    is_patch || name == SCRIPT || name == COMPONENT
}

fn script(patches: &[Patch]) -> String {
    let mut script = include_str!("apply.sh").to_owned();
    for Patch { file, is_new, .. } in patches {
        let file = format!("\"$here\"/{}", quoted(file));
        script += &match is_new {
            true => format!("kubectl apply \"$@\" -f {file}\n"),
            false => format!("kubectl patch \"$@\" -f {file} --patch-file {file}\n"),
        };
    }
    script
}

fn component(patches: &[Patch]) -> String {
    let mut resources = String::new();
    let mut targets = String::new();
    for Patch { file, is_new, object, has_namesake, .. } in patches {
        if *is_new {
            resources += &format!("- {file}\n");
            continue;
        }
        // Kustomize applies components before it sets the namespace of an overlay.
        let mut target = json!({ "kind": object.kind().name(), "name": object.name() });
        if *has_namesake {
            target["namespace"] = object.namespace().into();
        }
        targets += &format!("- path: {file}\n  target: {target}\n");
    }
    format!("apiVersion: kustomize.config.k8s.io/v1alpha1\nkind: Component\nresources:\n{resources}patches:\n{targets}")
}
