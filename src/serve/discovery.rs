//! The documents that tell clients which resources exist: `/version`, `/api`, `/apis` and the paths
//! of groups and their versions.

use clustersim_apiserver::catalog::Subresource;
use clustersim_apiserver::{Catalog, Resource};
use clustersim_base::KubernetesVersion;
use clustersim_objects::resource::group_of;
use serde_json::{Value, json};

const JSON: &str = "application/json";
const AGGREGATED: &str = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";

/// The resources of one version of a group.
type Version<'a> = &'a [Resource];

/// Whether an `Accept` header prefers aggregated discovery to the plain documents.
pub fn accepts_aggregated(accept: &str) -> bool {
    for offer in accept.split(',') {
        let has = |wanted: &str| offer.split(';').any(|part| part.trim() == wanted);
        if AGGREGATED.split(';').all(has) {
            return true;
        }
        if (has(JSON) || has("*/*")) && !offer.contains("as=") {
            return false;
        }
    }
    false
}

/// The document at a path, and its `Content-Type`. `host` is the address of the server. `None` if
/// discovery has no such path.
pub fn answer(catalog: &Catalog, path: &[&str], is_aggregated: bool, host: &str) -> Option<(Value, &'static str)> {
    let versions = || catalog.resources().chunk_by(|one, other| one.api_version == other.api_version);
    let of_group = |name: &str| -> Vec<Version> { versions().filter(|it| it[0].group() == name).collect() };
    let named_groups = || {
        let mut names: Vec<&str> = Vec::new();
        for name in versions().map(|version| version[0].group()) {
            names.extend((!name.is_empty() && !names.contains(&name)).then_some(name));
        }
        names.into_iter().map(of_group)
    };
    let document = match *path {
        ["version"] => version(catalog.release()),
        ["api"] if is_aggregated => return Some((aggregated(&[of_group("")]), AGGREGATED)),
        ["apis"] if is_aggregated => return Some((aggregated(&named_groups().collect::<Vec<_>>()), AGGREGATED)),
        ["api"] => json!({
            "kind": "APIVersions",
            "versions": ["v1"],
            "serverAddressByClientCIDRs": [{"clientCIDR": "0.0.0.0/0", "serverAddress": host}],
        }),
        ["apis"] => typed("APIGroupList", json!({"groups": Value::from_iter(named_groups().map(|it| group(&it)))})),
        ["apis", name] if !name.is_empty() => {
            typed("APIGroup", group(&Some(of_group(name)).filter(|it| !it.is_empty())?))
        }
        ["api", version] => {
            // Upstream names no `apiVersion` in the list of the core group.
            let mut list = resource_list(of_group("").into_iter().find(|it| it[0].version() == version)?);
            list.as_object_mut()?.remove("apiVersion");
            list
        }
        ["apis", name, version] if !name.is_empty() => {
            resource_list(of_group(name).into_iter().find(|it| it[0].version() == version)?)
        }
        _ => return None,
    };
    Some((document, JSON))
}

/// The version of the API that is served. Helm compares `gitVersion` with the range of a chart, and
/// such a range ignores what follows the plus sign.
fn version(release: KubernetesVersion) -> Value {
    json!({
        "major": "1",
        "minor": release.minor().to_string(),
        "emulationMajor": "1",
        "emulationMinor": release.minor().to_string(),
        "minCompatibilityMajor": "1",
        "minCompatibilityMinor": (release.minor() - 1).to_string(),
        "gitVersion": format!("{}+clustersim", release.git_version()),
        "gitCommit": "",
        "gitTreeState": "",
        "buildDate": "1970-01-01T00:00:00Z",
        "goVersion": "",
        "compiler": "rustc",
        "platform": "linux/amd64",
    })
}

fn typed(kind: &str, mut document: Value) -> Value {
    document["kind"] = kind.into();
    document["apiVersion"] = "v1".into();
    document
}

fn group(versions: &[Version]) -> Value {
    let name = |version: &Version| json!({"groupVersion": *version[0].api_version, "version": version[0].version()});
    json!({
        "name": versions[0][0].group(),
        "versions": Value::from_iter(versions.iter().map(name)),
        "preferredVersion": name(&versions[0]),
    })
}

fn resource_list(resources: Version) -> Value {
    let mut entries = Vec::new();
    for resource in resources {
        let entry = |name: &str, singular: &str, kind: &str, verbs: &[&str]| json!({"name": name, "singularName": singular, "namespaced": resource.namespaced, "kind": kind, "verbs": verbs});
        entries.push(with_aliases(
            resource,
            entry(&resource.plural, &resource.singular, &resource.kind_name, resource.verbs),
        ));
        for part in &*resource.subresources {
            let name = format!("{}/{}", resource.plural, part.name);
            let mut entry = entry(&name, "", part.kind_name.unwrap_or(&resource.kind_name), part.verbs);
            if let Some((group, version)) = part.api_version.and_then(|it| it.split_once('/')) {
                (entry["group"], entry["version"]) = (group.into(), version.into());
            }
            entries.push(entry);
        }
    }
    typed("APIResourceList", json!({"groupVersion": *resources[0].api_version, "resources": entries}))
}

fn with_aliases(resource: &Resource, mut entry: Value) -> Value {
    for (field, names) in [("shortNames", &resource.short_names), ("categories", &resource.categories)] {
        if !names.is_empty() {
            entry[field] = names.iter().map(|name| name.as_str()).collect();
        }
    }
    entry
}

fn aggregated(groups: &[Vec<Version>]) -> Value {
    let version = |resources: &Version| {
        let entries = Value::from_iter(resources.iter().map(aggregated_resource));
        json!({"version": resources[0].version(), "resources": entries, "freshness": "Current"})
    };
    let group = |versions: &Vec<Version>| {
        let name = versions[0][0].group();
        let metadata = if name.is_empty() { json!({}) } else { json!({"name": name}) };
        json!({"metadata": metadata, "versions": Value::from_iter(versions.iter().map(version))})
    };
    json!({
        "kind": "APIGroupDiscoveryList",
        "apiVersion": "apidiscovery.k8s.io/v2",
        "metadata": {},
        "items": Value::from_iter(groups.iter().map(group)),
    })
}

fn aggregated_resource(resource: &Resource) -> Value {
    // Built-in resources leave out their own group and version.
    let own = if resource.custom.is_some() { resource.api_version.as_str() } else { "" };
    let response = |api_version: Option<&str>, kind: Option<&str>| {
        let api_version = api_version.unwrap_or(own);
        let (version, kind) = (api_version.rsplit('/').next(), kind.unwrap_or(&resource.kind_name));
        json!({"group": group_of(api_version), "version": version, "kind": kind})
    };
    let mut entry = json!({
        "resource": *resource.plural,
        "responseKind": response(None, None),
        "scope": if resource.namespaced { "Namespaced" } else { "Cluster" },
        "singularResource": *resource.singular,
        "verbs": resource.verbs,
    });
    let part = |part: &Subresource| json!({"subresource": part.name, "responseKind": response(part.api_version, part.kind_name), "verbs": part.verbs});
    if !resource.subresources.is_empty() {
        entry["subresources"] = resource.subresources.iter().map(part).collect();
    }
    with_aliases(resource, entry)
}
