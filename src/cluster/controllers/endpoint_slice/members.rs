//! The pods of one service. A slice that a sync found correct is *settled*: later syncs read
//! neither its endpoints nor its pods, until one of them changes.
//!
//! Invariant: each pod is either open or in exactly one settled slice.

use clustersim_base::{Map, Revision, SortedSet};
use clustersim_objects::{Key, Labels, Stored};
use clustersim_protocol::client::Cache;

#[derive(Clone)]
pub(super) struct ServicePods {
    pub selector: Labels,
    /// The pods whose endpoints the next sync computes.
    open: SortedSet<Key>,
    /// The settled slice of each other pod.
    slice_of: Map<Key, Key>,
    /// The revision and the pods of each settled slice.
    settled: Map<Key, (Revision, Vec<Key>)>,
    /// The number of changes of zones that the last sync knew of.
    zone_changes: u64,
}

impl ServicePods {
    pub fn new(selector: Labels, pods: SortedSet<Key>) -> ServicePods {
        ServicePods { selector, open: pods, slice_of: Map::default(), settled: Map::default(), zone_changes: 0 }
    }

    pub fn open_pods(&self) -> impl Iterator<Item = &Key> {
        self.open.iter()
    }

    pub fn is_settled(&self, slice: &Stored) -> bool {
        self.settled.contains_key(&slice.key)
    }

    /// Notes that a pod has changed. Returns whether it belonged to the service before.
    pub fn pod_changed(&mut self, pod: &Key, belongs: bool) -> bool {
        if let Some(slice) = self.slice_of.get(pod).cloned() {
            self.reopen(&slice);
        }
        if belongs { !self.open.insert(pod.clone()) } else { self.open.remove(pod) }
    }

    /// Reopens the slices that have changed since they were settled, or all if a zone has changed.
    pub fn reopen_outdated(&mut self, cache: &Cache, zone_changes: u64) {
        if std::mem::replace(&mut self.zone_changes, zone_changes) != zone_changes {
            return self.reopen_all();
        }
        let has_changed = |slice, revision| cache.get(slice).is_none_or(|stored| stored.revision != revision);
        let changed = self.settled.iter().filter(|(slice, (revision, _))| has_changed(slice, *revision));
        for slice in changed.map(|(slice, _)| slice.clone()).collect::<Vec<_>>() {
            self.reopen(&slice);
        }
    }

    pub fn reopen_all(&mut self) {
        self.open.extend(std::mem::take(&mut self.slice_of).into_keys());
        self.settled.clear();
    }

    fn reopen(&mut self, slice: &Key) {
        for pod in self.settled.remove(slice).into_iter().flat_map(|(_, pods)| pods) {
            self.slice_of.remove(&pod);
            self.open.insert(pod);
        }
    }

    /// The slice must contain just the current endpoints of open pods.
    pub fn settle(&mut self, slice: &Stored) {
        let endpoints = slice.object.as_endpoint_slice().into_iter().flat_map(|slice| &slice.endpoints);
        let targets = endpoints.filter_map(|endpoint| endpoint.target_ref.as_ref());
        let pods: Vec<Key> = targets.filter_map(|pod| self.open.take(&Key::pod(&pod.namespace, &pod.name))).collect();
        self.slice_of.extend(pods.iter().map(|pod| (pod.clone(), slice.key.clone())));
        self.settled.insert(slice.key.clone(), (slice.revision, pods));
    }
}
