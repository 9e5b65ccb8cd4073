//! The client side of the Kubernetes API and of etcd, modelled on client-go and the etcd
//! client. It provides connections, timeouts, retries, rate limits, reflectors and informer caches,
//! work queues, leader election, and the counting of events about objects.
//!
//! Every actor that talks to an API server uses a [`Session`]. API servers talk to etcd through an
//! [`EtcdClient`].
//!
//! These types are parts of actors, not actors themselves. They receive `now` and the actor's
//! inputs, write effects to the actor's outbox, and return what the actor needs to know.

pub mod backoff;
pub mod cache;
pub mod etcd;
pub mod event_correlator;
pub mod leader;
pub mod limiter;
mod reflector;
pub mod session;
pub mod work_queue;

pub use backoff::Backoff;
pub use cache::{Cache, Change};
pub use etcd::{EtcdClient, EtcdOutput};
pub use leader::{LeaderConfig, LeaderElector, LeaderTimings, Leadership};
pub use limiter::TokenBucket;
pub use session::{Informers, Reply, Session, SessionConfig, SessionOutput, Throttled};
pub use work_queue::{LONGEST_BACK_OFF, WorkQueue};
