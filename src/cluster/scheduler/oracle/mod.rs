//! Compares this scheduler with recorded decisions of kube-scheduler (format
//! `kube-scheduler-golden/1`). A case names its release in the field `release`. Without the field,
//! it is of 1.34.
//!
//! A case is a small cluster with pending pods. For each pod it contains the first rejection of
//! each node with code and reasons, the weighted score of each plugin, the totals, the best nodes,
//! and the victims of preemption. [`compare`] runs a case and reports the differences.
//!
//! The simple version ([`explain`]) is compared in every detail, the fast version ([`decide`]) only
//! in its result. After each pod, the *recorded* result is applied, so that a difference does not
//! lead to further ones.

mod compare;
mod tally;

use std::sync::Arc;

use clustersim_base::random::Seed;
use clustersim_base::{Duration, KubernetesVersion, Name, ReleaseRule, Time};
use clustersim_objects::{Key, LabelSelector, Object};
use serde_json::Value;
pub use tally::{Aspect, AspectCounts, Disagreement, OracleTally};

use super::decide::{Sampling, decide};
use super::explain::explain;
use super::preemption::CandidateLimits;
use super::profile::Profile;
use super::snapshot::Snapshot;

/// The supported format of recordings.
pub const FORMAT: &str = "kube-scheduler-golden/1";

/// The result of a comparison.
pub struct OracleComparison {
    /// The plugin and the variant that the case tests.
    pub group: String,
    /// Number of pods in the case.
    pub pods: usize,
    /// Number of pods without any difference.
    pub agreeing: usize,
    pub tally: OracleTally,
    /// The first difference.
    pub first: Option<Disagreement>,
}

/// Whether a JSON value is a recorded case.
pub fn is_case(value: &Value) -> bool {
    value["format"] == FORMAT
}

/// Runs a case. Returns an error with its position if the case can't be read.
pub fn compare(case: &Value) -> Result<OracleComparison, String> {
    if !is_case(case) {
        return Err(format!("format: expected \"{FORMAT}\""));
    }
    let input = &case["input"];
    let release = read_release(case)?;
    let mut snapshot = read_cluster(input, release)?;
    // The recorded scheduler checked all nodes, also for preemption.
    let profile = Profile::default_of(release).with_preemption(Some(CandidateLimits::ALL));
    let digest = case["digest"] == true;
    let group = case["group"].as_str().unwrap_or("").to_owned();
    let mut comparison = OracleComparison { group, pods: 0, agreeing: 0, tally: OracleTally::default(), first: None };
    let pending = read_list(input, "pending")?;
    let results = read_list(&case["expected"], "results").map_err(|error| format!("expected.{error}"))?;
    if pending.len() != results.len() {
        return Err(format!("expected.results: expected one for each of the {} pending pods", pending.len()));
    }
    for (at, (pod, result)) in pending.iter().zip(results).enumerate() {
        let place = |what: &str| format!("expected.results[{at}]{what}");
        let mut object = read_object(pod, "Pod").map_err(|error| format!("input.pending[{at}]: {error}"))?;
        let key = object.key();
        let (mut agrees, mut keeps_nomination) = (true, false);
        for attempt in read_list(result, "attempts").map_err(|error| place(&format!(".{error}")))? {
            let nominated = attempt["nominatedNodeName"].as_str().unwrap_or("");
            object = with_pod(&object, |pod| pod.status.nominated_node_name = Name::new(nominated));
            let info = snapshot.pod_info(&object);
            nominate(&mut snapshot, &object, release);
            let mut chance = Seed(1).stream("oracle");
            let plain = explain(&profile, &info, &snapshot, &mut chance);
            let fast = decide(&profile, &info, &snapshot, &mut Sampling::ALL.clone(), &mut chance);
            let ours = compare::OurAttempt { release, pod: &info, snapshot: &snapshot, plain: &plain, fast: &fast };
            let disagreement = compare::attempt(attempt, digest, &ours, &mut comparison.tally);
            if let Some((what, theirs, ours)) = disagreement {
                agrees = false;
                comparison.first.get_or_insert(Disagreement { pod: key.to_string(), what, theirs, ours });
            }
            let names = |field: &str| -> Vec<Key> {
                let names = attempt["postFilter"][field].as_array().into_iter().flatten().filter_map(Value::as_str);
                names
                    .filter_map(|name| name.split_once('/'))
                    .map(|(namespace, name)| Key::pod(namespace, name))
                    .collect()
            };
            for victim in names("victims") {
                if !snapshot.remove_pod(&victim) {
                    return Err(place(&format!(".attempts: victim {victim} is not on a node")));
                }
            }
            for loser in names("clearedNominations") {
                snapshot.withdraw(&loser);
            }
            let post_filter = &attempt["postFilter"];
            // The recorder of cases with a release drops the nomination after an error too.
            let keeps_after_error = post_filter["code"] == "Error" && case["release"].is_null();
            keeps_nomination = post_filter["eligible"] == false || keeps_after_error;
            // This matters if the last attempt has preempted pods too.
            if let Some(node) = post_filter["nominated"].as_str() {
                object = with_pod(&object, |pod| pod.status.nominated_node_name = Name::new(node));
                nominate(&mut snapshot, &object, release);
                keeps_nomination = true;
            }
        }
        comparison.pods += 1;
        comparison.agreeing += usize::from(agrees);
        // A pod without a node does not take part in the rest of the case. Its nomination is only
        // cleared if preemption found no other node.
        let node = result["node"].as_str().unwrap_or("");
        if !(node.is_empty() && keeps_nomination) {
            snapshot.withdraw(&key);
        }
        if !node.is_empty() {
            let started =
                Time::from_rfc3339("2025-01-02T00:00:00Z").expect("a valid time") + Duration::from_secs(60 * at as u64);
            snapshot.set(&with_pod(&object, |pod| {
                (pod.node, pod.status.start_time) = (Some(Name::new(node)), Some(started))
            }));
        }
    }
    Ok(comparison)
}

fn read_release(case: &Value) -> Result<KubernetesVersion, String> {
    let written = &case["release"];
    if written.is_null() {
        return Ok(KubernetesVersion::V1_34);
    }
    written.as_str().and_then(KubernetesVersion::named).ok_or_else(|| {
        let names = KubernetesVersion::ALL.map(|(name, _)| format!("\"{name}\""));
        format!("release: there is no release {written} (expected one of: {})", names.join(", "))
    })
}

/// Reserves room for a pod on its nominated node, if a scheduler that has just started does so.
fn nominate(snapshot: &mut Snapshot, object: &Arc<Object>, release: KubernetesVersion) {
    let pod = object.as_pod().expect("the argument is a Pod");
    let node = &pod.status.nominated_node_name;
    let is_overlooked = !pod.spec.scheduling_gates.is_empty() && !release.has(ReleaseRule::GatedNomination);
    if !node.is_empty() && pod.node.is_none() && !is_overlooked {
        let info = snapshot.pod_info(object);
        snapshot.nominate(info, node);
    }
}

fn read_cluster(input: &Value, release: KubernetesVersion) -> Result<Snapshot, String> {
    let objects = |field: &str, kind: &str| -> Result<Vec<Arc<Object>>, String> {
        let read = |(at, value)| read_object(value, kind).map_err(|error| format!("input.{field}[{at}]: {error}"));
        read_list(input, field)?.iter().enumerate().map(read).collect()
    };
    let mut others = objects("namespaces", "Namespace")?;
    let kinds = [
        ("services", "Service"),
        ("replicasets", "ReplicaSet"),
        ("pdbs", "PodDisruptionBudget"),
        ("storageclasses", "StorageClass"),
        ("csinodes", "CSINode"),
        ("csidrivers", "CSIDriver"),
        ("csistoragecapacities", "CSIStorageCapacity"),
        ("pvs", "PersistentVolume"),
        ("pvcs", "PersistentVolumeClaim"),
        ("volumeattachments", "VolumeAttachment"),
    ];
    for (field, kind) in kinds {
        others.extend(objects(field, kind)?);
    }
    let mut snapshot = Snapshot::from_objects(&objects("nodes", "Node")?, &objects("pods", "Pod")?, &others);
    for (field, kind) in [("replicationcontrollers", "ReplicationController"), ("statefulsets", "StatefulSet")] {
        for (at, value) in read_list(input, field)?.iter().enumerate() {
            // The selector of a ReplicationController is a plain map of labels.
            let selector = match kind {
                "ReplicationController" => serde_json::json!({"matchLabels": value["spec"]["selector"]}),
                _ => value["spec"]["selector"].clone(),
            };
            let selector: LabelSelector = serde_json::from_value(selector)
                .map_err(|error| format!("input.{field}[{at}].spec.selector: {error}"))?;
            let name = |field: &str| Name::new(value["metadata"][field].as_str().unwrap_or(""));
            snapshot.set_controller(kind, &name("namespace"), &name("name"), selector);
        }
    }
    // Pending pods with a nomination have reserved room, too.
    for object in objects("nominated", "Pod")?.iter().chain(&objects("pending", "Pod")?) {
        nominate(&mut snapshot, object, release);
    }
    Ok(snapshot)
}

/// Reads a list. It is empty if the field does not exist.
fn read_list<'v>(value: &'v Value, field: &str) -> Result<&'v [Value], String> {
    match &value[field] {
        Value::Null => Ok(&[]),
        Value::Array(items) => Ok(items),
        _ => Err(format!("{field}: expected a list")),
    }
}

fn read_object(value: &Value, kind: &str) -> Result<Arc<Object>, String> {
    let Value::Object(fields) = value else { return Err("expected an object".to_owned()) };
    let mut fields = fields.clone();
    fields.insert("kind".to_owned(), Value::from(kind));
    Object::from_json(Value::Object(fields)).map(Arc::new)
}

fn with_pod(object: &Arc<Object>, change: impl FnOnce(&mut clustersim_objects::Pod)) -> Arc<Object> {
    let mut pod = object.as_pod().expect("the argument is a Pod").clone();
    change(&mut pod);
    Arc::new(pod.into())
}
