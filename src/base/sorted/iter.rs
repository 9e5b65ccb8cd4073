//! The iterators of [`SortedMap`](super::SortedMap) and [`SortedSet`](super::SortedSet).

use std::slice;

/// The entries of a map, in the order of their keys.
pub struct Iter<'a, K, V> {
    pub(super) front: slice::Iter<'a, (K, V)>,
    pub(super) middle: slice::Iter<'a, Vec<(K, V)>>,
    pub(super) back: slice::Iter<'a, (K, V)>,
}

impl<K, V> Default for Iter<'_, K, V> {
    fn default() -> Self {
        Iter { front: [].iter(), middle: [].iter(), back: [].iter() }
    }
}

impl<K, V> Clone for Iter<'_, K, V> {
    fn clone(&self) -> Self {
        Iter { front: self.front.clone(), middle: self.middle.clone(), back: self.back.clone() }
    }
}

impl<'a, K, V> Iterator for Iter<'a, K, V> {
    type Item = (&'a K, &'a V);

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            if let Some((key, value)) = self.front.next() {
                return Some((key, value));
            }
            match self.middle.next() {
                Some(chunk) => self.front = chunk.iter(),
                None => return self.back.next().map(|(key, value)| (key, value)),
            }
        }
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.front.len() + self.back.len(), None)
    }
}

impl<K, V> DoubleEndedIterator for Iter<'_, K, V> {
    fn next_back(&mut self) -> Option<Self::Item> {
        loop {
            if let Some((key, value)) = self.back.next_back() {
                return Some((key, value));
            }
            match self.middle.next_back() {
                Some(chunk) => self.back = chunk.iter(),
                None => return self.front.next_back().map(|(key, value)| (key, value)),
            }
        }
    }
}

/// Defines an iterator over one half of each entry.
macro_rules! halves {
    ($Name:ident, $Item:ident, $half:tt) => {
        pub struct $Name<'a, K, V>(pub(super) Iter<'a, K, V>);

        impl<K, V> Default for $Name<'_, K, V> {
            fn default() -> Self {
                $Name(Iter::default())
            }
        }

        impl<K, V> Clone for $Name<'_, K, V> {
            fn clone(&self) -> Self {
                $Name(self.0.clone())
            }
        }

        impl<'a, K, V> Iterator for $Name<'a, K, V> {
            type Item = &'a $Item;

            fn next(&mut self) -> Option<&'a $Item> {
                Some(self.0.next()?.$half)
            }

            fn size_hint(&self) -> (usize, Option<usize>) {
                self.0.size_hint()
            }
        }

        impl<'a, K, V> DoubleEndedIterator for $Name<'a, K, V> {
            fn next_back(&mut self) -> Option<&'a $Item> {
                Some(self.0.next_back()?.$half)
            }
        }
    };
}

halves!(Keys, K, 0);
halves!(Values, V, 1);

/// The entries of a map, with values that can be changed.
pub struct IterMut<'a, K, V> {
    pub(super) front: slice::IterMut<'a, (K, V)>,
    pub(super) rest: slice::IterMut<'a, Vec<(K, V)>>,
}

impl<'a, K, V> Iterator for IterMut<'a, K, V> {
    type Item = (&'a K, &'a mut V);

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            if let Some((key, value)) = self.front.next() {
                return Some((key, value));
            }
            self.front = self.rest.next()?.iter_mut();
        }
    }
}
