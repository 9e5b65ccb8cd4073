//! Indexes that find the pods of a selector, and the selectors of a pod, without a scan of their
//! namespace. Both only know the pairs of label and value that a selector requires. So they return
//! candidates, which the caller tests with the whole selector.

use clustersim_base::sorted::iter::Keys;
use clustersim_base::{Map, Name, SortedSet};

use super::{Labels, Pod};

/// Labels with their values: those of an object, or those that a selector requires.
pub trait Pairs<'p>: IntoIterator<Item = (&'p Name, &'p Name)> {}

impl<'p, T: IntoIterator<Item = (&'p Name, &'p Name)>> Pairs<'p> for T {}

/// A namespace, and a label with its value. Without a label, it stands for the whole namespace.
#[derive(Clone, PartialEq, Eq, Hash)]
struct IndexKey(Name, Option<(Name, Name)>);

impl IndexKey {
    /// The keys of the labels in their order, then that of the namespace.
    fn all<'p, P: Pairs<'p>>(namespace: &str, labels: P) -> impl Iterator<Item = IndexKey> + use<'p, P> {
        let namespace = Name::new(namespace);
        let pairs = labels.into_iter().map(|(label, value)| Some((label.clone(), value.clone())));
        pairs.chain([None]).map(move |pair| IndexKey(namespace.clone(), pair))
    }
}

#[derive(Clone, PartialEq)]
struct Entries<T>(Map<IndexKey, SortedSet<T>>);

impl<T: Ord + Clone> Entries<T> {
    fn insert(&mut self, keys: impl Iterator<Item = IndexKey>, item: &T) {
        for key in keys {
            self.0.entry(key).or_default().insert(item.clone());
        }
    }

    fn remove(&mut self, keys: impl Iterator<Item = IndexKey>, item: &T) {
        for key in keys {
            if self.0.get_mut(&key).is_some_and(|items| items.remove(item) && items.is_empty()) {
                self.0.remove(&key);
            }
        }
    }
}

/// Items by their labels.
#[derive(Clone, PartialEq)]
pub struct LabelIndex<T>(Entries<T>);

impl<T> Default for LabelIndex<T> {
    fn default() -> LabelIndex<T> {
        LabelIndex(Entries(Map::default()))
    }
}

impl<T: Ord + Clone> LabelIndex<T> {
    pub fn insert(&mut self, namespace: &str, labels: &Labels, item: &T) {
        self.0.insert(IndexKey::all(namespace, labels), item);
    }

    /// The namespace and the labels must be those with which the item was inserted.
    pub fn remove(&mut self, namespace: &str, labels: &Labels, item: &T) {
        self.0.remove(IndexKey::all(namespace, labels), item);
    }

    /// The items of the namespace that have the rarest of the `required` pairs, in their order.
    pub fn candidates<'p>(&self, namespace: &str, required: impl Pairs<'p>) -> Keys<'_, T, ()> {
        let found = IndexKey::all(namespace, required).map(|key| self.0.0.get(&key));
        found.min_by_key(|items| items.map_or(0, SortedSet::len)).flatten().map(SortedSet::iter).unwrap_or_default()
    }
}

/// A fixed list of pods with an index of their labels.
pub struct PodsByLabel<'a> {
    pods: Vec<&'a Pod>,
    index: LabelIndex<usize>,
}

impl<'a> PodsByLabel<'a> {
    pub fn new(pods: impl Iterator<Item = &'a Pod>) -> PodsByLabel<'a> {
        let (pods, mut index): (Vec<&Pod>, _) = (pods.collect(), LabelIndex::default());
        for (number, pod) in pods.iter().enumerate() {
            index.insert(&pod.meta.namespace, &pod.meta.labels, &number);
        }
        PodsByLabel { pods, index }
    }

    /// See [`LabelIndex::candidates`]. The pods are in the order of the list.
    pub fn candidates<'p>(&self, namespace: &str, required: impl Pairs<'p>) -> impl Iterator<Item = &'a Pod> {
        self.index.candidates(namespace, required).map(|&number| self.pods[number])
    }
}

/// The owners of selectors, by the first required pair of each.
#[derive(Clone)]
pub struct SelectorIndex<T>(Entries<T>);

impl<T> Default for SelectorIndex<T> {
    fn default() -> SelectorIndex<T> {
        SelectorIndex(Entries(Map::default()))
    }
}

impl<T: Ord + Clone> SelectorIndex<T> {
    pub fn is_empty(&self) -> bool {
        self.0.0.is_empty()
    }

    pub fn insert<'p>(&mut self, namespace: &str, required: impl Pairs<'p>, owner: &T) {
        self.0.insert(IndexKey::all(namespace, required).take(1), owner);
    }

    /// The namespace and the pairs must be those with which the owner was inserted.
    pub fn remove<'p>(&mut self, namespace: &str, required: impl Pairs<'p>, owner: &T) {
        self.0.remove(IndexKey::all(namespace, required).take(1), owner);
    }

    /// The owners whose selectors may match these labels, in the order of the labels.
    pub fn candidates<'a>(&'a self, namespace: &str, labels: &'a Labels) -> impl Iterator<Item = &'a T> + use<'a, T> {
        IndexKey::all(namespace, labels).filter_map(|key| self.0.0.get(&key)).flatten()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn labels(text: &str) -> Labels {
        let pairs = text.split(',').filter_map(|pair| pair.split_once('='));
        pairs.map(|(label, value)| (label.into(), value.into())).collect()
    }

    #[test]
    fn a_selector_finds_the_items_with_its_rarest_pair() {
        let items = [("a", "app=web,env=prod"), ("a", "app=db,env=prod"), ("a", ""), ("b", "app=web,env=prod")];
        let mut index = LabelIndex::default();
        for (number, (namespace, text)) in items.into_iter().enumerate() {
            index.insert(namespace, &labels(text), &number);
        }
        let cases: [(&str, &[usize]); 4] =
            [("env=prod", &[0, 1]), ("app=db,env=prod", &[1]), ("env=prod,tier=front", &[]), ("", &[0, 1, 2])];
        for (required, wanted) in cases {
            assert!(index.candidates("a", &labels(required)).eq(wanted), "{required}");
        }
        for (number, (namespace, text)) in items.into_iter().enumerate() {
            index.remove(namespace, &labels(text), &number);
        }
        assert!(index == LabelIndex::default(), "no empty entries stay");
    }

    #[test]
    fn labels_find_the_selectors_that_begin_with_one_of_them_or_require_nothing() {
        let selectors = [("a", ""), ("a", "env=prod"), ("a", "app=web,env=prod"), ("a", "app=db"), ("b", "app=web")];
        let mut index = SelectorIndex::default();
        for (number, (namespace, text)) in selectors.into_iter().enumerate() {
            index.insert(namespace, &labels(text), &number);
        }
        assert!(index.candidates("a", &labels("app=web,env=prod")).eq(&[2, 1, 0]));
        for (number, (namespace, text)) in selectors.into_iter().enumerate() {
            index.remove(namespace, &labels(text), &number);
        }
        assert!(index.is_empty());
    }
}
