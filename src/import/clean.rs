//! Converts objects of old API versions, and removes the fields that no component reads.

use std::net::Ipv4Addr;

use clustersim_kueue::setup::KueueKind;
use clustersim_objects::Kind;
use clustersim_objects::Pod;
use serde_json::{Value, json};

/// `object` must be a JSON object whose `metadata` is one, too.
pub fn object(kind: Kind, api_version: &str, object: &mut Value) {
    remove(object, "/metadata", &["managedFields", "selfLink", "resourceVersion", "clusterName"]);
    remove_nulls(object);
    object["kind"] = kind.name().into();
    object["apiVersion"] = if kind.has_version(api_version) { api_version } else { kind.api_version() }.into();
    // Tools that anonymize dumps remove UIDs. Owners are found by their names.
    for reference in items(object, "/metadata/ownerReferences").filter_map(Value::as_object_mut) {
        reference.entry("uid").or_insert("".into());
    }
    if api_version.contains("beta") {
        remove(object, "/spec", &["templateGeneration", "rollbackTo"]);
    }
    // A cluster may have another range than the simulated API server. Node ports have no effect.
    for port in items(object, "/spec/ports") {
        if port["nodePort"].as_u64().is_some_and(|number| !(30_000..=32_767).contains(&number)) {
            remove(port, "", &["nodePort"]);
        }
    }
    if kind == Kind::Pod {
        pod(object);
    } else if kind == Kind::Node {
        keep(object, "/status", &["capacity", "allocatable", "conditions", "images", "nodeInfo"]);
        keep(object, "/status/nodeInfo", &["architecture", "kubeletVersion", "operatingSystem"]);
        keep(object, "/spec", &["taints", "unschedulable"]);
    } else if kind == Kind::node_pool() || kind.name() == "Ingress" {
        remove(object, "", &["status"]);
    } else if KueueKind::of(kind) == Some(KueueKind::Workload) {
        workload(object);
    } else if KueueKind::of(kind).is_some() {
        remove(object, "", &["status"]);
    } else if kind.is_read_by_karpenter() {
        keep(object, "/status", &["subnets"]);
        items(object, "/status/subnets").for_each(|subnet| keep(subnet, "", &["zone"]));
    } else if kind == Kind::Service && object["spec"]["clusterIP"] != "None" && !is_ipv4(&object["spec"]["clusterIP"]) {
        remove(object, "/spec", &["clusterIP", "clusterIPs", "ipFamilies", "externalIPs"]);
    } else if kind == Kind::HorizontalPodAutoscaler {
        keep(object, "/status", &["currentReplicas", "desiredReplicas", "lastScaleTime", "currentMetrics"]);
        if !["autoscaling/v2", "autoscaling/v2beta2"].contains(&api_version) {
            remove(object, "/status", &["currentMetrics"]);
        }
        if api_version == "autoscaling/v2beta1" {
            items(object, "/spec/metrics").for_each(old_metric);
        }
    } else if api_version == "policy/v1beta1" && object["spec"]["selector"] == json!({}) {
        // In this version an empty selector matches no pod; in `policy/v1` it matches all.
        remove(object, "/spec", &["selector"]);
    }
}

/// Keeps the admission of one of Kueue's Workloads, unless it has finished, and what that has
/// changed in the pods.
fn workload(object: &mut Value) {
    let has_finished = items(object, "/status/conditions").any(|it| it["type"] == "Finished" && it["status"] == "True");
    keep(object, "/status", if has_finished { &[] } else { &["admission"] });
    keep(object, "/spec", &["podSets", "active"]);
    for set in items(object, "/spec/podSets") {
        keep(set, "", &["template"]);
        keep(set, "/template", &["spec"]);
        keep(set, "/template/spec", &["nodeSelector", "tolerations"]);
    }
}

fn is_ipv4(value: &Value) -> bool {
    value.as_str().is_some_and(|text| text.parse::<Ipv4Addr>().is_ok())
}

/// A pod whose resize is infeasible keeps the resources in its status, so only those count.
fn undo_infeasible_resize(pod: &mut Value) {
    if !items(pod, "/status/conditions").any(|it| it["type"] == Pod::RESIZE_PENDING && it["reason"] == Pod::INFEASIBLE)
    {
        return;
    }
    let statuses = Vec::from_iter(items(pod, "/status/containerStatuses").map(|status| status.clone()));
    for container in items(pod, "/spec/containers").filter(|container| container.is_object()) {
        let status = statuses.iter().find(|status| status["name"] == container["name"]);
        if let Some(actual) = status.and_then(|status| status.get("resources")) {
            container["resources"] = actual.clone();
        }
    }
}

fn pod(pod: &mut Value) {
    undo_infeasible_resize(pod);
    let lists = ["initContainerStatuses", "containerStatuses"];
    keep(
        pod,
        "/status",
        &[
            "phase",
            "reason",
            "message",
            "conditions",
            "podIP",
            "startTime",
            "qosClass",
            "nominatedNodeName",
            lists[0],
            lists[1],
        ],
    );
    for list in lists {
        for status in items(pod, &format!("/status/{list}")) {
            keep(status, "", &["name", "state", "lastState", "ready", "started", "restartCount"]);
        }
    }
    if !is_ipv4(&pod["status"]["podIP"]) {
        remove(pod, "/status", &["podIP"]);
    }
    // Old clusters have this phase for the pods of a lost node.
    if pod["status"]["phase"] == "Unknown" {
        pod["status"]["phase"] = "Running".into();
    }
    // Without the token's volume, whose name is random, the pods of a workload have the same spec.
    let remove_token = |owner: &mut Value, list: &str| {
        if let Some(Value::Array(items)) = owner.pointer_mut(list) {
            items.retain(|item| !item["name"].as_str().is_some_and(|name| name.starts_with("kube-api-access-")));
        }
    };
    remove_token(pod, "/spec/volumes");
    for list in ["/spec/containers", "/spec/initContainers"] {
        items(pod, list).for_each(|container| remove_token(container, "/volumeMounts"));
    }
    remove(pod, "/spec", &["ephemeralContainers"]);
}

/// Converts a metric of `autoscaling/v2beta1`.
fn old_metric(metric: &mut Value) {
    let sources = metric.as_object_mut().into_iter().flat_map(|fields| fields.values_mut());
    for source in sources.filter_map(Value::as_object_mut) {
        if let Some(object) = source.remove("target") {
            source.insert("describedObject".into(), object);
        }
        if let Some(name) = source.remove("metricName") {
            source.insert("metric".into(), json!({ "name": name }));
        }
        for (old, kind, new) in [
            ("targetAverageUtilization", "Utilization", "averageUtilization"),
            ("targetAverageValue", "AverageValue", "averageValue"),
            ("targetValue", "Value", "value"),
        ] {
            if let Some(value) = source.remove(old) {
                source.insert("target".into(), json!({ "type": kind, new: value }));
            }
        }
    }
}

fn remove_nulls(value: &mut Value) {
    match value {
        Value::Object(fields) => fields.retain(|_, value| {
            remove_nulls(value);
            !value.is_null()
        }),
        Value::Array(items) => items.iter_mut().for_each(remove_nulls),
        _ => {}
    }
}

/// The items of the list at a JSON pointer, if there is one.
pub fn items<'a>(value: &'a mut Value, at: &str) -> impl Iterator<Item = &'a mut Value> + use<'a> {
    value.pointer_mut(at).and_then(Value::as_array_mut).into_iter().flatten()
}

/// Removes fields of the object at a JSON pointer, if there is one.
pub fn remove(value: &mut Value, at: &str, names: &[&str]) {
    if let Some(Value::Object(fields)) = value.pointer_mut(at) {
        fields.retain(|name, _| !names.contains(&name.as_str()));
    }
}

fn keep(value: &mut Value, at: &str, names: &[&str]) {
    if let Some(Value::Object(fields)) = value.pointer_mut(at) {
        fields.retain(|name, _| names.contains(&name.as_str()));
    }
}
