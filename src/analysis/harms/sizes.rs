//! Measures workloads whose desired size went wrong: they were deleted, scaled to 0, or grew
//! without need.

use clustersim_base::{Duration, Map, SortedSet, Time};
use clustersim_objects::{Key, Object};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::reasons::{Detail, StepRole};
use clustersim_simulator::engine::plan::Impact;
use clustersim_simulator::engine::record::Entry;

use super::measures::Measures;
use super::pod_facts::PodFacts;
use crate::availability::SLOW;
use crate::buckets;
use crate::causes::chain;
use crate::metrics::{HarmKind, rollouts};
use crate::model::{Model, Pod, PodState, Workload};
use crate::origin::Origin;

/// An autoscaler that grows within this time after a new template reacts to the new pods.
const REACTION: Duration = Duration::from_secs(300);

impl Measures {
    /// A workload that is deleted or scaled to 0 wants no pods, so it lacks none.
    pub(super) fn deletions(&mut self, facts: &PodFacts) {
        let model = facts.model;
        for (number, workload) in model.workloads.iter().enumerate() {
            let removal = facts.removals.get(workload.key).copied();
            let Some(fact) = removal.or_else(|| emptied(facts, workload, self.scope.since)) else { continue };
            // A status follows the deletions of the pods.
            let origin = model.origin(fact);
            let at = if let Origin::Step(_) = origin { model.began(origin) } else { model.record.facts[fact].at };
            let was_ready = |pod: &Pod| {
                pod.states.iter().rfind(|(since, _)| *since < at).is_some_and(|(_, state)| *state == PodState::Ready)
            };
            // Orphans keep running.
            let pods = Vec::from_iter(model.pods_of(number).filter(|pod| was_ready(pod) && pod.deleted.is_some()));
            if pods.is_empty() || at < self.scope.since {
                continue;
            }
            // What a step has brought, a step may take away again.
            let was_brought = model
                .pods_of(number)
                .next()
                .is_some_and(|first| first.created >= self.scope.since && is_brought_by_step(model, first));
            let is_meant = matches!(origin, Origin::Client(_)) || was_brought || has_successor(model, &pods, at);
            let measure = self.count_of(HarmKind::DeletedPods, workload.key, pods.len() as f64);
            measure.shown_by(model, Some(fact)).is_dip = is_meant;
        }
    }

    /// New pods that use much CPU at their start make an autoscaler add more, which do the same.
    pub(super) fn needless_pods(&mut self, model: &Model) {
        let autoscalers = model.record.objects.iter().filter_map(|it| Object::as_horizontal_pod_autoscaler(&it.0));
        let targets = SortedSet::from_iter(autoscalers.map(|it| it.spec.scale_target_ref.name.as_str()));
        if targets.is_empty() {
            return;
        }
        for rollout in rollouts(model).into_iter().filter(|it| targets.contains(it.workload.name())) {
            let Some(workload) = model.workloads.iter().find(|it| it.key == rollout.workload) else { continue };
            let (before, after) = workload.steps.split_at(workload.steps.partition_point(|it| it.at < rollout.began));
            let Some(usual) = before.last().map(|step| step.wanted) else { continue };
            let soon = after.iter().take_while(|step| step.at <= rollout.began + REACTION);
            let Some(peak) = soon.min_by_key(|step| std::cmp::Reverse(step.wanted)) else { continue };
            let has_doubled = peak.wanted >= 2 * usual.max(2);
            // A release that really needs more pods keeps them.
            let returns = after.iter().any(|step| step.at > peak.at && 2 * step.wanted <= 3 * usual);
            if has_doubled && returns && !has_other_reason(model, rollout.began - SLOW, peak.at) {
                let measure = self.count_of(HarmKind::NeedlessPods, workload.key, (peak.wanted - usual) as f64);
                measure.shown_by(model, Some(rollout.fact)).pods = Some((usual, peak.wanted));
            }
        }
    }
}

/// The position of the first fact with which a step takes all replicas from a workload.
fn emptied(facts: &PodFacts, workload: &Workload, since: Time) -> Option<usize> {
    let model = facts.model;
    // An unchanged DaemonSet only follows its nodes.
    let is_changed = |fact: usize| {
        let is_own = |cause: &Entry| matches!(&cause.fact.subject, Subject::Object(key) if key == workload.key);
        let is_removal = |cause: &Entry| is_own(cause) && matches!(cause.fact.what, What::Removed { .. });
        !facts.template_changes(workload.key).is_empty()
            || chain(model.record, &model.record.facts[fact]).any(is_removal)
    };
    let kind = workload.key.kind();
    let changes =
        workload.steps.windows(2).filter(|pair| pair[0].wanted > 0 && pair[1].wanted == 0 && pair[1].at >= since);
    changes.map(|pair| pair[1].fact).find(|fact| {
        matches!(model.origin(*fact), Origin::Step(_))
            && (kind.is_scalable() || (kind.has_pod_per_node() && is_changed(*fact)))
    })
}

/// Whether a pod came only after the first step.
pub(super) fn is_brought_by_step(model: &Model, pod: &Pod) -> bool {
    let first_step = model.steps.iter().find(|step| step.role != StepRole::Workload);
    first_step.is_some_and(|step| step.began <= pod.created && pod.created > model.start)
}

/// Whether other pods have taken over: a Service of these pods still has some, or a workload in
/// their namespace has got its first pod around the time of the deletion.
fn has_successor(model: &Model, pods: &[&Pod], deleted: Time) -> bool {
    let own = SortedSet::from_iter(pods.iter().map(|pod| pod.key));
    let mut services: Map<&Key, bool> = Map::default();
    for entry in &model.record.facts {
        if let Some(Detail::LostEndpoints { service, pods }) = entry.fact.detail.as_deref()
            && pods.iter().any(|pod| own.contains(pod))
        {
            services.insert(service, matches!(entry.fact.what, What::Endpoints { ready: 1.., .. }));
        }
    }
    let is_new = |number: usize| {
        if model.workloads[number].key.kind().is_finite() {
            return false;
        }
        let first = model.pods_of(number).next();
        let is_near = |pod: &Pod| {
            pod.created > model.start + SLOW && pod.created + REACTION > deleted && pod.created < deleted + REACTION
        };
        first
            .is_some_and(|pod| is_near(pod) && !own.contains(pod.key) && pod.key.namespace() == pods[0].key.namespace())
    };
    services.values().any(|is_served| *is_served) || (0..model.workloads.len()).any(is_new)
}

/// Whether the load or the usage has changed in this time, or a further step has begun.
fn has_other_reason(model: &Model, from: Time, until: Time) -> bool {
    let sent_before = |at: Time| -> u64 {
        let last = at - Duration::from_nanos(1);
        let minutes = model.traffic.iter().map(|traffic| buckets::within(&traffic.buckets, last - SLOW, last));
        minutes.map(|minute| buckets::sum(&minute, |bucket| bucket.sent)).sum()
    };
    let mut usages = model.faults().iter().filter(|fault| fault.variant.has(Impact::ChangesUsage));
    let steps = model.steps.iter().filter(|step| (from..=until).contains(&step.began));
    4 * sent_before(until) > 5 * sent_before(from + SLOW)
        || usages.any(|fault| (from..=until).contains(&fault.at))
        || steps.count() > 1
}
