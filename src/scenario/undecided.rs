//! What decides where or when pods run, and is not simulated. A verdict about such pods is unsure.

use clustersim_base::{KubernetesVersion, ReleaseRule};
use clustersim_manifest::Node;
use clustersim_objects::intake::Intake;
use clustersim_objects::intake::gates::{DisabledField, disabled_fields};
use clustersim_objects::pod::RESTART_ALL;
use clustersim_objects::{Kind, Object};

const QUEUE_LABEL: &str = "kueue.x-k8s.io/queue-name";
/// The labels of the coscheduling plugin. Volcano and YuniKorn have a `schedulerName` instead.
const GANG_LABELS: [&str; 2] = ["scheduling.x-k8s.io/pod-group", "pod-group.scheduling.sigs.k8s.io"];
const GANG_FIELDS: [&str; 2] = ["schedulingGroup", "workloadRef"];

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Undecided {
    Devices,
    Queue,
    Gang,
    RestartOfAll,
}

impl Undecided {
    /// `None` if all rules for the pods of a workload, or for a pod, are simulated.
    pub fn of(object: &Object) -> Option<Undecided> {
        let (spec, labels) = (object.pod_spec()?, object.pod_labels()?);
        let job_labels = object.as_cron_job().map(|cron_job| &cron_job.spec.job_template.meta.labels);
        let has_label = |name: &str| {
            labels.contains_key(name)
                || object.meta().label(name).is_some()
                || job_labels.is_some_and(|labels| labels.contains_key(name))
        };
        let mut rules =
            spec.init_containers.iter().chain(&spec.containers).flat_map(|container| container.restart_rules());
        if spec.rest.get("resourceClaims").and_then(|claims| claims.get(0)).is_some() {
            Some(Undecided::Devices)
        } else if has_label(QUEUE_LABEL) {
            Some(Undecided::Queue)
        } else if GANG_LABELS.into_iter().any(has_label) || GANG_FIELDS.iter().any(|it| spec.rest.get(it).is_some()) {
            Some(Undecided::Gang)
        } else {
            rules.any(|rule| rule["action"] == RESTART_ALL).then_some(Undecided::RestartOfAll)
        }
    }

    /// Whether it decides if the pods start at all.
    pub fn decides_start(self) -> bool {
        match self {
            Undecided::Devices | Undecided::Queue | Undecided::Gang => true,
            Undecided::RestartOfAll => false,
        }
    }

    /// What the pods do.
    pub fn predicate(self) -> &'static str {
        match self {
            Undecided::Devices => "claim devices",
            Undecided::Queue => "wait in a queue of Kueue",
            Undecided::Gang => "belong to a gang",
            Undecided::RestartOfAll => "restart all their containers together",
        }
    }

    /// What the simulation lacks.
    pub fn gap(self) -> &'static str {
        match self {
            Undecided::Devices => "dynamic resource allocation is not modelled",
            Undecided::Queue => "its quotas are not modelled",
            Undecided::Gang => "the simulated scheduler places each pod by itself",
            Undecided::RestartOfAll => "the simulated kubelet restarts only the one that exits",
        }
    }
}

/// The fields of a manifest that the release has, but drops by default.
pub fn disabled_in_manifest(kind: Kind, release: KubernetesVersion, manifest: &Node) -> Vec<DisabledField> {
    if kind.is_custom() {
        return Vec::new();
    }
    let mut document = manifest.to_json();
    let mut fields = disabled_fields(kind, release, &document);
    if !fields.is_empty() {
        let unknown = Intake::new(kind, None, release).decode(&mut document).unwrap_or_default();
        fields.retain(|field| !unknown.contains(&field.path));
    }
    fields
}

/// Whether the field decides where or when pods run, if its gate is on.
pub fn is_decisive(field: &DisabledField) -> bool {
    GANG_FIELDS.contains(&field.name())
        || matches!(field.name(), "scheduling" | "evictionResponders")
        || field.gate.rule == Some(ReleaseRule::ContainerRestartRules)
}

pub fn words_for(field: &DisabledField, release: KubernetesVersion) -> String {
    let (name, gate) = (field.name(), field.gate.name);
    format!("Kubernetes {release} drops the field {name}, unless the feature gate {gate} is turned on")
}
