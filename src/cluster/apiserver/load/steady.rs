//! The load that has no requests of its own: the caches, the events of watches, the updates of
//! counted objects, and the heartbeats that sleep.

use clustersim_base::{Duration, Name, Time};
use clustersim_objects::Kind;
use clustersim_protocol::wire::etcd::WatchEvent;
use clustersim_protocol::wire::load::{ApiResource, ApiVerb, RequestClass};

use super::costs::{Costs, Volume};
use super::{Load, REVIEW_PERIOD, Stock};
use crate::ApiServer;

/// The size of a Lease.
const LEASE: f64 = 450.0;
/// A watch cache keeps the old versions of objects for this many seconds.
const HISTORY: f64 = 75.0;

/// The memory of the old versions that counted writes have left in the caches. As upstream, it
/// shrinks only when new ones come.
#[derive(Clone, Copy, Default)]
pub(super) struct History {
    bytes: f64,
    at: Time,
}

impl History {
    pub fn add(&mut self, now: Time, bytes: u64) {
        let expired = now.since(self.at).as_secs_f64() / HISTORY;
        *self = History { bytes: self.bytes * (1.0 - expired).max(0.0) + bytes as f64, at: now };
    }
}

fn rewrites_per_second(stock: &Stock) -> Volume {
    Volume::of(stock.rewrites_milli as f64 / 1000.0, stock.size as f64)
}

impl Load {
    pub(super) fn stock(&self, resource: &ApiResource) -> Option<&Stock> {
        self.capacity.stored.iter().find(|stock| stock.resource.name == resource.name)
    }

    pub(super) fn counted(&self, resource: &ApiResource) -> Volume {
        self.stock(resource).map(|stock| Volume::of(stock.count as f64, stock.size as f64)).unwrap_or_default()
    }

    pub(super) fn steady_cores(&self) -> f64 {
        self.background.iter().map(|(_, cores)| cores).sum::<f64>() + self.sleeping_cores
    }

    /// The CPU time for reading the counted objects from etcd.
    pub(super) fn time_to_fill(&self) -> Duration {
        let of = |stock: &Stock| Costs::of(&stock.resource).fill(self.counted(&stock.resource));
        Duration::from_secs_f64(self.capacity.stored.iter().map(of).sum())
    }

    /// Turns the changes since the last review into a steady load. Returns whether there were any.
    pub(super) fn review_background(&mut self) -> bool {
        let mut changes = std::mem::take(&mut self.watches.changes);
        let (has_changes, seconds) = (!changes.is_empty(), REVIEW_PERIOD.as_secs_f64());
        self.background.clear();
        for stock in self.capacity.stored.iter().filter(|stock| stock.rewrites_milli > 0) {
            let (costs, rewrites) = (Costs::of(&stock.resource), rewrites_per_second(stock));
            let resource = stock.resource.name.clone();
            let known = changes.entry(resource.clone()).or_default();
            *known = *known + Volume::of(rewrites.objects * seconds, rewrites.size());
            let cores = costs.writes(rewrites) / f64::from(self.capacity.servers) + costs.fill(rewrites);
            self.background
                .push((RequestClass { client: "their writers".into(), verb: ApiVerb::Update, resource }, cores));
        }
        for (class, deliveries) in &self.watches.deliveries {
            if let Some(events) = changes.get(&class.resource) {
                self.background.push((class.clone(), Costs::events(*events) * deliveries / seconds));
            }
        }
        has_changes
    }
}

impl ApiServer {
    pub(super) fn cached_bytes(&self, load: &Load) -> u64 {
        let built = self.kinds.iter().filter(|(_, state)| state.cache.count() > 0);
        let built = built.map(|(kind, _)| Costs::of(&ApiResource::of(kind)).cached_bytes(self.built(kind)));
        let mut bytes = built.fold(load.history.bytes as u64, u64::saturating_add);
        for stock in &load.capacity.stored {
            let versions = stock.count as f64 + rewrites_per_second(stock).objects * HISTORY;
            let cached = Costs::of(&stock.resource).cached_bytes(Volume::of(versions, stock.size as f64));
            bytes = bytes.saturating_add(cached);
        }
        bytes
    }

    /// Charges the watches of pods with these events.
    pub(crate) fn count_events(&mut self, kind: Kind, events: &[WatchEvent]) {
        if let Some(load) = self.load.as_deref_mut().filter(|load| load.watches.count > 0) {
            let bytes = events.iter().map(|event| f64::from(event.kv.value.size())).sum();
            load.watches.note_changes(&Name::new(kind.resource()), Volume { objects: events.len() as f64, bytes });
        }
    }

    /// Takes the renewals of Leases per second that are not simulated, and returns the cores that
    /// the steady load takes with them. `None` for a server without a capacity.
    pub fn steady_cores(&mut self, sleeping_writes: f64) -> Option<f64> {
        let load = self.load.as_deref_mut()?;
        load.sleeping_cores = Costs::of(&ApiResource::of(Kind::Lease)).writes(Volume::of(sleeping_writes, LEASE));
        Some(load.steady_cores())
    }

    /// Whether a heartbeat or the renewal of a Lease could have to wait.
    pub fn is_busy(&self) -> bool {
        self.load.as_deref().is_some_and(|load| {
            load.troubled_at.is_some() || load.has_backlog || load.steady_cores() > f64::from(load.capacity.cores) / 2.0
        })
    }
}
