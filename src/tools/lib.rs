//! The logic of the verbs that need more than one run and its report, with one module per verb.
//! Results don't depend on the number of threads.

mod layout;
pub mod minimize;
pub mod regress;
pub mod sizing;
pub mod sweep;
pub mod two_samples;
#[cfg(all(feature = "real", target_os = "linux"))]
pub mod validate;
