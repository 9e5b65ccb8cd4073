//! Runs other programs so that none outlives `sim`.

mod group;
mod lines;
pub mod threads;

pub use group::Group;
pub use lines::LineProgram;
