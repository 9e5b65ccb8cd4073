//! Builds a workload that a dump lacks from its pods or ReplicaSets, so that it wants exactly those
//! that are there.

use clustersim_base::{Name, Order, Set, Time, stable_hash};
use clustersim_controllers::daemonset::eligibility::{Eligibility, eligibility, target, tolerations};
use clustersim_controllers::deployment::TEMPLATE_HASH_LABEL;
use clustersim_controllers::history::REVISION_LABEL;
use clustersim_objects::kinds::stateful_set::{POD_INDEX_LABEL, POD_NAME_LABEL};
use clustersim_objects::{Key, Kind, Node, Pod, PodSpec, ReplicaSet, Uid};
use serde_json::{Value, json};

use super::clean::remove;
use super::owners::OWNER_LABEL;
use super::state::ImportState;

/// The kinds of workloads that own pods.
const POD_OWNERS: [Kind; 5] =
    [Kind::ReplicaSet, Kind::ReplicationController, Kind::StatefulSet, Kind::DaemonSet, Kind::Job];

/// Adds the missing owner of these pods, which are in the order of their creation.
pub fn from_pods(state: &mut ImportState, key: &Key, uid: &Uid, pods: &[Key], nodes: &[Node]) {
    let pods = pods.iter().filter_map(|key| state.objects[key].as_pod());
    let pods: Vec<Pod> = pods.filter(|pod| !pod.status.phase.is_terminal()).cloned().collect();
    if pods.is_empty() || !POD_OWNERS.contains(&key.kind()) {
        return;
    }
    let mut manifest = workload(state, key, uid, &pods, nodes);
    if let Some(name) = deployment_name(key, &pods[0]) {
        let reference =
            json!({ "apiVersion": "apps/v1", "kind": "Deployment", "name": name, "uid": "", "controller": true });
        manifest["metadata"]["ownerReferences"] = json!([reference]);
        // It follows from its Deployment, so it is no assumption of its own.
        state.derive(key.kind(), manifest);
    } else {
        state.assume(key.kind(), manifest);
    }
}

/// The ReplicaSets of a Deployment are called `NAME-HASH`.
fn deployment_name<'a>(set: &'a Key, pod: &Pod) -> Option<&'a str> {
    pod.meta.label(TEMPLATE_HASH_LABEL).filter(|_| set.kind() == Kind::ReplicaSet)?;
    set.name().rsplit_once('-').map(|(name, _)| name).filter(|name| !name.is_empty())
}

/// The manifest of a workload with the last of these pods as its template.
pub fn workload(state: &mut ImportState, key: &Key, uid: &Uid, pods: &[Pod], nodes: &[Node]) -> Value {
    let (kind, newest) = (key.kind(), pods.last().expect("a derived workload has pods"));
    let mut labels = (*newest.meta.labels).clone();
    let of_one_pod = [REVISION_LABEL, POD_NAME_LABEL, POD_INDEX_LABEL];
    labels.retain(|label, value| {
        !of_one_pod.contains(&label.as_str()) && pods.iter().all(|pod| pod.meta.label(label) == Some(value))
    });
    if deployment_name(key, newest).is_none() {
        let value = format!("{:016x}", stable_hash(&key.path()));
        pods.iter().for_each(|pod| state.set_label(&Key::pod(key.namespace(), &pod.meta.name), OWNER_LABEL, &value));
        labels.insert(OWNER_LABEL.into(), value.into());
    }
    let count = pods.iter().filter(|pod| pod.is_active()).count();
    let template = json!({ "metadata": { "labels": labels }, "spec": newest.spec });
    let mut spec = json!({ "selector": { "matchLabels": labels }, "template": template });
    remove(&mut spec, "/template/spec", &["priority", "hostname"]);
    if kind == Kind::DaemonSet {
        restrict_to_present_nodes(&mut spec, newest, pods, nodes);
    } else if kind == Kind::Job {
        (spec["parallelism"], spec["completions"], spec["manualSelector"]) = (count.into(), count.into(), true.into());
    } else if kind == Kind::StatefulSet {
        stateful_set(state, &mut spec, newest, pods);
    } else {
        spec["replicas"] = count.into();
    }
    if kind == Kind::ReplicationController {
        spec["selector"] = json!(labels);
    }
    let ready = pods.iter().filter(|pod| pod.is_active() && pod.is_ready()).count();
    let status = match kind == Kind::DaemonSet {
        true => json!({ "desiredNumberScheduled": count, "numberReady": ready, "numberAvailable": ready }),
        false => json!({ "replicas": count, "readyReplicas": ready, "availableReplicas": ready }),
    };
    let created = pods[0].meta.creation_timestamp;
    let mut meta = metadata(key, uid, created);
    meta["labels"] = json!(labels);
    json!({ "metadata": meta, "spec": spec, "status": status })
}

fn metadata(key: &Key, uid: &Uid, created: Option<Time>) -> Value {
    let (name, namespace) = (key.name(), key.namespace());
    json!({ "name": name, "namespace": namespace, "uid": uid, "generation": 1, "creationTimestamp": created })
}

/// The pod's node affinity has replaced that of its template. The derived DaemonSet avoids the
/// nodes that have none of its pods.
fn restrict_to_present_nodes(spec: &mut Value, newest: &Pod, pods: &[Pod], nodes: &[Node]) {
    let mut template = (*newest.spec).clone();
    template.affinity.iter_mut().for_each(|affinity| affinity.node_affinity = None);
    let fields = exclusions(&template, &pods.iter().filter_map(target).collect(), nodes);
    remove(spec, "/template/spec/affinity", &["nodeAffinity"]);
    if !fields.is_empty() {
        let required = json!({ "nodeSelectorTerms": [{ "matchFields": fields }] });
        spec["template"]["spec"]["affinity"]["nodeAffinity"] =
            json!({ "requiredDuringSchedulingIgnoredDuringExecution": required });
    }
}

/// Keeps each DaemonSet that has all the pods it wants off the other nodes. The reason may not be
/// in the template: OpenShift, for example, also applies the node selector of the namespace.
pub fn restrict_daemon_sets(state: &mut ImportState, nodes: &[Node]) {
    let pods = state.by_controller(Kind::Pod);
    for key in state.keys(Kind::DaemonSet) {
        let Some(set) = state.objects[&key].as_daemon_set() else { continue };
        let own = pods.get(&set.meta.uid).into_iter().flatten().filter_map(|pod| state.objects[pod].as_pod());
        let used: Set<&Name> = own.filter_map(target).collect();
        let fields = exclusions(&set.spec.template.spec, &used, nodes);
        if fields.is_empty() || !(1..=used.len() as u64).contains(&set.status.desired_number_scheduled) {
            continue;
        }
        let fields: Vec<_> = serde_json::from_value(fields.into()).expect("exclusions are requirements");
        state.get_mut(&key).template_mut().expect("a DaemonSet has a template").spec.update(|spec| {
            let affinity = spec.affinity.get_or_insert_default().node_affinity.get_or_insert_default();
            let terms = &mut affinity.required.get_or_insert_default().node_selector_terms;
            if terms.is_empty() {
                terms.push(Default::default());
            }
            terms.iter_mut().for_each(|term| term.match_fields.extend_from_slice(&fields));
        });
        let finding = "DaemonSets want fewer nodes than their templates select, and are kept off the others";
        state.notes.add(finding, format!("{}/{}", key.namespace(), key.name()));
    }
}

/// The `matchFields` that keep a DaemonSet off the nodes that it selects but doesn't use.
fn exclusions(template: &PodSpec, used: &Set<&Name>, nodes: &[Node]) -> Vec<Value> {
    let tolerations = tolerations(template);
    let without = nodes.iter().filter(|node| {
        !used.contains(&node.meta.name) && eligibility(template, &tolerations, node) == Eligibility::Runs
    });
    without.map(|node| json!({ "key": "metadata.name", "operator": "NotIn", "values": [node.meta.name] })).collect()
}

fn ordinal(pod: &Pod) -> Option<(&str, u16)> {
    let (name, number) = pod.meta.name.rsplit_once('-')?;
    Some((name, number.parse().ok().filter(|parsed: &u16| parsed.to_string() == number)?))
}

/// The common name and the first number of pods that are called `NAME-NUMBER`, without gaps.
pub fn numbered(pods: &[Pod]) -> Option<(&str, u16)> {
    let mut all: Vec<(&str, u16)> = pods.iter().map(ordinal).collect::<Option<_>>()?;
    all.order();
    all.first().copied().filter(|_| all.windows(2).all(|two| two[0].0 == two[1].0 && two[1].1 - two[0].1 == 1))
}

/// Whether each claim is either shared by all pods, or named as a StatefulSet would name it.
pub fn has_numbered_claims(pods: &[Pod]) -> bool {
    let is_shared = |name: &Name| pods.iter().all(|pod| pod.claims().any(|claim| claim.name == *name));
    pods.iter().all(|pod| {
        pod.claims().all(|claim| *claim.name == format!("{}-{}", claim.volume, pod.meta.name) || is_shared(&claim.name))
    })
}

fn stateful_set(state: &ImportState, spec: &mut Value, newest: &Pod, pods: &[Pod]) {
    let numbers = || pods.iter().filter_map(ordinal).map(|(_, number)| u64::from(number));
    let first = numbers().min().unwrap_or(0);
    spec["replicas"] = numbers().max().map_or(0, |last| last + 1 - first).into();
    spec["ordinals"] = json!({ "start": first });
    spec["podManagementPolicy"] = "Parallel".into();
    let own: Vec<_> =
        newest.claims().filter(|claim| *claim.name == format!("{}-{}", claim.volume, newest.meta.name)).collect();
    let shared = newest.spec.volumes.iter().filter(|volume| own.iter().all(|claim| *claim.volume != volume.name));
    spec["template"]["spec"]["volumes"] = shared.map(|volume| json!(volume)).collect();
    let templates = own.iter().map(|used| {
        let claim =
            state.objects.get(&newest.claim_key(&used.name)).and_then(|claim| claim.as_persistent_volume_claim());
        let mut spec = claim.map_or_else(super::references::unknown_claim, |claim| json!(claim.spec));
        remove(&mut spec, "", &["volumeName"]);
        json!({ "metadata": { "name": used.volume }, "spec": spec })
    });
    spec["volumeClaimTemplates"] = templates.collect();
}

/// Adds the missing Deployment of these ReplicaSets, which are in the order of their creation.
pub fn deployment(state: &mut ImportState, key: &Key, uid: &Uid, sets: &[Key]) {
    let sets: Vec<&ReplicaSet> = sets.iter().filter_map(|key| state.objects[key].as_replica_set()).collect();
    let active: Vec<&ReplicaSet> = sets.iter().copied().filter(|set| set.spec.replicas != Some(0)).collect();
    let Some(newest) = active.last().or(sets.last()) else { return };
    let mut selector = (*newest.spec.selector).clone();
    selector.match_labels.retain(|label, value| {
        *label != TEMPLATE_HASH_LABEL && sets.iter().all(|set| set.meta.label(label) == Some(value))
    });
    let mut template = json!(newest.spec.template);
    remove(&mut template, "/metadata/labels", &[TEMPLATE_HASH_LABEL]);
    let (replicas, created): (u64, _) =
        (active.iter().filter_map(|set| set.spec.replicas).sum(), sets[0].meta.creation_timestamp);
    let mut spec = json!({ "replicas": replicas, "selector": selector, "template": template });
    if active.len() > 1 {
        // The strategy of the roll-out in progress is unknown, so it stays where it is.
        (spec["paused"], spec["strategy"]) =
            (true.into(), json!({ "rollingUpdate": { "maxSurge": 0, "maxUnavailable": 1 } }));
    }
    let meta = metadata(key, uid, created);
    state.assume(Kind::Deployment, json!({ "metadata": meta, "spec": spec }));
}
