//! The controllers of volumes (k/k `pkg/controller/volume`; external-provisioner). They bind claims
//! to volumes, create and delete volumes, attach and detach them, protect volumes in use, and
//! create the claims of ephemeral volumes. They only run if [`Config::volumes`] is set.
//!
//! In a real cluster, provisioners are separate processes. Here the manager runs one provisioner
//! for all drivers, with its own client.
//!
//! Volumes grow only in clusters with outside clients. Not modelled: snapshots, attribute classes,
//! recycling.

mod attach;
mod binder;
mod ephemeral;
mod events;
mod protection;
mod provisioner;
mod resizer;
mod start;
#[cfg(test)]
mod tests;

use std::hash::Hash;

use clustersim_base::ReleaseRule;
use clustersim_base::{Duration, Map, Time};
pub use ephemeral::claims as ephemeral_claims;
pub use events::missing_class;
pub(super) use resizer::Resizer;
pub use start::{Backlog, attachments};

use super::adapter::{Adapter, ErasedController};
use super::{Config, Requests};

/// Operations that storage drivers are working on, with the time at which each will be done.
#[derive(Clone)]
struct DriverOperations<K> {
    until: Map<K, Time>,
}

impl<K> Default for DriverOperations<K> {
    fn default() -> DriverOperations<K> {
        DriverOperations { until: Map::default() }
    }
}

impl<K: Hash + Eq + Clone> DriverOperations<K> {
    /// Whether the operation is done. The first call starts it. While it runs, `item` is queued for
    /// the time when it will be done.
    fn is_done<I>(&mut self, now: Time, key: &K, takes: Duration, item: I, out: &mut Requests<I>) -> bool {
        let until = *self.until.entry(key.clone()).or_insert(now + takes);
        if until > now {
            out.enqueue_after(item, until - now);
            return false;
        }
        self.until.remove(key);
        true
    }

    fn is_running(&self, key: &K) -> bool {
        self.until.contains_key(key)
    }

    /// Cancels the operation.
    fn forget(&mut self, key: &K) {
        self.until.remove(key);
    }
}

pub(super) fn registry(config: &Config) -> Vec<Box<dyn ErasedController>> {
    vec![
        Adapter::boxed(binder::Binder::default()),
        Adapter::boxed(ephemeral::EphemeralVolumes),
        Adapter::boxed(protection::Protection { reports_use: config.version.has(ReleaseRule::UnusedClaimCondition) }),
        Adapter::boxed(attach::AttachDetach::new(config.volume_attach_time, config.volume_detach_time)),
        Adapter::boxed(provisioner::Provisioner::new(config.volume_provision_time, config.volume_delete_time)),
    ]
}
