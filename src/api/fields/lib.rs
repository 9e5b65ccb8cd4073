//! The fields of the Kubernetes API, and the work on JSON documents that they decide.

pub mod apply;
pub mod check;
pub mod custom;
#[cfg(test)]
mod decode_tests;
pub mod openapi;
pub mod patch;
pub mod protobuf;
mod schema;
mod table;

pub use schema::{Field, GoField, List, ListType, PatchStrategy, Schema, Struct, TypeId};
pub use table::Type;
