//! Serves a simulated cluster to real clients of the Kubernetes API.

mod clock;
pub mod discovery;
pub mod http;
mod link;
pub mod openapi;
mod server;
mod session;

pub use clock::{Pace, Speed, time_of_day};
pub use link::{Link, Versions, Watch};
pub use server::{Ended, Notice, Options, serve};
pub mod selectors;
pub mod table;
