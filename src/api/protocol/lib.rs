//! How actors talk: [`wire`] has the messages, effects and facts, and the contract of an actor.
//! [`client`] has what client-go and the etcd client do with them.

pub mod client;
pub mod wire;
