//! CustomResourceDefinitions and their objects, in clusters with outside clients (upstream
//! apiextensions-apiserver).
//!
//! The intake of the crate `objects` checks definitions and custom objects when they are written.
//! `upkeep` establishes definitions and cleans up after them. `serving` keeps the catalog and the
//! watch caches in step with the definitions.
//!
//! Not simulated: CEL rules. Each write that they concern gets a warning.

mod serving;
mod upkeep;

use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::api::{Reason, Verb};
use clustersim_protocol::wire::submission::Submission;
use serde_json::Value;
pub(crate) use serving::Definitions;
pub(crate) use upkeep::held_for_cleanup;

use super::{ApiServer, Resource, write};

/// The answer to a request for a kind or version that is not served.
pub(super) fn not_served() -> ApiError {
    ApiError::new(Reason::NotFound, "the server could not find the requested resource")
}

impl ApiServer {
    /// The resource in the path of a write.
    pub(super) fn resource_of(&self, submission: &Submission) -> Result<Resource, ApiError> {
        self.catalog.of_kind(submission.key.kind(), &submission.api_version).cloned().ok_or_else(not_served)
    }

    /// Whether the server has a cache for the kind of a request. A consistent get needs none: the
    /// garbage collector must not take an owner for absent because this server lags behind.
    pub(super) fn can_answer(&self, verb: &Verb) -> bool {
        let kind = match verb {
            Verb::Get { fresh: true, .. } | Verb::CancelWatch { .. } | Verb::Counted(_) => return true,
            Verb::Get { key, .. } => key.kind(),
            Verb::List { kind, .. } | Verb::ListAt { kind, .. } | Verb::Watch { kind, .. } => *kind,
            Verb::Submit(submission) => submission.key.kind(),
            typed => write::key_of(typed).expect("every write has an object").kind(),
        };
        self.serves(kind)
    }
}

pub(crate) fn elements(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

/// Empty for a value that is not a string.
pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}
