//! Serves a simulated cluster to real clients of the Kubernetes API, or Docker hosts to those of
//! the Engine API (`sim serve`).
//!
//! A request takes this way: [`http`] accepts the connection and checks the token and the limits.
//! `api` turns the request into a verb of the simulated API server, with the help of [`selectors`].
//! A `Link` queues the verb, and `session` feeds it to the simulation between two instants, when
//! `clock` lets virtual time advance. The simulated API server does all decoding, defaulting and
//! validation. `api` turns its answer into a document, or [`table`] into rows. It keeps the JSON of
//! each version of an object, and the lists that clients read in pages.
//!
//! [`discovery`], [`openapi`], [`metrics`] and [`logs`] answer from the catalog or the state of the
//! run, without a verb. `control` has the routes of `sim ctl`, and `page` those of the live page.
//! `exec` runs the simulated shell in containers. `server` starts and ends it all.
//!
//! `tokens` knows the tokens of ServiceAccounts, and `webhooks` calls the webhooks of clients.
//! `operator` gives the command its certificate and its account.
//!
//! `docker` has the sockets of Docker hosts. It shares all but the routes with clusters.
//!
//! `doors` lets requests in: published ports, load balancers, port forwarding and proxies.
//!
//! [`shake`] serves one scenario many times, to find the bugs of a controller.
//!
//! Invariants:
//! - This crate reads the wall clock, but the run does not. Every input is in the `journal`, so a
//!   replay gives the same run without HTTP.
//! - The server listens on and connects to loopback addresses and its own Unix sockets only.
//! - It runs on one thread. Only the archives that Docker's clients send are read on others.
//!
//! How it shares the work with the run:
//! - Every write is one `Verb::Submit` with the client's JSON document. The simulated API server
//!   decodes, checks, patches and applies it (`apiserver/rest/`). `Catalog` lists the resources
//!   that it serves, including those of CRDs.
//! - This crate authorizes each request with `apiserver/rbac/` before it enters the run. Tokens
//!   have a random key, so this crate also fills token Secrets, as one more client.
//! - An API server calls no webhook itself (`webhooks/outside/`). This crate takes its questions,
//!   holds up virtual time, and feeds the replies back as inputs.
//! - `Plan::served` marks a served run. It has all built-in kinds, simulates every heartbeat, and
//!   writes the events of its components to etcd as well. Other runs do none of this.
//! - Kubelets resolve the variables and files of containers (`pod/surroundings.rs`). The course of
//!   a command never depends on the value of a Secret; logs and `exec` (`serve/exec/`) run beside
//!   the simulation, with the real values. What an exec or a visitor (`serve/doors/`) changes
//!   enters the run as a `Touch` or a `Hit`.
//!
//! A session drives a cluster or Docker hosts through the trait `Simulation`
//! (`serve/session/simulation.rs`), so both share the clock, `sim ctl`, the journal, rewinds and
//! the page. With both, the cluster's run owns that of the hosts (`host/sim/world.rs`).

mod api;
mod busy;
mod clock;
mod command;
mod control;
pub mod discovery;
mod docker;
mod doors;
mod exec;
mod journal;
mod link;
pub mod logs;
pub mod metrics;
pub mod openapi;
mod operator;
mod page;
pub mod selectors;
mod server;
mod session;
pub mod shake;
mod steady;
pub mod table;
mod tokens;
mod webhooks;

pub use clock::{Pace, Speed, time_of_day};
pub use clustersim_http as http;
pub use docker::{CONTROL_FILE, check_socket_folder};
pub use link::Versions;
pub(crate) use link::{Link, Watch};
pub use server::{Ended, Notice, Options, files, serve, wait_until_saved};
