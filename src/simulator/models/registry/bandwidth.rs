//! Transfers that share the bandwidth of servers and of their clients' network interfaces.
//!
//! The transfers of a server share its bandwidth by max-min fairness. In addition, a client's
//! transfers share its interface equally, which caps the rate of each. Transfers with the same
//! server and cap form a class and always have the same rate. A class therefore needs only one
//! counter of the bytes that each member has received since the class began, and one sorted set of
//! the counter values at which members are done. A transfer that joins or leaves costs O(log n +
//! classes), not O(n).
//!
//! Invariant: the rates of a server's transfers together never exceed its bandwidth.

use clustersim_base::{Digest, Duration, SortedMap, SortedSet, Time};

use super::{Client, ServerId};

/// A client transfers each layer at most once at a time.
pub(super) type TransferId = (Client, Digest);

/// Bytes are counted in billionths, so that bytes per second times nanoseconds is exact.
const BILLIONTHS: u128 = 1_000_000_000;

/// All transfers in progress. Call `advance` before changes, and `share` after them.
#[derive(Clone, Default)]
pub(super) struct Transfers {
    /// In bytes per second. Clients that are not listed have no limit.
    interfaces: SortedMap<Client, u64>,
    active: SortedMap<TransferId, Transfer>,
    /// The classes of each server, by their cap in bytes per second.
    classes: SortedMap<ServerId, SortedMap<u64, Class>>,
    advanced_to: Time,
}

#[derive(Clone)]
struct Transfer {
    server: ServerId,
    cap: u64,
    /// The progress of its class at which the transfer is done.
    ends_at: u128,
}

#[derive(Clone, Default)]
struct Class {
    rate: u64,
    /// Billionths of a byte that each member has received since the class began.
    progress: u128,
    members: SortedSet<(u128, TransferId)>,
}

impl Transfers {
    pub fn set_interface(&mut self, client: Client, bandwidth: u64) {
        self.interfaces.insert(client, bandwidth);
        self.update_caps(client);
    }

    pub fn advance(&mut self, now: Time) {
        let passed = u128::from(now.since(self.advanced_to).nanos());
        self.advanced_to = self.advanced_to.max(now);
        for class in self.classes.values_mut().flat_map(SortedMap::values_mut) {
            class.progress += passed * u128::from(class.rate);
        }
    }

    pub fn begin(&mut self, id: TransferId, server: ServerId, bytes: u64) {
        self.join(id, server, u64::MAX, u128::from(bytes) * BILLIONTHS);
        self.update_caps(id.0);
    }

    /// Ends a transfer. Returns the bytes that were left, or `None` if it is not in progress.
    pub fn end(&mut self, id: TransferId) -> Option<u64> {
        let (_, left) = self.leave(id)?;
        self.update_caps(id.0);
        Some(left.div_ceil(BILLIONTHS) as u64)
    }

    /// The transfers that have all their bytes.
    pub fn complete(&self) -> Vec<TransferId> {
        let classes = self.classes.values().flat_map(SortedMap::values);
        let done = classes.flat_map(|class| class.members.iter().take_while(|(end, _)| *end <= class.progress));
        done.map(|(_, id)| *id).collect()
    }

    pub fn of_client(&self, client: Client) -> Vec<TransferId> {
        self.active.range((client, Digest(0))..=(client, Digest(u128::MAX))).map(|(id, _)| *id).collect()
    }

    pub fn of_server(&self, server: ServerId) -> Vec<TransferId> {
        self.active.iter().filter(|(_, transfer)| transfer.server == server).map(|(id, _)| *id).collect()
    }

    /// Computes the rates, and returns when the next transfer ends. Starting with the smallest cap,
    /// each class gets its cap or an equal share of the remaining bandwidth, whichever is less.
    pub fn share(&mut self, bandwidth_of: impl Fn(ServerId) -> u64) -> Time {
        let mut next = Time::NEVER;
        for (server, classes) in &mut self.classes {
            let mut bandwidth = bandwidth_of(*server);
            let mut transfers: u64 = classes.values().map(|class| class.members.len() as u64).sum();
            for (cap, class) in classes {
                let members = class.members.len() as u64;
                class.rate = (*cap).min(bandwidth / transfers);
                bandwidth = bandwidth.checked_sub(class.rate * members).expect("the rates exceed the bandwidth");
                transfers -= members;
                if let Some((ends_at, _)) = class.members.first().filter(|_| class.rate > 0) {
                    let nanos = ends_at.saturating_sub(class.progress).div_ceil(u128::from(class.rate));
                    next = next.min(self.advanced_to + Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX)));
                }
            }
        }
        next
    }

    /// Moves a client's transfers to the classes for their current number.
    fn update_caps(&mut self, client: Client) {
        let ids = self.of_client(client);
        let interface = self.interfaces.get(&client).copied().unwrap_or(u64::MAX);
        for id in &ids {
            let (server, left) = self.leave(*id).expect("the transfer is in progress");
            self.join(*id, server, (interface / ids.len() as u64).max(1), left);
        }
    }

    fn join(&mut self, id: TransferId, server: ServerId, cap: u64, left: u128) {
        let class = self.classes.entry(server).or_default().entry(cap).or_default();
        let ends_at = class.progress + left;
        class.members.insert((ends_at, id));
        let earlier = self.active.insert(id, Transfer { server, cap, ends_at });
        assert!(earlier.is_none(), "{id:?} is transferred twice at the same time");
    }

    /// Returns the transfer's server and its remaining size in billionths of a byte.
    fn leave(&mut self, id: TransferId) -> Option<(ServerId, u128)> {
        let Transfer { server, cap, ends_at } = self.active.remove(&id)?;
        let classes = self.classes.entry(server).or_default();
        let class = classes.get_mut(&cap).expect("the class of a transfer exists");
        class.members.remove(&(ends_at, id));
        let left = ends_at.saturating_sub(class.progress);
        if class.members.is_empty() {
            classes.remove(&cap);
        }
        Some((server, left))
    }
}
