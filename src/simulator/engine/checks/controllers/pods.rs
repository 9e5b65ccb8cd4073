//! A controller must not create a pod for an owner that already has enough: `replicas` pods of a
//! ReplicaSet, the parallel pods of a Job, one pod of a DaemonSet on each node.
//!
//! The check counts the pods that the manager must know: those whose creation it has been told of,
//! and those that its cache has had for [`VISIBLE`]. While a sync sends its creations, none of them
//! brings this number up to the limit. Pods whose creation was answered with an error don't count.

use clustersim_base::{Map, Name, SortedMap, SortedSet, Time};
use clustersim_objects::selector::Operator;
use clustersim_objects::{Key, Kind, Object, ObjectsByKey, Pod, Uid};
use clustersim_protocol::wire::api::{ApiResponse, Body};
use clustersim_protocol::wire::{Address, Conn};

use super::{Sent, VISIBLE, name};
use crate::engine::checks::{Breach, breach};

/// The pods that each manager must know.
#[derive(Clone, Default)]
pub(super) struct KnownPods {
    managers: SortedMap<Address, Known>,
    /// The most pods that each workload has ever wanted. A manager may still be carrying out an
    /// earlier decision.
    most: Map<Uid, u64>,
}

/// The pods that a manager must know since it opened its connection.
#[derive(Clone)]
struct Known {
    conn: Conn,
    /// By owner and node. Only the pods of DaemonSets are separated by node; for the others, the
    /// name is empty. An owner is added with its first creation.
    pods: Map<Uid, SortedMap<Name, SortedSet<Uid>>>,
    /// The creations without an answer, by the number of the request.
    waiting: Map<u64, (Uid, Name)>,
}

impl KnownPods {
    pub fn workload_changed(&mut self, old: Option<&Object>, new: Option<&Object>) {
        let Some(new) = new else {
            if let Some(old) = old {
                self.most.remove(&old.meta().uid);
            }
            return;
        };
        let replicas = |object: Option<&Object>| object.and_then(Object::workload).map(|workload| workload.replicas);
        if let Some(wanted) = replicas(Some(new)).max(replicas(old)) {
            let most = self.most.entry(new.meta().uid.clone()).or_default();
            *most = wanted.max(*most);
        }
    }

    pub fn pod_changed(&mut self, old: Option<&Pod>, new: Option<&Pod>) {
        let Some(pod) = new.or(old) else { return };
        // A pod that was released no longer belongs to its old owner.
        let released = old.zip(new).and_then(|(old, new)| {
            let owner = &old.meta.controller()?.uid;
            let is_kept = new.meta.controller().is_some_and(|now| now.uid == *owner);
            (!is_kept).then(|| (owner, place(old)))
        });
        if let Some((owner, node)) = released {
            let all = self.managers.values_mut().filter_map(|known| known.pods.get_mut(owner)?.get_mut(&node));
            all.for_each(|pods| {
                pods.remove(&pod.meta.uid);
            });
        }
        let Some(owner) = pod.meta.controller().filter(|_| !new.is_some_and(Pod::is_active)) else { return };
        for known in self.managers.values_mut() {
            let Some(nodes) = known.pods.get_mut(&owner.uid) else { continue };
            let node = place(pod);
            if !new.is_some_and(|new| counts(new, &node))
                && let Some(pods) = nodes.get_mut(&node)
            {
                pods.remove(&pod.meta.uid);
            }
        }
    }

    /// A manager creates a pod.
    pub fn created(&mut self, sent: &Sent, pod: &Pod) -> Option<Breach> {
        let reference = pod.meta.controller()?;
        let owner = sent.owner(reference, &pod.meta.namespace)?;
        let limit = match owner.object.as_daemon_set() {
            // The pods of a StatefulSet have fixed names, so none can be created twice.
            None if owner.key.kind() == Kind::StatefulSet => return None,
            None => owner.object.workload()?.replicas.max(self.most.get(&reference.uid).copied().unwrap_or(0)),
            Some(set) => {
                // During an update with surge, a node may have two pods.
                let surge = set.spec.update_strategy.rolling_update.as_ref().and_then(|it| it.max_surge.as_ref());
                if surge.is_some_and(|surge| surge.of(1, true) != Some(0)) {
                    return None;
                }
                1
            }
        };
        let conn = sent.conn;
        let fresh = || Known { conn, pods: Map::default(), waiting: Map::default() };
        let known = self.managers.entry(sent.from).or_insert_with(fresh);
        if known.conn != conn {
            *known = fresh();
        }
        let node = place(pod);
        known.waiting.insert(sent.request.id, (reference.uid.clone(), node.clone()));
        let nodes = known.pods.entry(reference.uid.clone()).or_insert_with(|| in_cache(sent, &reference.uid));
        let count = nodes.get(&node).map_or(0, SortedSet::len);
        (count as u64 >= limit).then(|| {
            let place = if node.is_empty() { String::new() } else { format!(" on {node}") };
            let owner = format!("{} {}", owner.key.kind().name(), name(owner.object.meta()));
            breach!("{} creates a pod for {owner}{place}, which has {count} of {limit}", sent.from)
        })
    }

    /// A manager receives the answer to the creation of a pod.
    pub fn answered(&mut self, to: Address, conn: Conn, response: &ApiResponse, truth: &ObjectsByKey) {
        let Some(known) = self.managers.get_mut(&to).filter(|known| known.conn == conn) else { return };
        let Some((owner, node)) = known.waiting.remove(&response.id) else { return };
        if let Body::Object(created) = &response.body
            && let Some(uid) = living(truth, &created.key, &created.object.meta().uid, &node)
        {
            known.pods.entry(owner).or_default().entry(node).or_default().insert(uid);
        }
    }
}

/// The pods of an owner that the manager's cache has had for a while.
fn in_cache(sent: &Sent, owner: &Uid) -> SortedMap<Name, SortedSet<Uid>> {
    let mut nodes: SortedMap<Name, SortedSet<Uid>> = SortedMap::new();
    for (key, stored) in sent.cache.into_iter().flat_map(|cache| cache.controlled_by(owner, Kind::Pod)) {
        let Some(pod) = stored.object.as_pod() else { continue };
        let node = place(pod);
        if pod.meta.creation_timestamp.unwrap_or(Time::ZERO) + VISIBLE < sent.now
            && let Some(uid) = living(sent.truth, key, &pod.meta.uid, &node)
        {
            nodes.entry(node).or_default().insert(uid);
        }
    }
    nodes
}

/// The UID of a pod that still counts.
fn living(truth: &ObjectsByKey, key: &Key, uid: &Uid, node: &Name) -> Option<Uid> {
    let pod = truth.get(key)?.object.as_pod().filter(|pod| pod.meta.uid == *uid && counts(pod, node))?;
    Some(pod.meta.uid.clone())
}

/// Whether a pod takes up a place. On the node of a DaemonSet, it does until it has ended.
fn counts(pod: &Pod, node: &Name) -> bool {
    if node.is_empty() { pod.is_active() } else { !pod.status.phase.is_terminal() }
}

/// The node for which a DaemonSet has created the pod. Empty for pods of other owners.
fn place(pod: &Pod) -> Name {
    let node = || {
        pod.meta.controller().filter(|owner| *owner.kind == *Kind::DaemonSet.name())?;
        let required = pod.spec.affinity.as_ref()?.node_affinity.as_ref()?.required.as_ref()?;
        let mut fields = required.node_selector_terms.iter().flat_map(|term| &term.match_fields);
        fields.find(|field| field.operator == Operator::In)?.values.first().cloned()
    };
    node().unwrap_or_default()
}
