//! Expectations: creations and deletions that a controller has requested but that its cache does
//! not show yet (k/k `pkg/controller/controller_utils.go`).
//!
//! While an owner has unmet expectations, its controller must not create or delete more pods for
//! it. Otherwise it would create or delete too many. Changes in the cache and failed requests
//! reduce the expectations. After five minutes they are ignored.

use clustersim_base::{Duration, Map, SortedSet, Time};
use clustersim_objects::{Key, Kind, Stored};
use clustersim_protocol::client::Change;

use super::ownership::owner_of;

/// Expectations are ignored after this time (k/k `pkg/controller/controller_utils.go`,
/// `ExpectationsTimeout`).
const EXPECTATIONS_TIMEOUT: Duration = Duration::from_secs(5 * 60);

/// The expectations of each owner.
#[derive(Clone, Default)]
pub struct Expectations {
    owners: Map<Key, Expected>,
}

#[derive(Clone)]
struct Expected {
    creations: usize,
    deletions: SortedSet<Key>,
    since: Time,
}

impl Expectations {
    /// Replaces the owner's expectations: `creations` pods will be created, and these deleted.
    pub fn expect(&mut self, owner: &Key, creations: usize, deletions: impl IntoIterator<Item = Key>, now: Time) {
        let deletions = deletions.into_iter().collect();
        self.owners.insert(owner.clone(), Expected { creations, deletions, since: now });
    }

    /// Replaces the owner's expectations: `count` pods will be created.
    pub fn expect_creations(&mut self, owner: &Key, count: usize, now: Time) {
        self.expect(owner, count, [], now);
    }

    /// Replaces the owner's expectations: these pods will be deleted.
    pub fn expect_deletions(&mut self, owner: &Key, pods: impl IntoIterator<Item = Key>, now: Time) {
        self.expect(owner, 0, pods, now);
    }

    /// The cache shows a creation, or `count` creations have failed.
    pub fn lower_creations(&mut self, owner: &Key, count: usize) {
        if let Some(expected) = self.owners.get_mut(owner) {
            expected.creations = expected.creations.saturating_sub(count);
        }
    }

    /// The cache shows that a pod is being deleted or is gone, or its deletion has failed.
    pub fn lower_deletions(&mut self, owner: &Key, pod: &Key) {
        if let Some(expected) = self.owners.get_mut(owner) {
            expected.deletions.remove(pod);
        }
    }

    /// Lowers the expectations of the pod's owner, if it is of this kind, after a change of a pod.
    pub fn observe(&mut self, kind: Kind, change: &Change) {
        let is_deleting = |stored: &Stored| stored.object.meta().is_deleting();
        let was_deleting = change.old.as_ref().is_some_and(is_deleting);
        let deleting = change.new.as_ref().is_none_or(is_deleting);
        let is_creation = change.old.is_none() && !deleting;
        let is_deletion = deleting && !(was_deleting && change.new.is_some());
        if self.owners.is_empty() || !(is_creation || is_deletion) {
            return;
        }
        let Some((owner, _)) = owner_of(change.object().meta(), kind) else { return };
        if is_creation { self.lower_creations(&owner, 1) } else { self.lower_deletions(&owner, &change.key) }
    }

    pub fn forget(&mut self, owner: &Key) {
        self.owners.remove(owner);
    }

    /// Whether the owner expects any pods, in time or not. A pod that came and went while there was
    /// no watch is never seen, and upstream has no timer for the end of expectations.
    pub fn are_open(&self, owner: &Key) -> bool {
        self.owners.get(owner).is_some_and(|expected| expected.creations > 0 || !expected.deletions.is_empty())
    }

    /// Whether the controller may create or delete pods for the owner: all expectations are met or
    /// have timed out.
    pub fn satisfied(&self, owner: &Key, now: Time) -> bool {
        !self.are_open(owner) || now.since(self.owners[owner].since) > EXPECTATIONS_TIMEOUT
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn expectations_hold_until_they_are_met_or_five_minutes_have_passed() {
        let owner = Key::new(Kind::ReplicaSet, "default", "web");
        let pod = |name| Key::pod("default", name);
        let start = Time::from_secs(10);
        let mut expectations = Expectations::default();
        assert!(expectations.satisfied(&owner, start));
        expectations.expect_creations(&owner, 2, start);
        expectations.lower_creations(&owner, 1);
        assert!(!expectations.satisfied(&owner, start));
        expectations.lower_creations(&owner, 1);
        assert!(expectations.satisfied(&owner, start));
        expectations.expect_deletions(&owner, [pod("a"), pod("b")], start);
        expectations.lower_deletions(&owner, &pod("a"));
        // A second report of the same deletion has no effect.
        expectations.lower_deletions(&owner, &pod("a"));
        assert!(!expectations.satisfied(&owner, start + Duration::from_secs(300)));
        assert!(expectations.satisfied(&owner, start + Duration::from_millis(300_001)));
    }
}
