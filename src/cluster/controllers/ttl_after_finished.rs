//! Deletes finished Jobs after `ttlSecondsAfterFinished` (k/k `pkg/controller/ttlafterfinished`).

use clustersim_base::{Duration, Time};
use clustersim_objects::{Job, Key, Kind};
use clustersim_protocol::client::{Cache, Change};
use clustersim_protocol::wire::api::{DeleteOptions, Propagation, Verb};

use super::{Answers, Controller, Items, Requests, SyncResult};

#[derive(Clone)]
pub struct TtlAfterFinishedController {
    workers: usize,
}

/// The request that a sync is waiting for.
#[derive(Clone, Debug)]
pub enum TtlWait {
    /// The live read of the Job, whose time to live may have been changed.
    Reading,
    Deleting,
}

impl TtlAfterFinishedController {
    pub fn new(workers: usize) -> TtlAfterFinishedController {
        TtlAfterFinishedController { workers }
    }
}

impl Controller for TtlAfterFinishedController {
    type Item = Key;
    type Progress = TtlWait;

    fn name(&self) -> &'static str {
        "ttl-after-finished-controller"
    }

    fn workers(&self) -> usize {
        self.workers
    }

    fn watches(&self) -> &[Kind] {
        &[Kind::Job]
    }

    fn items_for(&mut self, now: Time, change: &Change, cache: &Cache, items: &mut Items<Key>) {
        if cache.job(&change.key).and_then(|job| time_left(job, now)).is_some() {
            items.add(change.key.clone());
        }
    }

    fn reconcile(&mut self, now: Time, key: &Key, cache: &Cache, out: &mut Requests<Key>) -> SyncResult<TtlWait> {
        match cache.job(key).and_then(|job| time_left(job, now)) {
            None => SyncResult::Done,
            Some(Duration::ZERO) => {
                out.send(Verb::Get { key: key.clone(), fresh: true });
                SyncResult::Await(TtlWait::Reading)
            }
            Some(left) => {
                out.enqueue_after(key.clone(), left);
                SyncResult::Done
            }
        }
    }

    fn resume(
        &mut self,
        now: Time,
        key: &Key,
        progress: TtlWait,
        answers: &Answers,
        _cache: &Cache,
        out: &mut Requests<Key>,
    ) -> SyncResult<TtlWait> {
        let live = match progress {
            TtlWait::Reading => answers.object(0).and_then(|live| live.object.as_job()),
            TtlWait::Deleting => None,
        };
        let Some(live) = live else { return answers.last() };
        if time_left(live, now) != Some(Duration::ZERO) {
            return SyncResult::Done;
        }
        let uid = Some(live.meta.uid.clone());
        let options = DeleteOptions { uid, propagation: Propagation::Foreground, ..DeleteOptions::default() };
        out.send(Verb::Delete { key: key.clone(), options });
        SyncResult::Await(TtlWait::Deleting)
    }
}

/// The time until a Job is deleted. `None` if it has not finished, is kept forever, or is already
/// being deleted.
pub fn time_left(job: &Job, now: Time) -> Option<Duration> {
    let seconds = job.spec.ttl_seconds_after_finished.filter(|_| !job.meta.is_deleting())?;
    let finished = job.finished()?.last_transition_time?;
    Some((finished + Duration::from_secs(seconds)).since(now))
}
