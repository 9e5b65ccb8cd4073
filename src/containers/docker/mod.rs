//! Docker hosts without Kubernetes: an engine, the containers on it, and the people who type
//! `docker` commands.
//!
//! [`host::simulate`] simulates a whole host and is the way in. It connects the [`engine`], a state
//! machine without I/O, with the command line ([`client`]) and with `docker compose up` ([`up`]).
//! What a container's processes do is in [`sandbox`]: a command that a small [`shell`] simulates,
//! or a described behaviour ([`program`]). A [`rehearsal`] runs a command without a host. A host
//! may manage its [`images`], and [`hosts`] joins the records of several hosts. Real clients reach
//! the same engine through its [`api`].
//!
//! The engine behaves as a recorded one does, or as Docker's current documentation says
//! ([`spec::DockerVersion`]).

pub mod api;
mod changing;
mod checks;
pub mod client;
pub mod command;
#[cfg(test)]
mod command_tests;
pub mod container;
pub mod daemon;
#[cfg(test)]
mod docker_cases;
mod ending;
pub mod endpoints;
pub mod engine;
pub mod exec;
pub mod flags;
pub mod health;
pub mod host;
pub mod hosts;
pub mod images;
mod inspect;
pub mod launch;
pub mod life;
pub mod listing;
pub mod logs;
mod memory;
mod network;
pub(crate) mod numbers;
pub mod options;
pub mod pace;
pub mod program;
pub mod publishing;
pub mod query;
pub mod resources;
pub mod results;
mod served_commands;
pub mod signal;
pub mod spec;
mod starting;
pub mod state;
pub mod steps;
pub mod story;
mod subnets;
pub mod template;
#[cfg(test)]
mod tests;
pub mod timing;
pub mod up;
mod values;
