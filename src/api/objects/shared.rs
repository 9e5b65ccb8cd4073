//! Immutable values that objects share to save memory.

use std::hash::{Hash, Hasher};
use std::ops::{Deref, DerefMut};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use clustersim_base::stable_hash;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// The fields of an object that are not modelled, as JSON with sorted keys. The versions of an
/// object share them. If there are none, this takes only one word.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Rest(Option<Arc<serde_json::Map<String, serde_json::Value>>>);

impl Rest {
    pub fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    pub fn get(&self, key: &str) -> Option<&serde_json::Value> {
        self.0.as_ref()?.get(key)
    }

    /// The length of the fields as JSON text.
    pub fn size(&self) -> usize {
        self.0.iter().flat_map(|fields| fields.iter()).map(|(key, value)| key.len() + 4 + json_size(value)).sum()
    }

    pub fn keys(&self) -> impl Iterator<Item = &String> {
        self.0.iter().flat_map(|fields| fields.keys())
    }

    pub fn insert(&mut self, key: &str, value: serde_json::Value) {
        Arc::make_mut(self.0.get_or_insert_default()).insert(key.to_owned(), value);
    }

    pub fn remove(&mut self, key: &str) {
        let Some(mut fields) = self.0.take() else { return };
        Arc::make_mut(&mut fields).remove(key);
        self.0 = (!fields.is_empty()).then_some(fields);
    }

    /// Sets a field if it is absent.
    pub fn default_to(&mut self, key: &str, value: impl FnOnce() -> serde_json::Value) {
        if self.get(key).is_none() {
            self.insert(key, value());
        }
    }

    /// Sets a field to a string if it is absent.
    pub fn default_text(&mut self, key: &str, text: &str) {
        self.default_to(key, || text.into());
    }
}

impl From<serde_json::Map<String, serde_json::Value>> for Rest {
    fn from(fields: serde_json::Map<String, serde_json::Value>) -> Rest {
        Rest((!fields.is_empty()).then(|| Arc::new(fields)))
    }
}

impl Serialize for Rest {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match &self.0 {
            Some(fields) => fields.serialize(serializer),
            None => serializer.collect_map::<String, (), _>(std::iter::empty()),
        }
    }
}

impl<'de> Deserialize<'de> for Rest {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Rest, D::Error> {
        serde_json::Map::deserialize(deserializer).map(Rest::from)
    }
}

/// A list that objects or versions of an object share until one of them changes it, for example
/// conditions or owners. An empty list takes one word. The hash is computed once.
#[derive(Clone)]
pub struct List<T>(Option<Arc<Items<T>>>);

struct Items<T> {
    items: Vec<T>,
    /// 0 until the hash has been computed.
    hash: AtomicU64,
}

impl<T> From<Vec<T>> for Items<T> {
    fn from(items: Vec<T>) -> Items<T> {
        Items { items, hash: AtomicU64::new(0) }
    }
}

impl<T: Clone> Clone for Items<T> {
    fn clone(&self) -> Items<T> {
        self.items.clone().into()
    }
}

impl<T: Clone> List<T> {
    /// Releases the unused capacity.
    pub fn shrink_to_fit(&mut self) {
        if let Some(list) = &mut self.0
            && list.items.capacity() > list.items.len()
        {
            Arc::make_mut(list).items.shrink_to_fit();
        }
    }

    /// Refers to the other list if both are equal, so that the memory for one of them is released.
    pub fn share_with(&mut self, other: &List<T>)
    where
        T: PartialEq,
    {
        if self == other {
            self.clone_from(other);
        }
    }
}

impl<T> Default for List<T> {
    fn default() -> List<T> {
        List(None)
    }
}

impl<T> Deref for List<T> {
    type Target = Vec<T>;

    fn deref(&self) -> &Vec<T> {
        self.0.as_ref().map_or(const { &Vec::new() }, |list| &list.items)
    }
}

impl<T: Clone> DerefMut for List<T> {
    fn deref_mut(&mut self) -> &mut Vec<T> {
        let list = Arc::make_mut(self.0.get_or_insert_with(|| Arc::new(Vec::new().into())));
        *list.hash.get_mut() = 0;
        &mut list.items
    }
}

impl<T> From<Vec<T>> for List<T> {
    fn from(items: Vec<T>) -> List<T> {
        List((!items.is_empty()).then(|| Arc::new(items.into())))
    }
}

impl<T> FromIterator<T> for List<T> {
    fn from_iter<I: IntoIterator<Item = T>>(items: I) -> List<T> {
        Vec::from_iter(items).into()
    }
}

impl<'a, T> IntoIterator for &'a List<T> {
    type Item = &'a T;
    type IntoIter = std::slice::Iter<'a, T>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

impl<T: PartialEq> PartialEq for List<T> {
    fn eq(&self, other: &List<T>) -> bool {
        match (&self.0, &other.0) {
            (Some(one), Some(other)) if Arc::ptr_eq(one, other) => true,
            _ => **self == **other,
        }
    }
}

impl<T: Eq> Eq for List<T> {}

impl<T: Hash> Hash for List<T> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let Some(list) = self.0.as_ref().filter(|list| !list.items.is_empty()) else { return state.write_u64(0) };
        let mut hash = list.hash.load(Ordering::Relaxed);
        if hash == 0 {
            hash = stable_hash(&list.items);
            list.hash.store(hash, Ordering::Relaxed);
        }
        state.write_u64(hash);
    }
}

impl<T: std::fmt::Debug> std::fmt::Debug for List<T> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        (**self).fmt(f)
    }
}

impl<T: Serialize> Serialize for List<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (**self).serialize(serializer)
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for List<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<List<T>, D::Error> {
        Vec::deserialize(deserializer).map(List::from)
    }
}

/// An immutable value that many objects share, for example the spec or the labels of a pod
/// template. Cloning is cheap (`Arc`).
///
/// The hash is computed once. A comparison only reads the contents if two separate values have the
/// same hash.
pub struct Shared<T>(Arc<(u64, T)>);

impl<T: Hash> Shared<T> {
    pub fn new(value: T) -> Shared<T> {
        let hash = stable_hash(&value);
        Shared(Arc::new((hash, value)))
    }

    /// Replaces the value by a changed copy. Other holders keep the old value.
    pub fn update(&mut self, change: impl FnOnce(&mut T))
    where
        T: Clone,
    {
        let mut value = self.0.1.clone();
        change(&mut value);
        *self = Shared::new(value);
    }

    pub fn ptr_eq(&self, other: &Shared<T>) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl<T: PartialEq> Shared<T> {
    /// Refers to the other value if both are equal, so that the memory for one of them is released.
    pub fn share_with(&mut self, other: &Shared<T>) {
        if self == other {
            *self = other.clone();
        }
    }
}

impl<T> Clone for Shared<T> {
    fn clone(&self) -> Shared<T> {
        Shared(self.0.clone())
    }
}

impl<T> Deref for Shared<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0.1
    }
}

impl<T: Hash + Default> Default for Shared<T> {
    fn default() -> Shared<T> {
        Shared::new(T::default())
    }
}

impl<T: PartialEq> PartialEq for Shared<T> {
    fn eq(&self, other: &Shared<T>) -> bool {
        Arc::ptr_eq(&self.0, &other.0) || (self.0.0 == other.0.0 && self.0.1 == other.0.1)
    }
}

impl<T: Eq> Eq for Shared<T> {}

impl<T> Hash for Shared<T> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.0.0);
    }
}

impl<T: std::fmt::Debug> std::fmt::Debug for Shared<T> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.1.fmt(f)
    }
}

impl<T: Serialize> Serialize for Shared<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.0.1.serialize(serializer)
    }
}

impl<'de, T: Deserialize<'de> + Hash> Deserialize<'de> for Shared<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Shared<T>, D::Error> {
        T::deserialize(deserializer).map(Shared::new)
    }
}

/// The length as JSON text, without escape characters.
fn json_size(value: &serde_json::Value) -> usize {
    use serde_json::Value;
    match value {
        Value::Null | Value::Bool(_) => 4,
        Value::Number(number) => number.to_string().len(),
        Value::String(text) => text.len() + 2,
        Value::Array(items) => 2 + items.iter().map(|item| json_size(item) + 1).sum::<usize>(),
        Value::Object(fields) => 2 + fields.iter().map(|(key, value)| key.len() + 4 + json_size(value)).sum::<usize>(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hash_of_a_list_follows_its_changes() {
        let fresh = |items: &[u8]| stable_hash(&List::from(items.to_vec()));
        let mut list = List::from(vec![1u8]);
        assert_eq!(stable_hash(&list), fresh(&[1]));
        list.push(2);
        assert_eq!(stable_hash(&list), fresh(&[1, 2]));
        let shared = list.clone();
        list.clear();
        assert_eq!([&list, &shared].map(stable_hash), [fresh(&[]), fresh(&[1, 2])]);
        assert_ne!(fresh(&[1]), fresh(&[1, 2]));
    }
}
