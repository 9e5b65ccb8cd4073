//! Resource quotas: limits for the sum of all objects of a namespace (k8s.io/api `core/v1`).
//!
//! A quota does not limit the expansion of a PersistentVolumeClaim. A LimitRange does.

mod scopes;
mod usage;

use clustersim_base::{KubernetesVersion, Name, Order, SortedSet, Time};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
pub use usage::{charge, is_charged, tracks, usage};

use super::pod::ResourceList;
use crate::intake::Strategy;
use crate::meta::Meta;
use crate::print::look::{Look, plain};
use crate::print::page::{Page, line};
use crate::print::{Printer, World, age, name};
use crate::resource::{Names, Resource};
use crate::selector::Operator;
use crate::shared::Rest;
use crate::validation::{Violation, Violations, qualified_name};
use crate::without_effect::WithoutEffect;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ResourceQuota {
    #[serde(rename = "metadata")]
    pub meta: Meta,
    pub spec: ResourceQuotaSpec,
    pub status: ResourceQuotaStatus,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ResourceQuotaSpec {
    /// For example `requests.cpu`, `pods` or `count/deployments.apps`.
    #[serde(skip_serializing_if = "ResourceList::is_empty")]
    pub hard: ResourceList,
    /// The quota counts only pods that match all scopes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub scopes: Vec<Name>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub scope_selector: Option<ScopeSelector>,
    #[serde(flatten)]
    pub rest: Rest,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ScopeSelector {
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub match_expressions: Vec<ScopeRequirement>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ScopeRequirement {
    pub scope_name: Name,
    pub operator: Operator,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub values: Vec<Name>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ResourceQuotaStatus {
    /// The limits that admission enforces. The quota controller copies them from the spec.
    #[serde(skip_serializing_if = "ResourceList::is_empty")]
    pub hard: ResourceList,
    #[serde(skip_serializing_if = "ResourceList::is_empty")]
    pub used: ResourceList,
}

impl Resource for ResourceQuota {
    const STRATEGY: Strategy = Strategy { strict: |quota| quota.amounts("spec|status.hard|used"), ..Strategy::PLAIN };
    const NAMES: Names = Names {
        kind: "ResourceQuota",
        plural: "resourcequotas",
        short: &["quota"],
        api_version: "v1",
        namespaced: true,
        subresources: &["status"],
        in_all: false,
    };
    const PRINTER: Printer = Printer { columns: &["Name", "Request", "Limit", "Age"], cells, describe };
    const STATUS: Option<fn(&mut ResourceQuota, &ResourceQuota)> =
        Some(|quota, from| quota.status.clone_from(&from.status));

    fn without_effect(&self, found: &mut WithoutEffect) {
        found.rest(&self.spec.rest, "spec");
    }

    fn prepare_create(&mut self, _now: Time) {
        self.status = ResourceQuotaStatus::default();
    }

    /// k/k `pkg/apis/core/validation`, `ValidateResourceQuotaSpec`
    fn validate(&self, found: &mut Vec<Violation>) {
        for (resource, amount) in &self.spec.hard {
            let at = format!("spec.hard[{resource}]");
            if let Some(why) = qualified_name(resource) {
                found.invalid(at.clone(), &**resource, &why);
            } else if !resource.contains('/') && !usage::is_standard(resource) {
                found.invalid(at.clone(), &**resource, "must be a standard resource for quota");
            }
            if amount.is_negative() {
                found.invalid(at, amount.to_string(), "must be greater than or equal to 0");
            }
        }
        scopes::validate(&self.spec, found);
    }

    fn validate_update(&self, old: &ResourceQuota, _release: KubernetesVersion, found: &mut Vec<Violation>) {
        let sorted = |quota: &ResourceQuota| quota.spec.scopes.iter().cloned().collect::<SortedSet<Name>>();
        if sorted(self) != sorted(old) {
            found.invalid("spec.scopes", json!(self.spec.scopes), "field is immutable");
        }
    }
}

impl ResourceQuota {
    /// The scopes and the scope selector as requirements, all of which must match.
    pub fn requirements(&self) -> impl Iterator<Item = ScopeRequirement> {
        let scope =
            |name: &Name| ScopeRequirement { scope_name: name.clone(), operator: Operator::Exists, values: Vec::new() };
        let selector = self.spec.scope_selector.iter().flat_map(|selector| selector.match_expressions.iter().cloned());
        self.spec.scopes.iter().map(scope).chain(selector)
    }
}

fn cells(quota: &Value, world: &World) -> Vec<String> {
    let (mut requests, mut limits) = (Vec::new(), Vec::new());
    for (resource, hard) in quota.pairs("status.hard") {
        let used = quota.at("status.used").get(resource).map_or_else(|| "0".to_owned(), plain);
        let text = format!("{resource}: {used}/{}", plain(hard));
        if resource.starts_with("limits") { limits.push(text) } else { requests.push(text) }
    }
    vec![name(quota), requests.join(", "), limits.join(", "), age(quota, world)]
}

fn describe(quota: &Value, _: &World, page: &mut Page) {
    line!(page, 0, "Name:\t{}", quota.text("metadata.name"));
    line!(page, 0, "Namespace:\t{}", quota.text("metadata.namespace"));
    let mut scopes: Vec<String> = quota.list("spec.scopes").iter().map(plain).collect();
    scopes.order();
    if !scopes.is_empty() {
        line!(page, 0, "Scopes:\t{}", scopes.join(", "));
    }
    for scope in &scopes {
        let help = match scope.as_str() {
            "Terminating" => {
                "Matches all pods that have an active deadline. These pods have a limited lifespan on a node before being actively terminated by the system."
            }
            "NotTerminating" => {
                "Matches all pods that do not have an active deadline. These pods usually include long running pods whose container command is not expected to terminate."
            }
            "BestEffort" => {
                "Matches all pods that do not have resource requirements set. These pods have a best effort quality of service."
            }
            "NotBestEffort" => {
                "Matches all pods that have at least one resource requirement set. These pods have a burstable or guaranteed quality of service."
            }
            _ => continue,
        };
        line!(page, 0, " * {help}");
    }
    page.line(0, "Resource\tUsed\tHard");
    page.line(0, "--------\t----\t----");
    used_and_hard(quota, page, 0);
}

/// Writes a line for each resource of a quota.
pub fn used_and_hard(quota: &Value, page: &mut Page, level: usize) {
    for (resource, hard) in quota.pairs("status.hard") {
        let used = quota.at("status.used").get(resource).map_or_else(|| "0".to_owned(), plain);
        line!(page, level, "{resource}\t{used}\t{}", plain(hard));
    }
}
