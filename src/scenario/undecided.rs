//! What decides where or when pods run, and is not simulated. A verdict about such pods is unsure.

use clustersim_base::{KubernetesVersion, ReleaseRule};
use clustersim_kueue::jobs::{self, QUEUE_LABEL};
use clustersim_manifest::Node;
use clustersim_objects::intake::Intake;
use clustersim_objects::intake::gates::{DisabledField, disabled_fields};
use clustersim_objects::pod::RESTART_ALL;
use clustersim_objects::{Kind, Object};
use clustersim_simulator::engine::plan::Timings;

/// The labels of the coscheduling plugin. Volcano and YuniKorn have a `schedulerName` instead.
const GANG_LABELS: [&str; 2] = ["scheduling.x-k8s.io/pod-group", "pod-group.scheduling.sigs.k8s.io"];
const GANG_FIELDS: [&str; 2] = ["schedulingGroup", "workloadRef"];

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Undecided {
    Devices,
    Queue,
    QueueOption,
    Gang,
    GangWithPriority,
    RestartOfAll,
}

fn has_label(object: &Object, name: &str) -> bool {
    let job_labels = object.as_cron_job().map(|cron_job| &cron_job.spec.job_template.meta.labels);
    object.pod_labels().is_some_and(|labels| labels.contains_key(name))
        || object.meta().label(name).is_some()
        || job_labels.is_some_and(|labels| labels.contains_key(name))
}

/// The optional parts that a simulated cluster has.
#[derive(Clone, Copy, Default)]
pub struct Installed {
    pub kueue: bool,
    pub devices: bool,
    pub pod_groups: bool,
}

impl Installed {
    pub fn of(timings: &Timings) -> Installed {
        Installed {
            kueue: timings.controllers.kueue.is_some(),
            devices: timings.scheduler.has_devices,
            pod_groups: timings.scheduler.pod_groups.is_some(),
        }
    }

    /// The part of [`Undecided::in_cluster`] that depends on the cluster.
    pub fn lack_for(self, object: &Object) -> Option<Undecided> {
        let spec = object.pod_spec();
        if spec.is_some_and(|spec| !spec.resource_claims().is_empty()) && !self.devices {
            return Some(Undecided::Devices);
        }
        if spec
            .is_some_and(|spec| spec.pod_group().is_some() && !(self.pod_groups && spec.priority_class_name.is_empty()))
        {
            return Some(if self.pod_groups { Undecided::GangWithPriority } else { Undecided::Gang });
        }
        let is_of_job_set = object.meta().controller().is_some_and(|owner| owner.is_job_set());
        if is_of_job_set || (spec.is_none() && !object.kind().is_job_set()) {
            None
        } else if self.kueue {
            jobs::gap(object).map(|_| Undecided::QueueOption)
        } else {
            has_label(object, QUEUE_LABEL).then_some(Undecided::Queue)
        }
    }
}

impl Undecided {
    /// `None` if all rules for the pods of a workload, or for a pod, are simulated in a cluster.
    pub fn in_cluster(object: &Object, installed: Installed) -> Option<Undecided> {
        installed.lack_for(object).or_else(|| Undecided::of(object))
    }

    /// The part of [`Undecided::in_cluster`] that the object alone shows.
    pub fn of(object: &Object) -> Option<Undecided> {
        let spec = object.pod_spec()?;
        let mut rules =
            spec.init_containers.iter().chain(&spec.containers).flat_map(|container| container.restart_rules());
        if GANG_LABELS.iter().any(|it| has_label(object, it)) || spec.rest.get("workloadRef").is_some() {
            Some(Undecided::Gang)
        } else {
            rules.any(|rule| rule["action"] == RESTART_ALL).then_some(Undecided::RestartOfAll)
        }
    }

    /// The warning about the pods of a workload.
    pub fn sentence(self, workload: &str) -> String {
        format!("the pods of {workload} {}, and {}", self.predicate(), self.gap())
    }

    /// Whether it decides if the pods start at all.
    pub fn decides_start(self) -> bool {
        match self {
            Undecided::Devices
            | Undecided::Queue
            | Undecided::QueueOption
            | Undecided::Gang
            | Undecided::GangWithPriority => true,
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
            Undecided::GangWithPriority => "belong to a PodGroup and have a priority",
            Undecided::RestartOfAll => "restart all their containers together",
        }
    }

    /// What the simulation lacks.
    pub fn gap(self) -> &'static str {
        match self {
            Undecided::Devices => "the run lacks ResourceSlices that it can simulate",
            Undecided::Queue => "the run lacks its quotas",
            Undecided::QueueOption => "only those for the queue, the priority and the topology are modelled",
            Undecided::Gang => "the simulated scheduler places each pod by itself",
            Undecided::GangWithPriority => "the preemption by a gang is not modelled",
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
