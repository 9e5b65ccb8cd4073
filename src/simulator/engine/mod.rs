//! The simulation engine: the loop that drives actors on a host, the plan of a run, its faults,
//! expectations and invariants, and the record that it leaves.

pub mod record;

#[doc(hidden)]
pub mod checks;
#[doc(hidden)]
pub mod cloud;
#[doc(hidden)]
pub mod external_policy;
#[doc(hidden)]
pub mod obstacle;
pub mod plan;
#[doc(hidden)]
pub mod remedy;
#[doc(hidden)]
pub mod run;

// The released library has these modules here.
#[doc(hidden)]
pub use plan::imported;
#[doc(hidden)]
pub use record::{digest, event_objects};
pub use run::Options;
#[doc(hidden)]
pub use run::cluster::Cluster;
#[doc(hidden)]
pub use run::event::{Event, Queue};
#[doc(hidden)]
pub use run::host::Host;
#[doc(hidden)]
pub use run::{Actors, Engine};
