//! Storage classes (k8s.io/api `storage/v1`).

use clustersim_base::{KubernetesVersion, Name};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::intake::Strategy;
use crate::meta::{Labels, Meta};
use crate::print::look::{Look, label_set, plain};
use crate::print::page::{Page, line, title_case};
use crate::print::{Printer, World, age, name};
use crate::resource::{Names, Resource, Served};
use crate::shared::Rest;
use crate::validation::annotation_key;
use crate::validation::{Flaw, Violation, Violations};
use crate::volume::{KINDS, NO_PROVISIONER, ReclaimPolicy, annotations};
use crate::without_effect::WithoutEffect;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct StorageClass {
    #[serde(rename = "metadata")]
    pub meta: Meta,
    pub provisioner: Name,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reclaim_policy: Option<ReclaimPolicy>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub volume_binding_mode: Option<BindingMode>,
    /// Where volumes can be created. Empty means everywhere.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub allowed_topologies: Vec<TopologySelectorTerm>,
    #[serde(flatten)]
    pub rest: Rest,
}

/// When a claim is bound to a volume.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum BindingMode {
    Immediate,
    WaitForFirstConsumer,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct TopologySelectorTerm {
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub match_label_expressions: Vec<TopologyRequirement>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct TopologyRequirement {
    pub key: Name,
    pub values: Vec<Name>,
}

impl Resource for StorageClass {
    const NAMES: Names = Names {
        kind: "StorageClass",
        plural: "storageclasses",
        short: &["sc"],
        api_version: "storage.k8s.io/v1",
        namespaced: false,
        subresources: &[],
        in_all: false,
    };
    const STRATEGY: Strategy = Strategy {
        check: |class| {
            class.format("provisioner", |name| annotation_key(name).filter(|_| !name.is_empty()));
            class.one_of("reclaimPolicy", &["Delete", "Retain"]);
            class.forbid_if(class.is_changed("parameters"), "parameters", "updates to parameters are forbidden.");
        },
        ..Strategy::PLAIN
    };
    const SERVED: Served = Served::WithManifests(&KINDS);
    const PRINTER: Printer = Printer {
        columns: &["Name", "Provisioner", "ReclaimPolicy", "VolumeBindingMode", "AllowVolumeExpansion", "Age"],
        cells,
        describe,
    };

    /// Parameters and mount options only concern the driver.
    fn without_effect(&self, found: &mut WithoutEffect) {
        found.rest_except(&self.rest, "", &["parameters", "mountOptions"]);
    }

    fn set_defaults(&mut self) {
        self.reclaim_policy.get_or_insert(ReclaimPolicy::Delete);
        self.volume_binding_mode.get_or_insert(BindingMode::Immediate);
    }

    fn validate(&self, found: &mut Vec<Violation>) {
        found.require_if(self.provisioner.is_empty(), "provisioner", "");
        for (number, term) in self.allowed_topologies.iter().enumerate() {
            for (index, requirement) in term.match_label_expressions.iter().enumerate() {
                if requirement.values.is_empty() {
                    found.required(format!("allowedTopologies[{number}].matchLabelExpressions[{index}].values"), "");
                }
            }
        }
    }

    fn validate_update(&self, old: &StorageClass, _release: KubernetesVersion, found: &mut Vec<Violation>) {
        if old.provisioner != self.provisioner {
            found.forbidden("provisioner", "updates to provisioner are forbidden.");
        }
        if old.reclaim_policy != self.reclaim_policy {
            found.forbidden("reclaimPolicy", "updates to reclaimPolicy are forbidden.");
        }
        if old.volume_binding_mode != self.volume_binding_mode {
            found.add(Flaw::Invalid, "volumeBindingMode", "field is immutable");
        }
    }
}

impl StorageClass {
    pub fn waits_for_consumer(&self) -> bool {
        self.volume_binding_mode == Some(BindingMode::WaitForFirstConsumer)
    }

    /// Whether volumes of this class are created automatically.
    pub fn provisions(&self) -> bool {
        !self.provisioner.is_empty() && self.provisioner != *NO_PROVISIONER
    }

    /// Whether a volume can be created for a node with these labels (`MatchTopologySelectorTerms`).
    /// An empty list allows all nodes. A term without expressions matches no node.
    pub fn allows(&self, node: &Labels) -> bool {
        let matches = |requirement: &TopologyRequirement| {
            node.get(&requirement.key).is_some_and(|value| requirement.values.contains(value))
        };
        let holds = |term: &TopologySelectorTerm| {
            !term.match_label_expressions.is_empty() && term.match_label_expressions.iter().all(matches)
        };
        self.allowed_topologies.is_empty() || self.allowed_topologies.iter().any(holds)
    }

    /// The newest default class. If several were created at the same time, the first one by name
    /// (k/k `plugin/pkg/admission/storage/storageclass/setdefault`).
    pub fn default_of<'a>(classes: impl Iterator<Item = &'a StorageClass>) -> Option<&'a StorageClass> {
        let defaults = classes.filter(|class| class.is_default());
        defaults.min_by_key(|class| (std::cmp::Reverse(class.meta.creation_timestamp), class.meta.name.clone()))
    }

    fn is_default(&self) -> bool {
        self.meta.annotation(annotations::DEFAULT_CLASS).is_some_and(|value| *value == *"true")
    }
}

fn cells(class: &Value, world: &World) -> Vec<String> {
    let or = |field: &str, default: &str| if class.has(field) { class.plain(field) } else { default.to_owned() };
    vec![
        if is_default(class) { format!("{} (default)", name(class)) } else { name(class) },
        class.plain("provisioner"),
        or("reclaimPolicy", "Delete"),
        or("volumeBindingMode", "Immediate"),
        class.flag("allowVolumeExpansion").to_string(),
        age(class, world),
    ]
}

/// Whether this is the default class.
fn is_default(class: &Value) -> bool {
    let annotations = class.at("metadata.annotations");
    ["storageclass.kubernetes.io/is-default-class", "storageclass.beta.kubernetes.io/is-default-class"]
        .iter()
        .any(|key| annotations.get(key).and_then(Value::as_str) == Some("true"))
}

fn describe(class: &Value, world: &World, page: &mut Page) {
    line!(page, 0, "Name:\t{}", class.text("metadata.name"));
    line!(page, 0, "IsDefaultClass:\t{}", if is_default(class) { "Yes" } else { "No" });
    line!(page, 0, "Annotations:\t{}", label_set(class.at("metadata.annotations")));
    line!(page, 0, "Provisioner:\t{}", class.text("provisioner"));
    line!(page, 0, "Parameters:\t{}", label_set(class.at("parameters")));
    let expansion =
        if class.has("allowVolumeExpansion") { title_case(class.flag("allowVolumeExpansion")) } else { "<unset>" };
    line!(page, 0, "AllowVolumeExpansion:\t{expansion}");
    let options = class.list("mountOptions");
    if options.is_empty() {
        page.line(0, "MountOptions:\t<none>");
    } else {
        page.line(0, "MountOptions:");
        options.iter().for_each(|option| page.line(1, &plain(option)));
    }
    if class.has("reclaimPolicy") {
        line!(page, 0, "ReclaimPolicy:\t{}", class.text("reclaimPolicy"));
    }
    if class.has("volumeBindingMode") {
        line!(page, 0, "VolumeBindingMode:\t{}", class.text("volumeBindingMode"));
    }
    page.events(class, world);
}
