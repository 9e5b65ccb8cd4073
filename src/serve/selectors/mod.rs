//! Reads the query parameters `labelSelector` and `fieldSelector`.

mod fields;
mod labels;

use clustersim_apiserver::Resource;
use clustersim_base::Name;
use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::api::{Reason, Scope};

/// The objects that a list or watch selects. An empty selector selects all of them.
pub fn scope(resource: &Resource, namespace: Option<&str>, labels: &str, fields: &str) -> Result<Scope, ApiError> {
    let custom = resource.custom.as_ref().map(|custom| &custom.selectable_fields[..]);
    let target = fields::Target { kind: resource.kind, group: resource.group(), custom };
    read(&target, namespace, labels, fields)
}

/// The same for the metrics of pods or nodes, which have no selectable fields of their own.
pub fn scope_of_metrics(
    kind: clustersim_objects::Kind,
    namespace: Option<&str>,
    labels: &str,
    fields: &str,
) -> Result<Scope, ApiError> {
    read(&fields::Target { kind, group: "metrics.k8s.io", custom: None }, namespace, labels, fields)
}

fn read(target: &fields::Target, namespace: Option<&str>, labels: &str, fields: &str) -> Result<Scope, ApiError> {
    let refuse = |message| ApiError::new(Reason::BadRequest, message);
    let labels = Some(labels::parse(labels).map_err(refuse)?).filter(|selector| !selector.is_empty());
    let namespace = namespace.filter(|namespace| target.kind.namespaced() && !namespace.is_empty()).map(Name::new);
    let mut scope = Scope { namespace, labels, ..Scope::all() };
    fields::restrict(&mut scope, target, fields).map_err(refuse)?;
    Ok(scope)
}
