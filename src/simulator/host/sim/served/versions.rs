//! Decides whether the `resourceVersion` in a write of an old journal was outdated in its run.
//!
//! The order of the clients' own writes decides most cases. For the rest, the revision is converted
//! to one of this run: both stores differ by a constant, as long as no pod changes.

use clustersim_base::{Duration, Map, SortedMap, SortedSet, Time};
use clustersim_objects::Stored;
use clustersim_objects::{Key, Kind};
use clustersim_protocol::wire::fact::Subject;

use super::Run;
use crate::engine::plan::hindsight::{Hindsight, OldWrite};

/// How far a step of a pod may be from its time in the old run.
const SHIFT: Duration = Duration::from_secs(5);
/// The most revisions by which the stores drift apart for each fact about a pod (our estimate).
const DRIFT_PER_FACT: u64 = 3;
/// The drift by writes without facts, such as Events (our estimate).
const UNSEEN_DRIFT: u64 = 8;
/// A client that writes this soon after a read is taken to use what it has read.
const READ_TO_WRITE: Duration = Duration::from_secs(1);
/// Controllers react to a change of a pod within this time.
const RACE: Duration = Duration::from_millis(100);

#[derive(Default)]
pub(super) struct Versions {
    /// The times of the old run's samples that are still to come.
    due: SortedSet<Time>,
    /// The revision of this run at each earlier one.
    samples: SortedMap<Time, u64>,
    objects: Map<Key, Written>,
    /// The revisions of the old run whose counterparts in this one are certain.
    pairs: SortedMap<u64, u64>,
    /// The objects for which the answer was not certain.
    pub guessed: SortedSet<Key>,
}

/// The last change of an object by a client.
#[derive(Clone, Copy, Default)]
struct Written {
    /// The revisions of this run: when the latest write was sent, and before and after the change.
    sent_at: u64,
    before: u64,
    after: u64,
    /// The revisions of the old run up to this one are outdated.
    outdated: u64,
    /// No version of the object lies between `outdated` and the change.
    is_exact: bool,
    /// When a client has got the object since that change, and its revision then.
    read: Option<(Time, u64)>,
}

impl Versions {
    pub fn new(hindsight: &Hindsight) -> Versions {
        let due = hindsight.writes.iter().filter_map(|write| Some(write.sample_before?.0)).collect();
        Versions { due, ..Versions::default() }
    }

    pub fn next_sample(&self) -> Time {
        self.due.first().copied().unwrap_or(Time::NEVER)
    }

    pub fn take_samples(&mut self, run: &Run) {
        while self.next_sample() <= run.engine.now()
            && let Some(at) = self.due.pop_first()
        {
            self.samples.insert(at, run.engine.actors.observer().revision().get());
        }
    }

    /// The revision of an object, or 0. The observer knows no Leases.
    fn current(&self, run: &Run, key: &Key) -> u64 {
        let observed = run.engine.actors.observer().get(key).map(|stored| stored.revision.get());
        observed.or_else(|| Some(self.objects.get(key)?.after)).unwrap_or(0)
    }

    /// Notes and returns the revision of an object to which a write is sent.
    pub fn before_write(&mut self, run: &Run, key: &Key) -> u64 {
        let current = self.current(run, key);
        self.objects.entry(key.clone()).or_default().sent_at = current;
        current
    }

    pub fn note_read(&mut self, run: &Run, key: &Key) {
        self.objects.entry(key.clone()).or_default().read = Some((run.engine.now(), self.current(run, key)));
    }

    /// Whether the object has changed since the latest write was sent.
    pub fn has_moved(&self, run: &Run, key: &Key) -> bool {
        self.objects.get(key).is_some_and(|it| it.sent_at != self.current(run, key))
    }

    /// Notes an accepted write, which has `named` this revision of the old run.
    pub fn written(&mut self, stored: &Stored, named: Option<u64>, is_new: bool, old: &OldWrite) {
        let object = self.objects.entry(stored.key.clone()).or_default();
        if stored.revision.get() != object.sent_at {
            object.before = object.sent_at;
            object.read = None;
            object.after = stored.revision.get();
            object.outdated = object.outdated.max(old.store_revision).max(named.unwrap_or(0));
            object.is_exact = named.is_some() || (is_new && old.store_revision > 0);
        }
    }

    /// The revision of this run that corresponds to an old one, and how far that may be off.
    fn convert(&self, run: &Run, named: u64, old: &OldWrite) -> (u64, u64) {
        let sample = old.sample_before.and_then(|(at, revision)| Some((at, revision, *self.samples.get(&at)?)));
        let (since, old_revision, new_revision) = sample.unwrap_or_default();
        let pair = self.pairs.range(..=named).next_back().map(|(old, new)| (*old, *new));
        let (old_revision, new_revision) = pair.unwrap_or_default().max((old_revision, new_revision));
        let drift =
            DRIFT_PER_FACT * facts_about_pods(run, since - SHIFT, old.sample_after.unwrap_or(Time::NEVER) + SHIFT);
        (named.saturating_add(new_revision).saturating_sub(old_revision), drift)
    }

    /// Whether the object had changed since the revision that a write has `named`. Certain signs
    /// are tried first.
    pub fn was_outdated(&mut self, run: &Run, key: &Key, named: u64, old: &OldWrite) -> bool {
        let last = self.objects.get(key).copied().unwrap_or_default();
        let current = self.current(run, key);
        if named <= last.outdated {
            return true;
        }
        let (estimate, drift) = self.convert(run, named, old);
        let is_invented = estimate > 2 * run.engine.actors.observer().revision().get();
        if is_invented {
            return true;
        }
        let just_read = last
            .read
            .filter(|(at, read)| run.engine.now() < *at + READ_TO_WRITE && estimate + drift + UNSEEN_DRIFT >= *read);
        // A controller may have written between the read and the write, in either run.
        let is_contested =
            key.kind().number().is_some() && facts_about_pods(run, run.engine.now() - RACE, Time::NEVER) > 0;
        if is_contested || just_read.is_some_and(|(_, read)| read != current) {
            self.guessed.insert(key.clone());
            if old.is_retried || just_read.is_some() {
                return old.is_retried;
            }
        }
        if current == 0 {
            return false;
        }
        if just_read.is_some() || (current == last.after && last.is_exact) {
            self.pairs.insert(named, current);
            return false;
        }
        if estimate + drift + UNSEEN_DRIFT < current {
            return true;
        }
        if drift > 0 || ![last.before, current].contains(&estimate) {
            self.guessed.insert(key.clone());
        }
        let is_before_last_write = last.before > 0 && estimate.abs_diff(last.before) < estimate.abs_diff(last.after);
        estimate != current && (old.is_retried || estimate + drift < current || is_before_last_write)
    }
}

fn facts_about_pods(run: &Run, from: Time, until: Time) -> u64 {
    let facts = run.engine.recorder.facts();
    let within = facts[facts.partition_point(|entry| entry.at < from)..].iter().take_while(|entry| entry.at <= until);
    within.filter(|entry| matches!(&entry.fact.subject, Subject::Object(key) if key.kind() == Kind::Pod)).count() as u64
}
