//! ReplicaSets, which keep a number of identical pods running.

use clustersim_base::{KubernetesVersion, ReleaseRule};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::condition::Condition;
use crate::intake::Strategy;
use crate::intake::paths::set_defaults;
use crate::meta::{Meta, zero};
use crate::pod::PodTemplate;
use crate::print::look::{self, Look, selects};
use crate::print::workload::{REPLICAS, describe_replicas, replicas};
use crate::print::{Page, Printer, World};
use crate::resource::{Identity, Names, Resource, ScaleParts, Served, Workload, WorkloadParts};
use crate::selector::LabelSelector;
use crate::shared::{List, Rest, Shared};
use crate::without_effect::WithoutEffect;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ReplicaSet {
    #[serde(rename = "metadata")]
    pub meta: Meta,
    pub spec: ReplicaSetSpec,
    pub status: ReplicaSetStatus,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ReplicaSetSpec {
    /// The default is 1.
    pub replicas: Option<u64>,
    #[serde(skip_serializing_if = "zero")]
    pub min_ready_seconds: u64,
    pub selector: Shared<LabelSelector>,
    pub template: PodTemplate,
    #[serde(flatten)]
    pub rest: Rest,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ReplicaSetStatus {
    pub replicas: u64,
    #[serde(skip_serializing_if = "zero")]
    pub fully_labeled_replicas: u64,
    #[serde(skip_serializing_if = "zero")]
    pub ready_replicas: u64,
    #[serde(skip_serializing_if = "zero")]
    pub available_replicas: u64,
    #[serde(skip_serializing_if = "zero")]
    pub terminating_replicas: u64,
    #[serde(skip_serializing_if = "zero")]
    pub observed_generation: u64,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub conditions: List<Condition>,
}

/// A controller that counts the terminating pods also reports a count of 0.
pub(super) fn show_terminating_replicas(release: KubernetesVersion, workload: &mut Value) {
    if release.has(ReleaseRule::TerminatingReplicas) && workload.has("status.observedGeneration") {
        set_defaults(workload, &[("status.terminatingReplicas", "0")]);
    }
}

impl Resource for ReplicaSet {
    const NAMES: Names = Names {
        kind: "ReplicaSet",
        plural: "replicasets",
        short: &["rs"],
        api_version: "apps/v1",
        namespaced: true,
        subresources: &["scale", "status"],
        in_all: true,
    };
    const STRATEGY: Strategy = Strategy { complete_in: show_terminating_replicas, ..Strategy::PLAIN };
    const SERVED: Served = Served::Always;
    const PRINTER: Printer = Printer { columns: REPLICAS, cells, describe };
    const GENERATION: Option<fn(&ReplicaSet, &ReplicaSet) -> bool> = Some(|old, new| old.spec != new.spec);
    const WORKLOAD: Option<WorkloadParts<ReplicaSet>> = Some(WorkloadParts {
        view: |set| Workload {
            replicas: set.spec.replicas.unwrap_or(1),
            selector: Some(&set.spec.selector),
            template: &set.spec.template,
            min_ready_seconds: set.spec.min_ready_seconds,
            available: set.status.available_replicas,
        },
        template: |set| &mut set.spec.template,
        template_path: "spec.template",
        always_restarts: true,
        identity: Identity::Interchangeable,
    });
    const SCALE: Option<ScaleParts<ReplicaSet>> = Some(ScaleParts {
        set: |set, replicas| set.spec.replicas = Some(replicas),
        observed: |set| set.status.replicas,
    });
    const STATUS: Option<fn(&mut ReplicaSet, &ReplicaSet)> = Some(|set, from| set.status.clone_from(&from.status));

    fn without_effect(&self, found: &mut WithoutEffect) {
        found.rest(&self.spec.rest, "spec");
    }

    fn set_defaults(&mut self) {
        self.spec.replicas.get_or_insert(1);
    }

    fn prepare_update(&mut self, old: &ReplicaSet) {
        self.spec.selector.share_with(&old.spec.selector);
    }

    fn conditions_mut(&mut self) -> Option<&mut List<Condition>> {
        Some(&mut self.status.conditions)
    }

    fn size(&self) -> usize {
        1800
    }
}

fn cells(object: &Value, world: &World) -> Vec<String> {
    replicas(object, world, look::selector(object.at("spec.selector")))
}

fn describe(set: &Value, world: &World, page: &mut Page) {
    describe_replicas(set, world, page, &look::selector(set.at("spec.selector")), |pod| {
        selects(set.at("spec.selector"), pod)
    });
}
