//! Applies the rule of [`members`](crate::members) to the shortages of a workload.

use clustersim_objects::{Key, Kind};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::reasons::StepRole;
use clustersim_scheduler::{Unfit, Unschedulable};
use clustersim_simulator::engine::record::WaitingPods;

use super::pod_facts::PodFacts;
use crate::availability::{Shortage, Span};
use crate::levels::Level;
use crate::members::{Margin, Members, Remainder};
use crate::origin::Origin;
use crate::waiting::is_starting;

/// `fact_of` gives the fact behind a span. `is_held_up`: new pods have been late for a reason that
/// the disruption does not explain.
pub(super) fn of(
    facts: &PodFacts,
    workload: usize,
    all: &[Shortage],
    fact_of: &dyn Fn(&Span) -> usize,
    is_held_up: bool,
) -> Margin {
    let model = facts.model;
    let key = model.workloads[workload].key;
    let losses = || all.iter().flat_map(Shortage::loss);
    if losses().next().is_none() || !key.kind().is_scalable() {
        return Margin::default();
    }
    let Some(members) = facts.objects().get(key).map(|object| Members::of(object)) else { return Margin::default() };
    let has_own_budget = has_own_budget(facts, workload);
    let remainder = |span: &Span, is_at_end: bool| {
        let level = Level { ready: span.has, wanted: span.wanted, ..Level::default() };
        let breaks_budget = match has_own_budget {
            None => false,
            Some(_) if is_at_end => budgets(facts, workload).any(|(_, level)| level.ready < level.needed),
            Some(_) => facts.breaks_budget(workload, span),
        };
        let keeps_budget = if breaks_budget { Some(false) } else { has_own_budget.filter(|is_own| *is_own) };
        (span.has > 0).then(|| Remainder::new(level, members, keeps_budget))
    };

    let mut margin = Margin { is_enough: !is_held_up, ..Margin::default() };
    for span in losses() {
        let is_disruption = matches!(
            model.origin(fact_of(span)),
            Origin::Fault(_) | Origin::Step(_) | Origin::Autoscaler | Origin::Client(_)
        );
        let left = remainder(span, false);
        margin.is_enough &= matches!(left, Some(Remainder::Enough(_))) && (is_disruption || !span.is_loss);
        margin.has_lost_majority |= matches!(left, Some(Remainder::Minority(_)));
    }
    if let Some(last) = all.last().filter(|last| last.until.is_none()) {
        margin.at_end = last.spans.last().and_then(|span| remainder(span, true));
        if let Some(Remainder::Enough(level)) = margin.at_end
            && !only_lacks_its_node(facts, workload, last, fact_of)
        {
            margin.at_end = Some(Remainder::TooFew(level));
        }
        margin.is_enough &= matches!(margin.at_end, Some(Remainder::Enough(_)));
    }
    margin
}

/// The PodDisruptionBudgets that protect any pod of a workload, each with its last level.
fn budgets<'f>(facts: &'f PodFacts, workload: usize) -> impl Iterator<Item = (&'f Key, Level)> {
    let selecting = facts.selecting(workload, Kind::PodDisruptionBudget);
    let levels = selecting.filter_map(|budget| Some((budget, facts.model.levels().all.get(budget)?.gauge.last())));
    levels.filter(|(_, level)| level.needed > 0)
}

/// `None` without a budget. One that also counts other pods can't say that these suffice.
fn has_own_budget(facts: &PodFacts, workload: usize) -> Option<bool> {
    let model = facts.model;
    budgets(facts, workload).map(|(budget, _)| model.levels().selections.owners(model, budget).len() == 1).max()
}

/// Whether the missing pods would return with their nodes: a fault or a drain has taken those, and
/// the pods can't run elsewhere. A mere lack of room is no such reason.
fn only_lacks_its_node(facts: &PodFacts, workload: usize, last: &Shortage, fact_of: &dyn Fn(&Span) -> usize) -> bool {
    let model = facts.model;
    let key = model.workloads[workload].key;
    let has_lost_node_for_good = || facts.last_node_removal >= Some(last.spans[0].from);
    let is_reversible = |span: &Span| match model.origin(fact_of(span)) {
        Origin::Fault(_) => true,
        Origin::Step(_) => model.root(fact_of(span)).step_role() == StepRole::Drain && !has_lost_node_for_good(),
        Origin::Start | Origin::Autoscaler | Origin::Client(_) | Origin::Load(_) => false,
        Origin::Behaviour | Origin::Unknown => false,
    };
    let waits_for_node = |group: &WaitingPods| {
        let is_about_first = |fact: &&usize| matches!(&model.record.facts[**fact].fact.subject, Subject::Object(pod) if group.first.as_ref() == Some(pod));
        let last_obstacle = facts.obstacles(key).iter().rfind(is_about_first);
        group.lost_node.is_some()
            || is_starting(group, model.end)
            || last_obstacle.is_some_and(|fact| is_matter_of_place(&model.record.facts[*fact].fact.what))
    };
    let mut drops = last.loss().iter().filter(|span| span.is_loss).peekable();
    let mut waiting = model.record.ending.waiting.iter().filter(|group| group.workload.as_ref() == Some(key));
    last.spans[0].is_loss && drops.peek().is_some() && drops.all(is_reversible) && waiting.all(waits_for_node)
}

/// Whether a fact says that a pod has no node for another reason than room. Its volume, or the
/// rules that keep the replicas apart, count even if some node also lacks room.
pub(super) fn is_matter_of_place(what: &What) -> bool {
    let What::Unschedulable { message } = what else { return false };
    let why = Unschedulable::parse(message);
    why.any(|reason| matches!(reason, Unfit::VolumeAffinity | Unfit::VolumeZone | Unfit::AntiAffinity | Unfit::Spread))
        || !why.any(|reason| matches!(reason, Unfit::Insufficient(_) | Unfit::TooManyPods))
}
