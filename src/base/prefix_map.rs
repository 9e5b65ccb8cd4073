//! A small sorted map for keys that differ in their first bytes, such as the UIDs of a node's pods.

use std::cell::Cell;
use std::ops::Range;

use super::{Name, prefetch};

/// A key whose order is mostly decided by a number.
pub trait Prefixed: Ord {
    /// A smaller key must not have a larger prefix.
    fn prefix(&self) -> u32;
}

impl Prefixed for Name {
    fn prefix(&self) -> u32 {
        let bytes = self.as_bytes();
        let padded = || std::array::from_fn(|at| bytes.get(at).copied().unwrap_or(0));
        u32::from_be_bytes(bytes.first_chunk().copied().unwrap_or_else(padded))
    }
}

/// A map in key order. A search reads the prefixes and one entry, whereas a tree would read the
/// texts of many keys, each from another place in memory. All operations take linear time.
pub struct PrefixMap<K, V> {
    /// The prefix of each entry. They are kept apart so that they fill few cache lines.
    prefixes: Vec<u32>,
    entries: Vec<Box<(K, V)>>,
    /// Where the last search ended. A step usually looks up the same key several times.
    last: Cell<usize>,
}

impl<K, V> Default for PrefixMap<K, V> {
    fn default() -> PrefixMap<K, V> {
        PrefixMap { prefixes: Vec::new(), entries: Vec::new(), last: Cell::new(0) }
    }
}

impl<K: Prefixed, V> PrefixMap<K, V> {
    /// The places of the entries that have this prefix.
    fn alike(&self, prefix: u32) -> Range<usize> {
        // A scan loads its cache lines in parallel. A binary search would wait for each in turn.
        // A sum of `u32` is vectorised twice as wide as `count`.
        let start = self.prefixes.iter().map(|other| u32::from(*other < prefix)).sum::<u32>() as usize;
        start..start + self.prefixes[start..].iter().take_while(|other| **other == prefix).count()
    }

    #[inline]
    fn search(&self, key: &K) -> Result<usize, usize> {
        let last = self.last.get();
        if self.prefixes.get(last) == Some(&key.prefix()) && self.entries[last].0 == *key {
            return Ok(last);
        }
        self.scan(key)
    }

    fn scan(&self, key: &K) -> Result<usize, usize> {
        let Range { start, end } = self.alike(key.prefix());
        self.entries.get(start).into_iter().for_each(|entry| prefetch(&**entry));
        let found = self.entries[start..end].binary_search_by(|entry| entry.0.cmp(key));
        self.last.set(start + found.unwrap_or_else(|at| at));
        found.map(|at| start + at).map_err(|at| start + at)
    }

    /// Begins to load what a search reads before it reads an entry.
    pub fn prefetch(&self) {
        prefetch(&*self.prefixes);
        prefetch(&*self.entries);
    }

    pub fn contains_key(&self, key: &K) -> bool {
        self.search(key).is_ok()
    }

    pub fn get(&self, key: &K) -> Option<&V> {
        self.search(key).ok().map(|at| &self.entries[at].1)
    }

    pub fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        self.search(key).ok().map(|at| &mut self.entries[at].1)
    }

    pub fn insert(&mut self, key: K, value: V) {
        match self.search(&key) {
            Ok(at) => self.entries[at].1 = value,
            Err(at) => {
                self.prefixes.insert(at, key.prefix());
                self.entries.insert(at, Box::new((key, value)));
            }
        }
    }

    pub fn remove(&mut self, key: &K) -> Option<V> {
        let at = self.search(key).ok()?;
        self.prefixes.remove(at);
        Some(self.entries.remove(at).1)
    }

    pub fn clear(&mut self) {
        self.prefixes.clear();
        self.entries.clear();
    }

    pub fn iter(&self) -> impl Iterator<Item = (&K, &V)> {
        self.entries.iter().map(|entry| (&entry.0, &entry.1))
    }

    pub fn with_prefix(&self, prefix: u32) -> impl Iterator<Item = (&K, &V)> {
        self.entries[self.alike(prefix)].iter().map(|entry| (&entry.0, &entry.1))
    }

    pub fn keys(&self) -> impl Iterator<Item = &K> {
        self.iter().map(|(key, _)| key)
    }

    pub fn values(&self) -> impl Iterator<Item = &V> {
        self.iter().map(|(_, value)| value)
    }

    pub fn values_mut(&mut self) -> impl Iterator<Item = &mut V> {
        self.entries.iter_mut().map(|entry| &mut entry.1)
    }
}

impl<K: Prefixed, V> std::ops::Index<&K> for PrefixMap<K, V> {
    type Output = V;

    fn index(&self, key: &K) -> &V {
        self.get(key).expect("the map has the key")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::random::Seed;

    #[test]
    fn behaves_like_a_tree() {
        let (mut map, mut tree) = (PrefixMap::default(), std::collections::BTreeMap::new());
        let mut stream = Seed(1).stream("keys");
        for value in 0..1000 {
            let key = Name::from((0..stream.below(7)).map(|_| ['a', 'é'][stream.index(2)]).collect::<String>());
            assert_eq!(map.get(&key), tree.get(&key));
            let alike = tree.iter().filter(|(other, _): &(&Name, _)| other.prefix() == key.prefix());
            assert!(map.with_prefix(key.prefix()).eq(alike));
            if stream.chance(0.3) {
                assert_eq!(map.remove(&key), tree.remove(&key));
            } else {
                map.insert(key.clone(), value);
                tree.insert(key, value);
            }
        }
        assert!(map.iter().eq(&tree));
    }
}
