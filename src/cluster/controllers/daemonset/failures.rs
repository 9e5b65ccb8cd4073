//! Delays the replacement of pods that keep failing on a node.

use clustersim_base::{Duration, Map, Name, Time};

/// Delay after the first failed pod on a node (`NewDaemonSetsController`). It doubles with each
/// further one.
const FIRST_DELAY: Duration = Duration::from_secs(1);
const MAX_DELAY: Duration = Duration::from_secs(15 * 60);

/// The failed pods of a DaemonSet, by node. They are replaced with a growing delay.
#[derive(Clone, Debug, Default)]
pub struct FailedDaemonPods {
    nodes: Map<Name, (Duration, Time)>,
}

impl FailedDaemonPods {
    /// How long a failed pod must wait. `None` if it may be deleted.
    pub fn delay(&self, node: &Name, now: Time) -> Option<Duration> {
        self.nodes.get(node).filter(|(delay, since)| now.since(*since) < *delay).map(|(delay, _)| *delay)
    }

    /// A failed pod of the node is deleted now.
    pub fn record(&mut self, node: &Name, now: Time) {
        let (delay, since) = self.nodes.entry(node.clone()).or_insert((Duration::ZERO, now));
        // A node without failures for this time starts with the first delay again.
        let is_forgotten = *delay == Duration::ZERO || now.since(*since) > MAX_DELAY + MAX_DELAY;
        *delay = if is_forgotten { FIRST_DELAY } else { (*delay + *delay).min(MAX_DELAY) };
        *since = now;
    }
}
