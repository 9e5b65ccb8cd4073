//! The log of a member: the entries after an offset, and three positions in it (written, durable
//! and committed). A snapshot or the state machine's own file holds the entries before the offset.

use std::collections::VecDeque;

use clustersim_base::planted::{Bug, Planted};
use clustersim_base::{Index, Term};
use clustersim_protocol::wire::raft::{Entries, Entry};

/// Number of recent batches that are kept. One is being written while the previous ones are being
/// committed.
const RECENT: usize = 8;

/// A non-empty batch of consecutive entries.
#[derive(Clone)]
struct Batch {
    entries: Entries,
    /// The size of the entries in a message, if it was computed.
    bytes: Option<usize>,
}

impl Batch {
    fn first(&self) -> Index {
        self.entries[0].index
    }

    fn last(&self) -> Index {
        self.entries[self.entries.len() - 1].index
    }
}

/// The log of one member.
///
/// Invariants: `offset <= stable <= written <= last_index` and `offset <= committed <= last_index`.
#[derive(Clone, Default)]
pub struct Log {
    /// Index and term of the last entry that was removed from the front.
    offset: Index,
    offset_term: Term,
    entries: VecDeque<Entry>,
    /// Recently shared batches, equal to the entries in the log. The entries sent to one follower
    /// are usually also sent to the others, written to disk, and committed next.
    recent: VecDeque<Batch>,
    written: Index,
    stable: Index,
    committed: Index,
}

impl Log {
    /// Creates an empty log that starts after a snapshot.
    pub fn after(index: Index, term: Term) -> Log {
        Log { offset: index, offset_term: term, written: index, stable: index, committed: index, ..Log::default() }
    }

    pub fn offset(&self) -> Index {
        self.offset
    }

    pub fn last_index(&self) -> Index {
        Index(self.offset.0 + self.entries.len() as u64)
    }

    pub fn last_term(&self) -> Term {
        self.entries.back().map_or(self.offset_term, |entry| entry.term)
    }

    pub fn committed(&self) -> Index {
        self.committed
    }

    /// The last entry that is durable and survives a crash.
    pub fn stable(&self) -> Index {
        self.stable
    }

    /// The term of an entry; `None` if the entry is not in the log.
    pub fn term(&self, index: Index) -> Option<Term> {
        if index == self.offset { Some(self.offset_term) } else { self.entry(index).map(|entry| entry.term) }
    }

    pub fn entry(&self, index: Index) -> Option<&Entry> {
        let at = index.0.checked_sub(self.offset.0 + 1)?;
        self.entries.get(at as usize)
    }

    /// The entries `from..=to`. Panics if `from` has been removed.
    pub fn range(&self, from: Index, to: Index) -> impl Iterator<Item = &Entry> {
        assert!(from > self.offset, "entry {from} has been removed: the log starts after {}", self.offset);
        let (from, to) = (from.0 - self.offset.0 - 1, to.0 - self.offset.0);
        self.entries.range((from as usize).min(to as usize)..to as usize)
    }

    /// Whether a log with this last entry is at least as up to date as this one (paper, section
    /// 5.4.1).
    pub fn is_up_to_date(&self, last_index: Index, last_term: Term) -> bool {
        (last_term, last_index) >= (self.last_term(), self.last_index())
    }

    /// Appends an entry. Its index must directly follow the last one.
    pub fn append(&mut self, entry: Entry) {
        assert_eq!(entry.index, self.last_index().next(), "the entry does not directly follow the last one");
        self.entries.push_back(entry);
    }

    /// Appends entries from the leader (paper, figure 2). Replaces a conflicting suffix. Returns
    /// the last index that now matches the leader's log, or `Err` if the previous entry is missing.
    pub fn try_append(
        &mut self,
        previous_index: Index,
        previous_term: Term,
        entries: &Entries,
        planted: Planted,
    ) -> Result<Index, ()> {
        if self.term(previous_index) != Some(previous_term) {
            return Err(());
        }
        let matched = Index(previous_index.0 + entries.len() as u64);
        let conflict = entries.iter().position(|entry| self.term(entry.index) != Some(entry.term));
        if let Some(mut first) = conflict {
            if planted.has(Bug::ConflictNotTruncated) {
                first = entries.iter().position(|entry| entry.index > self.last_index()).unwrap_or(entries.len());
            } else {
                self.truncate(entries[first].index);
            }
            entries[first..].iter().for_each(|entry| self.append(entry.clone()));
            if first == 0 {
                self.keep_recent(Batch { entries: entries.clone(), bytes: None });
            }
        }
        Ok(matched)
    }

    /// Removes the entries from index `from` on.
    fn truncate(&mut self, from: Index) {
        assert!(from > self.committed, "cannot remove entry {from}: entries up to {} are committed", self.committed);
        self.entries.truncate((from.0 - self.offset.0 - 1) as usize);
        self.recent.retain(|run| run.last() < from);
        self.written = self.written.min(from.previous());
        self.stable = self.stable.min(from.previous());
    }

    /// Returns the last entry at or before `index` whose term is at most `term`: its index and
    /// term. No later entry can match a log whose entry at `index` has this term. This skips whole
    /// terms of a conflict (paper, end of section 5.3).
    pub fn find_conflict(&self, index: Index, term: Term) -> (Index, Option<Term>) {
        let mut at = index;
        loop {
            match self.term(at) {
                Some(found) if found > term => at = at.previous(),
                other => return (at, other),
            }
        }
    }

    /// Advances the commit index. Returns `false` if it is already there.
    pub fn commit_to(&mut self, index: Index) -> bool {
        if index <= self.committed {
            return false;
        }
        assert!(
            index <= self.last_index(),
            "commit index {index} is beyond the last entry {}: entries have been lost",
            self.last_index()
        );
        self.committed = index;
        true
    }

    /// Returns the entries that have not been written yet and marks them as written.
    pub fn take_unwritten(&mut self) -> Entries {
        let (from, to) = (self.written.next(), self.last_index());
        self.written = to;
        if from > to {
            return Entries::default();
        }
        if let Some(run) = self.find(from, to) {
            return run.entries.clone();
        }
        let entries: Entries = self.range(from, to).cloned().collect();
        self.keep_recent(Batch { entries: entries.clone(), bytes: None });
        entries
    }

    /// Returns entries from `from` on, as many as fit into `bytes_max`, but at least one if there
    /// is any. Heartbeats of nodes take no room.
    pub fn message(&mut self, from: Index, bytes_max: usize) -> Entries {
        let last = self.last_index();
        if from > last {
            return Entries::default();
        }
        if let Some(run) = self.find(from, last).filter(|run| run.bytes.is_some_and(|bytes| bytes <= bytes_max)) {
            return run.entries.clone();
        }
        let (mut bytes, mut count) = (0, 0);
        for entry in self.range(from, last) {
            let more = if entry.is_heartbeat() { bytes } else { bytes + entry.size() };
            if count > 0 && more > bytes_max {
                break;
            }
            (bytes, count) = (more, count + 1);
        }
        let entries: Entries = self.range(from, Index(from.0 + count - 1)).cloned().collect();
        self.keep_recent(Batch { entries: entries.clone(), bytes: Some(bytes) });
        entries
    }

    /// Appends the entries `from..=to` to `runs` in batches, reusing shared ones where possible.
    pub fn runs(&self, mut from: Index, to: Index, runs: &mut Vec<Entries>) {
        while from <= to {
            let known = self.recent.iter().rev().find(|run| run.first() == from && run.last() <= to);
            let run = known.map_or_else(
                || {
                    let next = self.recent.iter().map(Batch::first).filter(|first| *first > from).min();
                    self.range(from, next.map_or(to, |next| next.previous().min(to))).cloned().collect()
                },
                |run| run.entries.clone(),
            );
            from = Index(from.0 + run.len() as u64);
            runs.push(run);
        }
    }

    fn find(&self, first: Index, last: Index) -> Option<&Batch> {
        self.recent.iter().rev().find(|run| run.first() == first && run.last() == last)
    }

    fn keep_recent(&mut self, run: Batch) {
        if self.recent.len() == RECENT {
            self.recent.pop_front();
        }
        self.recent.push_back(run);
    }

    pub fn has_unwritten(&self) -> bool {
        self.written < self.last_index()
    }

    /// Marks all written entries as durable. Entries that were replaced in the meantime are not
    /// affected.
    pub fn written_is_stable(&mut self) {
        self.stable = self.written;
    }

    /// The state up to this entry is stored elsewhere. Removes the entries up to it, and also those
    /// after it unless they belong to the same log.
    pub fn begin_after(&mut self, index: Index, term: Term) {
        if self.term(index) == Some(term) {
            self.commit_to(index);
            self.compact(index);
        } else if index > self.offset {
            *self = Log::after(index, term);
        }
    }

    /// Removes the entries up to `index`, which a snapshot holds.
    pub fn compact(&mut self, index: Index) {
        assert!(index <= self.committed, "a snapshot at {index} is beyond the commit index {}", self.committed);
        let Some(term) = self.term(index) else { return };
        self.entries.drain(..(index.0 - self.offset.0) as usize);
        (self.offset, self.offset_term) = (index, term);
    }
}

/// Reads a log from disk. A record replaces earlier records with the same indexes.
pub fn replay(log: &mut Log, entries: &[Entry]) {
    for entry in entries {
        if entry.index <= log.offset {
            continue;
        }
        if entry.index <= log.last_index() {
            log.entries.truncate((entry.index.0 - log.offset.0 - 1) as usize);
        }
        log.append(entry.clone());
    }
    (log.written, log.stable) = (log.last_index(), log.last_index());
}
