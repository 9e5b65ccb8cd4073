//! The earlier versions of ConfigMaps and Secrets. A volume has them until its pod's next sync.

use std::collections::VecDeque;

use clustersim_base::{Duration, Time};

use super::{Key, Revision, Stored};

/// A version is kept for longer than any usual period of syncs.
const KEPT: Duration = Duration::from_secs(600);

/// Each version with the time and the revision that replaced it, the oldest first.
#[derive(Clone, Default)]
pub(crate) struct ReplacedSettings(VecDeque<(Time, Revision, Stored)>);

impl ReplacedSettings {
    pub fn add(&mut self, at: Time, by: Revision, old: &Stored) {
        while self.0.front().is_some_and(|(replaced, ..)| *replaced + KEPT < at) {
            self.0.pop_front();
        }
        self.0.push_back((at, by, old.clone()));
    }

    /// The first version that was replaced after both this time and this revision.
    pub fn as_of(&self, key: &Key, time: Time, revision: Revision) -> Option<&Stored> {
        self.0.iter().find(|(at, by, old)| old.key == *key && *at > time && *by > revision).map(|(.., old)| old)
    }
}
