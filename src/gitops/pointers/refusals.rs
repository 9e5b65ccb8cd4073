//! The syncs that Flux or Argo CD refuse, although kubectl would apply their manifests.
//!
//! Two Applications with the same name, and a server that is not a URL, are only doubts.

use clustersim_base::{SortedMap, SortedSet};
use clustersim_manifest::{Concern, Warning};
use clustersim_objects::Kind;
use clustersim_objects::print::look::Look;
use clustersim_scenario::custom_kinds::{self, qualified_kind};
use clustersim_whatif::change::input::{Document, Input, warning_without_value};
use clustersim_whatif::change::inputs::is_same;
use clustersim_whatif::change::sync::{ARGO_HOOK, Objection};

use super::delivery::{ArgoSettings, Tool, has_flux_policy, is_forced_by_argo, is_ignored_by_flux};
use super::projects::Project;
use super::roots::Trees;
use super::unit::Unit;

/// The most bytes in the annotations of an object. A client-side apply stores the manifest there.
const MOST_ANNOTATIONS: usize = 256 << 10;

/// The sync options that are followed, or that change nothing which is judged.
const SYNC_OPTIONS: &str = "ApplyOutOfSyncOnly ClientSideApplyMigration CreateNamespace Delete FailOnSharedResource \
    Force Prune PruneLast PrunePropagationPolicy Replace RespectIgnoreDifferences ServerSideApply \
    SkipDryRunOnMissingResource Validate";

/// The objections that need no rendering.
pub fn of_pointer(unit: &Unit) -> Vec<Objection> {
    let mut all = Vec::from_iter(unit.doubts.iter().map(|(rule, cause)| unit.doubt(rule, cause)));
    let spec = || unit.pointer.as_ref().map(|pointer| pointer.node.to_json()["spec"].take()).unwrap_or_default();
    match &unit.delivery.tool {
        Tool::Other | Tool::Helm(_) => {}
        Tool::Flux(_) => {
            for file in unit.reach.with_charts.iter().chain(&unit.reach.with_ksops) {
                all.push(unit.refusal(
                    "plugin",
                    format!("Flux runs neither the helmCharts nor the plugins of {}", file.display()),
                ));
            }
        }
        Tool::ArgoCd(argo) => {
            let application = &spec();
            if !application.text("destination.name").is_empty() && !application.text("destination.server").is_empty() {
                all.push(unit.refusal("destination", "its destination has both a name and a server"));
            }
            if application
                .at("destination.server")
                .as_str()
                .is_some_and(|server| !server.is_empty() && !server.contains([':', '$']))
            {
                all.push(unit.doubt("destination", "the server of its destination is no URL"));
            }
            if let Some(project) = &argo.project {
                all.extend(
                    Project { project, application }.refusals().into_iter().map(|cause| unit.refusal("project", cause)),
                );
            }
            all.extend(
                argo.sync_options
                    .iter()
                    .filter_map(|option| misspelled(option))
                    .map(|cause| unit.doubt("option", cause)),
            );
        }
    }
    all
}

/// The doubt about other keys for the same encrypted files.
pub fn other_keys(old: &Unit, new: &Unit) -> Option<Objection> {
    let (Tool::Flux(before), Tool::Flux(after)) = (&old.delivery.tool, &new.delivery.tool) else { return None };
    (before.decryption.as_ref()? != after.decryption.as_ref()?)
        .then(|| new.doubt("decryption", "it gets other keys for SOPS"))
}

/// The doubt about a new Application in a namespace in which Argo CD has read none so far.
pub fn unwatched_namespace(unit: &Unit, all: &[Trees]) -> Option<Objection> {
    fn namespace(unit: &Unit) -> Option<&str> {
        let Tool::ArgoCd(_) = unit.delivery.tool else { return None };
        Some(unit.pointer.as_ref()?.text("metadata.namespace")).filter(|namespace| !namespace.is_empty())
    }
    let own = namespace(unit)?;
    let watched = Vec::from_iter(all.iter().flat_map(|trees| trees.sides[0].values()).filter_map(namespace));
    let other = watched.first()?;
    (!watched.contains(&own)).then(|| unit.doubt("namespace", format!("Argo CD may read Applications only in {other}")))
}

/// Argo CD ignores an option that it does not know. That matters if a real one was meant.
fn misspelled(option: &str) -> Option<String> {
    let name = option.split('=').next()?;
    if SYNC_OPTIONS.split(' ').any(|known| known == name) {
        return None;
    }
    let nearest = clustersim_manifest::nearest(name, SYNC_OPTIONS.split(' '))?;
    Some(format!("Argo CD has no sync option {name} (did you mean {nearest}?)"))
}

/// Whether the kind of an object has namespaces, as far as that is known.
fn is_namespaced(document: &Document) -> Option<bool> {
    let built_in = Kind::find(document.text("apiVersion"), document.text("kind")).filter(|kind| !kind.is_custom());
    built_in.map(Kind::namespaced).or_else(|| custom_kinds::is_namespaced(&qualified_kind(&document.node)))
}

/// Whether the object can't exist, since neither tool has a default namespace.
pub fn lacks_namespace(unit: &Unit, document: &Document) -> bool {
    unit.delivery.manager().is_some()
        && document.text("metadata.namespace").is_empty()
        && is_namespaced(document) == Some(true)
}

/// Adds the objections to the rendered objects of a unit.
pub fn check(unit: &Unit, input: &mut Input) {
    let mut pointers = SortedMap::new();
    for document in input.documents.iter().filter(|document| super::is_pointer(document)) {
        if pointers.insert(document.id(), document).is_some_and(|other| !is_same(other, document)) {
            input.objections.push(unit.doubt("duplicate", format!("it has two versions of {}", document.title())));
        }
    }
    let Some(pointer) = unit.pointer.as_ref().map(|pointer| pointer.node.to_json()) else { return };
    for file in input.documents.extract_if(.., |document| document.id()[0] == "kustomize.config.k8s.io") {
        let cause = "it applies a kustomization file as a manifest, because it reads a plain directory";
        input.objections.push(Objection { file: file.file, ..unit.refusal("directory", cause) });
    }
    if matches!(unit.delivery.tool, Tool::Flux(_) | Tool::Helm(_)) {
        input.objections.extend(repeated_keys(unit, &input.warnings));
    }
    let mut seen = SortedSet::new();
    for document in &input.documents {
        let title = document.title();
        let mut found = Vec::new();
        if lacks_namespace(unit, document) {
            found.push(
                unit.refusal("namespace", format!("{title}: namespace not specified, and the tool has no default")),
            );
        }
        match &unit.delivery.tool {
            Tool::Other | Tool::Helm(_) => {}
            Tool::Flux(flux) => {
                if !seen.insert(document.id()) && !is_ignored_by_flux(document) {
                    found.push(unit.refusal("duplicate", format!("its manifests have {title} twice")));
                }
                if document.text("metadata.name").is_empty() {
                    found.push(unit.refusal("name", format!("a {} has no name", document.text("kind"))));
                }
                if document.is_encrypted
                    && flux.decryption.is_none()
                    && !has_flux_policy(document, "decrypt", "disabled")
                {
                    found.push(
                        unit.refusal(
                            "decryption",
                            format!("SOPS has encrypted {title}, and spec.decryption is not set"),
                        ),
                    );
                }
            }
            Tool::ArgoCd(argo) => {
                let project = argo.project.as_ref().map(|project| Project { project, application: &pointer["spec"] });
                let forbidden = project.and_then(|project| project.refusal_of(document, is_namespaced(document)));
                found.extend(forbidden.map(|cause| unit.refusal("project", cause)));
                found.extend(of_apply(unit, argo, document));
            }
        }
        input
            .objections
            .extend(found.into_iter().map(|objection| Objection { file: document.file.clone(), ..objection }));
    }
}

/// Flux passes all manifests through Kustomize, also those of a chart.
fn repeated_keys(unit: &Unit, warnings: &[Warning]) -> Vec<Objection> {
    let mut all = Vec::new();
    for warning in warnings.iter().filter(|warning| warning.concern == Concern::RepeatedKey) {
        let path = warning_without_value(warning.clone()).path;
        let cause = format!("a manifest has the key {path} twice, which Kustomize refuses");
        all.push(Objection { file: warning.file.clone(), ..unit.refusal("render", cause) });
    }
    all
}

/// Why Argo CD's call of kubectl fails or does not happen.
fn of_apply(unit: &Unit, argo: &ArgoSettings, document: &Document) -> Option<Objection> {
    const PHASES: [&str; 4] = ["", "PreSync", "Sync", "PostSync"];
    let title = document.title();
    if !document.words(ARGO_HOOK).any(|phase| PHASES.contains(&phase)) {
        return Some(unit.doubt("hook", format!("{title} is a hook without a valid phase, so it is never applied")));
    } else if argo.option(document, "Replace") == "true" {
        let is_completed_by_server = match document.text("kind") {
            "PersistentVolumeClaim" => document.text("spec.volumeName").is_empty(),
            "Job" => document.node.at("spec.ttlSecondsAfterFinished").is_none(),
            _ => false,
        };
        let fails = is_completed_by_server && !is_forced_by_argo(document) && !unit.delivery.is_hook(document);
        return fails.then(|| {
            unit.doubt("replace", format!("once {title} exists, Replace=true would clear its immutable fields"))
        });
    }
    let is_too_large = argo.option(document, "ServerSideApply") != "true"
        && document.node.to_json().to_string().len() > MOST_ANNOTATIONS;
    is_too_large.then(|| unit.refusal("size", format!("{title} has over 256 KiB, and needs ServerSideApply=true")))
}

/// The objects that leave a Helm release by becoming hooks. The upgrade deletes them.
pub fn new_hooks(unit: &Unit, old: &Input, new: &Input) -> Vec<Objection> {
    let Tool::Helm(_) = unit.delivery.tool else { return Vec::new() };
    let mut all = Vec::new();
    for hook in new.documents.iter().filter(|it| unit.delivery.is_hook(it) && !it.runs_once()) {
        if old.documents.iter().any(|old| old.id() == hook.id() && !unit.delivery.is_hook(old)) {
            all.push(unit.doubt("hook", format!("{} becomes a hook, so the upgrade deletes it", hook.title())));
        }
    }
    all
}
