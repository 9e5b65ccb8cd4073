//! Simulates one run: waits until the cluster is steady, makes the changes one after another, and
//! follows their effects through the causes of facts.

use std::sync::Arc;

use clustersim_base::{Duration, FactId, Name, Set, SortedMap, SortedSet, Time};
use clustersim_objects::{Key, Kind, Object, Phase, Pod, Stored, Uid};
use clustersim_protocol::wire::Address;
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::scaling::Scaling;
use clustersim_report::model::path_name;
use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::cloud::bill::Rental;
use clustersim_simulator::engine::plan::{Action, Plan};
use clustersim_simulator::engine::record::Record;
use clustersim_simulator::engine::record::recorder::Recorder;
use clustersim_simulator::engine::run::observer::{Changes, Observer};
use clustersim_simulator::host::sim::Run;

use super::gauges::{Gauges, Readings};
use super::motion::{self, Motion, Restless};
use super::requests::{self, RequestLog, Requests};
use super::state;
use crate::change::experiment::{Experiment, PlannedChange, targets};
use crate::judge::autoscaled::{Moved, is_autoscaled};
use crate::judge::control_plane;
use crate::run::alone::Release;
use crate::run::fleet;
use crate::run::watch::Watch;

/// The longest wait for a steady cluster before the first change.
pub const WARM_UP: Duration = Duration::from_secs(600);
/// The interval between readings of the gauges. No pod is replaced faster.
const TICK: Duration = Duration::from_millis(250);
/// The interval between checks of all pods.
const CHECK: Duration = Duration::from_secs(5);
/// A cluster is steady after this time without motion. An autoscaler acts every 15 s.
const CALM: Duration = Duration::from_secs(20);
/// The same while components retry. The back-off of containers and pulls, the scheduler's retry and
/// an autoscaler's stabilization window each take up to five minutes.
const CALM_WITH_RETRIES: Duration = Duration::from_secs(330);
/// Failed requests are judged by the minute.
const SHORTEST: Duration = Duration::from_secs(60);

/// Why there is no answer.
#[derive(Clone, Debug)]
pub enum NoAnswer {
    /// The API server refused the manifests of the base.
    Base(String),
    /// An invariant of the simulator broke.
    Violation(String),
}

/// What is measured in both runs.
#[derive(Clone, Debug, Default)]
pub struct Measured {
    /// When the first change began, or would have.
    pub begin: Time,
    pub end: Time,
    pub gauges: Gauges,
    pub requests: RequestLog,
    /// The pods without a controller that ran before the change, and at the end no longer did.
    pub lost_pods: SortedSet<Key>,
    /// When each change began, with its description.
    pub marks: Vec<(Time, String)>,
}

/// The pods of one workload that the changes have touched.
#[derive(Clone, Default, PartialEq)]
pub struct Touched {
    pub created: usize,
    pub ended: SortedSet<Key>,
    /// The description of the change that touched the first one.
    pub by: Name,
    /// Whether a drain ended one.
    pub is_evicted: bool,
    /// A pod for which the scheduler ended one.
    pub preempted_for: Option<Key>,
}

/// A run in progress.
pub struct Simulation<'e> {
    experiment: &'e Experiment,
    run: Run,
    /// The requests of each client, in each second since the first change.
    requests: Vec<Vec<Requests>>,
    /// The end of the last second in which a request has failed.
    last_failure: Option<Time>,
    /// The number of facts that were read.
    read: usize,
    /// The facts that the changes have caused.
    effects: Set<FactId>,
    /// The pods that were not steady before the change.
    ignored: SortedSet<Uid>,
    restless: Restless,
    last_motion: Time,
    /// The losses with a time of their own that have not begun.
    timed: Vec<(Time, &'e PlannedChange)>,
    readings: Readings,
    pub measured: Measured,
    /// The objects before the first change.
    pub before: SortedMap<Key, Stored>,
    /// The workload of each pod that has existed since then, or the pod itself.
    pub owners: SortedMap<Key, Key>,
    pub unhealthy: Vec<String>,
    /// The steps that have begun, with their results once they have ended.
    pub steps: SortedMap<u32, Option<Result<(), Name>>>,
    /// The descriptions of the changes that did not begin.
    pub skipped: Vec<&'e str>,
    /// The objects that the changes have created, altered or deleted.
    pub written: SortedSet<Key>,
    /// The workloads among them that have not had all their pods since.
    pub goals: SortedSet<Key>,
    /// By workload, or pod without one.
    pub touched: SortedMap<Key, Touched>,
    /// The Jobs and CronJobs that the changes have made fail.
    pub failed_jobs: SortedSet<Key>,
    pub lost_nodes: SortedSet<Name>,
    pub last_effect: Time,
    /// Whether the cluster was steady before the first change, and at the end.
    pub was_steady: bool,
    pub is_steady: bool,
    pub watch: Watch,
    /// Set once the autoscalers are free, if they have waited for the changes.
    pub release: Option<Release>,
    /// The workloads whose pods the autoscalers have evicted. Set at the end.
    pub moved: Vec<(Key, Moved)>,
    /// The workloads for whose moves the changes are not blamed.
    pub excused: SortedSet<Key>,
}

impl<'e> Simulation<'e> {
    /// Simulates until the first change can begin, and lets `rest` go on. If heartbeats were
    /// counted that should have been simulated, both start again.
    pub fn run<T>(
        experiment: &'e Experiment,
        plan: &Plan,
        rest: &dyn Fn(&mut Simulation<'e>) -> Result<T, NoAnswer>,
    ) -> Result<(Simulation<'e>, T), NoAnswer> {
        let mut exact = experiment.question.exact;
        loop {
            let mut run = Simulation::steady(experiment, plan.clone(), exact)?;
            let result = rest(&mut run);
            if exact || !run.run.engine.counting.is_void() {
                return Ok((run, result?));
            }
            exact = true;
        }
    }

    fn steady(experiment: &'e Experiment, plan: Plan, exact: bool) -> Result<Simulation<'e>, NoAnswer> {
        let mut run = Run::new(plan, Options::default());
        if !exact {
            run.count_heartbeats(experiment.changes.iter().filter(|change| change.loss.is_some()).count());
        }
        run.engine.actors.observer.collect_changes();
        let mut run = Simulation {
            experiment,
            requests: vec![Vec::new(); run.plan.traffic.len()],
            last_failure: None,
            run,
            read: 0,
            effects: Set::default(),
            ignored: SortedSet::new(),
            restless: Restless::default(),
            last_motion: experiment.ready_at,
            timed: Vec::new(),
            readings: Readings::new(experiment),
            measured: Measured { begin: Time::NEVER, ..Measured::default() },
            before: SortedMap::new(),
            owners: SortedMap::new(),
            unhealthy: Vec::new(),
            steps: SortedMap::new(),
            skipped: Vec::new(),
            written: SortedSet::new(),
            goals: SortedSet::new(),
            touched: SortedMap::new(),
            failed_jobs: SortedSet::new(),
            lost_nodes: SortedSet::new(),
            last_effect: Time::ZERO,
            was_steady: false,
            is_steady: false,
            watch: Watch::default(),
            release: None,
            moved: Vec::new(),
            excused: SortedSet::new(),
        };
        if experiment.keeps_nodes_at_first() {
            run.run.run_until(experiment.plan.start);
            run.run.keep_nodes(true);
        }
        run.was_steady = run.settle(CALM, experiment.ready_at + WARM_UP)?;
        if let Some(base) = experiment.base {
            let limit = run.now() + WARM_UP;
            run.run_step(base, limit)?;
            run.was_steady = run.settle(CALM, limit)?;
            if let Some(Some(Err(error))) = run.steps.remove(&base) {
                return Err(NoAnswer::Base(error.to_string()));
            }
        }
        run.begin_measuring();
        Ok(run)
    }

    pub fn now(&self) -> Time {
        self.run.engine.now()
    }

    pub fn observer(&self) -> &Observer {
        self.run.engine.actors.observer()
    }

    pub fn recorder(&self) -> &Recorder {
        &self.run.engine.recorder
    }

    pub fn rentals(&self) -> &[Rental] {
        &self.recorder().ledger.rentals
    }

    /// Whether a machine that an autoscaler has ordered is still to join.
    pub fn awaits_machines(&self) -> bool {
        self.rentals().iter().any(|it| it.owner.is_some() && it.is_awaited() && it.returned.is_none())
    }

    pub fn into_record(self) -> Record {
        self.run.finish()
    }

    /// An object as it was before the first change.
    pub fn old(&self, key: &Key) -> Option<&Object> {
        self.before.get(key).map(|stored| &*stored.object)
    }

    /// Whether a request has failed since the cluster came to rest.
    pub fn requests_have_failed(&self) -> bool {
        self.last_failure.is_some_and(|at| at + CALM.scale(1, 2) >= self.now())
    }

    /// The actions that have begun.
    pub fn actions(&self) -> impl DoubleEndedIterator<Item = &'e Action> {
        self.steps.keys().map(|step| self.experiment.action(*step))
    }

    /// Simulates the run without the changes.
    pub fn leave_alone(&mut self, end: Time) -> Result<(), NoAnswer> {
        self.run.engine.counting.expect_no_further_faults();
        self.run_until(end)?;
        self.end_measuring();
        Ok(())
    }

    /// The same with autoscalers that may remove nodes, until they are at rest after
    /// `earliest_end`. Returns when they first came to rest.
    pub fn leave_to_autoscalers(&mut self, earliest_end: Time) -> Result<Option<Time>, NoAnswer> {
        let limit = self.now() + self.experiment.question.limit;
        self.run.engine.counting.expect_no_further_faults();
        self.free_autoscalers();
        self.run_until(self.experiment.own_end.unwrap_or(Time::ZERO).min(limit))?;
        let settled = self.settle_with_autoscalers(limit)?.then(|| self.now());
        if self.now() < earliest_end.min(limit) {
            self.run_until(earliest_end.min(limit))?;
            self.settle_with_autoscalers(limit)?;
        }
        self.end_measuring();
        Ok(settled)
    }

    fn free_autoscalers(&mut self) {
        if self.experiment.keeps_nodes_at_first() {
            self.run.keep_nodes(false);
        }
    }

    /// Simulates the run with the changes. After a command that fails or does not end, no other
    /// begins. `postpones`: the autoscalers remove no node until the changes have settled.
    pub fn make_changes(&mut self, postpones: bool) -> Result<(), NoAnswer> {
        let (experiment, begin) = (self.experiment, self.now());
        let limit = begin + experiment.question.limit;
        let time = |change: &PlannedChange| Some(begin + change.loss.as_ref()?.0.at?);
        self.timed = experiment.changes.iter().filter_map(|change| Some((time(change)?, change))).collect();
        let earliest_end = self.timed.iter().map(|(at, _)| *at + TICK).chain(experiment.own_end);
        let earliest_end = earliest_end.fold(begin + SHORTEST, Time::max).min(limit);
        if !postpones {
            self.free_autoscalers();
        }
        let mut goes_on = true;
        for change in experiment.changes.iter().filter(|change| time(change).is_none()) {
            if !goes_on {
                self.skipped.push(&change.description);
                continue;
            }
            self.begin_change(change);
            for step in &change.steps {
                goes_on = goes_on && self.run_step(*step, limit)?;
            }
            goes_on &= self.settle(CALM, limit)?;
        }
        if postpones {
            self.run_until(self.timed.iter().map(|(at, _)| *at + TICK).fold(begin, Time::max))?;
            self.settle(CALM, limit)?;
            self.release =
                Some(Release { at: self.now(), touched: self.touched.clone(), last_effect: self.last_effect });
            self.free_autoscalers();
        }
        self.run_until(earliest_end)?;
        self.is_steady = self.settle_with_autoscalers(limit)?;
        self.end_measuring();
        Ok(())
    }

    fn begin_measuring(&mut self) {
        let (now, observer) = (self.now(), self.run.engine.actors.observer());
        (self.measured.begin, self.last_effect) = (now, now);
        self.before = observer.objects().clone();
        self.written.clear();
        self.goals.clear();
        let nodes =
            state::all(observer, Kind::Node).filter(|(_, it)| it.as_node().is_some_and(|node| !node.is_ready()));
        self.unhealthy = nodes.map(|(key, _)| format!("node {} (not Ready)", key.name())).collect();
        for (key, object) in state::workloads(observer) {
            let tally = observer.tally(key);
            if tally.ready < tally.wanted {
                self.unhealthy.push(format!("{} ({} of {} ready)", path_name(key), tally.ready, tally.wanted));
            } else if state::is_rolling(object) {
                self.unhealthy.push(format!("{} (roll-out not finished)", path_name(key)));
            }
        }
        for (key, pod) in state::pods(observer) {
            let owner = observer.workload_of_pod(key).unwrap_or(key);
            self.owners.insert(key.clone(), owner.clone());
            if motion::of_pod(observer, key, pod) != Motion::Still {
                self.ignored.insert(pod.meta.uid.clone());
            }
            if (owner == key && !pod.is_ready()) || (owner.kind().is_finite() && pod.node.is_none()) {
                let state = pod.waiting_reasons().next().unwrap_or("not Ready");
                self.unhealthy.push(format!("{} ({state})", path_name(key)));
            }
        }
        // The simulated scheduler may have found room for a pod that the real one has not placed.
        for known in self.experiment.knowledge.unhealthy.iter().filter(|known| known.object.kind == "Pod") {
            let key = Key::pod(&known.object.namespace, &known.object.name);
            if known.reason == "Pending" && self.old(&key).and_then(Object::as_pod).is_some_and(Pod::is_ready) {
                self.unhealthy.push(format!("{} (Pending in the dump, but runs here)", path_name(&key)));
            }
        }
        self.readings.read(&mut self.measured.gauges, &Changes::default(), now, observer, &self.before);
    }

    fn end_measuring(&mut self) {
        let (now, observer) = (self.now(), self.run.engine.actors.observer());
        self.measured.end = now;
        self.moved = fleet::moved(self);
        for (service, requests) in self.run.engine.actors.traffic_services().into_iter().zip(&self.requests) {
            if !requests.is_empty() {
                requests::add(self.measured.requests.entry(service).or_default(), requests);
            }
        }
        for (key, stored) in &self.before {
            let is_bare = stored.object.meta().controller().is_none();
            let Some(old) = stored.object.as_pod().filter(|pod| is_bare && pod.is_active()) else { continue };
            let Some(node) = old.node.as_ref().filter(|_| !old.is_mirror()) else { continue };
            let pod = state::get(observer, key).and_then(Object::as_pod);
            let lives = pod.is_some_and(|pod| pod.is_active() || pod.status.phase == Phase::Succeeded);
            if !lives || self.lost_nodes.contains(node) {
                self.measured.lost_pods.insert(key.clone());
            }
        }
    }

    fn begin_change(&mut self, change: &PlannedChange) {
        self.last_motion = self.now();
        self.measured.marks.push((self.last_motion, change.description.clone()));
        let Some((_, fault)) = &change.loss else { return };
        let resolved = fault.resolved(&self.run.plan, &self.run.engine.actors);
        let machines = resolved.fault.target().machines().cloned().unwrap_or_default();
        let nodes = self.run.nodes().filter(|node| machines.contains(&node.machine));
        self.lost_nodes.extend(nodes.map(|node| node.shape.name.clone()));
        self.run.add_fault(control_plane::fault(&self.experiment.plan, fault, &self.lost_nodes));
        self.readings.lose(&self.lost_nodes, self.run.engine.actors.observer());
        for (key, pod) in state::pods(self.run.engine.actors.observer()) {
            if pod.node.as_ref().is_some_and(|node| self.lost_nodes.contains(node)) {
                let new = || Touched { by: Name::new(&change.description), ..Touched::default() };
                let owner = self.owners.get(key).unwrap_or(key).clone();
                self.touched.entry(owner).or_insert_with(new).ended.insert(key.clone());
            }
        }
    }

    /// Simulates until a step has ended. Returns whether it succeeded.
    fn run_step(&mut self, step: u32, limit: Time) -> Result<bool, NoAnswer> {
        let version = |run: &Simulation, key: &Key| run.observer().get(key).map(|stored| Arc::clone(&stored.object));
        let targets = targets(self.experiment.action(step));
        let versions: Vec<Option<Arc<Object>>> = targets.iter().map(|key| version(self, key)).collect();
        self.steps.insert(step, None);
        self.run.begin_step(step);
        while self.steps[&step].is_none() && self.now() < limit && !self.is_stuck(step) {
            self.tick()?;
        }
        for (key, old) in targets.into_iter().zip(versions) {
            let new = version(self, &key);
            let generation = |object: &Option<Arc<Object>>| object.as_ref().map(|it| it.meta().generation);
            if new.as_ref().is_some_and(|it| it.pod_spec().is_some()) && generation(&old) != generation(&new) {
                self.goals.insert(key.clone());
            }
            let without_status = |object: &Option<Arc<Object>>| {
                let mut json = object.as_ref()?.to_json();
                json["status"].take();
                Some(json)
            };
            if old != new && without_status(&old) != without_status(&new) {
                self.written.insert(key);
            }
        }
        Ok(self.steps[&step] == Some(Ok(())))
    }

    /// Whether nothing changes any more, so that a step would wait for ever.
    fn is_stuck(&mut self, step: u32) -> bool {
        let (now, experiment) = (self.now(), self.experiment);
        let delay = experiment.action(step).provisioning();
        let since = self.last_motion.max(self.last_effect).max(experiment.own_end.unwrap_or(Time::ZERO));
        if now < since + delay + CALM_WITH_RETRIES || !self.timed.is_empty() {
            return false;
        }
        // The end of a Job may make room, or release a budget. The Jobs of a dump never end.
        let observer = self.run.engine.actors.observer();
        let owners = || state::pods(observer).filter_map(|(key, _)| observer.workload_of_pod(key));
        let has_jobs = owners().any(|owner| owner.kind().is_finite()) && experiment.plan.imported.is_none();
        let moves = has_jobs
            || self.awaits_machines()
            || self.restless.motion(observer, &self.lost_nodes, &self.ignored) == Motion::Moving;
        if moves {
            self.last_motion = now;
        }
        !moves
    }

    /// Simulates until the cluster is steady, and returns whether it is. `with_retries` is how long
    /// it must be calm while components retry something.
    fn settle(&mut self, with_retries: Duration, limit: Time) -> Result<bool, NoAnswer> {
        loop {
            self.run_until((self.now() + CHECK).min(limit))?;
            let (now, observer) = (self.now(), self.run.engine.actors.observer());
            self.goals.retain(|key| !has_its_pods(observer, key, now));
            let motion = self.restless.motion(observer, &self.lost_nodes, &self.ignored);
            if motion == Motion::Moving || self.awaits_machines() {
                self.last_motion = self.last_motion.max(now);
            }
            // The autoscalers of a dump have no metrics.
            let is_scaled =
                |key: &Key| self.experiment.plan.imported.is_none() && state::autoscaler(observer, key).is_some();
            let may_change = |key: &Key| !has_its_pods(observer, key, now) || is_scaled(key);
            // A lost node needs no pod of a DaemonSet.
            let touched = || self.touched.keys().filter(|key| key.kind() != Kind::DaemonSet);
            let retries = || motion == Motion::Retrying || self.goals.iter().chain(touched()).any(may_change);
            let is_calm = now >= self.last_motion + CALM;
            if now >= limit || (is_calm && (now >= self.last_motion + with_retries || !retries())) {
                return Ok(is_calm);
            }
        }
    }

    /// The same, until the autoscalers have removed the nodes that they don't need.
    fn settle_with_autoscalers(&mut self, limit: Time) -> Result<bool, NoAnswer> {
        let mut waits_until = self.now();
        self.watch.last_action =
            self.watch.last_action.max(self.last_effect).max(self.release.as_ref().map_or(Time::ZERO, |it| it.at));
        loop {
            let is_steady = self.settle(CALM_WITH_RETRIES, limit)?;
            if !is_autoscaled(&self.experiment.plan) {
                return Ok(is_steady);
            }
            if self.watch.waits(self.observer(), limit) {
                // A node that is no longer held is checked once more before its removal.
                waits_until = self.now() + SHORTEST;
            }
            let is_quiet = self.watch.is_quiet(self.now());
            if is_quiet && self.now() >= waits_until.min(limit) {
                return Ok(is_steady);
            }
            if self.now() >= limit {
                let is_idle = self.watch.removals.is_empty() && self.now() >= self.watch.last_action + SHORTEST;
                self.finish_moves(limit + WARM_UP)?;
                return Ok(is_steady && is_idle);
            }
        }
    }

    /// Lets the pods start that an autoscaler has just evicted. They would count as missing.
    fn finish_moves(&mut self, limit: Time) -> Result<(), NoAnswer> {
        if !self.watch.moves.is_empty() && self.goals.is_empty() && self.steps.values().all(Option::is_some) {
            self.run.keep_nodes(true);
            self.settle(CALM, limit)?;
        }
        Ok(())
    }

    fn run_until(&mut self, end: Time) -> Result<(), NoAnswer> {
        while self.now() < end {
            self.tick()?;
        }
        Ok(())
    }

    fn tick(&mut self) -> Result<(), NoAnswer> {
        let now = self.now() + TICK;
        while let Some(due) = self.timed.iter().position(|(at, _)| *at < now) {
            let (_, change) = self.timed.remove(due);
            self.begin_change(change);
        }
        self.run.run_until(now);
        if let Some(violation) = self.recorder().violations.first() {
            return Err(NoAnswer::Violation(format!("{violation} ({})", self.run.engine.whereabouts())));
        }
        while self.read < self.recorder().facts().len() {
            self.read_fact();
            self.read += 1;
        }
        let (changes, observer) = (self.run.engine.actors.observer.take_changes(), self.run.engine.actors.observer());
        self.restless.note(&changes, observer);
        if now > self.measured.begin {
            self.readings.read(&mut self.measured.gauges, &changes, now, observer, &self.before);
        }
        Ok(())
    }

    fn read_fact(&mut self) {
        let entry = &self.run.engine.recorder.facts()[self.read];
        let (subject, what, begin) = (&entry.fact.subject, &entry.fact.what, self.measured.begin);
        if let (Subject::Actor(Address::Traffic(client)), What::Traffic { until, sent, ok, .. }) = (subject, what) {
            if ok < sent {
                self.last_failure = Some(*until);
            }
            if *until > begin {
                let seconds = &mut self.requests[*client as usize];
                let second = (until.since(begin).as_secs() as usize).saturating_sub(1);
                seconds.resize(seconds.len().max(second + 1), Default::default());
                seconds[second].sent += sent;
                seconds[second].failed += sent - ok;
            }
            return;
        }
        if let Some(fact) = what.scaling() {
            self.watch.note(entry.at, subject, fact, &self.owners);
        }
        let mut end_step = |step: &u32, result: Result<(), Name>| {
            self.steps.get_mut(step).map(|known| known.get_or_insert(result)).is_some()
        };
        let is_own = match what {
            What::StepDone { step, .. } => end_step(step, Ok(())),
            What::StepFailed { step, error } => end_step(step, Err(error.clone())),
            What::StepBegan { step, .. } => self.steps.contains_key(step),
            What::FaultInjected { fault, .. } => *fault as usize >= self.experiment.plan.faults.len(),
            _ => false,
        };
        if let (Subject::Object(key), What::Created { owner, .. }) = (subject, what)
            && key.kind() == Kind::Pod
            && entry.at >= begin
        {
            self.owners.insert(key.clone(), owner.as_ref().unwrap_or(key).clone());
        }
        if is_own {
            self.last_motion = entry.at;
        }
        let is_effect = is_own || entry.cause.is_some_and(|cause| self.effects.contains(&cause));
        if entry.at < begin || !(is_effect || self.is_reaction(subject, what)) {
            return;
        }
        self.effects.insert(entry.id);
        let moves = matches!(
            what,
            What::Created { .. } | What::DeletionMarked { .. } | What::Removed { .. } | What::PodBound { .. }
        );
        if moves {
            self.last_motion = entry.at;
        }
        if moves || is_own || matches!(what, What::PodReady { .. }) {
            self.last_effect = entry.at;
        }
        if let (Subject::Object(job), What::JobFinished { succeeded: false, .. }) = (subject, what) {
            let owner = self.old(job).and_then(|old| old.meta().controller()?.key(job.namespace()));
            self.failed_jobs.extend(owner.into_iter().chain([job.clone()]));
        }
        if let Subject::Object(key) = subject
            && key.kind() == Kind::Pod
        {
            self.touch(&key.clone(), &what.clone());
        }
    }

    /// Whether a pod begins or ends because of the changes, although its chain of causes starts at
    /// a timer, such as that of an autoscaler. A steady dump does nothing else but run CronJobs.
    fn is_reaction(&self, subject: &Subject, what: &What) -> bool {
        if let Some(Scaling::Removing { .. }) = what.scaling() {
            return self.experiment.keeps_nodes_at_first();
        }
        let (Subject::Object(pod), What::Created { .. } | What::DeletionMarked { .. }) = (subject, what) else {
            return false;
        };
        let is_idle = self.was_steady && self.experiment.plan.imported.is_some() && self.experiment.own_end.is_none();
        self.owners
            .get(pod)
            .is_some_and(|owner| !owner.kind().is_finite() && (is_idle || self.touched.contains_key(owner)))
    }

    /// Notes an effect of the changes on a pod.
    fn touch(&mut self, pod: &Key, what: &What) {
        let drains = matches!(self.actions().next_back(), Some(Action::Drain(_) | Action::ReplaceNodes(_)));
        match what {
            What::Created { .. } => self.touched_with(pod).into_iter().for_each(|touched| touched.created += 1),
            What::DeletionMarked { .. } | What::Removed { .. } => {
                if let Some(touched) = self.touched_with(pod).filter(|touched| !touched.ended.contains(pod)) {
                    touched.is_evicted |= drains;
                    touched.ended.insert(pod.clone());
                }
            }
            What::Scaling(fact) if fact.is_move() => {
                self.touched_with(pod).into_iter().for_each(|touched| touched.is_evicted = true);
            }
            What::Nominated { victims, .. } => {
                for victim in victims {
                    self.touched_with(victim).into_iter().for_each(|it| it.preempted_for = Some(pod.clone()));
                }
            }
            _ => {}
        }
    }

    /// The entry of a pod's workload. `None` if the pod had ended before the first change.
    fn touched_with(&mut self, pod: &Key) -> Option<&mut Touched> {
        let (_, by) = self.measured.marks.last()?;
        let new = || Touched { by: Name::new(by), ..Touched::default() };
        Some(self.touched.entry(self.owners.get(pod)?.clone()).or_insert_with(new))
    }
}

/// Whether a workload has all its pods, with the current template. A Job must have started them.
fn has_its_pods(observer: &Observer, key: &Key, now: Time) -> bool {
    let Some(object) = state::get(observer, key) else { return true };
    if key.kind() == Kind::Pod || key.kind().is_finite() {
        let works = |pod: &Pod| pod.is_ready() || pod.status.phase == Phase::Succeeded;
        let is_idle = key.kind() == Kind::CronJob || object.to_json()["spec"]["suspend"] == true;
        return is_idle || observer.runs(now, key).complete > 0 || observer.pods(key).any(works);
    }
    let tally = observer.tally(key);
    tally.available >= tally.wanted && !state::is_rolling(object)
}
