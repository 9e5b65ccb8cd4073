//! Models of everything that is not an actor: the network, disks, machines' cores, the
//! container runtime, images and the registry, and the behaviour of workloads.
//!
//! Latencies and failure times are pure functions of a random stream ([`distribution`]). A *shared*
//! resource is a small state machine without I/O. It works like an actor (`request`, `deadline`,
//! `wake`) and belongs to `host/sim`. Defaults are in `presets`, each with its source. Models know
//! actors only by address and objects only by name.

pub mod consumption;
pub mod container_engine;
pub mod cores;
pub mod disk;
pub mod distribution;
pub mod hook_script;
pub mod image_manifest;
pub mod image_store;
pub mod images;
pub mod listeners;
pub mod memory;
pub mod network;
pub mod presets;
pub mod registry;
pub mod script;
pub mod server;
pub mod shared_cores;
pub mod shared_daemon;
pub mod start_ups;
pub(crate) mod time_shares;
pub mod workload;
