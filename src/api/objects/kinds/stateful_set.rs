//! StatefulSets, whose pods have fixed names and keep their volumes when they are replaced.

use clustersim_base::{KubernetesVersion, Name, ReleaseRule};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Kind, PersistentVolumeClaim};
use crate::condition::Condition;
use crate::int_or_string::IntOrPercent;
use crate::intake::paths::{part, set_defaults, take};
use crate::intake::{Check, Strategy};
use crate::meta::{Meta, empty, zero};
use crate::persistent_volume_claim::{check_spec, validate_spec};
use crate::pod::{PodTemplate, template};
use crate::print::look::{self, Look, containers, selects};
use crate::print::page::{Page, date, line};
use crate::print::workload::{desired, pods_status};
use crate::print::{Printer, World, age, name};
use crate::resource::{Identity, Names, Resource, ScaleParts, Served, Transition, Workload, WorkloadParts};
use crate::rollout::Rollout;
use crate::selector::LabelSelector;
use crate::shared::{List, Rest, Shared};
use crate::validation::{Flaw, dns_label};
use crate::validation::{Violation, Violations};
use crate::volume::class_of;
use crate::without_effect::WithoutEffect;

/// The labels with the name and the ordinal of each pod.
pub const POD_NAME_LABEL: &str = "statefulset.kubernetes.io/pod-name";
pub const POD_INDEX_LABEL: &str = "apps.kubernetes.io/pod-index";

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct StatefulSet {
    #[serde(rename = "metadata")]
    pub meta: Meta,
    pub spec: StatefulSetSpec,
    pub status: StatefulSetStatus,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct StatefulSetSpec {
    /// The default is 1.
    pub replicas: Option<u64>,
    pub selector: Shared<LabelSelector>,
    pub template: PodTemplate,
    /// Each pod gets its own claim from each template. The claim's name is `TEMPLATE-POD`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub volume_claim_templates: List<PersistentVolumeClaim>,
    /// The headless Service that gives the pods their DNS names.
    #[serde(skip_serializing_if = "empty")]
    pub service_name: Name,
    pub pod_management_policy: PodManagementPolicy,
    pub update_strategy: StatefulSetStrategy,
    pub revision_history_limit: Option<u64>,
    #[serde(skip_serializing_if = "zero")]
    pub min_ready_seconds: u64,
    pub persistent_volume_claim_retention_policy: ClaimRetention,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ordinals: Option<Ordinals>,
    #[serde(flatten)]
    pub rest: Rest,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub enum PodManagementPolicy {
    /// Each pod waits until all pods with lower numbers are available.
    #[default]
    OrderedReady,
    /// Pods are created and deleted without waiting for each other. Updates still wait.
    Parallel,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct StatefulSetStrategy {
    #[serde(rename = "type")]
    pub kind: SetStrategyKind,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rolling_update: Option<StatefulSetRollingUpdate>,
}

/// How a StatefulSet or a DaemonSet updates its pods.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub enum SetStrategyKind {
    #[default]
    RollingUpdate,
    /// A pod is only updated after somebody has deleted it.
    OnDelete,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct StatefulSetRollingUpdate {
    /// The number of pods, lowest ordinals first, that keep the old revision. The default is 0.
    pub partition: Option<u64>,
    /// Takes effect as with the feature gate MaxUnavailableStatefulSet, which is off in Kubernetes
    /// 1.34 and on since 1.35.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_unavailable: Option<IntOrPercent>,
}

/// What happens to the claims of pods that no longer exist.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ClaimRetention {
    /// After the StatefulSet is deleted.
    pub when_deleted: Retention,
    /// After the StatefulSet is scaled down.
    pub when_scaled: Retention,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub enum Retention {
    #[default]
    Retain,
    Delete,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Ordinals {
    /// The number of the first pod.
    pub start: u64,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct StatefulSetStatus {
    #[serde(skip_serializing_if = "zero")]
    pub observed_generation: u64,
    pub replicas: u64,
    #[serde(skip_serializing_if = "zero")]
    pub ready_replicas: u64,
    /// The number of pods of `current_revision`.
    #[serde(skip_serializing_if = "zero")]
    pub current_replicas: u64,
    /// The number of pods of `update_revision`.
    #[serde(skip_serializing_if = "zero")]
    pub updated_replicas: u64,
    pub available_replicas: u64,
    /// The ControllerRevision of the last completed update.
    #[serde(skip_serializing_if = "empty")]
    pub current_revision: Name,
    /// The ControllerRevision of the current template.
    #[serde(skip_serializing_if = "empty")]
    pub update_revision: Name,
    pub collision_count: u64,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub conditions: List<Condition>,
}

impl Resource for StatefulSet {
    const NAMES: Names = Names {
        kind: "StatefulSet",
        plural: "statefulsets",
        short: &["sts"],
        api_version: "apps/v1",
        namespaced: true,
        subresources: &["scale", "status"],
        in_all: true,
    };
    const STRATEGY: Strategy = Strategy {
        defaults: &[
            ("spec.volumeClaimTemplates[].apiVersion", r#""v1""#),
            ("spec.volumeClaimTemplates[].kind", r#""PersistentVolumeClaim""#),
            ("spec.persistentVolumeClaimRetentionPolicy", r#"{"whenDeleted":"Retain","whenScaled":"Retain"}"#),
        ],
        complete: |set| {
            // The controller sets this field with the first status.
            if !set.has("status.updateRevision") && set["status"]["collisionCount"] == 0 {
                take(part(set, "status"), "collisionCount");
            }
        },
        complete_in: |release, set| {
            if release.has(ReleaseRule::MaxUnavailableStatefulSet) {
                set_defaults(set, &[("spec.updateStrategy.rollingUpdate.maxUnavailable", "1")]);
            }
        },
        check,
        ..Strategy::PLAIN
    };
    const SERVED: Served = Served::WithManifests(&[Kind::ControllerRevision, Kind::PersistentVolumeClaim]);
    const ONLY_FROM_USERS: bool = true;
    const PRINTER: Printer = Printer { columns: &["Name", "Ready", "Age", "+Containers", "+Images"], cells, describe };
    const GENERATION: Option<fn(&StatefulSet, &StatefulSet) -> bool> = Some(|old, new| old.spec != new.spec);
    const WORKLOAD: Option<WorkloadParts<StatefulSet>> = Some(WorkloadParts {
        view: |set| Workload {
            replicas: set.replicas(),
            selector: Some(&set.spec.selector),
            template: &set.spec.template,
            min_ready_seconds: set.spec.min_ready_seconds,
            available: set.status.available_replicas,
        },
        template: |set| &mut set.spec.template,
        template_path: "spec.template",
        always_restarts: true,
        identity: Identity::Ordinal,
    });
    const ADDS_VOLUMES: bool = true;
    const SCALE: Option<ScaleParts<StatefulSet>> = Some(ScaleParts {
        set: |set, replicas| set.spec.replicas = Some(replicas),
        observed: |set| set.status.replicas,
    });
    const ROLLOUT: Option<fn(&StatefulSet) -> Rollout> = Some(rollout);
    const STATUS: Option<fn(&mut StatefulSet, &StatefulSet)> = Some(|set, from| set.status.clone_from(&from.status));

    fn without_effect(&self, found: &mut WithoutEffect) {
        found.rest(&self.spec.rest, "spec");
    }

    /// k/k `pkg/apis/apps/v1/defaults.go`
    fn set_defaults(&mut self) {
        let spec = &mut self.spec;
        spec.replicas.get_or_insert(1);
        spec.revision_history_limit.get_or_insert(10);
        if spec.update_strategy.kind == SetStrategyKind::RollingUpdate {
            let rolling = spec.update_strategy.rolling_update.get_or_insert_default();
            rolling.partition.get_or_insert(0);
        }
        if !spec.volume_claim_templates.is_empty() {
            spec.volume_claim_templates.iter_mut().for_each(PersistentVolumeClaim::set_defaults);
        }
    }

    fn prepare_update(&mut self, old: &StatefulSet) {
        self.spec.selector.share_with(&old.spec.selector);
        self.spec.volume_claim_templates.share_with(&old.spec.volume_claim_templates);
    }

    fn validate(&self, found: &mut Vec<Violation>) {
        let strategy = &self.spec.update_strategy;
        let at = "spec.updateStrategy.rollingUpdate";
        let Some(rolling) = &strategy.rolling_update else { return };
        if strategy.kind == SetStrategyKind::OnDelete {
            let value = serde_json::to_value(rolling).unwrap_or_default();
            found.invalid(at, value, "only allowed for updateStrategy 'RollingUpdate'");
        }
        let at = format!("{at}.maxUnavailable");
        if let Some(amount) =
            rolling.max_unavailable.as_ref().filter(|amount| amount.validate(&at, false, found) == Some(0))
        {
            found.invalid(at, serde_json::json!(amount), "cannot be 0");
        }
    }

    fn validate_update(&self, old: &StatefulSet, _release: KubernetesVersion, found: &mut Vec<Violation>) {
        let (new, old) = (&self.spec, &old.spec);
        let unchanged = new.selector == old.selector
            && new.volume_claim_templates == old.volume_claim_templates
            && new.service_name == old.service_name
            && new.pod_management_policy == old.pod_management_policy
            && new.rest == old.rest;
        if !unchanged {
            found.forbidden("spec", FORBIDDEN);
        }
    }

    fn conditions_mut(&mut self) -> Option<&mut List<Condition>> {
        Some(&mut self.status.conditions)
    }

    fn transitions(&self, old: Option<&StatefulSet>, found: &mut Vec<Transition>) {
        let Some(old) = old else { return };
        if old.spec.template != self.spec.template {
            found.push(crate::Change::Template.into());
        }
        let (before, after) = (&old.status.current_revision, &self.status.current_revision);
        if before != after && !before.is_empty() {
            found.push(crate::Change::UpdateComplete.into());
        }
    }

    fn size(&self) -> usize {
        1800 + 700 * self.spec.volume_claim_templates.len()
    }
}

const FORBIDDEN: &str = "updates to statefulset spec for fields other than 'replicas', 'ordinals', 'template', \
                         'updateStrategy', 'revisionHistoryLimit', 'persistentVolumeClaimRetentionPolicy' and \
                         'minReadySeconds' are forbidden";

impl StatefulSet {
    /// The desired number of pods.
    pub fn replicas(&self) -> u64 {
        self.spec.replicas.unwrap_or(1)
    }

    /// The ordinals that the pods should have.
    pub fn ordinals(&self) -> std::ops::Range<u64> {
        let start = self.spec.ordinals.map_or(0, |ordinals| ordinals.start);
        start..start.saturating_add(self.replicas())
    }

    /// The ordinal in the name of a pod: `SET-ORDINAL`. `None` if the name has another form.
    pub fn ordinal_of(&self, pod: &str) -> Option<u64> {
        let ordinal = pod.strip_prefix(&*self.meta.name)?.strip_prefix('-')?;
        ordinal.bytes().all(|digit| digit.is_ascii_digit()).then(|| ordinal.parse().ok())?
    }
}

fn rollout(set: &StatefulSet) -> Rollout {
    let (status, wanted) = (&set.status, set.replicas());
    if status.observed_generation == 0 || set.meta.generation > status.observed_generation {
        return Rollout::not_observed();
    }
    // With OnDelete, the user decides when a pod is replaced.
    let is_automatic = set.spec.update_strategy.kind != SetStrategyKind::OnDelete;
    let is_update = is_automatic && status.update_revision != status.current_revision;
    let rolling = set.spec.update_strategy.rolling_update.as_ref();
    let updated = if is_update { status.updated_replicas } else { wanted };
    let to_update = wanted.saturating_sub(rolling.and_then(|rolling| rolling.partition).unwrap_or(0));
    if updated < to_update {
        Rollout::progressing(format!("{updated} of {to_update} pods updated"), is_update)
    } else if status.ready_replicas < wanted {
        Rollout::progressing(format!("{} of {wanted} pods Ready", status.ready_replicas), is_update)
    } else {
        Rollout::complete()
    }
}

fn cells(object: &Value, world: &World) -> Vec<String> {
    let (names, images) = containers(object.at("spec.template.spec"));
    vec![
        name(object),
        format!("{}/{}", object.int("status.readyReplicas"), desired(object)),
        age(object, world),
        names,
        images,
    ]
}

fn describe(set: &Value, world: &World, page: &mut Page) {
    line!(page, 0, "Name:\t{}", set.text("metadata.name"));
    line!(page, 0, "Namespace:\t{}", set.text("metadata.namespace"));
    line!(page, 0, "CreationTimestamp:\t{}", date(set.at("metadata.creationTimestamp")));
    line!(page, 0, "Selector:\t{}", look::selector(set.at("spec.selector")));
    page.labels_and_annotations(set);
    line!(page, 0, "Replicas:\t{} desired | {} total", desired(set), set.int("status.replicas"));
    line!(page, 0, "Update Strategy:\t{}", set.text("spec.updateStrategy.type"));
    let rolling = set.at("spec.updateStrategy.rollingUpdate");
    if rolling.has("partition") {
        line!(page, 1, "Partition:\t{}", rolling.int("partition"));
        if rolling.has("maxUnavailable") {
            line!(page, 1, "MaxUnavailable:\t{}", rolling.plain("maxUnavailable"));
        }
    }
    pods_status(set, world, page, |pod| selects(set.at("spec.selector"), pod));
    template(page, set.at("spec.template"));
    claim_templates(set.list("spec.volumeClaimTemplates"), page);
    page.events(set, world);
}

fn claim_templates(claims: &[Value], page: &mut Page) {
    if claims.is_empty() {
        page.line(0, "Volume Claims:\t<none>");
        return;
    }
    page.line(0, "Volume Claims:");
    for claim in claims {
        line!(page, 1, "Name:\t{}", claim.text("metadata.name"));
        line!(page, 1, "StorageClass:\t{}", class_of(claim));
        page.labels("  Labels", claim.at("metadata.labels"));
        // kubectl formats these annotations like labels.
        page.labels("  Annotations", claim.at("metadata.annotations"));
        let size = claim.plain("spec.resources.requests.storage");
        line!(page, 1, "Capacity:\t{}", if size.is_empty() { "<default>" } else { &size });
        let modes: Vec<String> = claim.list("spec.accessModes").iter().map(look::plain).collect();
        line!(page, 1, "Access Modes:\t[{}]", modes.join(" "));
    }
}

fn check(set: &mut Check) {
    let templates = set.value.list("spec.volumeClaimTemplates");
    set.each("spec.template.spec.volumes[]", |volume| {
        if templates.iter().all(|template| template["metadata"]["name"] != volume["name"]) {
            volume.require("persistentVolumeClaim.claimName");
        }
    });
    // The name becomes a part of host names.
    set.format("metadata.name", |name| name.contains('.').then(|| "must not contain dots".to_owned()));
    set.format("spec.serviceName", |name| dns_label(name).filter(|_| !name.is_empty()));
    set.each("spec.volumeClaimTemplates[].spec", |spec| {
        Deserialize::deserialize(spec.value)
            .into_iter()
            .for_each(|it| validate_spec(&it, &spec.path_of(""), spec.found));
        check_spec(spec);
    });
    let claims = set.value.list("spec.volumeClaimTemplates").iter().map(|claim| &claim["metadata"]);
    let volumes: Vec<&Value> =
        claims.chain(set.value.list("spec.template.spec.volumes")).map(|it| &it["name"]).collect();
    set.each("spec.template.spec.containers[]|initContainers[].volumeMounts[]|volumeDevices[].name", |name| {
        if name.value != "" && !volumes.contains(&name.value) {
            name.found.add(Flaw::NotFound, name.path_of(""), name.value.to_string());
        }
    });
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::Object;
    use crate::validation::{validate, validate_update};

    fn set() -> Object {
        let mut set = Object::from_json(json!({
            "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "db", "namespace": "default"},
            "spec": {
                "selector": {"matchLabels": {"app": "db"}},
                "template": {"metadata": {"labels": {"app": "db"}}, "spec": {"containers": [
                    {"name": "db", "image": "db:1", "volumeMounts": [{"name": "data", "mountPath": "/data"}]},
                ]}},
                "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": {}}],
            },
        }))
        .expect("the fields are those of a StatefulSet");
        set.set_defaults();
        set
    }

    #[test]
    fn containers_can_mount_the_volumes_of_claim_templates() {
        assert_eq!(validate(&set()), []);
    }

    #[test]
    fn only_some_fields_of_the_spec_can_change() {
        let errors = |change: fn(&mut StatefulSetSpec)| {
            let Object::StatefulSet(mut new) = set() else { unreachable!("a StatefulSet was created") };
            change(&mut new.spec);
            validate_update(&set(), &Object::StatefulSet(new), KubernetesVersion::default()).len()
        };
        assert_eq!(errors(|spec| spec.replicas = Some(7)), 0);
        assert_eq!(errors(|spec| spec.update_strategy = StatefulSetStrategy::default()), 0);
        assert_eq!(errors(|spec| spec.service_name = "other".into()), 1);
        assert_eq!(errors(|spec| spec.volume_claim_templates = List::default()), 1);
    }
}
