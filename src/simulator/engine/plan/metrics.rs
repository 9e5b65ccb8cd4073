//! What a plan says about the metrics of autoscalers, in the form in which their controller needs
//! it.

use clustersim_controllers::autoscaler::metrics::{GivenUsage, MetricSources, RequestSource};

use super::Plan;

pub fn metric_sources(plan: &Plan, given: GivenUsage) -> MetricSources {
    let usage = plan.behaviours.iter().map(|(workload, behaviour)| (workload.clone(), behaviour.usages()));
    let traffic = plan.traffic.iter().map(|source| RequestSource {
        service: source.service.clone(),
        rate_milli: source.rate_milli,
        start: source.start,
        end: source.end,
    });
    MetricSources {
        start: plan.start,
        usage: usage.collect(),
        given,
        traffic: traffic.collect(),
        named: plan.metrics.clone(),
    }
}
