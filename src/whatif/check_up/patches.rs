//! The files of the fixes: a patch or a manifest for each object, scripts that apply and undo them
//! with kubectl, and a component for Kustomize.

use std::sync::Arc;

use clustersim_base::text::{printable, quoted};
use clustersim_objects::Key;
use serde::Serialize;
use serde_json::Value;

use super::component;
use super::fixes::Manifests;
use crate::advice::patch;
use crate::change::managed;

/// The folder of the safe patches.
pub const FIXES: &str = "fixes";
pub const SCRIPT: &str = "apply.sh";
const UNDO: &str = "undo.sh";
const COMPONENT: &str = "kustomization.yaml";
const PRELUDE: &str = include_str!("prelude.sh");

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
    /// The tool or the Helm release that deploys the object.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub managed_by: Option<String>,
    /// The patch that restores the old fields. `None` for a new object.
    #[serde(skip)]
    reverse: Option<String>,
    /// How Kustomize finds the object.
    #[serde(skip)]
    pub(super) target: Value,
}

/// Nothing checks the names in a dump, so other characters are replaced.
pub(super) fn file_stem(key: &Key) -> String {
    let name = format!("{}.{}.{}", key.kind().name().to_lowercase(), key.namespace(), key.name());
    name.replace(|it: char| !it.is_ascii_alphanumeric() && !".-".contains(it), "_")
}

pub(super) fn between(before: &Manifests, after: &Manifests) -> Vec<Patch> {
    let mut patches = Vec::new();
    for (key, new) in &after.objects {
        let old = before.objects.get(key);
        if old.is_some_and(|old| Arc::ptr_eq(old, new) || old == new) {
            continue;
        }
        patches.push(Patch {
            file: format!("{}.yaml", file_stem(key)),
            is_new: old.is_none(),
            text: patch::yaml(&[(old.map(|it| it.to_json()).unwrap_or_default(), new.to_json())]),
            object: key.clone(),
            managed_by: managed::deployer(new),
            reverse: old.map(|old| patch::yaml(&[(new.to_json(), old.to_json())])),
            target: component::target(new, before.objects.keys()),
        });
    }
    patches
}

/// The path and the text of each file. Empty without a patch.
pub(super) fn files(folder: &str, patches: &[Patch]) -> Vec<(String, String)> {
    let mut files = Vec::from_iter(patches.iter().map(|patch| (patch.file.as_str(), patch.text.clone())));
    if !files.is_empty() {
        files.extend([(SCRIPT, script(patches)), (UNDO, undo_script(patches)), (COMPONENT, component::text(patches))]);
    }
    files.into_iter().map(|(name, text)| (format!("{folder}/{name}"), text)).collect()
}

/// Whether a file in a folder of patches could have this name.
pub fn may_be_written(name: &str) -> bool {
    let is_patch = name.strip_suffix(".yaml").is_some_and(|stem| stem.split('.').count() >= 3);
    is_patch || [SCRIPT, UNDO, COMPONENT].contains(&name)
}

fn script(patches: &[Patch]) -> String {
    let mut script =
        format!("#!/bin/sh\n# Applies the fixes of a check-up.\n{PRELUDE}{}", include_str!("keep-undo.sh"));
    for Patch { file, is_new, managed_by, .. } in patches {
        if let Some(manager) = managed_by {
            script += &format!("# The next object belongs to {}, which may undo the patch.\n", printable(manager));
        }
        let file = format!("\"$here\"/{}", quoted(file));
        script += &match is_new {
            true => format!("kubectl apply \"$@\" -f {file}\n"),
            false => format!("kubectl patch \"$@\" -f {file} --patch-file {file}\n"),
        };
    }
    script
}

/// It needs no other file, so that a copy of it outlives the next check-up.
fn undo_script(patches: &[Patch]) -> String {
    let mut script = format!("#!/bin/sh\n# Undoes the fixes of a check-up.\n{PRELUDE}");
    for Patch { object, reverse, .. } in patches.iter().rev() {
        let name = quoted(&format!("{}/{}", object.kind().name().to_lowercase(), object.name()));
        let target = format!("--namespace={} {name}", quoted(object.namespace()));
        script += &match reverse {
            Some(patch) => format!("kubectl patch \"$@\" {target} --patch {}\n", quoted(patch)),
            None => format!("kubectl delete \"$@\" {target} --ignore-not-found\n"),
        };
    }
    script
}
