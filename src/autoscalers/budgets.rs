//! Finds the PodDisruptionBudgets of a pod.

use clustersim_base::Order;
use clustersim_objects::{Key, Pod, PodDisruptionBudget, SelectorIndex, Stored};
use clustersim_protocol::client::{Cache, Change};

/// An index of the budgets in the cache.
#[derive(Clone, Default)]
pub struct Budgets(SelectorIndex<Key>);

impl Budgets {
    pub(crate) fn follow(&mut self, change: &Change) {
        let selector =
            |stored: &Option<Stored>| stored.as_ref()?.object.as_pod_disruption_budget()?.spec.selector.clone();
        if let Some(old) = selector(&change.old) {
            self.0.remove(change.key.namespace(), old.required(), &change.key);
        }
        if let Some(new) = selector(&change.new) {
            self.0.insert(change.key.namespace(), new.required(), &change.key);
        }
    }

    /// The budgets that select a pod, in the order of their names.
    pub fn selecting<'c>(&self, pod: &Pod, cache: &'c Cache) -> Vec<(&'c Key, &'c PodDisruptionBudget)> {
        let stored = self.0.candidates(&pod.meta.namespace, &pod.meta.labels).filter_map(|key| cache.get(key));
        let budgets = stored.filter_map(|stored| Some((&stored.key, stored.object.as_pod_disruption_budget()?)));
        let mut found: Vec<_> = budgets.filter(|(_, budget)| budget.selects(&pod.meta.labels)).collect();
        found.order_by_key(|(key, _)| *key);
        found.dedup_by_key(|(key, _)| *key);
        found
    }
}
