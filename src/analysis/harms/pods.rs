//! Measures the missing pods of a workload.

use clustersim_base::{Duration, SortedSet, Time};
use clustersim_objects::Key;

use super::hold_ups::{HoldUp, holding_fault};
use super::installation::{installed_at, is_undisturbed};
use super::measures::{BRIEF, Measures};
use super::pod_facts::PodFacts;
use super::tolerance::{Notice, REPLACEMENT, is_overdue, is_spare_at_end, lacks_only_needless_pods, notice};
use super::{Measure, margin};
use crate::availability::{SLOW, Shortage, Span, length, shares, shortages};
use crate::members::Margin;
use crate::metrics::HarmKind::{MissingPodSeconds, SecondsWithoutPods, WantedPods};
use crate::model::{Model, path_name};
use crate::origin::Origin;
use crate::waiting::is_starting;

/// Pods that are all there for a shorter time have not come back.
const LAG: Duration = Duration::from_millis(500);

/// The numbers of a workload's pods over time.
#[derive(Default)]
struct Series {
    /// The present and the wanted pods, from each time on.
    counts: Vec<(Time, u64, u64)>,
    /// The fact behind each count.
    facts: Vec<usize>,
    /// Whether the run goes on, so that the pods which are missing now may still come in time.
    is_live: bool,
}

/// Whether a workload ends the run with pods about which nothing is known to be wrong.
pub(super) fn is_only_starting(model: &Model, workload: &Key) -> bool {
    let mut groups =
        model.record.ending.waiting.iter().filter(|group| group.workload.as_ref() == Some(workload)).peekable();
    groups.peek().is_some() && groups.all(|group| group.lost_node.is_none() && is_starting(group, model.end))
}

impl Series {
    /// The gauge of a workload, in which no more pods are wanted than in `original`.
    fn new(model: &Model, workload: &Key, original: &[(Time, u64)]) -> Series {
        let traced = &model.levels().all[workload];
        let levels = &traced.gauge.levels;
        let times = SortedSet::from_iter(levels.iter().map(|(at, _)| *at).chain(original.iter().map(|(at, _)| *at)));
        let mut series = Series::default();
        for at in times.into_iter().filter(|at| *at <= model.end) {
            let Some(index) = levels.partition_point(|(from, _)| *from <= at).checked_sub(1) else { continue };
            let (_, level) = levels[index];
            let most =
                original[..original.partition_point(|(from, _)| *from <= at)].last().map_or(0, |(_, wanted)| *wanted);
            // A daemon on a further node stands in for no other.
            let most = if workload.kind().has_pod_per_node() { most.max(level.wanted) } else { most };
            series.counts.push((at, level.ready, level.wanted.max(level.ready).min(most)));
            series.facts.push(traced.facts[index].expect("each level of a workload has a fact"));
        }
        series
    }

    fn origin(&self, span: &Span, model: &Model) -> Origin {
        model.origin(self.facts[span.index])
    }

    /// Pods that a step asks for, or moves, may take their time and wait for a new node.
    fn is_as_planned(&self, shortage: &Shortage, facts: &PodFacts, workload: usize) -> bool {
        let first = &shortage.spans[0];
        matches!(self.origin(first, facts.model), Origin::Step(_) | Origin::Autoscaler)
            && shortage.until.is_some_and(|until| is_undisturbed(facts, workload, first.from..until))
    }

    /// The pod-seconds that were wanted.
    fn due(&self, end: Time) -> f64 {
        let ends = self.counts.iter().skip(1).map(|(at, ..)| *at).chain([end]);
        self.counts
            .iter()
            .zip(ends)
            .map(|((from, _, wanted), until)| *wanted as f64 * until.since(*from).as_secs_f64())
            .sum()
    }

    /// Fills in when these spans began, whether they last, and what has caused them.
    fn describe(&self, measure: &mut Measure, spans: &[Span], facts: &PodFacts, workload: usize) {
        let model = facts.model;
        let key = model.workloads[workload].key;
        measure.amount.seconds = Some(length(spans).as_secs_f64());
        measure.from = spans.first().map(|span| span.from);
        measure.until = spans.last().map(|span| span.until);
        measure.lasts = spans.last().is_some_and(|span| span.index + 1 == self.counts.len());
        let telling = if measure.lasts { spans.last() } else { spans.iter().max_by_key(|span| span.missing()) };
        measure.pods = telling.map(|span| (span.missing(), span.wanted));
        let mut parts = Vec::new();
        for shortage in spans.chunk_by(|one, next| one.index + 1 == next.index) {
            parts.extend(shares(shortage).into_iter().map(|(span, amount)| (self.facts[shortage[span].index], amount)));
        }
        measure.blame(model, &parts);
        let is_during = |fact: &usize| {
            let at = model.record.facts[*fact].at;
            spans.get(spans.partition_point(|span| span.until < at)).is_some_and(|span| span.from <= at)
        };
        measure.obstacle = facts.obstacles(key).iter().copied().find(is_during);
        if let Some((first, last)) = spans.first().zip(spans.last()) {
            measure.hold_up = facts.hold_up(key, first.from..=last.until);
            measure.second_origin =
                measure.second_origin.or_else(|| holding_fault(model, workload, first.from..=last.until));
        }
    }
}

/// What some shortages of a workload amount to.
struct Lack {
    missing: Measure,
    outage: Measure,
    /// Whether a start has taken too long.
    is_late: bool,
    /// Whether the run has ended while pods were starting, with nothing known against them.
    is_starting: bool,
}

impl Lack {
    /// With `counts_starts`, even a start that is in time counts.
    fn new(all: &[Shortage], series: &Series, facts: &PodFacts, workload: usize, counts_starts: bool) -> Lack {
        let model = facts.model;
        let key = model.workloads[workload].key;
        let is_open = all.last().is_some_and(|last| last.until.is_none());
        let is_starting = is_open && is_only_starting(model, key);
        let may_be_in_time = series.is_live && all.last().is_some_and(|last| length(&last.spans) <= REPLACEMENT);
        let starts_late = |shortage: &Shortage| {
            let wait = length(&shortage.spans[..shortage.spans.len() - shortage.loss().len()]);
            wait > if shortage.until.is_some() || is_starting || series.is_live { SLOW } else { BRIEF }
        };
        let is_installation =
            |shortage: &Shortage| shortage.until.is_some() && shortage.until <= installed_at(facts, workload);
        let is_late = all.iter().any(|shortage| starts_late(shortage) && !is_installation(shortage));
        let losses = Vec::from_iter(all.iter().flat_map(Shortage::loss).copied());
        let spans = match is_late || counts_starts {
            true => all.iter().flat_map(|shortage| &shortage.spans).copied().collect(),
            false => losses.clone(),
        };
        let empty = Vec::from_iter(losses.iter().copied().filter(|span| span.has == 0));
        let is_harm = is_late || !losses.is_empty();

        let drops = || losses.iter().filter(|span| span.is_loss);
        let drop_facts = Vec::from_iter(drops().map(|span| series.facts[span.index]));
        let is_needless =
            is_harm && (facts.is_placeholder(key) || lacks_only_needless_pods(facts, workload, &spans, &drop_facts));
        let is_as_planned = |shortage: &Shortage| series.is_as_planned(shortage, facts, workload);
        let is_delayed = is_late && all.iter().any(|it| starts_late(it) && !is_installation(it) && !is_as_planned(it));
        let is_passing = !is_delayed && (is_starting || !is_open || may_be_in_time);

        let mut missing = Measure { is_harm, object: Some(key.clone()), ..Measure::default() };
        missing.amount.value =
            spans.iter().fold(0.0, |sum, span| sum + span.missing() as f64 * span.length().as_secs_f64());
        series.describe(&mut missing, &spans, facts, workload);
        missing.has_never_served = series.counts.iter().all(|(_, has, _)| *has == 0);
        let is_blocked =
            missing.obstacle.is_some() || matches!(missing.hold_up, Some(HoldUp::Refused(_) | HoldUp::Volume { .. }));
        let is_long = |shortage: &Shortage| {
            let counted = if is_late || counts_starts { &shortage.spans[..] } else { shortage.loss() };
            length(counted) > SLOW && !is_as_planned(shortage)
        };
        let is_mild =
            is_passing && !is_overdue(model, workload, all, missing.fact) && !(is_blocked && all.iter().any(is_long));
        let noticed = drops().map(|span| notice(facts, workload, span, series.origin(span, model)));
        let noticed = if is_mild { noticed.max().unwrap_or(Notice::Nothing) } else { Notice::Lack };
        let is_hindered =
            missing.obstacle.is_some_and(|fact| !margin::is_matter_of_place(&model.record.facts[fact].fact.what))
                || matches!(missing.hold_up, Some(HoldUp::Refused(_) | HoldUp::Pull { .. }));
        let is_held_up = is_delayed || (is_hindered && all.iter().any(|it| it.until.is_some() && is_long(it)));
        missing.margin = margin::of(facts, workload, all, &|span| series.facts[span.index], is_held_up);
        let noticed = match missing.margin {
            Margin { has_lost_majority: true, .. } => Notice::Lack,
            Margin { is_enough: true, .. } => Notice::Nothing,
            Margin { .. } => noticed,
        };
        let has_given_way = is_harm && !is_open && empty.is_empty() && facts.is_expendable(key);
        missing.is_dip = is_needless || has_given_way || noticed == Notice::Nothing;
        missing.stands_for_requests = noticed == Notice::FailedRequests;
        if missing.lasts
            && let Some(last) = all.last()
        {
            let is_asked_for = matches!(series.origin(&last.spans[0], model), Origin::Step(_));
            missing.is_unmet_growth = is_asked_for && last.loss().is_empty() && (!is_starting || starts_late(last));
            missing.is_rejected_for_ever = model.record.ending.rejected.contains(key);
            missing.is_spare_at_end = is_spare_at_end(facts, workload, last);
        }

        let mut outage = Measure { is_dip: is_needless, object: Some(key.clone()), ..Measure::default() };
        outage.amount.value = length(&empty).as_secs_f64();
        outage.is_harm = outage.amount.value > 0.0;
        series.describe(&mut outage, &empty, facts, workload);
        Lack { missing, outage, is_late, is_starting: is_open && !is_needless && (is_starting || !is_harm) }
    }
}

impl Measures {
    /// `base` has the wanted pods of the run without a remedy, and whether they started late.
    pub(super) fn pods(
        &mut self,
        model: &Model,
        workload: usize,
        facts: &PodFacts,
        base: Option<&(Vec<(Time, u64)>, bool)>,
    ) {
        let key = model.workloads[workload].key;
        let own = Vec::from_iter(model.workloads[workload].steps.iter().map(|step| (step.at, step.wanted)));
        let mut series = Series::new(model, key, base.map_or(&own, |(wanted, _)| wanted));
        series.is_live = self.scope.is_live;
        let mut all = shortages(&series.counts, model.end);
        all.retain(|shortage| shortage.until.is_none_or(|until| until > self.scope.since));
        let was_late = base.is_some_and(|(_, was_late)| *was_late);
        let Lack { mut missing, mut outage, is_late, is_starting } =
            Lack::new(&all, &series, facts, workload, was_late);
        missing.due = series.due(model.end);
        // The status of a workload follows that of its pods a moment later.
        let is_one_period =
            |one: &Shortage, next: &Shortage| one.until.is_some_and(|at| next.spans[0].from.since(at) < LAG);
        let has_periods = missing.is_harm || was_late;
        for shortage in all.chunk_by(is_one_period).filter(|_| has_periods) {
            let period = Lack::new(shortage, &series, facts, workload, is_late || was_late);
            missing.periods.extend(Some(period.missing).filter(|it| it.from.is_some()));
            outage.periods.extend(Some(period.outage).filter(|it| it.is_harm));
        }
        *self.count_of(MissingPodSeconds, key, 0.0) = missing;
        *self.count_of(SecondsWithoutPods, key, 0.0) = outage;
        if is_starting {
            self.starting = Some(key.clone());
        }
        self.price(WantedPods, &path_name(key), own.iter().map(|(_, wanted)| *wanted).max().unwrap_or(0) as f64);
        self.wanted.insert(key.clone(), (own, is_late));
    }
}
