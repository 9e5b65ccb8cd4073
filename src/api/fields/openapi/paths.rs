//! The operations of an OpenAPI v3 document. kubectl reads from them which kind a resource has,
//! whether the server validates fields, and which patch types it accepts.

use serde_json::{Map, Value, json};

use super::components::Components;
use super::{KIND, Served, group_and_version, kind_of, path_of};
use crate::table::Type;

const WRITE: &str = "dryRun fieldManager fieldValidation";
const DELETE: &str = "dryRun gracePeriodSeconds orphanDependents propagationPolicy";
const LIST: &str = "continue fieldSelector labelSelector limit resourceVersion resourceVersionMatch timeoutSeconds";
const WATCH: &str = "allowWatchBookmarks sendInitialEvents watch";

/// The last one is only for built-in kinds.
const PATCHES: [&str; 4] = ["apply-patch+yaml", "json-patch+json", "merge-patch+json", "strategic-merge-patch+json"];

pub(super) fn add(paths: &mut Map<String, Value>, all: &mut Components, api_version: &str, resource: &Served<'_>) {
    let Some(schema) = all.kind(api_version, resource) else { return };
    let (root, plural) = (path_of(api_version), resource.plural);
    let (scope, infix) = if resource.namespaced { ("/namespaces/{namespace}", "Namespaced") } else { ("", "") };
    let collection = format!("/{root}{scope}/{plural}");
    let own = Target { api_version, kind: resource.kind, schema };
    let targets: Vec<_> = (resource.subresources.iter())
        .filter_map(|below| {
            let schema = match below.name {
                "log" => json!({"type": "string"}),
                _ if (below.api_version, below.kind) == (api_version, resource.kind) => own.schema.clone(),
                _ => all.of_type(Type::of_kind_in(all.release, below.api_version, below.kind)?),
            };
            Some((below, Target { api_version: below.api_version, kind: below.kind, schema }))
        })
        .collect();
    let mut add = |path: &str, verb: &str, noun: &str, target: &Target<'_>| {
        let Some((method, operation)) = operation(all, api_version, resource, verb, noun, target) else { return };
        let variables = ["name", "namespace"].into_iter().filter(|name| path.contains(&format!("{{{name}}}")));
        let item = paths.entry(path).or_insert(Value::Null);
        item["parameters"] = variables.map(|name| parameter(name, "path")).collect();
        item[method] = operation;
    };
    let noun = format!("{infix}{}", resource.kind);
    for verb in resource.verbs {
        match *verb {
            "list" | "create" => add(&collection, verb, &noun, &own),
            "deletecollection" => add(&collection, verb, &format!("Collection{noun}"), &own),
            _ => add(&format!("{collection}/{{name}}"), verb, &noun, &own),
        }
        if *verb == "list" && resource.namespaced {
            add(&format!("/{root}/{plural}"), verb, &format!("{}ForAllNamespaces", resource.kind), &own);
        }
    }
    for (below, target) in targets {
        let (path, noun) = (format!("{collection}/{{name}}/{}", below.name), noun.clone() + &capitalised(below.name));
        below.verbs.iter().for_each(|verb| add(&path, verb, &noun, &target));
    }
}

/// The documents that a path takes and returns.
struct Target<'a> {
    api_version: &'a str,
    kind: &'a str,
    schema: Value,
}

/// The HTTP method and the description of a verb. `None` for `watch`, which is a part of `list`.
fn operation(
    all: &mut Components,
    api_version: &str,
    resource: &Served<'_>,
    verb: &str,
    noun: &str,
    target: &Target<'_>,
) -> Option<(&'static str, Value)> {
    let (method, action, id, query): (_, _, _, &[&str]) = match verb {
        "get" => ("get", "get", "read", &[]),
        "list" => ("get", "list", "list", &[LIST, WATCH]),
        "create" => ("post", "post", "create", &[WRITE]),
        "update" => ("put", "put", "replace", &[WRITE]),
        "patch" => ("patch", "patch", "patch", &[WRITE, "force"]),
        "delete" => ("delete", "delete", "delete", &[DELETE]),
        "deletecollection" => ("delete", "deletecollection", "delete", &[DELETE, LIST]),
        _ => return None,
    };
    let (group, version) = group_and_version(api_version);
    let group = if group.is_empty() { "core" } else { group.trim_end_matches(".k8s.io") };
    let api: String = group.split(['.', '-']).chain([version]).map(capitalised).collect();
    let mut operation = json!({"operationId": format!("{id}{api}{noun}"), "x-kubernetes-action": action});
    operation[KIND] = kind_of(target.api_version, target.kind);
    operation["parameters"] = query.iter().flat_map(|it| it.split(' ')).map(|name| parameter(name, "query")).collect();
    let content = |formats: &[&str], schema: Value| {
        let entries = formats.iter().map(|format| (format!("application/{format}"), json!({"schema": schema})));
        json!({"content": entries.collect::<Map<_, _>>()})
    };
    let body = match method {
        "post" | "put" => Some(content(&["json", "yaml"], target.schema.clone())),
        "patch" => Some(content(&PATCHES[..4 - usize::from(resource.custom.is_some())], all.meta("Patch"))),
        "delete" => Some(content(&["json", "yaml"], all.meta("DeleteOptions"))),
        _ => None,
    };
    if let Some(body) = body {
        operation["requestBody"] = body;
    }
    let answer = match verb {
        "list" => all.list(api_version, resource.list_kind, &target.schema),
        "delete" | "deletecollection" => all.meta("Status"),
        _ => target.schema.clone(),
    };
    let response = &mut operation["responses"][if verb == "create" { "201" } else { "200" }];
    *response = content(&["json"], answer);
    response["description"] = "OK".into();
    Some((method, operation))
}

fn parameter(name: &str, place: &str) -> Value {
    let of = match name {
        "allowWatchBookmarks" | "force" | "orphanDependents" | "sendInitialEvents" | "watch" => "boolean",
        "gracePeriodSeconds" | "limit" | "timeoutSeconds" => "integer",
        _ => "string",
    };
    json!({"name": name, "in": place, "required": place == "path", "schema": {"type": of}})
}

fn capitalised(word: &str) -> String {
    word.chars().take(1).flat_map(char::to_uppercase).chain(word.chars().skip(1)).collect()
}
