//! The verbs for real runs, in a build that has the real host.

mod cluster;
mod once;
mod options;
mod output;
mod replay;
mod role;
mod socket;
mod validate;
