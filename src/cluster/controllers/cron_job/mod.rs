//! The CronJob controller (k/k `pkg/controller/cronjob/cronjob_controllerv2.go`). It creates Jobs
//! at the times of a schedule, and deletes old ones.
//!
//! The controller makes up for missed runs, for example after an outage, but only for the latest
//! one. [`decide`] makes all decisions.

mod decision;
mod events;
#[cfg(test)]
mod schedule_cases;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use clustersim_base::{Map, Time};
use clustersim_objects::cron_job::CronJobStatus;
use clustersim_objects::{CronJob, Job, Key, Kind, Meta, Stored, Uid};
use clustersim_protocol::client::{Cache, Change};
use clustersim_protocol::wire::api::{DeleteOptions, Part, Reason, Verb};
use clustersim_protocol::wire::fact::Subject;

use self::decision::{CronDecision, decide, next_check};
use super::ownership::living_owner;
use super::{Answers, Controller, Items, Requests, SyncResult, decided};

/// Creates the Jobs of CronJobs.
#[derive(Clone)]
pub struct CronJobController {
    workers: usize,
    /// The latest run of each CronJob that the record mentions as late or left out.
    noted: Map<Key, Time>,
}

/// The requests that a sync is waiting for.
#[derive(Clone, Debug)]
pub enum CronWait {
    /// Live reads of these active Jobs, which the cache doesn't have.
    Looking(Vec<Uid>),
    Deleting(Box<CronDecision>),
    Creating(Box<CronDecision>),
    /// The live read of a Job that exists already.
    Reading(Box<CronDecision>),
    Status,
}

impl CronJobController {
    pub fn new(workers: usize) -> CronJobController {
        CronJobController { workers, noted: Map::default() }
    }

    /// Decides, and sends the first requests.
    fn begin(
        &mut self,
        now: Time,
        key: &Key,
        gone: &[Uid],
        cache: &Cache,
        out: &mut Requests<Key>,
    ) -> SyncResult<CronWait> {
        let Some((stored, cron_job)) = cache.get(key).and_then(|it| Some((it, it.object.as_cron_job()?))) else {
            return SyncResult::Done;
        };
        let jobs = jobs(cron_job, cache);
        let decision = Box::new(decide(cron_job, &jobs, gone, now));
        events::decided(stored, cron_job, &jobs, gone, &decision, out);
        if let Some((run, text)) = &decision.note
            && self.noted.insert(key.clone(), *run) != Some(*run)
        {
            out.record(decided(Subject::Object(key.clone()), text.as_str()));
        }
        if let Some(delay) = decision.again {
            out.enqueue_after(key.clone(), delay);
        }
        if decision.delete.is_empty() {
            return create(key, decision, cache, out);
        }
        for job in &decision.delete {
            out.send(Verb::Delete { key: job.clone(), options: DeleteOptions::default() });
        }
        SyncResult::Await(CronWait::Deleting(decision))
    }
}

impl Controller for CronJobController {
    type Item = Key;
    type Progress = CronWait;

    fn name(&self) -> &'static str {
        "cronjob-controller"
    }

    fn workers(&self) -> usize {
        self.workers
    }

    fn watches(&self) -> &[Kind] {
        &[Kind::CronJob, Kind::Job]
    }

    fn items_for(&mut self, now: Time, change: &Change, cache: &Cache, items: &mut Items<Key>) {
        if change.kind() == Kind::Job {
            if let Some(owner) = living_owner(change.object().meta(), Kind::CronJob, cache) {
                items.add(owner);
            }
            return;
        }
        let version = |stored: &Option<Stored>| stored.as_ref().and_then(|stored| stored.object.as_cron_job().cloned());
        let when = |cron_job: &CronJob| (cron_job.spec.schedule.clone(), cron_job.spec.time_zone.clone());
        // A new schedule has no missed runs. Only the next one counts.
        let next = match (version(&change.old), version(&change.new)) {
            (Some(old), Some(new)) if when(&old) != when(&new) => {
                new.schedule().and_then(|schedule| next_check(&new, &new.status, &schedule, now))
            }
            _ => None,
        };
        items.add_after(change.key.clone(), next.unwrap_or_default());
    }

    fn reconcile(&mut self, now: Time, key: &Key, cache: &Cache, out: &mut Requests<Key>) -> SyncResult<CronWait> {
        let Some(cron_job) = cron_job_in(key, cache) else { return SyncResult::Done };
        let known = jobs(cron_job, cache);
        let missing = cron_job.status.active.iter().filter(|it| known.iter().all(|(_, job)| job.meta.uid != it.uid));
        let missing: Vec<_> = missing.collect();
        if missing.is_empty() {
            return self.begin(now, key, &[], cache, out);
        }
        for job in &missing {
            out.send(Verb::Get { key: Key::new(Kind::Job, &job.namespace, &job.name), fresh: true });
        }
        SyncResult::Await(CronWait::Looking(missing.into_iter().map(|job| job.uid.clone()).collect()))
    }

    fn resume(
        &mut self,
        now: Time,
        key: &Key,
        progress: CronWait,
        answers: &Answers,
        cache: &Cache,
        out: &mut Requests<Key>,
    ) -> SyncResult<CronWait> {
        match progress {
            CronWait::Looking(jobs) => {
                if !answers.all_ok_or_gone() {
                    return SyncResult::Retry;
                }
                let is_gone = |number: &usize| answers.failed_with(*number, Reason::NotFound);
                let gone: Vec<Uid> = (0..jobs.len()).filter(is_gone).map(|number| jobs[number].clone()).collect();
                self.begin(now, key, &gone, cache, out)
            }
            CronWait::Deleting(decision) => {
                if let Some(stored) = cache.get(key) {
                    events::deleted(stored, &decision.delete, answers, out);
                }
                match answers.all_ok_or_gone() {
                    true => create(key, decision, cache, out),
                    false => SyncResult::Retry,
                }
            }
            CronWait::Creating(decision) => {
                if let Some(stored) = cache.get(key) {
                    events::created(stored, answers, out);
                }
                match answers.object(0) {
                    Some(created) => record(key, &decision, created.object.meta(), cache, out),
                    None if answers.failed_with(0, Reason::AlreadyExists) => {
                        let new = decision.create.as_ref().expect("a Job was created");
                        let (namespace, name) = (&new.job.meta.namespace, &new.job.meta.name);
                        out.send(Verb::Get { key: Key::new(Kind::Job, namespace, name), fresh: true });
                        SyncResult::Await(CronWait::Reading(decision))
                    }
                    None => SyncResult::Retry,
                }
            }
            // An earlier sync has created the Job, but has not written the status.
            CronWait::Reading(decision) => match answers.object(0).map(|job| job.object.meta()) {
                Some(job) if living_owner(job, Kind::CronJob, cache).as_ref() == Some(key) => {
                    record(key, &decision, job, cache, out)
                }
                Some(_) => SyncResult::Done,
                None => SyncResult::Retry,
            },
            CronWait::Status => answers.last(),
        }
    }
}

fn cron_job_in<'a>(key: &Key, cache: &'a Cache) -> Option<&'a CronJob> {
    cache.get(key)?.object.as_cron_job()
}

fn jobs<'a>(cron_job: &CronJob, cache: &'a Cache) -> Vec<(&'a Key, &'a Job)> {
    let jobs = cache.controlled_by(&cron_job.meta.uid, Kind::Job);
    jobs.filter_map(|(key, stored)| Some((key, stored.object.as_job()?))).collect()
}

fn create(key: &Key, decision: Box<CronDecision>, cache: &Cache, out: &mut Requests<Key>) -> SyncResult<CronWait> {
    let Some(new) = &decision.create else { return write_status(key, &decision.status, cache, out) };
    out.send(Verb::Create { object: Arc::new(new.job.clone().into()) });
    SyncResult::Await(CronWait::Creating(decision))
}

/// Adds the new Job to the status.
fn record(
    key: &Key,
    decision: &CronDecision,
    job: &Meta,
    cache: &Cache,
    out: &mut Requests<Key>,
) -> SyncResult<CronWait> {
    let new = decision.create.as_ref().expect("a Job was created");
    write_status(key, &decision.status_with(new, job), cache, out)
}

fn write_status(key: &Key, status: &CronJobStatus, cache: &Cache, out: &mut Requests<Key>) -> SyncResult<CronWait> {
    let Some(stored) = cache.get(key) else { return SyncResult::Done };
    let Some(cron_job) = stored.object.as_cron_job().filter(|it| it.status != *status) else { return SyncResult::Done };
    let object = Arc::new(CronJob { status: status.clone(), ..cron_job.clone() }.into());
    out.send(Verb::Update { object, part: Part::Status, revision: Some(stored.revision) });
    SyncResult::Await(CronWait::Status)
}
