//! Containers without Kubernetes: image builds ([`build`]), a Docker host ([`docker`]), and Compose
//! files that run on it ([`compose`]).

pub mod build;
pub mod compose;
pub mod docker;
