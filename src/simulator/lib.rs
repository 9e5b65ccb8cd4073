//! Runs a cluster on a virtual clock. The [`engine`] drives the actors of a plan and records what
//! they do. The [`host`] carries out their effects, with the [`models`] of networks, disks and
//! container runtimes.

#[doc(hidden)]
pub mod docker;
pub mod engine;
pub mod host;
pub mod models;
#[doc(hidden)]
pub mod study;
