//! The files of the fixes: a patch or a manifest for each object, scripts that apply and undo them
//! with kubectl, and a component for Kustomize.

use std::sync::Arc;

use clustersim_analysis::model::path_name;
use clustersim_base::text::{printable, quoted};
use clustersim_objects::Key;
use serde::Serialize;
use serde_json::Value;

use super::component;
use super::fixes::Manifests;
use crate::advice::patch;
use crate::advice::redeployment::{self, Hazard};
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
    reverse: Option<Value>,
    /// Set if only the manifest can take the patch. Its folder then has no scripts.
    #[serde(skip)]
    pub hazard: Option<Hazard>,
    /// How Kustomize finds the object.
    #[serde(skip)]
    pub(super) target: Value,
}

/// Nothing checks the names in a dump, so other characters are replaced.
pub(super) fn file_stem(key: &Key) -> String {
    let name = format!("{}.{}.{}", key.kind().name().to_lowercase(), key.namespace(), key.name());
    name.replace(|it: char| !it.is_ascii_alphanumeric() && !".-".contains(it), "_")
}

/// `folder` is the place of their files, within the results.
pub(super) fn between(before: &Manifests, after: &Manifests, folder: &str) -> Vec<Patch> {
    let mut patches = Vec::new();
    for (key, new) in &after.objects {
        let old = before.objects.get(key);
        if old.is_some_and(|old| Arc::ptr_eq(old, new) || old == new) {
            continue;
        }
        let old_manifest = old.map(|it| it.to_json()).unwrap_or_default();
        let new_manifest = new.to_json();
        let hazard = redeployment::hazard(&old_manifest, &new_manifest);
        patches.push(Patch {
            file: format!("{}.yaml", file_stem(key)),
            is_new: old.is_none(),
            text: patch::document(&instructions(key, old.is_none(), hazard, folder), &old_manifest, &new_manifest),
            object: key.clone(),
            managed_by: managed::deployer(new),
            reverse: old.map(|_| patch::fields(&new_manifest, &old_manifest)),
            hazard,
            target: component::target(new, before.objects.keys()),
        });
    }
    patches
}

fn instructions(object: &Key, is_new: bool, hazard: Option<Hazard>, folder: &str) -> [String; 2] {
    let name = full_name(object);
    let run = format!("This command applies all files in {folder}: {}", command(folder));
    match hazard {
        Some(hazard) => [
            format!("A patch for the manifest of the {name}, not for the cluster: {hazard}."),
            format!("Copy its fields into your manifest, or use {folder} as a component of Kustomize."),
        ],
        None if is_new => [format!("The new {name}."), run],
        None => [format!("A patch for the {name}."), run],
    }
}

/// The command that applies the patches of a folder, from the folder of the results.
pub(crate) fn command(folder: &str) -> String {
    format!("sh {folder}/{SCRIPT} --context NAME")
}

/// `Deployment shop/web`
pub(crate) fn full_name(object: &Key) -> String {
    format!("{} {}", object.kind(), path_name(object))
}

/// The path and the text of each file. Empty without a patch.
pub(super) fn files(folder: &str, patches: &[Patch]) -> Vec<(String, String)> {
    let mut files = Vec::from_iter(patches.iter().map(|patch| (patch.file.as_str(), patch.text.clone())));
    if has_script(patches) {
        files.extend([(SCRIPT, script(patches)), (UNDO, undo_script(patches))]);
    }
    if !patches.is_empty() {
        files.push((COMPONENT, component::text(patches)));
    }
    files.into_iter().map(|(name, text)| (format!("{folder}/{name}"), text)).collect()
}

/// Whether a script applies the patches to a cluster.
pub fn has_script(patches: &[Patch]) -> bool {
    !patches.is_empty() && patches.iter().all(|patch| patch.hazard.is_none())
}

/// Whether a file in a folder of patches could have this name.
pub fn may_be_written(name: &str) -> bool {
    let is_patch = name.strip_suffix(".yaml").is_some_and(|stem| stem.split('.').count() >= 3);
    is_patch || [SCRIPT, UNDO, COMPONENT].contains(&name)
}

fn script(patches: &[Patch]) -> String {
    let mut script =
        format!("#!/bin/sh\n# Applies the fixes of a check-up.\n{PRELUDE}{}", include_str!("keep-undo.sh"));
    for Patch { file, is_new, managed_by, object, .. } in patches {
        if let Some(manager) = managed_by {
            script += &format!("# The next object belongs to {}, which may undo the patch.\n", printable(manager));
        }
        let file = format!("\"$here\"/{}", quoted(file));
        script += &match is_new {
            true => format!("kubectl apply \"$@\" -f {file}\n"),
            false => format!("patch --patch-file={file} \"$@\" {}\n", target(object)),
        };
    }
    script
}

/// It needs no other file, so that a copy of it outlives the next check-up.
fn undo_script(patches: &[Patch]) -> String {
    let mut script = format!("#!/bin/sh\n# Undoes the fixes of a check-up.\n{PRELUDE}");
    for Patch { object, reverse, .. } in patches.iter().rev() {
        script += &match reverse {
            Some(fields) => format!("patch --patch={} \"$@\" {}\n", quoted(&fields.to_string()), target(object)),
            None => format!("kubectl delete \"$@\" {} --ignore-not-found\n", target(object)),
        };
    }
    script
}

/// The arguments of kubectl that name an object.
fn target(object: &Key) -> String {
    let name = quoted(&format!("{}/{}", object.kind().name().to_lowercase(), object.name()));
    format!("--namespace={} {name}", quoted(object.namespace()))
}
