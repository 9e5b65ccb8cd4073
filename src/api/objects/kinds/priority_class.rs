//! Priority classes (k8s.io/api `scheduling/v1`).

use clustersim_base::KubernetesVersion;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::intake::Strategy;
use crate::meta::{Meta, is_false};
use crate::print::look::{self, Look};
use crate::print::page::{Page, line};
use crate::print::{Printer, World, age, name};
use crate::resource::{Names, Resource, Served};
use crate::scheduling::PreemptionPolicy;
use crate::shared::Rest;
use crate::validation::{Violation, Violations};
use crate::without_effect::WithoutEffect;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct PriorityClass {
    #[serde(rename = "metadata")]
    pub meta: Meta,
    pub value: i64,
    #[serde(skip_serializing_if = "is_false")]
    pub global_default: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub preemption_policy: Option<PreemptionPolicy>,
    #[serde(flatten)]
    pub rest: Rest,
}

impl PriorityClass {
    /// The classes that every cluster has, even without an object: name and value (k/k
    /// `pkg/apis/scheduling/v1/helpers.go`).
    pub const SYSTEM: [(&str, i64); 2] =
        [("system-cluster-critical", 2_000_000_000), ("system-node-critical", 2_000_001_000)];

    fn is_system(&self) -> bool {
        !self.global_default && PriorityClass::SYSTEM.contains(&(self.meta.name.as_str(), self.value))
    }
}

impl Resource for PriorityClass {
    const NAMES: Names = Names {
        kind: "PriorityClass",
        plural: "priorityclasses",
        short: &["pc"],
        api_version: "scheduling.k8s.io/v1",
        namespaced: false,
        subresources: &[],
        in_all: false,
    };
    const STRATEGY: Strategy = Strategy {
        defaults: &[("preemptionPolicy", r#""PreemptLowerPriority""#)],
        check: |class| class.fixed("preemptionPolicy"),
        ..Strategy::PLAIN
    };
    const SERVED: Served = Served::Always;
    const ONLY_FROM_USERS: bool = true;
    const PRINTER: Printer =
        Printer { columns: &["Name", "Value", "Global-Default", "Age", "PreemptionPolicy"], cells, describe };
    const GENERATION: Option<fn(&PriorityClass, &PriorityClass) -> bool> = Some(|_, _| false);

    fn without_effect(&self, found: &mut WithoutEffect) {
        found.rest_except(&self.rest, "", &["description"]);
    }

    fn set_defaults(&mut self) {
        self.preemption_policy.get_or_insert(PreemptionPolicy::PreemptLowerPriority);
    }

    /// The value of a user's class must be below those of the system classes (k/k
    /// `pkg/apis/scheduling/types.go`, `HighestUserDefinablePriority`).
    fn validate(&self, found: &mut Vec<Violation>) {
        if self.is_system() {
            return;
        }
        if self.meta.name.starts_with("system-") {
            let why = "priority class names with 'system-' prefix are reserved for system use only";
            found.forbidden("metadata.name", why);
        }
        if self.value > 1_000_000_000 {
            let why = "maximum allowed value of a user defined priority is 1000000000";
            found.forbidden("value", why);
        }
    }

    fn validate_update(&self, old: &PriorityClass, _release: KubernetesVersion, found: &mut Vec<Violation>) {
        if old.value != self.value {
            found.forbidden("value", "may not be changed in an update.");
        }
    }
}

fn cells(class: &Value, world: &World) -> Vec<String> {
    let policy = class.text("preemptionPolicy");
    vec![
        name(class),
        class.int("value").to_string(),
        class.flag("globalDefault").to_string(),
        age(class, world),
        if policy.is_empty() { "PreemptLowerPriority" } else { policy }.to_owned(),
    ]
}

fn describe(class: &Value, world: &World, page: &mut Page) {
    let policy = class.text("preemptionPolicy");
    line!(page, 0, "Name:\t{}", class.text("metadata.name"));
    line!(page, 0, "Value:\t{}", class.int("value"));
    line!(page, 0, "GlobalDefault:\t{}", class.flag("globalDefault"));
    line!(page, 0, "PreemptionPolicy:\t{}", if policy.is_empty() { "PreemptLowerPriority" } else { policy });
    line!(page, 0, "Description:\t{}", class.text("description"));
    line!(page, 0, "Annotations:\t{}", look::label_set(class.at("metadata.annotations")));
    page.events(class, world);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_known_system_classes_may_exist() {
        let violations = |name: &str, value: i64| {
            let class = PriorityClass { meta: Meta::named("", name), value, ..PriorityClass::default() };
            let mut found = Vec::new();
            class.validate(&mut found);
            found.len()
        };
        assert_eq!(violations("system-node-critical", 2_000_001_000), 0);
        assert_eq!(violations("system-node-critical", 1_000), 1);
        assert_eq!(violations("system-mine", 2_000_001_000), 2);
        assert_eq!(violations("mine", 1_000_000_000), 0);
    }
}
