//! The simulation engine: the loop that drives actors on a host, the plan of a run, its faults,
//! expectations and invariants, and the record that it leaves.

pub mod record;

#[doc(hidden)]
pub mod audit;
#[doc(hidden)]
pub mod checks;
#[doc(hidden)]
pub mod clients;
#[doc(hidden)]
pub mod cloud;
#[doc(hidden)]
pub mod cluster;
#[doc(hidden)]
pub mod digest;
#[doc(hidden)]
pub mod docker;
mod docker_hosts;
#[doc(hidden)]
pub mod ending;
#[doc(hidden)]
pub mod event;
#[doc(hidden)]
pub mod event_objects;
#[doc(hidden)]
pub mod expectations;
mod faults;
#[doc(hidden)]
pub mod host;
#[doc(hidden)]
pub mod imported;
mod inventory;
mod job_runs;
#[doc(hidden)]
pub mod memory;
mod metrics;
#[doc(hidden)]
pub mod observer;
#[doc(hidden)]
pub mod obstacle;
pub mod plan;
#[doc(hidden)]
pub mod profile;
#[doc(hidden)]
pub mod recorder;
#[doc(hidden)]
pub mod remedy;
#[doc(hidden)]
pub mod run;
mod served;
mod service_level;
#[doc(hidden)]
pub mod steps;
#[doc(hidden)]
pub mod study;

#[doc(hidden)]
pub use cluster::Cluster;
#[doc(hidden)]
pub use event::{Event, Queue};
#[doc(hidden)]
pub use host::Host;
pub use run::Options;
#[doc(hidden)]
pub use run::{Actors, Engine};
