//! Gives every owner reference an owner. Otherwise the garbage collector deletes the dependent.
//!
//! A workload that the dump lacks is derived from its dependents. A custom owner becomes an object
//! with nothing but a name, and a workload takes the place of its controller.

use clustersim_base::{Order, SortedMap, stable_hash};
use clustersim_objects::kinds::CustomKinds;
use clustersim_objects::pod::RestartPolicy;
use clustersim_objects::{Key, Kind, Node, OwnerReference, Pod, Uid};
use clustersim_simulator::engine::plan::imported::{CustomController, ObjectName};
use serde_json::json;

use super::state::ImportState;
use super::{derived, kinds};

/// Label with which a derived workload selects its pods, because its real selector is unknown.
pub const OWNER_LABEL: &str = "clustersim.io/owner";

/// A longer chain of owners is a circle.
const LONGEST_CHAIN: usize = 16;

pub fn complete(state: &mut ImportState) {
    let mut custom = CustomKinds::default();
    let nodes: Vec<Node> = state.nodes().cloned().collect();
    let mut controllers: SortedMap<Key, CustomController> = SortedMap::new();
    // A workload that is derived from pods may in turn lack its owner.
    for of_pods in [true, false] {
        let mut groups: SortedMap<Key, (OwnerReference, Vec<Key>)> = SortedMap::new();
        for (key, object) in state
            .objects
            .iter()
            .filter(|(key, _)| if of_pods { key.kind() == Kind::Pod } else { key.kind().is_workload() })
        {
            if let Some(reference) = object.meta().controller()
                && let Some(owner) = key_of(reference, key, &mut custom)
            {
                groups.entry(owner).or_insert_with(|| (reference.clone(), Vec::new())).1.push(key.clone());
            }
        }
        for (owner, (reference, mut dependents)) in groups {
            dependents.order_by_key(|key| state.objects[key].meta().creation_timestamp);
            let is_missing = !state.objects.contains_key(&owner);
            if owner.kind().number().is_none() {
                if is_missing {
                    let meta = json!({ "name": owner.name(), "namespace": owner.namespace(), "uid": reference.uid });
                    state.derive(owner.kind(), json!({ "apiVersion": reference.api_version, "metadata": meta }));
                }
                let new = || CustomController {
                    owner: ObjectName::from_key(&owner),
                    workloads: Vec::new(),
                    pods: Vec::new(),
                };
                let controller = controllers.entry(owner.clone()).or_insert_with(new);
                if of_pods {
                    controller.pods = dependents.iter().map(|pod| pod.name().to_owned()).collect();
                    stand_in(state, &owner, &reference, &dependents);
                } else {
                    controller.workloads = dependents.iter().map(ObjectName::from_key).collect();
                }
            } else if is_missing && of_pods {
                derived::from_pods(state, &owner, &reference.uid, &dependents, &nodes);
            } else if is_missing && owner.kind() == Kind::Deployment {
                derived::deployment(state, &owner, &reference.uid, &dependents);
            }
        }
    }
    state.knowledge.custom_controllers = controllers.into_values().collect();
    repair_references(state, &mut custom);
    derived::restrict_daemon_sets(state, &nodes);
}

fn key_of(reference: &OwnerReference, dependent: &Key, custom: &mut CustomKinds) -> Option<Key> {
    let (version, name) = (&reference.api_version, &reference.kind);
    let kind = kinds::built_in(version, name).or_else(|| custom.find(version, name))?;
    (!reference.name.is_empty()).then(|| Key::new(kind, dependent.namespace(), &reference.name))
}

/// Adds workloads that restore the long-running pods of a custom owner: a StatefulSet if the pods
/// are numbered, or else a ReplicaSet for each group of equal pods.
fn stand_in(state: &mut ImportState, owner: &Key, reference: &OwnerReference, pods: &[Key]) {
    let pods = pods.iter().filter_map(|key| state.objects[key].as_pod());
    let pods: Vec<Pod> =
        pods.filter(|pod| pod.is_active() && pod.spec.restart_policy() == RestartPolicy::Always).cloned().collect();
    let numbered = derived::numbered(&pods).map(|(name, _)| Key::new(Kind::StatefulSet, owner.namespace(), name));
    let groups: Vec<(Key, Vec<Pod>)> = match numbered
        .filter(|key| !state.objects.contains_key(key) && derived::has_numbered_claims(&pods))
    {
        Some(key) => vec![(key, pods)],
        None => {
            let mut groups: SortedMap<u64, Vec<Pod>> = SortedMap::new();
            pods.into_iter()
                .for_each(|pod| groups.entry(stable_hash(&(&pod.spec, &pod.meta.labels))).or_default().push(pod));
            let names = (1..)
                .map(|number| if number == 1 { owner.name().to_owned() } else { format!("{}-{number}", owner.name()) });
            let keys = names.map(|name| Key::new(Kind::ReplicaSet, owner.namespace(), &name));
            keys.filter(|key| !state.objects.contains_key(key)).zip(groups.into_values()).collect()
        }
    };
    for (key, pods) in groups {
        let mut manifest = derived::workload(state, &key, &Uid::default(), &pods, &[]);
        manifest["metadata"]["ownerReferences"] = json!([reference]);
        state.derive(key.kind(), manifest);
        let own = OwnerReference::controller(key.kind(), state.objects[&key].meta());
        for pod in pods {
            state.get_mut(&Key::pod(key.namespace(), &pod.meta.name)).meta_mut().owner_references =
                vec![own.clone()].into();
        }
    }
}

/// Points references to the UID and API version that their owner has, and removes the others.
fn repair_references(state: &mut ImportState, custom: &mut CustomKinds) {
    let owned = state.objects.iter().filter(|(_, object)| !object.meta().owner_references.is_empty());
    for key in owned.map(|(key, _)| key.clone()).collect::<Vec<_>>() {
        let above = |key: &Key| key_of(state.objects.get(key)?.meta().controller()?, key, custom);
        let is_circle = std::iter::successors(Some(key.clone()), above).nth(LONGEST_CHAIN).is_some();
        let repaired = |reference: &OwnerReference| {
            let owner = state.objects.get(&key_of(reference, &key, custom)?).filter(|_| !is_circle)?;
            let api_version =
                owner.kind().number().map_or(&*reference.api_version, |_| owner.kind().api_version()).into();
            Some(OwnerReference { api_version, uid: owner.meta().uid.clone(), ..reference.clone() })
        };
        let references: Vec<_> = state.objects[&key].meta().owner_references.iter().filter_map(repaired).collect();
        state.get_mut(&key).meta_mut().owner_references = references.into();
    }
}
