//! Determines the new ReplicaSet of a Deployment, its name and revision, and which old ReplicaSets
//! are deleted (k/k `pkg/controller/deployment/{sync,util/deployment_util}.go`).

use std::sync::Arc;

use clustersim_base::digest::fnv32a;
use clustersim_base::{Name, Order, Time};
use clustersim_objects::workload::ReplicaSetSpec;
use clustersim_objects::{
    Condition, Conditions, Deployment, Key, Kind, LabelSelector, Meta, Object, OwnerReference, PodTemplate, ReplicaSet,
    Shared, Stored,
};
use clustersim_protocol::wire::api::{Part, Verb};

use super::super::history::safe_encode;
use super::super::ownership::annotation_number;
use super::status::has_progress_deadline;
use super::{DeploymentView, scaling, set_condition, status};

pub(super) const REVISION: &str = Deployment::REVISION;
pub const TEMPLATE_HASH_LABEL: &str = "pod-template-hash";
/// Annotations that are not copied from a Deployment to its ReplicaSets.
const NOT_COPIED: [&str; 6] = [
    "kubectl.kubernetes.io/last-applied-configuration",
    REVISION,
    "deployment.kubernetes.io/revision-history",
    scaling::DESIRED_REPLICAS,
    scaling::MAX_REPLICAS,
    "deprecated.deployment.rollback.to",
];

/// The next step to make the new ReplicaSet exist and be up to date.
#[derive(Debug)]
pub(super) enum NewSet {
    UpToDate,
    /// Send this update of the ReplicaSet or the Deployment.
    Write(Verb),
    Create(Box<ReplicaSet>),
}

/// Index of the new ReplicaSet in the view: the oldest one whose template equals the Deployment's.
pub(super) fn find_new(view: &DeploymentView) -> Option<usize> {
    let template = &view.deployment().spec.template;
    let equal = view.sets().enumerate().filter(|(_, set)| equal_but_for_hash(&set.spec.template, template));
    equal.min_by(|(_, a), (_, b)| age(&a.meta).cmp(&age(&b.meta))).map(|(at, _)| at)
}

/// Sort key for the oldest object first.
pub(super) fn age(meta: &Meta) -> (Option<Time>, &Name) {
    (meta.creation_timestamp, &meta.name)
}

/// Whether two templates are equal, apart from the `pod-template-hash` label.
pub fn equal_but_for_hash(a: &PodTemplate, b: &PodTemplate) -> bool {
    let [own, others] =
        [a, b].map(|template| template.meta.labels.iter().filter(|(key, _)| **key != *TEMPLATE_HASH_LABEL));
    // The specs take the longest to compare.
    a.meta.annotations == b.meta.annotations && a.meta.rest == b.meta.rest && own.eq(others) && a.spec == b.spec
}

/// The highest revision of the old ReplicaSets plus one.
fn next_revision(view: &DeploymentView, new: Option<usize>) -> u64 {
    let old = view.sets().enumerate().filter(|(at, _)| Some(*at) != new);
    1 + old.filter_map(|(_, set)| annotation_number(&set.meta, REVISION)).max().unwrap_or(0)
}

/// Checks the new ReplicaSet. It is only created if `may_create`.
pub(super) fn new_set(view: &DeploymentView, may_create: bool, now: Time) -> NewSet {
    let deployment = view.deployment();
    let found = find_new(view);
    let revision = next_revision(view, found);
    let Some(at) = found else {
        return match may_create {
            true => NewSet::Create(Box::new(make_new_set(view, revision))),
            false => NewSet::UpToDate,
        };
    };
    let stored = &view.sets[at];
    let set = stored.object.as_replica_set().expect("the view contains only ReplicaSets");
    let mut wanted = set.clone();
    annotate(&mut wanted.meta, deployment, revision);
    wanted.spec.min_ready_seconds = deployment.spec.min_ready_seconds;
    if wanted != *set {
        let object = Arc::new(Object::ReplicaSet(wanted));
        return NewSet::Write(Verb::Update { object, part: Part::Main, revision: Some(stored.revision) });
    }
    let found = deployment
        .status
        .conditions
        .get("Progressing")
        .is_none()
        .then(|| status::progressing(true, "FoundNewReplicaSet", now));
    match update_deployment(view, &set.meta, found) {
        Some(write) => NewSet::Write(write),
        None => NewSet::UpToDate,
    }
}

/// The request that copies the new ReplicaSet's revision to the Deployment and sets this condition.
/// `None` if nothing changes.
///
/// It is a single status update, because a status update may also change annotations (k/k
/// `pkg/registry/apps/deployment/strategy.go`).
fn update_deployment(view: &DeploymentView, new: &Meta, condition: Option<Condition>) -> Option<Verb> {
    let known = view.deployment();
    let mut updated = known.clone();
    if let Some(condition) = condition.filter(|_| has_progress_deadline(known)) {
        set_condition(&mut updated.status.conditions, condition);
    }
    if let Some(revision) =
        new.annotation(REVISION).filter(|revision| known.meta.annotation(REVISION) != Some(revision))
    {
        updated.meta.annotations.update(|annotations| drop(annotations.insert(REVISION.into(), revision.clone())));
    }
    (updated != *known).then(|| Verb::Update {
        object: Arc::new(Object::from(updated)),
        part: Part::Status,
        revision: Some(view.deployment.revision),
    })
}

/// The update of the Deployment after the creation of the new ReplicaSet. `None` if nothing
/// changes.
pub(super) fn status_after_creation(view: &DeploymentView, created: &Stored, now: Time) -> Option<Verb> {
    update_deployment(view, created.object.meta(), Some(status::progressing(true, "NewReplicaSetCreated", now)))
}

/// Copies the Deployment's annotations to a ReplicaSet, and sets its revision if the new one is
/// higher.
fn annotate(meta: &mut Meta, deployment: &Deployment, revision: u64) {
    let mut annotations = (*meta.annotations).clone();
    for (key, value) in deployment.meta.annotations.iter().filter(|(key, _)| !NOT_COPIED.contains(&key.as_str())) {
        annotations.insert(key.clone(), value.clone());
    }
    if annotation_number(meta, REVISION).is_none_or(|old| old < revision) {
        annotations.insert(REVISION.into(), revision.to_string().into());
    }
    if annotations != *meta.annotations {
        meta.annotations = Shared::new(annotations);
    }
}

/// The ReplicaSet of a Deployment that has none yet.
pub(super) fn first_set(view: &DeploymentView) -> ReplicaSet {
    make_new_set(view, next_revision(view, None))
}

fn make_new_set(view: &DeploymentView, revision: u64) -> ReplicaSet {
    let deployment = view.deployment();
    let key = new_set_key(deployment);
    let hash: Name = key.name()[deployment.meta.name.len() + 1..].into();
    let mut template = deployment.spec.template.clone();
    template.meta.labels.update(|labels| drop(labels.insert(TEMPLATE_HASH_LABEL.into(), hash.clone())));
    let mut selector: LabelSelector = (*deployment.spec.selector).clone();
    selector.match_labels.insert(TEMPLATE_HASH_LABEL.into(), hash);
    let mut meta = Meta {
        labels: template.meta.labels.clone(),
        owner_references: vec![OwnerReference::controller(Kind::Deployment, &deployment.meta)].into(),
        ..Meta::named(&deployment.meta.namespace, key.name())
    };
    annotate(&mut meta, deployment, revision);
    scaling::annotate(&mut meta, deployment);
    let spec = ReplicaSetSpec {
        replicas: Some(scaling::initial_size(view)),
        min_ready_seconds: deployment.spec.min_ready_seconds,
        selector: Shared::new(selector),
        template,
        ..ReplicaSetSpec::default()
    };
    ReplicaSet { meta, spec, ..ReplicaSet::default() }
}

/// The key of the new ReplicaSet. Its name is `<deployment>-<hash>`, with a hash of the template
/// and the collision count.
pub(super) fn new_set_key(deployment: &Deployment) -> Key {
    let mut text =
        serde_json::to_vec(&deployment.spec.template).expect("a template has string keys and finite numbers");
    if deployment.status.collision_count > 0 {
        text.extend_from_slice(&deployment.status.collision_count.to_le_bytes());
    }
    let name = format!("{}-{}", deployment.meta.name, safe_encode(fnv32a(&text)));
    Key::new(Kind::ReplicaSet, &deployment.meta.namespace, &name)
}

/// Whether an existing ReplicaSet with the name of the new one belongs to this Deployment and has
/// its template.
pub(super) fn is_wanted(view: &DeploymentView, live: &Stored) -> bool {
    let deployment = view.deployment();
    live.object.as_replica_set().is_some_and(|set| {
        set.meta.controller().is_some_and(|owner| owner.uid == deployment.meta.uid)
            && equal_but_for_hash(&set.spec.template, &deployment.spec.template)
    })
}

/// The old ReplicaSets above `revisionHistoryLimit` that have no pods, lowest revision first.
pub(super) fn excess_history(view: &DeploymentView) -> Vec<Key> {
    let Some(limit) = view.deployment().spec.revision_history_limit else { return Vec::new() };
    let new = find_new(view);
    let old = view.sets().enumerate().filter(|(at, set)| Some(*at) != new && !set.meta.is_deleting());
    let mut old: Vec<&ReplicaSet> = old.map(|(_, set)| set).collect();
    let excess = old.len().saturating_sub(limit as usize);
    old.order_by_key(|set| (annotation_number(&set.meta, REVISION), age(&set.meta)));
    let empty = |set: &&&ReplicaSet| {
        set.status.replicas == 0
            && set.spec.replicas == Some(0)
            && set.meta.generation <= set.status.observed_generation
    };
    let key = |set: &&ReplicaSet| Key::new(Kind::ReplicaSet, &set.meta.namespace, &set.meta.name);
    old.iter().take(excess).filter(empty).map(key).collect()
}
