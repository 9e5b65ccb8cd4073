//! Kueue's integrations: what it reads in the objects that it manages, and what it writes to them
//! (`controller/jobframework` and `controller/jobs`).
//!
//! Kueue keeps each admission in a Workload object. The simulation has none of these, and keeps the
//! admission in an [annotation](AdmissionNote) of the job.

mod edits;
mod gaps;
mod installation;

use clustersim_objects::job_set::JobSetSpec;
use clustersim_objects::{Labels, Object, PodSpec, PodTemplate, Shared};
pub use edits::{AdmissionNote, has_gate, started, stopped, ungated};
pub use gaps::gap;
pub use installation::{Framework, Installation};

use crate::{Demand, PodSet, TopologyRequest};

pub const QUEUE_LABEL: &str = "kueue.x-k8s.io/queue-name";
pub const PRIORITY_LABEL: &str = "kueue.x-k8s.io/priority-class";
pub const REQUIRED_TOPOLOGY: &str = "kueue.x-k8s.io/podset-required-topology";
pub const PREFERRED_TOPOLOGY: &str = "kueue.x-k8s.io/podset-preferred-topology";
pub const UNCONSTRAINED_TOPOLOGY: &str = "kueue.x-k8s.io/podset-unconstrained-topology";
/// The scheduling gates of a pod that is not admitted, and of one that has no domain yet.
pub const ADMISSION_GATE: &str = "kueue.x-k8s.io/admission";
pub const TOPOLOGY_GATE: &str = "kueue.x-k8s.io/topology";

impl PodSet {
    /// Containers without a request get their limit as one, as their pods will.
    pub fn new(count: u32, spec: &Shared<PodSpec>, annotations: &Labels) -> PodSet {
        let mut spec = spec.clone();
        let lacks_request = |container: &clustersim_objects::Container| {
            container.resources.limits.keys().any(|name| !container.resources.requests.contains_key(name))
        };
        if spec.init_containers.iter().chain(&spec.containers).any(lacks_request) {
            spec.update(|spec| spec.set_defaults(true));
        }
        let level = |name| annotations.get(name).cloned();
        let is_unconstrained = level(UNCONSTRAINED_TOPOLOGY).is_some_and(|value| value == "true");
        let topology = (level(REQUIRED_TOPOLOGY).map(TopologyRequest::Required))
            .or(level(PREFERRED_TOPOLOGY).map(TopologyRequest::Preferred))
            .or(is_unconstrained.then_some(TopologyRequest::Unconstrained));
        PodSet { count, spec, topology }
    }
}

/// The pod templates of a job as they are now, each with its number of pods.
fn templates(object: &Object) -> Vec<(PodTemplate, u32)> {
    if let Some(job) = object.as_job() {
        vec![(job.spec.template.clone(), job.spec.pods_at_once())]
    } else if let Some(pod) = object.as_pod() {
        let mut template = PodTemplate { spec: pod.spec.clone(), ..PodTemplate::default() };
        template.meta.annotations = pod.meta.annotations.clone();
        vec![(template, 1)]
    } else if let Some(workload) = object.workload() {
        vec![(workload.template.clone(), u32::try_from(object.pods()).unwrap_or(u32::MAX))]
    } else {
        let replicated_jobs = JobSetSpec::of(object).unwrap_or_default().replicated_jobs;
        replicated_jobs.iter().map(|it| (it.template.spec.template.clone(), it.pods())).collect()
    }
}

/// What a job asks for, without the changes of an earlier admission. `done` has for each pod set
/// the number of pods that are no longer needed (`ReclaimablePods`).
pub fn demand(object: &Object, done: &[u32]) -> Demand {
    let note = AdmissionNote::of(object);
    let mut pod_sets = Vec::new();
    for (set, (mut template, count)) in templates(object).into_iter().enumerate() {
        note.restore(set, &mut template);
        let count = count.saturating_sub(done.get(set).copied().unwrap_or(0));
        pod_sets.push(PodSet::new(count, &template.spec, &template.meta.annotations));
    }
    let meta = object.meta();
    Demand {
        namespace: meta.namespace.clone(),
        queue: meta.label(QUEUE_LABEL).cloned().unwrap_or_default(),
        priority_class: meta.label(PRIORITY_LABEL).cloned(),
        pod_sets,
    }
}
