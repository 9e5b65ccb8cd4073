//! Whether a webhook or an admission policy is asked about a request (k8s.io/apiserver
//! `pkg/admission/plugin/webhook/predicates`). Match conditions are CEL, and count as met.

use clustersim_objects::print::look::Look;
use clustersim_objects::{Kind, LabelSelector, Labels, Object};
use serde_json::Value;

/// A request to the API server.
pub struct Request {
    /// `CREATE`, `UPDATE` or `DELETE`.
    pub operation: &'static str,
    pub kind: Kind,
    /// Empty for the object itself.
    pub subresource: &'static str,
    pub labels: Labels,
    /// The labels of its namespace. `None` if it has none, or they are not known.
    pub namespace: Option<Labels>,
    /// `new pods in shop`
    pub words: String,
}

/// The first of these requests that a webhook configuration or a policy decides about.
pub fn first_asked<'r>(configuration: &Object, requests: &'r [Request]) -> Option<&'r Request> {
    let json = configuration.to_json();
    let hooks = json.list("webhooks").iter().map(|hook| (hook, "rules"));
    let hooks: Vec<(&Value, &str)> = hooks.chain([(json.at("spec.matchConstraints"), "resourceRules")]).collect();
    requests.iter().find(|request| {
        hooks.iter().any(|(hook, rules)| {
            hook.list(rules).iter().any(|rule| matches(rule, request))
                && selects(&hook["objectSelector"], &request.labels)
                && request.namespace.as_ref().is_none_or(|labels| selects(&hook["namespaceSelector"], labels))
        })
    })
}

/// An absent selector selects everything.
fn selects(selector: &Value, labels: &Labels) -> bool {
    serde_json::from_value::<LabelSelector>(selector.clone()).unwrap_or_default().matches(labels)
}

fn matches(rule: &Value, request: &Request) -> bool {
    let fits = |pattern: &str, word: &str| pattern == "*" || pattern == word;
    let patterns = |field: &'static str| rule.list(field).iter().filter_map(Value::as_str);
    let scope = if request.kind.namespaced() { "Namespaced" } else { "Cluster" };
    patterns("operations").any(|pattern| fits(pattern, request.operation))
        && patterns("apiGroups").any(|pattern| fits(pattern, request.kind.group()))
        && rule["scope"].as_str().is_none_or(|pattern| fits(pattern, scope))
        && patterns("resources").any(|pattern| {
            let (resource, subresource) = pattern.split_once('/').unwrap_or((pattern, ""));
            fits(resource, request.kind.resource()) && fits(subresource, request.subresource)
        })
}
