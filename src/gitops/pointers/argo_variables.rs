//! The build environment of Argo CD: `newEnv` in its repo-server.

use clustersim_objects::print::look::Look;
use serde_json::Value;

use crate::copies::Side;
use crate::files::Checkout;

/// Replaces the variables in those fields of a source that take them.
pub fn substituted(checkout: Checkout, application: &Value, source: &Value) -> Value {
    // The commit of the merge does not exist yet. Any hash does, if it differs from the old one.
    let is_new = checkout.side == Side::New && !checkout.files.changed.is_empty();
    let commit = if is_new { "b" } else { "a" }.repeat(40);
    let revision = if source.has("chart") { source.plain("targetRevision") } else { commit };
    let value_of = |name: &str| match name.strip_prefix("ARGOCD_APP_").unwrap_or_default() {
        "NAME" => application.plain("metadata.name"),
        "NAMESPACE" => application.plain("spec.destination.namespace"),
        "PROJECT_NAME" => application.plain("spec.project"),
        "REVISION" => revision.clone(),
        "REVISION_SHORT" => revision.chars().take(7).collect(),
        "REVISION_SHORT_8" => revision.chars().take(8).collect(),
        "SOURCE_REPO_URL" => source.plain("repoURL"),
        "SOURCE_PATH" => source.plain("path"),
        "SOURCE_TARGET_REVISION" => source.plain("targetRevision"),
        // The path of a file may begin with the name of another source.
        _ if application
            .list("spec.sources")
            .iter()
            .any(|other| other["ref"].as_str().is_some_and(|it| it.split(['-', '.']).next() == Some(name))) =>
        {
            format!("${name}")
        }
        _ => String::new(),
    };
    let mut fields = vec![
        "/helm/parameters",
        "/helm/valueFiles",
        "/helm/fileParameters",
        "/kustomize/images",
        "/kustomize/commonLabels",
    ];
    if source.flag("kustomize.commonAnnotationsEnvsubst") {
        fields.push("/kustomize/commonAnnotations");
    }
    let mut result = source.clone();
    for field in fields {
        if let Some(value) = result.pointer_mut(field) {
            expand_all(value, &value_of);
        }
    }
    result
}

fn expand_all(value: &mut Value, value_of: &dyn Fn(&str) -> String) {
    match value {
        Value::String(text) => *text = expand(text, value_of),
        Value::Array(items) => items.iter_mut().for_each(|item| expand_all(item, value_of)),
        Value::Object(fields) => fields.values_mut().for_each(|field| expand_all(field, value_of)),
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

/// Go's `os.Expand`, with `$$` for a dollar sign.
fn expand(mut text: &str, value_of: &dyn Fn(&str) -> String) -> String {
    let mut result = String::new();
    while let Some((before, rest)) = text.split_once('$') {
        let name;
        (name, text) = if let Some(braced) = rest.strip_prefix('{').and_then(|inner| inner.split_once('}')) {
            braced
        } else if rest.starts_with(|first: char| first.is_ascii_digit() || "*#$@!?-".contains(first)) {
            rest.split_at(1)
        } else {
            rest.split_at(rest.find(|it: char| !it.is_ascii_alphanumeric() && it != '_').unwrap_or(rest.len()))
        };
        result += before;
        result += &if name.is_empty() || name == "$" { "$".to_owned() } else { value_of(name) };
    }
    result + text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_variable_ends_where_go_ends_it() {
        assert_eq!(expand("$A_1-${B}c $$D $2a $(E) $", &|name| format!("<{name}>")), "<A_1>-<B>c $D <2>a $(E) $");
    }
}
