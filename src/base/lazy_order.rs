//! A sorted index that exists only while it is read.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering};

use crate::SortedMap;

/// An index survives this many changes without a read, however small it is.
const UNREAD_CHANGES: usize = 1024;

/// The sorted view of a collection that is usually accessed by hash.
///
/// An update of a large tree of texts misses the processor's cache a dozen times, and most
/// collections of pods are hardly ever listed. So the first read builds the tree, and it is dropped
/// when its updates since the last read have cost about as much as building it again.
pub struct LazyOrder<K, V> {
    sorted: OnceLock<SortedMap<K, V>>,
    unread_changes: AtomicUsize,
}

impl<K: Clone, V: Clone> Clone for LazyOrder<K, V> {
    fn clone(&self) -> Self {
        let unread_changes = AtomicUsize::new(self.unread_changes.load(Ordering::Relaxed));
        LazyOrder { sorted: self.sorted.clone(), unread_changes }
    }
}

impl<K, V> Default for LazyOrder<K, V> {
    fn default() -> LazyOrder<K, V> {
        LazyOrder { sorted: OnceLock::new(), unread_changes: AtomicUsize::new(0) }
    }
}

impl<K: Ord + Clone, V: Clone> LazyOrder<K, V> {
    /// Returns the index. `entries` is the whole collection, and is consumed only if necessary.
    pub fn get(&self, entries: impl Iterator<Item = (K, V)>) -> &SortedMap<K, V> {
        self.unread_changes.store(0, Ordering::Relaxed);
        self.sorted.get_or_init(|| entries.collect())
    }

    /// Must be called for each change of the collection. `None` removes the key.
    pub fn set(&mut self, key: &K, value: Option<&V>) {
        let Some(sorted) = self.sorted.get_mut() else { return };
        let changes = self.unread_changes.get_mut();
        *changes += 1;
        match value {
            _ if *changes > UNREAD_CHANGES + sorted.len() / 4 => self.sorted = OnceLock::new(),
            Some(value) => drop(sorted.insert(key.clone(), value.clone())),
            None => drop(sorted.remove(key)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::random::Seed;

    #[test]
    fn equals_its_collection_and_is_dropped_when_unread() {
        let (mut order, mut all, mut stream) = (LazyOrder::default(), SortedMap::new(), Seed(1).stream("keys"));
        for (changes, is_kept) in [(10, false), (900, true), (900, true), (2000, false), (1, true)] {
            for value in 0..changes {
                let key = stream.below(300);
                _ = if stream.chance(0.3) { all.remove(&key) } else { all.insert(key, value) };
                order.set(&key, all.get(&key));
            }
            assert_eq!(order.sorted.get().is_some(), is_kept);
            assert_eq!(*order.get(all.clone().into_iter()), all);
        }
    }
}
