//! ReplicationControllers: the predecessors of ReplicaSets. Only the form of their selector
//! differs.

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;

use super::replica_set::{ReplicaSet, ReplicaSetSpec, ReplicaSetStatus};
use crate::Edition;
use crate::condition::Condition;
use crate::intake::Strategy;
use crate::meta::{Labels, Meta, zero};
use crate::pod::PodTemplate;
use crate::print::look::{Look, label_set};
use crate::print::workload::{REPLICAS, describe_replicas, replicas};
use crate::print::{Page, Printer, World};
use crate::resource::{Identity, Names, Resource, ScaleParts, Workload, WorkloadParts};
use crate::selector::LabelSelector;
use crate::shared::{List, Rest, Shared};
use crate::without_effect::WithoutEffect;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ReplicationController {
    #[serde(rename = "metadata")]
    pub meta: Meta,
    pub spec: ReplicationControllerSpec,
    pub status: ReplicaSetStatus,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ReplicationControllerSpec {
    /// The default is 1.
    pub replicas: Option<u64>,
    #[serde(skip_serializing_if = "zero")]
    pub min_ready_seconds: u64,
    /// In JSON a map of labels. The default is the labels of the template.
    #[serde(serialize_with = "write_labels", deserialize_with = "read_labels", skip_serializing_if = "selects_all")]
    pub selector: Shared<LabelSelector>,
    pub template: PodTemplate,
    #[serde(flatten)]
    pub rest: Rest,
}

fn write_labels<S: Serializer>(selector: &Shared<LabelSelector>, serializer: S) -> Result<S::Ok, S::Error> {
    selector.match_labels.serialize(serializer)
}

fn read_labels<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Shared<LabelSelector>, D::Error> {
    Labels::deserialize(deserializer).map(|labels| Shared::new(LabelSelector::of(labels)))
}

fn selects_all(selector: &Shared<LabelSelector>) -> bool {
    selector.is_empty()
}

impl ReplicationController {
    /// The ReplicaSet that keeps the same pods.
    pub fn to_replica_set(&self) -> ReplicaSet {
        let ReplicationControllerSpec { replicas, min_ready_seconds, selector, template, rest: _ } = self.spec.clone();
        let spec = ReplicaSetSpec { replicas, min_ready_seconds, selector, template, rest: Rest::default() };
        ReplicaSet { meta: self.meta.clone(), spec, status: self.status.clone() }
    }
}

impl Resource for ReplicationController {
    const NAMES: Names = Names {
        kind: "ReplicationController",
        plural: "replicationcontrollers",
        short: &["rc"],
        api_version: "v1",
        namespaced: true,
        subresources: &["scale", "status"],
        in_all: true,
    };
    const PRINTER: Printer = Printer { columns: REPLICAS, cells, describe };
    const STRATEGY: Strategy = Strategy {
        check: |controller| {
            let has_labels = controller.has("spec.selector") || controller.has("spec.template.metadata.labels");
            controller.require_if(!has_labels && controller.write.edition >= Edition::Fourth, "spec.selector", "");
        },
        ..Strategy::PLAIN
    };
    const GENERATION: Option<fn(&ReplicationController, &ReplicationController) -> bool> =
        Some(|old, new| old.spec != new.spec);
    const WORKLOAD: Option<WorkloadParts<ReplicationController>> = Some(WorkloadParts {
        view: |controller| Workload {
            replicas: controller.spec.replicas.unwrap_or(1),
            // A manifest without a selector gets one from the API server.
            selector: Some(&*controller.spec.selector).filter(|selector| !selector.is_empty()),
            template: &controller.spec.template,
            min_ready_seconds: controller.spec.min_ready_seconds,
            available: controller.status.available_replicas,
        },
        template: |controller| &mut controller.spec.template,
        template_path: "spec.template",
        always_restarts: true,
        identity: Identity::Interchangeable,
    });
    const SCALE: Option<ScaleParts<ReplicationController>> = Some(ScaleParts {
        set: |controller, replicas| controller.spec.replicas = Some(replicas),
        observed: |controller| controller.status.replicas,
    });
    const STATUS: Option<fn(&mut ReplicationController, &ReplicationController)> =
        Some(|controller, from| controller.status.clone_from(&from.status));

    fn without_effect(&self, found: &mut WithoutEffect) {
        found.rest(&self.spec.rest, "spec");
    }

    /// k/k `pkg/apis/core/v1/defaults.go`
    fn set_defaults(&mut self) {
        self.spec.replicas.get_or_insert(1);
        let labels = &self.spec.template.meta.labels;
        if self.spec.selector.is_empty() && !labels.is_empty() {
            self.spec.selector = Shared::new(LabelSelector::of((**labels).clone()));
        }
        if self.meta.labels.is_empty() {
            self.meta.labels = labels.clone();
        }
    }

    fn prepare_update(&mut self, old: &ReplicationController) {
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
    replicas(object, world, label_set(object.at("spec.selector")))
}

fn describe(controller: &Value, world: &World, page: &mut Page) {
    let selector = controller.at("spec.selector");
    let labels = |pod: &Value| {
        selector.pairs("").into_iter().all(|(key, value)| pod.at("metadata.labels").get(key) == Some(value))
    };
    describe_replicas(controller, world, page, &label_set(selector), labels);
}
