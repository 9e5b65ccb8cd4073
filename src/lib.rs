//! Clustersim: a deterministic discrete-event simulator of a whole container cluster.
//!
//! As a library, these items keep their paths and signatures: [`scenario::find`],
//! [`scenario::load`], [`engine::Options`], [`host::sim::run`], [`engine::record::Record`] with the
//! types of its fields, [`report::Report`], [`report::write_all`], [`report::text`] and
//! [`report::files`]. `docs/library.md` has a complete example. All other public items are for the
//! tests of this package, and change without notice.
//!
//! The modules form layers. A module uses only modules of lower layers, and none of its own
//! (`tests/suite/tidy.rs` checks the `use crate::` lines):
//!
//! | layer | modules |
//! | --- | --- |
//! | 10 | `main.rs`, `allocator.rs`, [`cli`] |
//! | 9 | [`validate`], [`regress`], [`minimize`], [`sizing`], [`whatif`] |
//! | 8 | [`sweep`], [`import`] |
//! | 7 | [`scenario`], [`report`] |
//! | 6 | [`host`] |
//! | 5 | [`engine`], [`compose`] |
//! | 4 | [`etcd`], [`apiserver`], [`controllers`], [`scheduler`], [`kubelet`], [`proxy`], [`operator`], [`traffic`], [`models`], [`docker`] |
//! | 3 | [`client`], [`build`] |
//! | 2 | [`wire`], [`manifest`] |
//! | 1 | [`objects`] |
//! | 0 | [`base`] |
#![forbid(unsafe_code)]

pub mod engine;
pub mod host;
pub mod report;
pub mod scenario;

#[doc(hidden)]
pub mod apiserver;
#[doc(hidden)]
pub mod base;
#[doc(hidden)]
pub mod build;
#[doc(hidden)]
pub mod cli;
#[doc(hidden)]
pub mod client;
#[doc(hidden)]
pub mod compose;
#[doc(hidden)]
pub mod controllers;
#[doc(hidden)]
pub mod docker;
#[doc(hidden)]
pub mod etcd;
#[doc(hidden)]
pub mod import;
#[doc(hidden)]
pub mod kubelet;
#[doc(hidden)]
pub mod manifest;
#[doc(hidden)]
pub mod minimize;
#[doc(hidden)]
pub mod models;
#[doc(hidden)]
pub mod objects;
#[doc(hidden)]
pub mod operator;
#[doc(hidden)]
pub mod proxy;
#[doc(hidden)]
pub mod regress;
#[doc(hidden)]
pub mod scheduler;
#[doc(hidden)]
pub mod sizing;
#[doc(hidden)]
pub mod sweep;
#[doc(hidden)]
pub mod traffic;
#[doc(hidden)]
pub mod validate;
#[doc(hidden)]
pub mod whatif;
#[doc(hidden)]
pub mod wire;

/// Compiles and runs the example of the library's documentation.
#[cfg(doctest)]
#[doc = include_str!("../docs/library.md")]
struct LibraryExample;
