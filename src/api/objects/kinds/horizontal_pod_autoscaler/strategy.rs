//! The rules for the documents of autoscalers, and their version `autoscaling/v1`, which has only
//! the metric of CPU utilization.

use clustersim_base::ReleaseRule;
use serde_json::{Value, json};

use crate::intake::paths::{fill, part, put, take};
use crate::intake::{Check, Conversion, Strategy};
use crate::print::look::Look;

pub(super) const STRATEGY: Strategy = Strategy {
    strict: |autoscaler| {
        autoscaler.format("spec.scaleTargetRef.kind|name", crate::validation::path_segment);
        autoscaler.format("spec.scaleTargetRef.apiVersion", |text| {
            (text.matches('/').count() > 1).then(|| "unexpected GroupVersion string".to_owned())
        });
    },
    // The controller writes a status right after it has read the spec.
    complete_in: |release, autoscaler| {
        if release.has(ReleaseRule::HpaGeneration) && autoscaler.has("status.conditions") {
            let generation = autoscaler.at("metadata.generation").clone();
            fill(part(autoscaler, "status"), "observedGeneration", generation);
        }
    },
    check,
    other_version: Some(Conversion { api_version: "autoscaling/v1", to_stored, from_stored }),
    ..Strategy::PLAIN
};

fn check(autoscaler: &mut Check) {
    if autoscaler.at("spec.minReplicas") == 0 {
        let is_allowed = autoscaler.follows(ReleaseRule::ScaleToZero);
        autoscaler.refuse_if(!is_allowed, "spec.minReplicas", "must be greater than or equal to 1");
        let gap = "the simulated autoscaler also scales up a workload that someone else has scaled to 0";
        autoscaler.warnings.push(format!("spec.minReplicas: {gap}"));
    }
    autoscaler.one_of("spec.metrics[].type", &["ContainerResource", "External", "Object", "Pods", "Resource"]);
    autoscaler.each("spec.scaleTargetRef", |target| {
        let has_group = target.text("apiVersion").contains('/') || target["kind"] == "ReplicationController";
        target.refuse_if(!has_group, "apiVersion", "apiVersion must specify API group");
    });
}

fn is_cpu(metric: &Value) -> bool {
    metric.text("resource.name") == "cpu"
        && (metric.has("resource.target.averageUtilization") || metric.has("resource.current.averageUtilization"))
}

fn from_stored(document: &mut Value) {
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

fn to_stored(document: &mut Value, live: &Value) {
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
