//! DaemonSets, which run one pod on each eligible node.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::Kind;
use super::stateful_set::SetStrategyKind;
use crate::Object;
use crate::condition::Condition;
use crate::int_or_string::{IntOrPercent, IntOrString};
use crate::intake::Strategy;
use crate::intake::paths::{fill, part, put};
use crate::meta::{Meta, zero};
use crate::pod::{PodTemplate, template};
use crate::print::look::{self, Look, containers, label_set, selects};
use crate::print::page::{Page, line};
use crate::print::workload::pods_status;
use crate::print::{Printer, World, age, name};
use crate::resource::{Identity, Names, Resource, Served, Transition, Workload, WorkloadParts};
use crate::rollout::Rollout;
use crate::selector::LabelSelector;
use crate::shared::{List, Rest, Shared};
use crate::validation::{Violation, Violations};
use crate::without_effect::WithoutEffect;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct DaemonSet {
    #[serde(rename = "metadata")]
    pub meta: Meta,
    pub spec: DaemonSetSpec,
    pub status: DaemonSetStatus,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct DaemonSetSpec {
    pub selector: Shared<LabelSelector>,
    pub template: PodTemplate,
    pub update_strategy: DaemonSetStrategy,
    #[serde(skip_serializing_if = "zero")]
    pub min_ready_seconds: u64,
    pub revision_history_limit: Option<u64>,
    #[serde(flatten)]
    pub rest: Rest,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct DaemonSetStrategy {
    #[serde(rename = "type")]
    pub kind: SetStrategyKind,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rolling_update: Option<DaemonSetRollingUpdate>,
}

/// Percentages refer to the number of eligible nodes.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct DaemonSetRollingUpdate {
    /// How many nodes may have a new pod beside the old one. The default is 0.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_surge: Option<IntOrPercent>,
    /// The default is 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_unavailable: Option<IntOrPercent>,
}

/// Numbers of nodes.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct DaemonSetStatus {
    /// Nodes that should have a pod and have one.
    pub current_number_scheduled: u64,
    /// Nodes that have a pod but should not.
    pub number_misscheduled: u64,
    pub desired_number_scheduled: u64,
    pub number_ready: u64,
    #[serde(skip_serializing_if = "zero")]
    pub observed_generation: u64,
    #[serde(skip_serializing_if = "zero")]
    pub updated_number_scheduled: u64,
    #[serde(skip_serializing_if = "zero")]
    pub number_available: u64,
    #[serde(skip_serializing_if = "zero")]
    pub number_unavailable: u64,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub conditions: List<Condition>,
}

impl Resource for DaemonSet {
    const NAMES: Names = Names {
        kind: "DaemonSet",
        plural: "daemonsets",
        short: &["ds"],
        api_version: "apps/v1",
        namespaced: true,
        subresources: &["status"],
        in_all: true,
    };
    const STRATEGY: Strategy =
        Strategy { prepare: keep_template_generation, finish_update: count_template_generation, ..Strategy::PLAIN };
    const SERVED: Served = Served::WithManifests(&[Kind::ControllerRevision]);
    const ONLY_FROM_USERS: bool = true;
    const PRINTER: Printer = Printer { columns: COLUMNS, cells, describe };
    const GENERATION: Option<fn(&DaemonSet, &DaemonSet) -> bool> = Some(|old, new| old.spec != new.spec);
    const WORKLOAD: Option<WorkloadParts<DaemonSet>> = Some(WorkloadParts {
        view: |set| Workload {
            replicas: set.status.desired_number_scheduled,
            selector: Some(&set.spec.selector),
            template: &set.spec.template,
            min_ready_seconds: set.spec.min_ready_seconds,
            available: set.status.number_available,
        },
        template: |set| &mut set.spec.template,
        template_path: "spec.template",
        always_restarts: true,
        identity: Identity::Node,
    });
    const ROLLOUT: Option<fn(&DaemonSet) -> Rollout> = Some(rollout);
    const STATUS: Option<fn(&mut DaemonSet, &DaemonSet)> = Some(|set, from| set.status.clone_from(&from.status));

    fn without_effect(&self, found: &mut WithoutEffect) {
        found.rest(&self.spec.rest, "spec");
    }

    /// k/k `pkg/apis/apps/v1/defaults.go`
    fn set_defaults(&mut self) {
        let spec = &mut self.spec;
        spec.revision_history_limit.get_or_insert(10);
        if spec.update_strategy.kind == SetStrategyKind::RollingUpdate {
            let rolling = spec.update_strategy.rolling_update.get_or_insert_default();
            rolling.max_unavailable.get_or_insert(IntOrString::Int(1));
            rolling.max_surge.get_or_insert(IntOrString::Int(0));
        }
    }

    fn prepare_update(&mut self, old: &DaemonSet) {
        self.spec.selector.share_with(&old.spec.selector);
    }

    fn validate(&self, found: &mut Vec<Violation>) {
        let at = "spec.updateStrategy.rollingUpdate";
        let strategy = &self.spec.update_strategy;
        let Some(rolling) =
            strategy.rolling_update.as_ref().filter(|_| strategy.kind == SetStrategyKind::RollingUpdate)
        else {
            return;
        };
        let mut amount = |name: &str, amount: &Option<IntOrPercent>| {
            amount.as_ref()?.validate(&format!("{at}.{name}"), false, found)
        };
        let amounts = [amount("maxUnavailable", &rolling.max_unavailable), amount("maxSurge", &rolling.max_surge)];
        match amounts.map(|amount| amount.unwrap_or(0)) {
            [0, 0] if found.is_empty() => {
                found.required(format!("{at}.maxUnavailable"), "cannot be 0 when maxSurge is 0")
            }
            [unavailable, surge] if unavailable > 0 && surge > 0 => {
                let why = "may not be set when maxUnavailable is non-zero";
                found.invalid(format!("{at}.maxSurge"), serde_json::json!(rolling.max_surge), why);
            }
            _ => {}
        }
    }

    fn conditions_mut(&mut self) -> Option<&mut List<Condition>> {
        Some(&mut self.status.conditions)
    }

    fn transitions(&self, old: Option<&DaemonSet>, found: &mut Vec<Transition>) {
        if old.is_some_and(|old| old.spec.template != self.spec.template) {
            found.push(crate::Change::Template.into());
        }
    }

    fn size(&self) -> usize {
        1800
    }
}

fn rollout(set: &DaemonSet) -> Rollout {
    let (status, wanted) = (&set.status, set.status.desired_number_scheduled);
    if set.meta.generation > status.observed_generation {
        return Rollout::not_observed();
    }
    // With OnDelete, the user decides when a pod is replaced.
    let is_automatic = set.spec.update_strategy.kind != SetStrategyKind::OnDelete;
    let updated = if is_automatic { status.updated_number_scheduled } else { wanted };
    let is_update = is_automatic && updated < status.current_number_scheduled;
    if updated < wanted {
        Rollout::progressing(format!("{updated} of {wanted} pods updated"), is_update)
    } else if status.number_available < wanted {
        Rollout::progressing(format!("{} of {wanted} updated pods available", status.number_available), is_update)
    } else {
        Rollout::complete()
    }
}

const COLUMNS: &[&str] = &[
    "Name",
    "Desired",
    "Current",
    "Ready",
    "Up-to-date",
    "Available",
    "Node Selector",
    "Age",
    "+Containers",
    "+Images",
    "+Selector",
];

fn cells(object: &Value, world: &World) -> Vec<String> {
    let (names, images) = containers(object.at("spec.template.spec"));
    vec![
        name(object),
        object.int("status.desiredNumberScheduled").to_string(),
        object.int("status.currentNumberScheduled").to_string(),
        object.int("status.numberReady").to_string(),
        object.int("status.updatedNumberScheduled").to_string(),
        object.int("status.numberAvailable").to_string(),
        label_set(object.at("spec.template.spec.nodeSelector")),
        age(object, world),
        names,
        images,
        look::selector(object.at("spec.selector")),
    ]
}

fn describe(set: &Value, world: &World, page: &mut Page) {
    line!(page, 0, "Name:\t{}", set.text("metadata.name"));
    line!(page, 0, "Selector:\t{}", look::selector(set.at("spec.selector")));
    line!(page, 0, "Node-Selector:\t{}", label_set(set.at("spec.template.spec.nodeSelector")));
    page.labels_and_annotations(set);
    for (title, field) in [
        ("Desired Number of Nodes Scheduled", "desiredNumberScheduled"),
        ("Current Number of Nodes Scheduled", "currentNumberScheduled"),
        ("Number of Nodes Scheduled with Up-to-date Pods", "updatedNumberScheduled"),
        ("Number of Nodes Scheduled with Available Pods", "numberAvailable"),
        ("Number of Nodes Misscheduled", "numberMisscheduled"),
    ] {
        line!(page, 0, "{title}: {}", set.at("status").int(field));
    }
    pods_status(set, world, page, |pod| selects(set.at("spec.selector"), pod));
    template(page, set.at("spec.template"));
    page.events(set, world);
}

/// The annotation that counts the changes of the template.
const TEMPLATE_GENERATION: &str = "deprecated.daemonset.template.generation";

impl DaemonSet {
    /// The number of the present template. Only the writes of outside clients set it.
    pub fn template_generation(&self) -> Option<&clustersim_base::Name> {
        self.meta.annotation(TEMPLATE_GENERATION)
    }
}

fn keep_template_generation(set: &mut Value, old: Option<&Value>) {
    match old.map(|old| old["metadata"]["annotations"].get(TEMPLATE_GENERATION)) {
        None => fill(part(part(set, "metadata"), "annotations"), TEMPLATE_GENERATION, "1".into()),
        Some(Some(kept)) => put(part(part(set, "metadata"), "annotations"), TEMPLATE_GENERATION, kept.clone()),
        Some(None) => {}
    }
}

fn count_template_generation(old: &Object, new: &mut Object) {
    let before = old.meta().annotation(TEMPLATE_GENERATION).and_then(|text| text.parse::<u32>().ok()).unwrap_or(0);
    if before > 0 && old.workload().map(|it| it.template) != new.workload().map(|it| it.template) {
        let after = before.saturating_add(1).to_string();
        new.meta_mut().annotations.update(|all| drop(all.insert(TEMPLATE_GENERATION.into(), after.into())));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_roll_out_has_either_surge_or_unavailable_pods() {
        let errors = |surge, unavailable| {
            let mut set = DaemonSet::default();
            set.spec.update_strategy.rolling_update = Some(DaemonSetRollingUpdate {
                max_surge: Some(IntOrString::Int(surge)),
                max_unavailable: Some(IntOrString::Int(unavailable)),
            });
            let mut found = Vec::new();
            set.validate(&mut found);
            found.len()
        };
        assert_eq!([errors(0, 1), errors(1, 0), errors(0, 0), errors(1, 1)], [0, 0, 1, 1]);
    }
}
