//! Containers without Kubernetes: image builds ([`build`]), a Docker host ([`docker`]), and Compose
//! files that run on it ([`compose`]). The [`shell`] simulates commands for these, and for pods.
//!
//! A Compose file takes this way:
//!
//! 1. [`compose::load`] reads the project. It asks [`build`] for the images of its Dockerfiles, and
//!    the checks of `docker run` whether the engine would create its containers.
//! 2. The scenario around the project puts it into a [`docker::host::HostPlan`]. The steps of a
//!    scenario become [`docker::host::Act`]s of the same plan.
//! 3. [`docker::host::Host`] runs the plan, and records facts. The simulator connects several hosts
//!    with registries.
//! 4. [`compose::results`] judges each service by those facts, and reports put that into words.
//!
//! Invariants: equal plans give equal records. No input causes a panic. Nothing reads a clock or
//! the environment, and only the loading of projects and build contexts reads files.
//!
//! No real command runs. A small shell simulates plain commands. The rest is described by the user
//! or assumed, and a result names its assumptions. Swarm, plugins and Windows are left out.

pub mod build;
pub mod compose;
pub mod docker;
pub mod shell;
