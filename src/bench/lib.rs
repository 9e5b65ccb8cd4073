//! The timed loops of `sim bench`. They are a crate of their own because they must be optimised,
//! and the command line is not.

pub mod engine;
pub mod measure;
pub mod queue;
pub mod scheduling;
