//! The objects that Kueue manages, and what its webhooks do to them.

use std::fmt;

use clustersim_base::Name;
use clustersim_objects::pod::SchedulingGate;
use clustersim_objects::{Kind, Object};

use super::{ADMISSION_GATE, PRIORITY_LABEL, QUEUE_LABEL, has_gate};
use crate::setup::Setup;

/// Without a label, a job uses the LocalQueue of this name, if its namespace has one.
const DEFAULT_QUEUE: &str = "default";

/// The kinds of objects of which each is one workload.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Framework {
    Job,
    JobSet,
    StatefulSet,
    /// A pod of a Deployment, or without a controller.
    Pod,
}

/// Kueue in one cluster.
#[derive(Clone)]
pub struct Installation {
    /// The setup after all steps of the scenario. The webhooks read only this one.
    pub setup: Setup,
}

/// Leaves out the setup, which the manifests of the plan determine.
impl fmt::Debug for Installation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Installation({:?})", self.setup.configuration)
    }
}

impl PartialEq for Installation {
    fn eq(&self, other: &Installation) -> bool {
        self.setup.configuration == other.setup.configuration
    }
}

impl Installation {
    /// `None` if the object is no workload of its own.
    pub fn framework_of(&self, object: &Object) -> Option<Framework> {
        let framework = match object.kind() {
            Kind::Job => Framework::Job,
            Kind::StatefulSet => Framework::StatefulSet,
            Kind::Pod => Framework::Pod,
            kind if kind.is_job_set() => Framework::JobSet,
            _ => return None,
        };
        let is_part = object.meta().controller().is_some_and(|owner| {
            owner.is_job_set() || owner.kind == "Job" || owner.kind == "StatefulSet" || owner.kind == "Node"
        });
        (!is_part && self.manages(object)).then_some(framework)
    }

    /// Whether the pods of an object wait in a queue.
    pub fn manages(&self, object: &Object) -> bool {
        let has_queue =
            object.meta().label(QUEUE_LABEL).is_some() || self.setup.configuration.manages_jobs_without_queue;
        has_queue && self.may_manage(object)
    }

    fn may_manage(&self, object: &Object) -> bool {
        let integration = match object.kind() {
            Kind::Job | Kind::CronJob => "batch/job",
            Kind::Deployment => "deployment",
            Kind::StatefulSet => "statefulset",
            Kind::Pod => "pod",
            kind if kind.is_job_set() => "jobset.x-k8s.io/jobset",
            _ => return false,
        };
        let configuration = &self.setup.configuration;
        // The integrations of Deployments and StatefulSets bring that of pods with them.
        let enables = |name: &String| {
            name == integration || (integration == "pod" && (name == "deployment" || name == "statefulset"))
        };
        let namespace = &object.meta().namespace;
        let is_selected = match &configuration.managed_namespaces {
            Some(selector) => selector.matches(&self.setup.namespace_labels(namespace)),
            None => namespace != "kube-system" && namespace != "kueue-system",
        };
        is_selected && configuration.frameworks.as_ref().is_none_or(|names| names.iter().any(enables))
    }

    /// Changes a new object as Kueue's webhooks do: a Job is suspended, and a pod gets a gate.
    pub fn mutate(&self, object: &mut Object) {
        let owner = object.meta().controller();
        let is_of_job = owner.is_some_and(|owner| owner.is_job_set() || owner.kind == "Job" || owner.kind == "Node");
        if is_of_job || object.kind() == Kind::CronJob || !self.may_manage(object) {
            return;
        }
        let default = Name::new(DEFAULT_QUEUE);
        let meta = object.meta_mut();
        if meta.label(QUEUE_LABEL).is_none() && self.setup.local_queue(&meta.namespace, &default).is_some() {
            meta.labels.update(|labels| drop(labels.insert(QUEUE_LABEL.into(), default)));
        }
        if !self.manages(object) {
            return;
        }
        let labels = object.meta().labels.clone();
        if let Object::Pod(pod) = object {
            if pod.node.is_none() && !has_gate(&pod.spec, ADMISSION_GATE) {
                pod.spec.update(|spec| spec.scheduling_gates.push(SchedulingGate { name: ADMISSION_GATE.into() }));
            }
        } else if object.kind() == Kind::Job || object.kind().is_job_set() {
            super::edits::set_suspended(object, true);
        } else if let Some(template) = object.template_mut() {
            let handed_down = labels.iter().filter(|(name, _)| *name == QUEUE_LABEL || *name == PRIORITY_LABEL);
            template
                .meta
                .labels
                .update(|own| own.extend(handed_down.map(|(name, value)| (name.clone(), value.clone()))));
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::tests::{object, setup};

    #[test]
    fn a_job_without_a_label_waits_only_beside_a_default_queue() {
        let installation = Installation { setup: setup(&[object("LocalQueue", "default", json!({}))]) };
        for (namespace, labels, is_suspended) in [
            ("default", json!({}), true),
            ("other", json!({}), false),
            ("other", json!({ QUEUE_LABEL: "q" }), true),
            ("kube-system", json!({ QUEUE_LABEL: "q" }), false),
        ] {
            let metadata = json!({ "name": "a", "namespace": namespace, "labels": labels });
            let mut job = Object::from_json(json!({ "kind": "Job", "metadata": metadata })).unwrap();
            installation.mutate(&mut job);
            assert_eq!(job.as_job().unwrap().is_suspended(), is_suspended, "{metadata}");
            assert_eq!(installation.framework_of(&job).is_some(), is_suspended, "{metadata}");
        }
    }
}
