//! The labels and annotations with which a job asks Kueue for something that is not simulated.

use clustersim_base::Name;
use clustersim_objects::{Labels, Object};

use super::{PREFERRED_TOPOLOGY, PRIORITY_LABEL, QUEUE_LABEL, REQUIRED_TOPOLOGY, UNCONSTRAINED_TOPOLOGY, templates};

const SIMULATED: [&str; 5] =
    [QUEUE_LABEL, PRIORITY_LABEL, REQUIRED_TOPOLOGY, PREFERRED_TOPOLOGY, UNCONSTRAINED_TOPOLOGY];
/// Kueue writes these itself, so a dump has them.
const WRITTEN: [&str; 9] = [
    "kueue.x-k8s.io/cluster-queue-name",
    "kueue.x-k8s.io/local-queue-name",
    "kueue.x-k8s.io/managed",
    "kueue.x-k8s.io/pod-suspending-parent",
    "kueue.x-k8s.io/podset",
    "kueue.x-k8s.io/role-hash",
    "kueue.x-k8s.io/stopping",
    "kueue.x-k8s.io/tas",
    "kueue.x-k8s.io/workload",
];

/// The first such label or annotation of an object, or of its templates.
pub fn gap(object: &Object) -> Option<Name> {
    let find = |all: &Labels| {
        let is_gap = |name: &&Name| !SIMULATED.contains(&name.as_str()) && !WRITTEN.contains(&name.as_str());
        all.keys().filter(|name| name.starts_with("kueue.x-k8s.io/")).find(is_gap).cloned()
    };
    let meta = object.as_cron_job().map(|cron_job| &cron_job.spec.job_template.meta);
    let of_jobs = meta.and_then(|meta| find(&meta.labels).or(find(&meta.annotations)));
    let of_pods =
        templates(object).into_iter().find_map(|(it, _)| find(&it.meta.labels).or(find(&it.meta.annotations)));
    find(&object.meta().labels).or(find(&object.meta().annotations)).or(of_jobs).or(of_pods)
}
