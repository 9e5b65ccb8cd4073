//! A collection of stored objects.

use std::borrow::Borrow;
use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};

use super::{Key, Stored};
use crate::base::{LazyOrder, Set};

/// One version of each object, found by the hash of its key.
#[derive(Default)]
pub struct ObjectsByKey {
    all: Set<Keyed>,
    order: LazyOrder<Key, Stored>,
}

/// Hashed and compared by its key, which therefore needs no second copy.
#[derive(Eq)]
struct Keyed(Stored);

impl PartialEq for Keyed {
    fn eq(&self, other: &Keyed) -> bool {
        self.0.key == other.0.key
    }
}

impl Hash for Keyed {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.0.key.hash(state);
    }
}

impl Borrow<Key> for Keyed {
    fn borrow(&self) -> &Key {
        &self.0.key
    }
}

impl ObjectsByKey {
    pub fn reserve(&mut self, additional: usize) {
        self.all.reserve(additional);
    }

    pub fn get(&self, key: &Key) -> Option<&Stored> {
        self.all.get(key).map(|keyed| &keyed.0)
    }

    /// Stores a version, or removes the object. Returns the previous version.
    pub fn set(&mut self, key: &Key, new: Option<Stored>) -> Option<Stored> {
        self.order.set(key, new.as_ref());
        let old = match new {
            Some(stored) => self.all.replace(Keyed(stored)),
            None => self.all.take(key),
        };
        old.map(|keyed| keyed.0)
    }

    /// All objects in an order that must not reach an output.
    pub fn unordered(&self) -> impl Iterator<Item = &Stored> {
        self.all.iter().map(|keyed| &keyed.0)
    }

    /// Some objects, in key order. Unlike [`ObjectsByKey::sorted`], it leaves no index behind.
    pub fn select(&self, is_wanted: impl Fn(&Stored) -> bool) -> Vec<&Stored> {
        let wanted = self.unordered().filter(|stored| is_wanted(stored));
        let mut wanted: Vec<(&str, &Stored)> = wanted.map(|stored| (&**stored.key.path(), stored)).collect();
        wanted.sort_unstable_by_key(|(path, _)| *path);
        wanted.into_iter().map(|(_, stored)| stored).collect()
    }

    /// All objects in key order. The first call sorts them, and later changes take longer.
    pub fn sorted(&self) -> &BTreeMap<Key, Stored> {
        self.order.get(self.unordered().map(|stored| (stored.key.clone(), stored.clone())))
    }
}
