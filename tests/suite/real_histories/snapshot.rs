//! The objects of a namespace, without what differs between any two runs: times, UIDs, hashes and
//! generated names.

use std::collections::{BTreeMap, BTreeSet};

use clustersim_objects::print::look::Look;
use serde_json::Value;

/// The compared kinds, each with the path of its API group.
pub const KINDS: [(&str, &str); 9] = [
    ("Pod", "/api/v1"),
    ("ResourceQuota", "/api/v1"),
    ("Deployment", "/apis/apps/v1"),
    ("ReplicaSet", "/apis/apps/v1"),
    ("StatefulSet", "/apis/apps/v1"),
    ("DaemonSet", "/apis/apps/v1"),
    ("ControllerRevision", "/apis/apps/v1"),
    ("Job", "/apis/batch/v1"),
    ("PodDisruptionBudget", "/apis/policy/v1"),
];

type Fields = BTreeMap<String, String>;
/// The fields of each object, by a title such as `Pod web#0`. The title `call` has the result of
/// the last call.
pub type Snapshot = BTreeMap<String, Fields>;

pub fn resource(kind: &str) -> String {
    format!("{}s", kind.to_lowercase())
}

pub fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

pub fn take(objects: &[Value], is_accepted: bool) -> Snapshot {
    let mut snapshot = Snapshot::from_iter(titled(objects).into_iter().map(|(title, fields, _)| (title, fields)));
    snapshot.insert("call".into(), [("accepted".into(), is_accepted.to_string())].into());
    snapshot
}

/// The name of the object that a snapshot calls `name`.
pub fn actual_name<'a>(objects: &'a [Value], kind: &str, name: &str) -> Option<&'a str> {
    let (.., object) = titled(objects).into_iter().find(|(title, ..)| *title == format!("{kind} {name}"))?;
    Some(object.text("metadata.name"))
}

/// Objects with generated names are numbered in the order of their fields.
fn titled(objects: &[Value]) -> Vec<(String, Fields, &Value)> {
    let mut all = Vec::from_iter(objects.iter().map(|object| (title(object), fields(object), object)));
    all.sort_by(|one, other| (&one.0, &one.1).cmp(&(&other.0, &other.1)));
    let mut counts = BTreeMap::new();
    for (title, ..) in &mut all {
        if title.ends_with('#') {
            let count = counts.entry(title.clone()).or_insert(0);
            *title += &count.to_string();
            *count += 1;
        }
    }
    all
}

/// Drawn names have no hyphen. A longer suffix than an ordinal is random, or a hash.
fn title(object: &Value) -> String {
    let name = object.text("metadata.name");
    match name.split_once('-') {
        Some((workload, suffix)) if suffix.len() > 2 => format!("{} {workload}#", object.text("kind")),
        Some(_) | None => format!("{} {name}", object.text("kind")),
    }
}

fn fields(object: &Value) -> Fields {
    let mut fields = Fields::new();
    let metadata = &object["metadata"];
    let owners = items(&metadata["ownerReferences"]).iter().map(|owner| owner.text("kind"));
    put(&mut fields, "owners", &owners.collect());
    put(&mut fields, "finalizers", &metadata["finalizers"]);
    put(&mut fields, "terminating", &metadata["deletionTimestamp"].is_string().into());
    put(&mut fields, "revision", &metadata["annotations"]["deployment.kubernetes.io/revision"]);
    put(&mut fields, "revision", &object["revision"]);
    for name in ["replicas", "paused", "suspend", "parallelism", "nodeName", "priority"] {
        put(&mut fields, &format!("spec.{name}"), &object["spec"][name]);
    }
    for pod in [object, &object["spec"]["template"], &object["data"]["spec"]["template"]] {
        let container = &pod["spec"]["containers"][0];
        put(&mut fields, "container.image", &container["image"]);
        put(&mut fields, "container.cpu", &container["resources"]["requests"]["cpu"]);
        put(&mut fields, "container.restart", &pod["metadata"]["annotations"]["restart"]);
    }
    for condition in items(&object["status"]["conditions"]) {
        let state = format!("{}/{}", condition.text("status"), condition.text("reason"));
        fields.insert(format!("is.{}", condition.text("type")), state);
    }
    if object["kind"] == "Pod" {
        put_pod(&mut fields, object);
    } else {
        put_status(&mut fields, object);
    }
    fields
}

fn put_pod(fields: &mut Fields, pod: &Value) {
    let labels = pod["metadata"]["labels"].as_object().into_iter().flatten();
    put(fields, "labels", &labels.map(|(key, _)| key.as_str()).collect());
    put(fields, "index", &pod["metadata"]["annotations"]["batch.kubernetes.io/job-completion-index"]);
    for name in ["phase", "reason", "nominatedNodeName", "qosClass"] {
        put(fields, &format!("status.{name}"), &pod["status"][name]);
    }
    let container = &pod["status"]["containerStatuses"][0];
    put(fields, "status.restarts", &container["restartCount"]);
    if container["state"]["running"].is_object() {
        put(fields, "status.cpu", &container["resources"]["requests"]["cpu"]);
    }
    // The two reasons alternate.
    let waiting = container.text("state.waiting.reason").replace("ErrImagePull", "ImagePullBackOff");
    put(fields, "status.waiting", &waiting.into());
}

fn put_status(fields: &mut Fields, object: &Value) {
    let status = &object["status"];
    for (name, value) in status.as_object().into_iter().flatten() {
        let value = match name.as_str() {
            "conditions" | "updateRevision" => continue,
            "observedGeneration" => (*value == object["metadata"]["generation"]).into(),
            "currentRevision" => (*value == status["updateRevision"]).into(),
            "startTime" | "completionTime" => value.is_string().into(),
            "disruptedPods" => value.as_object().map(serde_json::Map::len).into(),
            _ => value.clone(),
        };
        put(fields, &format!("status.{name}"), &value);
    }
}

/// Leaves out empty values, which a client can't tell from absent ones.
fn put(fields: &mut Fields, name: &str, value: &Value) {
    let text = value.to_string().replace('"', "");
    if !["null", "false", "0", "", "[]", "{}"].contains(&text.as_str()) {
        fields.insert(name.to_owned(), text);
    }
}

/// Describes each field on which all real runs agree, and the simulation does not.
pub fn differences(real: &[&Snapshot], simulated: &Snapshot) -> Vec<String> {
    let mut found = Vec::new();
    for title in BTreeSet::from_iter(real[0].keys().chain(simulated.keys())) {
        let versions = Vec::from_iter(real.iter().filter_map(|run| run.get(title)));
        match simulated.get(title) {
            Some(ours) if versions.is_empty() => found.push(format!("{title} is only simulated: {ours:?}")),
            Some(_) | None if versions.len() < real.len() => {}
            None => found.push(format!("{title} is only real: {:?}", versions[0])),
            Some(ours) => {
                for name in BTreeSet::from_iter(versions[0].keys().chain(ours.keys())) {
                    let value = versions[0].get(name);
                    if ours.get(name) != value && versions.iter().all(|version| version.get(name) == value) {
                        found.push(format!("{title} {name}: real {value:?}, simulated {:?}", ours.get(name)));
                    }
                }
            }
        }
    }
    found
}

#[test]
fn only_what_all_real_runs_agree_on_is_a_difference() {
    let pod = |phase: &str| {
        let pod = serde_json::json!({ "kind": "Pod", "metadata": { "name": "a" }, "status": { "phase": phase } });
        take(&[pod], true)
    };
    let [running, pending, failed] = ["Running", "Pending", "Failed"].map(pod);
    let absent = take(&[], true);
    for (real, simulated, count) in [
        ([&running, &running], &running, 0),
        ([&running, &running], &failed, 1),
        ([&running, &running], &absent, 1),
        ([&absent, &absent], &running, 1),
        ([&absent, &absent], &take(&[], false), 1),
        ([&running, &pending], &failed, 0),
        ([&running, &absent], &absent, 0),
    ] {
        assert_eq!(differences(&real, simulated).len(), count, "{real:?} {simulated:?}");
    }
}
