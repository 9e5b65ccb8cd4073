//! Deployments, which replace their pods gradually when the template changes.

use clustersim_base::words::plain_count;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::condition::{Condition, Conditions};
use crate::int_or_string::{IntOrPercent, IntOrString};
use crate::intake::Strategy;
use crate::meta::{Meta, is_false, zero};
use crate::pod::{PodTemplate, template};
use crate::print::look::{self, Look, containers, controlled_by, or_none, selects};
use crate::print::page::{Page, date, line};
use crate::print::workload::{desired, reasons};
use crate::print::{Instant, Printer, World, age, name};
use crate::resource::{Identity, Names, Resource, ScaleParts, Served, Transition, Workload, WorkloadParts};
use crate::rollout::{Rollout, RolloutState};
use crate::selector::LabelSelector;
use crate::shared::{List, Rest, Shared};
use crate::validation::{Violation, Violations};
use crate::without_effect::WithoutEffect;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Deployment {
    #[serde(rename = "metadata")]
    pub meta: Meta,
    pub spec: DeploymentSpec,
    pub status: DeploymentStatus,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct DeploymentSpec {
    /// The default is 1.
    pub replicas: Option<u64>,
    pub selector: Shared<LabelSelector>,
    pub template: PodTemplate,
    pub strategy: DeploymentStrategy,
    #[serde(skip_serializing_if = "zero")]
    pub min_ready_seconds: u64,
    pub revision_history_limit: Option<u64>,
    pub progress_deadline_seconds: Option<u64>,
    #[serde(skip_serializing_if = "is_false")]
    pub paused: bool,
    #[serde(flatten)]
    pub rest: Rest,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct DeploymentStrategy {
    #[serde(rename = "type")]
    pub kind: StrategyKind,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rolling_update: Option<RollingUpdate>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub enum StrategyKind {
    #[default]
    RollingUpdate,
    Recreate,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct RollingUpdate {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_surge: Option<IntOrPercent>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_unavailable: Option<IntOrPercent>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct DeploymentStatus {
    #[serde(skip_serializing_if = "zero")]
    pub observed_generation: u64,
    #[serde(skip_serializing_if = "zero")]
    pub replicas: u64,
    #[serde(skip_serializing_if = "zero")]
    pub updated_replicas: u64,
    #[serde(skip_serializing_if = "zero")]
    pub ready_replicas: u64,
    #[serde(skip_serializing_if = "zero")]
    pub available_replicas: u64,
    #[serde(skip_serializing_if = "zero")]
    pub unavailable_replicas: u64,
    #[serde(skip_serializing_if = "zero")]
    pub terminating_replicas: u64,
    #[serde(skip_serializing_if = "zero")]
    pub collision_count: u64,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub conditions: List<Condition>,
}

impl Resource for Deployment {
    const NAMES: Names = Names {
        kind: "Deployment",
        plural: "deployments",
        short: &["deploy"],
        api_version: "apps/v1",
        namespaced: true,
        subresources: &["scale", "status"],
        in_all: true,
    };
    const STRATEGY: Strategy = Strategy {
        kept_by_status: &["labels"],
        complete_in: super::replica_set::show_terminating_replicas,
        ..Strategy::PLAIN
    };
    const SERVED: Served = Served::Always;
    const ONLY_FROM_USERS: bool = true;
    const PRINTER: Printer = Printer {
        columns: &["Name", "Ready", "Up-to-date", "Available", "Age", "+Containers", "+Images", "+Selector"],
        cells,
        describe,
    };
    /// Changes of annotations also increase the generation (upstream
    /// `registry/apps/deployment/strategy.go`).
    const GENERATION: Option<fn(&Deployment, &Deployment) -> bool> =
        Some(|old, new| old.spec != new.spec || old.meta.annotations != new.meta.annotations);
    const WORKLOAD: Option<WorkloadParts<Deployment>> = Some(WorkloadParts {
        view: |deployment| Workload {
            replicas: deployment.spec.replicas.unwrap_or(1),
            selector: Some(&deployment.spec.selector),
            template: &deployment.spec.template,
            min_ready_seconds: deployment.spec.min_ready_seconds,
            available: deployment.status.available_replicas,
        },
        template: |deployment| &mut deployment.spec.template,
        template_path: "spec.template",
        always_restarts: true,
        identity: Identity::Interchangeable,
    });
    const SCALE: Option<ScaleParts<Deployment>> = Some(ScaleParts {
        set: |deployment, replicas| deployment.spec.replicas = Some(replicas),
        observed: |deployment| deployment.status.replicas,
    });
    const ROLLOUT: Option<fn(&Deployment) -> Rollout> = Some(rollout);
    const STATUS: Option<fn(&mut Deployment, &Deployment)> =
        Some(|deployment, from| deployment.status.clone_from(&from.status));

    fn without_effect(&self, found: &mut WithoutEffect) {
        found.rest(&self.spec.rest, "spec");
    }

    /// k/k `pkg/apis/apps/v1/defaults.go`
    fn set_defaults(&mut self) {
        let spec = &mut self.spec;
        spec.replicas.get_or_insert(1);
        spec.revision_history_limit.get_or_insert(10);
        spec.progress_deadline_seconds.get_or_insert(600);
        if spec.strategy.kind == StrategyKind::RollingUpdate {
            let rolling = spec.strategy.rolling_update.get_or_insert_with(RollingUpdate::default);
            let quarter = || IntOrString::String("25%".into());
            rolling.max_surge.get_or_insert_with(quarter);
            rolling.max_unavailable.get_or_insert_with(quarter);
        }
    }

    fn prepare_update(&mut self, old: &Deployment) {
        self.spec.selector.share_with(&old.spec.selector);
    }

    fn validate(&self, found: &mut Vec<Violation>) {
        let spec = &self.spec;
        spec.strategy.validate(found);
        if let Some(deadline) = spec.progress_deadline_seconds.filter(|deadline| *deadline <= spec.min_ready_seconds) {
            let why = "must be greater than minReadySeconds";
            found.invalid("spec.progressDeadlineSeconds", deadline, why);
        }
    }

    /// Copies the annotations too, as upstream's strategy does. The Deployment controller uses this
    /// to write the revision.
    fn update_status(&mut self, sent: &Deployment) -> bool {
        self.status.clone_from(&sent.status);
        if self.meta.annotations != sent.meta.annotations {
            self.meta.annotations = sent.meta.annotations.clone();
        }
        true
    }

    fn conditions_mut(&mut self) -> Option<&mut List<Condition>> {
        Some(&mut self.status.conditions)
    }

    fn transitions(&self, old: Option<&Deployment>, found: &mut Vec<Transition>) {
        let Some(old) = old else { return };
        if old.spec.template != self.spec.template {
            found.push(crate::Change::Template.into());
        }
        let progress = |deployment: &Deployment| {
            deployment.status.conditions.get("Progressing").map(|condition| condition.reason.to_string())
        };
        if let Some(reason) = progress(self).filter(|reason| progress(old).as_ref() != Some(reason)) {
            found.push(crate::Change::Progress(reason.into()).into());
        }
    }

    fn size(&self) -> usize {
        1800
    }
}

impl DeploymentStrategy {
    fn validate(&self, found: &mut Vec<Violation>) {
        let at = "spec.strategy.rollingUpdate";
        let Some(rolling) = &self.rolling_update else { return };
        if self.kind == StrategyKind::Recreate {
            found.forbidden(at, "may not be specified when strategy `type` is 'Recreate'");
            return;
        }
        let mut amount = |name: &str, amount: &Option<IntOrPercent>| {
            amount.as_ref()?.validate(&format!("{at}.{name}"), name == "maxSurge", found)
        };
        if [amount("maxUnavailable", &rolling.max_unavailable), amount("maxSurge", &rolling.max_surge)] == [Some(0); 2]
        {
            let value = serde_json::to_value(&rolling.max_unavailable).unwrap_or_default();
            found.invalid(format!("{at}.maxUnavailable"), value, "may not be 0 when `maxSurge` is 0");
        }
    }
}

impl Deployment {
    /// Annotation with the number of a revision, on Deployments and ReplicaSets.
    pub const REVISION: &str = "deployment.kubernetes.io/revision";
    /// The reason of the condition Progressing after a roll-out is complete.
    pub const COMPLETE: &str = "NewReplicaSetAvailable";
    /// The reason of the condition Progressing after `progressDeadlineSeconds` without progress.
    pub const TIMED_OUT: &str = "ProgressDeadlineExceeded";
}

fn rollout(deployment: &Deployment) -> Rollout {
    let (status, wanted) = (&deployment.status, deployment.spec.replicas.unwrap_or(1));
    if deployment.meta.generation > status.observed_generation {
        return Rollout::not_observed();
    }
    let reason = status.conditions.get("Progressing").map_or("", |condition| &condition.reason);
    let (updated, available) = (status.updated_replicas, status.available_replicas);
    let mut progress = if updated < wanted {
        format!("{updated} of {wanted} pods updated")
    } else if status.replicas > updated {
        format!("{} left", plain_count((status.replicas - updated) as usize, "old pod"))
    } else if available < updated {
        format!("{available} of {updated} updated pods available")
    } else {
        String::new()
    };
    let state = match reason {
        Deployment::TIMED_OUT => RolloutState::Failed,
        _ if progress.is_empty() => return Rollout::complete(),
        _ => RolloutState::Progressing,
    };
    if state == RolloutState::Failed {
        let deadline = deployment.spec.progress_deadline_seconds.unwrap_or(600);
        let so_far = if progress.is_empty() { String::new() } else { format!(", {progress}") };
        progress = format!("no progress for {deadline} s{so_far}");
    }
    // A complete roll-out keeps its reason while the Deployment is scaled.
    let is_first = deployment.meta.annotation(Deployment::REVISION).is_none_or(|revision| *revision == "1");
    Rollout { state, progress, is_update: reason != Deployment::COMPLETE && !is_first }
}

fn cells(object: &Value, world: &World) -> Vec<String> {
    let (names, images) = containers(object.at("spec.template.spec"));
    vec![
        name(object),
        format!("{}/{}", object.int("status.readyReplicas"), desired(object)),
        object.int("status.updatedReplicas").to_string(),
        object.int("status.availableReplicas").to_string(),
        age(object, world),
        names,
        images,
        look::selector(object.at("spec.selector")),
    ]
}

fn describe(deployment: &Value, world: &World, page: &mut Page) {
    let status = deployment.at("status");
    line!(page, 0, "Name:\t{}", deployment.text("metadata.name"));
    line!(page, 0, "Namespace:\t{}", deployment.text("metadata.namespace"));
    line!(page, 0, "CreationTimestamp:\t{}", date(deployment.at("metadata.creationTimestamp")));
    page.labels_and_annotations(deployment);
    line!(page, 0, "Selector:\t{}", look::selector(deployment.at("spec.selector")));
    line!(
        page,
        0,
        "Replicas:\t{} desired | {} updated | {} total | {} available | {} unavailable",
        desired(deployment),
        status.int("updatedReplicas"),
        status.int("replicas"),
        status.int("availableReplicas"),
        status.int("unavailableReplicas")
    );
    line!(page, 0, "StrategyType:\t{}", deployment.text("spec.strategy.type"));
    line!(page, 0, "MinReadySeconds:\t{}", deployment.int("spec.minReadySeconds"));
    let rolling = deployment.at("spec.strategy.rollingUpdate");
    if !rolling.is_null() {
        let (unavailable, surge) = (rolling.plain("maxUnavailable"), rolling.plain("maxSurge"));
        line!(page, 0, "RollingUpdateStrategy:\t{unavailable} max unavailable, {surge} max surge");
    }
    template(page, deployment.at("spec.template"));
    reasons(deployment, page);
    replica_sets(deployment, world, page);
    page.events(deployment, world);
}

fn replica_sets(deployment: &Value, world: &World, page: &mut Page) {
    let uid = deployment.text("metadata.uid");
    let own = |set: &&Value| selects(deployment.at("spec.selector"), set) && controlled_by(set, uid);
    let sets: Vec<&Value> = world.kind("ReplicaSet", deployment.text("metadata.namespace")).filter(own).collect();
    if sets.is_empty() {
        return;
    }
    let wanted = without_hash(deployment.at("spec.template"));
    let same = sets.iter().copied().filter(|set| without_hash(set.at("spec.template")) == wanted);
    // Only two controllers that run at the same time can create several. The oldest one counts.
    let new = same.min_by_key(|set| Instant::of(set.at("metadata.creationTimestamp")));
    let is_new = |set: &Value| new.is_some_and(|new| std::ptr::eq(new, set));
    let shown = |wanted: bool| {
        let some = sets.iter().copied().filter(|set| is_new(set) == wanted);
        let text = |set: &Value| {
            format!("{} ({}/{} replicas created)", set.text("metadata.name"), set.int("status.replicas"), desired(set))
        };
        some.map(text).collect::<Vec<_>>().join(", ")
    };
    line!(page, 0, "OldReplicaSets:\t{}", or_none(&shown(false)));
    line!(page, 0, "NewReplicaSet:\t{}", or_none(&shown(true)));
}

/// The template without the label `pod-template-hash`, which the Deployment controller adds to the
/// templates of ReplicaSets.
fn without_hash(template: &Value) -> Value {
    let mut template = template.clone();
    if let Some(labels) = template.pointer_mut("/metadata/labels").and_then(Value::as_object_mut) {
        labels.remove("pod-template-hash");
    }
    template
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_state_of_a_roll_out_is_that_of_kubectl() {
        let with = |replicas, updated, available, reason: &'static str| {
            let mut deployment = Deployment::default();
            deployment.spec.replicas = Some(3);
            let revision = |labels: &mut crate::Labels| drop(labels.insert(Deployment::REVISION.into(), "2".into()));
            deployment.meta.annotations.update(revision);
            let status = &mut deployment.status;
            (status.replicas, status.updated_replicas, status.available_replicas) = (replicas, updated, available);
            status.conditions.set(Condition::new("Progressing", true, reason, clustersim_base::Time::ZERO));
            let Rollout { state, progress, is_update } = rollout(&deployment);
            (state, progress, is_update)
        };
        let progressing = |text: &str, is_update| (RolloutState::Progressing, text.to_owned(), is_update);
        assert_eq!(with(4, 1, 3, "ReplicaSetUpdated"), progressing("1 of 3 pods updated", true));
        assert_eq!(with(4, 3, 3, "ReplicaSetUpdated"), progressing("1 old pod left", true));
        assert_eq!(with(3, 3, 1, "ReplicaSetUpdated"), progressing("1 of 3 updated pods available", true));
        assert_eq!(with(2, 2, 2, Deployment::COMPLETE), progressing("2 of 3 pods updated", false), "it is only scaled");
        assert_eq!(with(3, 3, 3, Deployment::COMPLETE), (RolloutState::Complete, String::new(), false));
        let failed = "no progress for 600 s, 1 of 3 pods updated".to_owned();
        assert_eq!(with(4, 1, 3, Deployment::TIMED_OUT), (RolloutState::Failed, failed, true));
    }

    #[test]
    fn a_roll_out_replaces_a_quarter_at_a_time_by_default() {
        let mut deployment = Deployment::default();
        deployment.set_defaults();
        let spec = &deployment.spec;
        assert_eq!(
            (spec.replicas, spec.progress_deadline_seconds, spec.revision_history_limit),
            (Some(1), Some(600), Some(10))
        );
        assert_eq!(spec.strategy.rolling_update.as_ref().unwrap().max_surge, Some(IntOrString::String("25%".into())));
    }
}
