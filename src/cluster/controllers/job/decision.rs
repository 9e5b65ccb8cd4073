//! The decision of a sync: which pods to create and delete, and the new status. It depends only on
//! the Job, its pods, what the controller remembers, and the time.

use clustersim_base::{Duration, Name, SortedMap, SortedSet, Time};
use clustersim_objects::job::{FailureAction, JobStatus, PodReplacementPolicy};
use clustersim_objects::pod::RestartPolicy;
use clustersim_objects::{Condition, Conditions, Job, Key, Phase, Pod, Text, Uid};

use super::backoff::{self, JobBackoff, finished_at};
use super::indexes::Indexes;
use super::pods::{JobPod, Surplus, deletion_order, new_pods, surplus};
use super::{BATCH_PERIOD, policies};
use crate::ownership::is_terminating;

/// Maximum number of pods that one sync creates or deletes (`MaxPodCreateDeletePerSync`).
const BURST: usize = 500;
/// Maximum number of finished pods in `uncountedTerminatedPods` (`MaxUncountedPods`).
const UNCOUNTED_MAX: usize = 500;

/// What the controller knows about a Job besides its cache.
#[derive(Clone, Debug, Default)]
pub struct JobMemory {
    pub backoff: JobBackoff,
    /// Pods that have lost their finalizer, although the cache doesn't show it yet.
    pub released: SortedSet<Uid>,
}

/// The result of [`decide`], in the order in which the controller carries it out.
#[derive(Clone, Debug, Default)]
pub struct JobDecision {
    pub create: Vec<Pod>,
    pub delete: Vec<Key>,
    /// Whether the pods to delete are surplus. They lose their finalizer before they are deleted,
    /// so that they don't count as failed.
    pub is_surplus: bool,
    /// The status to write before pods lose their finalizer.
    pub status: JobStatus,
    /// Pods that lose their finalizer, because they are in the new status.
    pub release: Vec<(Key, Uid)>,
    /// The condition that ends the Job. [`JobStatus::finish`] adds it.
    pub end: Option<Condition>,
    pub backoff: JobBackoff,
    /// When to look at the Job again, if nothing changes.
    pub again: Option<Duration>,
}

/// Decides what to do for a Job that has not finished. `settled` is false while the cache doesn't
/// yet show the result of an earlier decision.
pub fn decide(job: &Job, pods: &[(&Key, &Pod)], memory: &JobMemory, settled: bool, now: Time) -> JobDecision {
    let sync = Sync::new(job, pods, memory, now);
    let mut status = job.status.clone();
    let uncounted = status.uncounted_terminated_pods.get_or_insert_default().clone();
    let succeeded = sync.newly_finished(&uncounted.succeeded, |pod| pod.pod.status.phase == Phase::Succeeded);
    let failed = sync.newly_finished(&uncounted.failed, |pod| pod.is_failed);
    let backoff = memory.backoff.after(ends(&succeeded), ends(&failed));
    let counted = failed.iter().filter(|pod| sync.judge(pod).is_counted()).count() + uncounted.failed.len();
    let failures = status.failed + counted as u64;
    let successes = match job.is_indexed() {
        true => sync.succeeded.len(),
        false => status.succeeded + (uncounted.succeeded.len() + succeeded.len()) as u64,
    };
    if !job.is_suspended() {
        status.start_time.get_or_insert(now.truncate_to_second());
    }

    let (mut end, mut again) = sync.end(&status, failures);
    let active: Vec<JobPod> = sync.pods.iter().filter(|pod| pod.pod.is_active()).copied().collect();
    let terminating = sync.pods.iter().filter(|pod| is_terminating(pod.pod)).count();
    let may_change = settled && !job.meta.is_deleting();
    let change = match &end {
        Some(_) => Change::Delete(active.clone()),
        None if may_change => sync.change(&active, successes, terminating, backoff),
        None => Change::Nothing,
    };
    let mut decision = JobDecision { is_surplus: end.is_none(), backoff, ..JobDecision::default() };
    let ready = |pods: &[JobPod]| pods.iter().filter(|pod| pod.pod.is_ready()).count() as u64;
    status.active = active.len() as u64;
    status.ready = Some(ready(&active));
    status.terminating = Some(terminating as u64);
    match change {
        Change::Nothing => {}
        Change::Create(indexes) => {
            status.active += indexes.len() as u64;
            decision.create = new_pods(job, &indexes, &sync.replaced);
        }
        Change::Delete(pods) => {
            status.active -= pods.len() as u64;
            status.ready = Some(ready(&active) - ready(&pods));
            status.terminating = Some((terminating + pods.len()) as u64);
            decision.delete = pods.into_iter().map(|pod| pod.key.clone()).collect();
        }
        Change::Wait(time) => {
            // Before k/k PR 139457, upstream reported no active pods here, which the API refused.
            let time = time.max(BATCH_PERIOD);
            again = Some(again.map_or(time, |again| again.min(time)));
        }
    }
    if end.is_some() {
        // The cache may lack pods that must be deleted before the Job ends.
        end = end.filter(|_| settled);
    } else if status.active == 0 && job.spec.completions.map_or(successes > 0, |wanted| successes >= wanted) {
        let message = "Reached expected number of succeeded pods";
        end = Some(condition("SuccessCriteriaMet", "CompletionsReached", message, now));
    } else if may_change {
        sync.set_suspended(&mut status);
    }
    decision.release = sync.count(&mut status, &mut end);
    JobDecision { status, end, again, ..decision }
}

/// How to change the number of active pods.
enum Change<'a> {
    Nothing,
    /// The indexes of the new pods. `None` if the Job is not Indexed.
    Create(Vec<Option<u64>>),
    Delete(Vec<JobPod<'a>>),
    /// Create pods, but only after this time.
    Wait(Duration),
}

/// The Job and its pods, as one sync sees them.
struct Sync<'a> {
    job: &'a Job,
    pods: Vec<JobPod<'a>>,
    now: Time,
    /// Only for Indexed Jobs.
    succeeded: Indexes,
    /// Only with a back-off limit per index.
    failed: Option<Indexes>,
    /// Only with a back-off limit per index: the last failed pod of each index that needs another
    /// pod. It keeps its finalizer until then, because the next pod continues its count of
    /// failures.
    replaced: SortedMap<u64, &'a Pod>,
}

impl<'a> Sync<'a> {
    fn new(job: &'a Job, pods: &[(&'a Key, &'a Pod)], memory: &JobMemory, now: Time) -> Sync<'a> {
        let pods: Vec<JobPod> = pods.iter().map(|(key, pod)| JobPod::new(job, key, pod, memory)).collect();
        let mut sync = Sync { job, pods, now, succeeded: Indexes::default(), failed: None, replaced: SortedMap::new() };
        if !job.is_indexed() {
            return sync;
        }
        let completions = job.spec.completions.unwrap_or(0);
        let indexes_of = |wanted: &dyn Fn(&JobPod) -> bool| -> Indexes {
            sync.pods.iter().filter(|pod| pod.is_tracked && wanted(pod)).filter_map(|pod| pod.index).collect()
        };
        let succeeded = indexes_of(&|pod| pod.pod.status.phase == Phase::Succeeded);
        let failed = job.spec.backoff_limit_per_index.map(|limit| {
            let before = Indexes::parse(job.status.failed_indexes.as_deref().unwrap_or_default(), completions);
            before.union(&indexes_of(&|pod| sync.fails_index(pod, limit)))
        });
        sync.succeeded = Indexes::parse(&job.status.completed_indexes, completions).union(&succeeded);
        sync.failed = failed;
        sync.replaced = sync.find_replaced();
        sync
    }

    fn judge(&self, pod: &JobPod) -> policies::Judgement {
        policies::judge(self.job.spec.pod_failure_policy.as_ref(), pod.pod)
    }

    fn fails_index(&self, pod: &JobPod, limit: u64) -> bool {
        if !pod.is_failed {
            return false;
        }
        let judgement = self.judge(pod);
        judgement.is(FailureAction::FailIndex) || judgement.is_counted() && pod.index_failures() >= limit
    }

    fn find_replaced(&self) -> SortedMap<u64, &'a Pod> {
        let Some(failed) = &self.failed else { return SortedMap::new() };
        let active: SortedSet<u64> =
            self.pods.iter().filter(|pod| pod.pod.is_active()).filter_map(|pod| pod.index).collect();
        let mut last: SortedMap<u64, &'a Pod> = SortedMap::new();
        for pod in self.pods.iter().filter(|pod| pod.is_tracked && pod.is_failed) {
            let Some(index) = pod.index else { continue };
            if self.succeeded.contains(index) || failed.contains(index) || active.contains(&index) {
                continue;
            }
            let order = |pod: &Pod| (JobBackoff::of_index(pod).failures, finished_at(pod));
            if last.get(&index).is_none_or(|other| order(other) <= order(pod.pod)) {
                last.insert(index, pod.pod);
            }
        }
        last
    }

    /// The finished pods that the status doesn't contain yet.
    fn newly_finished(&self, uncounted: &[Uid], is_finished: impl Fn(&JobPod) -> bool) -> Vec<JobPod<'a>> {
        let uncounted: SortedSet<&Uid> = uncounted.iter().collect();
        let is_new = |pod: &&JobPod| {
            pod.is_tracked
                && pod.has_valid_index(self.job)
                && is_finished(pod)
                && !uncounted.contains(&pod.pod.meta.uid)
        };
        self.pods.iter().filter(is_new).copied().collect()
    }

    /// The condition that ends the Job, if it has to end although it may have active pods.
    /// Otherwise, when its deadline is.
    fn end(&self, status: &JobStatus, failures: u64) -> (Option<Condition>, Option<Duration>) {
        let (spec, now) = (&self.job.spec, self.now);
        let holds = |kind: &str| status.conditions.get(kind).filter(|_| status.conditions.is_true(kind));
        if let Some(met) = holds("SuccessCriteriaMet") {
            return (Some(met.clone()), None);
        }
        if let Some(target) = holds("FailureTarget") {
            return (Some(following("Failed", target, now)), None);
        }
        let failure =
            |reason: &'static str, message: Text| (Some(condition("FailureTarget", reason, message, now)), None);
        let judgements = self.pods.iter().filter(|pod| pod.is_failed).map(|pod| self.judge(pod));
        if let Some(judgement) = judgements.into_iter().find(|judgement| judgement.is(FailureAction::FailJob)) {
            return failure("PodFailurePolicy", judgement.why.into());
        }
        let limit = spec.backoff_limit.unwrap_or(6);
        if failures > limit || self.exceeds_restarts(limit) {
            return failure("BackoffLimitExceeded", "Job has reached the specified backoff limit".into());
        }
        let deadline = spec.active_deadline_seconds.zip(status.start_time).filter(|_| !self.job.is_suspended());
        let left = deadline.map(|(seconds, start)| Duration::from_secs(seconds).saturating_sub(now.since(start)));
        if left == Some(Duration::ZERO) {
            return failure("DeadlineExceeded", "Job was active longer than specified deadline".into());
        }
        let completions = spec.completions.unwrap_or(0);
        if let Some(failed) = &self.failed {
            if spec.max_failed_indexes.is_some_and(|most| failed.len() > most) {
                let message = "Job has exceeded the specified maximal number of failed indexes";
                return failure("MaxFailedIndexesExceeded", message.into());
            }
            if !failed.is_empty() && failed.len() + self.succeeded.len() >= completions {
                return failure("FailedIndexes", "Job has failed indexes".into());
            }
        }
        if let Some(rule) = policies::satisfied_rule(spec.success_policy.as_ref(), completions, &self.succeeded) {
            let message = format!("Matched rules at index {rule}");
            return (Some(condition("SuccessCriteriaMet", "SuccessPolicy", message, now)), None);
        }
        (None, left)
    }

    /// Whether the containers have restarted too often. Only for Jobs that restart containers
    /// instead of creating new pods.
    fn exceeds_restarts(&self, limit: u64) -> bool {
        if self.job.spec.template.spec.restart_policy() != RestartPolicy::OnFailure {
            return false;
        }
        let running = self.pods.iter().map(|pod| &pod.pod.status).filter(|status| !status.phase.is_terminal());
        let restarts: u64 = running
            .flat_map(|status| status.init_container_statuses.iter().chain(&status.container_statuses))
            .map(|status| u64::from(status.restart_count))
            .sum();
        restarts > 0 && restarts >= limit
    }

    /// Decides how many pods should be active (`manageJob`).
    fn change(&self, active: &[JobPod<'a>], successes: u64, terminating: usize, backoff: JobBackoff) -> Change<'a> {
        let (spec, have) = (&self.job.spec, active.len());
        if self.job.is_suspended() {
            return Change::Delete(active.to_vec());
        }
        let parallelism = spec.parallelism.unwrap_or(1) as usize;
        let wanted = match spec.completions {
            Some(completions) => (completions.saturating_sub(successes) as usize).min(parallelism),
            None if successes > 0 => have,
            None => parallelism,
        };
        let Surplus { mut delete, left } = surplus(self.job, active);
        let too_many = have.saturating_sub(wanted).saturating_sub(delete.len());
        delete.extend(deletion_order(left).into_iter().take(too_many));
        delete.truncate(BURST);
        if !delete.is_empty() {
            return Change::Delete(delete);
        }
        let replaces_late = spec.pod_replacement_policy == Some(PodReplacementPolicy::Failed);
        let missing = wanted.saturating_sub(have + if replaces_late { terminating } else { 0 });
        let remaining = |backoff: JobBackoff| backoff.remaining(backoff::BASE, backoff::MAX, self.now);
        if missing == 0 {
            return Change::Nothing;
        }
        if self.failed.is_none() && remaining(backoff) > Duration::ZERO {
            return Change::Wait(remaining(backoff));
        }
        let missing = missing.min(BURST);
        if !self.job.is_indexed() {
            return Change::Create(vec![None; missing]);
        }
        let delays: Vec<(u64, Duration)> = self
            .next_indexes(missing)
            .into_iter()
            .map(|index| {
                (index, self.replaced.get(&index).map_or(Duration::ZERO, |pod| remaining(JobBackoff::of_index(pod))))
            })
            .collect();
        let now: Vec<_> =
            delays.iter().filter(|(_, delay)| *delay == Duration::ZERO).map(|(it, _)| Some(*it)).collect();
        match delays.iter().map(|(_, delay)| *delay).min() {
            Some(shortest) if now.is_empty() => Change::Wait(shortest),
            _ => Change::Create(now),
        }
    }

    /// The lowest indexes that need a pod.
    fn next_indexes(&self, count: usize) -> Vec<u64> {
        let replaces_late = self.job.spec.pod_replacement_policy == Some(PodReplacementPolicy::Failed);
        let has_pod = |pod: &&JobPod| pod.pod.is_active() || replaces_late && is_terminating(pod.pod);
        let taken: Indexes = self.pods.iter().filter(has_pod).filter_map(|pod| pod.index).collect();
        let done = self.succeeded.union(self.failed.as_ref().unwrap_or(&Indexes::default()));
        done.union(&taken).missing(count, self.job.spec.completions.unwrap_or(0))
    }

    /// Updates the condition `Suspended`. The deadline of a resumed Job counts from now.
    fn set_suspended(&self, status: &mut JobStatus) {
        let (suspended, is_marked) = (self.job.is_suspended(), status.conditions.is_true("Suspended"));
        if suspended && !is_marked {
            status.conditions.set(condition("Suspended", "JobSuspended", "Job suspended", self.now));
        } else if !suspended && is_marked {
            let resumed = Condition::new("Suspended", false, "JobResumed", self.now);
            status.conditions.set(Condition { message: "Job resumed".into(), ..resumed });
            status.start_time = Some(self.now.truncate_to_second());
        }
    }

    /// Adds the finished pods to the status. Returns those that may lose their finalizer
    /// (`trackJobStatusAndRemoveFinalizers`).
    fn count(&self, status: &mut JobStatus, end: &mut Option<Condition>) -> Vec<(Key, Uid)> {
        let tracked: SortedSet<&Uid> =
            self.pods.iter().filter(|pod| pod.is_tracked).map(|pod| &pod.pod.meta.uid).collect();
        status.count_released(|uid| !tracked.contains(uid));
        let mut uncounted = status.uncounted_terminated_pods.take().unwrap_or_default();
        let (mut release, mut is_complete) = (Vec::new(), true);
        let mut counted = uncounted.succeeded.len() + uncounted.failed.len();
        let fails = end.as_ref().is_some_and(|end| end.kind != "SuccessCriteriaMet");
        for pod in self.pods.iter().filter(|pod| pod.is_tracked && self.may_release(pod, end.is_some())) {
            if counted >= UNCOUNTED_MAX {
                is_complete = false;
                break;
            }
            let uid = &pod.pod.meta.uid;
            release.push((pod.key.clone(), uid.clone()));
            if uncounted.succeeded.contains(uid) || uncounted.failed.contains(uid) {
                continue;
            }
            if pod.pod.status.phase == Phase::Succeeded {
                counted += 1;
                // The completed indexes already contain the pods of an Indexed Job.
                if !self.job.is_indexed() {
                    uncounted.succeeded.push(uid.clone());
                }
            } else if (pod.is_failed || fails) && pod.has_valid_index(self.job) && self.judge(pod).is_counted() {
                counted += 1;
                uncounted.failed.push(uid.clone());
            }
        }
        status.uncounted_terminated_pods = Some(uncounted);
        if self.job.is_indexed() {
            status.succeeded = self.succeeded.len();
            status.completed_indexes = Name::from(self.succeeded.to_string());
            status.failed_indexes = self.failed.as_ref().map(|failed| Name::from(failed.to_string()));
        }
        // A Job ends in two steps. The second condition follows when no pod is left.
        *end = end.take().map(|first| {
            let second = if first.kind == "SuccessCriteriaMet" { "Complete" } else { "Failed" };
            let end = following(second, &first, self.now);
            if first.kind != "Failed" && !status.conditions.is_true(&first.kind) {
                status.conditions.set(first);
            }
            end
        });
        *end = end.take().filter(|_| is_complete);
        release
    }

    fn may_release(&self, pod: &JobPod, ends: bool) -> bool {
        let is_replaced =
            || pod.index.and_then(|index| self.replaced.get(&index)).is_some_and(|it| it.meta.uid == pod.pod.meta.uid);
        self.job.meta.is_deleting()
            || ends
            || pod.pod.status.phase == Phase::Succeeded
            || pod.is_failed && !is_replaced()
    }
}

fn ends<'a>(pods: &'a [JobPod<'a>]) -> impl Iterator<Item = Time> + 'a {
    pods.iter().map(|pod| finished_at(pod.pod))
}

fn condition(kind: &'static str, reason: &'static str, message: impl Into<Text>, now: Time) -> Condition {
    Condition { message: message.into(), ..Condition::new(kind, true, reason, now) }
}

/// The second condition of an end, with the reason and message of the first one.
fn following(kind: &'static str, first: &Condition, now: Time) -> Condition {
    Condition { message: first.message.clone(), ..Condition::new(kind, true, first.reason.clone(), now) }
}

#[cfg(test)]
pub(super) mod testing {
    use super::*;

    /// The indexes that the next pods would get.
    pub fn next_indexes(job: &Job, pods: &[(&Key, &Pod)], count: usize) -> Vec<u64> {
        Sync::new(job, pods, &JobMemory::default(), Time::ZERO).next_indexes(count)
    }
}
