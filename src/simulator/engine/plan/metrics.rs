//! What a plan says about the metrics of autoscalers, in the form in which their controller needs
//! it.

use clustersim_base::Time;
use clustersim_controllers::autoscaler::metrics::{GivenUsage, MetricSources};

use super::{Fault, Plan};

pub fn metric_sources(plan: &Plan, given: GivenUsage) -> MetricSources {
    let usage = plan.behaviours.iter().map(|(workload, behaviour)| (workload.clone(), behaviour.usages()));
    let outages = plan.faults.iter().filter(|fault| matches!(fault.fault, Fault::MetricsDown(_)));
    MetricSources {
        start: plan.start,
        usage: usage.collect(),
        given,
        traffic: plan.request_sources(),
        named: plan.metrics.clone(),
        outages: outages.map(|fault| fault.at..fault.until.unwrap_or(Time::NEVER)).collect(),
    }
}
