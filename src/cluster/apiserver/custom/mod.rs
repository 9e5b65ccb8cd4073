//! CustomResourceDefinitions and their objects, in clusters with outside clients.

use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::api::Reason;
use clustersim_protocol::wire::submission::Submission;

use super::{ApiServer, Resource};

/// The answer to a request for a kind or version that is not served.
pub(super) fn not_served() -> ApiError {
    ApiError::new(Reason::NotFound, "the server could not find the requested resource")
}

impl ApiServer {
    /// The resource in the path of a write.
    pub fn resource_of(&self, submission: &Submission) -> Result<Resource, ApiError> {
        self.catalog.of_kind(submission.key.kind(), &submission.api_version).cloned().ok_or_else(not_served)
    }
}
