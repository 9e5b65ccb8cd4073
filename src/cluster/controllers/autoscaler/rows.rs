//! The facts about an autoscaler's metrics: the rows of `autoscaling.csv`.

use clustersim_base::Name;
use clustersim_objects::HorizontalPodAutoscaler;
use clustersim_objects::autoscaler::{Metric, MetricKind, MetricValue};
use clustersim_protocol::wire::fact::What;

use super::decision::{ScaleDecision, ScaleSize};

/// One fact per metric of the spec.
pub fn metric_facts(autoscaler: &HorizontalPodAutoscaler, decision: &ScaleDecision, size: ScaleSize) -> Vec<What> {
    let currents = decision.status.current_metrics.as_ref();
    let wanted = decision.rescale.as_ref().map_or(size.desired, |(wanted, _)| *wanted);
    let row = |(index, metric): (usize, &Metric)| {
        let (name, target, _) = parts(metric);
        let current = currents.and_then(|currents| currents.get(index)).map(parts).and_then(|(_, _, current)| current);
        What::Autoscaled {
            metric: name,
            current: current.map_or_else(Name::default, amount),
            target: target.map_or_else(Name::default, amount),
            replicas: size.desired,
            wanted,
            limited_by: decision.limited_by.into(),
        }
    };
    autoscaler.spec.metrics.iter().enumerate().map(row).collect()
}

/// The name, the target and the current value of a metric.
fn parts(metric: &Metric) -> (Name, Option<&MetricValue>, Option<&MetricValue>) {
    let resource = match metric.kind {
        MetricKind::Resource => &metric.resource,
        MetricKind::ContainerResource => &metric.container_resource,
        MetricKind::Unknown | MetricKind::Pods | MetricKind::Object | MetricKind::External => &None,
    };
    if let Some(source) = resource {
        let name = match source.container.is_empty() {
            true => source.name.clone(),
            false => format!("{} of {}", source.name, source.container).into(),
        };
        return (name, source.target.as_ref(), source.current.as_ref());
    }
    let named = metric.pods.as_ref().or(metric.object.as_ref()).or(metric.external.as_ref());
    named.map_or((Name::default(), None, None), |source| {
        (source.metric.name.clone(), source.target.as_ref(), source.current.as_ref())
    })
}

/// `57%`, `200m` or `100Mi`.
fn amount(value: &MetricValue) -> Name {
    let quantity = value.value.or(value.average_value);
    match (value.average_utilization, quantity) {
        (Some(percent), _) => format!("{percent}%").into(),
        (None, Some(quantity)) => quantity.to_string().into(),
        (None, None) => Name::default(),
    }
}
