//! HorizontalPodAutoscalers, which set the number of a workload's pods from metrics.
//!
//! Manifests can use the API versions `autoscaling/v2` and `autoscaling/v1`. Objects are stored and
//! shown in the first one.

mod print;
mod strategy;
mod validation;

use clustersim_base::{Name, Time};
use serde::de::IntoDeserializer;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::condition::Condition;
use crate::intake::Strategy;
use crate::meta::{Meta, empty, zero};
use crate::print::Printer;
use crate::quantity::Quantity;
use crate::resource::{ManifestChecker, Names, Resource};
use crate::selector::LabelSelector;
use crate::shared::List;
use crate::validation::Violation;
use crate::{Key, Kind};

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct HorizontalPodAutoscaler {
    #[serde(rename = "metadata")]
    pub meta: Meta,
    pub spec: AutoscalerSpec,
    pub status: AutoscalerStatus,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct AutoscalerSpec {
    /// The workload that is scaled, in the same namespace.
    pub scale_target_ref: TargetRef,
    /// The default is 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub min_replicas: Option<u64>,
    pub max_replicas: u64,
    /// The default is a CPU utilization of 80 %.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub metrics: List<Metric>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub behavior: Option<Behavior>,
    /// The only metric of `autoscaling/v1`. It becomes an entry of `metrics`.
    #[serde(rename = "targetCPUUtilizationPercentage", skip_serializing_if = "Option::is_none")]
    pub target_cpu_utilization: Option<u64>,
}

/// A reference to an object of the same namespace.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct TargetRef {
    #[serde(skip_serializing_if = "empty")]
    pub api_version: Name,
    pub kind: Name,
    pub name: Name,
}

/// A metric with its target in the spec, or with its current value in the status. The field that
/// belongs to `kind` is set.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Metric {
    #[serde(rename = "type", serialize_with = "write_kind", deserialize_with = "read_kind")]
    pub kind: MetricKind,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resource: Option<ResourceMetric>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub container_resource: Option<ResourceMetric>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pods: Option<NamedMetric>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub object: Option<NamedMetric>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub external: Option<NamedMetric>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub enum MetricKind {
    /// Only in a status: the metric has no value. Written as an empty text, as by the controller.
    #[default]
    #[serde(skip)]
    Unknown,
    /// The CPU or memory of all containers of the pods.
    Resource,
    /// The same, but only of one container of each pod.
    ContainerResource,
    /// A metric that each pod has.
    Pods,
    /// A metric of one object, such as the requests to a Service.
    Object,
    /// A metric of something outside the cluster.
    External,
}

fn write_kind<S: Serializer>(kind: &MetricKind, serializer: S) -> Result<S::Ok, S::Error> {
    if *kind == MetricKind::Unknown { serializer.serialize_str("") } else { kind.serialize(serializer) }
}

fn read_kind<'de, D: Deserializer<'de>>(deserializer: D) -> Result<MetricKind, D::Error> {
    let text = String::deserialize(deserializer)?;
    if text.is_empty() { Ok(MetricKind::Unknown) } else { MetricKind::deserialize(text.into_deserializer()) }
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ResourceMetric {
    /// `cpu` or `memory`.
    pub name: Name,
    /// Only for the kind `ContainerResource`.
    #[serde(skip_serializing_if = "empty")]
    pub container: Name,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub target: Option<MetricValue>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub current: Option<MetricValue>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct NamedMetric {
    /// Only for the kind `Object`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub described_object: Option<TargetRef>,
    pub metric: MetricIdentifier,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub target: Option<MetricValue>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub current: Option<MetricValue>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct MetricIdentifier {
    pub name: Name,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub selector: Option<LabelSelector>,
}

/// A target or a current value. One of the amounts is set; for a utilization also the average
/// value.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct MetricValue {
    /// Only for targets.
    #[serde(rename = "type", skip_serializing_if = "Option::is_none")]
    pub kind: Option<TargetKind>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub value: Option<Quantity>,
    /// Per pod.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub average_value: Option<Quantity>,
    /// Usage in per cent of the pods' requests.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub average_utilization: Option<u64>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum TargetKind {
    Utilization,
    Value,
    AverageValue,
}

/// How fast the number of pods may change.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Behavior {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub scale_up: Option<ScalingRules>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub scale_down: Option<ScalingRules>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ScalingRules {
    /// The default is 0 for scaling up, and the controller's setting for scaling down.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stabilization_window_seconds: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub select_policy: Option<SelectPolicy>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub policies: Option<List<ScalingPolicy>>,
    /// By how much a metric may exceed its target, or fall below it, as a share of the target. The
    /// default is the controller's setting.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tolerance: Option<Quantity>,
}

/// Which of several policies applies.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum SelectPolicy {
    /// The one that allows the largest change.
    Max,
    /// The one that allows the smallest change.
    Min,
    /// None: the number of pods doesn't change in this direction.
    Disabled,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ScalingPolicy {
    #[serde(rename = "type")]
    pub kind: PolicyKind,
    pub value: u64,
    pub period_seconds: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum PolicyKind {
    Pods,
    Percent,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct AutoscalerStatus {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_scale_time: Option<Time>,
    #[serde(skip_serializing_if = "zero")]
    pub current_replicas: u64,
    pub desired_replicas: u64,
    pub current_metrics: Option<List<Metric>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub conditions: List<Condition>,
}

/// The policies of a behaviour without own ones (k/k `pkg/apis/autoscaling/v2/defaults.go`).
const PERIOD_SECONDS: u64 = 15;
const PODS_UP: ScalingPolicy = ScalingPolicy { kind: PolicyKind::Pods, value: 4, period_seconds: PERIOD_SECONDS };
const DOUBLE: ScalingPolicy = ScalingPolicy { kind: PolicyKind::Percent, value: 100, period_seconds: PERIOD_SECONDS };

/// The default target for a HorizontalPodAutoscaler without metrics, in per cent (`defaults.go`).
const DEFAULT_CPU_UTILIZATION: u64 = 80;

impl ScalingRules {
    fn complete(&mut self, policies: &[ScalingPolicy]) {
        self.select_policy.get_or_insert(SelectPolicy::Max);
        self.policies.get_or_insert_with(|| policies.iter().cloned().collect());
    }
}

impl Behavior {
    /// Sets the values that the API server sets.
    pub fn set_defaults(&mut self) {
        let up = self.scale_up.get_or_insert_default();
        up.stabilization_window_seconds.get_or_insert(0);
        up.complete(&[PODS_UP, DOUBLE]);
        self.scale_down.get_or_insert_default().complete(&[DOUBLE]);
    }
}

impl Metric {
    /// The metric of `autoscaling/v1`.
    fn cpu_utilization(percent: u64) -> Metric {
        let target = MetricValue {
            kind: Some(TargetKind::Utilization),
            average_utilization: Some(percent),
            ..Default::default()
        };
        let resource = ResourceMetric { name: "cpu".into(), target: Some(target), ..ResourceMetric::default() };
        Metric { kind: MetricKind::Resource, resource: Some(resource), ..Metric::default() }
    }
}

impl HorizontalPodAutoscaler {
    /// The key of the workload that the autoscaler scales. `None` if its kind can't be scaled.
    pub fn target(&self) -> Option<Key> {
        let target = &self.spec.scale_target_ref;
        let kind = Kind::find(&target.api_version, &target.kind).filter(|kind| kind.is_scalable())?;
        Some(Key::new(kind, &self.meta.namespace, &target.name))
    }
}

impl Resource for HorizontalPodAutoscaler {
    const NAMES: Names = Names {
        kind: "HorizontalPodAutoscaler",
        plural: "horizontalpodautoscalers",
        short: &["hpa"],
        api_version: "autoscaling/v2",
        namespaced: true,
        subresources: &["status"],
        in_all: true,
    };
    /// Only some releases count them: see [`Kind::has_generation_in`].
    const GENERATION: Option<fn(&Self, &Self) -> bool> = Some(|old, new| old.spec != new.spec);
    const STRATEGY: Strategy = strategy::STRATEGY;
    const OLDER_VERSIONS: &'static [&'static str] = &["autoscaling/v1"];
    const ONLY_FROM_USERS: bool = true;
    const PRINTER: Printer = print::PRINTER;
    const STATUS: Option<fn(&mut HorizontalPodAutoscaler, &HorizontalPodAutoscaler)> =
        Some(|autoscaler, from| autoscaler.status.clone_from(&from.status));

    fn check_manifest(checker: &mut impl ManifestChecker) -> bool {
        let version = if checker.is_of_version("autoscaling/v1") { "autoscaling/v1" } else { Self::NAMES.api_version };
        let accepted = checker.upstream(version, Self::NAMES.kind);
        checker.ours::<HorizontalPodAutoscaler>(None);
        accepted
    }

    fn set_defaults(&mut self) {
        let spec = &mut self.spec;
        spec.min_replicas.get_or_insert(1);
        let old_style = spec.target_cpu_utilization.take();
        if spec.metrics.is_empty() {
            spec.metrics.push(Metric::cpu_utilization(old_style.unwrap_or(DEFAULT_CPU_UTILIZATION)));
        }
        if let Some(behavior) = &mut spec.behavior {
            behavior.set_defaults();
        }
    }

    fn prepare_create(&mut self, _now: Time) {
        self.status = AutoscalerStatus::default();
    }

    fn validate(&self, found: &mut Vec<Violation>) {
        validation::spec(&self.spec, found);
    }

    fn conditions_mut(&mut self) -> Option<&mut List<Condition>> {
        Some(&mut self.status.conditions)
    }

    fn size(&self) -> usize {
        1500
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{Metric, MetricKind};
    use crate::{Kind, Object};

    #[test]
    fn an_object_of_version_1_gets_the_metric_of_version_2() {
        let manifest = json!({
            "metadata": { "name": "web", "namespace": "default" },
            "spec": {
                "scaleTargetRef": { "apiVersion": "apps/v1", "kind": "Deployment", "name": "web" },
                "maxReplicas": 5, "targetCPUUtilizationPercentage": 60
            }
        });
        let mut object = Object::from_json_as(Kind::HorizontalPodAutoscaler, manifest).unwrap();
        object.set_defaults();
        let spec = &object.to_json()["spec"];
        let target = json!({ "type": "Utilization", "averageUtilization": 60 });
        assert_eq!(spec["metrics"], json!([{ "type": "Resource", "resource": { "name": "cpu", "target": target } }]));
        assert_eq!((&spec["minReplicas"], spec.get("targetCPUUtilizationPercentage")), (&json!(1), None));
        // The controller writes an empty type for a metric without a value.
        let status = json!([{ "type": "" }]);
        let metrics: Vec<Metric> = serde_json::from_value(status.clone()).unwrap();
        assert_eq!((metrics[0].kind, json!(metrics)), (MetricKind::Unknown, status));
        assert!(serde_json::from_value::<Metric>(json!({ "type": "Podz" })).is_err());
    }
}
