//! The history of the load generator's keys. Each revision is added when the first member applies
//! it.
//!
//! Checks invariant 12: the revision that creates a key is its create revision, each change
//! increases its version by one, and all changes of a transaction have the same revision, which no
//! other transaction has.

use clustersim_base::{Map, Revision, SortedMap};
use clustersim_protocol::wire::etcd::{Applied, KeyValue, StoreSnapshot};
use clustersim_protocol::wire::history::{Key, Written};

use crate::engine::checks::{Breach, breach};

/// The state of a key from a revision on. `value` is `None` if that revision deleted the key.
#[derive(Clone, Debug)]
pub struct LoggedVersion {
    pub revision: Revision,
    pub value: Option<Written>,
    pub create: Revision,
    /// 0 after a deletion.
    pub version: u64,
}

/// All versions of the load generator's keys, by key and by revision.
#[derive(Clone)]
pub struct Log {
    newest: Revision,
    keys: Map<Key, Vec<LoggedVersion>>,
    /// The revisions that changed keys of the load generator. The number is the index in `changed`
    /// of the revision's first key.
    revisions: Vec<(Revision, usize)>,
    changed: Vec<Key>,
}

impl Default for Log {
    /// An empty etcd store has revision 1.
    fn default() -> Log {
        Log { newest: Revision(1), keys: Map::default(), revisions: Vec::new(), changed: Vec::new() }
    }
}

impl Log {
    pub fn from_snapshot(snapshot: &StoreSnapshot) -> Log {
        let mut log = Log { newest: snapshot.revision, ..Log::default() };
        for kv in &snapshot.kvs {
            if let Some(key) = Key::of(&kv.key) {
                log.keys.insert(key, vec![version(kv)]);
            }
        }
        log
    }

    /// The store begins with other keys, up to this revision.
    pub fn preload(&mut self, revision: Revision) {
        self.newest = self.newest.max(revision);
    }

    /// The newest revision. It may have changed other keys.
    pub fn newest(&self) -> Revision {
        self.newest
    }

    pub fn applied(&mut self, applied: &Applied, violations: &mut Vec<Breach>) {
        self.newest = self.newest.max(applied.revision);
        let first = self.changed.len();
        for event in &applied.events {
            let Some(key) = Key::of(&event.kv.key) else { continue };
            let new = version(&event.kv);
            let versions = self.keys.entry(key).or_default();
            let live = versions.last().filter(|last| last.value.is_some());
            let mut wrong =
                |what: String| violations.push(breach!("revision {} of key {}: {what}", applied.revision, key.0));
            let expected = if event.deleted {
                (Revision::ZERO, 0)
            } else {
                live.map_or((applied.revision, 1), |live| (live.create, live.version + 1))
            };
            if new.revision != applied.revision {
                wrong(format!("its mod revision is {}", new.revision));
            }
            if (event.kv.create_revision, event.kv.version) != expected {
                let (create, version) = expected;
                wrong(format!(
                    "it has version {}, created at {}, but should have version {version}, created at {create}",
                    new.version, new.create
                ));
            }
            if event.deleted && live.is_none() {
                wrong("it was deleted, but did not exist".to_owned());
            }
            if event.previous.as_ref().map(|previous| previous.mod_revision) != live.map(|live| live.revision) {
                wrong("it has a wrong previous version".to_owned());
            }
            if self.changed[first..].contains(&key) {
                wrong("it was changed twice".to_owned());
            }
            versions.push(new);
            self.changed.push(key);
        }
        if self.changed.len() > first {
            self.revisions.push((applied.revision, first));
        }
    }

    /// The version of a key at a revision; `None` if the key has not existed before.
    pub fn at(&self, key: Key, revision: Revision) -> Option<&LoggedVersion> {
        let versions = self.keys.get(&key)?;
        let is_old_enough = |version: &LoggedVersion| version.revision <= revision;
        // Most responses are about one of the two newest versions.
        let recent = versions.iter().rev().take(2).find(|version| is_old_enough(version));
        recent.or_else(|| versions[..versions.partition_point(is_old_enough)].last())
    }

    pub fn value(&self, key: Key, revision: Revision) -> Option<Written> {
        self.at(key, revision)?.value
    }

    /// The changes of a revision: each key with its new value, or `None` for a deletion.
    pub fn changes(&self, revision: Revision) -> SortedMap<Key, Option<Written>> {
        let Ok(place) = self.revisions.binary_search_by_key(&revision, |(revision, _)| *revision) else {
            return SortedMap::new();
        };
        self.keys_of(place).iter().map(|key| (*key, self.value(*key, revision))).collect()
    }

    /// The index of the first revision at or after `from` that changed a key of the load generator.
    pub fn place(&self, from: Revision) -> usize {
        self.revisions.partition_point(|(revision, _)| *revision < from)
    }

    /// The revision with this index.
    pub fn revision(&self, place: usize) -> Option<Revision> {
        self.revisions.get(place).map(|(revision, _)| *revision)
    }

    /// The keys that the revision with this index changed.
    pub fn keys_of(&self, place: usize) -> &[Key] {
        let end = self.revisions.get(place + 1).map_or(self.changed.len(), |(_, next)| *next);
        self.revisions.get(place).map_or(&[], |(_, first)| &self.changed[*first..end])
    }
}

fn version(kv: &KeyValue) -> LoggedVersion {
    let value = if kv.version == 0 { None } else { Written::of(&kv.value) };
    LoggedVersion { revision: kv.mod_revision, value, create: kv.create_revision, version: kv.version }
}
