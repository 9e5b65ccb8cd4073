//! Compact storage for the versions of keys. A run has millions of versions, and every member
//! stores them.
//!
//! All changes are appended to one history, in order. Each change has a link to the previous change
//! of the same key. Nothing is moved or resized later, and each version is stored once. Every key
//! has a slot, which contains all that a put needs: the fields of the
//! newest version on which the next one depends, and the position of that version. The state of a
//! key at the last compaction is stored separately, if the key still has it or has changed since.

use std::collections::VecDeque;

use clustersim_base::name::same_text;
use clustersim_base::{Cause, Revision};
use clustersim_protocol::wire::etcd::{StoreKey, Value};

use super::leases::LeaseRef;

/// One version of a key.
#[derive(Clone)]
pub(super) struct Version {
    pub value: Value,
    pub modified: Revision,
    /// 0 for a deletion.
    pub created: Revision,
    pub cause: Cause,
    /// How often the key was written since it was created; 0 for a deletion. 32 bits are enough,
    /// because no run writes a key four billion times.
    pub number: u32,
    pub lease: LeaseRef,
}
const _: () = assert!(size_of::<Version>() == 40 && size_of::<KeySlot>() == 40 && size_of::<Change>() == 48);

impl Version {
    /// Returns the version unless it is a deletion.
    fn live(&self) -> Option<&Version> {
        (self.number > 0).then_some(self)
    }
}

/// A key and the fields of its newest version on which the next version depends.
#[derive(Clone)]
pub(super) struct KeySlot {
    pub key: StoreKey,
    /// The newest version's number; 0 if the key doesn't exist.
    pub number: u32,
    pub created: Revision,
    pub lease: LeaseRef,
    /// The position of the newest version in the history. If it is no longer there, the newest
    /// version is in `Versions::bases`, if there is one.
    position: u64,
}

impl KeySlot {
    pub fn new(key: StoreKey) -> KeySlot {
        KeySlot { key, number: 0, created: Revision::ZERO, lease: LeaseRef::NONE, position: 0 }
    }

    pub fn has_key(&self, key: &str) -> bool {
        same_text(&self.key, key)
    }

    pub fn is_live(&self) -> bool {
        self.number > 0
    }

    fn set(&mut self, newest: &Version, position: u64) {
        (self.number, self.created, self.lease, self.position) =
            (newest.number, newest.created, newest.lease, position);
    }
}

/// A change of a key in the history.
#[derive(Clone)]
struct Change {
    version: Version,
    slot: u32,
    /// The distance to the previous change of the same key; 0 if this is the first.
    distance: u32,
}

impl Change {
    /// The position of the key's previous change, given the position of this one; 0 if this is the
    /// first.
    fn earlier(&self, position: u64) -> u64 {
        if self.distance > 0 { position - u64::from(self.distance) } else { 0 }
    }
}

/// Number of changes per chunk. Large enough that there are few chunks, and small enough that a
/// small store needs little memory.
const CHUNK: usize = 64;

/// All changes after the last compaction, in order (main revision, then sub-revision). Positions
/// are counted from 1 and never reused.
#[derive(Clone)]
struct History {
    chunks: VecDeque<Vec<Change>>,
    /// Number of changes in the first chunk that have been removed.
    over: usize,
    /// The position of the first remaining change.
    start: u64,
    len: usize,
}

impl Default for History {
    fn default() -> History {
        History { chunks: VecDeque::new(), over: 0, start: 1, len: 0 }
    }
}

impl History {
    fn get(&self, nth: usize) -> &Change {
        let at = self.over + nth;
        &self.chunks[at / CHUNK][at % CHUNK]
    }

    /// The change at a position, if it is still there.
    fn at(&self, position: u64) -> Option<&Change> {
        position.checked_sub(self.start).map(|nth| self.get(nth as usize))
    }

    fn push(&mut self, change: Change) {
        if self.chunks.back().is_none_or(|last| last.len() == CHUNK) {
            self.chunks.push_back(Vec::with_capacity(CHUNK));
        }
        self.chunks.back_mut().expect("a chunk with free space exists").push(change);
        self.len += 1;
    }

    /// Removes the first change.
    fn pop(&mut self) {
        (self.over, self.start, self.len) = (self.over + 1, self.start + 1, self.len - 1);
        if self.over == CHUNK {
            self.chunks.pop_front();
            self.over = 0;
        }
    }

    /// The changes from revision `from` on, with their positions.
    #[inline]
    fn since(&self, from: Revision) -> impl Iterator<Item = (u64, &Change)> {
        let (mut first, mut last) = (0, self.len);
        // Check the last few changes first, because the newest revision is read after every applied
        // entry.
        while last > first && self.len - last < 4 && self.get(last - 1).version.modified >= from {
            last -= 1;
        }
        if self.len - last == 4 {
            while first < last {
                let middle = first.midpoint(last);
                if self.get(middle).version.modified < from { first = middle + 1 } else { last = middle }
            }
        }
        (last..self.len).map(|nth| (self.start + nth as u64, self.get(nth)))
    }
}

/// The versions of all keys since the last compaction.
#[derive(Clone, Default)]
pub(super) struct KeyVersions {
    pub slots: Vec<KeySlot>,
    history: History,
    /// The versions of keys as of the last compaction, by slot.
    bases: Vec<Option<Version>>,
}

impl KeyVersions {
    /// Makes room for so many keys, and for some that will follow.
    pub fn reserve(&mut self, keys: usize) {
        self.slots.reserve(keys + keys / 8);
        self.bases.reserve(keys + keys / 8);
    }

    pub fn slot(&self, slot: u32) -> &KeySlot {
        &self.slots[slot as usize]
    }

    /// The newest version of a key; `None` if the key doesn't exist.
    pub fn live(&self, slot: u32) -> Option<&Version> {
        if self.slot(slot).is_live() { self.newest(slot) } else { None }
    }

    /// The version of a key at `revision`; `None` if the key did not exist then.
    pub fn at(&self, slot: u32, revision: Revision) -> Option<&Version> {
        // Start with the newest version, because most queries are for it.
        self.back_from(slot).find(|version| version.modified <= revision).and_then(Version::live)
    }

    fn newest(&self, slot: u32) -> Option<&Version> {
        self.version(slot, self.slot(slot).position)
    }

    /// The version at a position of the history. If the position is no longer there, the key's
    /// version as of the last compaction.
    fn version(&self, slot: u32, position: u64) -> Option<&Version> {
        self.history
            .at(position)
            .map_or_else(|| self.bases.get(slot as usize)?.as_ref(), |change| Some(&change.version))
    }

    /// The versions of a key, newest first.
    pub fn back_from(&self, slot: u32) -> impl Iterator<Item = &Version> {
        let earlier = move |at: &u64| self.history.at(*at).map(|change| change.earlier(*at));
        std::iter::successors(Some(self.slot(slot).position), earlier).map_while(move |at| self.version(slot, at))
    }

    /// The changes from revision `from` on, in order: the slot, the new version and the previous
    /// version.
    #[inline]
    pub fn since(&self, from: Revision) -> impl Iterator<Item = (&KeySlot, &Version, Option<&Version>)> {
        self.history.since(from).map(|(position, change)| {
            let before = self.version(change.slot, change.earlier(position)).and_then(Version::live);
            (self.slot(change.slot), &change.version, before)
        })
    }

    /// Sets the version of a key as of the last compaction.
    pub fn set_base(&mut self, slot: u32, version: Version) {
        self.slots[slot as usize].set(&version, 0);
        self.bases.resize(self.slots.len(), None);
        self.bases[slot as usize] = Some(version);
    }

    /// Adds a new version of a key.
    pub fn change(&mut self, at: u32, version: Version) {
        let KeyVersions { slots, history, .. } = self;
        let slot = &mut slots[at as usize];
        let next = history.start + history.len as u64;
        let distance = if slot.position >= history.start { next - slot.position } else { 0 };
        let distance = u32::try_from(distance).expect("the history holds fewer than 2^32 changes");
        slot.set(&version, next);
        history.push(Change { version, slot: at, distance });
    }

    /// Removes the oldest change from the history if it is not after `revision`, as part of a
    /// compaction at that revision. Calls `gone` for each version that becomes unreachable. Returns
    /// the slot and whether it is now empty, or `None` if there is no such change.
    ///
    /// If `drops` returns true for the change's version, not even the newest version at the
    /// compacted revision is kept. This is for a planted bug.
    pub fn drop_oldest(
        &mut self,
        revision: Revision,
        drops: impl Fn(&Version) -> bool,
        mut gone: impl FnMut(&StoreKey, &Version),
    ) -> Option<(u32, bool)> {
        let KeyVersions { slots, history, bases } = self;
        if history.len == 0 {
            return None;
        }
        let Change { version, slot: at, .. } = history.get(0);
        if version.modified > revision {
            return None;
        }
        if bases.len() < slots.len() {
            bases.resize(slots.len(), None);
        }
        let (at, slot) = (*at, &mut slots[*at as usize]);
        if let Some(before) = bases[at as usize].take() {
            gone(&slot.key, &before);
        }
        let is_kept = version.number > 0 && !drops(version);
        if is_kept {
            bases[at as usize] = Some(version.clone());
        } else {
            gone(&slot.key, version);
        }
        let is_empty = slot.position == history.start && !is_kept;
        if is_empty {
            *slot = KeySlot::new(slot.key.clone());
        }
        history.pop();
        Some((at, is_empty))
    }
}
