//! The fields of the Kubernetes API, and the work on JSON documents that they decide.

mod schema;

pub use schema::{Field, List, ListType, PatchStrategy, Schema, Struct, TypeId};
