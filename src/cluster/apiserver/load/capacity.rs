//! The size of an API server, and the objects that only add weight to it.

use clustersim_base::Duration;
use clustersim_protocol::wire::load::ApiResource;

/// What each API server has.
#[derive(Clone, Debug, PartialEq)]
pub struct Capacity {
    pub cores: u32,
    pub memory: u64,
    /// `--max-requests-inflight` plus `--max-mutating-requests-inflight`.
    pub seats: u32,
    /// How many servers share the writes.
    pub servers: u32,
    pub stored: Vec<Stock>,
}

/// Objects of one resource that are counted, not built.
#[derive(Clone, Debug, PartialEq)]
pub struct Stock {
    pub resource: ApiResource,
    pub count: u64,
    /// The bytes of each.
    pub size: u64,
    /// They are spread evenly over this many namespaces, at least 1.
    pub namespaces: u64,
    /// The updates of all of them, in thousandths per second.
    pub rewrites_milli: u64,
}

impl Stock {
    pub fn bytes(&self) -> u64 {
        self.count.saturating_mul(self.size)
    }

    /// The bytes that its updates write in a time.
    pub fn rewritten_in(&self, time: Duration) -> u64 {
        (self.rewrites_milli as f64 / 1000.0 * self.size as f64 * time.as_secs_f64()) as u64
    }
}
