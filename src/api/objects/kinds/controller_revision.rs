//! Controller revisions: the pod templates that a StatefulSet or a DaemonSet has had. They allow
//! several revisions to run side by side and make rollbacks possible.

use clustersim_base::{KubernetesVersion, Name};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;

use crate::intake::Strategy;
use crate::meta::Meta;
use crate::pod::PodTemplate;
use crate::print::look::Look;
use crate::print::{Printer, World, age, generic, name};
use crate::resource::{Names, Resource};
use crate::validation::{Flaw, Violation, Violations};

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ControllerRevision {
    #[serde(rename = "metadata")]
    pub meta: Meta,
    pub data: RevisionData,
    /// The newest revision has the highest number.
    pub revision: u64,
}

/// A patch that restores the template of the workload.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct RevisionData {
    pub spec: RevisionSpec,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct RevisionSpec {
    pub template: RevisionTemplate,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct RevisionTemplate {
    /// Always `replace`: the patch replaces the whole template.
    #[serde(rename = "$patch")]
    pub directive: Name,
    #[serde(flatten, deserialize_with = "template_from_json")]
    pub template: PodTemplate,
}

/// `flatten` has a deserializer of its own, for which all fields of a pod would be compiled again.
fn template_from_json<'de, D: Deserializer<'de>>(deserializer: D) -> Result<PodTemplate, D::Error> {
    serde_json::from_value(Value::deserialize(deserializer)?).map_err(serde::de::Error::custom)
}

impl Resource for ControllerRevision {
    const NAMES: Names = Names {
        kind: "ControllerRevision",
        plural: "controllerrevisions",
        short: &[],
        api_version: "apps/v1",
        namespaced: true,
        subresources: &[],
        in_all: false,
    };
    const STRATEGY: Strategy = Strategy {
        strict: |revision| revision.fixed("data"),
        check: |revision| revision.require_if(!revision.has("data"), "data", "data is mandatory"),
        ..Strategy::PLAIN
    };
    const PRINTER: Printer =
        Printer { columns: &["Name", "Controller", "Revision", "Age"], cells, describe: generic::any };

    fn validate_update(&self, old: &ControllerRevision, _release: KubernetesVersion, found: &mut Vec<Violation>) {
        if self.data != old.data {
            found.add(Flaw::Invalid, "data", "field is immutable");
        }
    }

    fn size(&self) -> usize {
        1200
    }
}

impl ControllerRevision {
    pub fn new(meta: Meta, template: PodTemplate, revision: u64) -> ControllerRevision {
        let template = RevisionTemplate { directive: "replace".into(), template };
        ControllerRevision { meta, data: RevisionData { spec: RevisionSpec { template } }, revision }
    }

    pub fn template(&self) -> &PodTemplate {
        &self.data.spec.template.template
    }
}

fn cells(object: &Value, world: &World) -> Vec<String> {
    let owner = object.list("metadata.ownerReferences").iter().find(|owner| owner.flag("controller"));
    let controller = owner.map_or("<none>".to_owned(), |owner| {
        let group = owner.text("apiVersion").split_once('/').map_or("", |(group, _)| group);
        let kind = owner.text("kind").to_lowercase();
        if group.is_empty() {
            format!("{kind}/{}", owner.text("name"))
        } else {
            format!("{kind}.{group}/{}", owner.text("name"))
        }
    });
    vec![name(object), controller, object.int("revision").to_string(), age(object, world)]
}
