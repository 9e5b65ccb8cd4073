//! Serves a simulated cluster to real clients of the Kubernetes API.

mod api;
mod clock;
mod command;
mod control;
pub mod discovery;
pub mod http;
mod journal;
mod link;
pub mod logs;
pub mod metrics;
pub mod openapi;
mod page;
pub mod selectors;
mod server;
mod session;
mod steady;
pub mod table;

pub use clock::{Pace, Speed, time_of_day};
pub use link::{Link, Versions, Watch};
pub use server::{Ended, Notice, Options, serve, wait_until_saved};
