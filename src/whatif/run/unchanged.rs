//! Measures the run without the changes, at the least cost.
//!
//! | cluster | the run without the changes |
//! | --- | --- |
//! | nothing in it happens by itself | is not simulated: all gauges keep their levels |
//! | asked many questions | is simulated once per seed and rounded length |
//! | any other, or with `--exact` | is simulated, with test traffic only where it may excuse a failure |
//!
//! This run only excuses trouble. If a cluster was wrongly taken for idle, its own trouble would
//! count as harm, but no harm would be missed.

use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use clustersim_analysis::difference::Course;
use clustersim_base::{Duration, SortedMap, Time};
use clustersim_objects::pod::environment::Instance;
use clustersim_objects::{Key, Kind, Object, Pod, TaintEffect};
use clustersim_protocol::wire::usage::{Level, Usage};
use clustersim_simulator::engine::plan::{Behaviour, Network, Plan};

use super::alone::Alone;
use super::motion::{self, Motion};
use super::simulation::{CALM, Simulation};
use super::{ObservedRun, requests};
use crate::NoAnswer;
use crate::change::experiment::Experiment;
use crate::state;

/// A shared run and its traffic last this long after the first change would begin, or twice as long
/// as often as a question needs. This covers the failures of a drain, and the minute after them.
const SHORTEST_SHARED: Duration = Duration::from_secs(180);
/// A shared run is longer than most others. Fewer questions would not make up for that.
const LEAST_SHARERS: usize = 4;

/// The runs without changes that the questions to a cluster share for one seed.
pub struct SharedRun {
    /// By the lengths of the run and of its traffic. `None` if too few questions would share them.
    unchanged: Option<Mutex<SortedMap<[Duration; 2], Slot>>>,
    alone: OnceLock<Result<Option<Alone>, NoAnswer>>,
}

/// The first question that needs the run simulates it, and the others wait.
type Slot = Arc<OnceLock<Option<Course>>>;

impl SharedRun {
    pub fn new(questions: usize) -> SharedRun {
        SharedRun { unchanged: (questions >= LEAST_SHARERS).then(Mutex::default), alone: OnceLock::new() }
    }

    pub fn alone(&self, experiment: &Experiment, plan: &Plan) -> Result<Option<&Alone>, NoAnswer> {
        self.alone.get_or_init(|| Alone::simulate(experiment, plan)).as_ref().map(Option::as_ref).map_err(Clone::clone)
    }

    /// The shortest shared run that covers the run `with` the changes, and the traffic of `plan`.
    fn covering(&self, experiment: &Experiment, plan: &Plan, with: &Course) -> Option<Slot> {
        let rounded = |end: Time| {
            let mut lengths = std::iter::successors(Some(SHORTEST_SHARED), |length| Some(*length * 2));
            let length = lengths.find(|length| with.begin + *length >= end.min(with.end))?;
            Some(length.min(experiment.question.limit.max(with.end.since(with.begin))))
        };
        let traffic = rounded(plan.traffic.iter().map(|source| source.end).max().unwrap_or(with.begin))?;
        let (length, all) = (rounded(with.end)?, self.unchanged.as_ref()?);
        let slot = Arc::clone(all.lock().unwrap_or_else(PoisonError::into_inner).entry([length, traffic]).or_default());
        slot.get_or_init(|| {
            let mut plan = Plan { seed: plan.seed, ..experiment.plan.clone() };
            plan.traffic.iter_mut().for_each(|source| source.end = source.end.min(with.begin + traffic));
            let run = Simulation::run(experiment, &plan, &|simulation| simulation.leave_alone(with.begin + length));
            run.ok().map(|(run, ())| run.measured)
        });
        Some(slot)
    }
}

/// A cluster just before the first change.
pub struct Start {
    is_idle: bool,
}

impl Start {
    pub fn new(run: &ObservedRun) -> Start {
        Start { is_idle: is_idle(run) }
    }

    /// Measures the run without the changes, for as long as the run `with` them has lasted.
    pub fn measure(
        self,
        experiment: &Experiment,
        mut plan: Plan,
        with: &Course,
        shared: &SharedRun,
    ) -> Result<Course, NoAnswer> {
        // The waits in queues grow with the length of a run, even at rest.
        let may_save = !experiment.question.exact && plan.timings.controllers.kueue.is_none();
        if self.is_idle && may_save {
            let at_rest = with.at_rest();
            if at_rest.gauges.values().all(|gauge| gauge.last().ready >= gauge.last().needed) {
                return Ok(at_rest);
            }
        }
        if has_only_test_traffic(experiment) && experiment.own_end.is_none() {
            requests::end_after_failures(&mut plan, with);
        }
        let slot = may_save.then(|| shared.covering(experiment, &plan, with)).flatten();
        let unchanged = slot.as_ref().and_then(|slot| slot.get()?.as_ref());
        let Some(longer) = unchanged.filter(|longer| longer.begin == with.begin) else {
            return simulate(experiment, &plan, with.end);
        };
        let mut measured = longer.until(with.end);
        // Each question has the gauges of its own drained nodes.
        measured.gauges.extend(with.at_rest().gauges.into_iter().filter(|(key, _)| key.kind() == Kind::Node));
        if has_only_test_traffic(experiment) {
            for source in &plan.traffic {
                let seconds = source.end.min(with.end).since(with.begin).as_secs();
                measured.requests.entry(source.service.clone()).or_default().truncate(seconds);
            }
        }
        Ok(measured)
    }
}

fn simulate(experiment: &Experiment, plan: &Plan, end: Time) -> Result<Course, NoAnswer> {
    Ok(Simulation::run(experiment, plan, &|simulation| simulation.leave_alone(end))?.0.measured)
}

fn has_only_test_traffic(experiment: &Experiment) -> bool {
    experiment.has_test_traffic || experiment.plan.traffic.is_empty()
}

/// Whether the cluster stays as it is, and answers all requests, unless it is changed.
pub fn is_idle(run: &ObservedRun) -> bool {
    let (experiment, plan, observer) = (run.experiment, &run.experiment.plan, run.observer());
    let is_quiet = run.was_steady
        && (run.unhealthy.is_empty() || has_only_dead_nodes(run))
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
        let live = node.as_node().filter(|node| node.is_ready());
        live.is_some_and(|node| node.spec.taints.iter().any(|it| it.effect == TaintEffect::NoExecute))
    };
    // A plain command may end, or change a probe. That of an imported pod does neither.
    let has_script = |pod: &Pod| {
        let mut containers = pod.spec.init_containers.iter().chain(&pod.spec.containers);
        (plan.imported.is_none() || pod.meta.creation_timestamp >= Some(plan.start))
            && containers.any(|it| pod.spec.commands(it, Instance::Pod(pod)).is_some())
    };
    let stays =
        |pod: &Pod| pod.is_active() && pod.is_ready() && pod.spec.active_deadline_seconds.is_none() && !has_script(pod);
    is_quiet
        && !is_scaled
        && state::all(observer, Kind::CronJob).next().is_none()
        && !state::all(observer, Kind::Job).any(is_running)
        && !state::all(observer, Kind::Node).any(evicts)
        && state::pods(observer).all(|(key, pod)| stays(pod) || rests_on_dead_node(run, key, pod))
}

/// Whether dead nodes of a dump explain each workload that is unhealthy. These nodes never return,
/// but an autoscaler may replace them.
fn has_only_dead_nodes(run: &ObservedRun) -> bool {
    let is_explained = |(key, object): (&Key, &Object)| {
        let (tally, dead) = (run.tally(key), run.pods(key).filter(|pod| rests_on_dead_node(run, &pod.key(), pod)));
        let dead = dead.count() as u64;
        tally.ready + dead >= tally.wanted && (dead > 0 || !state::is_rolling(object))
    };
    run.experiment.plan.imported.is_some() && !run.experiment.plan.is_autoscaled() && run.workloads().all(is_explained)
}

/// Whether a pod is on a node that is not Ready, and nothing more happens to it there.
fn rests_on_dead_node(run: &ObservedRun, key: &Key, pod: &Pod) -> bool {
    let node = pod.node.as_ref().and_then(|name| run.node(name));
    node.is_some_and(|node| !node.is_ready()) && motion::of_pod(run.observer(), key, pod) == Motion::Still
}

/// Whether a behaviour only says how containers start and stop, and what they always use.
fn is_constant(behaviour: &Behaviour) -> bool {
    let Behaviour {
        ready_after,
        ready_between,
        alive_after,
        stops_after,
        closes_after,
        stop_code,
        usage,
        containers,
        ..
    } = behaviour.clone();
    let Usage { cpu, memory, storage, inodes, pids } = &usage;
    [cpu, memory, storage, inodes, pids].iter().all(|level| matches!(level, None | Some(Level::Constant(_))))
        && containers.values().all(is_constant)
        && *behaviour
            == Behaviour {
                ready_after,
                ready_between,
                alive_after,
                stops_after,
                closes_after,
                stop_code,
                usage,
                containers,
                ..Behaviour::default()
            }
}
