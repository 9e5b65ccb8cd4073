//! What decides where or when pods run, and is not simulated. A verdict about such pods is unsure.

use clustersim_base::{KubernetesVersion, ReleaseRule};
use clustersim_kueue::jobs::{self, Installation, QUEUE_LABEL};
use clustersim_manifest::Node;
use clustersim_objects::intake::Intake;
use clustersim_objects::intake::gates::{DisabledField, disabled_fields};
use clustersim_objects::pod::RESTART_ALL;
use clustersim_objects::{Kind, Object};

/// The labels of the coscheduling plugin. Volcano and YuniKorn have a `schedulerName` instead.
const GANG_LABELS: [&str; 2] = ["scheduling.x-k8s.io/pod-group", "pod-group.scheduling.sigs.k8s.io"];
const GANG_FIELDS: [&str; 2] = ["schedulingGroup", "workloadRef"];

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Undecided {
    Devices,
    Queue,
    QueueOption,
    Gang,
    RestartOfAll,
}

fn has_label(object: &Object, name: &str) -> bool {
    let job_labels = object.as_cron_job().map(|cron_job| &cron_job.spec.job_template.meta.labels);
    object.pod_labels().is_some_and(|labels| labels.contains_key(name))
        || object.meta().label(name).is_some()
        || job_labels.is_some_and(|labels| labels.contains_key(name))
}

impl Undecided {
    /// `None` if all rules for the pods of a workload, or for a pod, are simulated in a cluster.
    pub fn in_cluster(object: &Object, kueue: Option<&Installation>) -> Option<Undecided> {
        Undecided::of(object).or_else(|| Undecided::of_queue(object, kueue))
    }

    /// The part of [`Undecided::in_cluster`] that depends on the cluster.
    pub fn of_queue(object: &Object, kueue: Option<&Installation>) -> Option<Undecided> {
        let is_of_job_set = object.meta().controller().is_some_and(|owner| owner.is_job_set());
        if is_of_job_set || (object.pod_spec().is_none() && !object.kind().is_job_set()) {
            return None;
        }
        match kueue {
            None => has_label(object, QUEUE_LABEL).then_some(Undecided::Queue),
            Some(_) => jobs::gap(object).map(|_| Undecided::QueueOption),
        }
    }

    /// The part of [`Undecided::in_cluster`] that the object alone shows.
    pub fn of(object: &Object) -> Option<Undecided> {
        let spec = object.pod_spec()?;
        let mut rules =
            spec.init_containers.iter().chain(&spec.containers).flat_map(|container| container.restart_rules());
        if spec.rest.get("resourceClaims").and_then(|claims| claims.get(0)).is_some() {
            Some(Undecided::Devices)
        } else if GANG_LABELS.iter().any(|it| has_label(object, it))
            || GANG_FIELDS.iter().any(|it| spec.rest.get(it).is_some())
        {
            Some(Undecided::Gang)
        } else {
            rules.any(|rule| rule["action"] == RESTART_ALL).then_some(Undecided::RestartOfAll)
        }
    }

    /// Whether it decides if the pods start at all.
    pub fn decides_start(self) -> bool {
        match self {
            Undecided::Devices | Undecided::Queue | Undecided::QueueOption | Undecided::Gang => true,
            Undecided::RestartOfAll => false,
        }
    }

    /// What the pods do.
    pub fn predicate(self) -> &'static str {
        match self {
            Undecided::Devices => "claim devices",
            Undecided::Queue => "wait in a queue of Kueue",
            Undecided::QueueOption => "have a further label or annotation of Kueue",
            Undecided::Gang => "belong to a gang",
            Undecided::RestartOfAll => "restart all their containers together",
        }
    }

    /// What the simulation lacks.
    pub fn gap(self) -> &'static str {
        match self {
            Undecided::Devices => "dynamic resource allocation is not modelled",
            Undecided::Queue => "the run lacks its quotas",
            Undecided::QueueOption => "only those for the queue, the priority and the topology are modelled",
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
