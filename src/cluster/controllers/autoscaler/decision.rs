//! One sync of an autoscaler as a pure function: from the size of its target, the pods and the
//! metrics to the new size and status (k/k `pkg/controller/podautoscaler/horizontal.go`).

use std::cmp::Ordering;

use clustersim_base::{Duration, Time};
use clustersim_objects::autoscaler::{
    AutoscalerStatus, Metric, MetricKind, MetricValue, NamedMetric, ResourceMetric, ScalingRules,
};
use clustersim_objects::{Condition, Conditions, HorizontalPodAutoscaler, LabelSelector, List, Pod, Quantity};

use super::limits::{self, Bounds, Limited, Memory};
use super::replicas::{self, PerPodTarget, Proposal, Sample, Settings, requests};

/// The size of a workload, as its subresource `scale` has it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ScaleSize {
    pub desired: u64,
    /// According to the workload's status.
    pub observed: u64,
}

/// The current value of a metric.
#[derive(Clone, Debug)]
pub enum MetricReading {
    /// For each pod.
    Pods(Vec<Option<Sample>>),
    /// As a whole, in thousandths.
    Total(i64),
}

/// What a decision depends on, apart from the memory.
pub struct View<'a> {
    pub autoscaler: &'a HorizontalPodAutoscaler,
    pub size: ScaleSize,
    /// The pods that the selector of the target matches.
    pub pods: &'a [&'a Pod],
    /// The metrics of the spec in its order, or why there is no value.
    pub measured: &'a [Result<MetricReading, String>],
    /// Why the pods can't be scaled: the reason of the condition, and the message.
    pub problem: Option<(&'static str, String)>,
    pub settings: &'a Settings,
    pub now: Time,
}

/// A problem that users should see, as an event of the autoscaler.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ScaleWarning {
    pub reason: &'static str,
    pub message: String,
}

/// The result of a sync.
#[derive(Clone, Debug)]
pub struct ScaleDecision {
    /// The new size, if it changes, and the reason.
    pub rescale: Option<(u64, String)>,
    pub status: AutoscalerStatus,
    pub warnings: Vec<ScaleWarning>,
    /// What keeps the size from being the one that the metrics ask for. Empty if nothing does.
    pub limited_by: &'static str,
}

/// What prevented a metric from being computed.
struct Failure {
    notice: ScaleWarning,
    /// The message with its context.
    full: String,
}

pub fn decide(view: &View, memory: &mut Memory) -> ScaleDecision {
    let spec = &view.autoscaler.spec;
    let current = view.size.desired;
    let bounds = Bounds { least: spec.min_replicas.unwrap_or(1), most: spec.max_replicas };
    let mut status = view.autoscaler.status.clone();
    let now = view.now;
    set(&mut status, "AbleToScale", true, "SucceededGetScale", GOT_SCALE, now);
    let mut decision = ScaleDecision { rescale: None, status, warnings: Vec::new(), limited_by: "" };
    let wanted = if current == 0 && bounds.least != 0 {
        let why = "scaling is disabled since the replica count of the target is zero";
        set(&mut decision.status, "ScalingActive", false, "ScalingDisabled", why, now);
        decision.status.current_metrics = None;
        None
    } else if current > bounds.most {
        decision.status.current_metrics = None;
        decision.limited_by = "TooManyReplicas";
        Some((bounds.most, "Current number of replicas above Spec.MaxReplicas".to_owned()))
    } else if current < bounds.least {
        decision.status.current_metrics = None;
        decision.limited_by = "TooFewReplicas";
        Some((bounds.least, "Current number of replicas below Spec.MinReplicas".to_owned()))
    } else {
        let Some((proposed, metric)) = propose(view, &mut decision) else {
            decision.status.current_replicas = current;
            return decision;
        };
        let reason = match proposed.cmp(&current) {
            Ordering::Greater => format!("{metric} above target"),
            Ordering::Less => "All metrics below target".to_owned(),
            // An earlier proposal changes the size. Upstream gives no reason.
            Ordering::Equal => String::new(),
        };
        Some((limit(view, proposed, bounds, memory, &mut decision), reason))
    };
    decision.rescale = wanted.filter(|(wanted, _)| *wanted != current);
    decision.status.current_replicas = current;
    decision.status.desired_replicas = decision.rescale.as_ref().map_or(current, |(wanted, _)| *wanted);
    decision
}

const GOT_SCALE: &str = "the HPA controller was able to get the target's current scale";

/// The status after the new size was written.
pub fn rescaled(status: &mut AutoscalerStatus, size: u64, now: Time) {
    let message = format!("the HPA controller was able to update the target scale to {size}");
    set(status, "AbleToScale", true, "SucceededRescale", message, now);
    status.last_scale_time = Some(now.truncate_to_second());
}

pub fn set(
    status: &mut AutoscalerStatus,
    kind: &'static str,
    holds: bool,
    reason: &'static str,
    message: impl Into<String>,
    now: Time,
) {
    let (condition, message) = (Condition::new(kind, holds, reason, now), message.into());
    status.conditions.set(Condition { message: message.into(), ..condition });
}

/// The largest size that a metric asks for, and the name of this metric. `None` if there is none,
/// or if a metric without a value might have prevented a smaller size.
fn propose(view: &View, decision: &mut ScaleDecision) -> Option<(u64, String)> {
    let metrics = &view.autoscaler.spec.metrics;
    let now = view.now;
    if let Some((reason, message)) = view.problem.clone() {
        set(&mut decision.status, "ScalingActive", false, reason, message.clone(), now);
        decision.warnings.push(ScaleWarning { reason, message: message.clone() });
        decision.warnings.push(ScaleWarning { reason: FAILED, message: message.clone() });
        return None;
    }
    let (mut best, mut failures) = (None::<(u64, String)>, Vec::new());
    let mut statuses = List::default();
    for (metric, measured) in metrics.iter().zip(view.measured) {
        match of_metric(view, metric, measured) {
            Ok((proposal, name)) => {
                statuses.push(current(metric, &proposal));
                if best.as_ref().is_none_or(|(most, _)| *most == 0 || proposal.replicas > *most) {
                    best = Some((proposal.replicas, name));
                }
            }
            Err(failure) => {
                statuses.push(Metric::default());
                decision.warnings.push(failure.notice.clone());
                failures.push(failure);
            }
        }
    }
    decision.status.current_metrics = Some(statuses);
    let shrinks = best.as_ref().is_none_or(|(replicas, _)| *replicas < view.size.desired);
    if let Some(first) = failures.first().filter(|_| shrinks) {
        let message = format!("the HPA was unable to compute the replica count: {}", first.notice.message);
        set(&mut decision.status, "ScalingActive", false, first.notice.reason, message, now);
        let (invalid, all) = (failures.len(), metrics.len());
        let message =
            format!("invalid metrics ({invalid} invalid out of {all}), {}{}", super::failure::FIRST_ERROR, first.full);
        decision.warnings.push(ScaleWarning { reason: FAILED, message });
        return None;
    }
    let (_, name) = best.as_ref()?;
    let message = format!("the HPA was able to successfully calculate a replica count from {name}");
    set(&mut decision.status, "ScalingActive", true, "ValidMetricFound", message, now);
    best
}

const FAILED: &str = "FailedComputeMetricsReplicas";

/// Applies the stabilization window, the rates and the bounds to a proposal.
fn limit(view: &View, proposed: u64, bounds: Bounds, memory: &mut Memory, decision: &mut ScaleDecision) -> u64 {
    let (current, now) = (view.size.desired, view.now);
    let default = view.settings.downscale_stabilization;
    let (stable, limited) = match &view.autoscaler.spec.behavior {
        None => {
            let stable = limits::highest(memory, proposed, default, now);
            (stable, limits::simple(current, stable, bounds))
        }
        Some(behavior) => {
            let window = |rules: &Option<ScalingRules>, default: Duration| {
                let seconds = rules.as_ref().and_then(|rules| rules.stabilization_window_seconds);
                seconds.map_or(default, Duration::from_secs)
            };
            let windows = [window(&behavior.scale_up, Duration::ZERO), window(&behavior.scale_down, default)];
            let stable = limits::stabilized(memory, current, proposed, windows, now);
            (stable, limits::by_rate(memory, current, stable, bounds, behavior, now))
        }
    };
    memory.propose(now, proposed);
    let status = &mut decision.status;
    if stable == proposed {
        set(status, "AbleToScale", true, "ReadyForNewScale", "recommended size matches current size", now);
    } else {
        let (reason, message) = if view.autoscaler.spec.behavior.is_some() && proposed >= current {
            (
                "ScaleUpStabilized",
                "recent recommendations were lower than current one, applying the lowest recent recommendation",
            )
        } else {
            (
                "ScaleDownStabilized",
                "recent recommendations were higher than current one, applying the highest recent recommendation",
            )
        };
        set(status, "AbleToScale", true, reason, message, now);
        decision.limited_by = reason;
    }
    let Limited { replicas, reason, message } = limited;
    set(status, "ScalingLimited", replicas != stable, reason, message, now);
    if replicas != stable {
        decision.limited_by = reason;
    }
    replicas
}

/// The size that one metric asks for, and its name in messages.
fn of_metric(
    view: &View,
    metric: &Metric,
    measured: &Result<MetricReading, String>,
) -> Result<(Proposal, String), Failure> {
    let (settings, now) = (view.settings, view.now);
    let fail = |reason: &'static str, context: String, message: String| {
        let full = format!("{context}: {message}");
        Failure { notice: ScaleWarning { reason, message }, full }
    };
    let unknown = || {
        let message = "unknown metric source type \"\"".to_owned();
        Failure { notice: ScaleWarning { reason: "InvalidMetricSourceType", message: message.clone() }, full: message }
    };
    match metric.kind {
        MetricKind::Unknown => Err(unknown()),
        MetricKind::Resource | MetricKind::ContainerResource => {
            let of_container = metric.kind == MetricKind::ContainerResource;
            let source = if of_container { &metric.container_resource } else { &metric.resource };
            let (source, target) =
                source.as_ref().and_then(|it| Some((it, it.target.as_ref()?))).ok_or_else(unknown)?;
            let (resource, container) = (&source.name, of_container.then_some(source.container.as_str()));
            let requests = requests(view.pods, resource, container);
            let (wanted, what) = match (target.average_value, target.average_utilization) {
                (Some(average), _) => (PerPodTarget::Average(average.milli_value()), "usage"),
                (None, percent) => (
                    PerPodTarget::Utilization { percent: percent.unwrap_or(0).max(1), requests: &requests },
                    "utilization",
                ),
            };
            let samples =
                per_pod(measured).map_err(|why| format!("unable to get metrics for resource {resource}: {why}"));
            let proposal = samples.and_then(|samples| {
                let is_cpu = *resource == "cpu";
                replicas::for_pods(view.size.desired, view.pods, samples, &wanted, is_cpu, settings, now)
            });
            let proposal = proposal.map_err(|why| {
                let message = format!("failed to get {resource} {what}: {why}");
                match container {
                    None => fail(
                        "FailedGetResourceMetric",
                        format!("failed to get {resource} resource metric value"),
                        message,
                    ),
                    Some(container) => fail(
                        "FailedGetContainerResourceMetric",
                        format!("failed to get {container} container metric value"),
                        message,
                    ),
                }
            })?;
            let of = if of_container { " container" } else { "" };
            let name = match target.average_value {
                Some(_) => format!("{resource} resource"),
                None => format!("{resource}{of} resource utilization (percentage of request)"),
            };
            Ok((proposal, name))
        }
        MetricKind::Pods => {
            let (source, target) = named(&metric.pods).ok_or_else(unknown)?;
            let name = &source.metric.name;
            let wanted = PerPodTarget::Average(target.average_value.unwrap_or_default().milli_value());
            let samples = per_pod(measured).map_err(|why| format!("unable to get metric {name}: {why}"));
            let proposal = samples.and_then(|samples| {
                replicas::for_pods(view.size.desired, view.pods, samples, &wanted, false, settings, now)
            });
            let context = || "failed to get pods metric value".to_owned();
            let proposal = proposal.map_err(|why| fail("FailedGetPodsMetric", context(), why))?;
            Ok((proposal, format!("pods metric {name}")))
        }
        MetricKind::Object | MetricKind::External => {
            let is_object = metric.kind == MetricKind::Object;
            let (source, target) =
                named(if is_object { &metric.object } else { &metric.external }).ok_or_else(unknown)?;
            let name = &source.metric.name;
            let value = match measured {
                Ok(MetricReading::Total(value)) => Ok(*value),
                Ok(MetricReading::Pods(_)) => Err("the metric has no total".to_owned()),
                Err(why) => Err(why.clone()),
            };
            let proposal = value.and_then(|value| match (target.value, target.average_value) {
                (Some(target), _) => {
                    replicas::for_total(view.size.desired, view.pods, value, target.milli_value(), settings)
                }
                (None, average) => {
                    let average = average.unwrap_or_default().milli_value();
                    Ok(replicas::for_average(view.size.observed, value, average, settings))
                }
            });
            let described = source.described_object.clone().unwrap_or_default();
            let proposal = proposal.map_err(|why| {
                let namespace = &view.autoscaler.meta.namespace;
                match is_object {
                    true => {
                        let object = format!("{} {namespace}/{}", described.kind, described.name);
                        let message = format!("unable to get metric {name} on {object}: {why}");
                        let of_average = format!(": failed to get {name} object metric");
                        let inner = if target.value.is_some() { "" } else { of_average.as_str() };
                        fail("FailedGetObjectMetric", format!("failed to get object metric value{inner}"), message)
                    }
                    false => {
                        let metric = format!("{namespace}/{name}/{}", selector(&source.metric.selector));
                        let message = format!("unable to get external metric {metric}: {why}");
                        let inner = match target.value {
                            Some(_) => format!("failed to get external metric {name}"),
                            None => format!("failed to get {name} external metric"),
                        };
                        let context = format!("failed to get {name} external metric value: {inner}");
                        fail("FailedGetExternalMetric", context, message)
                    }
                }
            })?;
            let of_object = is_object && target.value.is_some();
            let name = match of_object {
                true => format!("{} metric {name}", described.kind),
                false => format!("external metric {name}({})", selector(&source.metric.selector)),
            };
            Ok((proposal, name))
        }
    }
}

fn per_pod(measured: &Result<MetricReading, String>) -> Result<&[Option<Sample>], String> {
    match measured {
        Ok(MetricReading::Pods(samples)) => Ok(samples),
        Ok(MetricReading::Total(_)) => Err("the metric has no values per pod".to_owned()),
        Err(why) => Err(why.clone()),
    }
}

fn named(source: &Option<NamedMetric>) -> Option<(&NamedMetric, &MetricValue)> {
    source.as_ref().and_then(|source| Some((source, source.target.as_ref()?)))
}

/// A selector as Go prints the pointer to one.
fn selector(selector: &Option<LabelSelector>) -> String {
    let Some(selector) = selector else { return "nil".to_owned() };
    let labels: String = selector.match_labels.iter().map(|(key, value)| format!("{key}: {value},")).collect();
    format!(
        "&LabelSelector{{MatchLabels:map[string]string{{{labels}}},MatchExpressions:[]LabelSelectorRequirement{{}},}}"
    )
}

/// The entry of a metric in the status.
fn current(metric: &Metric, proposal: &Proposal) -> Metric {
    let amount = Some(Quantity::from_milli(proposal.value_milli));
    let per_pod =
        MetricValue { average_value: amount, average_utilization: proposal.utilization, ..MetricValue::default() };
    let total = MetricValue { value: amount, ..MetricValue::default() };
    let resource = |source: &Option<ResourceMetric>| {
        source.as_ref().map(|source| ResourceMetric { target: None, current: Some(per_pod.clone()), ..source.clone() })
    };
    let named = |source: &Option<NamedMetric>| {
        source.as_ref().map(|source| {
            let is_total = source.target.as_ref().is_some_and(|target| target.value.is_some());
            let current = Some(if is_total { total.clone() } else { per_pod.clone() });
            NamedMetric { target: None, current, ..source.clone() }
        })
    };
    Metric {
        kind: metric.kind,
        resource: resource(&metric.resource),
        container_resource: resource(&metric.container_resource),
        pods: named(&metric.pods),
        object: named(&metric.object),
        external: named(&metric.external),
    }
}
