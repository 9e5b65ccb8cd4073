//! Measures the run without the changes, at the least cost.
//!
//! | cluster | the run without the changes |
//! | --- | --- |
//! | nothing in it happens by itself | is not simulated: all gauges keep their levels |
//! | asked many questions | is simulated once per seed |
//! | any other, or with `--exact` | is simulated, with test traffic only where it may excuse a failure |
//!
//! This run only excuses trouble. If a cluster was wrongly taken for idle, its own trouble would
//! count as harm, but no harm would be missed.

use std::sync::OnceLock;

use clustersim_base::{Duration, Time};
use clustersim_objects::{Key, Kind, Object, Pod, TaintEffect};
use clustersim_protocol::wire::usage::{Level, Usage};
use clustersim_simulator::engine::plan::{Behaviour, Network, Plan};

use super::alone::Alone;
use super::simulation::{CALM, Simulation};
use super::{Measured, ObservedRun, requests, state};
use crate::NoAnswer;
use crate::change::experiment::Experiment;

/// The test traffic of a shared run lasts this long after the first change would begin. That covers
/// the failures of a drain or of a lost node, and the minute after them.
const SHARED_TRAFFIC: Duration = Duration::from_secs(180);
/// A shared run is longer than most others. Fewer questions would not make up for that.
const LEAST_SHARERS: usize = 4;

/// The runs without changes that the questions to a cluster share for one seed.
pub struct SharedRun {
    unchanged: Option<OnceLock<Option<Measured>>>,
    alone: OnceLock<Result<Option<Alone>, NoAnswer>>,
}

impl SharedRun {
    pub fn new(questions: usize) -> SharedRun {
        SharedRun { unchanged: (questions >= LEAST_SHARERS).then(OnceLock::new), alone: OnceLock::new() }
    }

    pub fn alone(&self, experiment: &Experiment, plan: &Plan) -> Result<Option<&Alone>, NoAnswer> {
        self.alone.get_or_init(|| Alone::simulate(experiment, plan)).as_ref().map(Option::as_ref).map_err(Clone::clone)
    }

    /// `None` if the run has lost a pod. The time of that is unknown, so a shorter run may lack it.
    fn get(&self, experiment: &Experiment, plan: &Plan, begin: Time) -> Option<&Measured> {
        let simulate = || {
            let mut plan = plan.clone();
            plan.traffic.iter_mut().for_each(|source| source.end = begin + SHARED_TRAFFIC);
            simulate(experiment, &plan, begin + experiment.question.limit).ok().filter(|it| it.lost_pods.is_empty())
        };
        self.unchanged.as_ref()?.get_or_init(simulate).as_ref().filter(|shared| shared.begin == begin)
    }
}

/// A cluster just before the first change.
pub struct Start {
    measured: Measured,
    is_idle: bool,
}

impl Start {
    pub fn new(run: &ObservedRun) -> Start {
        Start { measured: run.measured.clone(), is_idle: is_idle(run) }
    }

    /// Measures the run without the changes, for as long as the run `with` them has lasted.
    pub fn measure(
        self,
        experiment: &Experiment,
        mut plan: Plan,
        with: &Measured,
        shared: &SharedRun,
    ) -> Result<Measured, NoAnswer> {
        let mut measured = Measured { end: with.end, ..self.measured };
        let may_save = !experiment.question.exact;
        if self.is_idle && may_save {
            return Ok(measured);
        }
        if has_only_test_traffic(experiment) && experiment.own_end.is_none() {
            requests::end_after_failures(&mut plan, with);
        }
        let is_short = plan.traffic.iter().all(|source| source.end <= with.begin + SHARED_TRAFFIC);
        let Some(shared) = (is_short && may_save).then(|| shared.get(experiment, &plan, with.begin)).flatten() else {
            return simulate(experiment, &plan, with.end);
        };
        // Each question has the gauges of its own drained nodes.
        let gauges = shared.gauges.iter().filter(|(key, _)| key.kind() != Kind::Node);
        measured.gauges.extend(gauges.filter_map(|(key, gauge)| Some((key.clone(), gauge.until(with.end)?))));
        for source in &plan.traffic {
            let seconds = source.end.min(with.end).since(with.begin).as_secs() as usize;
            let all = shared.requests.get(&source.service).into_iter().flatten();
            measured.requests.insert(source.service.clone(), all.take(seconds).copied().collect());
        }
        Ok(measured)
    }
}

fn simulate(experiment: &Experiment, plan: &Plan, end: Time) -> Result<Measured, NoAnswer> {
    Ok(Simulation::run(experiment, plan, &|simulation| simulation.leave_alone(end))?.0.measured)
}

fn has_only_test_traffic(experiment: &Experiment) -> bool {
    experiment.has_test_traffic || experiment.plan.traffic.is_empty()
}

/// Whether the cluster stays as it is, and answers all requests, unless it is changed.
pub fn is_idle(run: &ObservedRun) -> bool {
    let (experiment, plan, observer) = (run.experiment, &run.experiment.plan, run.observer());
    let is_quiet = run.was_steady
        && run.unhealthy.is_empty()
        && run.last_failure.is_none_or(|at| at + CALM.scale(1, 2) < run.now())
        && experiment.own_end.is_none()
        && has_only_test_traffic(experiment)
        && plan.etcd_load.is_empty()
        && plan.etcd_steps.is_empty()
        && plan.network.loss <= Network::default().loss
        && plan.machines.iter().all(|machine| machine.stalls.is_none())
        && plan.behaviours.values().all(is_constant);
    // The autoscalers of a dump have no metrics.
    let is_scaled = plan.imported.is_none() && state::all(observer, Kind::HorizontalPodAutoscaler).next().is_some();
    let is_running = |(_, job): (&Key, &Object)| job.as_job().is_some_and(|job| job.finished().is_none());
    let evicts = |(_, node): (&Key, &Object)| {
        node.as_node().is_some_and(|node| node.spec.taints.iter().any(|it| it.effect == TaintEffect::NoExecute))
    };
    // A plain command may end, or change a probe. That of an imported pod does neither.
    let has_script = |pod: &Pod| {
        let mut containers = pod.spec.init_containers.iter().chain(&pod.spec.containers);
        (plan.imported.is_none() || pod.meta.creation_timestamp >= Some(plan.start))
            && containers.any(|it| pod.spec.commands(it, Some(pod)).is_some())
    };
    let stays =
        |pod: &Pod| pod.is_active() && pod.is_ready() && pod.spec.active_deadline_seconds.is_none() && !has_script(pod);
    is_quiet
        && !is_scaled
        && state::all(observer, Kind::CronJob).next().is_none()
        && !state::all(observer, Kind::Job).any(is_running)
        && !state::all(observer, Kind::Node).any(evicts)
        && state::pods(observer).all(|(_, pod)| stays(pod))
        && run.measured.gauges.values().all(|gauge| gauge.last().ready >= gauge.last().needed)
}

/// Whether a behaviour only says how containers start and stop, and what they always use.
fn is_constant(behaviour: &Behaviour) -> bool {
    let Behaviour { ready_after, alive_after, stops_after, stop_code, usage, containers, .. } = behaviour.clone();
    let Usage { cpu, memory, storage, inodes, pids } = &usage;
    [cpu, memory, storage, inodes, pids].iter().all(|level| matches!(level, None | Some(Level::Constant(_))))
        && containers.values().all(is_constant)
        && *behaviour
            == Behaviour { ready_after, alive_after, stops_after, stop_code, usage, containers, ..Behaviour::default() }
}
