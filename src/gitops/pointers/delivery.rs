//! How a tool applies the manifests of a unit: which objects it skips, replaces, waits for and
//! prunes. The rules are those of `apply` and `deleteObjects` in kustomize-controller, of
//! `ReleaseTargetChanged` in helm-controller, and of Argo CD's page "Sync Options".
//!
//! With `PruneLast=true`, Argo CD prunes only when the new objects are healthy. A prune that would
//! leave an Application empty waits for a person, and is judged as if it were confirmed.

use std::sync::Arc;

use clustersim_base::Duration;
use clustersim_base::words::some_of;
use clustersim_manifest::amounts::parse_duration;
use clustersim_objects::Kind;
use clustersim_objects::print::look::{Look, strings};
use clustersim_whatif::change::input::{Document, Input};
use clustersim_whatif::change::inputs::is_same;
use clustersim_whatif::change::sync::{
    ARGO_HOOK, Application, HELM_HOOK, Handling, Manager, Replacement, SYNC_OPTIONS, Wave,
};
use serde_json::Value;

use super::flux::Flux;
use super::ignored_fields::IgnoreRule;
use super::unit::Reference;

/// `GetTimeout` of a HelmRelease.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(300);

#[derive(Clone, PartialEq, Default)]
pub struct Delivery {
    pub tool: Tool,
    /// Whether objects that leave the manifests are deleted. `None` if a person decides that.
    pub prunes: Option<bool>,
    /// Whether the objects are deleted with the pointer.
    pub cascades: bool,
    pub depends_on: Vec<Reference>,
    pub ignored_fields: Vec<IgnoreRule>,
}

#[derive(Clone, PartialEq, Default)]
pub enum Tool {
    /// The unit is a root or an ApplicationSet.
    #[default]
    Other,
    Flux(FluxSettings),
    Helm(HelmSettings),
    ArgoCd(ArgoSettings),
}

#[derive(Clone, PartialEq)]
pub struct FluxSettings {
    forces: bool,
    /// The settings of `spec.decryption`.
    pub decryption: Option<Value>,
    waits: bool,
    /// Empty if it waits for all objects.
    pub health_checks: Vec<Reference>,
}

/// If a part of it changes, helm-controller uninstalls the release before it installs the new one.
#[derive(Clone, PartialEq)]
pub struct ReleaseIdentity {
    pub name: String,
    pub namespace: String,
    pub storage: String,
    /// `None` if the name of the chart is not known.
    pub chart: Option<String>,
}

#[derive(Clone, PartialEq)]
pub struct HelmSettings {
    identity: ReleaseIdentity,
    may_change_chart: bool,
    install: HelmAction,
    upgrade: HelmAction,
}

#[derive(Clone, PartialEq)]
pub struct HelmAction {
    /// The ending of the hooks that run: `-install` or `-upgrade`.
    hooks: Option<String>,
    crds: Write,
    waits: bool,
    timeout: Duration,
    pub skips_schema: bool,
}

#[derive(Clone, PartialEq)]
pub struct ArgoSettings {
    pub sync_options: Vec<String>,
    /// The AppProject, if the repository has it.
    pub project: Option<Value>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Write {
    Always,
    IfAbsent,
    Never,
}

/// Why an object would be deleted.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Departure {
    FromManifests,
    WithPointer,
}

impl HelmSettings {
    pub fn action(&self, is_upgrade: bool) -> &HelmAction {
        if is_upgrade { &self.upgrade } else { &self.install }
    }
}

impl HelmAction {
    fn read(spec: &Value, name: &str, default_crds: Write) -> HelmAction {
        let settings = &spec[name];
        let crds = match settings.text("crds") {
            "Create" => Write::IfAbsent,
            "CreateReplace" => Write::Always,
            "" if !settings.flag("skipCRDs") => default_crds,
            _ => Write::Never,
        };
        HelmAction {
            hooks: (!settings.flag("disableHooks")).then(|| format!("-{name}")),
            crds,
            timeout: [settings, spec]
                .iter()
                .find_map(|it| parse_duration(it.text("timeout")))
                .unwrap_or(DEFAULT_TIMEOUT),
            waits: !settings.flag("disableWait"),
            skips_schema: settings.flag("disableSchemaValidation"),
        }
    }

    fn runs(&self, hook: &Document) -> bool {
        self.hooks.as_ref().is_some_and(|ending| hook.words(HELM_HOOK).any(|event| event.ends_with(ending)))
    }
}

impl ArgoSettings {
    /// The value of a sync option. An annotation of the object overrides the Application.
    pub fn option<'a>(&'a self, document: &'a Document, name: &str) -> &'a str {
        let mut all = document.words(SYNC_OPTIONS).chain(self.sync_options.iter().map(String::as_str));
        all.find_map(|option| option.strip_prefix(name)?.strip_prefix('=')).unwrap_or_default()
    }
}

/// Argo CD reads this option only from annotations.
pub fn is_forced_by_argo(document: &Document) -> bool {
    document.words(SYNC_OPTIONS).any(|option| option == "Force=true")
}

/// Whether an object has this annotation or label of kustomize-controller.
pub fn has_flux_policy(document: &Document, name: &str, value: &str) -> bool {
    let key = format!("kustomize.toolkit.fluxcd.io/{name}");
    [document.annotation(&key), document.label(&key)].iter().any(|own| own.eq_ignore_ascii_case(value))
}

pub fn is_ignored_by_flux(document: &Document) -> bool {
    has_flux_policy(document, "reconcile", "disabled") || has_flux_policy(document, "ssa", "Ignore")
}

impl Delivery {
    pub fn of_kustomization(flux: &Flux) -> Delivery {
        let spec = &flux.pointer["spec"];
        let references = |field| spec.list(field).iter().map(|written| flux.reference(written)).collect();
        let cascades = match spec.text("deletionPolicy") {
            "" | "MirrorPrune" => spec.flag("prune"),
            policy => policy != "Orphan",
        };
        Delivery {
            tool: Tool::Flux(FluxSettings {
                forces: spec.flag("force"),
                decryption: spec.has("decryption").then(|| spec["decryption"].clone()),
                waits: spec.flag("wait"),
                health_checks: if spec.flag("wait") { Vec::new() } else { references("healthChecks") },
            }),
            prunes: Some(spec.flag("prune")),
            cascades: cascades && !spec.flag("suspend"),
            depends_on: references("dependsOn"),
            ignored_fields: spec.list("ignore").iter().cloned().map(IgnoreRule::Flux).collect(),
        }
    }

    pub fn of_release(flux: &Flux, identity: ReleaseIdentity) -> Delivery {
        let spec = &flux.pointer["spec"];
        Delivery {
            tool: Tool::Helm(HelmSettings {
                identity,
                may_change_chart: spec.text("upgrade.chartNameChangeStrategy") == "InPlaceUpdate",
                install: HelmAction::read(spec, "install", Write::IfAbsent),
                upgrade: HelmAction::read(spec, "upgrade", Write::Never),
            }),
            prunes: Some(true),
            cascades: !spec.flag("suspend"),
            depends_on: spec.list("dependsOn").iter().map(|written| flux.reference(written)).collect(),
            ignored_fields: Vec::new(),
        }
    }

    pub fn of_application(application: &Value, project: Option<Value>) -> Delivery {
        let automated = application.at("spec.syncPolicy.automated");
        let sync_options = strings(application.list("spec.syncPolicy.syncOptions"));
        // Otherwise, the ignored fields only start no sync. The next one writes them.
        let respects = sync_options.iter().any(|option| option == "RespectIgnoreDifferences=true");
        let ignored = if respects { application.list("spec.ignoreDifferences") } else { &[] };
        let finalizers = application.list("metadata.finalizers");
        Delivery {
            tool: Tool::ArgoCd(ArgoSettings { sync_options, project }),
            prunes: (automated.is_object() && automated["enabled"] != false).then(|| automated.flag("prune")),
            cascades: finalizers.iter().any(|it| it.text("").starts_with("resources-finalizer.argocd.argoproj.io")),
            depends_on: Vec::new(),
            ignored_fields: ignored.iter().cloned().map(IgnoreRule::ArgoCd).collect(),
        }
    }

    pub fn manager(&self) -> Option<Manager> {
        match self.tool {
            Tool::Other => None,
            Tool::Flux(_) => Some(Manager::Flux),
            Tool::Helm(_) => Some(Manager::Helm),
            Tool::ArgoCd(_) => Some(Manager::ArgoCd),
        }
    }

    /// Whether the `old` release is uninstalled before this one is installed.
    pub fn reinstalls(&self, old: &Delivery) -> bool {
        let (Tool::Helm(old), Tool::Helm(new)) = (&old.tool, &self.tool) else { return false };
        let mut expected = old.identity.clone();
        if new.may_change_chart || expected.chart.is_none() || new.identity.chart.is_none() {
            expected.chart.clone_from(&new.identity.chart);
        }
        new.identity != expected
    }

    /// The other tools try again after a timeout.
    pub fn timeout(&self, is_upgrade: bool) -> Option<Duration> {
        if let Tool::Helm(helm) = &self.tool { Some(helm.action(is_upgrade).timeout) } else { None }
    }

    pub fn is_hook(&self, document: &Document) -> bool {
        let has = |annotation| !["", "crd-install"].contains(&document.annotation(annotation));
        match self.tool {
            Tool::Other | Tool::Flux(_) => false,
            Tool::Helm(_) => has(HELM_HOOK),
            Tool::ArgoCd(_) => has(HELM_HOOK) || has(ARGO_HOOK),
        }
    }

    /// Whether an object stays, whatever the setting for pruning is.
    pub fn keeps(&self, document: &Document, departure: Departure) -> bool {
        let has_policy = document.annotation("helm.sh/resource-policy").trim().eq_ignore_ascii_case("keep");
        match (&self.tool, departure) {
            (Tool::Other, _) => false,
            (Tool::Flux(_), _) => has_flux_policy(document, "prune", "disabled") || is_ignored_by_flux(document),
            (Tool::Helm(_), _) => has_policy || document.is_from_crds || self.is_hook(document),
            (Tool::ArgoCd(argo), Departure::FromManifests) => {
                argo.option(document, "Prune") == "false" || self.is_hook(document)
            }
            (Tool::ArgoCd(argo), Departure::WithPointer) => {
                argo.option(document, "Delete") == "false"
                    || has_policy
                    || document.text("kind") == "CustomResourceDefinition"
            }
        }
    }

    /// Whether a Kustomization is ready only when this object is.
    pub fn awaits(&self, document: &Document) -> bool {
        let Tool::Flux(flux) = &self.tool else { return false };
        flux.waits || flux.health_checks.iter().any(|check| check.is_document(document))
    }

    fn write(&self, document: &Document, is_upgrade: bool) -> Write {
        match &self.tool {
            Tool::Flux(_) if is_ignored_by_flux(document) => Write::Never,
            Tool::Flux(_) if has_flux_policy(document, "ssa", "IfNotPresent") => Write::IfAbsent,
            Tool::Helm(helm) if document.is_from_crds => helm.action(is_upgrade).crds,
            Tool::Helm(helm) if self.is_hook(document) && !helm.action(is_upgrade).runs(document) => Write::Never,
            Tool::Other | Tool::Flux(_) | Tool::Helm(_) | Tool::ArgoCd(_) => Write::Always,
        }
    }

    /// Takes the changes out of `new` that the tool does not apply, and names them.
    pub fn drop_skipped(&self, old: &mut Input, new: &mut Input, is_upgrade: bool) {
        let is_idle = |it: &Document| self.is_hook(it) && it.runs_once() && self.write(it, is_upgrade) == Write::Never;
        old.documents.retain(|document| !is_idle(document));
        new.documents.retain(|document| !is_idle(document));
        let mut skipped = Vec::new();
        for wanted in std::mem::take(&mut new.documents) {
            let live = || old.documents.iter().find(|old| old.id() == wanted.id());
            let applied = match self.write(&wanted, is_upgrade) {
                Write::Always if self.ignored_fields.is_empty() => Some(wanted.clone()),
                Write::Always => Some(IgnoreRule::apply(&self.ignored_fields, live(), &wanted, &mut new.assumptions)),
                Write::IfAbsent => Some(live().unwrap_or(&wanted).clone()),
                Write::Never => live().cloned(),
            };
            if applied.as_ref().is_none_or(|applied| !is_same(applied, &wanted)) {
                skipped.push(wanted.title());
            }
            new.documents.extend(applied);
        }
        for hook in new.idle_hooks.iter().filter(|hook| hook.annotation(ARGO_HOOK) == "Skip") {
            new.documents
                .extend(old.documents.iter().filter(|old| old.title() == hook.title() && !self.is_hook(old)).cloned());
        }
        if let Some(tool) = self.manager().filter(|_| !skipped.is_empty()) {
            let names = some_of(skipped.into_iter());
            new.assumptions.push(format!("nothing else applies the changes that {} skips in {names}", tool.name()));
        }
    }

    /// `live` is the version of the object that the tool finds in the cluster.
    pub fn handling(
        &self,
        application: &Arc<Application>,
        document: &Document,
        live: Option<&Document>,
        is_upgrade: bool,
    ) -> Handling {
        let mut handling = Handling::new(application, document);
        match &self.tool {
            Tool::Other => {}
            Tool::Flux(flux) => {
                handling.is_awaited = self.awaits(document);
                if flux.forces || has_flux_policy(document, "force", "enabled") {
                    handling.replacement = Replacement::IfRefused;
                }
            }
            Tool::Helm(helm) => handling.is_awaited |= handling.wave == Wave::MAIN && helm.action(is_upgrade).waits,
            Tool::ArgoCd(argo) => {
                handling.is_pruned_last = argo.option(document, "PruneLast") == "true";
                // `applyObject` in sync_context.go reads these options from the live object, too.
                let versions = || [document].into_iter().chain(live);
                if versions().any(is_forced_by_argo) {
                    let replaces = versions().any(|version| argo.option(version, "Replace") == "true");
                    handling.replacement = if replaces { Replacement::Forced } else { Replacement::IfRefused };
                }
            }
        }
        if self.is_hook(document) && self.write(document, is_upgrade) == Write::Always {
            // The tool deletes a hook before it creates it. Most kinds lose nothing by that.
            let kind = document.text("kind");
            let is_lost = (has_state(kind) || kind == "Service") && is_deleted_before_creation(document);
            handling.replacement = if is_lost { Replacement::Forced } else { Replacement::IfRefused };
        }
        handling
    }
}

/// Whether a short absence of an object of this built-in kind ends pods or loses data.
pub fn has_state(kind: &str) -> bool {
    const WITH_CONTENTS: [&str; 4] =
        ["CustomResourceDefinition", "Namespace", "PersistentVolume", "PersistentVolumeClaim"];
    WITH_CONTENTS.contains(&kind) || Kind::from_name(kind).is_some_and(Kind::has_rollouts)
}

fn is_deleted_before_creation(hook: &Document) -> bool {
    let policies = ["helm.sh/hook-delete-policy", "argocd.argoproj.io/hook-delete-policy"]
        .map(|key| hook.annotation(key))
        .concat();
    policies.is_empty() || policies.contains("before-hook-creation") || policies.contains("BeforeHookCreation")
}
