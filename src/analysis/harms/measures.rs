//! Measures the harm in a run.

use clustersim_base::{Duration, Map, SortedMap, SortedSet, Time};
use clustersim_objects::{Change, Key};
use clustersim_protocol::wire::Address;
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::reasons::{Decision, StepRole};
use clustersim_simulator::engine::plan::Impact;
use clustersim_simulator::engine::record::ending::PENDING;
use clustersim_simulator::engine::record::{Entry, FaultInfo, Record, UnfinishedStep};

use super::control_plane::{CONTROLLER_MANAGER, beginning, fault_near};
use super::pod_facts::PodFacts;
use super::pods::is_only_starting;
use super::removals::has_moved_lately;
use super::{Measure, Scope};
use crate::Analysis;
use crate::availability::SLOW;
use crate::batch::BatchPods;
use crate::causes::of_machines;
use crate::jobs::Job;
use crate::metrics::HarmKind::{self, *};
use crate::model::{Model, path_name};

/// An election or the start of a pod may take this long.
pub(super) const BRIEF: Duration = Duration::from_secs(5);

/// The subject of harms to the pods of a trace, which are too many to name each.
pub(super) const TRACE: &str = "the trace";

/// The measures of a run, and the yardsticks for its repetitions with a change.
#[derive(Clone, Default)]
pub struct Measures {
    pub all: SortedMap<(HarmKind, String), Measure>,
    /// The pods that each workload wanted, and whether it waited long for some.
    pub(super) wanted: SortedMap<Key, (Vec<(Time, u64)>, bool)>,
    /// For each Service: the time from which failures count, and from which an answer is slow.
    pub(super) services: SortedMap<Key, (Time, Duration)>,
    /// A workload whose pods were starting at the end.
    pub(super) starting: Option<Key>,
    /// A step that had little time until the end.
    pub(super) step_under_way: Option<UnfinishedStep>,
    /// The position of a held removal of a node that would go on after the end.
    pub(super) removal_under_way: Option<usize>,
    pub(super) scope: Scope,
}

impl Measures {
    /// `base` is the run of the same seed without the change.
    pub fn new(analysis: &Analysis, base: Option<&Measures>) -> Measures {
        match base {
            Some(_) => Measures::within(analysis, Scope::default(), base),
            None => analysis.measures().clone(),
        }
    }

    pub(crate) fn within(analysis: &Analysis, scope: Scope, base: Option<&Measures>) -> Measures {
        let mut found = Measures { scope, ..Measures::default() };
        if let Some(results) = analysis.docker() {
            found.docker_hosts(analysis, results);
        }
        if analysis.has_cluster() {
            found.cluster(analysis, base);
            found.prices(analysis);
        }
        found.changes(&analysis.model);
        for verdict in analysis.model.record.expectations.iter().filter(|it| it.failed()) {
            found.count(FailedExpectation, &verdict.description, 1.0);
        }
        found
    }

    fn cluster(&mut self, analysis: &Analysis, base: Option<&Measures>) {
        let model = &analysis.model;
        let facts = PodFacts::new(model);
        let mut jobs: Map<&Key, Vec<&Job>> = Map::default();
        for job in &analysis.jobs {
            jobs.entry(job.workload()).or_default().push(job);
        }
        for (workload, key) in model.workloads.iter().map(|it| it.key).enumerate() {
            if BatchPods::only_resubmits(model, workload) {
                continue;
            }
            if key.kind().is_finite() {
                self.jobs(model, workload, &jobs.remove(key).unwrap_or_default(), &facts);
            } else {
                self.pods(model, workload, &facts, base.and_then(|base| base.wanted.get(key)));
                self.standstills(model, workload, &facts);
                self.rollout_without_pods(model, workload, &facts);
            }
        }
        self.deletions(&facts);
        self.needless_pods(model);
        self.requests(model, &facts, base);
        self.operations(analysis);
        self.bare_pods(&facts);
        self.queued(model);
        self.floors(&facts);
        self.denied_calls(model);
        self.containers(model, &facts);
        self.killed_pods(model);
        self.removals(model);
        self.control_plane(model);
        self.api(model, &facts);
    }

    /// The roll-outs and steps that have not finished.
    fn changes(&mut self, model: &Model) {
        let record = model.record;
        let leaderless = self.all.get(&(LeaderlessSeconds, CONTROLLER_MANAGER.to_owned()));
        let without_controller = leaderless.filter(|measure| measure.lasts).and_then(|measure| measure.fact);
        for key in record.ending.rollouts.iter().map(|rollout| &rollout.workload) {
            let subject = Subject::Object(key.clone());
            let is_release = |it: &Entry| *it.fact.change() == Change::Template && it.fact.subject == subject;
            let began = record.facts.iter().rposition(is_release);
            if self.scope.is_live && is_paused(record, key) {
                continue;
            }
            let is_under_way = is_only_starting(model, key) || (self.scope.is_live && is_moving(model, key));
            if is_under_way {
                self.starting = Some(key.clone());
            }
            let measure = self.count_of(UnfinishedRollout, key, 1.0).shown_by(model, without_controller.or(began));
            measure.lasts = true;
            measure.is_dip = is_under_way;
        }
        let mut steps = Vec::from_iter(record.failed_steps.iter().map(|step| (step.number, &*step.description)));
        for step in &record.unfinished {
            if self.scope.is_live || (step.may_fail && model.end.since(step.at) < SLOW) {
                self.step_under_way = Some(step.clone());
            } else {
                steps.push((step.number, &step.description));
            }
        }
        // The changes of a what-if are not in its plan.
        let is_unplanned = |number| record.unfinished.iter().all(|step| step.number != Some(number));
        let drains = model.steps.iter().filter(|step| step.role == StepRole::Drain && is_unplanned(step.number));
        let open = drains.filter(|step| step.ended.is_none() && model.end.since(step.began) >= SLOW);
        steps.extend(open.map(|step| (Some(step.number), step.description)));
        for (number, description) in steps {
            let shows_it = |entry: &Entry| match (&entry.fact.what, entry.fact.decision()) {
                (_, Decision::EvictionRefused { step: own }) | (What::StepFailed { step: own, .. }, _) => {
                    Some(*own) == number
                }
                _ => false,
            };
            let fact = record.facts.iter().rposition(shows_it).or_else(|| stopping_fault(model, number));
            let measure = self.count(FailedStep, description, 1.0).shown_by(model, fact);
            measure.lasts = true;
            measure.step = measure.step.or(number);
        }
    }

    /// What a remedy may cost.
    fn prices(&mut self, analysis: &Analysis) {
        let model = &analysis.model;
        let record = model.record;
        for step in model.steps.iter().filter(|it| it.role == StepRole::Drain) {
            self.price(StepSeconds, step.description, step.ended.unwrap_or(model.end).since(step.began).as_secs_f64());
        }
        let pending = record.ending.waiting.iter().filter(|it| it.state == PENDING).map(|it| it.pods);
        self.price(PendingPods, "", pending.sum::<u64>() as f64);
        self.price(Nodes, "", analysis.fleet.as_ref().map_or(model.nodes.len(), |fleet| fleet.peak) as f64);
        self.price(Dollars, "", analysis.fleet.as_ref().and_then(|fleet| fleet.total().cost()).unwrap_or(0.0));
    }

    pub fn has_harm(&self) -> bool {
        self.all.values().any(|measure| measure.is_harm)
    }

    /// Adds to a harm.
    pub(super) fn count(&mut self, kind: HarmKind, subject: &str, value: f64) -> &mut Measure {
        let measure = self.all.entry((kind, subject.to_owned())).or_default();
        measure.amount.value += value;
        measure.is_harm = measure.amount.value > 0.0;
        measure
    }

    pub(super) fn count_of(&mut self, kind: HarmKind, key: &Key, value: f64) -> &mut Measure {
        let (_, subject) = self.place_of(kind, key);
        let measure = self.count(kind, &subject, value);
        measure.object = Some(key.clone());
        measure
    }

    /// The key of an object's harm in `all`. Objects of two kinds may have the same name.
    pub(super) fn place_of(&self, kind: HarmKind, key: &Key) -> (HarmKind, String) {
        let place = (kind, path_name(key));
        match self.all.get(&place).and_then(|known| known.object.as_ref()) {
            Some(namesake) if namesake != key => (kind, format!("{} ({})", place.1, key.kind())),
            Some(_) | None => place,
        }
    }

    pub(super) fn price(&mut self, kind: HarmKind, subject: &str, value: f64) {
        self.count(kind, subject, value).is_harm = false;
    }

    fn containers<'m>(&mut self, model: &'m Model, facts: &PodFacts<'m>) {
        let mut victims = SortedSet::new();
        let first = model.record.facts.partition_point(|entry| entry.at < self.scope.since);
        for (position, Entry { fact, at, .. }) in
            model.record.notable_facts().skip_while(|(position, _)| *position < first)
        {
            let Subject::Object(pod) = &fact.subject else { continue };
            let (kind, pods) = match &fact.what {
                What::ContainerStarted { attempt: 1.., .. } => (Restarts, vec![pod]),
                What::ContainerExited { out_of_memory: Some(_), .. } => (OomKills, vec![pod]),
                What::Nominated { victims: new, .. } => {
                    (Preemptions, new.iter().filter(|it| victims.insert(*it)).collect())
                }
                _ if matches!(fact.decision(), Decision::Evicted(_)) => (Evictions, vec![pod]),
                _ => continue,
            };
            for pod in pods {
                let owner = facts.owner(pod);
                let is_of_trace = BatchPods::is_only_trace(model);
                let measure = if is_of_trace { self.count(kind, TRACE, 1.0) } else { self.count_of(kind, owner, 1.0) };
                let measure = measure.shown_by(model, Some(position));
                measure.is_dip = kind == Preemptions && facts.is_expendable(owner);
                measure.cases.push((*at, owner.clone()));
            }
        }
    }
}

/// Whether a client has paused the rollout of a Deployment.
fn is_paused(record: &Record, workload: &Key) -> bool {
    record.object(workload).and_then(|object| object.as_deployment()).is_some_and(|deployment| deployment.spec.paused)
}

/// Whether a rollout has begun or moved shortly before the end, and no pod has waited long.
fn is_moving(model: &Model, workload: &Key) -> bool {
    let record = model.record;
    let has_fact = |subject: Subject, time: Duration| {
        let mut latest = record.facts.iter().rev().take_while(|entry| model.end.since(entry.at) <= time);
        latest.any(|entry| entry.fact.subject == subject)
    };
    // Not every change by a client is a fact about the workload.
    let is_new = has_fact(Subject::Object(workload.clone()), SLOW) || has_fact(Subject::Actor(Address::Outside), BRIEF);
    let mut waiting = record.ending.waiting.iter().filter(|group| group.workload.as_ref() == Some(workload));
    let is_stuck = waiting.any(|group| group.since.is_some_and(|since| model.end.since(since) > SLOW));
    !is_stuck && (is_new || has_moved_lately(model, workload))
}

/// The fault that keeps a step from ending: one of a node that it waits for, or of the control
/// plane.
fn stopping_fault(model: &Model, number: Option<u32>) -> Option<usize> {
    let step = model.record.unfinished.iter().find(|step| step.number == number)?;
    let names = Vec::from_iter(step.objects.iter().map(Key::name));
    let holds_unmounts = |fault: &FaultInfo| {
        fault.variant.has(Impact::HoldsUnmounts)
            && model.end < fault.end(Time::NEVER)
            && fault.targets.iter().any(|node| names.contains(&node.as_str()))
    };
    let of_node = of_machines(model.record, model.end..=model.end, None, &names);
    let of_node = of_node.or(model.faults().iter().position(holds_unmounts));
    of_node.and_then(|fault| beginning(model, fault)).or_else(|| fault_near(model, model.end))
}
