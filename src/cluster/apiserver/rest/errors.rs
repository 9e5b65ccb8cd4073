//! Errors with the `details` of a real server (apimachinery `pkg/api/errors`).

use clustersim_objects::validation::Violation;
use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::api::Reason;
use clustersim_protocol::wire::submission::{Details, StatusCause};

use crate::Resource;

pub(crate) fn bad_request(message: impl Into<String>) -> ApiError {
    ApiError::new(Reason::BadRequest, message)
}

/// Names the object of an error. `kind` is the plural or the kind, as upstream has it.
pub(crate) fn about(mut error: ApiError, group: &str, kind: &str, name: &str) -> ApiError {
    let details = error.details.get_or_insert_default();
    (details.name, details.group, details.kind) = (name.to_owned(), group.to_owned(), kind.to_owned());
    error
}

pub(crate) fn with_cause(mut error: ApiError, reason: &str, field: &str, message: String) -> ApiError {
    let cause = StatusCause { reason: reason.to_owned(), message, field: field.to_owned() };
    error.details.get_or_insert_default().causes.push(cause);
    error
}

pub(crate) fn causes(violations: &[Violation]) -> Vec<StatusCause> {
    let cause = |violation: &Violation| StatusCause {
        reason: violation.flaw.names().0.to_owned(),
        message: violation.message.clone(),
        field: violation.path.clone(),
    };
    violations.iter().map(cause).collect()
}

/// The error 422. Its message has each violation once.
pub fn invalid(group: &str, kind: &str, name: &str, causes: Vec<StatusCause>) -> ApiError {
    let mut texts: Vec<String> = Vec::new();
    for text in causes.iter().take(TEXTS_MAX).map(|cause| format!("{}: {}", cause.field, cause.message)) {
        if !texts.contains(&text) {
            texts.push(text);
        }
    }
    let all = if texts.len() == 1 { texts.remove(0) } else { format!("[{}]", texts.join(", ")) };
    let dot = if group.is_empty() { "" } else { "." };
    let details = Details { name: name.to_owned(), group: group.to_owned(), kind: kind.to_owned(), causes };
    let message = format!("{kind}{dot}{group} \"{name}\" is invalid: {all}");
    ApiError { details: Some(Box::new(details)), ..ApiError::new(Reason::Invalid, message) }
}

/// The message names at most so many violations.
const TEXTS_MAX: usize = 1000;

/// Adds the details that the errors of simulated clients do without.
pub(super) fn completed(error: ApiError, resource: &Resource, name: &str) -> ApiError {
    let is_named = error.details.as_ref().is_some_and(|details| !details.kind.is_empty());
    let is_of_object = matches!(
        error.reason,
        Reason::NotFound | Reason::AlreadyExists | Reason::Conflict | Reason::Forbidden | Reason::NamespaceTerminating
    );
    // The causes of a conflict are those of server-side apply, which names no object.
    if is_named || !is_of_object || (error.reason == Reason::Conflict && error.details.is_some()) {
        return error;
    }
    about(error, resource.group(), &resource.plural, name)
}
