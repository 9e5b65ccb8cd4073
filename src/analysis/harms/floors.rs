//! Measures the times in which a Service, a PodDisruptionBudget or a rollout had fewer pods than it
//! needs, and the calls that only open connections still carry.

use clustersim_objects::service::selects;
use clustersim_objects::{Key, Kind};

use super::pod_facts::PodFacts;
use super::{Measure, Measures};
use crate::levels::{Floor, TracedGauge};
use crate::members::selects_one_member;
use crate::metrics::HarmKind::{self, *};
use crate::model::{Model, path_name};
use crate::origin::Origin;

impl Measures {
    /// The missing pods and the failed requests must be measured before.
    pub(super) fn floors(&mut self, facts: &PodFacts) {
        let model = facts.model;
        for (key, traced) in &model.levels().all {
            if key.kind() == Kind::Service {
                self.endpoints(facts, key, traced);
                self.dead_endpoints(facts, key);
            } else if key.kind() == Kind::PodDisruptionBudget {
                self.budget(facts, key, traced);
            }
        }
        for (number, workload) in model.workloads.iter().enumerate() {
            // A PodDisruptionBudget states what a workload needs more directly than its strategy.
            if !facts.template_changes(workload.key).is_empty()
                && facts.selecting(number, Kind::PodDisruptionBudget).next().is_none()
                && let Some(traced) = model.levels().all.get(workload.key)
                && let Some(mut measure) = self.below_floor(model, workload.key, traced)
            {
                measure.is_implied = self.has_beside(&measure, &[MissingPodSeconds], workload.key);
                *self.count_of(BelowStrategySeconds, workload.key, 0.0) = measure;
            }
        }
    }

    fn endpoints(&mut self, facts: &PodFacts, service: &Key, traced: &TracedGauge) {
        let model = facts.model;
        let found = self.below_floor(model, service, traced).or_else(|| never_served(facts, service, traced));
        let Some(mut measure) = found else { return };
        let owners = model.levels().selections.owners(model, service);
        let is_down = |owner: &&Key| {
            self.has_beside(&measure, &[SecondsWithoutPods, DeletedPods], owner)
                || (measure.has_never_served && self.has_beside(&measure, &[MissingPodSeconds], owner))
        };
        measure.is_implied = owners.iter().any(is_down) || self.has_beside(&measure, &[FailedRequests], service);
        // What a step has brought, a step may take away again.
        let is_taken_back = facts.removals.contains_key(service) && is_brought_by_step(model, traced);
        // The pods of a Job are meant to end.
        let is_of_jobs = !owners.is_empty() && owners.iter().all(|owner| owner.kind().is_finite());
        let keeps_pods =
            |owner: &&Key| !self.all.get(&self.place_of(SecondsWithoutPods, owner)).is_some_and(|it| it.is_harm);
        measure.is_of_one_member =
            facts.objects().get(service).and_then(|it| it.as_service()).is_some_and(selects_one_member)
                && !measure.has_never_served
                && owners.iter().any(keeps_pods);
        let is_of_client = matches!(measure.origin(model), Origin::Client(_));
        if is_taken_back || is_of_jobs || measure.is_of_one_member || is_of_client {
            measure.make_dip();
        }
        *self.count_of(SecondsWithoutEndpoints, service, 0.0) = measure;
    }

    /// A Service sends requests to a stopped pod until the loss is noticed. Traffic would show
    /// that, and so does a workload that misses the pod. A DaemonSet does not miss it.
    fn dead_endpoints(&mut self, facts: &PodFacts, service: &Key) {
        let model = facts.model;
        if model.faults().is_empty() || model.traffic.binary_search_by_key(&service, |it| it.service).is_ok() {
            return;
        }
        let pods = model.levels().selections.pods(model, service).into_iter().map(|(pod, _)| &model.pods[pod]);
        let daemons =
            pods.filter(|pod| pod.workload.is_some_and(|it| model.workloads[it].key.kind().has_pod_per_node()));
        let stops = daemons.flat_map(|pod| model.levels().stops.unnoticed(pod));
        let of_faults = stops.filter(|stop| stop.from >= self.scope.since && model.fault_of(stop.fact).is_some());
        let longest = of_faults.map(|stop| (stop.until.min(model.end).since(stop.from), stop.fact)).max();
        if let Some((time, fact)) = longest
            && facts.objects().get(service).and_then(|it| it.as_service()).is_some_and(|it| !it.is_headless())
        {
            let measure = self.count_of(DeadEndpointSeconds, service, time.as_secs_f64());
            measure.shown_by(model, Some(fact)).stands_for_requests = true;
        }
    }

    fn budget(&mut self, facts: &PodFacts, budget: &Key, traced: &TracedGauge) {
        let model = facts.model;
        let Some(mut measure) = self.below_floor(model, budget, traced) else { return };
        let mut owners = model.levels().selections.owners(model, budget);
        owners.retain(|owner| !facts.removals.contains_key(*owner));
        if owners.is_empty() {
            return;
        }
        let kinds = [MissingPodSeconds, DeletedPods];
        measure.is_implied = owners.iter().any(|owner| self.has_beside(&measure, &kinds, owner));
        // Such pods also end because their work is done.
        let may_complete = owners.iter().all(|owner| !owner.kind().always_restarts());
        if may_complete && !matches!(measure.origin(model), Origin::Fault(_)) {
            measure.make_dip();
        }
        *self.count_of(BelowBudgetSeconds, budget, 0.0) = measure;
    }

    /// `None` if an object has always kept the pods that it needs.
    fn below_floor(&self, model: &Model, key: &Key, traced: &TracedGauge) -> Option<Measure> {
        let mut measure = Measure { is_harm: true, object: Some(key.clone()), ..Measure::default() };
        for shortage in traced.gauge.losses(model.end, Floor::Needed) {
            let first = shortage.loss()[0];
            if shortage.until.is_none_or(|until| until > self.scope.since) {
                measure.lasts = shortage.until.is_none();
                let period =
                    measure.add_period(first.from, shortage.until.unwrap_or(model.end), traced.facts[first.index]);
                period.lasts = shortage.until.is_none();
            }
        }
        measure.from = measure.periods.first()?.from;
        measure.fact = measure.periods[0].fact;
        measure.amount.value = measure.periods.iter().map(|period| period.amount.value).sum();
        Some(measure)
    }

    /// Whether an object has a harm of one of these kinds that is as lasting as `measure`.
    fn has_beside(&self, measure: &Measure, kinds: &[HarmKind], object: &Key) -> bool {
        kinds.iter().any(|kind| {
            let other = self.all.get(&self.place_of(*kind, object));
            other.is_some_and(|it| it.is_felt() && (it.lasts || !measure.lasts || *kind == DeletedPods))
        })
    }

    /// A policy that has been there from the start is how the cluster is meant to be.
    pub(super) fn denied_calls(&mut self, model: &Model) {
        let fails = self.all.iter().any(|((kind, _), it)| *kind == FailedRequests && it.is_felt() && it.lasts);
        for call in model.record.ending.denied_calls.iter().filter(|call| !call.is_optional) {
            let fact = call.cause.and_then(|cause| model.position(cause));
            if fact.is_some_and(|fact| model.origin(fact).is_change()) {
                let measure = self.count(DeniedCalls, &call.caller.as_ref().map(path_name).unwrap_or_default(), 1.0);
                measure.shown_by(model, fact).lasts = true;
                measure.object = call.caller.clone();
                measure.is_implied = fails;
            }
        }
    }
}

fn is_brought_by_step(model: &Model, traced: &TracedGauge) -> bool {
    traced.facts.first().copied().flatten().is_some_and(|created| matches!(model.origin(created), Origin::Step(_)))
}

/// A Service that a step has created, and that never got an endpoint. If it selects a workload,
/// that workload tells whether this is harm.
fn never_served(facts: &PodFacts, service: &Key, traced: &TracedGauge) -> Option<Measure> {
    let model = facts.model;
    let last = traced.gauge.last();
    if last.peak >= last.needed || !is_brought_by_step(model, traced) {
        return None;
    }
    let selector = &facts.objects().get(service)?.as_service()?.spec.selector;
    let near = facts.objects().iter().filter(|(key, _)| key.namespace() == service.namespace());
    let has_workload = near.filter_map(|(_, object)| object.pod_labels()).any(|labels| selects(selector, labels));
    let (created, _) = traced.gauge.levels[0];
    let mut measure =
        Measure { is_harm: true, is_dip: has_workload, lasts: true, has_never_served: true, ..Measure::default() };
    measure.object = Some(service.clone());
    measure.amount.value = model.end.since(created).as_secs_f64();
    measure.shown_by(model, traced.facts[0]);
    Some(measure)
}
