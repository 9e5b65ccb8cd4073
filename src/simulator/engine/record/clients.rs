//! Statistics about the operations of etcd clients: counts of results, and the longest time without
//! an acknowledged write.

use clustersim_base::{Duration, Map, Time};
use clustersim_protocol::wire::fact::What;
use clustersim_protocol::wire::history::{HistoryEvent, OperationId, Outcome};

/// Counts the results of etcd clients' operations during a run and measures the longest gap between
/// acknowledged writes. The recorder passes it every fact and every history event of a client.
#[derive(Clone, Default)]
pub struct ClientCounts {
    pub sent: u64,
    pub ok: u64,
    /// Operations that failed or whose outcome is unknown.
    pub lost: u64,
    /// Writes in progress, for clients that report a history.
    writes: Map<OperationId, ()>,
    /// When the last write was acknowledged. Before the first acknowledgement: when the first write
    /// was sent.
    acknowledged: Option<Time>,
    longest: Duration,
}

impl ClientCounts {
    /// Adds the counts of an `EtcdOperations` fact.
    pub fn counted(&mut self, what: &What) {
        if let What::EtcdOperations { sent, ok, failed, unknown, .. } = what {
            self.sent += u64::from(*sent);
            self.ok += u64::from(*ok);
            self.lost += u64::from(failed + unknown);
        }
    }

    pub fn add_event(&mut self, now: Time, event: &HistoryEvent) {
        match event {
            HistoryEvent::Called(id, operation) if operation.writes() => {
                self.writes.insert(*id, ());
                self.acknowledged.get_or_insert(now);
            }
            HistoryEvent::Returned(id, Outcome::Done { .. }) if self.writes.remove(id).is_some() => {
                self.longest = self.longest_write_gap(now);
                self.acknowledged = Some(now);
            }
            HistoryEvent::Returned(id, _) => drop(self.writes.remove(id)),
            _ => {}
        }
    }

    /// The longest time until `now` between two successive acknowledged writes. The time since the
    /// last acknowledgement counts, too.
    pub fn longest_write_gap(&self, now: Time) -> Duration {
        let open = self.acknowledged.map_or(Duration::ZERO, |last| now.since(last));
        self.longest.max(open)
    }

    /// The longest gap at the end of a run. The time since the last acknowledgement counts only if
    /// a write is still in progress, because the clients may have stopped earlier.
    pub fn gap_until(&self, now: Time) -> Duration {
        if self.writes.is_empty() { self.longest } else { self.longest_write_gap(now) }
    }
}
