//! Replays the journal of a version with other rules, so that each write has its old outcome.
//!
//! Any corrected rule shifts times, revisions and random names. So this replay acts as the clients
//! would have: it sends inputs in order and never early, waits for answers, uses today's
//! [names](super::names) and [versions](super::versions) of the objects, and repeats a write until
//! the cluster is ready for it. A write that was refused stays without effect.
//!
//! An `Edition` is only for a new check that would refuse the writes of older journals.

use std::sync::Arc;

use clustersim_base::Cause;
use clustersim_base::words::some_of;
use clustersim_base::{Duration, Name, SortedMap, SortedSet, Time};
use clustersim_clients::outside::ReplayMark;
use clustersim_protocol::wire::api::{ApiResponse, Body, Reason, Verb};
use clustersim_protocol::wire::submission::{Change, Submission};

use super::names::Names;
use super::versions::Versions;
use super::{OutsideInput, Run};
use crate::engine::plan::Served;
use crate::engine::plan::hindsight::{Hindsight, OldOutcome, OldWrite, precondition};

/// How long the next input waits for the answer to a write. Clients may also write in parallel.
const ANSWER_TIME: Duration = Duration::from_millis(100);
const LONGEST_RETRY: Duration = Duration::from_secs(1);
const FIRST_RETRY: Duration = Duration::from_millis(20);
/// How much later than in the old run the cluster may be ready for an input.
const PATIENCE: Duration = Duration::from_secs(30);

pub(in crate::host::sim) struct Adapter {
    inputs: Arc<[(Time, OutsideInput)]>,
    end: Time,
    hindsight: Arc<Hindsight>,
    /// The numbers of the inputs and of the writes that have been passed.
    passed: usize,
    writes: usize,
    /// The ids that the journal's requests have in this run.
    ids: Vec<u64>,
    /// The writes without a final answer, by their ids.
    open: SortedMap<u64, OpenWrite>,
    names: Names,
    versions: Versions,
    /// The objects of the writes that have lost their effect.
    lost: SortedSet<String>,
}

struct OpenWrite {
    /// The write as the journal has it.
    submission: Submission,
    old: OldWrite,
    is_refused: bool,
    cause: Cause,
    /// Later inputs wait until this time.
    holds_until: Time,
    retry_at: Time,
    retry_after: Duration,
    give_up_at: Time,
}

impl Adapter {
    /// `None` if the journal can be replayed as it is.
    pub fn new(served: &Served) -> Option<Adapter> {
        let hindsight = served.hindsight.clone()?;
        Some(Adapter {
            inputs: served.inputs.clone(),
            end: served.end.unwrap_or(Time::NEVER),
            passed: 0,
            writes: 0,
            ids: Vec::new(),
            open: SortedMap::new(),
            names: Names::new(&hindsight),
            versions: Versions::new(&hindsight),
            lost: SortedSet::new(),
            hindsight,
        })
    }

    pub fn run_until(&mut self, run: &mut Run, until: Time) {
        loop {
            self.versions.take_samples(run);
            for answer in run.outside().take_answers() {
                self.answered(run, answer);
            }
            let mut next = self.act(run).min(self.versions.next_sample());
            if !self.open.is_empty() {
                next = next.min(run.engine.next_event());
            }
            // The last inputs may be late, too.
            let is_unfinished =
                until >= self.end && (self.passed < self.inputs.len() || self.holds_until() > run.engine.now());
            if next > until && !is_unfinished {
                break;
            }
            run.engine.run_until(next.max(run.engine.now()));
        }
        run.engine.run_until(until.max(run.engine.now()));
    }

    fn holds_until(&self) -> Time {
        self.open.values().map(|write| write.holds_until).max().unwrap_or_default()
    }

    /// Repeats a write or passes the next input, if one is due. Returns when to act again.
    fn act(&mut self, run: &mut Run) -> Time {
        let now = run.engine.now();
        let (retry_at, id) =
            self.open.iter().map(|(id, write)| (write.retry_at, *id)).min().unwrap_or((Time::NEVER, 0));
        if retry_at <= now
            && let Some(write) = self.open.remove(&id)
        {
            self.send(run, write);
            return now;
        }
        let Some((at, input)) = self.inputs.get(self.passed) else { return retry_at };
        let due = if matches!(input, OutsideInput::Reply(..)) { *at } else { self.holds_until().max(*at) };
        if due > now {
            return due.min(retry_at);
        }
        let give_up_at = *at + PATIENCE;
        match input.clone() {
            OutsideInput::Request(Verb::Submit(submission)) => self.begin_write(run, *submission, give_up_at),
            OutsideInput::Request(mut verb) => {
                if let Verb::Get { key, .. } = &mut verb {
                    *key = self.names.key(run, key);
                    self.versions.note_read(run, key);
                } else if let Verb::CancelWatch { watch } = &mut verb {
                    *watch = self.ids.get(watch.saturating_sub(1) as usize).copied().unwrap_or(0);
                }
                self.ids.push(run.feed(now, OutsideInput::Request(verb)));
            }
            reply @ OutsideInput::Reply(..) => {
                if run.feed(now, reply) == 0 && now < give_up_at {
                    return run.engine.next_event().min(retry_at).min(give_up_at);
                }
            }
            OutsideInput::Exit(mut container, code) => {
                container.pod = self.names.today(run, &container.pod).unwrap_or(container.pod);
                run.feed(now, OutsideInput::Exit(container, code));
            }
            OutsideInput::Touch(mut touch) => {
                touch.container.pod = self.names.today(run, &touch.container.pod).unwrap_or(touch.container.pod);
                run.feed(now, OutsideInput::Touch(touch));
            }
            other @ (OutsideInput::Faults(_)
            | OutsideInput::Hit(_)
            | OutsideInput::Reader(_)
            | OutsideInput::BeginStep(_)
            | OutsideInput::EndFault(_)
            | OutsideInput::AddNode(_)
            | OutsideInput::Docker(..)
            | OutsideInput::HostFaults(_)) => _ = run.feed(now, other),
        }
        self.passed += 1;
        now
    }

    fn begin_write(&mut self, run: &mut Run, mut submission: Submission, give_up_at: Time) {
        let old = self.hindsight.writes.get(self.writes).copied().unwrap_or_default();
        self.writes += 1;
        let key = self.names.key(run, &submission.key);
        let is_refused = match (old.outcome, precondition(&mut submission.change)) {
            (OldOutcome::Refused, _) => true,
            (OldOutcome::Accepted, _) | (_, None) => false,
            (OldOutcome::Found | OldOutcome::Unknown, Some((revision, _))) => {
                self.versions.was_outdated(run, &key, revision, &old)
            }
        };
        let holds_until = run.engine.now() + ANSWER_TIME;
        let id = self.send(
            run,
            OpenWrite {
                submission,
                old,
                is_refused,
                cause: Cause::NONE,
                holds_until,
                retry_at: Time::NEVER,
                retry_after: FIRST_RETRY,
                give_up_at,
            },
        );
        self.ids.push(id);
    }

    fn send(&mut self, run: &mut Run, mut write: OpenWrite) -> u64 {
        let now = run.engine.now();
        let mut submission = self.names.translated(run, &write.submission);
        let current = self.versions.before_write(run, &submission.key);
        if let Some((_, field)) = precondition(&mut submission.change) {
            // No object has the first revision.
            *field = if write.is_refused { 1 } else { current.max(1) }.to_string().into();
        }
        let id = run.feed(now, OutsideInput::Request(Verb::Submit(Box::new(submission))));
        if std::mem::replace(&mut write.retry_at, Time::NEVER) != Time::NEVER {
            run.outside().mark(id, ReplayMark::Repeated(write.cause));
        } else {
            if write.is_refused {
                run.outside().mark(id, ReplayMark::Refused);
            }
            run.engine.run_until(now);
            write.cause = run.outside().last_write;
        }
        self.open.insert(id, write);
        id
    }

    fn answered(&mut self, run: &Run, ApiResponse { id, body }: ApiResponse) {
        let Some(mut write) = self.open.remove(&id).filter(|write| !write.is_refused && !write.submission.is_dry_run)
        else {
            return;
        };
        let revision = precondition(&mut write.submission.change).map(|(revision, _)| revision);
        if let Body::Submitted(done) = &body {
            let is_new = matches!(write.submission.change, Change::Create(_));
            self.versions.written(&done.stored, revision, is_new, &write.old);
        }
        let Body::Error(error) = body else { return };
        let was_better = write.old.outcome == OldOutcome::Accepted
            || (error.reason == Reason::NotFound && write.old.outcome == OldOutcome::Found)
            || (error.reason == Reason::Conflict
                && revision.is_some()
                && self.versions.has_moved(run, &self.names.key(run, &write.submission.key)));
        if was_better && run.engine.now() < write.give_up_at {
            write.retry_at = run.engine.now() + write.retry_after;
            write.retry_after = (write.retry_after * 2).min(LONGEST_RETRY);
            write.holds_until = write.give_up_at;
            if error.reason == Reason::Conflict && write.old.outcome != OldOutcome::Accepted {
                self.versions.guessed.insert(write.submission.key.clone());
            }
            self.open.insert(id, write);
        } else if was_better {
            self.lost.insert(write.submission.key.to_string());
        }
    }

    /// The assumptions of the replay, for the record.
    pub fn doubts(&self) -> Vec<Name> {
        let mut doubts = Vec::new();
        if !self.lost.is_empty() {
            let objects = some_of(self.lost.iter().cloned());
            doubts.push(
                format!("writes to {objects} are refused, unlike in the version that recorded the journal").into(),
            );
        }
        if !self.versions.guessed.is_empty() {
            let objects = some_of(self.versions.guessed.iter().map(ToString::to_string));
            doubts.push(
                format!("another version recorded the journal, so the conflicts of writes to {objects} are estimated")
                    .into(),
            );
        }
        doubts
    }
}
