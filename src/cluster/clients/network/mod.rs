//! What the objects of a cluster say about its network, as pure functions: who may connect to whom
//! ([`policy`]), where an Ingress or HTTPRoute leads ([`routes`]), what a name stands for
//! ([`names`]), and on which port a connection arrives ([`ports`]). [`connection`] decides with
//! these, for the simulation and for `sim whatif`.

pub mod connection;
pub mod controllers;
pub mod names;
pub mod policy;
pub mod ports;
pub mod routes;
