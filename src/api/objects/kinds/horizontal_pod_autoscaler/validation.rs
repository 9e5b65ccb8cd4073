//! The rules for autoscalers (k/k `pkg/apis/autoscaling/validation/validation.go`).

use super::{AutoscalerSpec, Metric, MetricKind, MetricValue, ScalingRules};
use crate::validation::{Flaw, Violation, Violations};

/// The longest stabilization window, in seconds.
const WINDOW_MAX: u64 = 3600;
/// The longest period of a policy, in seconds.
const PERIOD_MAX: u64 = 1800;

pub fn spec(spec: &AutoscalerSpec, found: &mut Vec<Violation>) {
    // Without pods, only these metrics have values.
    let can_wake = spec.metrics.iter().any(|metric| matches!(metric.kind, MetricKind::Object | MetricKind::External));
    if spec.min_replicas == Some(0) && !can_wake {
        found.forbidden(
            "spec.metrics",
            "must specify at least one Object or External metric to support scaling to zero replicas",
        );
    }
    if spec.max_replicas < 1 {
        found.invalid("spec.maxReplicas", spec.max_replicas, "must be greater than 0");
    } else if spec.min_replicas.is_some_and(|least| least > spec.max_replicas) {
        let why = "must be greater than or equal to `minReplicas`";
        found.invalid("spec.maxReplicas", spec.max_replicas, why);
    }
    for (field, value) in [("kind", &spec.scale_target_ref.kind), ("name", &spec.scale_target_ref.name)] {
        found.require_if(value.is_empty(), format!("spec.scaleTargetRef.{field}"), "");
    }
    for (index, metric) in spec.metrics.iter().enumerate() {
        self::metric(metric, &format!("spec.metrics[{index}]"), found);
    }
    if let Some(behavior) = &spec.behavior {
        for (field, rules) in [("scaleUp", &behavior.scale_up), ("scaleDown", &behavior.scale_down)] {
            if let Some(given) = rules {
                self::rules(given, &format!("spec.behavior.{field}"), found);
            }
        }
    }
}

fn metric(metric: &Metric, at: &str, found: &mut Vec<Violation>) {
    let (field, name, value) = match metric.kind {
        MetricKind::Unknown => {
            let why = "must specify a metric source type";
            return found.required(format!("{at}.type"), why);
        }
        MetricKind::Resource | MetricKind::ContainerResource => {
            let (field, source) = match metric.kind {
                MetricKind::Resource => ("resource", &metric.resource),
                _ => ("containerResource", &metric.container_resource),
            };
            if field == "containerResource" && source.as_ref().is_some_and(|source| source.container.is_empty()) {
                found.required(format!("{at}.{field}.container"), "");
            }
            (field, source.as_ref().map(|source| ("name", &source.name)), source.as_ref().map(|source| &source.target))
        }
        MetricKind::Pods | MetricKind::Object | MetricKind::External => {
            let (field, source) = match metric.kind {
                MetricKind::Pods => ("pods", &metric.pods),
                MetricKind::Object => ("object", &metric.object),
                _ => ("external", &metric.external),
            };
            let name = source.as_ref().map(|source| ("metric.name", &source.metric.name));
            (field, name, source.as_ref().map(|source| &source.target))
        }
    };
    let (Some((name_field, name)), Some(target)) = (name, value) else {
        let why = "must populate information for the given metric source";
        return found.required(format!("{at}.{field}"), why);
    };
    found.require_if(name.is_empty(), format!("{at}.{field}.{name_field}"), "");
    let at = format!("{at}.{field}.target");
    let Some(target) = target else { return found.required(at, "") };
    amounts(metric.kind, target, &at, found);
}

/// Each kind of metric allows other amounts as its target.
fn amounts(kind: MetricKind, target: &MetricValue, at: &str, found: &mut Vec<Violation>) {
    let (utilization, average, value) =
        (target.average_utilization.is_some(), target.average_value.is_some(), target.value.is_some());
    let is_valid = match kind {
        MetricKind::Unknown => true,
        MetricKind::Resource | MetricKind::ContainerResource => utilization != average,
        MetricKind::Pods => average,
        MetricKind::Object | MetricKind::External => value != average,
    };
    if !is_valid {
        let expected = match kind {
            MetricKind::Resource | MetricKind::ContainerResource => "either averageUtilization or averageValue",
            MetricKind::Object | MetricKind::External => "either value or averageValue",
            MetricKind::Pods | MetricKind::Unknown => "averageValue",
        };
        found.add(Flaw::Required, at, format!("must set {expected}"));
    }
    if target.average_utilization == Some(0) {
        found.invalid(format!("{at}.averageUtilization"), 0, "must be greater than 0");
    }
    for (field, amount) in [("value", target.value), ("averageValue", target.average_value)] {
        if let Some(amount) = amount.filter(|amount| amount.is_negative() || amount.is_zero()) {
            found.invalid(format!("{at}.{field}"), amount.to_string(), "must be positive");
        }
    }
}

fn rules(rules: &ScalingRules, at: &str, found: &mut Vec<Violation>) {
    if let Some(window) = rules.stabilization_window_seconds.filter(|window| *window > WINDOW_MAX) {
        let why = format!("must be less than or equal to {WINDOW_MAX}");
        found.invalid(format!("{at}.stabilizationWindowSeconds"), window, &why);
    }
    if let Some(tolerance) = rules.tolerance.filter(|tolerance| tolerance.is_negative()) {
        let why = "must be greater than or equal to 0";
        found.invalid(format!("{at}.tolerance"), tolerance.to_string(), why);
    }
    let Some(policies) = &rules.policies else { return };
    found.require_if(policies.is_empty(), format!("{at}.policies"), "must specify at least one Policy");
    for (index, policy) in policies.iter().enumerate() {
        let at = format!("{at}.policies[{index}]");
        for (field, value) in [("value", policy.value), ("periodSeconds", policy.period_seconds)] {
            if value == 0 {
                found.invalid(format!("{at}.{field}"), value, "must be greater than zero");
            }
        }
        if policy.period_seconds > PERIOD_MAX {
            let why = format!("must be less than or equal to {PERIOD_MAX}");
            found.invalid(format!("{at}.periodSeconds"), policy.period_seconds, &why);
        }
    }
}
