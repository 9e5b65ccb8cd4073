//! Why a ReplicaSet deleted this pod and not another one when it was scaled down.

use clustersim_base::{Duration, Name, SortedMap};
use clustersim_controllers::replicaset::deletion_order::{Rule, decisive};
use clustersim_objects::{Change, Condition, ContainerStatus, Key, Kind, Meta, Pod, PodStatus};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_simulator::engine::record::Record;

use super::world::{self, World};

/// The rule that put the pod in front of the pods that its ReplicaSet kept. `None` if another
/// reason led to its deletion, or if the facts don't tell.
pub fn of_pod(record: &Record, pod: &world::Pod) -> Option<&'static str> {
    let marked = pod.deleted?;
    // Only a smaller size lets a ReplicaSet delete pods.
    let cause = record.fact(marked.cause?)?;
    let set = match (&cause.fact.subject, cause.fact.change()) {
        (Subject::Object(set), Change::ScaledTo(_)) => set,
        _ => return None,
    };
    if !matches!(set.kind(), Kind::ReplicaSet | Kind::ReplicationController) {
        return None;
    }
    let before = World::new(record, marked.at - Duration::from_nanos(1));
    let active: SortedMap<&Key, Pod> =
        before.pods_of(set).filter(|pod| pod.deleted.is_none()).map(|pod| (pod.key, rebuilt(pod))).collect();
    let related: Vec<Pod> = before.pods_of(pod.owner?).filter(|pod| pod.deleted.is_none()).map(rebuilt).collect();
    // The pods that the ReplicaSet deleted for the same reason were no alternatives.
    let deleted = |key: &Key| {
        record.facts.iter().any(|entry| {
            entry.cause == marked.cause
                && matches!(entry.fact.what, What::DeletionMarked { .. })
                && matches!(&entry.fact.subject, Subject::Object(subject) if subject == key)
        })
    };
    let kept: Vec<&Pod> = active.iter().filter(|(key, _)| !deleted(key)).map(|(_, pod)| pod).collect();
    let victim = active.get(pod.key)?;
    decisive(victim, &kept, &related.iter().collect::<Vec<_>>(), marked.at).map(Rule::words)
}

/// The parts of the Pod object that the order depends on.
fn rebuilt(pod: &world::Pod) -> Pod {
    let What::Created { uid, .. } = &pod.created.fact.what else { return Pod::default() };
    let condition = Condition::new("Ready", pod.is_ready, "", pod.readiness.unwrap_or(pod.created).at);
    let statuses = pod.containers.iter().map(|(name, container)| ContainerStatus {
        name: Name::new(name),
        restart_count: container.restarts,
        ..ContainerStatus::default()
    });
    Pod {
        meta: Meta {
            name: Name::new(pod.key.name()),
            namespace: Name::new(pod.key.namespace()),
            uid: uid.clone(),
            creation_timestamp: Some(pod.created.at.truncate_to_second()),
            ..Meta::default()
        },
        node: pod.node.map(Name::new),
        status: PodStatus {
            phase: pod.phase,
            conditions: vec![condition].into(),
            container_statuses: statuses.collect(),
            ..PodStatus::default()
        },
        ..Pod::default()
    }
}
