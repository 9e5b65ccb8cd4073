//! Whether a webhook or an admission policy is asked about a request (k8s.io/apiserver
//! `pkg/admission/plugin/webhook/predicates`). Match conditions are CEL, and count as met.

use clustersim_objects::print::look::Look;
use clustersim_objects::{Key, Kind, LabelSelector, Labels, Object};
use clustersim_simulator::engine::imported::ADMISSION_GROUP;
use clustersim_simulator::engine::plan::Action;
use serde_json::Value;

use super::answer::{Class, Finding};
use super::assumptions::Assumption;
use super::causes::Explanation;
use super::{Comparison, state};

impl Comparison<'_> {
    pub(super) fn webhook_assumptions(&self) -> Vec<Assumption> {
        Vec::new()
    }

    pub(super) fn webhooks(&self) -> Vec<Finding> {
        let requests = self.api_requests();
        let configurations = self.end.objects().iter().filter(|(key, _)| key.kind().group() == ADMISSION_GROUP);
        let asked = configurations.filter_map(|(key, stored)| {
            let request = first_asked(&stored.object, &requests)?;
            let what = if key.kind().name().contains("Webhook") { "webhook" } else { "admission policy" };
            let summary = format!("the {what} {} decides about {}", key.name(), request.words);
            let can = if key.kind().name().starts_with("Mutating") { "change or refuse" } else { "refuse" };
            let why = Explanation::new(format!("its answer is not known: it can {can} the request"));
            Some(Finding::new(Class::Unknown, key, summary, why))
        });
        asked.collect()
    }

    /// The requests of the changes that matter to pods.
    fn api_requests(&self) -> Vec<Request> {
        let mut requests = Vec::new();
        let mut add = |key: &Key,
                       (operation, kind, subresource): (&'static str, Kind, &'static str),
                       labels: &Labels,
                       words: String| {
            let namespace = self.namespace_labels(key.namespace());
            requests.push(Request { operation, kind, subresource, labels: labels.clone(), namespace, words });
        };
        for (key, touched) in &self.with.touched {
            let Some(labels) = self.object(key).and_then(Object::pod_labels) else { continue };
            for (happens, operation, subresource, what) in [
                (touched.created > 0, "CREATE", "", "new pods"),
                (touched.is_evicted, "CREATE", "eviction", "evictions"),
                (!touched.ended.is_empty(), "DELETE", "", "deletions of pods"),
            ] {
                if happens {
                    add(key, (operation, Kind::Pod, subresource), labels, format!("{what} in {}", key.namespace()));
                }
            }
        }
        for key in &self.with.written {
            let Some(object) = self.object(key).filter(|object| object.pod_spec().is_some()) else { continue };
            let scales = |action: &Action| matches!(action, Action::Scale { key: scaled, .. } if scaled == key);
            let (operation, subresource) = match (self.with.old(key), state::get(self.end, key)) {
                (None, _) => ("CREATE", ""),
                (_, None) => ("DELETE", ""),
                (Some(old), Some(new)) if state::same_template(old, new) && self.with.actions().any(scales) => {
                    ("UPDATE", "scale")
                }
                _ => ("UPDATE", ""),
            };
            add(key, (operation, key.kind(), subresource), &object.meta().labels, format!("the change of {key}"));
        }
        requests
    }

    /// `None` if the dump lacks the Namespace.
    fn namespace_labels(&self, name: &str) -> Option<Labels> {
        let key = Key::new(Kind::Namespace, "", name);
        let is_assumed =
            self.experiment.lacks("Namespace") || self.experiment.knowledge.assumed.iter().any(|it| it.is(&key));
        let mut labels = Labels::clone(&self.object(&key).filter(|_| !is_assumed)?.meta().labels);
        labels.insert("kubernetes.io/metadata.name".into(), name.into());
        Some(labels)
    }
}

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
