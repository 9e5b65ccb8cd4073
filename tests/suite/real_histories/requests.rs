//! Sends the requests that kubectl sends for a call, so that a replay needs no kubectl.

use clustersim_objects::print::look::Look;
use clustersim_serve::http::Client;
use serde_json::{Value, json};

use super::call::{Call, Change, POD_OWNERS, TAINT, resize_patch};
use super::snapshot::{KINDS, items, resource};

/// The path of a kind's objects in the namespace `default`.
pub fn collection(kind: &str) -> String {
    let (_, group) = KINDS.iter().find(|(known, _)| *known == kind).unwrap();
    format!("{group}/namespaces/default/{}", resource(kind))
}

fn path(object: &Value) -> String {
    format!("{}/{}", collection(object.text("kind")), object.text("metadata.name"))
}

/// Returns whether the server has accepted the request.
pub fn send(client: &mut Client, method: &str, path: &str, body: &Value) -> bool {
    let content_type = match method {
        "PATCH" if body.is_array() => "application/json-patch+json",
        "PATCH" => "application/strategic-merge-patch+json",
        _ => "application/json",
    };
    client.request(method, path, &[("Content-Type", content_type)], body.to_string().as_bytes()).unwrap().code < 300
}

/// Makes a resolved call, and returns whether it was accepted. `objects` are the present ones.
pub fn make(client: &mut Client, call: &Call, objects: &[Value]) -> bool {
    match call {
        Call::Create(object) => send(client, "POST", &collection(object.text("kind")), object),
        Call::Change { kind, name, change } => {
            let object = objects.iter().find(|it| it.text("kind") == kind && it.text("metadata.name") == name);
            object.is_some_and(|object| apply(client, object, change, objects))
        }
        Call::Drain(node) => drain(client, node, objects),
        Call::Uncordon(node) => patch_node(client, node, &json!({ "unschedulable": null })),
        Call::Taint { node, effect } => {
            let mut taints = client.get(&format!("/api/v1/nodes/{node}")).unwrap().json().list("spec.taints").to_vec();
            taints.retain(|taint| taint["key"] != TAINT);
            taints.extend(effect.iter().map(|effect| json!({ "key": TAINT, "effect": effect })));
            patch_node(client, node, &json!({ "taints": taints }))
        }
        Call::Retry(number) => {
            let patch = json!({ "metadata": { "labels": { "retry": number.to_string() } } });
            for owner in objects.iter().filter(|it| POD_OWNERS.contains(&resource(it.text("kind")).as_str())) {
                send(client, "PATCH", &path(owner), &patch);
            }
            true
        }
    }
}

fn patch_node(client: &mut Client, node: &str, spec: &Value) -> bool {
    send(client, "PATCH", &format!("/api/v1/nodes/{node}"), &json!({ "spec": spec }))
}

fn drain(client: &mut Client, node: &str, objects: &[Value]) -> bool {
    let is_cordoned = patch_node(client, node, &json!({ "unschedulable": true }));
    for pod in objects.iter().filter(|object| object.text("spec.nodeName") == node) {
        if pod["metadata"]["ownerReferences"][0]["kind"] != "DaemonSet" {
            let metadata = json!({ "name": pod["metadata"]["name"] });
            let eviction = json!({ "apiVersion": "policy/v1", "kind": "Eviction", "metadata": metadata });
            send(client, "POST", &format!("{}/eviction", path(pod)), &eviction);
        }
    }
    is_cordoned
}

fn apply(client: &mut Client, object: &Value, change: &Change, objects: &[Value]) -> bool {
    let (method, subresource, body) = match change {
        Change::Scale(replicas) => ("PATCH", "/scale", json!({ "spec": { "replicas": replicas } })),
        Change::SetImage(image) => {
            let containers = json!([{ "name": "c", "image": image }]);
            ("PATCH", "", json!({ "spec": { "template": { "spec": { "containers": containers } } } }))
        }
        Change::Undo => {
            let Some(patch) = undo(object, objects) else { return false };
            ("PATCH", "", patch)
        }
        Change::Patch(patch) => ("PATCH", "", patch.clone()),
        Change::Resize(cpu) => ("PATCH", "/resize", resize_patch(cpu)),
        Change::Delete { cascade } => {
            ("DELETE", "", json!({ "propagationPolicy": cascade[..1].to_uppercase() + &cascade[1..] }))
        }
    };
    send(client, method, &(path(object) + subresource), &body)
}

/// The patch to the last revision but one (kubectl `polymorphichelpers/rollback.go`).
fn undo(workload: &Value, objects: &[Value]) -> Option<Value> {
    if workload.flag("spec.paused") {
        return None;
    }
    let is_owned = |object: &&Value| {
        items(&object["metadata"]["ownerReferences"]).iter().any(|it| it["uid"] == workload["metadata"]["uid"])
    };
    let mut revisions = Vec::from_iter(objects.iter().filter(is_owned).filter(|object| object["kind"] != "Pod"));
    revisions.sort_by_key(|revision| {
        let annotation = revision["metadata"]["annotations"]["deployment.kubernetes.io/revision"].as_str();
        annotation.map_or(revision.int("revision"), |number| number.parse().unwrap())
    });
    let previous = revisions.iter().nth_back(1)?;
    if previous["kind"] == "ControllerRevision" {
        return Some(previous["data"].clone());
    }
    let mut template = previous["spec"]["template"].clone();
    template["metadata"]["labels"].as_object_mut()?.remove("pod-template-hash");
    Some(json!([{ "op": "replace", "path": "/spec/template", "value": template }]))
}
