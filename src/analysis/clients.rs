//! The operations of etcd clients: each with its beginning and end, counts per second, and figures
//! of the whole run.

use clustersim_base::ranks::lower_quantile;
use clustersim_base::{Duration, Map, Order, SortedMap, Time};
use clustersim_protocol::wire::fact::What;
use clustersim_protocol::wire::history::{HistoryEvent, Operation, OperationId, Outcome};
use clustersim_simulator::engine::record::Record;

use super::model::Bucket;

/// An operation of a client that recorded its history.
pub struct Ended<'r> {
    pub id: OperationId,
    pub called: Time,
    pub operation: &'r Operation,
    /// The time and result; `None` if the run or the client ended first.
    pub returned: Option<(Time, &'r Outcome)>,
}

/// The operations of all etcd clients; empty if there were none.
#[derive(Default)]
pub struct Clients<'r> {
    /// In the order in which they were called.
    pub operations: Vec<Ended<'r>>,
    /// Failed operations are counted as `refused`, and those with an unknown result as `timeout`.
    pub buckets: Vec<Bucket>,
    /// Latencies of answered operations; `None` without a recorded history.
    pub p50: Option<Duration>,
    pub p99: Option<Duration>,
    /// The longest interval between two acknowledged writes: its beginning and length.
    pub longest_write_gap: Option<(Time, Duration)>,
}

impl<'r> Clients<'r> {
    pub fn new(record: &'r Record) -> Clients<'r> {
        let mut clients = Clients { operations: operations(record), ..Clients::default() };
        let mut buckets: SortedMap<Time, Bucket> = SortedMap::new();
        for entry in record.notable_entries() {
            if let What::EtcdOperations { until, sent, ok, failed, unknown, p50, p99 } = entry.fact.what {
                let more =
                    Bucket { at: until, sent, ok, refused: failed, timeout: unknown, p50, p99, ..Bucket::default() };
                buckets.entry(until).and_modify(|sum| sum.join(&more)).or_insert(more);
            }
        }
        clients.figures(&mut buckets, record.scenario.end);
        clients.buckets = buckets.into_values().collect();
        clients
    }

    pub fn sum(&self, count: fn(&Bucket) -> u32) -> u64 {
        crate::buckets::sum(&self.buckets, count)
    }

    /// Computes latencies from the recorded histories. Without them, the latencies of the slowest
    /// client remain.
    fn figures(&mut self, buckets: &mut SortedMap<Time, Bucket>, end: Time) {
        let mut all: Vec<Duration> = Vec::new();
        let mut by_second: SortedMap<Time, Vec<Duration>> = SortedMap::new();
        let mut acknowledged: Vec<Time> = Vec::new();
        for one in &self.operations {
            let Some((returned, Outcome::Done { .. })) = one.returned else { continue };
            let latency = returned.since(one.called);
            all.push(latency);
            let second = Duration::from_secs(1).nanos();
            by_second.entry(Time::from_nanos((one.called.nanos() / second + 1) * second)).or_default().push(latency);
            if one.operation.writes() {
                acknowledged.push(returned);
            }
        }
        for (second, mut latencies) in by_second {
            if let Some(bucket) = buckets.get_mut(&second) {
                (bucket.p50, bucket.p99) = (quantile(&mut latencies, 500), quantile(&mut latencies, 990));
            }
        }
        if !all.is_empty() {
            (self.p50, self.p99) = (Some(quantile(&mut all, 500)), Some(quantile(&mut all, 990)));
        }
        acknowledged.order();
        // An outage may last to the end of the run.
        if let Some(&last) = acknowledged.last()
            && self.operations.iter().any(|one| one.operation.writes() && one.called >= last)
        {
            acknowledged.push(end.max(last));
        }
        let gaps = acknowledged.windows(2).map(|pair| (pair[0], pair[1].since(pair[0])));
        self.longest_write_gap = gaps.max_by_key(|&(at, gap)| (gap, std::cmp::Reverse(at)));
    }
}

fn quantile(latencies: &mut [Duration], per_mille: usize) -> Duration {
    latencies.order();
    lower_quantile(latencies, per_mille)
}

fn operations(record: &Record) -> Vec<Ended<'_>> {
    let mut operations: Vec<Ended> = Vec::new();
    let mut open: Map<OperationId, usize> = Map::default();
    for (at, event) in &record.history {
        match event {
            HistoryEvent::Called(id, operation) => {
                open.insert(*id, operations.len());
                operations.push(Ended { id: *id, called: *at, operation, returned: None });
            }
            HistoryEvent::Returned(id, outcome) => {
                if let Some(place) = open.remove(id) {
                    operations[place].returned = Some((*at, outcome));
                }
            }
            _ => {}
        }
    }
    operations
}
