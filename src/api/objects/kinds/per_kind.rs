//! A table with a value for each kind.

use clustersim_base::SortedMap;

use super::{DataKind, Kind};

/// A table with a value for each kind. Access is by index for kinds with behaviour.
#[derive(Clone, PartialEq, Debug)]
pub struct PerKind<T> {
    modelled: [T; Kind::MODELLED.len()],
    data: SortedMap<DataKind, T>,
}

impl<T: Default> Default for PerKind<T> {
    fn default() -> PerKind<T> {
        PerKind { modelled: std::array::from_fn(|_| T::default()), data: SortedMap::new() }
    }
}

impl<T> PerKind<T> {
    /// `None` if the kind has no behaviour and no value was added for it.
    pub fn get(&self, kind: Kind) -> Option<&T> {
        match (kind.number(), kind) {
            (Some(number), _) => Some(&self.modelled[number]),
            (None, Kind::Data(kind)) => self.data.get(&kind),
            (None, modelled) => unreachable!("{modelled} has behaviour and must have a number"),
        }
    }

    /// All values. Those of kinds with behaviour come first.
    pub fn iter(&self) -> impl Iterator<Item = (Kind, &T)> {
        let data = self.data.iter().map(|(kind, value)| (Kind::Data(*kind), value));
        Kind::MODELLED.into_iter().zip(&self.modelled).chain(data)
    }
}

impl<T: Default> PerKind<T> {
    /// Adds the default value if there is none.
    pub fn get_mut(&mut self, kind: Kind) -> &mut T {
        match (kind.number(), kind) {
            (Some(number), _) => &mut self.modelled[number],
            (None, Kind::Data(kind)) => self.data.entry(kind).or_default(),
            (None, modelled) => unreachable!("{modelled} has behaviour and must have a number"),
        }
    }
}
