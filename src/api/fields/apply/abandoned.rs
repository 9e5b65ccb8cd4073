//! Removes the fields that a manager no longer applies (structured-merge-diff `merge/update.go`,
//! `prune`).

use clustersim_base::{Order, SortedMap};
use serde_json::Value;

use super::managers::Entry;
use super::set::Set;
use super::shape::Shape;
use super::{Request, document};

impl Request<'_> {
    /// `merged` without the fields of the `previous` apply that none of the `owners` has. A struct
    /// or list goes as a whole, with its defaults, if no manager owns a part of it.
    pub(super) fn without_abandoned<'e>(
        &self,
        merged: Value,
        previous: &Entry,
        owners: impl Iterator<Item = &'e Entry>,
    ) -> Value {
        let version = self.version_of(previous);
        let shape = self.shape_in(version);
        let merged = self.converted(&merged, version);
        let before = shape.with_parents(previous.fields.clone());
        let mut pruned = without(shape, &merged, &before);
        for (version, owned) in self.owned_by_version(owners, version) {
            let shape = self.shape_in(&version);
            let whole = self.converted(&merged, &version);
            let mut unowned = lost(shape, &whole, &self.converted(&pruned, &version));
            unowned.subtract(&shape.with_parents(owned));
            pruned = without(shape, &whole, &unowned);
        }
        let abandoned = lost(shape, &merged, &self.converted(&pruned, version)).intersection(&before);
        self.converted(&without(shape, &merged, &abandoned), self.api_version).into_owned()
    }

    /// The version `first` comes first, since a conversion may need the fields that it brings back.
    fn owned_by_version<'e>(&self, owners: impl Iterator<Item = &'e Entry>, first: &str) -> Vec<(String, Set)> {
        let mut owned: SortedMap<String, Set> = SortedMap::new();
        for entry in owners {
            owned.entry(self.version_of(entry).to_owned()).or_default().add(&entry.fields);
        }
        let mut owned = Vec::from_iter(owned);
        owned.order_by_key(|(version, _)| version != first);
        owned
    }
}

fn without(shape: Shape, whole: &Value, paths: &Set) -> Value {
    let mut rest = whole.clone();
    document::remove(shape, &mut rest, paths);
    rest
}

/// The paths of `whole` that `rest` lacks.
fn lost(shape: Shape, whole: &Value, rest: &Value) -> Set {
    let [mut all, kept] = [whole, rest].map(|it| shape.with_parents(document::paths(shape, it)));
    all.subtract(&kept);
    all
}
