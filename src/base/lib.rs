//! The basic types that every other module uses and that know nothing about clusters:
//! time, names, random numbers, the event queue, digests and exact maths.
//!
//! Nothing here reads a clock, a file, an environment variable or thread state. Every number that
//! decides an order or a quantity is an integer. The few floats (latency distributions, some
//! scheduler scores) go through [`maths`], so that they have the same bits on every platform.

pub mod agenda;
pub mod digest;
pub mod environment;
pub mod go_duration;
pub mod histogram;
pub mod ids;
pub mod lazy_order;
pub mod maths;
pub mod name;
pub mod planted;
pub mod queue;
pub mod random;
pub mod ranks;
pub mod releases;
pub mod sorted;
pub mod text;
pub mod time;

pub mod words;

pub use agenda::Agenda;
pub use digest::{Digest, StableHasher, key_hash, stable_hash};
pub use histogram::Histogram;
pub use ids::{Cause, FactId, Incarnation, Index, Revision, Term};
pub use lazy_order::LazyOrder;
pub use name::Name;
pub use queue::Queue;
pub use random::Stream;
pub use releases::{KubernetesVersion, ReleaseRule};
pub use sorted::{Order, SortedMap, SortedSet};
pub use time::{Duration, Time};

/// A hash map whose iteration order is the same in every process. Even so, don't iterate over it
/// where the order could reach an output.
#[expect(clippy::disallowed_types, reason = "the hasher is the same in every process")]
pub type Map<K, V> = std::collections::HashMap<K, V, digest::BuildStable>;
/// A hash set with the same property as [`Map`].
#[expect(clippy::disallowed_types, reason = "the hasher is the same in every process")]
pub type Set<K> = std::collections::HashSet<K, digest::BuildStable>;

/// Shrinks a map that a burst has left almost empty. Otherwise, its few entries would be spread
/// over more memory than the processor's cache holds.
#[inline]
pub fn shrink_if_sparse<K: Eq + std::hash::Hash, V>(map: &mut Map<K, V>) {
    if map.capacity() > 16 * (map.len() + 4) {
        map.shrink_to(2 * (map.len() + 4));
    }
}
