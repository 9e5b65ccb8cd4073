//! Measures the missing pods of a workload. A pod on a stopped machine is missing at once, although
//! the control plane still counts it.

use std::cell::OnceCell;
use std::ops::RangeInclusive;

use super::hold_ups::{self, HoldUp, holding_fault};
use super::measures::times_in;
use crate::availability::shares;
use crate::availability::{SLOW, Shortage, Span, length, shortages};
use crate::causes::holds_up;
use crate::metrics::HarmKind;
use crate::model::{Model, PodState, path_name};
use crate::waiting::is_starting;
use clustersim_base::Duration;
use clustersim_base::{Map, SortedMap, Time};
use clustersim_objects::Change;
use clustersim_objects::Key;
use clustersim_objects::service::selects;
use clustersim_objects::{Kind, Object, PodDisruptionBudget};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::scaling::Scaling;
use clustersim_simulator::engine::plan::Impact;
use clustersim_simulator::engine::record::Entry;

use super::Measure;
use super::measures::{BRIEF, Measures};
use crate::origin::Origin;
use HarmKind::*;

/// The pods of a lost node are replaced within this time, with the usual settings.
const REPLACEMENT: Duration = Duration::from_secs(450);

/// Pods that are all there for a shorter time have not come back.
const LAG: Duration = Duration::from_millis(500);

/// What the measures of all workloads need from one pass over the record.
pub(super) struct PodFacts<'m> {
    model: &'m Model<'m>,
    /// For each node, the times in which its pods are stopped, starved or without routes.
    stops: Vec<Vec<Stop>>,
    /// For each workload or bare pod, the facts that kept its pods from serving.
    obstacles: Map<&'m Key, Vec<usize>>,
    hold_ups: Map<&'m Key, Vec<(Time, HoldUp)>>,
    template_changes: Map<&'m Key, Vec<usize>>,
    owners: OnceCell<Map<&'m Key, &'m Key>>,
    objects: OnceCell<SortedMap<Key, &'m Object>>,
}

#[derive(Clone, Copy)]
struct Stop {
    from: Time,
    until: Time,
    fact: usize,
}

/// The numbers of a workload's pods over time.
#[derive(Default)]
struct Series {
    /// The present and the wanted pods, from each time on.
    counts: Vec<(Time, u64, u64)>,
    /// The fact behind each count.
    facts: Vec<usize>,
}

impl<'m> PodFacts<'m> {
    pub fn new(model: &'m Model<'m>) -> PodFacts<'m> {
        let mut all = PodFacts {
            model,
            stops: vec![Vec::new(); model.nodes.len()],
            obstacles: Map::default(),
            hold_ups: Map::default(),
            template_changes: Map::default(),
            owners: OnceCell::new(),
            objects: OnceCell::new(),
        };
        for (fact, entry) in model.record.facts.iter().enumerate() {
            match (&entry.fact.what, &entry.fact.subject) {
                (What::FaultInjected { fault, .. }, _) => {
                    let Some(fault) = model.faults().get(model.fault_order(*fault)) else { continue };
                    if fault.variant.has(Impact::StopsPods) {
                        for node in model.nodes_hit(fault) {
                            all.add_stop(node, Stop { from: fault.at, until: fault.end(Time::NEVER), fact });
                        }
                    }
                }
                (What::Scaling(scaling), Subject::Object(key)) if matches!(**scaling, Scaling::Returned { .. }) => {
                    if let Some(node) = model.node_number(key.name()) {
                        all.add_stop(node, Stop { from: entry.at, until: Time::NEVER, fact });
                    }
                }
                (What::Starved { .. }, Subject::Object(key)) => {
                    let is_relief =
                        |later: &&Entry| later.fact.what == What::Relieved && later.fact.subject == entry.fact.subject;
                    let until =
                        model.record.facts[fact..].iter().find(is_relief).map_or(Time::NEVER, |relief| relief.at);
                    if let Some(node) = model.node_number(key.name()) {
                        all.add_stop(node, Stop { from: entry.at, until, fact });
                    }
                }
                (What::Changed { .. }, Subject::Object(key)) if *entry.fact.change() == Change::Template => {
                    all.template_changes.entry(key).or_default().push(fact)
                }
                (what, Subject::Object(pod)) if holds_up(what) || matches!(what, What::Hindered { .. }) => {
                    let owner = all.owner(pod);
                    all.obstacles.entry(owner).or_default().push(fact);
                }
                _ => {}
            }
        }
        all.hold_ups = hold_ups::all(model, &all);
        all
    }

    pub fn template_changes(&self, workload: &Key) -> &[usize] {
        self.template_changes.get(workload).map_or(&[], Vec::as_slice)
    }

    pub fn hold_up(&self, workload: &Key, time: RangeInclusive<Time>) -> Option<HoldUp> {
        let (_, hold_up) = self.hold_ups.get(workload)?.iter().find(|(at, _)| time.contains(at))?;
        Some(hold_up.clone())
    }

    /// Stops that overlap count once.
    fn add_stop(&mut self, node: usize, stop: Stop) {
        let from = self.stops[node].last().map_or(stop.from, |last| last.until.max(stop.from));
        if from < stop.until {
            self.stops[node].push(Stop { from, ..stop });
        }
    }

    /// The workload of a pod, or else the pod.
    pub fn owner(&self, pod: &'m Key) -> &'m Key {
        let model = self.model;
        let owners =
            || model.pods.iter().filter_map(|pod| Some((pod.key, model.workloads[pod.workload?].key))).collect();
        self.owners.get_or_init(owners).get(pod).copied().unwrap_or(pod)
    }

    pub fn obstacles(&self, owner: &Key) -> &[usize] {
        self.obstacles.get(owner).map_or(&[], Vec::as_slice)
    }

    /// When the first installation of a workload was complete, unless it was held up.
    pub fn installed_at(&self, workload: usize) -> Option<Time> {
        let complete = super::installation::undisturbed_until(self.model, workload)?;
        let mut obstacles =
            self.obstacles(self.model.workloads[workload].key).iter().map(|it| &self.model.record.facts[*it]);
        let was_hindered = obstacles.any(|it| it.at < complete && !matches!(it.fact.what, What::Unschedulable { .. }));
        (!was_hindered).then_some(complete)
    }

    /// When the last workload behind a Service was installed, unless one was held up.
    pub fn backends_installed_at(&self, service: &Key) -> Option<Time> {
        let selector = &self.objects().get(service)?.as_service()?.spec.selector;
        let mut last = None;
        for (number, workload) in self.model.workloads.iter().enumerate() {
            let labels = self.objects().get(workload.key).and_then(|object| object.pod_labels());
            if workload.key.namespace() == service.namespace() && labels.is_some_and(|it| selects(selector, it)) {
                // A workload that a later step brings was missing until then.
                if self.model.pods_of(number).next()?.created > self.model.pods.first()?.created + SLOW {
                    continue;
                }
                last = last.max(Some(self.installed_at(number)?));
            }
        }
        last
    }

    fn objects(&self) -> &SortedMap<Key, &'m Object> {
        self.objects
            .get_or_init(|| self.model.record.objects.iter().map(|object| (object.0.key(), &*object.0)).collect())
    }

    /// The objects of one kind in the namespace of a workload.
    fn beside<'a>(&'a self, workload: &'a Key, kind: Kind) -> impl Iterator<Item = &'m Object> + 'a {
        let later = self.objects().range(Key::new(kind, workload.namespace(), "")..);
        later
            .take_while(move |(key, _)| key.kind() == kind && key.namespace() == workload.namespace())
            .map(|(_, object)| *object)
    }

    /// Whether its pods have a negative priority, as placeholders that are meant to give way.
    pub fn is_expendable(&self, workload: &Key) -> bool {
        let spec = self.objects().get(workload).and_then(|object| object.pod_spec());
        let class =
            spec.and_then(|spec| self.objects().get(&Key::new(Kind::PriorityClass, "", &spec.priority_class_name)));
        class.and_then(|class| class.as_priority_class()).is_some_and(|class| class.value < 0)
    }

    /// Whether users hardly notice these missing pods, if they come back.
    fn is_tolerable(&self, workload: &Key, span: &Span, origin: Origin) -> bool {
        let Some(labels) = self.objects().get(workload).and_then(|object| object.pod_labels()) else { return false };
        let mut budgets = self.beside(workload, Kind::PodDisruptionBudget).filter_map(Object::as_pod_disruption_budget);
        let breaks_budget = budgets.any(|budget| budget.selects(labels) && self.is_below(budget, workload, span));
        let mut services = self.beside(workload, Kind::Service).filter_map(Object::as_service);
        let is_harmless = match origin {
            Origin::Step(_) | Origin::Autoscaler | Origin::Client(_) => true,
            // A Service keeps sending to a pod that a fault has ended.
            Origin::Fault(_) => !services.any(|it| selects(&it.spec.selector, labels)),
            Origin::Start | Origin::Load(_) | Origin::Behaviour | Origin::Unknown => false,
        };
        span.has > 0 && !breaks_budget && is_harmless
    }

    /// Whether a workload with so few pods has fewer than its budget demands. The budget's other
    /// workloads are taken to have all theirs.
    fn is_below(&self, budget: &PodDisruptionBudget, workload: &Key, span: &Span) -> bool {
        let mut expected = span.wanted;
        for other in &self.model.workloads {
            let is_selected =
                || self.objects().get(other.key).and_then(|it| it.pod_labels()).is_some_and(|it| budget.selects(it));
            if other.key != workload && other.key.namespace() == workload.namespace() && is_selected() {
                expected += other.steps.last().map_or(0, |step| step.wanted);
            }
        }
        let minimum = budget.spec.min_available.as_ref().and_then(|it| it.of(expected, true));
        let most_missing = budget.spec.max_unavailable.as_ref().and_then(|it| it.of(expected, true));
        minimum.is_some_and(|minimum| expected - span.missing() < minimum)
            || most_missing.is_some_and(|most| span.missing() > most)
    }

    /// Whether all pods that a DaemonSet has lost were on lost nodes, which need none.
    fn lacks_only_needless_pods(&self, workload: usize, losses: &[usize]) -> bool {
        let model = self.model;
        let is_node_lost = |fact: usize| {
            let entry = &model.record.facts[fact];
            let mut chain = crate::causes::chain(model.record, entry);
            matches!(entry.fact.what, What::FaultInjected { .. } | What::Scaling(_))
                || chain.any(|cause| matches!(&cause.fact.subject, Subject::Object(key) if key.kind() == Kind::Node))
        };
        let key = model.workloads[workload].key;
        key.kind().has_pod_per_node() && self.obstacles(key).is_empty() && losses.iter().all(|fact| is_node_lost(*fact))
    }

    /// Counts the ready pods on running machines. No more are wanted than in `original`.
    fn series(&self, workload: usize, original: &[(Time, u64)]) -> Series {
        let model = self.model;
        let steps = &model.workloads[workload].steps;
        // Each time has the change in the number of dead pods, and the fact that stops them.
        let times = steps.iter().map(|step| step.at).chain(original.iter().map(|(at, _)| *at));
        let mut changes: SortedMap<Time, (i64, Option<usize>)> = times.map(|at| (at, (0, None))).collect();
        for pod in model.pods_of(workload) {
            let stops = pod.bound.iter().flat_map(|(_, node)| &self.stops[*node]);
            for stop in stops.filter(|stop| pod.started.unwrap_or(pod.created) <= stop.from) {
                for (from, until) in times_in(pod, Time::NEVER, |state| state == PodState::Ready) {
                    if from < stop.until && stop.from < until {
                        let death = changes.entry(from.max(stop.from)).or_default();
                        *death = (death.0 + 1, Some(stop.fact));
                        changes.entry(until.min(stop.until)).or_default().0 -= 1;
                    }
                }
            }
        }
        let mut series = Series::default();
        let mut dead = 0;
        for (at, (change, stopped_by)) in changes.into_iter().filter(|(at, _)| *at <= model.end) {
            dead += change;
            let Some(step) = steps[..steps.partition_point(|step| step.at <= at)].last() else { continue };
            let most =
                original[..original.partition_point(|(from, _)| *from <= at)].last().map_or(0, |(_, wanted)| *wanted);
            let has = step.ready.saturating_sub(dead as u64);
            // A daemon on a further node stands in for no other.
            let most =
                if model.workloads[workload].key.kind().has_pod_per_node() { most.max(step.wanted) } else { most };
            series.counts.push((at, has, step.wanted.max(has).min(most)));
            series.facts.push(stopped_by.unwrap_or(step.fact));
        }
        series
    }
}

/// Whether a workload ends the run with pods about which nothing is known to be wrong.
pub(super) fn is_only_starting(model: &Model, workload: &Key) -> bool {
    let mut groups =
        model.record.ending.waiting.iter().filter(|group| group.workload.as_ref() == Some(workload)).peekable();
    groups.peek().is_some() && groups.all(|group| group.lost_node.is_none() && is_starting(group, model.end))
}

impl Series {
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
        let starts_late = |shortage: &Shortage| {
            let wait = length(&shortage.spans[..shortage.spans.len() - shortage.loss().len()]);
            wait > if shortage.until.is_some() || is_starting { SLOW } else { BRIEF }
        };
        let is_installation =
            |shortage: &Shortage| shortage.until.is_some() && shortage.until <= facts.installed_at(workload);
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
        let is_needless = is_harm
            && (facts.is_expendable(key) || (!is_late && facts.lacks_only_needless_pods(workload, &drop_facts)));
        let is_passing = !is_late && (is_starting || !is_open);

        let mut missing = Measure { is_harm, object: Some(key.clone()), ..Measure::default() };
        missing.amount.value =
            spans.iter().fold(0.0, |sum, span| sum + span.missing() as f64 * span.length().as_secs_f64());
        series.describe(&mut missing, &spans, facts, workload);
        missing.has_never_served = series.counts.iter().all(|(_, has, _)| *has == 0);
        let is_blocked =
            missing.obstacle.is_some() || matches!(missing.hold_up, Some(HoldUp::Refused(_) | HoldUp::Volume { .. }));
        let is_of_fault = missing.fact.is_some_and(|fact| model.fault_of(fact).is_some());
        let is_overdue = is_of_fault && all.iter().any(|shortage| length(shortage.loss()) > REPLACEMENT);
        let is_held_up = is_overdue || (is_blocked && length(&spans) > SLOW);
        missing.is_dip = is_needless
            || (is_passing
                && !is_held_up
                && drops().all(|span| facts.is_tolerable(key, span, model.origin(series.facts[span.index]))));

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
        let series = facts.series(workload, base.map_or(&own, |(wanted, _)| wanted));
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
        // A workload of another kind may have the same name.
        for (kind, measure) in [(MissingPodSeconds, missing), (SecondsWithoutPods, outage)] {
            let known = self.all.entry((kind, path_name(key))).or_default();
            if !known.is_harm || measure.amount.value > known.amount.value {
                *known = measure;
            }
        }
        if is_starting {
            self.starting = Some(key.clone());
        }
        self.price(WantedPods, &path_name(key), own.iter().map(|(_, wanted)| *wanted).max().unwrap_or(0) as f64);
        self.wanted.insert(key.clone(), (own, is_late));
    }
}
