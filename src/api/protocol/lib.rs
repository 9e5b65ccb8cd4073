//! How actors talk: [`wire`] has the messages, effects and facts, and the contract of an actor.
//! [`client`] has what client-go and the etcd client do with them.
//!
//! A controller's write takes this way: its [`client::Session`] waits for the rate limit, and puts
//! a request of [`wire::api`] into the outbox. A host carries it to an API server, whose
//! [`client::EtcdClient`] sends a transaction of [`wire::etcd`]. The answers return as inputs. The
//! change also reaches the session through a watch, and updates its [`client::Cache`].
//!
//! The messages have the meaning of the real protocols, but not their encoding, so real components
//! cannot join. The crate `serve` translates HTTP.
//!
//! Invariants:
//! - Nothing here reads a clock, a socket or a file. Time is an argument.
//! - Only text crosses the boundary of a process ([`wire::codec`]).
//! - A write whose answer is lost has an unknown outcome, and is never reported as failed.

pub mod client;
pub mod wire;
