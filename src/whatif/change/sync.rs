//! What the deploying tool of a manifest does besides applying it. `clustersim-gitops` fills these
//! types from the resources of Flux and Argo CD, and `schedule` turns them into steps.

use std::sync::Arc;

use clustersim_base::{Duration, SortedSet};

use super::input::{Document, Input};
pub use super::managed::Manager;

pub const HELM_HOOK: &str = "helm.sh/hook";
pub const ARGO_HOOK: &str = "argocd.argoproj.io/hook";
pub const SYNC_OPTIONS: &str = "argocd.argoproj.io/sync-options";
const SYNC_WAVE: &str = "argocd.argoproj.io/sync-wave";

/// A Kustomization of Flux, a Helm release, or an Application of Argo CD.
#[derive(Debug)]
pub struct Application {
    /// `None` if only annotations show the tool. The manifests may then be of several applications.
    pub name: Option<String>,
    pub tool: Manager,
    /// The applications that must be ready first, also indirectly.
    pub after: SortedSet<String>,
    /// After this time, a HelmRelease that waits for a hook or for its objects fails.
    pub timeout: Option<Duration>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Phase {
    PreSync,
    Sync,
    PruneLast,
    PostSync,
}

/// The position of an object in a sync. Helm calls the number a weight.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Wave {
    pub phase: Phase,
    pub number: i64,
}

impl Wave {
    pub const MAIN: Wave = Wave { phase: Phase::Sync, number: 0 };

    /// Follows `hook.Types` and `syncwaves.Wave` of Argo CD's gitops-engine. A hook with several
    /// phases runs only in its first.
    fn of(document: &Document, tool: Manager) -> Wave {
        let number = |annotation| document.annotation(annotation).parse().ok();
        let weight = number("helm.sh/hook-weight");
        let of_helm = document.words(HELM_HOOK).filter_map(phase_of_hook).min();
        let of_argo = document.words(ARGO_HOOK).filter_map(phase_of_hook).min();
        match tool {
            Manager::Flux => Wave::MAIN,
            Manager::Helm => of_helm.map_or(Wave::MAIN, |phase| Wave { phase, number: weight.unwrap_or(0) }),
            Manager::ArgoCd => Wave {
                phase: of_argo.or(of_helm).unwrap_or(Phase::Sync),
                number: number(SYNC_WAVE).or(weight).unwrap_or(0),
            },
        }
    }
}

fn phase_of_hook(hook: &str) -> Option<Phase> {
    match hook {
        "PreSync" | "pre-install" | "pre-upgrade" => Some(Phase::PreSync),
        "Sync" => Some(Phase::Sync),
        "PostSync" | "post-install" | "post-upgrade" => Some(Phase::PostSync),
        _ => None,
    }
}

/// When the tool deletes the live object and creates it again.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Replacement {
    Never,
    /// If the API server refuses the update, because an immutable field changes.
    IfRefused,
    Forced,
    /// The Helm release of the live object is uninstalled.
    Reinstalled,
}

/// How the tool treats one object.
#[derive(Clone, Debug)]
pub struct Handling {
    pub application: Arc<Application>,
    pub wave: Wave,
    /// Whether later waves and dependent applications wait until it is healthy.
    pub is_awaited: bool,
    pub replacement: Replacement,
    /// Whether an annotation keeps it from being pruned. `None` if the tool is only inferred.
    pub is_kept: Option<bool>,
    pub is_pruned_last: bool,
}

impl Handling {
    /// The handling without any option of the tool.
    pub fn new(application: &Arc<Application>, document: &Document) -> Handling {
        let wave = Wave::of(document, application.tool);
        let is_awaited = match application.tool {
            Manager::ArgoCd => true,
            Manager::Helm => wave != Wave::MAIN && document.runs_once(),
            Manager::Flux => false,
        };
        Handling {
            application: Arc::clone(application),
            wave,
            is_awaited,
            replacement: Replacement::Never,
            is_kept: None,
            is_pruned_last: false,
        }
    }

    pub fn is_replaced(&self) -> bool {
        match self.replacement {
            Replacement::Never | Replacement::IfRefused => false,
            Replacement::Forced | Replacement::Reinstalled => true,
        }
    }
}

/// A reason why the tool refuses a sync, or may do harm in it. One that the base has too is only
/// named as an assumption.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Objection {
    /// The application or object, as `KIND/NAMESPACE/NAME`.
    pub about: String,
    /// The detail in the name of the finding.
    pub rule: &'static str,
    pub summary: String,
    pub cause: String,
    pub is_certain: bool,
    pub file: String,
}

impl Objection {
    pub fn repeats(&self, other: &Objection) -> bool {
        self.about == other.about && self.rule == other.rule && self.cause == other.cause
    }
}

impl Input {
    /// Lets the annotations of hooks and waves choose the tool, unless a tool is known.
    pub(super) fn infer_application(&mut self) {
        let has = |annotation| self.documents.iter().any(|document| !document.annotation(annotation).is_empty());
        let tool = if self.has_applications {
            return;
        } else if has(ARGO_HOOK) || has(SYNC_WAVE) {
            Manager::ArgoCd
        } else if has(HELM_HOOK) {
            Manager::Helm
        } else {
            return;
        };
        let application = Arc::new(Application { name: None, tool, after: SortedSet::new(), timeout: None });
        for document in &mut self.documents {
            document.handling = Some(Handling::new(&application, document));
        }
    }
}

#[cfg(test)]
mod tests {
    use clustersim_manifest::Node;
    use serde_json::json;

    use super::*;

    #[test]
    fn each_tool_reads_its_own_annotations() {
        let of_helm = json!({ HELM_HOOK: "post-install, pre-upgrade", "helm.sh/hook-weight": "-5" });
        let of_both = json!({ HELM_HOOK: "pre-upgrade", ARGO_HOOK: "PostSync", SYNC_WAVE: "2" });
        for (tool, annotations, phase, number) in [
            (Manager::Helm, &of_helm, Phase::PreSync, -5),
            (Manager::ArgoCd, &of_helm, Phase::PreSync, -5),
            (Manager::Flux, &of_helm, Phase::Sync, 0),
            (Manager::Helm, &of_both, Phase::PreSync, 0),
            (Manager::ArgoCd, &of_both, Phase::PostSync, 2),
            (Manager::ArgoCd, &json!({ SYNC_WAVE: "1.5" }), Phase::Sync, 0),
        ] {
            let document = Document::new("", Node::from_json(&json!({ "metadata": { "annotations": annotations } })));
            assert_eq!(Wave::of(&document, tool), Wave { phase, number }, "{tool:?} {annotations}");
        }
    }
}
