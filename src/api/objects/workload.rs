//! The types of workloads, which are objects that create pods from a template.

pub use super::int_or_string::{IntOrPercent, IntOrString};
pub use super::kinds::daemon_set::*;
pub use super::kinds::deployment::*;
pub use super::kinds::replica_set::*;
pub use super::kinds::stateful_set::*;
