//! Clustersim: a deterministic discrete-event simulator of a whole container cluster.
//!
//! [`Simulation`] loads any input of `sim run`, runs it, and returns a [`Run`] with its verdict,
//! metrics and reports.
//!
//! These items also keep their paths and signatures: [`scenario::find`], [`scenario::load`],
//! [`engine::Options`], [`host::sim::run`], [`engine::record::Record`] with the types of its
//! fields, [`report::Report`], [`report::write_all`], [`report::text`] and [`report::files`].
//! So do [`host::sim::run_with`] and [`extensions`], which add plugins to the scheduler.
//! `docs/reference/library.md` has a complete example. All other items change without notice.
//!
//! The code is in the crates below `src/`, which `docs/architecture.md` describes.

#[doc(inline)]
pub use clustersim_report as report;
#[doc(inline)]
pub use clustersim_scenario as scenario;
#[doc(inline)]
pub use clustersim_scheduler::extensions;
#[doc(inline)]
pub use clustersim_simulation::{Error, Run, Simulation, Verdict};
#[doc(inline)]
pub use clustersim_simulator::{engine, host};
// The types in the fields and signatures of the items above are defined in these modules.
#[doc(hidden)]
pub use {
    clustersim_apiserver as apiserver, clustersim_base as base,
    clustersim_clients::{network, operator, proxy, traffic},
    clustersim_containers::{build, compose, docker},
    clustersim_controllers as controllers, clustersim_etcd as etcd, clustersim_kubelet as kubelet,
    clustersim_manifest as manifest, clustersim_objects as objects,
    clustersim_protocol::{client, wire},
    clustersim_scheduler as scheduler,
    clustersim_simulator::models,
};

/// Compiles and runs the example of the library's documentation.
#[cfg(doctest)]
#[doc = include_str!("../docs/reference/library.md")]
struct LibraryExample;
