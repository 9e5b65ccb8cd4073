//! The fields of the Kubernetes API, and the work on JSON documents that they decide.
//!
//! `table.txt` lists every field of each release with its type, protobuf number, merge key and
//! enumeration. `table` reads it into a [`Schema`], and [`custom`] makes one of the OpenAPI schema
//! of a custom resource. The other modules take a schema and a document:
//!
//! - [`protobuf`] turns the body of a request into JSON.
//! - [`check`] decodes it as Go does: it removes unknown fields and refuses wrong types.
//! - [`patch`] applies the three kinds of patches, and [`apply`] is server-side apply with its
//!   `managedFields`.
//! - [`openapi`] describes the schemas to clients.
//!
//! Every layer reports an invalid field as a [`Violation`]. The defaults and rules of single kinds
//! are not here, but in the crate `objects`, and so is CEL.
//!
//! Invariants: `tests/upstream-types` generates the table, and no document or schema causes a
//! panic.

pub mod apply;
pub mod check;
pub mod custom;
#[cfg(test)]
mod decode_tests;
pub mod openapi;
pub mod optional_kinds;
pub mod patch;
pub mod protobuf;
mod schema;
mod table;
mod violation;

pub use schema::{Field, GoField, List, ListType, PatchStrategy, Schema, Struct, TypeId};
pub use table::Type;
pub use violation::{Flaw, Violation, Violations, go_float};
