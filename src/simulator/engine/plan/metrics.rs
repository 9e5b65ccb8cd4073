//! What a plan says about the metrics of autoscalers, in the form in which their controller needs
//! it.

use clustersim_controllers::autoscaler::metrics::{MetricSources, RequestSource, WorkloadUsage};

use super::Plan;

pub fn metric_sources(plan: &Plan) -> MetricSources {
    let usage = plan.behaviours.iter().map(|(workload, behaviour)| {
        let containers = behaviour.containers.iter().map(|(name, own)| (name.clone(), own.usage.clone())).collect();
        (workload.clone(), WorkloadUsage { default: behaviour.usage.clone(), containers })
    });
    let traffic = plan.traffic.iter().map(|source| RequestSource {
        service: source.service.clone(),
        rate_milli: source.rate_milli,
        start: source.start,
        end: source.end,
    });
    MetricSources { start: plan.start, usage: usage.collect(), traffic: traffic.collect(), named: plan.metrics.clone() }
}
