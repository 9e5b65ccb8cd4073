//! Decides which pods of a StatefulSet to create and delete, and its status (k/k
//! `pkg/controller/statefulset/stateful_set_control.go`).

use clustersim_base::{KubernetesVersion, Order, Time};
use clustersim_objects::pod::{ClaimVolume, Volume};
use clustersim_objects::workload::{PodManagementPolicy, SetStrategyKind, StatefulSetStatus};
use clustersim_objects::{ControllerRevision, Kind, Meta, OwnerReference, Phase, Pod, StatefulSet};
use serde_json::json;

use super::super::history::{self, REVISION_LABEL};
use super::claims::claims;

/// The result of one sync.
#[derive(Debug)]
pub struct Decision<'a> {
    pub creations: Vec<Pod>,
    pub deletions: Vec<&'a Pod>,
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
    pub fn of<'a>(set: &StatefulSet, all: &'a [ControllerRevision]) -> Option<Revisions<'a>> {
        let update = all.last()?;
        let current = all.iter().find(|revision| revision.meta.name == set.status.current_revision);
        Some(Revisions { current: current.unwrap_or(update), update })
    }
}

/// Decides on the next step for a StatefulSet. `pods` has all its pods, in any order.
///
/// With the policy `OrderedReady`, a step creates or deletes at most one pod. A pod that is being
/// deleted blocks its successor until it is gone, so two pods of one name never run at the same
/// time, even if a node is lost.
pub fn decide<'a>(
    set: &StatefulSet,
    pods: &[&'a Pod],
    revisions: &Revisions,
    version: KubernetesVersion,
    now: Time,
) -> Decision<'a> {
    let mut decision =
        Decision { creations: Vec::new(), deletions: Vec::new(), status: status(set, pods, revisions, now) };
    if !set.meta.is_deleting() {
        let slots = slots(set, pods);
        if scale(set, &slots, pods, revisions, now, &mut decision) {
            let outdated = outdated(set, &slots, revisions, version, now);
            let outdated: Vec<&Pod> = outdated.into_iter().filter(|pod| !contains(&decision.deletions, pod)).collect();
            let current = &mut decision.status.current_replicas;
            *current = current.saturating_sub(outdated.len() as u64);
            decision.deletions.extend(outdated);
        }
    }
    complete(set, &mut decision.status);
    decision
}

fn contains(pods: &[&Pod], pod: &Pod) -> bool {
    pods.iter().any(|other| std::ptr::eq(*other, pod))
}

/// The pods in the order of their ordinals. `None` if a pod is missing.
pub(super) fn slots<'a>(set: &StatefulSet, pods: &[&'a Pod]) -> Vec<Option<&'a Pod>> {
    let ordinals = set.ordinals();
    let mut slots = vec![None; (ordinals.end - ordinals.start) as usize];
    for pod in pods {
        if let Some(ordinal) = set.ordinal_of(&pod.meta.name).filter(|ordinal| ordinals.contains(ordinal)) {
            slots[(ordinal - ordinals.start) as usize] = Some(*pod);
        }
    }
    slots
}

/// Replaces missing and finished pods, then deletes those out of range. Returns whether an update
/// may go on.
fn scale<'a>(
    set: &StatefulSet,
    slots: &[Option<&'a Pod>],
    pods: &[&'a Pod],
    revisions: &Revisions,
    now: Time,
    decision: &mut Decision<'a>,
) -> bool {
    let is_ordered = set.spec.pod_management_policy == PodManagementPolicy::OrderedReady;
    for (ordinal, slot) in set.ordinals().zip(slots) {
        let is_settled = match slot {
            None => {
                decision.creations.push(versioned_pod(set, ordinal, revisions));
                false
            }
            // Also pods that have succeeded, because that is how pods end when their node restarts.
            Some(pod) if pod.status.phase.is_terminal() => {
                if !pod.meta.is_deleting() {
                    decision.deletions.push(pod);
                }
                false
            }
            Some(pod) => is_available(set, pod, now),
        };
        if is_ordered && !is_settled {
            return false;
        }
    }

    let ordinals = set.ordinals();
    let ordinal = |pod: &Pod| set.ordinal_of(&pod.meta.name).filter(|ordinal| !ordinals.contains(ordinal));
    let mut condemned: Vec<(u64, &Pod)> = pods.iter().filter_map(|pod| Some((ordinal(pod)?, *pod))).collect();
    condemned.order_by_key(|(ordinal, _)| std::cmp::Reverse(*ordinal));
    let first_unavailable =
        condemned.iter().rfind(|(_, pod)| !is_available(set, pod, now)).map(|(ordinal, _)| *ordinal);
    for (ordinal, pod) in condemned {
        let waits = !is_available(set, pod, now) && first_unavailable != Some(ordinal);
        if !(pod.meta.is_deleting() || (is_ordered && waits)) {
            decision.deletions.push(pod);
        }
        if is_ordered {
            return false;
        }
    }
    true
}

fn is_available(set: &StatefulSet, pod: &Pod, now: Time) -> bool {
    pod.status.phase == Phase::Running && !pod.meta.is_deleting() && pod.is_available(set.spec.min_ready_seconds, now)
}

/// The pods to delete now, so that they are created again with the new revision.
pub(super) fn outdated<'a>(
    set: &StatefulSet,
    slots: &[Option<&'a Pod>],
    revisions: &Revisions,
    version: KubernetesVersion,
    now: Time,
) -> Vec<&'a Pod> {
    let strategy = &set.spec.update_strategy;
    if strategy.kind == SetStrategyKind::OnDelete {
        return Vec::new();
    }
    let is_available = |slot: &Option<&Pod>| slot.is_some_and(|pod| is_available(set, pod, now));
    let is_outdated =
        |pod: &&Pod| !pod.meta.is_deleting() && history::of_pod(&pod.meta) != Some(&revisions.update.meta.name);
    let rolling = strategy.rolling_update.clone().unwrap_or_default();
    let partition = rolling.partition.unwrap_or(0) as usize;
    let targets = slots.iter().skip(partition).rev();
    // Since 1.35, the feature gate MaxUnavailableStatefulSet is on. A pod that isn't available then
    // blocks the update even if a newer template would replace it.
    if rolling.max_unavailable.is_some() || version >= KubernetesVersion::V1_35 {
        let limit = rolling.max_unavailable.as_ref().and_then(|limit| limit.of(slots.len() as u64, false));
        let limit = limit.unwrap_or(1).max(1) as usize;
        let unavailable = slots.iter().filter(|slot| !is_available(slot)).count();
        let room = limit.saturating_sub(unavailable);
        return targets.filter_map(|slot| slot.filter(is_outdated)).take(room).collect();
    }
    // One pod at a time. A pod that doesn't become available blocks the update.
    for slot in targets {
        if let Some(pod) = slot.filter(is_outdated) {
            return vec![pod];
        }
        if !is_available(slot) {
            break;
        }
    }
    Vec::new()
}

fn status(set: &StatefulSet, pods: &[&Pod], revisions: &Revisions, now: Time) -> StatefulSetStatus {
    let count = |test: &dyn Fn(&Pod) -> bool| pods.iter().filter(|pod| test(pod)).count() as u64;
    let is_ready = |pod: &Pod| pod.status.phase == Phase::Running && pod.is_ready();
    let has = |pod: &Pod, revision: &ControllerRevision| {
        !pod.meta.is_deleting() && history::of_pod(&pod.meta) == Some(&revision.meta.name)
    };
    StatefulSetStatus {
        observed_generation: set.meta.generation,
        replicas: pods.len() as u64,
        ready_replicas: count(&is_ready),
        available_replicas: count(&|pod| is_ready(pod) && pod.is_available(set.spec.min_ready_seconds, now)),
        current_replicas: count(&|pod| has(pod, revisions.current)),
        updated_replicas: count(&|pod| has(pod, revisions.update)),
        current_revision: revisions.current.meta.name.clone(),
        update_revision: revisions.update.meta.name.clone(),
        collision_count: 0,
        conditions: set.status.conditions.clone(),
    }
}

/// When all pods are updated and ready, the new revision becomes the current one
/// (`completeRollingUpdate`).
fn complete(set: &StatefulSet, status: &mut StatefulSetStatus) {
    if set.spec.update_strategy.kind == SetStrategyKind::RollingUpdate
        && status.updated_replicas == status.replicas
        && status.ready_replicas == status.replicas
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

/// A new pod with its fixed name, its host name and the volumes for its claims.
pub(super) fn new_pod(set: &StatefulSet, ordinal: u64, revision: &ControllerRevision) -> Pod {
    let name = format!("{}-{ordinal}", set.meta.name);
    let mut pod = revision.template().pod(Meta {
        generate_name: format!("{}-", set.meta.name).into(),
        owner_references: vec![OwnerReference::controller(Kind::StatefulSet, &set.meta)].into(),
        ..Meta::named(&set.meta.namespace, &name)
    });
    pod.meta.labels.update(|labels| {
        labels.insert("apps.kubernetes.io/pod-index".into(), ordinal.to_string().into());
        labels.insert("statefulset.kubernetes.io/pod-name".into(), pod.meta.name.clone());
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
