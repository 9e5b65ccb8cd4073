//! The pods that got SIGKILL at the end of their grace period.

use clustersim_base::{Duration, Time};
use clustersim_protocol::wire::fact::What;

use crate::model::{Model, Pod};

/// The kubelet reports the exit within this time after the grace period.
const LAG: Duration = Duration::from_secs(5);

pub(crate) struct GraceKill {
    pub grace_seconds: u64,
    pub at: Time,
    /// The position of the fact that reports the exit.
    pub fact: usize,
    /// The time that its behaviour needs to stop. `None` if its command ignores SIGTERM.
    pub needs: Option<Duration>,
}

impl Model<'_> {
    pub(crate) fn grace_kill(&self, pod: &Pod) -> Option<GraceKill> {
        let facts = &self.record.facts;
        let deleted = pod.deleted?;
        let What::DeletionMarked { grace_seconds, .. } = facts[deleted.fact].fact.what else { return None };
        let due = deleted.at + Duration::from_secs(grace_seconds);
        for &fact in pod.exits.iter().filter(|exit| facts[**exit].at >= due) {
            let entry = &facts[fact];
            let needs = entry.fact.needed_to_stop();
            let is_kill = matches!(entry.fact.what, What::ContainerExited { code: 137, out_of_memory: None, .. });
            if needs.is_some() || (is_kill && entry.at < due + LAG) {
                return Some(GraceKill { grace_seconds, at: entry.at, fact, needs });
            }
        }
        None
    }
}
