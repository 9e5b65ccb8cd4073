//! Limit ranges: defaults and limits for the resources of pods and claims (k8s.io/api `core/v1`).

use clustersim_base::{Name, Order};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::pod::ResourceList;
use crate::intake::Strategy;
use crate::meta::Meta;
use crate::print::look::{Look, plain};
use crate::print::page::{Page, line};
use crate::print::{Printer, World};
use crate::resource::{Names, Resource};
use crate::shared::Rest;
use crate::validation::{Violation, Violations};
use crate::without_effect::WithoutEffect;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct LimitRange {
    #[serde(rename = "metadata")]
    pub meta: Meta,
    pub spec: LimitRangeSpec,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct LimitRangeSpec {
    pub limits: Vec<LimitRangeItem>,
    #[serde(flatten)]
    pub rest: Rest,
}

/// The limits for one type of object.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct LimitRangeItem {
    /// `Container`, `Pod` or `PersistentVolumeClaim`.
    #[serde(rename = "type")]
    pub kind: Name,
    #[serde(skip_serializing_if = "ResourceList::is_empty")]
    pub max: ResourceList,
    #[serde(skip_serializing_if = "ResourceList::is_empty")]
    pub min: ResourceList,
    /// The limits of containers that have none.
    #[serde(rename = "default", skip_serializing_if = "ResourceList::is_empty")]
    pub default_limit: ResourceList,
    /// The requests of containers that have none.
    #[serde(skip_serializing_if = "ResourceList::is_empty")]
    pub default_request: ResourceList,
    /// How many times the limit may exceed the request.
    #[serde(skip_serializing_if = "ResourceList::is_empty")]
    pub max_limit_request_ratio: ResourceList,
    #[serde(flatten)]
    pub rest: Rest,
}

pub const CONTAINER: &str = "Container";
pub const POD: &str = "Pod";
pub const CLAIM: &str = "PersistentVolumeClaim";

impl Resource for LimitRange {
    const NAMES: Names = Names {
        kind: "LimitRange",
        plural: "limitranges",
        short: &["limits"],
        api_version: "v1",
        namespaced: true,
        subresources: &[],
        in_all: false,
    };
    const STRATEGY: Strategy = Strategy {
        check: |range| {
            range.format("spec.limits[].type", |name| {
                let is_known = [POD, CONTAINER, CLAIM].contains(&name) || name.contains('/');
                (!is_known).then(|| "must be a standard limit type or fully qualified".to_owned())
            })
        },
        ..Strategy::PLAIN
    };
    const PRINTER: Printer = Printer { describe, ..Printer::CREATED };

    fn without_effect(&self, found: &mut WithoutEffect) {
        found.rest(&self.spec.rest, "spec");
    }

    /// k/k `pkg/apis/core/v1/defaults.go`, `SetDefaults_LimitRangeItem`
    fn set_defaults(&mut self) {
        for item in self.spec.limits.iter_mut().filter(|item| item.kind == *CONTAINER) {
            item.default_limit = merged(&item.default_limit, &item.max);
            item.default_request = merged(&merged(&item.default_request, &item.default_limit), &item.min);
        }
    }

    /// k/k `pkg/apis/core/validation`, `ValidateLimitRange`
    fn validate(&self, found: &mut Vec<Violation>) {
        for (number, item) in self.spec.limits.iter().enumerate() {
            let at = format!("spec.limits[{number}]");
            if self.spec.limits[..number].iter().any(|other| other.kind == item.kind) {
                found.duplicate(format!("{at}.type"), &*item.kind);
            }
            if item.kind == *POD {
                for (field, list) in [("default", &item.default_limit), ("defaultRequest", &item.default_request)] {
                    if !list.is_empty() {
                        let why = "may not be specified when `type` is 'Pod'";
                        found.forbidden(format!("{at}.{field}"), why);
                    }
                }
            }
            if item.kind == *CLAIM && !item.min.contains_key("storage") && !item.max.contains_key("storage") {
                let why = "either minimum or maximum storage value is required, but neither was provided";
                found.required(at.clone(), why);
            }
            // Each amount must not be greater than the one after it.
            let lists = [
                ("min", "min", &item.min),
                ("defaultRequest", "default request", &item.default_request),
                ("default", "default", &item.default_limit),
                ("max", "max", &item.max),
            ];
            for (low, (field, low_name, amounts)) in lists.iter().enumerate() {
                for (resource, amount) in *amounts {
                    for (_, high_name, limits) in &lists[low + 1..] {
                        if let Some(limit) = limits.get(resource).filter(|limit| amount > *limit) {
                            let why = format!("{low_name} value {amount} is greater than {high_name} value {limit}");
                            let at = format!("{at}.{field}[{resource}]");
                            found.invalid(at, amount.to_string(), &why);
                        }
                    }
                }
            }
        }
    }
}

/// The amounts of `first`, and those of `second` for other resources.
fn merged(first: &ResourceList, second: &ResourceList) -> ResourceList {
    let mut all = second.clone();
    all.extend(first.iter().map(|(name, amount)| (name.clone(), *amount)));
    all
}

fn describe(range: &Value, _: &World, page: &mut Page) {
    line!(page, 0, "Name:\t{}", range.text("metadata.name"));
    line!(page, 0, "Namespace:\t{}", range.text("metadata.namespace"));
    page.line(0, "Type\tResource\tMin\tMax\tDefault Request\tDefault Limit\tMax Limit/Request Ratio");
    page.line(0, "----\t--------\t---\t---\t---------------\t-------------\t-----------------------");
    limits(range, page, "");
}

/// Writes a line for each type and resource of a limit range.
pub fn limits(range: &Value, page: &mut Page, margin: &str) {
    const SIDES: [&str; 5] = ["min", "max", "defaultRequest", "default", "maxLimitRequestRatio"];
    for item in range.list("spec.limits") {
        let mut resources: Vec<&str> =
            SIDES.iter().flat_map(|side| item.pairs(side)).map(|(resource, _)| resource).collect();
        resources.order();
        resources.dedup();
        for resource in resources {
            let amount = |side: &&str| item.at(side).get(resource).map_or_else(|| "-".to_owned(), plain);
            let amounts: Vec<String> = SIDES.iter().map(amount).collect();
            line!(page, 0, "{margin}{}\t{resource}\t{}", item.text("type"), amounts.join("\t"));
        }
    }
}
