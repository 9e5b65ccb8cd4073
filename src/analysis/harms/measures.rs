//! Measures the harm in a run.

use clustersim_base::{Duration, Map, SortedMap, SortedSet, Time};
use clustersim_objects::{Change, Key, Phase};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::reasons::{Decision, StepRole};
use clustersim_simulator::engine::plan::Impact;
use clustersim_simulator::engine::record::ending::PENDING;
use clustersim_simulator::engine::record::{Entry, FaultInfo, UnfinishedStep};

use super::control_plane::{CONTROLLER_MANAGER, beginning, fault_near};
use super::pods::{PodFacts, is_only_starting};
use super::{Measure, Scope};
use crate::Analysis;
use crate::availability::SLOW;
use crate::causes::of_machines;
use crate::jobs::{Job, JobResult};
use crate::metrics::HarmKind::{self, *};
use crate::model::{Model, Pod, PodState, path_name};

/// An election or the start of a pod may take this long.
pub(super) const BRIEF: Duration = Duration::from_secs(5);

/// The measures of a run, and the yardsticks for its repetitions with a change.
#[derive(Default)]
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
    pub(super) scope: Scope,
}

impl Measures {
    /// `base` is the run of the same seed without the change.
    pub fn new(analysis: &Analysis, base: Option<&Measures>) -> Measures {
        Measures::within(analysis, Scope::default(), base)
    }

    pub(super) fn within(analysis: &Analysis, scope: Scope, base: Option<&Measures>) -> Measures {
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
            if key.kind().is_finite() {
                self.jobs(model, workload, &jobs.remove(key).unwrap_or_default(), &facts);
            } else {
                self.pods(model, workload, &facts, base.and_then(|base| base.wanted.get(key)));
                self.standstills(model, workload, &facts);
            }
        }
        self.deletions(model);
        self.needless_pods(model);
        self.requests(model, &facts, base);
        self.operations(analysis);
        self.bare_pods(model, &facts);
        self.containers(model, &facts);
        self.control_plane(model);
    }

    /// The roll-outs and steps that have not finished.
    fn changes(&mut self, model: &Model) {
        let record = model.record;
        let leaderless = self.all.get(&(LeaderlessSeconds, CONTROLLER_MANAGER.to_owned()));
        let without_controller = leaderless.filter(|measure| measure.lasts).and_then(|measure| measure.fact);
        for key in record.ending.rollouts.iter().map(|rollout| &rollout.workload) {
            let is_under_way = is_only_starting(model, key);
            if is_under_way {
                self.starting = Some(key.clone());
            }
            let subject = Subject::Object(key.clone());
            let is_release = |it: &Entry| *it.fact.change() == Change::Template && it.fact.subject == subject;
            let began = record.facts.iter().rposition(is_release);
            let measure = self.count_of(UnfinishedRollout, key, 1.0).shown_by(model, without_controller.or(began));
            measure.lasts = true;
            measure.is_dip = is_under_way;
        }
        let mut steps = Vec::from_iter(record.failed_steps.iter().map(|step| (step.number, &*step.description)));
        for step in &record.unfinished {
            if step.may_fail && model.end.since(step.at) < SLOW {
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
        let measure = self.count(kind, &path_name(key), value);
        measure.object = Some(key.clone());
        measure
    }

    pub(super) fn price(&mut self, kind: HarmKind, subject: &str, value: f64) {
        self.count(kind, subject, value).is_harm = false;
    }

    fn jobs(&mut self, model: &Model, workload: usize, jobs: &[&Job], facts: &PodFacts) {
        let key = model.workloads[workload].key;
        let completed = |job: &Job| job.end.filter(|end| end.result == JobResult::Complete).map(|end| end.at);
        let took: f64 =
            jobs.iter().map(|job| completed(job).unwrap_or(model.end).since(job.created).as_secs_f64()).sum();

        // The Jobs are late if they take much longer than the work of their pods.
        let pods = Vec::from_iter(model.pods_of(workload).filter(|pod| pod.phase != Phase::Failed));
        let ended = |pod: &Pod| pod.exits.last().map_or(model.end, |exit| model.record.facts[*exit].at);
        let longest = pods.iter().filter_map(|pod| Some(ended(pod).since(pod.started?))).max().unwrap_or_default();
        let first_end = pods.iter().map(|pod| ended(pod)).min();
        let at_once = pods.iter().filter(|pod| Some(pod.created) <= first_end).count().max(1);
        let work = longest.as_secs_f64() * pods.len().div_ceil(at_once) as f64;
        let is_late = took > 1.5 * work && took - work > SLOW.as_secs_f64() * jobs.len() as f64;

        let has_failed = |job: &&&Job| completed(job).is_none() && (job.end.is_some() || job.exit_code.is_some());
        let failed = jobs.iter().filter(has_failed).count();
        let unfinished = if is_late { jobs.iter().filter(|job| completed(job).is_none()).count() } else { failed };
        let failures = model.pods_of(workload).filter(|pod| pod.phase != Phase::Succeeded);
        let failure = failures.filter_map(|pod| pod.exits.last().copied().or(pod.deleted.map(|it| it.fact))).last();
        let trouble = failure.or(facts.obstacles(key).first().copied());
        let measure = self.count_of(UnfinishedJobs, key, unfinished as f64).shown_by(model, trouble);
        let is_retried = jobs.iter().filter(has_failed).all(|job| job.end.is_none())
            && model.pods_of(workload).any(|pod| pod.alive_at(model.end) && pod.is_ready);
        measure.due = jobs.len() as f64;
        measure.lasts = unfinished > 0 && !is_retried;
        self.count_of(JobSeconds, key, took / jobs.len().max(1) as f64).shown_by(model, trouble).is_harm =
            is_late && failed == 0;
        let late = jobs.iter().filter(|job| job.scheduled.is_some_and(|at| job.created.since(at) > SLOW)).count();
        let missed = model.record.ending.missed_runs.iter().find(|it| it.cron_job == *key).map_or(0, |it| it.runs);
        self.count_of(MissedRuns, key, missed.saturating_sub(late as u64) as f64);
        self.count_of(LateRuns, key, late as f64);
    }

    fn bare_pods(&mut self, model: &Model, facts: &PodFacts) {
        let mut is_harm = false;
        for pod in model.pods.iter().filter(|pod| pod.workload.is_none()) {
            let waits = |state| matches!(state, PodState::Pending | PodState::Starting | PodState::NotReady);
            let waited: f64 = times_in(pod, model.end, waits).map(|it| it.1.since(it.0).as_secs_f64()).sum();
            let is_stuck = pod.alive_at(model.end) && !pod.is_ready && !facts.obstacles(pod.key).is_empty();
            let is_long = waited > SLOW.as_secs_f64()
                || is_stuck
                || (pod.ready.is_none() && pod.alive_at(model.end) && waited > 30.0);
            let waiting = self.count(WaitingPodSeconds, "", waited);
            is_harm |= is_long;
            waiting.is_harm = is_harm;
            if is_long {
                waiting.shown_by(model, facts.obstacles(pod.key).first().or(pod.exits.first()).copied());
                waiting.lasts |= pod.alive_at(model.end) && !pod.is_ready;
            }
            waiting.object = waiting.object.take().or(is_long.then(|| pod.key.clone()));
            let is_forced = |fact| model.fault_of(fact).is_some() || model.root(fact).step_role() == StepRole::Drain;
            if pod.phase == Phase::Failed && pod.deleted.is_none()
                || pod.phase != Phase::Succeeded && pod.deleted.is_some_and(|it| is_forced(it.fact))
            {
                let lost = self
                    .count(LostPods, "", 1.0)
                    .shown_by(model, pod.deleted.map(|it| it.fact).or(pod.exits.last().copied()));
                lost.object.get_or_insert_with(|| pod.key.clone());
                lost.lasts = true;
            }
        }
    }

    fn containers<'m>(&mut self, model: &'m Model, facts: &PodFacts<'m>) {
        let mut victims = SortedSet::new();
        let first = model.record.facts.partition_point(|entry| entry.at < self.scope.since);
        for (position, Entry { fact, .. }) in model.record.facts.iter().enumerate().skip(first) {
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
                self.count_of(kind, owner, 1.0).shown_by(model, Some(position)).is_dip =
                    kind == Preemptions && facts.is_expendable(owner);
            }
        }
    }
}

/// The times in which a pod has one of some states.
pub(super) fn times_in<'p>(
    pod: &'p Pod,
    end: Time,
    is: impl Fn(PodState) -> bool + 'p,
) -> impl Iterator<Item = (Time, Time)> + 'p {
    let ends = pod.states.iter().skip(1).map(|(at, _)| *at).chain([end]);
    pod.states.iter().zip(ends).filter(move |((_, state), _)| is(*state)).map(|((from, _), until)| (*from, until))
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
