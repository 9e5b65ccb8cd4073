//! Lowers `metrics`, and checks that each autoscaler has values for its metrics.

use std::collections::BTreeMap;
use std::ops::Bound;

use clustersim_base::{Name, SortedMap};
use clustersim_manifest::Concern;
use clustersim_objects::autoscaler::{Metric, MetricKind, ResourceMetric};
use clustersim_objects::{Container, HorizontalPodAutoscaler, Key, Kind, Quantity, Resource};
use clustersim_simulator::engine::plan::{self, NamedSource, behaviour_of};

use crate::file;
use crate::lower::{Lowering, at};

impl Lowering<'_> {
    pub fn metrics(&mut self, written: &SortedMap<String, file::NamedMetric>) -> BTreeMap<Name, NamedSource> {
        let mut metrics = BTreeMap::new();
        for (name, metric) in written {
            let path = at("metrics", name);
            let source = match metric {
                file::NamedMetric::Constant(value) => {
                    NamedSource::Level(self.usage(&file::Usage::Constant(*value), &path, Quantity::milli_value))
                }
                file::NamedMetric::Curve(points) => {
                    NamedSource::Level(self.usage(&file::Usage::Curve(points.clone()), &path, Quantity::milli_value))
                }
                file::NamedMetric::Requests(to) => {
                    let path = at(&at(&path, "requests"), "service");
                    NamedSource::Requests(self.workload_key(&to.service, &to.namespace, &path, &[Kind::Service]))
                }
            };
            metrics.insert(Name::new(name), source);
        }
        metrics
    }

    /// Warns about metrics without a value. A metric that names requests gets those of the traffic.
    pub fn autoscalers(
        &mut self,
        behaviours: &BTreeMap<Name, plan::Behaviour>,
        traffic: &[plan::Traffic],
        metrics: &mut BTreeMap<Name, NamedSource>,
    ) {
        let mut warnings = Vec::new();
        for object in self.objects.values() {
            let Some(autoscaler) = object.as_horizontal_pod_autoscaler() else { continue };
            let mut autoscaler = autoscaler.clone();
            autoscaler.set_defaults();
            for metric in &*autoscaler.spec.metrics {
                let of_containers = |resource: &Option<ResourceMetric>| {
                    let request = self.without_request(&autoscaler, resource);
                    request.or_else(|| self.without_usage(&autoscaler, resource, behaviours))
                };
                warnings.extend(match metric.kind {
                    MetricKind::Unknown => None,
                    MetricKind::Resource => of_containers(&metric.resource),
                    MetricKind::ContainerResource => of_containers(&metric.container_resource),
                    MetricKind::Pods | MetricKind::Object | MetricKind::External => {
                        without_value(&autoscaler, metric, traffic, metrics)
                    }
                });
            }
        }
        for (field, message) in warnings {
            self.warn(Concern::Mistake, field, message);
        }
    }

    /// The warning for a target in per cent of requests, if a container has no such request.
    fn without_request(
        &self,
        autoscaler: &HorizontalPodAutoscaler,
        metric: &Option<ResourceMetric>,
    ) -> Option<(&'static str, String)> {
        let metric = metric.as_ref()?;
        metric.target.as_ref()?.average_utilization?;
        let target = &autoscaler.spec.scale_target_ref;
        let kind = Kind::find(&target.api_version, &target.kind)?;
        let workload = self.objects.get(&Key::new(kind, &autoscaler.meta.namespace, &target.name))?;
        // A LimitRange can set default requests.
        let from = self.objects.range::<str>((Bound::Included(Kind::LimitRange.prefix().as_str()), Bound::Unbounded));
        let mut ranges = from.map(|(key, _)| key).take_while(|key| key.kind() == Kind::LimitRange);
        if ranges.any(|key| *key.namespace() == *autoscaler.meta.namespace) {
            return None;
        }
        let resource = metric.name.as_str();
        let without = |container: &&Container| {
            let resources = &container.resources;
            (metric.container.is_empty() || container.name == metric.container)
                && !resources.requests.contains_key(resource)
                && !resources.limits.contains_key(resource)
        };
        let container = &workload.pod_spec()?.containers.iter().find(without)?.name;
        let (name, workload) = (&autoscaler.meta.name, &target.name);
        let message = format!(
            "the autoscaler \"{name}\" can't act: its target is a percentage of requests, and the container \
             \"{container}\" of \"{workload}\" has no {resource} request"
        );
        Some(("workload", message))
    }

    /// The warning for the CPU or memory of containers whose behaviour doesn't state it.
    fn without_usage(
        &self,
        autoscaler: &HorizontalPodAutoscaler,
        metric: &Option<ResourceMetric>,
        behaviours: &BTreeMap<Name, plan::Behaviour>,
    ) -> Option<(&'static str, String)> {
        let metric = metric.as_ref()?;
        let target = &autoscaler.spec.scale_target_ref;
        let kind = Kind::find(&target.api_version, &target.kind)?;
        let key = Key::new(kind, &autoscaler.meta.namespace, &target.name);
        let workload = self.objects.get(&key)?;
        let behaviour = behaviour_of(behaviours, key.namespace(), key.name());
        let is_stated = |container: &Name| {
            let behaviour = behaviour.map(|behaviour| behaviour.containers.get(container).unwrap_or(behaviour));
            behaviour.is_some_and(|behaviour| match metric.name.as_str() {
                "cpu" => behaviour.usage.cpu.is_some(),
                "memory" => behaviour.usage.memory.is_some(),
                _ => false,
            })
        };
        let names = workload.pod_spec()?.containers.iter().map(|container| &container.name);
        let mut counted = names.filter(|name| metric.container.is_empty() || **name == metric.container);
        let container = counted.find(|name| !is_stated(name))?;
        let (resource, name, workload) = (&metric.name, &autoscaler.meta.name, &target.name);
        let message = format!(
            "the autoscaler \"{name}\" has no {resource} metrics: \"{resource}\" is not given for the container \
             \"{container}\" of \"{workload}\""
        );
        Some(("behaviours", message))
    }
}

/// Completes a named metric that the scenario doesn't state, and returns the warning about it.
fn without_value(
    autoscaler: &HorizontalPodAutoscaler,
    metric: &Metric,
    traffic: &[plan::Traffic],
    metrics: &mut BTreeMap<Name, NamedSource>,
) -> Option<(&'static str, String)> {
    let source = metric.pods.as_ref().or(metric.object.as_ref()).or(metric.external.as_ref())?;
    let name = &source.metric.name;
    if metrics.contains_key(name) {
        return None;
    }
    let described = source.described_object.as_ref().filter(|object| object.kind == "Service");
    let service = described.map(|object| Key::new(Kind::Service, &autoscaler.meta.namespace, &object.name));
    let has_traffic = match (&service, metric.kind) {
        (Some(service), _) => traffic.iter().any(|source| source.service == *service),
        (None, MetricKind::Pods) => !traffic.is_empty(),
        (None, _) => false,
    };
    if has_traffic && name.contains("requests") {
        let to = service.as_ref().map_or_else(String::new, |service| format!(" to the Service \"{}\"", service.name()));
        metrics.insert(name.clone(), NamedSource::Requests(service));
        let message = format!("\"{name}\" is not given: the requests per second of \"traffic\"{to} are used");
        return Some(("metrics", message));
    }
    let autoscaler = &autoscaler.meta.name;
    Some(("metrics", format!("the autoscaler \"{autoscaler}\" has no value for its metric: \"{name}\" is not given")))
}
