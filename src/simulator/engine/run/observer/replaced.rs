//! The earlier versions of ConfigMaps and Secrets. A volume has them until its pod's next sync.
//!
//! A pod sees the first version that was replaced after its last sync and its own last change. No
//! other version is kept, so a client that writes fast does not fill the memory.

use std::collections::VecDeque;

use clustersim_base::{Duration, Map, Time};
use clustersim_objects::Pod;

use super::{Key, Revision, Stored};

/// A version is kept for longer than any usual period of syncs.
const KEPT: Duration = Duration::from_secs(600);
/// The periodic syncs of pods fall on multiples of this time, if `syncFrequency` is whole seconds.
const SYNC_GRID: Duration = Duration::from_millis(250);

#[derive(Clone, Default)]
pub(crate) struct ReplacedSettings {
    /// Each version with the time and the revision that replaced it, the oldest first.
    versions: VecDeque<(Time, Revision, Stored)>,
    /// The objects that pods have used, each with the replacement of its newest kept version.
    used: Map<Key, Option<(Time, Revision)>>,
    last_pod_change: Revision,
}

impl ReplacedSettings {
    pub fn note_pod(&mut self, revision: Revision, old: Option<&Pod>, new: &Pod) {
        self.last_pod_change = self.last_pod_change.max(revision);
        if old.is_some_and(|old| old.spec == new.spec) {
            return;
        }
        for container in new.spec.all_containers() {
            for key in new.spec.sources_of(&container, &new.meta.namespace) {
                self.used.entry(key).or_default();
            }
        }
    }

    pub fn add(&mut self, at: Time, by: Revision, old: &Stored) {
        while self.versions.pop_front_if(|(replaced, ..)| *replaced + KEPT < at).is_some() {}
        let Some(newest) = self.used.get_mut(&old.key) else { return };
        let is_hidden = newest.is_some_and(|(earlier, earlier_by)| {
            at <= earlier.next_tick(Time::ZERO, SYNC_GRID) && self.last_pod_change < earlier_by && earlier_by < by
        });
        if !is_hidden {
            *newest = Some((at, by));
            self.versions.push_back((at, by, old.clone()));
        }
    }

    /// The first version that was replaced after both this time and this revision.
    pub fn as_of(&self, key: &Key, time: Time, revision: Revision) -> Option<&Stored> {
        let is_it = |(at, by, old): &&(Time, Revision, Stored)| old.key == *key && *at > time && *by > revision;
        self.versions.iter().find(is_it).map(|(.., old)| old)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use clustersim_base::Cause;
    use clustersim_base::random::Seed;
    use clustersim_objects::Object;
    use serde_json::json;

    use super::*;

    fn config_map(name: &str, revision: u64) -> Stored {
        let metadata = json!({ "namespace": "default", "name": name });
        let object = Object::from_json(json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata }));
        Stored::new(Revision(revision), Cause::NONE, Arc::new(object.unwrap()))
    }

    #[test]
    fn pods_see_what_they_would_see_if_all_versions_were_kept() {
        let container = json!({ "name": "a", "image": "a", "envFrom": [{ "configMapRef": { "name": "used" } }] });
        let metadata = json!({ "namespace": "default", "name": "a" });
        let pod =
            json!({ "apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": { "containers": [container] } });
        let pod = Object::from_json(pod).unwrap();
        let mut stream = Seed(1).stream("writes");
        let mut settings = ReplacedSettings::default();
        let (mut now, mut all, mut pod_revisions) = (Time::ZERO, Vec::new(), Vec::new());
        for revision in 1..2_000 {
            now += Duration::from_millis(5 * stream.below(3));
            if revision == 1 || stream.chance(0.01) {
                settings.note_pod(Revision(revision), None, pod.as_pod().unwrap());
                pod_revisions.push(Revision(revision));
            } else if stream.chance(0.5) {
                settings.add(now, Revision(revision), &config_map("used", revision));
                all.push((now, Revision(revision)));
            } else {
                settings.add(now, Revision(revision), &config_map("unused", revision));
            }
        }
        assert!(settings.versions.len() < all.len() / 10, "{} of {}", settings.versions.len(), all.len());
        let key = config_map("used", 0).key;
        for sync in (0..45).map(|tick| Time::ZERO + SYNC_GRID * tick) {
            for &revision in &pod_revisions {
                let expected = all.iter().find(|(at, by)| *at > sync && *by > revision).map(|(_, by)| *by);
                assert_eq!(settings.as_of(&key, sync, revision).map(|it| it.revision), expected, "{sync} {revision}");
            }
        }
    }
}
