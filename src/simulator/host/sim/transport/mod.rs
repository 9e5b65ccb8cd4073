//! Connections between processes, and the messages on them.

pub(super) mod connections;
mod isolation;
pub(super) mod network;
pub(super) mod silence;
