//! Invariant 15, as clients see it.
//!
//! A watch of all keys of the load generator delivers every revision that changed one of them,
//! completely, once and in order, starting with the watch's first revision. This holds even if the
//! watch moves to another member. Each event carries the key's previous version, which also shows
//! whether the key is new. A bookmark confirms that no event is missing up to its revision.

use clustersim_base::{Map, Revision};
use clustersim_protocol::wire::etcd::WatchEvent;
use clustersim_protocol::wire::history::{Key, Written};

use super::log::Log;
use crate::engine::checks::{Breach, breach};

/// The number of a client and the number of its watch.
type Name = (u32, u32);

/// The progress of all watches of the load generator's clients.
#[derive(Clone, Default)]
pub struct Watches {
    watches: Map<Name, Watch>,
}

#[derive(Clone)]
struct Watch {
    /// All events before this revision have been delivered.
    next: Revision,
    /// The index in the log of the first change that has not been delivered.
    place: usize,
}

impl Watches {
    pub fn begins(&mut self, name: Name, from: Revision, log: &Log) {
        // The watch starts "from now on". Assume the newest revision; the first event shows the
        // real start.
        let from = if from == Revision::ZERO { log.newest().next() } else { from };
        self.watches.insert(name, Watch { next: from, place: log.place(from) });
    }

    pub fn saw(&mut self, name: Name, events: &[WatchEvent], log: &Log, violations: &mut Vec<Breach>) {
        let Some(watch) = self.watches.get_mut(&name) else { return };
        for events in events.chunk_by(|one, other| one.kv.mod_revision == other.kv.mod_revision) {
            if let Err(wrong) = watch.revision(events, log) {
                violations.push(breach!("watch {} of client {}: {wrong}", name.1, name.0));
                return;
            }
        }
    }

    pub fn complete(&mut self, name: Name, revision: Revision, log: &Log, violations: &mut Vec<Breach>) {
        let Some(watch) = self.watches.get_mut(&name) else { return };
        let mut wrong = |what: String| violations.push(breach!("watch {} of client {}: {what}", name.1, name.0));
        if revision > log.newest() {
            wrong(format!("complete up to revision {revision}, but the newest applied revision is {}", log.newest()));
        }
        match watch.expected(log) {
            Some(missing) if missing <= revision => {
                wrong(format!("complete up to revision {revision}, but {missing} was never delivered"))
            }
            _ => watch.next = watch.next.max(revision.next()),
        }
    }

    pub fn compacted(&mut self, name: Name, compact_revision: Revision, log: &Log, violations: &mut Vec<Breach>) {
        let Some(watch) = self.watches.remove(&name) else { return };
        if watch.next > compact_revision || compact_revision > log.newest() {
            let (next, newest) = (watch.next, log.newest());
            violations.push(breach!(
                "watch {} of client {}: cancelled because of a compaction at {compact_revision}, \
                 but its next revision was {next} of {newest}",
                name.1,
                name.0
            ));
        }
    }
}

impl Watch {
    /// The next revision that the watch must deliver, or `None` if there is none yet. The watch may
    /// have started before that revision existed.
    fn expected(&mut self, log: &Log) -> Option<Revision> {
        while log.revision(self.place).is_some_and(|revision| revision < self.next) {
            self.place += 1;
        }
        log.revision(self.place)
    }

    fn revision(&mut self, events: &[WatchEvent], log: &Log) -> Result<(), String> {
        let revision = events[0].kv.mod_revision;
        if revision > log.newest() {
            return Err(format!("revision {revision}, but the newest applied revision is {}", log.newest()));
        }
        if revision < self.next {
            return Err(format!("revision {revision} after revision {}", self.next.0.saturating_sub(1)));
        }
        match self.expected(log) {
            Some(expected) if expected == revision => {}
            Some(expected) if expected < revision => {
                return Err(format!("skips revision {expected}: received {revision}"));
            }
            _ => return Err(format!("revision {revision}, which changed nothing")),
        }
        let changed = log.keys_of(self.place);
        if changed.len() != events.len() {
            return Err(format!(
                "revision {revision} changed {} keys, but the watch received {}",
                changed.len(),
                events.len()
            ));
        }
        for (nth, event) in events.iter().enumerate() {
            let kv = &event.kv;
            let known = Key::of(&kv.key)
                .filter(|key| changed.contains(key) && !events[..nth].iter().any(|other| other.kv.key == kv.key));
            let Some(key) = known else {
                return Err(format!("revision {revision} did not change {}, or only once", kv.key));
            };
            let new = log.at(key, revision).expect("the log has a version of every changed key");
            let value = if event.deleted { None } else { Written::of(&kv.value) };
            if event.deleted != new.value.is_none()
                || (value, kv.version, kv.create_revision) != (new.value, new.version, new.create)
            {
                return Err(format!("revision {revision} of {} was delivered as a different change", kv.key));
            }
            let old = log.at(key, Revision(revision.0 - 1)).filter(|old| old.value.is_some());
            let delivered =
                event.previous.as_ref().map(|previous| (previous.mod_revision, Written::of(&previous.value)));
            if delivered != old.map(|old| (old.revision, old.value)) {
                return Err(format!("revision {revision} of {} was delivered with a wrong previous version", kv.key));
            }
        }
        (self.next, self.place) = (revision.next(), self.place + 1);
        Ok(())
    }
}
