//! The webhooks and admission policies of a cluster, in one form.

use clustersim_apiserver::webhooks::{ADMISSION_GROUP, Match, Matcher, Request, Webhook};
use clustersim_base::SortedMap;
use clustersim_objects::print::look::Look;
use clustersim_objects::{Key, Kind, Object, Stored};
use serde_json::Value;

use crate::state;

/// The domains in the names of the webhooks and policies that EKS, GKE and AKS install.
const PROVIDERS: [&str; 7] =
    [".amazonaws.com", ".k8s.aws", ".gke.io", ".googleapis.com", ".google.com", ".azmk8s.io", ".azure.com"];

/// A webhook, or an admission policy with its bindings.
#[derive(PartialEq)]
pub struct Reviewer {
    /// The configuration or the policy.
    pub key: Key,
    /// That object, and the bindings of a policy.
    pub parts: Vec<Key>,
    /// `None` for a policy.
    pub webhook: Option<Webhook>,
    pub is_mutating: bool,
    /// Whether the cluster's provider runs it. Providers drain nodes themselves, and create their
    /// configurations again at each upgrade.
    pub is_of_provider: bool,
    pub matcher: Matcher,
    /// One of them must match, too. Empty if they are not known.
    bindings: Vec<Matcher>,
    /// Everything else that decides its answers.
    details: Vec<Value>,
}

impl Reviewer {
    /// For example `the webhook image-policy`.
    pub fn title(&self) -> String {
        format!("the {} {}", if self.webhook.is_some() { "webhook" } else { "admission policy" }, self.key.name())
    }

    pub fn matches(&self, request: &Request) -> Match {
        let bound = self.bindings.iter().map(|binding| binding.matches(request)).max();
        self.matcher.matches(request).min(bound.unwrap_or(Match::Yes))
    }
}

/// All webhooks, and the policies that can change or refuse a request.
pub fn all(objects: &SortedMap<Key, Stored>) -> Vec<Reviewer> {
    let mut all = Vec::new();
    for kind in Kind::built_in().filter(|kind| kind.group() == ADMISSION_GROUP) {
        let binding_kind = Kind::from_name(&format!("{}Binding", kind.name()));
        for (key, object) in state::of_kind(objects, kind) {
            if let Some(binding_kind) = binding_kind {
                all.extend(policy(key, object, state::of_kind(objects, binding_kind).collect()));
                continue;
            }
            let json = object.to_json();
            for (webhook, written) in Webhook::all_of(object).into_iter().zip(json.list("webhooks")) {
                all.push(Reviewer {
                    key: key.clone(),
                    parts: vec![key.clone()],
                    is_mutating: webhook.is_mutating,
                    is_of_provider: is_of_provider(&webhook.name),
                    matcher: webhook.matcher.clone(),
                    webhook: Some(webhook),
                    bindings: Vec::new(),
                    details: vec![written.clone()],
                });
            }
        }
    }
    all
}

/// `None` if the policy has bindings, and all of them only warn or audit. Without any binding it
/// counts as bound, because dumps often lack that kind.
fn policy(key: &Key, object: &Object, bindings: Vec<(&Key, &Object)>) -> Option<Reviewer> {
    let is_mutating = key.kind().name().starts_with("Mutating");
    let specs = bindings.into_iter().map(|(key, binding)| (key, binding.to_json()["spec"].take()));
    let own: Vec<(&Key, Value)> = specs.filter(|(_, spec)| spec["policyName"] == key.name()).collect();
    let denies = |spec: &&Value| is_mutating || spec.list("validationActions").iter().any(|action| action == "Deny");
    let enforced: Vec<&Value> = own.iter().map(|(_, spec)| spec).filter(denies).collect();
    let spec = object.to_json()["spec"].take();
    (own.is_empty() || !enforced.is_empty()).then(|| Reviewer {
        key: key.clone(),
        parts: own.iter().map(|(key, _)| *key).chain([key]).cloned().collect(),
        webhook: None,
        is_mutating,
        is_of_provider: is_of_provider(key.name()),
        matcher: Matcher::of_policy(&spec["matchConstraints"]),
        bindings: enforced.iter().map(|binding| Matcher::of_binding(&binding["matchResources"])).collect(),
        details: enforced.into_iter().chain([&spec]).cloned().collect(),
    })
}

fn is_of_provider(name: &str) -> bool {
    PROVIDERS.iter().any(|domain| name.ends_with(domain))
}
