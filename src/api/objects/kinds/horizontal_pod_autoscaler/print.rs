//! What kubectl prints about autoscalers.

use serde_json::Value;

use crate::print::look::{Look, plain};
use crate::print::page::{Page, date, line};
use crate::print::{Printer, World, age, name};

pub const PRINTER: Printer = Printer { columns: COLUMNS, cells, describe };

const COLUMNS: &[&str] = &["Name", "Reference", "Targets", "MinPods", "MaxPods", "Replicas", "Age"];

fn cells(autoscaler: &Value, world: &World) -> Vec<String> {
    let target = autoscaler.at("spec.scaleTargetRef");
    let or_unset = |field: &str| if autoscaler.has(field) { autoscaler.plain(field) } else { "<unset>".to_owned() };
    vec![
        name(autoscaler),
        format!("{}/{}", target.text("kind"), target.text("name")),
        metrics(autoscaler.list("spec.metrics"), autoscaler.list("status.currentMetrics")),
        or_unset("spec.minReplicas"),
        autoscaler.int("spec.maxReplicas").to_string(),
        autoscaler.int("status.currentReplicas").to_string(),
        age(autoscaler, world),
    ]
}

/// The first two metrics, for example `cpu: 40%/80%`, and the number of the others.
fn metrics(specs: &[Value], currents: &[Value]) -> String {
    const SHOWN: usize = 2;
    if specs.is_empty() {
        return "<none>".to_owned();
    }
    let all: Vec<String> = specs
        .iter()
        .enumerate()
        .map(|(number, spec)| metric(spec, currents.get(number).unwrap_or(&Value::Null)))
        .collect();
    if all.len() <= SHOWN {
        return all.join(", ");
    }
    format!("{} + {} more...", all[..SHOWN].join(", "), all.len() - SHOWN)
}

fn metric(spec: &Value, status: &Value) -> String {
    let (field, label) = match spec.text("type") {
        "Resource" => ("resource", format!("{}: ", spec.text("resource.name"))),
        "ContainerResource" => ("containerResource", format!("{}: ", spec.text("containerResource.name"))),
        "Pods" => ("pods", String::new()),
        "Object" => ("object", String::new()),
        "External" => ("external", String::new()),
        _ => return "<unknown type>".to_owned(),
    };
    let (target, current) = (spec.at(field).at("target"), status.at(field).at("current"));
    let or_unknown = |value: &Value, unit: &str| {
        if value.is_null() { "<unknown>".to_owned() } else { format!("{}{unit}", plain(value)) }
    };
    if target.has("averageUtilization") {
        let now = or_unknown(current.at("averageUtilization"), "%");
        return format!("{label}{now}/{}%", target.plain("averageUtilization"));
    }
    if target.has("averageValue") {
        let average = if matches!(field, "object" | "external") { " (avg)" } else { "" };
        return format!(
            "{label}{}/{}{average}",
            or_unknown(current.at("averageValue"), ""),
            target.plain("averageValue")
        );
    }
    if target.has("value") {
        return format!("{label}{}/{}", or_unknown(current.at("value"), ""), target.plain("value"));
    }
    format!("{label}<unknown>/<auto>")
}

fn describe(autoscaler: &Value, world: &World, page: &mut Page) {
    let (spec, status) = (autoscaler.at("spec"), autoscaler.at("status"));
    let target = spec.at("scaleTargetRef");
    line!(page, 0, "Name:\t{}", autoscaler.text("metadata.name"));
    line!(page, 0, "Namespace:\t{}", autoscaler.text("metadata.namespace"));
    page.labels_and_annotations(autoscaler);
    line!(page, 0, "CreationTimestamp:\t{}", date(autoscaler.at("metadata.creationTimestamp")));
    line!(page, 0, "Reference:\t{}/{}", target.text("kind"), target.text("name"));
    page.line(0, "Metrics:\t( current / target )");
    for (number, metric) in spec.list("metrics").iter().enumerate() {
        page.line(1, &row(metric, status.list("currentMetrics").get(number).unwrap_or(&Value::Null)));
    }
    let least = if spec.has("minReplicas") { spec.plain("minReplicas") } else { "<unset>".to_owned() };
    line!(page, 0, "Min replicas:\t{least}");
    line!(page, 0, "Max replicas:\t{}", spec.int("maxReplicas"));
    if spec.has("behavior") {
        page.line(0, "Behavior:");
        behaviour(page, "Scale Up", spec.at("behavior.scaleUp"));
        behaviour(page, "Scale Down", spec.at("behavior.scaleDown"));
    }
    let (current, desired) = (status.int("currentReplicas"), status.int("desiredReplicas"));
    line!(page, 0, "{} pods:\t{current} current / {desired} desired", target.text("kind"));
    conditions(autoscaler, page);
    page.events(autoscaler, world);
}

fn row(metric: &Value, status: &Value) -> String {
    let (field, what) = match metric.text("type") {
        "Resource" => ("resource", format!("resource {} on pods", metric.text("resource.name"))),
        "ContainerResource" => {
            let of = metric.at("containerResource");
            (
                "containerResource",
                format!("resource {} of container \"{}\" on pods", of.text("name"), of.text("container")),
            )
        }
        "Pods" => ("pods", format!("\"{}\" on pods", metric.text("pods.metric.name"))),
        "Object" => {
            let of = metric.at("object.describedObject");
            ("object", format!("\"{}\" on {}/{}", metric.text("object.metric.name"), of.text("kind"), of.text("name")))
        }
        "External" => ("external", format!("\"{}\"", metric.text("external.metric.name"))),
        other => return format!("<unknown metric type \"{other}\">"),
    };
    let (target, current) = (metric.at(field).at("target"), status.at(field).at("current"));
    let or_unknown = |value: String| if value.is_empty() { "<unknown>".to_owned() } else { value };
    if target.has("averageUtilization") {
        let now = match current.has("averageUtilization") {
            true => format!("{}% ({})", current.plain("averageUtilization"), current.plain("averageValue")),
            false => "<unknown>".to_owned(),
        };
        return format!("{what}  (as a percentage of request):\t{now} / {}%", target.plain("averageUtilization"));
    }
    let (kind, amount) =
        if target.has("averageValue") { ("target average value", "averageValue") } else { ("target value", "value") };
    let kind = if matches!(field, "object" | "external") { format!(" ({kind})") } else { String::new() };
    format!("{what}{kind}:\t{} / {}", or_unknown(current.plain(amount)), target.plain(amount))
}

fn behaviour(page: &mut Page, direction: &str, rules: &Value) {
    if rules.is_null() {
        return;
    }
    line!(page, 1, "{direction}:");
    if rules.has("stabilizationWindowSeconds") {
        line!(page, 2, "Stabilization Window: {} seconds", rules.int("stabilizationWindowSeconds"));
    }
    let policies = rules.list("policies");
    if policies.is_empty() {
        return;
    }
    let select = if rules.has("selectPolicy") { rules.text("selectPolicy") } else { "Max" };
    line!(page, 2, "Select Policy: {select}");
    page.line(2, "Policies:");
    for policy in policies {
        let (kind, value, period) = (policy.text("type"), policy.int("value"), policy.int("periodSeconds"));
        line!(page, 3, "- Type: {kind}\tValue: {value}\tPeriod: {period} seconds");
    }
}

fn conditions(autoscaler: &Value, page: &mut Page) {
    let conditions = autoscaler.list("status.conditions");
    if conditions.is_empty() {
        return;
    }
    page.line(0, "Conditions:");
    page.line(1, "Type\tStatus\tReason\tMessage");
    page.line(1, "----\t------\t------\t-------");
    for condition in conditions {
        let (kind, status) = (condition.text("type"), condition.text("status"));
        line!(page, 1, "{kind}\t{status}\t{}\t{}", condition.text("reason"), condition.text("message"));
    }
}
