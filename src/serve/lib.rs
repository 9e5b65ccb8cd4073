//! Serves a simulated cluster to real clients of the Kubernetes API.

mod api;
mod clock;
pub mod discovery;
pub mod http;
mod link;
pub mod logs;
pub mod metrics;
pub mod openapi;
pub mod selectors;
mod server;
mod session;
pub mod table;

pub use clock::{Pace, Speed, time_of_day};
pub use link::{Link, Versions, Watch};
pub use server::{Ended, Notice, Options, serve};
