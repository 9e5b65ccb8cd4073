//! Errors with the `details` of a real server (apimachinery `pkg/api/errors`).

use clustersim_base::Order;
use clustersim_objects::Kind;
use clustersim_objects::intake::merged;
use clustersim_objects::validation::{Flaw, Violation};
use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::api::Reason;
use clustersim_protocol::wire::submission::Details;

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

pub(crate) fn with_cause(mut error: ApiError, flaw: Flaw, path: &str, message: String) -> ApiError {
    error.details.get_or_insert_default().causes.push(Violation::new(flaw, path, message));
    error
}

/// The error 422. Its message has each violation once.
pub fn invalid(group: &str, kind: &str, name: &str, causes: Vec<Violation>) -> ApiError {
    let mut texts: Vec<String> = Vec::new();
    for text in causes.iter().take(TEXTS_MAX).map(Violation::to_string) {
        if !texts.contains(&text) {
            texts.push(text);
        }
    }
    let all = if texts.len() == 1 { texts.remove(0) } else { format!("[{}]", texts.join(", ")) };
    let dot = if group.is_empty() { "" } else { "." };
    let details = Details { name: name.into(), group: group.into(), kind: kind.into(), causes, denial: None };
    let message = format!("{kind}{dot}{group} \"{name}\" is invalid: {all}");
    ApiError { details: Some(Box::new(details)), ..ApiError::new(Reason::Invalid, message) }
}

/// The maximum number of violations in a message.
const TEXTS_MAX: usize = 1000;

/// Adds the details that the errors of simulated clients do without.
pub(super) fn completed(error: ApiError, resource: &Resource, name: &str) -> ApiError {
    let is_named = error.details.as_ref().is_some_and(|details| !details.kind.is_empty() || details.denial.is_some());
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

/// Adds the violations of a document to the result of its object's validation, in the form of a
/// real server.
pub(super) fn with_violations<T>(
    resource: &Resource,
    name: &str,
    result: Result<T, ApiError>,
    violations: &[Violation],
    is_update: bool,
) -> Result<T, ApiError> {
    let mut causes = match result {
        Err(ApiError { reason: Reason::Invalid, details: Some(details), .. }) => merged(details.causes, violations),
        Ok(_) if !violations.is_empty() => violations.to_vec(),
        other => return other,
    };
    // Upstream reports a changed selector of a StatefulSet only as a change of the spec.
    if causes.iter().any(|cause| cause.path == "spec" && cause.flaw == Flaw::Forbidden) {
        causes.retain(|cause| cause.path != "spec.selector");
    }
    if resource.custom.is_none() && resource.kind != Kind::DEFINITION {
        as_upstream(&mut causes);
    }
    if is_update {
        repeat_metadata(resource, &mut causes);
    }
    Err(invalid(resource.kind.group(), &resource.kind_name, name, causes))
}

/// Upstream checks the metadata of an update several times, and lists the causes of each check.
fn repeat_metadata(resource: &Resource, causes: &mut Vec<Violation>) {
    let checks = |cause: &Violation| match cause.path.as_str() {
        "metadata.labels" | "metadata.annotations" => resource.storage.label_checks,
        _ => resource.storage.metadata_checks,
    };
    let count = causes.iter().take_while(|cause| cause.path.starts_with("metadata.")).count();
    let of_round = |round| causes[..count].iter().filter(move |cause| round < checks(cause)).cloned();
    let repeated: Vec<Violation> = (1..resource.storage.label_checks).flat_map(of_round).collect();
    causes.splice(count..count, repeated);
}

/// Beginnings of paths that differ in the causes of a real server. The paths of the simulator's
/// kinds name the place in a manifest.
const PATHS: [(&str, &str); 3] = [
    ("spec.taints[", "metadata.taints["),
    ("spec.strategy.type", "spec.strategy"),
    ("spec.resources.requests.storage", "spec.resources[storage]"),
];

/// Gives the causes of the document and of the object the paths of a real server, and roughly its
/// order: metadata, selector, volumes, containers one by one, and then the rest.
fn as_upstream(causes: &mut [Violation]) {
    for cause in causes.iter_mut().filter(|cause| cause.flaw != Flaw::Forbidden) {
        if let Some((ours, theirs)) = PATHS.iter().find(|(ours, _)| cause.path.starts_with(ours)) {
            cause.path.replace_range(..ours.len(), theirs);
        }
    }
    causes.order_by_key(|Violation { path: field, .. }| {
        let lists = ["volumes[", "containers[", "initContainers["].into_iter().enumerate();
        let mut places = lists.filter_map(|(rank, list)| {
            let (number, rest) = field.split_once(list)?.1.split_once(']')?;
            Some((rank + 2, number.parse().unwrap_or(0usize), rest != ".name"))
        });
        let is_early = ["spec.replicas", "spec.selector", "spec.schedule"].iter().any(|start| field.starts_with(start));
        match () {
            () if field.starts_with("metadata.") => (0, 0, false),
            () if is_early || field.contains("template.metadata") => (1, 0, false),
            () if field.ends_with(".containers") => (3, 0, false),
            () => places.next().unwrap_or((5, 0, false)),
        }
    });
}
