//! The OpenAPI documents of the API server. Of the built-in fields, only those that all objects
//! share have descriptions.

mod components;
mod paths;
pub mod v2;

use clustersim_base::KubernetesVersion;
use serde_json::{Map, Value, json};

use self::components::Components;

/// What a document says about one resource.
pub struct Served<'a> {
    pub plural: &'a str,
    pub kind: &'a str,
    pub list_kind: &'a str,
    pub namespaced: bool,
    /// As in discovery.
    pub verbs: &'a [&'a str],
    pub subresources: Vec<Subresource<'a>>,
    /// The `openAPIV3Schema` of a custom resource.
    pub custom: Option<&'a Value>,
}

pub struct Subresource<'a> {
    pub name: &'a str,
    pub api_version: &'a str,
    pub kind: &'a str,
    pub verbs: &'a [&'a str],
}

/// The answer to `/openapi/v3`.
pub fn index(api_versions: &[&str]) -> Value {
    let entry = |path: String| (path.clone(), json!({"serverRelativeURL": format!("/openapi/v3/{path}")}));
    json!({"paths": api_versions.iter().map(|it| entry(path_of(it))).collect::<Map<_, _>>()})
}

/// The OpenAPI v3 document of one API version.
pub fn document(release: KubernetesVersion, api_version: &str, resources: &[Served<'_>]) -> Value {
    let mut components = Components { release, ..Components::default() };
    let mut paths = Map::new();
    for resource in resources {
        paths::add(&mut paths, &mut components, api_version, resource);
    }
    let mut document = json!({"openapi": "3.0.0", "info": info(release)});
    document["paths"] = paths.into();
    document["components"]["schemas"] = components.schemas.into();
    document
}

fn info(release: KubernetesVersion) -> Value {
    json!({"title": "Kubernetes", "version": release.name()})
}

/// `api/v1` or `apis/apps/v1`.
fn path_of(api_version: &str) -> String {
    format!("{}/{api_version}", if api_version.contains('/') { "apis" } else { "api" })
}

fn group_and_version(api_version: &str) -> (&str, &str) {
    api_version.split_once('/').unwrap_or(("", api_version))
}

const KIND: &str = "x-kubernetes-group-version-kind";

/// The value of [`KIND`].
fn kind_of(api_version: &str, kind: &str) -> Value {
    let (group, version) = group_and_version(api_version);
    json!({"group": group, "version": version, "kind": kind})
}
