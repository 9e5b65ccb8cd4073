//! Reads the query parameters `labelSelector` and `fieldSelector`.

use clustersim_apiserver::Resource;
use clustersim_base::Name;
use clustersim_objects::{Kind, selector};
use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::api::{Reason, Scope};
use clustersim_protocol::wire::field_selector::{self, Selectable, Target};

/// The objects that a list or watch selects. An empty selector selects all of them.
pub fn scope(resource: &Resource, namespace: Option<&str>, labels: &str, fields: &str) -> Result<Scope, ApiError> {
    let selectable =
        resource.custom.as_ref().map_or(Selectable::BuiltIn, |custom| Selectable::Custom(&custom.selectable_fields));
    let target = Target { kind: resource.kind, group: resource.group(), selectable };
    read(&target, namespace, labels, fields)
}

/// The same for the metrics of pods or nodes, which have no selectable fields of their own.
pub fn scope_of_metrics(kind: Kind, namespace: Option<&str>, labels: &str, fields: &str) -> Result<Scope, ApiError> {
    read(&Target { kind, group: "metrics.k8s.io", selectable: Selectable::BuiltIn }, namespace, labels, fields)
}

fn read(target: &Target, namespace: Option<&str>, labels: &str, fields: &str) -> Result<Scope, ApiError> {
    let refuse = |message| ApiError::new(Reason::BadRequest, message);
    let labels = Some(selector::parse(labels).map_err(refuse)?).filter(|selector| !selector.is_empty());
    let namespace = namespace.filter(|namespace| target.kind.namespaced() && !namespace.is_empty()).map(Name::new);
    let mut scope = Scope { namespace, labels, ..Scope::all() };
    for term in field_selector::parse(target, fields).map_err(refuse)? {
        // The API server has indexes by name and by node.
        let index = match term.paths.first().map(Name::as_str) {
            _ if term.is_negated || term.value.is_empty() => None,
            Some("metadata.name") => Some(&mut scope.name),
            Some("spec.nodeName") if target.kind == Kind::Pod => Some(&mut scope.node),
            _ => None,
        };
        match index {
            Some(free @ None) => *free = Some(term.value),
            _ => scope.fields.push(term),
        }
    }
    Ok(scope)
}
