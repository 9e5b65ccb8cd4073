//! Measures the harm to Jobs, and to pods that no controller creates again.

use clustersim_base::{Name, Set, SortedMap, Time};
use clustersim_objects::{Key, Phase};
use clustersim_protocol::wire::reasons::StepRole;

use super::measures::{BRIEF, Measures, TRACE};
use super::pod_facts::PodFacts;
use super::sizes::is_brought_by_step;
use crate::availability::SLOW;
use crate::batch::BatchPods;
use crate::jobs::{Job, JobResult};
use crate::kills::GraceKill;
use crate::metrics::HarmKind::*;
use crate::model::{Model, Pod, PodState};
use crate::origin::Origin;
use crate::queued::QueuedJob;

/// Whether the wait in a queue is that of one of these Jobs, or of their JobSet.
fn waits_for(queued: &QueuedJob, jobs: &[&Job], gang: Option<&Name>) -> bool {
    let name = queued.key.name();
    let is_above = |job: &&Job| match gang {
        Some(gang) => *gang == name,
        None => job.key.name().strip_prefix(name).is_some_and(|rest| rest.starts_with('-')),
    };
    jobs.iter().any(|job| *job.key == queued.key) || (queued.key.kind().is_job_set() && jobs.iter().any(is_above))
}

impl Measures {
    pub(super) fn jobs(&mut self, model: &Model, workload: usize, jobs: &[&Job], facts: &PodFacts) {
        let key = model.workloads[workload].key;
        let is_of_gang = model.pods_of(workload).any(|pod| pod.gang().is_some());
        // A JobSet begins again with new Jobs of the same names.
        let (replaced, jobs) = jobs.split_at(if is_of_gang { jobs.len().saturating_sub(1) } else { 0 });
        if let Some(last_loss) =
            model.pods_of(workload).filter_map(|pod| pod.deleted).last().filter(|_| !replaced.is_empty())
        {
            let restarts = self.count_of(Restarts, key, replaced.len() as f64).shown_by(model, Some(last_loss.fact));
            restarts.cases.extend(replaced.iter().filter_map(|job| Some((job.end?.at, key.clone()))));
        }
        let gang = model.pods_of(workload).find_map(|pod| pod.gang());
        let queued = model.queued_jobs().iter().filter(|it| it.key.namespace() == key.namespace());
        let queued = Vec::from_iter(queued.filter(|it| waits_for(it, jobs, gang)));
        // The wait is the harm of a job that is still in its queue.
        if queued.len() == jobs.len() && queued.iter().all(|it| it.waits_since.is_some()) && !queued.is_empty() {
            return;
        }
        let in_queue: f64 = queued.iter().map(|it| it.wait.as_secs_f64()).sum();
        let completed = |job: &Job| job.end.filter(|end| end.result == JobResult::Complete).map(|end| end.at);
        let took: f64 =
            jobs.iter().map(|job| completed(job).unwrap_or(model.end).since(job.created).as_secs_f64()).sum();

        // The Jobs are late if they take much longer than the work of their pods.
        let pods = Vec::from_iter(model.pods_of(workload).filter(|pod| pod.phase != Phase::Failed));
        let ended = |pod: &Pod| pod.exits.last().map_or(model.end, |exit| model.record.facts[*exit].at);
        let stops = &model.levels().stops;
        let worked =
            |pod: &&Pod| Some(stops.running_time(pod, pod.started?, ended(pod)).saturating_sub(model.late_pulls(pod)));
        let longest = pods.iter().filter_map(worked).max().unwrap_or_default();
        let first_end = pods.iter().map(|pod| ended(pod)).min();
        let at_once = pods.iter().filter(|pod| Some(pod.created) <= first_end).count().max(1);
        let work = longest.as_secs_f64() * pods.len().div_ceil(at_once) as f64;
        let is_late = took - in_queue > 1.5 * work && took - in_queue - work > SLOW.as_secs_f64() * jobs.len() as f64;

        let has_failed = |job: &&&Job| completed(job).is_none() && (job.end.is_some() || job.exit_code.is_some());
        let failed = jobs.iter().filter(has_failed).count();
        // A Job that has lost a pod gets no further if the next one finds no node.
        let has_no_node =
            |pod: &Pod| pod.bound.is_none() && pod.alive_at(model.end) && model.end.since(pod.created) > BRIEF;
        let losses = model.pods_of(workload).filter(|pod| !has_ended_by_itself(pod)).filter_map(|pod| pod.deleted);
        let last_loss = losses.map(|deleted| deleted.at).max();
        // Nor does one whose pod is on a dead node, until that pod is evicted.
        let open_pods = model.pods_of(workload).filter(|pod| pod.deleted.is_none() && !pod.phase.is_terminal());
        let stop = open_pods.filter_map(|pod| stops.last_of(pod)).max_by_key(|stop| stop.from);
        let is_stranded = stop.is_some() || (last_loss.is_some() && model.pods_of(workload).any(has_no_node));
        let last_loss = last_loss.max(stop.map(|stop| stop.from));
        // The punctual runs of a CronJob must not make up for a stuck one.
        let usual = longest.as_secs_f64().max(work / jobs.len().max(1) as f64);
        let is_overdue =
            |job: &Job| model.end.since(job.created).as_secs_f64() - in_queue > 1.5 * usual + SLOW.as_secs_f64();
        let is_unfinished =
            |job: &&&Job| has_failed(job) || ((is_late || is_stranded || is_overdue(job)) && completed(job).is_none());
        let open_since = if is_stranded { last_loss } else { None };
        let case = |job: &&Job| (job.end.map_or(open_since.unwrap_or(Time::NEVER), |end| end.at), key.clone());
        let unfinished = jobs.iter().filter(is_unfinished).count();
        let failures = model.pods_of(workload).filter(|pod| pod.phase != Phase::Succeeded);
        let failure = failures.filter_map(|pod| pod.exits.last().copied().or(pod.deleted.map(|it| it.fact))).last();
        let trouble = stop.map(|stop| stop.fact).or(failure).or(facts.obstacles(key).first().copied());
        if unfinished == 0 && model.pods_of(workload).any(has_no_node) {
            self.starting = Some(key.clone());
        }
        let measure = self.count_of(UnfinishedJobs, key, unfinished as f64).shown_by(model, trouble);
        let is_retried = jobs.iter().filter(has_failed).all(|job| job.end.is_none())
            && model.pods_of(workload).any(|pod| pod.alive_at(model.end) && pod.is_ready);
        measure.due = jobs.len() as f64;
        measure.lasts = unfinished > 0 && (is_stranded || !is_retried);
        measure.cases = jobs.iter().filter(is_unfinished).map(case).collect();
        self.count_of(JobSeconds, key, took / jobs.len().max(1) as f64).shown_by(model, trouble).is_harm =
            is_late && failed == 0;
        let late = jobs.iter().filter(|job| job.scheduled.is_some_and(|at| job.created.since(at) > SLOW)).count();
        let missed = model.record.ending.missed_runs.iter().find(|it| it.cron_job == *key).map_or(0, |it| it.runs);
        self.count_of(MissedRuns, key, missed.saturating_sub(late as u64) as f64);
        self.count_of(LateRuns, key, late as f64);
    }

    /// A wait in a queue is what the queue is for. It is harm if the run ends before it does.
    pub(super) fn queued(&mut self, model: &Model) {
        if BatchPods::is_only_trace(model) {
            return;
        }
        for job in model.queued_jobs() {
            let lasts = job.waits_since.is_some_and(|since| job.is_stuck || model.end.since(since) > SLOW);
            let measure = self.count_of(QueuedSeconds, &job.key, job.wait.as_secs_f64()).shown_by(model, job.reason);
            measure.is_harm = lasts;
            measure.lasts = lasts;
        }
    }

    pub(super) fn bare_pods(&mut self, facts: &PodFacts) {
        let model = facts.model;
        let bare = || model.pods.iter().filter(|pod| pod.workload.is_none());
        let living: Set<&Key> = bare().filter(|pod| pod.alive_at(model.end)).map(|pod| pod.key).collect();
        let mirrors: Set<&str> = model.record.inventory.statuses.mirror_pods.iter().map(|uid| uid.as_str()).collect();
        let resubmitted: Set<usize> =
            BatchPods::of(model).iter().flat_map(|it| it.replaced.values().copied()).collect();
        let is_measured = |pod: &Pod| pod.workload.is_none_or(|workload| BatchPods::only_resubmits(model, workload));
        // The pods of a gang that begin together wait and restart as one.
        let mut attempts = Set::default();
        for (position, pod) in model.pods.iter().enumerate().filter(|(_, pod)| is_measured(pod)) {
            // A static pod belongs to its node, as the pod of a DaemonSet does.
            if mirrors.contains(pod.uid) && (pod.deleted.is_some() || model.levels().stops.last_of(pod).is_some()) {
                continue;
            }
            let is_repeated = pod.gang().is_some_and(|gang| !attempts.insert((pod.key.namespace(), gang, pod.created)));
            if !is_repeated {
                self.wait_of(facts, pod);
            }
            let is_replaced = pod.deleted.is_some() && living.contains(pod.key);
            if resubmitted.contains(&position) && is_repeated {
                continue;
            } else if resubmitted.contains(&position) {
                let restarts = self.count(Restarts, TRACE, 1.0).shown_by(model, pod.deleted.map(|it| it.fact));
                restarts.cases.extend(pod.deleted.map(|it| (it.at, pod.key.clone())));
            } else if !is_replaced && let Some((at, fact)) = self.loss_of(model, pod) {
                let lost = self.count(LostPods, "", 1.0).shown_by(model, fact);
                lost.object.get_or_insert_with(|| pod.key.clone());
                lost.cases.push((at, pod.key.clone()));
                lost.lasts = true;
            }
        }
    }

    /// A kill is harm if the program was finishing its work. If it only ignored SIGTERM, it is a
    /// dip, because nothing says that it had any.
    pub(super) fn killed_pods(&mut self, model: &Model) {
        let mut by_owner: SortedMap<&Key, Vec<GraceKill>> = SortedMap::new();
        for pod in model.pods.iter().filter(|pod| pod.deleted.is_some_and(|it| it.at >= self.scope.since)) {
            if let Some(kill) = model.grace_kill(pod) {
                let owner = pod.workload.map_or(pod.key, |workload| model.workloads[workload].key);
                by_owner.entry(owner).or_default().push(kill);
            }
        }
        for (owner, mut kills) in by_owner {
            let is_dip = kills.iter().all(|kill| kill.needs.is_none());
            kills.retain(|kill| is_dip || kill.needs.is_some());
            let measure = self.count_of(KilledPods, owner, kills.len() as f64).shown_by(model, Some(kills[0].fact));
            measure.is_dip = is_dip;
            measure.cases = kills.iter().map(|kill| (kill.at, owner.clone())).collect();
        }
    }

    fn wait_of(&mut self, facts: &PodFacts, pod: &Pod) {
        let model = facts.model;
        let waited: f64 = pod.times_in(model.end, PodState::waits).map(|it| it.1.since(it.0).as_secs_f64()).sum();
        let still_waits = pod.alive_at(model.end) && !pod.is_ready;
        let owner = pod.workload.map_or(pod.key, |workload| model.workloads[workload].key);
        let is_long = waited > SLOW.as_secs_f64()
            || (still_waits && !facts.obstacles(owner).is_empty())
            || (still_waits && pod.ready.is_none() && waited > 30.0);
        let waiting = self.count(WaitingPodSeconds, "", waited);
        if is_long {
            let longest = pod.times_in(model.end, PodState::waits).max_by_key(|(from, until)| until.since(*from));
            waiting.cases.push((longest.map_or(pod.created, |(from, _)| from), pod.key.clone()));
            waiting.shown_by(model, facts.obstacles(owner).first().or(pod.exits.first()).copied());
            waiting.lasts |= still_waits;
            waiting.object.get_or_insert_with(|| pod.key.clone());
        }
        waiting.is_harm = !waiting.cases.is_empty();
    }

    /// When a pod without a controller was lost, and the fact that shows it.
    fn loss_of(&self, model: &Model, pod: &Pod) -> Option<(Time, Option<usize>)> {
        if pod.phase == Phase::Succeeded && has_ended_by_itself(pod) {
            return None;
        }
        let Some(deleted) = pod.deleted else {
            if pod.phase == Phase::Failed {
                return Some((pod.states.last()?.0, pod.exits.last().copied()));
            }
            return model.levels().stops.last_of(pod).map(|stop| (stop.from, Some(stop.fact)));
        };
        let was_there = pod.created < self.scope.since;
        let is_lost = match model.origin(deleted.fact) {
            Origin::Fault(_) | Origin::Autoscaler => true,
            Origin::Step(_) if model.root(deleted.fact).step_role() == StepRole::Drain => true,
            Origin::Step(_) => was_there || (pod.ready.is_some() && !is_brought_by_step(model, pod)),
            Origin::Client(_) => false,
            // A trace deletes its own pods.
            Origin::Start | Origin::Load(_) | Origin::Behaviour | Origin::Unknown => was_there,
        };
        is_lost.then_some((deleted.at, Some(deleted.fact)))
    }
}

/// A pod that is deleted may still exit with 0, and get the phase Succeeded.
fn has_ended_by_itself(pod: &Pod) -> bool {
    pod.finished().is_some()
}
