//! The verbs that need many runs, with one module per verb. `sim whatif` has a crate of its own.
//!
//! | module | verb | question |
//! | --- | --- | --- |
//! | [`sweep`] | `sim sweep`, `merge` | How do the figures vary with the seed and with settings? |
//! | [`regress`] | `sim regress`, `compare` | Does a run differ from a baseline, or from another run? |
//! | [`minimize`] | `sim minimize` | What is the smallest scenario that still fails? |
//! | [`advise`] | `sim run --advise` | Which setting would have reduced the harm? |
//! | [`sizing`] | `sim plan` | How many nodes do the pods need? |
//! | `validate` | `sim validate` | Do simulated and real runs agree, by the test in [`two_samples`]? |
//!
//! Each module varies a scenario, loads it, simulates the plans on several threads, and reduces
//! each record to the figures that it needs. It returns data or text, which `cli` prints.
//! [`options`] and [`differences`] word and draw the comparisons over seeds, which three verbs
//! share.
//!
//! Invariants: results don't depend on the number of threads, and a simulated run can be repeated
//! with `sim run` from its scenario, settings and seed.
//!
//! Left out: flags, exit statuses and the terminal.

pub mod advise;
pub mod differences;
mod doubts;
mod layout;
pub mod minimize;
pub mod options;
pub mod regress;
pub mod sizing;
pub mod sweep;
pub mod two_samples;
#[cfg(all(feature = "real", target_os = "linux"))]
pub mod validate;
