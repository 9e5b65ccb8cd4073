//! Drives one run: waits until the cluster is steady, makes the changes one after another, and ends
//! the run when their effects have settled.
//!
//! If a node autoscaler is still busy at the time limit, the pods that it has just evicted get ten
//! more minutes to start.

use std::sync::Arc;

use clustersim_base::KubernetesVersion;
use clustersim_base::{Duration, Name, SortedSet, Time};
use clustersim_objects::{Key, Kind, Object, Phase, Pod, PodDisruptionBudget, Uid};
use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::plan::{Action, Drain, Plan};
use clustersim_simulator::engine::record::steps::pods_left;
use clustersim_simulator::engine::run::Course;
use clustersim_simulator::engine::run::observer::Observer;
use clustersim_simulator::host::sim::Run;

use super::alone::Release;
use super::motion::{self, Motion, Restless};
use super::observed::Touched;
use super::warm_up::{self, Observations, WarmUpKey};
use super::{ObservedRun, ageing};
use crate::NoAnswer;
use crate::change::control_plane;
use crate::change::experiment::{Experiment, PlannedChange, targets};
use crate::change::{Change, upgrade};
use crate::state;

/// The longest wait for a steady cluster before the first change.
pub const WARM_UP: Duration = Duration::from_secs(600);
/// The interval at which the facts are read. No pod is replaced faster.
const TICK: Duration = Duration::from_millis(250);
/// The interval between checks of all pods.
const CHECK: Duration = Duration::from_secs(5);
/// A cluster is steady after this time without motion. An autoscaler acts every 15 s.
pub const CALM: Duration = Duration::from_secs(20);
/// The time without motion while components retry. The back-off of containers and pulls, the
/// scheduler's retry and an autoscaler's stabilization window each take up to five minutes.
pub const CALM_WITH_RETRIES: Duration = Duration::from_secs(330);
/// The shortest run with the changes. Failed requests are judged by the minute.
pub const SHORTEST: Duration = Duration::from_secs(60);

/// A run in progress.
pub struct Simulation<'e> {
    pub run: ObservedRun<'e>,
    /// The pods that were not steady before the first change.
    ignored: SortedSet<Uid>,
    restless: Restless,
    /// The losses with a time of their own that have not begun.
    timed: Vec<(Time, &'e PlannedChange)>,
}

impl<'e> Simulation<'e> {
    /// Simulates until the first change can begin, and lets `rest` go on.
    pub fn run<T>(
        experiment: &'e Experiment,
        plan: &Plan,
        rest: &dyn Fn(&mut Simulation<'e>) -> Result<T, NoAnswer>,
    ) -> Result<(ObservedRun<'e>, T), NoAnswer> {
        Simulation::steady(experiment, plan.clone())?.go_on(rest)
    }

    /// The same for the experiment's own plan, whose warm-up other questions may share.
    pub fn run_seed<T>(
        experiment: &'e Experiment,
        seed: u64,
        rest: &dyn Fn(&mut Simulation<'e>) -> Result<T, NoAnswer>,
    ) -> Result<(ObservedRun<'e>, T), NoAnswer> {
        Simulation::shared(experiment, seed)?.go_on(rest)
    }

    fn go_on<T>(
        mut self,
        rest: &dyn Fn(&mut Simulation<'e>) -> Result<T, NoAnswer>,
    ) -> Result<(ObservedRun<'e>, T), NoAnswer> {
        self.begin_measuring();
        let result = rest(&mut self)?;
        self.run.simulator.engine.check_stalls();
        self.check_invariants()?;
        Ok((self.run, result))
    }

    fn new(run: ObservedRun<'e>, restless: Restless) -> Simulation<'e> {
        Simulation { run, ignored: SortedSet::new(), restless, timed: Vec::new() }
    }

    /// A copy of the steady cluster of an earlier question, or else a new one.
    fn shared(experiment: &'e Experiment, seed: u64) -> Result<Simulation<'e>, NoAnswer> {
        let simulate = || Simulation::steady(experiment, Plan { seed, ..experiment.plan.clone() });
        let Some(plan) = experiment.shared_plan.clone() else { return simulate() };
        let key = WarmUpKey { plan, seed, is_exact: experiment.question.exact };
        if let Some((simulator, seen)) = warm_up::copy(&key) {
            let mut run = ObservedRun::new(experiment, simulator);
            run.read = seen.facts_read;
            run.last_failure = seen.last_failure;
            run.last_motion = seen.last_motion;
            run.was_steady = seen.was_steady;
            run.refused_base = seen.refused_base;
            run.watch = seen.watch;
            return Ok(Simulation::new(run, seen.restless));
        }
        let simulation = simulate()?;
        let run = &simulation.run;
        let seen = Observations {
            facts_read: run.read,
            last_failure: run.last_failure,
            last_motion: run.last_motion,
            was_steady: run.was_steady,
            refused_base: run.refused_base.clone(),
            watch: run.watch.clone(),
            restless: simulation.restless.clone(),
        };
        warm_up::keep(key, &run.simulator, seen);
        Ok(simulation)
    }

    fn steady(experiment: &'e Experiment, plan: Plan) -> Result<Simulation<'e>, NoAnswer> {
        let mut simulator = Run::new(plan, Options { exact: experiment.question.exact, ..Options::default() });
        simulator.let_sleep(Course::Open);
        simulator.engine.actors.observer.collect_changes();
        if experiment.keeps_nodes_at_first() {
            simulator.run_until(experiment.plan.start);
            simulator.keep_nodes(true);
        }
        let mut simulation = Simulation::new(ObservedRun::new(experiment, simulator), Restless::default());
        simulation.warm_up()?;
        Ok(simulation)
    }

    /// Lets the cluster settle, with the base if there is one.
    fn warm_up(&mut self) -> Result<(), NoAnswer> {
        self.run.was_steady = self.settle(CALM, self.run.experiment.ready_at + WARM_UP)?;
        if let Some(base) = self.run.experiment.base {
            let limit = self.run.now() + WARM_UP;
            self.run_steps(&[base], limit)?;
            self.run.was_steady = self.settle(CALM, limit)?;
            self.run.refused_base = self.run.steps.remove(&base).flatten().and_then(Result::err);
        }
        Ok(())
    }

    fn begin_measuring(&mut self) {
        self.run.begin_measuring();
        let observer = self.run.observer();
        let moving = state::pods(observer).filter(|(key, pod)| motion::of_pod(observer, key, pod) != Motion::Still);
        self.ignored = moving.map(|(_, pod)| pod.meta.uid.clone()).collect();
    }

    /// Simulates the run without the changes.
    pub fn leave_alone(&mut self, end: Time) -> Result<(), NoAnswer> {
        self.run_until(end)?;
        self.run.end_measuring();
        Ok(())
    }

    /// Simulates the run without the changes, with autoscalers that may remove nodes, until they
    /// are at rest after `earliest_end`. Returns the time at which they first came to rest.
    pub fn leave_to_autoscalers(&mut self, earliest_end: Time) -> Result<Option<Time>, NoAnswer> {
        let limit = self.run.now() + self.run.experiment.question.limit;
        self.free_autoscalers();
        self.run_until(self.run.experiment.own_end.unwrap_or(Time::ZERO).min(limit))?;
        let settled = self.settle_with_autoscalers(limit)?.then(|| self.run.now());
        if self.run.now() < earliest_end.min(limit) {
            self.run_until(earliest_end.min(limit))?;
            self.settle_with_autoscalers(limit)?;
        }
        self.run.end_measuring();
        Ok(settled)
    }

    fn free_autoscalers(&mut self) {
        if self.run.experiment.keeps_nodes_at_first() {
            self.run.simulator.keep_nodes(false);
        }
    }

    /// Simulates the run with the changes. After a command that fails or does not end, no other
    /// begins. `postpones`: the autoscalers remove no node until the changes have settled.
    pub fn make_changes(&mut self, postpones: bool) -> Result<(), NoAnswer> {
        let (experiment, begin) = (self.run.experiment, self.run.now());
        let limit = begin + experiment.question.limit;
        let time = |change: &PlannedChange| Some(begin + change.loss.as_ref()?.0.at?);
        self.timed = experiment.changes.iter().filter_map(|change| Some((time(change)?, change))).collect();
        let earliest_end = self.timed.iter().map(|(at, _)| *at + TICK).chain(experiment.own_end);
        let earliest_end = earliest_end.fold(begin + experiment.shortest, Time::max).min(limit);
        if !postpones {
            self.free_autoscalers();
        }
        if experiment.side_by_side.is_empty() {
            self.change_in_turn(experiment.changes.iter().filter(|change| time(change).is_none()).collect(), limit)?;
        } else {
            self.change_side_by_side(limit)?;
        }
        if postpones {
            self.run_until(self.timed.iter().map(|(at, _)| *at + TICK).fold(begin, Time::max))?;
            self.settle(CALM, limit)?;
            self.run.release = Some(Release {
                at: self.run.now(),
                touched: self.run.touched.clone(),
                last_effect: self.run.last_effect,
            });
            self.free_autoscalers();
        }
        self.run_until(earliest_end)?;
        while self.run.now() + CALM < limit && ageing::is_pending(&self.run) {
            self.run_until(self.run.now() + CHECK)?;
        }
        self.run.is_steady = self.settle_with_autoscalers(limit)?;
        self.run.end_measuring();
        Ok(())
    }

    fn change_in_turn(&mut self, changes: Vec<&'e PlannedChange>, limit: Time) -> Result<(), NoAnswer> {
        let mut goes_on = true;
        for change in changes {
            if !goes_on {
                self.run.skipped.push(change);
                continue;
            }
            if change.notice().is_some() && !self.run.begun.is_empty() {
                // The spot nodes of the earlier changes may be still to come.
                self.free_autoscalers();
                self.settle_with_autoscalers(limit)?;
            }
            self.begin_change(change);
            self.await_interruption(change)?;
            if let Some(Change::Upgrade(release)) = change.asked {
                self.upgrade_control_plane(change, release, limit)?;
            }
            let schedule = &self.run.experiment.arrival.schedule;
            for step in change.steps.iter().filter(|step| !schedule.steps.contains(*step)) {
                goes_on = goes_on && self.run_steps(&[*step], limit)?;
                if schedule.first_step == Some(*step) {
                    goes_on &= self.sync(limit)?;
                }
            }
            goes_on &= self.settle(CALM, limit)?;
        }
        Ok(())
    }

    fn upgrade_control_plane(
        &mut self,
        change: &PlannedChange,
        release: KubernetesVersion,
        limit: Time,
    ) -> Result<(), NoAnswer> {
        self.run.simulator.engine.actors.install(release);
        for programs in upgrade::control_plane_turns(&self.run.experiment.plan) {
            let now = self.run.now();
            self.run.simulator.engine.plan_fault(upgrade::restart(&change.description, programs, now));
            self.run_until((now + upgrade::DOWNTIME + upgrade::PAUSE).min(limit))?;
        }
        self.run.last_motion = self.run.now();
        self.run.last_effect = self.run.now();
        Ok(())
    }

    fn change_side_by_side(&mut self, limit: Time) -> Result<(), NoAnswer> {
        let mut steps = Vec::new();
        for change in &self.run.experiment.changes {
            self.begin_change(change);
            steps.extend(&change.steps);
        }
        self.run_steps(&steps, limit)?;
        self.settle(CALM, limit).map(drop)
    }

    /// Simulates losses one after another, while the autoscalers only add nodes.
    pub fn withstand(&mut self) -> Result<(), NoAnswer> {
        let experiment = self.run.experiment;
        let limit = self.run.now() + experiment.question.limit;
        for change in &experiment.changes {
            self.begin_change(change);
            self.await_interruption(change)?;
            self.run.is_steady = self.settle(CALM_WITH_RETRIES, limit)?;
        }
        self.run.end_measuring();
        Ok(())
    }

    /// Simulates until interrupted machines are off, and the control plane has noticed that.
    fn await_interruption(&mut self, change: &PlannedChange) -> Result<(), NoAnswer> {
        let noticed = self.run.experiment.plan.timings.controllers.node_monitor_grace_period + CALM;
        change.notice().map_or(Ok(()), |notice| self.run_until(self.run.now() + notice + noticed))
    }

    fn begin_change(&mut self, change: &'e PlannedChange) {
        self.run.last_motion = self.run.now();
        self.run.marks.push(self.run.last_motion);
        self.run.begun.push(change);
        let Some((_, fault)) = &change.loss else { return };
        let resolved = fault.resolved(&self.run.simulator.plan, &self.run.simulator.engine.actors);
        let machines = resolved.fault.target().machines().cloned().unwrap_or_default();
        let nodes = self.run.simulator.nodes().filter(|node| machines.contains(&node.machine));
        self.run.lost_nodes.extend(nodes.map(|node| node.shape.name.clone()));
        self.run.simulator.add_fault(control_plane::fault(&self.run.experiment.plan, fault, &self.run.lost_nodes));
        for (key, pod) in state::pods(self.run.simulator.engine.actors.observer()) {
            if pod.node.as_ref().is_some_and(|node| self.run.lost_nodes.contains(node)) {
                let new = || Touched { by: Name::new(&change.description), ..Touched::default() };
                let owner = self.run.owners.get(key).unwrap_or(key).clone();
                self.run.touched.entry(owner).or_insert_with(new).ended.insert(key.clone());
            }
        }
    }

    /// Begins the steps at once, and simulates until they end. Returns whether all succeeded.
    pub(super) fn run_steps(&mut self, steps: &[u32], limit: Time) -> Result<bool, NoAnswer> {
        let version = |run: &ObservedRun, key: &Key| run.observer().get(key).map(|stored| Arc::clone(&stored.object));
        let targets = Vec::from_iter(steps.iter().flat_map(|step| targets(self.run.experiment.action(*step))));
        let versions: Vec<Option<Arc<Object>>> = targets.iter().map(|key| version(&self.run, key)).collect();
        for step in steps {
            self.run.steps.insert(*step, None);
            self.run.simulator.begin_step(*step);
        }
        for step in steps {
            while self.run.steps[step].is_none() && self.run.now() < limit && !self.is_stuck(*step) {
                self.tick()?;
            }
        }
        for (key, old) in targets.into_iter().zip(versions) {
            let new = version(&self.run, &key);
            let generation = |object: &Option<Arc<Object>>| object.as_ref().map(|it| it.meta().generation);
            if new.as_ref().is_some_and(|it| it.pod_spec().is_some()) && generation(&old) != generation(&new) {
                self.run.goals.insert(key.clone());
            }
            let without_status = |object: &Option<Arc<Object>>| {
                let mut json = object.as_ref()?.to_json();
                json["status"].take();
                Some(json)
            };
            if old != new && without_status(&old) != without_status(&new) {
                self.run.written.insert(key);
            }
        }
        Ok(steps.iter().all(|step| self.run.steps[step] == Some(Ok(()))))
    }

    /// Whether nothing changes any more, so that a step would wait for ever.
    fn is_stuck(&mut self, step: u32) -> bool {
        let (now, experiment) = (self.run.now(), self.run.experiment);
        let delay = experiment.action(step).provisioning();
        let since = self.run.last_motion.max(self.run.last_effect).max(experiment.own_end.unwrap_or(Time::ZERO));
        if now >= since + CALM && self.timed.is_empty() && self.is_held_permanently(step) {
            return true;
        }
        if now < since + delay + CALM_WITH_RETRIES || !self.timed.is_empty() {
            return false;
        }
        // The end of a Job may make room, or release a budget. The Jobs of a dump never end.
        let observer = self.run.simulator.engine.actors.observer();
        let owners = || state::pods(observer).filter_map(|(key, _)| observer.workload_of_pod(key));
        let has_jobs = owners().any(|owner| owner.kind().is_finite()) && experiment.plan.imported.is_none();
        let moves = has_jobs
            || self.run.awaits_machines()
            || self.restless.motion(observer, &self.run.lost_nodes, &self.ignored) == Motion::Moving;
        if moves {
            self.run.last_motion = now;
        }
        !moves
    }

    /// Whether a drain waits only for budgets that allow no eviction even with all their pods. In a
    /// dump, nothing adds replicas, so it needs no time for retries.
    fn is_held_permanently(&mut self, step: u32) -> bool {
        let experiment = self.run.experiment;
        let Action::Drain(drain) = experiment.action(step) else { return false };
        let is_due = self.run.now().since(self.run.measured.begin).nanos().is_multiple_of(CHECK.nanos());
        if !is_due || experiment.question.exact || experiment.plan.imported.is_none() || experiment.plan.is_autoscaled()
        {
            return false;
        }
        let (held, _) = pods_left(drain, self.run.observer());
        let is_tight = |budget: &PodDisruptionBudget| budget.status.desired_healthy >= budget.status.expected_pods;
        let observer = self.run.simulator.engine.actors.observer();
        !held.is_empty()
            && held.values().all(|(budget, _)| is_tight(budget))
            && self.restless.motion(observer, &self.run.lost_nodes, &self.ignored) == Motion::Still
            && !self.may_end_soon(drain)
    }

    /// Whether a node has a pod of a Job.
    fn may_end_soon(&self, drain: &Drain) -> bool {
        let observer = self.run.observer();
        state::pods(observer).any(|(key, pod)| {
            pod.node.as_ref() == Some(&drain.node)
                && observer.workload_of_pod(key).is_some_and(|owner| owner.kind().is_finite())
        })
    }

    /// Simulates until the cluster is steady, and returns whether it is. `with_retries` is how long
    /// it must be calm while components retry something.
    fn settle(&mut self, with_retries: Duration, limit: Time) -> Result<bool, NoAnswer> {
        loop {
            self.run_until((self.run.now() + CHECK).min(limit))?;
            let (now, observer) = (self.run.now(), self.run.simulator.engine.actors.observer());
            self.run.goals.retain(|key| !has_its_pods(observer, key, now));
            let motion = self.restless.motion(observer, &self.run.lost_nodes, &self.ignored);
            if motion == Motion::Moving || self.run.awaits_machines() {
                self.run.last_motion = self.run.last_motion.max(now);
            }
            // The autoscalers of a dump have no metrics.
            let is_scaled = |key: &Key| {
                self.run.experiment.plan.imported.is_none() && state::autoscaler(observer.objects(), key).is_some()
            };
            let may_change = |key: &Key| !has_its_pods(observer, key, now) || is_scaled(key);
            // A lost node needs no pod of a DaemonSet.
            let touched = || self.run.touched.keys().filter(|key| !key.kind().has_pod_per_node());
            let retries = || motion == Motion::Retrying || self.run.goals.iter().chain(touched()).any(may_change);
            let is_calm = now >= self.run.last_motion + CALM;
            if now >= limit || (is_calm && (now >= self.run.last_motion + with_retries || !retries())) {
                return Ok(is_calm);
            }
        }
    }

    /// Like [`Self::settle`], until the autoscalers have removed the nodes that they don't need.
    fn settle_with_autoscalers(&mut self, limit: Time) -> Result<bool, NoAnswer> {
        let mut waits_until = self.run.now();
        self.run.watch.last_action = self
            .run
            .watch
            .last_action
            .max(self.run.last_effect)
            .max(self.run.release.as_ref().map_or(Time::ZERO, |it| it.at));
        loop {
            let is_steady = self.settle(CALM_WITH_RETRIES, limit)?;
            if !self.run.experiment.plan.is_autoscaled() {
                return Ok(is_steady);
            }
            if self.run.watch.waits(self.run.observer(), limit) {
                // A node that is no longer held is checked once more before its removal.
                waits_until = self.run.now() + SHORTEST;
            }
            let is_quiet = self.run.watch.is_quiet(self.run.now());
            if is_quiet && self.run.now() >= waits_until.min(limit) {
                return Ok(is_steady);
            }
            if self.run.now() >= limit {
                let is_idle =
                    self.run.watch.removals.is_empty() && self.run.now() >= self.run.watch.last_action + SHORTEST;
                self.finish_moves(limit + WARM_UP)?;
                return Ok(is_steady && is_idle);
            }
        }
    }

    /// Lets the pods start that an autoscaler has just evicted. They would count as missing.
    fn finish_moves(&mut self, limit: Time) -> Result<(), NoAnswer> {
        if !self.run.watch.moves.is_empty() && self.run.goals.is_empty() && self.run.steps.values().all(Option::is_some)
        {
            self.run.simulator.keep_nodes(true);
            self.settle(CALM, limit)?;
        }
        Ok(())
    }

    fn run_until(&mut self, end: Time) -> Result<(), NoAnswer> {
        while self.run.now() < end {
            self.tick()?;
        }
        Ok(())
    }

    fn check_invariants(&self) -> Result<(), NoAnswer> {
        let Some(violation) = self.run.recorder().violations.first() else { return Ok(()) };
        Err(NoAnswer::Violation(format!("{violation} ({})", self.run.simulator.engine.whereabouts())))
    }

    pub(super) fn tick(&mut self) -> Result<(), NoAnswer> {
        let now = self.run.now() + TICK;
        while let Some(due) = self.timed.iter().position(|(at, _)| *at < now) {
            let (_, change) = self.timed.remove(due);
            self.begin_change(change);
        }
        self.run.simulator.run_until(now);
        self.run.experiment.progress.advance(TICK);
        self.check_invariants()?;
        if self.run.simulator.engine.events() > self.run.experiment.most_events {
            return Err(NoAnswer::Violation("a trial does not come to rest".to_owned()));
        }
        self.run.read_facts();
        let (changes, observer) =
            (self.run.simulator.engine.actors.observer.take_changes(), self.run.simulator.engine.actors.observer());
        self.restless.note(&changes, observer);
        Ok(())
    }
}

/// Whether a workload has all its pods, with the current template. A Job must have started them.
pub(super) fn has_its_pods(observer: &Observer, key: &Key, now: Time) -> bool {
    let Some(object) = state::get(observer, key) else { return true };
    if key.kind() == Kind::Pod || key.kind().is_finite() {
        let works = |pod: &Pod| pod.is_ready() || pod.status.phase == Phase::Succeeded;
        let is_idle = key.kind() == Kind::CronJob || object.to_json()["spec"]["suspend"] == true;
        return is_idle || observer.runs(now, key).complete > 0 || observer.pods(key).any(works);
    }
    let tally = observer.tally(key);
    tally.available >= tally.wanted && !state::is_rolling(object)
}
