//! Decides which pods of a StatefulSet to create and delete, and its status (k/k
//! `pkg/controller/statefulset/stateful_set_control.go`).

use clustersim_base::{KubernetesVersion, Name, ReleaseRule};
use clustersim_objects::kinds::stateful_set::{POD_INDEX_LABEL, POD_NAME_LABEL};
use clustersim_objects::pod::{ClaimVolume, Volume};
use clustersim_objects::workload::{PodManagementPolicy, SetStrategyKind, StatefulSetStatus};
use clustersim_objects::{ControllerRevision, Kind, Meta, OwnerReference, Pod, StatefulSet};
use serde_json::json;

use super::super::history::REVISION_LABEL;
use super::claims::claims;
use super::roster::{OrdinalSets, Roster};

/// The result of one sync.
#[derive(Debug)]
pub struct OrdinalPlan {
    pub creations: Vec<Pod>,
    /// The names of pods.
    pub deletions: Vec<Name>,
    pub status: StatefulSetStatus,
}

/// The two revisions that pods of a StatefulSet may have.
pub struct Revisions<'a> {
    /// The revision of the last completed update.
    pub current: &'a ControllerRevision,
    /// The revision of the current template.
    pub update: &'a ControllerRevision,
}

impl Revisions<'_> {
    /// `all` has all revisions of the StatefulSet, lowest number first. `None` if there are none.
    pub fn choose<'a>(set: &StatefulSet, all: &'a [ControllerRevision]) -> Option<Revisions<'a>> {
        let update = all.last()?;
        let current = all.iter().find(|revision| revision.meta.name == set.status.current_revision);
        Some(Revisions { current: current.unwrap_or(update), update })
    }
}

/// Decides on the next step for a StatefulSet. The roster must be refreshed.
///
/// With the policy `OrderedReady`, a step creates or deletes at most one pod. A pod that is being
/// deleted blocks its successor until it is gone, so two pods of one name never run at the same
/// time, even if a node is lost.
pub fn decide(set: &StatefulSet, roster: &Roster, revisions: &Revisions, version: KubernetesVersion) -> OrdinalPlan {
    let mut decision =
        OrdinalPlan { creations: Vec::new(), deletions: Vec::new(), status: status(set, roster, revisions) };
    if !set.meta.is_deleting() && scale(set, roster, revisions, &mut decision) {
        let mut outdated = outdated(set, roster, version);
        outdated.retain(|ordinal| !roster.results.vacant.contains(ordinal));
        let current = &mut decision.status.current_replicas;
        *current = current.saturating_sub(outdated.len() as u64);
        decision.deletions.extend(outdated.into_iter().filter_map(|ordinal| Some(roster.pod(ordinal)?.name.clone())));
    }
    complete(set, &mut decision.status, version);
    decision
}

/// Replaces missing and finished pods, then deletes those out of range. Returns whether an update
/// may go on.
fn scale(set: &StatefulSet, roster: &Roster, revisions: &Revisions, decision: &mut OrdinalPlan) -> bool {
    let OrdinalSets { unsettled, vacant, condemned, unavailable, surplus, .. } = &roster.results;
    let create_or_delete = |ordinal: &u64| match roster.pod(*ordinal) {
        None => decision.creations.push(versioned_pod(set, *ordinal, revisions)),
        Some(pod) => decision.deletions.push(pod.name.clone()),
    };
    if set.spec.pod_management_policy != PodManagementPolicy::OrderedReady {
        vacant.iter().chain(surplus.iter().rev()).for_each(create_or_delete);
        return true;
    }
    // The last pod waits if it and an earlier one are not available.
    let may_go = |last: &&u64| surplus.contains(*last) && !(unavailable.contains(*last) && unavailable.len() > 1);
    let next = match unsettled.first() {
        Some(first) => Some(first).filter(|first| vacant.contains(*first)),
        None => condemned.last().filter(may_go),
    };
    next.into_iter().for_each(create_or_delete);
    unsettled.is_empty() && condemned.is_empty()
}

/// The ordinals of the pods to delete now, so that they are created again with the new revision.
pub(super) fn outdated(set: &StatefulSet, roster: &Roster, version: KubernetesVersion) -> Vec<u64> {
    let strategy = &set.spec.update_strategy;
    if strategy.kind == SetStrategyKind::OnDelete {
        return Vec::new();
    }
    let OrdinalSets { unsettled, outdated, .. } = &roster.results;
    let rolling = strategy.rolling_update.clone().unwrap_or_default();
    let first = set.ordinals().start.saturating_add(rolling.partition.unwrap_or(0));
    let targets = outdated.range(first..).rev().copied();
    if version.has(ReleaseRule::MaxUnavailableStatefulSet) {
        let limit = rolling.max_unavailable.as_ref().and_then(|limit| limit.of(set.replicas(), false));
        let room = (limit.unwrap_or(1).max(1) as usize).saturating_sub(unsettled.len());
        // A pod that is not available anyway is replaced without regard to the limit.
        let is_parallel = set.spec.pod_management_policy != PodManagementPolicy::OrderedReady;
        let broken =
            unsettled.range(first..).rev().copied().filter(|ordinal| is_parallel && outdated.contains(ordinal));
        return broken.chain(targets.filter(|ordinal| !unsettled.contains(ordinal)).take(room)).collect();
    }
    // One pod at a time. A later pod that doesn't become available blocks the update.
    targets.take(1).filter(|next| unsettled.last().is_none_or(|last| last <= next)).collect()
}

fn status(set: &StatefulSet, roster: &Roster, revisions: &Revisions) -> StatefulSetStatus {
    let counts = roster.results.counts;
    StatefulSetStatus {
        observed_generation: set.meta.generation,
        replicas: counts.replicas as u64,
        ready_replicas: counts.ready as u64,
        available_replicas: counts.available as u64,
        current_replicas: counts.current as u64,
        updated_replicas: counts.updated as u64,
        current_revision: revisions.current.meta.name.clone(),
        update_revision: revisions.update.meta.name.clone(),
        collision_count: 0,
        conditions: set.status.conditions.clone(),
    }
}

/// When all pods are updated and ready, the new revision becomes the current one
/// (`completeUpdate`). Before 1.37, it does not with the strategy OnDelete (k/k PR 136833).
fn complete(set: &StatefulSet, status: &mut StatefulSetStatus, version: KubernetesVersion) {
    if (set.spec.update_strategy.kind == SetStrategyKind::RollingUpdate || version.has(ReleaseRule::OnDeleteCompletes))
        && [status.replicas, status.updated_replicas, status.ready_replicas] == [set.replicas(); 3]
    {
        status.current_replicas = status.updated_replicas;
        status.current_revision = status.update_revision.clone();
    }
}

/// A new pod. Below the partition, it has the old revision.
fn versioned_pod(set: &StatefulSet, ordinal: u64, revisions: &Revisions) -> Pod {
    let partition = set.spec.update_strategy.rolling_update.as_ref().and_then(|rolling| rolling.partition);
    let is_old = ordinal - set.ordinals().start < partition.unwrap_or(0);
    new_pod(set, ordinal, if is_old { revisions.current } else { revisions.update })
}

/// The ordinals of the pods whose labels are restored now. With `OrderedReady`, a sync does not get
/// beyond the first pod that is not available (`processReplica`).
pub(super) fn to_relabel(set: &StatefulSet, roster: &Roster) -> Vec<u64> {
    let OrdinalSets { mislabelled, unsettled, .. } = &roster.results;
    match unsettled.first() {
        Some(first) if set.spec.pod_management_policy == PodManagementPolicy::OrderedReady => {
            mislabelled.range(..first).copied().collect()
        }
        Some(_) | None => mislabelled.iter().copied().collect(),
    }
}

/// Sets the labels with a pod's name and ordinal (`updateIdentity`).
pub(super) fn set_identity(pod: &mut Meta, ordinal: u64) {
    pod.labels.update(|labels| {
        labels.insert(POD_INDEX_LABEL.into(), ordinal.to_string().into());
        labels.insert(POD_NAME_LABEL.into(), pod.name.clone());
    });
}

/// A new pod with its fixed name, its host name and the volumes for its claims.
pub(super) fn new_pod(set: &StatefulSet, ordinal: u64, revision: &ControllerRevision) -> Pod {
    let name = format!("{}-{ordinal}", set.meta.name);
    let mut pod = revision.template().pod(Meta {
        generate_name: format!("{}-", set.meta.name).into(),
        owner_references: vec![OwnerReference::controller(Kind::StatefulSet, &set.meta)].into(),
        ..Meta::named(&set.meta.namespace, &name)
    });
    set_identity(&mut pod.meta, ordinal);
    pod.meta.labels.update(|labels| {
        labels.insert(REVISION_LABEL.into(), revision.meta.name.clone());
    });
    pod.spec.update(|spec| {
        spec.rest.insert("hostname", json!(name));
        if !set.spec.service_name.is_empty() {
            spec.rest.insert("subdomain", json!(set.spec.service_name));
        }
        let templates = &set.spec.volume_claim_templates;
        let of_claims = templates.iter().zip(claims(set, ordinal)).map(|(template, claim)| Volume {
            name: template.meta.name.clone(),
            persistent_volume_claim: Some(ClaimVolume { claim_name: claim.meta.name, read_only: false }),
            ..Volume::default()
        });
        let mut volumes: Vec<Volume> = of_claims.collect();
        spec.volumes.retain(|volume| !volumes.iter().any(|other| other.name == volume.name));
        volumes.append(&mut spec.volumes);
        spec.volumes = volumes;
    });
    pod
}
