//! Docker hosts without Kubernetes: an engine, the containers on it, and the people who type
//! `docker` commands.
//!
//! [`host::simulate`] simulates a whole host and is the way in. It connects the [`engine`], a state
//! machine without I/O, with the command line ([`client`]) and with `docker compose up` ([`up`]).
//! A container runs a command that the small [shell](crate::shell) simulates, or a described
//! behaviour ([`program`]). A host may manage its [`images`], and [`hosts`] joins the records of
//! several hosts. Real clients reach the same engine through its [`api`].
//!
//! The engine behaves as a recorded one does, or as Docker's current documentation says
//! ([`spec::DockerVersion`]).

pub mod api;
pub mod client;
#[cfg(test)]
mod docker_cases;
pub mod engine;
pub mod host;
pub mod hosts;
pub mod images;
pub mod launch;
pub mod life;
pub mod program;
pub mod results;
pub mod signal;
pub mod spec;
pub mod state;
pub mod story;
#[cfg(test)]
mod tests;
pub mod up;
