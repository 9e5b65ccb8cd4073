//! Parts of tables and pages that several workloads share.

use serde_json::Value;

use super::look::{Look, containers, controlled_by};
use super::page::{Page, line};
use super::{World, age, name};
use crate::pod::template;

/// The columns of ReplicaSets and ReplicationControllers.
pub const REPLICAS: &[&str] = &["Name", "Desired", "Current", "Ready", "Age", "+Containers", "+Images", "+Selector"];

/// `spec.replicas`, or the API's default of 1.
pub fn desired(object: &Value) -> i64 {
    object.at("spec.replicas").as_i64().unwrap_or(1)
}

/// The cells for [`REPLICAS`].
pub fn replicas(object: &Value, world: &World, selector: String) -> Vec<String> {
    let (names, images) = containers(object.at("spec.template.spec"));
    vec![
        name(object),
        desired(object).to_string(),
        object.int("status.replicas").to_string(),
        object.int("status.readyReplicas").to_string(),
        age(object, world),
        names,
        images,
        selector,
    ]
}

/// Writes the page of a ReplicaSet or ReplicationController. `selects` tests whether its selector
/// matches a pod.
pub fn describe_replicas(
    set: &Value,
    world: &World,
    page: &mut Page,
    selector: &str,
    selects: impl Fn(&Value) -> bool,
) {
    line!(page, 0, "Name:\t{}", set.text("metadata.name"));
    line!(page, 0, "Namespace:\t{}", set.text("metadata.namespace"));
    line!(page, 0, "Selector:\t{selector}");
    page.labels_and_annotations(set);
    page.controlled_by(set);
    line!(page, 0, "Replicas:\t{} current / {} desired", set.int("status.replicas"), desired(set));
    pods_status(set, world, page, selects);
    template(page, set.at("spec.template"));
    reasons(set, page);
    page.events(set, world);
}

/// Writes the conditions with their reasons. Writes nothing if there are none.
pub fn reasons(object: &Value, page: &mut Page) {
    let conditions = object.list("status.conditions");
    if conditions.is_empty() {
        return;
    }
    page.line(0, "Conditions:");
    page.line(1, "Type\tStatus\tReason");
    page.line(1, "----\t------\t------");
    for condition in conditions {
        line!(page, 1, "{} \t{}\t{}", condition.text("type"), condition.text("status"), condition.text("reason"));
    }
}

/// Writes the number of the workload's pods in each phase.
pub fn pods_status(owner: &Value, world: &World, page: &mut Page, selects: impl Fn(&Value) -> bool) {
    let uid = owner.text("metadata.uid");
    let namespace = owner.text("metadata.namespace");
    let own = |pod: &&Value| selects(pod) && controlled_by(pod, uid);
    let pods: Vec<&Value> = world.kind("Pod", namespace).filter(own).collect();
    let count = |phase: &str| pods.iter().filter(|pod| pod.text("status.phase") == phase).count();
    let [running, waiting, succeeded, failed] = ["Running", "Pending", "Succeeded", "Failed"].map(count);
    line!(page, 0, "Pods Status:\t{running} Running / {waiting} Waiting / {succeeded} Succeeded / {failed} Failed");
}
