//! The types of services and endpoint slices.

pub use super::kinds::endpoint_slice::*;
pub use super::kinds::service::*;
