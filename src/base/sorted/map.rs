//! An ordered map, stored as sorted vectors.

use std::borrow::Borrow;
use std::cmp::Ordering;
use std::ops::{Bound, RangeBounds};
use std::{mem, slice, vec};

use super::iter::{Iter, IterMut, Keys, Values};

/// A map that iterates in the order of its keys. Its methods behave like those of `BTreeMap`.
///
/// The entries are in chunks of a few kilobytes. A lookup is a binary search, and a change moves at
/// most the entries of one chunk. When a chunk is added or removed, the list of chunks moves too.
#[derive(Clone)]
pub struct SortedMap<K, V>(Chunks<K, V>);

type Chunk<K, V> = Vec<(K, V)>;

#[derive(Clone)]
enum Chunks<K, V> {
    One(Chunk<K, V>),
    /// At least two chunks, none of them empty, and the number of their entries.
    Many(Box<(Vec<Chunk<K, V>>, usize)>),
}

/// The number of a chunk, and an index in it. The index may be the chunk's length.
type Place = (usize, usize);

impl<K, V> SortedMap<K, V> {
    /// The most entries in a chunk.
    const CHUNK: usize = match size_of::<(K, V)>() {
        ..=32 => 128,
        33..=128 => 64,
        _ => 16,
    };

    pub const fn new() -> Self {
        SortedMap(Chunks::One(Vec::new()))
    }

    pub fn len(&self) -> usize {
        match &self.0 {
            Chunks::One(chunk) => chunk.len(),
            Chunks::Many(many) => many.1,
        }
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub fn clear(&mut self) {
        *self = Self::new();
    }

    /// Never empty.
    fn chunks(&self) -> &[Chunk<K, V>] {
        match &self.0 {
            Chunks::One(chunk) => slice::from_ref(chunk),
            Chunks::Many(many) => &many.0,
        }
    }

    fn chunks_mut(&mut self) -> &mut [Chunk<K, V>] {
        match &mut self.0 {
            Chunks::One(chunk) => slice::from_mut(chunk),
            Chunks::Many(many) => &mut many.0,
        }
    }

    fn at(&self, (chunk, index): Place) -> &(K, V) {
        &self.chunks()[chunk][index]
    }

    fn value_at(&mut self, (chunk, index): Place) -> &mut V {
        &mut self.chunks_mut()[chunk][index].1
    }

    /// The place after the last entry.
    fn end(&self) -> Place {
        let chunks = self.chunks();
        (chunks.len() - 1, chunks[chunks.len() - 1].len())
    }

    /// The place of a key, or else the place at which it would be inserted.
    fn find<Q: Ord + ?Sized>(&self, key: &Q) -> Result<Place, Place>
    where
        K: Borrow<Q>,
    {
        let chunks = self.chunks();
        let (mut number, mut high) = (0, chunks.len());
        while high - number > 1 {
            let middle = (number + high) / 2;
            if key < chunks[middle][0].0.borrow() { high = middle } else { number = middle }
        }
        let chunk = chunks[number].as_slice();
        let (mut low, mut high) = (0, chunk.len());
        while low < high {
            let middle = (low + high) / 2;
            match key.cmp(chunk[middle].0.borrow()) {
                Ordering::Less => high = middle,
                Ordering::Equal => return Ok((number, middle)),
                Ordering::Greater => low = middle + 1,
            }
        }
        Err((number, low))
    }

    /// Inserts an entry and returns its place.
    fn insert_at(&mut self, mut place: Place, entry: (K, V)) -> Place {
        if self.chunks()[place.0].len() >= Self::CHUNK {
            place = self.split(place);
        }
        self.chunks_mut()[place.0].insert(place.1, entry);
        if let Chunks::Many(many) = &mut self.0 {
            many.1 += 1;
        }
        place
    }

    /// Splits the full chunk in which an entry is about to be inserted. Returns the new place.
    #[cold]
    fn split(&mut self, (number, index): Place) -> Place {
        // Keys that come in ascending order leave full chunks behind.
        let kept = if (number, index) == self.end() { index } else { Self::CHUNK / 2 };
        let mut second = self.chunks_mut()[number].split_off(kept);
        second.reserve_exact(kept);
        match &mut self.0 {
            Chunks::One(first) => self.0 = Chunks::Many(Box::new((vec![mem::take(first), second], Self::CHUNK))),
            Chunks::Many(many) => many.0.insert(number + 1, second),
        }
        if index < kept { (number, index) } else { (number + 1, index - kept) }
    }

    fn remove_at(&mut self, (number, index): Place) -> (K, V) {
        let entry = self.chunks_mut()[number].remove(index);
        if let Chunks::Many(many) = &mut self.0 {
            many.1 -= 1;
            if many.0[number].len() <= Self::CHUNK / 4 {
                self.shrink(number);
            }
        }
        entry
    }

    /// Frees the unused memory of a sparse chunk, and removes the chunk if it is empty.
    #[cold]
    fn shrink(&mut self, number: usize) {
        let Chunks::Many(many) = &mut self.0 else { return };
        let chunk = &mut many.0[number];
        if chunk.is_empty() {
            many.0.remove(number);
            if let [only] = many.0.as_mut_slice() {
                self.0 = Chunks::One(mem::take(only));
            }
        } else if chunk.capacity() >= 8 * chunk.len() {
            chunk.shrink_to(2 * chunk.len());
        }
    }

    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        Some(self.get_key_value(key)?.1)
    }

    pub fn get_key_value<Q: Ord + ?Sized>(&self, key: &Q) -> Option<(&K, &V)>
    where
        K: Borrow<Q>,
    {
        let Ok(place) = self.find(key) else { return None };
        let (key, value) = self.at(place);
        Some((key, value))
    }

    pub fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        let Ok(place) = self.find(key) else { return None };
        Some(self.value_at(place))
    }

    pub fn contains_key<Q: Ord + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.find(key).is_ok()
    }

    pub fn insert(&mut self, key: K, value: V) -> Option<V>
    where
        K: Ord,
    {
        match self.find(&key) {
            Ok(place) => Some(mem::replace(self.value_at(place), value)),
            Err(place) => {
                self.insert_at(place, (key, value));
                None
            }
        }
    }

    /// Like [`SortedMap::insert`], but without a search if the key is the greatest.
    pub(super) fn push(&mut self, key: K, value: V)
    where
        K: Ord,
    {
        if self.last_key_value().is_none_or(|(last, _)| *last < key) {
            self.insert_at(self.end(), (key, value));
        } else {
            self.insert(key, value);
        }
    }

    pub fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        Some(self.remove_entry(key)?.1)
    }

    pub fn remove_entry<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<(K, V)>
    where
        K: Borrow<Q>,
    {
        let Ok(place) = self.find(key) else { return None };
        Some(self.remove_at(place))
    }

    pub fn entry(&mut self, key: K) -> Entry<'_, K, V>
    where
        K: Ord,
    {
        Entry { place: self.find(&key), map: self, key }
    }

    pub fn first_key_value(&self) -> Option<(&K, &V)> {
        let (key, value) = self.chunks()[0].first()?;
        Some((key, value))
    }

    pub fn last_key_value(&self) -> Option<(&K, &V)> {
        let (key, value) = self.chunks().last()?.last()?;
        Some((key, value))
    }

    pub fn pop_first(&mut self) -> Option<(K, V)> {
        if self.is_empty() { None } else { Some(self.remove_at((0, 0))) }
    }

    /// Removes and returns the first entry if it meets a condition.
    pub fn pop_first_if(&mut self, is_due: impl FnOnce(&K, &V) -> bool) -> Option<(K, V)> {
        let (key, value) = self.first_key_value()?;
        if is_due(key, value) { self.pop_first() } else { None }
    }

    pub fn pop_last(&mut self) -> Option<(K, V)> {
        let (number, len) = self.end();
        Some(self.remove_at((number, len.checked_sub(1)?)))
    }

    pub fn retain(&mut self, mut keep: impl FnMut(&K, &mut V) -> bool) {
        self.retain_entries(&mut |(key, value)| keep(key, value));
    }

    /// Removes and returns the entries whose values meet a condition.
    pub fn remove_where(&mut self, mut remove: impl FnMut(&V) -> bool) -> Vec<(K, V)> {
        let (mut chunks, mut removed) = (mem::take(self).into_chunks(), Vec::new());
        for chunk in &mut chunks {
            removed.extend(chunk.extract_if(.., |(_, value)| remove(value)));
        }
        *self = Self::of_chunks(chunks);
        removed
    }

    fn retain_entries(&mut self, keep: &mut dyn FnMut(&mut (K, V)) -> bool) {
        for chunk in self.chunks_mut() {
            chunk.retain_mut(&mut *keep);
        }
        if let Chunks::Many(many) = &mut self.0 {
            *self = Self::of_chunks(mem::take(&mut many.0));
        }
    }

    /// A map of sorted chunks, of which some may be empty.
    fn of_chunks(chunks: Vec<Chunk<K, V>>) -> Self {
        let (mut kept, mut len) = (Vec::new(), 0);
        for chunk in chunks {
            if !chunk.is_empty() {
                len += chunk.len();
                kept.push(chunk);
            }
        }
        SortedMap(match kept.len() {
            0 | 1 => Chunks::One(kept.pop().unwrap_or_default()),
            _ => Chunks::Many(Box::new((kept, len))),
        })
    }

    fn into_chunks(self) -> Vec<Chunk<K, V>> {
        match self.0 {
            Chunks::One(chunk) => vec![chunk],
            Chunks::Many(many) => many.0,
        }
    }

    /// Removes and returns the entries from `key` on.
    pub fn split_off<Q: Ord + ?Sized>(&mut self, key: &Q) -> Self
    where
        K: Borrow<Q>,
    {
        let (Ok((number, index)) | Err((number, index))) = self.find(key);
        let mut low = mem::take(self).into_chunks();
        let mut high = low.split_off(number + 1);
        high.insert(0, low[number].split_off(index));
        *self = Self::of_chunks(low);
        Self::of_chunks(high)
    }

    pub fn iter(&self) -> Iter<'_, K, V> {
        let chunks = self.chunks();
        Iter { front: chunks[0].iter(), middle: chunks[1..].iter(), back: [].iter() }
    }

    /// The entries whose keys are in a range. A range whose end precedes its start is empty.
    pub fn range<Q: Ord + ?Sized>(&self, range: impl RangeBounds<Q>) -> Iter<'_, K, V>
    where
        K: Borrow<Q>,
    {
        let start = self.place_of(range.start_bound(), false).unwrap_or((0, 0));
        let end = self.place_of(range.end_bound(), true).unwrap_or(self.end());
        self.between(start, end.max(start))
    }

    fn place_of<Q: Ord + ?Sized>(&self, bound: Bound<&Q>, is_end: bool) -> Option<Place>
    where
        K: Borrow<Q>,
    {
        let (key, is_after_key) = match bound {
            Bound::Included(key) => (key, is_end),
            Bound::Excluded(key) => (key, !is_end),
            Bound::Unbounded => return None,
        };
        Some(match self.find(key) {
            Ok((number, index)) => (number, index + usize::from(is_after_key)),
            Err(place) => place,
        })
    }

    fn between(&self, start: Place, end: Place) -> Iter<'_, K, V> {
        let chunks = self.chunks();
        if start.0 == end.0 {
            return Iter { front: chunks[start.0][start.1..end.1].iter(), ..Iter::default() };
        }
        Iter {
            front: chunks[start.0][start.1..].iter(),
            middle: chunks[start.0 + 1..end.0].iter(),
            back: chunks[end.0][..end.1].iter(),
        }
    }

    pub fn keys(&self) -> Keys<'_, K, V> {
        Keys(self.iter())
    }

    pub fn values(&self) -> Values<'_, K, V> {
        Values(self.iter())
    }

    pub fn iter_mut(&mut self) -> IterMut<'_, K, V> {
        IterMut { front: [].iter_mut(), rest: self.chunks_mut().iter_mut() }
    }

    pub fn values_mut(&mut self) -> impl Iterator<Item = &mut V> {
        self.iter_mut().map(|(_, value)| value)
    }

    pub fn into_keys(self) -> impl DoubleEndedIterator<Item = K> {
        self.into_iter().map(|(key, _)| key)
    }

    pub fn into_values(self) -> impl DoubleEndedIterator<Item = V> {
        self.into_iter().map(|(_, value)| value)
    }
}

impl<K, V> IntoIterator for SortedMap<K, V> {
    type Item = (K, V);
    type IntoIter = vec::IntoIter<(K, V)>;

    fn into_iter(self) -> Self::IntoIter {
        match self.0 {
            Chunks::One(chunk) => chunk.into_iter(),
            Chunks::Many(many) => {
                let mut all = Vec::with_capacity(many.1);
                for mut chunk in many.0 {
                    all.append(&mut chunk);
                }
                all.into_iter()
            }
        }
    }
}

/// A key with its place in a map, which may or may not have it.
pub struct Entry<'a, K, V> {
    map: &'a mut SortedMap<K, V>,
    key: K,
    place: Result<Place, Place>,
}

impl<'a, K, V> Entry<'a, K, V> {
    pub fn or_insert(self, value: V) -> &'a mut V {
        self.or_insert_with(|| value)
    }

    pub fn or_insert_with(self, value: impl FnOnce() -> V) -> &'a mut V {
        self.or_insert_with_key(|_| value())
    }

    pub fn or_insert_with_key(self, value: impl FnOnce(&K) -> V) -> &'a mut V {
        let place = match self.place {
            Ok(place) => place,
            Err(place) => {
                let value = value(&self.key);
                self.map.insert_at(place, (self.key, value))
            }
        };
        self.map.value_at(place)
    }

    pub fn or_default(self) -> &'a mut V
    where
        V: Default,
    {
        self.or_insert_with(V::default)
    }

    pub fn and_modify(self, change: impl FnOnce(&mut V)) -> Self {
        if let Ok(place) = self.place {
            change(self.map.value_at(place));
        }
        self
    }
}
