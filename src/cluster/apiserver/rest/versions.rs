//! Converts between the stored version of a kind and its other one: Events are stored in `v1` and
//! also served in `events.k8s.io/v1`, autoscalers are stored in `autoscaling/v2` and also served in
//! `autoscaling/v1`.

use clustersim_objects::Kind;
use clustersim_objects::print::look::Look;
use serde_json::{Value, json};

use super::paths::{part, put, take};
use crate::Resource;

/// The fields of an Event in `v1` and in `events.k8s.io/v1`.
pub const EVENT_FIELDS: [(&str, &str); 7] = [
    ("involvedObject", "regarding"),
    ("message", "note"),
    ("source", "deprecatedSource"),
    ("firstTimestamp", "deprecatedFirstTimestamp"),
    ("lastTimestamp", "deprecatedLastTimestamp"),
    ("count", "deprecatedCount"),
    ("reportingComponent", "reportingController"),
];

/// Whether the resource serves a built-in kind in another version than the stored one.
pub(super) fn differs(resource: &Resource) -> bool {
    resource.custom.is_none() && resource.api_version != *resource.kind.api_version()
}

fn is_cpu(metric: &Value) -> bool {
    metric.text("resource.name") == "cpu"
        && (metric.has("resource.target.averageUtilization") || metric.has("resource.current.averageUtilization"))
}

/// Version 1 of an autoscaler has only the metric of CPU utilization.
pub(super) fn from_stored(resource: &Resource, document: &mut Value) {
    put(document, "apiVersion", resource.api_version.as_str().into());
    if resource.kind != Kind::HorizontalPodAutoscaler {
        for (stored, served) in EVENT_FIELDS {
            let value = take(document, stored);
            put(document, served, value);
        }
        return;
    }
    for (name, list, amount, field, dropped) in [
        ("spec", "metrics", "target", "targetCPUUtilizationPercentage", "behavior"),
        ("status", "currentMetrics", "current", "currentCPUUtilizationPercentage", "conditions"),
    ] {
        let part = part(document, name);
        let metrics = take(part, list);
        let cpu = metrics.as_array().into_iter().flatten().find(|metric| is_cpu(metric));
        put(part, field, cpu.map(|cpu| cpu["resource"][amount]["averageUtilization"].clone()).unwrap_or_default());
        take(part, dropped);
    }
}

/// What the document's version cannot express is kept from `live`, which is in the stored version.
pub(super) fn to_stored(resource: &Resource, document: &mut Value, live: &Value) {
    put(document, "apiVersion", resource.kind.api_version().into());
    if resource.kind != Kind::HorizontalPodAutoscaler {
        for (stored, served) in EVENT_FIELDS {
            let value = take(document, served);
            put(document, stored, value);
        }
        return;
    }
    let spec = part(document, "spec");
    let mut metrics = live.list("spec.metrics").to_vec();
    let place = metrics.iter().position(is_cpu).inspect(|place| drop(metrics.remove(*place)));
    if let Some(percent) = take(spec, "targetCPUUtilizationPercentage").as_i64() {
        let target = json!({ "type": "Utilization", "averageUtilization": percent });
        let cpu = json!({ "type": "Resource", "resource": { "name": "cpu", "target": target } });
        metrics.insert(place.unwrap_or(metrics.len()), cpu);
    }
    put(spec, "metrics", metrics.into());
    put(spec, "behavior", live["spec"]["behavior"].clone());
    let status = part(document, "status");
    take(status, "currentCPUUtilizationPercentage");
    for field in ["currentMetrics", "conditions"] {
        put(status, field, live["status"][field].clone());
    }
}
