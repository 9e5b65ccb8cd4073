//! PodDisruptionBudgets, which limit how many pods may be evicted at once (k8s.io/api `policy/v1`).

use std::collections::BTreeMap;

use clustersim_base::{Name, Time};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::condition::{Condition, Conditions};
use crate::int_or_string::IntOrPercent;
use crate::intake::Strategy;
use crate::meta::{Labels, Meta, zero};
use crate::print::look::{self, Look};
use crate::print::page::{Page, line};
use crate::print::{Printer, World, age, name};
use crate::resource::{Names, Resource, Served};
use crate::selector::LabelSelector;
use crate::shared::{List, Rest, Shared};
use crate::validation::{Violation, Violations};
use crate::without_effect::WithoutEffect;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct PodDisruptionBudget {
    #[serde(rename = "metadata")]
    pub meta: Meta,
    pub spec: PodDisruptionBudgetSpec,
    pub status: PodDisruptionBudgetStatus,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct PodDisruptionBudgetSpec {
    /// How many pods must stay healthy. Can't be combined with `max_unavailable`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub min_available: Option<IntOrPercent>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_unavailable: Option<IntOrPercent>,
    /// An absent selector matches no pods. An empty one matches all pods of the namespace.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub selector: Option<Shared<LabelSelector>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unhealthy_pod_eviction_policy: Option<UnhealthyPodEvictionPolicy>,
    #[serde(flatten)]
    pub rest: Rest,
}

/// When pods that are not ready may be evicted.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub enum UnhealthyPodEvictionPolicy {
    /// Only while there are enough healthy pods.
    #[default]
    IfHealthyBudget,
    AlwaysAllow,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct PodDisruptionBudgetStatus {
    #[serde(skip_serializing_if = "zero")]
    pub observed_generation: u64,
    /// Pods whose eviction was allowed, with the time. The controller removes a pod from the map
    /// when it has seen the pod's deletion.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub disrupted_pods: BTreeMap<Name, Time>,
    pub disruptions_allowed: u64,
    pub current_healthy: u64,
    pub desired_healthy: u64,
    pub expected_pods: u64,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub conditions: List<Condition>,
}

impl Resource for PodDisruptionBudget {
    const NAMES: Names = Names {
        kind: "PodDisruptionBudget",
        plural: "poddisruptionbudgets",
        short: &["pdb"],
        api_version: "policy/v1",
        namespaced: true,
        subresources: &["status"],
        in_all: false,
    };
    const STRATEGY: Strategy = Strategy {
        strict: |budget| budget.standard_conditions(),
        check: |budget| budget.label_selector("spec.selector"),
        ..Strategy::PLAIN
    };
    const SERVED: Served = Served::Always;
    const PRINTER: Printer = Printer {
        columns: &["Name", "Min Available", "Max Unavailable", "Allowed Disruptions", "Age"],
        cells,
        describe,
    };
    const GENERATION: Option<fn(&PodDisruptionBudget, &PodDisruptionBudget) -> bool> =
        Some(|old, new| old.spec != new.spec);
    const STATUS: Option<fn(&mut PodDisruptionBudget, &PodDisruptionBudget)> =
        Some(|budget, from| budget.status.clone_from(&from.status));

    fn without_effect(&self, found: &mut WithoutEffect) {
        found.rest(&self.spec.rest, "spec");
    }

    fn prepare_create(&mut self, _now: Time) {
        self.status = PodDisruptionBudgetStatus::default();
    }

    /// k/k `pkg/apis/policy/validation/validation.go`
    fn validate(&self, found: &mut Vec<Violation>) {
        let spec = &self.spec;
        if let (Some(min), Some(_)) = (&spec.min_available, &spec.max_unavailable) {
            let value = serde_json::to_value(min).unwrap_or_default();
            found.invalid("spec", json!({"minAvailable": value}), "minAvailable and maxUnavailable cannot be both set");
        }
        for (path, amount) in
            [("spec.minAvailable", &spec.min_available), ("spec.maxUnavailable", &spec.max_unavailable)]
        {
            amount.as_ref().and_then(|amount| amount.validate(path, false, found));
        }
    }

    fn size(&self) -> usize {
        500 + 60 * self.status.disrupted_pods.len()
    }
}

impl PodDisruptionBudget {
    /// Whether the budget covers pods of its namespace with these labels.
    pub fn selects(&self, labels: &Labels) -> bool {
        self.spec.selector.as_ref().is_some_and(|selector| selector.matches(labels))
    }
}

const DISRUPTION_ALLOWED: &str = "DisruptionAllowed";
const SYNC_FAILED: &str = "SyncFailed";

impl PodDisruptionBudgetStatus {
    /// Allows no eviction, because the expected number of pods is unknown (`failSafe`).
    pub fn fail_safe(&mut self, message: String, now: Time) {
        self.disruptions_allowed = 0;
        let condition = Condition::new(DISRUPTION_ALLOWED, false, SYNC_FAILED, now);
        self.conditions.set(Condition { message: message.into(), ..condition });
    }

    /// The controller's message, if it can't count the pods. The numbers are then outdated.
    pub fn sync_failure(&self) -> Option<&str> {
        let condition = Conditions::get(&self.conditions, DISRUPTION_ALLOWED)?;
        (condition.reason == SYNC_FAILED).then_some(&*condition.message)
    }

    /// Sets the condition `DisruptionAllowed` according to the number of allowed disruptions
    /// (component-helpers `apps/poddisruptionbudget`).
    pub fn update_condition(&mut self, now: Time) {
        let allowed = self.disruptions_allowed > 0;
        let reason = if allowed { "SufficientPods" } else { "InsufficientPods" };
        self.conditions.set(Condition::new(DISRUPTION_ALLOWED, allowed, reason, now));
    }
}

fn cells(budget: &Value, world: &World) -> Vec<String> {
    let or_not = |field: &str| if budget.has(field) { budget.plain(field) } else { "N/A".to_owned() };
    vec![
        name(budget),
        or_not("spec.minAvailable"),
        or_not("spec.maxUnavailable"),
        budget.int("status.disruptionsAllowed").to_string(),
        age(budget, world),
    ]
}

fn describe(budget: &Value, world: &World, page: &mut Page) {
    let (spec, status) = (budget.at("spec"), budget.at("status"));
    line!(page, 0, "Name:\t{}", budget.text("metadata.name"));
    line!(page, 0, "Namespace:\t{}", budget.text("metadata.namespace"));
    if spec.has("minAvailable") {
        line!(page, 0, "Min available:\t{}", spec.plain("minAvailable"));
    } else if spec.has("maxUnavailable") {
        line!(page, 0, "Max unavailable:\t{}", spec.plain("maxUnavailable"));
    }
    if spec.has("selector") {
        line!(page, 0, "Selector:\t{}", look::selector(spec.at("selector")));
    } else {
        page.line(0, "Selector:\t<unset>");
    }
    page.line(0, "Status:");
    for (title, field) in [
        ("Allowed disruptions", "disruptionsAllowed"),
        ("Current", "currentHealthy"),
        ("Desired", "desiredHealthy"),
        ("Total", "expectedPods"),
    ] {
        line!(page, 2, "{title}:\t{}", status.int(field));
    }
    page.events(budget, world);
}

impl PodDisruptionBudget {
    /// The API server's refusal to evict a pod that several budgets select. Only this message tells
    /// it from an internal error that may pass.
    pub const SEVERAL: &str =
        "This pod has more than one PodDisruptionBudget, which the eviction subresource does not support.";
}
