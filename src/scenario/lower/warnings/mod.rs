//! Warnings about a scenario that is valid, but probably not what its author means.

pub(super) mod commands;
pub(super) mod dangling;
pub(super) mod doubts;
mod keys;
mod release;
pub(super) mod unplaceable;
