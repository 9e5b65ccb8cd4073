//! The state of a zone, the rate at which its nodes get NoExecute taints, and the queue in which
//! they wait (k/k
//! `pkg/controller/nodelifecycle/{node_lifecycle_controller,scheduler/rate_limited_queue}.go`).

use clustersim_base::{Cause, Map, Name, SortedMap, SortedSet, Time};
use clustersim_protocol::client::TokenBucket;

use super::super::Config;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ZoneState {
    /// No pass has judged the zone yet.
    Initial,
    Normal,
    Partial,
    Full,
}

/// The state of a zone by its number of ready and not ready nodes (`ComputeZoneState`).
pub(super) fn judge(ready: usize, not_ready: usize, config: &Config) -> ZoneState {
    let many = (not_ready * 1000) as u64 >= config.unhealthy_zone_threshold_per_mille * (ready + not_ready) as u64;
    match () {
        () if ready == 0 && not_ready > 0 => ZoneState::Full,
        () if not_ready > 2 && many => ZoneState::Partial,
        () => ZoneState::Normal,
    }
}

/// The eviction rate in thousandths of a node per second (`setLimiterInZone`).
pub(super) fn rate_milli(state: ZoneState, nodes: usize, config: &Config) -> u64 {
    match state {
        ZoneState::Partial if nodes <= config.large_cluster_size_threshold => 0,
        ZoneState::Partial => config.secondary_node_eviction_rate_milli,
        ZoneState::Initial | ZoneState::Normal | ZoneState::Full => config.node_eviction_rate_milli,
    }
}

/// Whether the controller taints no more nodes of a zone with these numbers of nodes, because most
/// of them are lost. For a cluster with the default thresholds.
pub fn stops_evictions(ready: usize, not_ready: usize) -> bool {
    let config = Config::default();
    rate_milli(judge(ready, not_ready, &config), ready + not_ready, &config) == 0
}

/// A zone's state, and the queue of its nodes that are to get a NoExecute taint.
#[derive(Clone, Debug)]
pub(super) struct Zone {
    pub state: ZoneState,
    /// Thousandths of a node per second.
    rate_milli: u64,
    limiter: TokenBucket,
    /// Ordered by the time at which a node was queued, then first in, first out.
    queue: SortedMap<(Time, u64), (Name, Cause)>,
    places: Map<Name, (Time, u64)>,
    /// Nodes in the queue and nodes that have left it but are still not ready. They are not added
    /// again.
    members: SortedSet<Name>,
    sequence: u64,
}

impl Zone {
    pub fn new(config: &Config) -> Zone {
        Zone {
            state: ZoneState::Initial,
            rate_milli: config.node_eviction_rate_milli,
            limiter: TokenBucket::new(config.node_eviction_rate_milli, 1),
            queue: SortedMap::new(),
            places: Map::default(),
            members: SortedSet::new(),
            sequence: 0,
        }
    }

    /// Queues the node. Returns false if the zone has it already.
    pub fn add(&mut self, node: &Name, now: Time, because: Cause) -> bool {
        let new = self.members.insert(node.clone());
        if new {
            self.enqueue(node.clone(), now, because);
        }
        new
    }

    pub fn remove(&mut self, node: &str) {
        self.members.remove(node);
        self.leave_queue(node);
    }

    /// Takes a node out of the queue, but keeps it as a member (`RemoveFromQueue`). A pass can
    /// queue a node again while its taint is being written, and it would then use up the next
    /// node's turn.
    pub fn leave_queue(&mut self, node: &str) {
        if let Some(place) = self.places.remove(node) {
            self.queue.remove(&place);
        }
    }

    /// Queues a node again after its taint could not be written.
    pub fn put_back(&mut self, node: Name, now: Time, because: Cause) {
        if self.members.contains(&node) && !self.places.contains_key(&node) {
            self.enqueue(node, now, because);
        }
    }

    fn enqueue(&mut self, node: Name, at: Time, because: Cause) {
        let place = (at, self.sequence);
        self.sequence += 1;
        self.places.insert(node.clone(), place);
        self.queue.insert(place, (node, because));
    }

    /// Takes the first node out of the queue if the rate limit allows it.
    pub fn take_due(&mut self, now: Time) -> Option<(Name, Cause)> {
        let (place, _) = self.queue.first_key_value().filter(|((at, _), _)| *at <= now)?;
        let place = *place;
        if !self.limiter.try_take(now) {
            return None;
        }
        let (node, because) = self.queue.remove(&place).expect("the first entry was just read");
        self.places.remove(&node);
        Some((node, because))
    }

    /// When the next node may leave the queue; `NEVER` if it is empty or the zone's rate is 0.
    pub fn next_due(&self, now: Time) -> Time {
        self.queue.first_key_value().map_or(Time::NEVER, |((at, _), _)| self.limiter.next_token(now).max(*at))
    }

    /// Changes the state and the eviction rate. If the rate changes and the old limiter had no
    /// token, the new one starts without one (`SwapLimiter`).
    pub fn set_state(&mut self, now: Time, state: ZoneState, rate_milli: u64) {
        self.state = state;
        if rate_milli == self.rate_milli {
            return;
        }
        self.rate_milli = rate_milli;
        let spent = !self.limiter.try_take(now);
        self.limiter = TokenBucket::new(rate_milli, u64::from(rate_milli > 0));
        // This makes the new bucket fill from now on, not from time zero.
        self.limiter.set_rate(now, rate_milli);
        if spent {
            self.limiter.try_take(now);
        }
    }
}
