//! The integration tests, as one program: linking is a large part of building them, and one program
//! links once. `cargo test --test suite openb::` runs the tests of one module. Tests that run in
//! real time are a program of their own, `tests/real`.

mod admission;
mod build;
mod cli;
mod compose;
mod cost;
mod determinism;
mod docker;
mod engine;
mod etcd;
mod etcd_faults;
mod exact;
mod explain;
mod faults;
mod fidelity;
mod heartbeats;
mod images;
mod import;
mod incidents;
mod inputs;
mod kubectl;
mod kubelet;
mod linearizability;
mod maintenance;
mod manual;
mod memory;
mod minimize;
mod node_troubles;
mod openb;
mod oracle;
mod output;
mod paper;
mod plain;
mod planted;
mod planted_messages;
mod questions;
mod raft;
mod recorded;
mod registry;
mod regress;
mod released;
mod running;
mod scenarios;
mod scheduling;
mod sizing;
mod stories;
mod summaries;
mod swarm;
mod sweep;
mod templates;
mod tidy;
mod traffic;
mod whatif;
mod whatif_cost;
mod workloads;

// Shared by the modules above.
mod engine_world;
mod etcd_failover;
mod etcd_world;
mod history_world;
mod kubelet_world;
mod raft_group;
mod runs;
mod transcript;
