//! Reads the history of a store as changes of keys, for watches.

use clustersim_base::Revision;
use clustersim_protocol::wire::etcd::{KeyRange, WatchEvent};

use super::Store;
use super::keys::{KeySlot, Version};

/// A change in the history. It refers to the store, so it costs little if no watch wants it.
pub struct KeyChange<'a> {
    store: &'a Store,
    slot: &'a KeySlot,
    version: &'a Version,
    previous: Option<&'a Version>,
}

impl KeyChange<'_> {
    pub fn key(&self) -> &str {
        &self.slot.key
    }

    pub fn revision(&self) -> Revision {
        self.version.modified
    }

    pub fn is_deletion(&self) -> bool {
        self.version.number == 0
    }

    /// The change as an event with the previous version of the key.
    pub fn event(&self) -> WatchEvent {
        let previous = self.previous.map(|previous| self.store.pair(self.slot, previous));
        WatchEvent { previous, ..self.event_without_previous() }
    }

    pub fn event_without_previous(&self) -> WatchEvent {
        WatchEvent { kv: self.store.pair(self.slot, self.version), deleted: self.is_deletion(), previous: None }
    }
}

impl Store {
    /// The changes from revision `from` on, in order. Panics if `from` has been compacted.
    #[inline]
    pub fn changes_since(&self, from: Revision) -> impl Iterator<Item = KeyChange<'_>> {
        assert!(
            from > self.compacted,
            "the history from revision {from} is gone: the store was compacted at {}",
            self.compacted
        );
        self.versions.since(from).map(|(slot, version, previous)| KeyChange { store: self, slot, version, previous })
    }

    /// Like [`Store::changes_since`], but as events, and only for these keys.
    pub fn events_since<'a>(&'a self, from: Revision, keys: &'a KeyRange) -> impl Iterator<Item = WatchEvent> + 'a {
        self.changes_since(from).filter(|change| keys.contains(change.key())).map(|change| change.event())
    }
}
