//! The pods of a Job: their indexes, which of them are surplus, and new ones.

use std::cmp::Reverse;

use clustersim_base::{Name, Order, SortedMap, Time};
use clustersim_objects::job::PodReplacementPolicy;
use clustersim_objects::{Conditions, Container, Job, Key, Kind, Meta, OwnerReference, Phase, Pod};
use serde_json::json;

use super::backoff::{INDEX_FAILURES, INDEX_IGNORED_FAILURES};
use super::decision::JobMemory;
use super::policies;
use crate::ownership::annotation_number;

/// The finalizer that a pod has until its result is in the Job's status.
pub const FINALIZER: &str = "batch.kubernetes.io/job-tracking";
/// The annotation and label with the index of a pod.
pub const INDEX: &str = "batch.kubernetes.io/job-completion-index";
/// Maximum length of a name before the API server appends random characters
/// (`names.MaxGeneratedNameLength`).
const GENERATE_NAME_MAX: usize = 58;

/// A pod, with what it means for its Job.
#[derive(Clone, Copy, Debug)]
pub struct JobPod<'a> {
    pub key: &'a Key,
    pub pod: &'a Pod,
    /// `None` if the pod has no valid index.
    pub index: Option<u64>,
    /// Whether the pod still has the finalizer, so that it is not yet counted.
    pub is_tracked: bool,
    /// Whether the pod counts as failed. A deletion counts as a failure, unless the Job replaces
    /// only pods that have ended.
    pub is_failed: bool,
}

impl<'a> JobPod<'a> {
    pub fn new(job: &Job, key: &'a Key, pod: &'a Pod, memory: &JobMemory) -> JobPod<'a> {
        let waits = job.spec.pod_replacement_policy == Some(PodReplacementPolicy::Failed);
        let phase = pod.status.phase;
        let completions = job.spec.completions.unwrap_or(0);
        JobPod {
            key,
            pod,
            index: annotation_number(&pod.meta, INDEX).filter(|index| job.is_indexed() && *index < completions),
            is_tracked: is_tracked(&pod.meta) && !memory.released.contains(&pod.meta.uid),
            is_failed: phase == Phase::Failed || !waits && pod.meta.is_deleting() && phase != Phase::Succeeded,
        }
    }

    /// Pods of an Indexed Job without a valid index are ignored.
    pub fn has_valid_index(&self, job: &Job) -> bool {
        !job.is_indexed() || self.index.is_some()
    }

    /// How many earlier pods of the same index have failed.
    pub fn index_failures(&self) -> u64 {
        annotation_number(&self.pod.meta, INDEX_FAILURES).unwrap_or(0)
    }
}

pub fn is_tracked(pod: &Meta) -> bool {
    pod.finalizers.iter().any(|finalizer| *finalizer == FINALIZER)
}

/// Active pods of an Indexed Job that it can't use, and the others.
pub struct Surplus<'a> {
    pub delete: Vec<JobPod<'a>>,
    pub left: Vec<JobPod<'a>>,
}

/// Finds the pods without a valid index, and all but one pod of each index.
pub fn surplus<'a>(job: &Job, active: &[JobPod<'a>]) -> Surplus<'a> {
    if !job.is_indexed() {
        return Surplus { delete: Vec::new(), left: active.to_vec() };
    }
    let mut by_index: SortedMap<Option<u64>, Vec<JobPod>> = SortedMap::new();
    for pod in active {
        by_index.entry(pod.index).or_default().push(*pod);
    }
    let mut found = Surplus { delete: by_index.remove(&None).unwrap_or_default(), left: Vec::new() };
    for pods in by_index.into_values() {
        let mut pods = deletion_order(pods);
        found.left.extend(pods.pop());
        found.delete.extend(pods);
    }
    found
}

/// Sorts active pods so that those that have done the least come first (k/k
/// `pkg/controller/controller_utils.go`, `ActivePods`).
pub fn deletion_order(mut pods: Vec<JobPod>) -> Vec<JobPod> {
    pods.order_by_key(|JobPod { pod, .. }| {
        let ready = pod.status.conditions.get("Ready").filter(|_| pod.is_ready());
        // A missing time counts as the newest.
        let newest_first = |time: Option<Time>| Reverse(time.unwrap_or(Time::NEVER));
        let restarts = pod.status.container_statuses.iter().map(|status| status.restart_count).max();
        (
            pod.node.is_some(),
            pod.status.phase,
            pod.is_ready(),
            newest_first(ready.and_then(|ready| ready.last_transition_time)),
            Reverse(restarts),
            newest_first(pod.meta.creation_timestamp),
        )
    });
    pods
}

/// New pods with these indexes. `replaced` has the failed pods that they replace, if the Job counts
/// failures per index.
pub fn new_pods(job: &Job, indexes: &[Option<u64>], replaced: &SortedMap<u64, &Pod>) -> Vec<Pod> {
    let mut pod = job.spec.template.pod(Meta {
        generate_name: format!("{}-", job.meta.name).into(),
        namespace: job.meta.namespace.clone(),
        owner_references: vec![OwnerReference::controller(Kind::Job, &job.meta)].into(),
        ..Meta::default()
    });
    if !is_tracked(&pod.meta) {
        pod.meta.finalizers.push(Name::new(FINALIZER));
    }
    if job.is_indexed() {
        pod.spec.update(|spec| spec.containers.iter_mut().chain(&mut spec.init_containers).for_each(add_variable));
    }
    let with_index = |index: &Option<u64>| match index {
        Some(index) => indexed(job, &pod, *index, replaced.get(index).copied()),
        None => pod.clone(),
    };
    indexes.iter().map(with_index).collect()
}

/// The pod with this index, in a Job with indexes.
fn indexed(job: &Job, pod: &Pod, index: u64, replaced: Option<&Pod>) -> Pod {
    let mut pod = pod.clone();
    let (name, number) = (&job.meta.name, Name::from(index.to_string()));
    let ending = format!("-{index}-");
    let most = GENERATE_NAME_MAX.saturating_sub(ending.len()).min(name.len());
    pod.meta.generate_name = format!("{}{ending}", &name[..most]).into();
    pod.meta.labels.update(|labels| drop(labels.insert(INDEX.into(), number.clone())));
    pod.meta.annotations.update(|annotations| {
        annotations.insert(INDEX.into(), number);
        if job.spec.backoff_limit_per_index.is_some() {
            let (failures, ignored) = replaced.map_or((0, 0), |pod| failures_with(job, pod));
            annotations.insert(INDEX_FAILURES.into(), failures.to_string().into());
            if ignored > 0 {
                annotations.insert(INDEX_IGNORED_FAILURES.into(), ignored.to_string().into());
            }
        }
    });
    pod.spec.update(|spec| spec.rest.insert("hostname", json!(format!("{name}-{index}"))));
    pod
}

/// The numbers of counted and ignored failures of an index, including this pod.
fn failures_with(job: &Job, pod: &Pod) -> (u64, u64) {
    let earlier = |name| annotation_number(&pod.meta, name).unwrap_or(0);
    let counts = policies::judge(job.spec.pod_failure_policy.as_ref(), pod).is_counted();
    (earlier(INDEX_FAILURES) + u64::from(counts), earlier(INDEX_IGNORED_FAILURES) + u64::from(!counts))
}

/// Adds the variable from which the container's program learns its index.
fn add_variable(container: &mut Container) {
    const VARIABLE: &str = "JOB_COMPLETION_INDEX";
    let mut variables = container.rest.get("env").and_then(|list| list.as_array()).cloned().unwrap_or_default();
    if variables.iter().all(|variable| variable["name"] != VARIABLE) {
        let field = json!({"fieldRef": {"apiVersion": "v1", "fieldPath": format!("metadata.labels['{INDEX}']")}});
        variables.push(json!({"name": VARIABLE, "valueFrom": field}));
        container.rest.insert("env", variables.into());
    }
}
