//! The losses of users as shares, which don't grow with the number of requests or pods.

use clustersim_base::SortedMap;
use clustersim_objects::Phase;

use super::measured::Values;
use super::{ALWAYS, HarmKind, Millionths};
use crate::Analysis;
use crate::batch::BatchPods;
use crate::buckets::Bucket;
use crate::model::{Model, Pod, path_name};
use crate::origin::Origin;

/// In per cent, rounded up: 0 means that nothing was lost.
fn share(part: u64, whole: u64) -> Millionths {
    (u128::from(part) * u128::from(ALWAYS)).div_ceil(u128::from(whole.max(part).max(1))) as Millionths
}

pub fn failed_share(run: &Analysis, all: &mut Values) {
    for traffic in &run.model.traffic {
        let failed = share(traffic.sum(Bucket::failed), traffic.sum(|bucket| bucket.sent));
        all.push((Some(path_name(traffic.service)), Some(failed)));
    }
}

pub fn worst_minute(run: &Analysis, all: &mut Values) {
    for traffic in &run.model.traffic {
        let minute = run.measures().worst_minute(&run.model, traffic);
        all.push((Some(path_name(traffic.service)), Some(share(minute.failed, minute.sent))));
    }
}

/// Pods that only wait for their eviction from a lost node are not stuck.
pub fn stuck_share(run: &Analysis, all: &mut Values) {
    for ((kind, subject), measure) in &run.measures().all {
        let is_stuck = measure.lasts && (measure.obstacle.is_some() || measure.is_unmet_growth);
        if *kind == HarmKind::MissingPodSeconds
            && measure.is_felt()
            && is_stuck
            && let Some((missing, wanted)) = measure.pods
        {
            all.push((Some(subject.clone()), Some(share(missing, wanted))));
        }
    }
}

/// Pods without a controller, and those of a trace, have one figure without a subject.
pub fn lost_work(run: &Analysis, all: &mut Values) {
    let model = &run.model;
    let is_trace = BatchPods::is_only_trace(model);
    // The pods that have lost work, and those that have started.
    let mut counts: SortedMap<Option<usize>, (u64, u64)> = SortedMap::new();
    for pod in model.pods.iter().filter(|pod| pod.started.is_some()) {
        let (lost, started) = counts.entry(pod.workload.filter(|_| !is_trace)).or_default();
        *lost += u64::from(has_lost_work(model, pod));
        *started += 1;
    }
    for (workload, (lost, started)) in counts.into_iter().filter(|(_, (lost, _))| *lost > 0) {
        all.push((workload.map(|workload| model.workload_name(workload)), Some(share(lost, started))));
    }
}

pub fn goodput(run: &Analysis, all: &mut Values) {
    let goodput = BatchPods::of(&run.model).filter(|_| run.has_trace()).and_then(BatchPods::goodput);
    all.extend(goodput.map(|share| (None, Some((share * ALWAYS as f64).round() as Millionths))));
}

/// A server that a fault has ended counts for the availability instead, so that it is no loss to
/// have more of them.
fn has_lost_work(model: &Model, pod: &Pod) -> bool {
    let is_by_fault = |exit: &usize| matches!(model.origin(*exit), Origin::Fault(_));
    let is_server = pod.workload.is_some_and(|workload| !model.workloads[workload].key.kind().is_finite());
    let has_failed = pod.restarts > 0 || (pod.phase == Phase::Failed && pod.finished().is_some());
    if model.grace_kill(pod).is_some_and(|kill| kill.needs.is_some()) {
        true
    } else if is_server {
        has_failed && !pod.exits.iter().all(is_by_fault)
    } else {
        // A trace ends its pods by deleting them.
        let is_planned =
            || pod.deleted.is_some_and(|it| pod.workload.is_none() && model.origin(it.fact) == Origin::Unknown);
        has_failed || (pod.is_interrupted() && (pod.phase == Phase::Failed || !is_planned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_failure_in_a_year_of_requests_is_more_than_none() {
        assert_eq!([share(0, 0), share(0, 7), share(1, 31_536_000_000), share(1, 4)], [0, 0, 1, 25_000_000]);
    }
}
