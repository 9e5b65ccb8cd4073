//! The decision of a sync: which Jobs to create and delete, and the new status. It depends only on
//! the CronJob, its Jobs and the time.

use clustersim_base::{Duration, Name, Order, Time};
use clustersim_objects::cron_job::{ConcurrencyPolicy, CronJobStatus, JobReference};
use clustersim_objects::schedule::Schedule;
use clustersim_objects::{CronJob, Job, Key, Kind, Meta, OwnerReference, Uid};

/// The controller looks at a CronJob this much after the scheduled time, because clocks differ
/// (`nextScheduleDelta`).
const DELTA: Duration = Duration::from_millis(100);
/// A run that begins this late is worth a note in the record.
const LATE: Duration = Duration::from_secs(60);
/// With more missed runs than this, upstream warns that the clocks may be wrong.
const MISSED_MANY: u64 = 100;
/// The annotation of a Job with its scheduled time.
const SCHEDULED_AT: &str = "batch.kubernetes.io/cronjob-scheduled-timestamp";

/// The result of [`decide`], in the order in which the controller carries it out.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct CronDecision {
    /// Jobs that are replaced, and finished ones beyond the limits of the history.
    pub delete: Vec<Key>,
    pub create: Option<NewJob>,
    /// The status without the new Job.
    pub status: CronJobStatus,
    /// When to look at the CronJob again. `None` if only a change can make it create a Job.
    pub again: Option<Duration>,
    /// Whether more than 100 runs were missed.
    pub missed_many: bool,
    /// A run is due but is not started, because another one is active and the policy is `Forbid`.
    pub is_blocked: bool,
    /// The scheduled time of a run that is late or left out, and what happens to it.
    pub note: Option<(Time, String)>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct NewJob {
    pub job: Job,
    pub scheduled_at: Time,
}

/// Decides what to do for a CronJob. `gone` has the active Jobs that no longer exist.
pub fn decide(cron_job: &CronJob, jobs: &[(&Key, &Job)], gone: &[Uid], now: Time) -> CronDecision {
    let spec = &cron_job.spec;
    let mut decision = CronDecision { delete: history(cron_job, jobs), ..CronDecision::default() };
    let mut status = cron_job.status.clone();
    let is_over =
        |uid: &Uid| gone.contains(uid) || jobs.iter().any(|(_, job)| job.meta.uid == *uid && job.finished().is_some());
    status.active = status.active.iter().filter(|active| !is_over(&active.uid)).cloned().collect();
    let last_success = jobs.iter().filter_map(|(_, job)| job.status.completion_time).max();
    status.last_successful_time = status.last_successful_time.max(last_success);

    let schedule = cron_job.schedule().filter(|_| !cron_job.meta.is_deleting() && spec.suspend != Some(true));
    let due = schedule.as_ref().and_then(|schedule| Missed::new(cron_job, &status, schedule, now, true));
    let (Some(schedule), Some(missed)) = (schedule, due) else { return CronDecision { status, ..decision } };
    decision.missed_many = missed.count > MISSED_MANY && missed.last.is_some();
    let is_blocked = spec.concurrency_policy == Some(ConcurrencyPolicy::Forbid) && !status.active.is_empty();
    let is_due = |at: &Time| {
        let is_late = spec.starting_deadline_seconds.is_some_and(|limit| *at + Duration::from_secs(limit) < now);
        let name = cron_job.job_name(*at);
        let is_done = status.last_schedule_time == Some(*at) || status.active.iter().any(|active| active.name == name);
        !is_late && !is_done
    };
    let due = missed.last.filter(is_due);
    decision.is_blocked = due.is_some() && is_blocked;
    let start = due.filter(|_| !is_blocked);
    if start.is_some() && spec.concurrency_policy == Some(ConcurrencyPolicy::Replace) {
        let replaced = std::mem::take(&mut status.active);
        decision.delete.extend(replaced.iter().map(|job| Key::new(Kind::Job, &job.namespace, &job.name)));
    }
    decision.note = match start.filter(|at| now.since(*at) >= LATE) {
        Some(at) => {
            let minutes = now.since(at).as_secs() / 60;
            Some((at, format!("the run scheduled for {} starts {minutes} min late", schedule.zone().format(at))))
        }
        None => left_out(cron_job, &status, &schedule, now),
    };
    decision.create = start.map(|at| NewJob { job: new_job(cron_job, &schedule, at), scheduled_at: at });
    let last_schedule_time = start.or(status.last_schedule_time);
    let next = CronJobStatus { last_schedule_time, ..status.clone() };
    decision.again = next_check(cron_job, &next, &schedule, now);
    CronDecision { status, ..decision }
}

impl CronDecision {
    /// The status with the new Job.
    pub fn status_with(&self, new: &NewJob, created: &Meta) -> CronJobStatus {
        let mut status = self.status.clone();
        status.active.push(JobReference::to(created));
        status.last_schedule_time = Some(new.scheduled_at);
        status
    }
}

/// The runs since the last one, or since the CronJob exists.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Missed {
    since: Time,
    pub last: Option<Time>,
    /// An estimate. 0 if there was at most one run.
    pub count: u64,
}

impl Missed {
    /// Counts the runs until `now` (`mostRecentScheduleTime`). `None` if the schedule never occurs.
    /// `only_in_time`: ignore runs before the starting deadline.
    pub fn new(
        cron_job: &CronJob,
        status: &CronJobStatus,
        schedule: &Schedule,
        now: Time,
        only_in_time: bool,
    ) -> Option<Missed> {
        let mut since = status.last_schedule_time.or(cron_job.meta.creation_timestamp).unwrap_or(Time::ZERO);
        if let Some(seconds) = cron_job.spec.starting_deadline_seconds.filter(|_| only_in_time) {
            since = since.max(now - Duration::from_secs(seconds));
        }
        let first = schedule.next(since)?;
        let second = schedule.next(first)?;
        if now < second {
            return Some(Missed { since, last: Some(first).filter(|first| *first <= now), count: 0 });
        }
        let interval = second.since(first);
        let count = now.since(first).as_secs() / interval.as_secs() + 1;
        // Start earlier than estimated, because the intervals may differ. `count` is at least 2.
        let mut last = None;
        let mut next = schedule.next(first + interval * (count - 2));
        while let Some(at) = next.filter(|at| *at <= now) {
            last = Some(at);
            next = schedule.next(at);
        }
        Some(Missed { since, last, count })
    }
}

/// A note on the latest run that was missed, if it is too late for it. Upstream creates an Event.
fn left_out(cron_job: &CronJob, status: &CronJobStatus, schedule: &Schedule, now: Time) -> Option<(Time, String)> {
    let deadline = Duration::from_secs(cron_job.spec.starting_deadline_seconds?);
    let missed = Missed::new(cron_job, status, schedule, now, false)?;
    let at = missed.last.filter(|at| *at + deadline < now)?;
    Some((
        at,
        format!("the run scheduled for {} is skipped: its starting deadline has passed", schedule.zone().format(at)),
    ))
}

/// The time until the next run (`nextScheduleTimeDuration`).
pub fn next_check(cron_job: &CronJob, status: &CronJobStatus, schedule: &Schedule, now: Time) -> Option<Duration> {
    let missed = Missed::new(cron_job, status, schedule, now, false)?;
    let from = missed.last.unwrap_or(if missed.count == 0 { missed.since } else { now });
    schedule.next(from).map(|next| (next + DELTA).since(now))
}

/// The oldest finished Jobs beyond the limits.
fn history(cron_job: &CronJob, jobs: &[(&Key, &Job)]) -> Vec<Key> {
    let spec = &cron_job.spec;
    let limits = [("Complete", spec.successful_jobs_history_limit), ("Failed", spec.failed_jobs_history_limit)];
    let surplus = |(kind, limit): (&str, Option<u64>)| {
        let of_kind = |(_, job): &&(&Key, &Job)| job.finished().is_some_and(|end| end.kind == kind);
        let mut finished: Vec<_> = jobs.iter().filter(of_kind).collect();
        finished.order_by_key(|(key, job)| (job.status.start_time.unwrap_or(Time::NEVER), *key));
        let count = finished.len().saturating_sub(limit.map_or(usize::MAX, |limit| limit as usize));
        finished.into_iter().take(count).map(|(key, _)| (*key).clone()).collect::<Vec<_>>()
    };
    limits.into_iter().flat_map(surplus).collect()
}

fn new_job(cron_job: &CronJob, schedule: &Schedule, at: Time) -> Job {
    let template = &cron_job.spec.job_template;
    let mut meta = Meta {
        name: cron_job.job_name(at),
        namespace: cron_job.meta.namespace.clone(),
        labels: template.meta.labels.clone(),
        annotations: template.meta.annotations.clone(),
        owner_references: vec![OwnerReference::controller(Kind::CronJob, &cron_job.meta)].into(),
        ..Meta::default()
    };
    let scheduled_at = Name::from(schedule.zone().format(at));
    meta.annotations.update(|annotations| drop(annotations.insert(SCHEDULED_AT.into(), scheduled_at)));
    Job { meta, spec: template.spec.clone(), ..Job::default() }
}
