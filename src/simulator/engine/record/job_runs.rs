//! Counts the Jobs that ended, and the runs of CronJobs that were missed.
//!
//! Finished Jobs are deleted after a while, so they can't be counted when an expectation is
//! evaluated.

use clustersim_base::{Duration, SortedMap, Time};
use clustersim_objects::{CronJob, Key, Kind, Object};

/// A run counts as missed if there is no Job for it this long after its scheduled time. The
/// controller needs less than a second, so this leaves time for a change of its leader.
const LATE: Duration = Duration::from_secs(60);

/// The number of missed runs whose times are kept.
const TIMES: usize = 3;

/// The Jobs of a workload so far: a Job itself, or the runs of a CronJob.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Runs {
    pub complete: u64,
    pub failed: u64,
    /// A run stays missed if its Job is created later.
    pub missed: u64,
    /// The scheduled times of the first missed runs.
    pub first_missed: Vec<Time>,
    /// `missed` covers the scheduled times up to this one.
    checked: Time,
}

impl Runs {
    fn miss(&mut self, at: Time) {
        self.missed += 1;
        if self.first_missed.len() < TIMES {
            self.first_missed.push(at);
        }
    }
}

/// The runs of all Jobs and CronJobs.
#[derive(Clone, Default)]
pub struct JobRuns(SortedMap<Key, Runs>);

impl JobRuns {
    /// Handles a change of a Job or CronJob. `workload` is the Job's CronJob, or the object itself.
    /// `cron_job` is the current version of that CronJob.
    pub fn change(
        &mut self,
        at: Time,
        workload: &Key,
        old: Option<&Object>,
        new: Option<&Object>,
        cron_job: Option<&CronJob>,
    ) {
        let runs = self.0.entry(workload.clone()).or_default();
        if workload.kind() == Kind::CronJob && [old, new].into_iter().flatten().any(|it| it.as_cron_job().is_some()) {
            let when = |cron_job: &CronJob| {
                let spec = &cron_job.spec;
                (spec.schedule.clone(), spec.time_zone.clone(), spec.suspend)
            };
            let (old, new) = (old.and_then(Object::as_cron_job), new.and_then(Object::as_cron_job));
            if old.map(when) != new.map(when) {
                if let Some(old) = old {
                    due(old, runs.checked, at).for_each(|at| runs.miss(at));
                }
                runs.checked = runs.checked.max(at);
            }
            return;
        }
        let (old, new) = (old.and_then(Object::as_job), new.and_then(Object::as_job));
        let Some(new) = new else { return };
        // The controller starts only the latest run that is due. The ones before it are lost.
        if old.is_none()
            && let Some(cron_job) = cron_job
            && let Some(scheduled) = CronJob::scheduled_time(&new.meta.name).filter(|at| *at > runs.checked)
        {
            due(cron_job, runs.checked, scheduled).for_each(|at| runs.miss(at));
            if at.since(scheduled) > LATE {
                runs.miss(scheduled);
            }
            runs.checked = scheduled;
        }
        if let Some(end) = new.finished().filter(|_| old.is_none_or(|old| old.finished().is_none())) {
            let count = if end.kind == "Complete" { &mut runs.complete } else { &mut runs.failed };
            *count += 1;
        }
    }

    /// The runs until `now`.
    pub fn until(&self, now: Time, workload: &Key, cron_job: Option<&CronJob>) -> Runs {
        let mut runs = self.0.get(workload).cloned().unwrap_or_default();
        let late = Time::ZERO + now.since(Time::ZERO).saturating_sub(LATE);
        if let Some(cron_job) = cron_job {
            due(cron_job, runs.checked, late).for_each(|at| runs.miss(at));
        }
        runs
    }
}

/// The runs that are scheduled after `from` and before `until`.
fn due(cron_job: &CronJob, from: Time, until: Time) -> impl Iterator<Item = Time> {
    let schedule = cron_job.schedule().filter(|_| cron_job.spec.suspend != Some(true));
    let next = move |at: Time| schedule.as_ref()?.next(at);
    std::iter::successors(next(from), move |at| next(*at)).take_while(move |at| *at < until)
}

#[cfg(test)]
mod tests {
    use clustersim_objects::{Job, Meta};

    use super::*;

    #[test]
    fn a_run_without_a_job_within_a_minute_is_missed_for_good() {
        let mut cron_job = CronJob { meta: Meta::named("default", "backup"), ..CronJob::default() };
        cron_job.spec.schedule = "*/10 * * * *".into();
        let key = Key::new(Kind::CronJob, "default", "backup");
        let minute = |minute: u64| Time::from_secs(minute * 60);
        let mut runs = JobRuns::default();
        runs.change(minute(5), &key, None, Some(&cron_job.clone().into()), Some(&cron_job));
        let missed = |runs: &JobRuns, at: u64| runs.until(minute(at), &key, Some(&cron_job)).missed;
        assert_eq!([9, 10, 12, 35].map(|at| missed(&runs, at)), [0, 0, 1, 3]);
        let job = Job { meta: Meta::named("default", &cron_job.job_name(minute(30))), ..Job::default() };
        runs.change(minute(36), &key, None, Some(&job.into()), Some(&cron_job));
        assert_eq!([36, 42].map(|at| missed(&runs, at)), [3, 4], "the run of minute 30 stays missed");
        let first = runs.until(minute(42), &key, Some(&cron_job)).first_missed;
        assert_eq!(first, [10, 20, 30].map(minute));
    }
}
