//! Serves a simulated cluster to real clients of the Kubernetes API.

pub mod discovery;
pub mod http;
