//! What the autoscalers do to a cluster that is left alone.
//!
//! If they remove nodes, they wait with that in the other runs: for ever without the change, and
//! with it until it has settled. So their moves never excuse the harm of the change itself. The
//! moves that follow count as harm only if the change has brought them about or made them worse.
//!
//! A move is excused if the autoscaler moves that workload as often when it is left alone, with no
//! more pods ready. It is also excused if the autoscaler then drains nodes of the same pool for the
//! same reason, unless the change weakens the workload's protection or alters the rules of the
//! NodePool. A change of requests may cause 25 % more drains. Removals don't wait in a scenario
//! that has its own faults or steps.

use clustersim_analysis::difference::{Course, is_worse};
use clustersim_analysis::levels::Gauge;
use clustersim_base::{Duration, Name, SortedMap, SortedSet, Time};
use clustersim_objects::{Key, Kind, Object};
use clustersim_simulator::engine::cloud::bill::Rental;
use clustersim_simulator::engine::plan::Plan;

use super::fleet::{self, FleetChange};
use super::observed::Touched;
use super::simulation::Simulation;
use super::unchanged::is_idle;
use super::watch::{Drains, Move, Watch, group_of, pool_of};
use super::{ObservedRun, requests};
use crate::NoAnswer;
use crate::change::experiment::Experiment;

/// A cluster that is not idle is left alone at least this long. Few changes take longer to settle.
const WATCHED: Duration = Duration::from_secs(1800);

/// A run without the changes, in which the autoscalers are free.
pub struct Alone {
    pub measured: Course,
    pub rentals: Vec<Rental>,
    watch: Watch,
    drains: Drains,
    /// The nodes that are ordered for each workload.
    pub orders: SortedMap<Key, Vec<Name>>,
    /// When the autoscalers first came to rest.
    pub settled: Option<Time>,
    /// `None` if no node comes or goes.
    pub change: Option<FleetChange>,
    pub assumptions: Vec<Name>,
}

/// What the changes had done when the autoscalers began to remove nodes.
pub struct Release {
    pub at: Time,
    pub touched: SortedMap<Key, Touched>,
    pub last_effect: Time,
}

impl Alone {
    /// `None` without an autoscaler, or if its work is the question.
    pub fn simulate(experiment: &Experiment, plan: &Plan) -> Result<Option<Alone>, NoAnswer> {
        if !plan.is_autoscaled() || experiment.consolidates() {
            return Ok(None);
        }
        let mut plan = plan.clone();
        requests::end_needless(experiment, &mut plan);
        let (run, settled) = Simulation::run(experiment, &plan, &|simulation| {
            simulation.leave_to_autoscalers(earliest_end(experiment, &simulation.run))
        })?;
        let (rentals, change) = (run.rentals().to_vec(), FleetChange::left_alone(experiment, &run));
        let assumptions = plan.cloud.iter().flat_map(|it| run.recorder().ledger.assumptions(it)).cloned().collect();
        let drains = run.watch.drains(&run.recorder().ledger);
        Ok(Some(Alone {
            orders: fleet::orders(&run),
            drains,
            measured: run.measured,
            rentals,
            watch: run.watch,
            settled,
            change,
            assumptions,
        }))
    }

    pub fn removes_nodes(&self) -> bool {
        !self.watch.removals.is_empty()
    }

    /// Removes the autoscalers' own moves from what was measured in the run with the changes.
    pub fn excuse(&self, with: &mut ObservedRun) {
        let Some(release) = with.release.take().filter(|_| self.removes_nodes()) else { return };
        let unusual = self.unusual_drains(with);
        let later = with.touched.iter().filter(|(key, now)| release.touched.get(*key) != Some(*now));
        let (own, blamed): (Vec<Key>, Vec<Key>) =
            later.map(|(key, _)| key.clone()).partition(|key| self.is_own(key, with, release.at, &unusual));
        let (own, blamed) = (SortedSet::from_iter(own), SortedSet::from_iter(blamed));

        let is_excused = |(_, object): &(&Key, &Object)| {
            let behind = with.coverage().behind([*object].into_iter());
            behind.iter().any(|it| own.contains(*it)) && !behind.iter().any(|it| blamed.contains(*it))
        };
        let selecting = [Kind::Service, Kind::PodDisruptionBudget].map(|kind| with.all(kind));
        let selecting: Vec<Key> = selecting.into_iter().flatten().filter(is_excused).map(|it| it.0.clone()).collect();
        with.measured.forget(&own.iter().cloned().chain(selecting).collect(), release.at);
        for key in &own {
            match release.touched.get(key) {
                Some(touched) => drop(with.touched.insert(key.clone(), touched.clone())),
                None => drop(with.touched.remove(key)),
            }
        }
        if blamed.is_empty() {
            with.last_effect = release.last_effect;
        }
        with.excused = own;
    }

    /// Whether the autoscalers would have done as much to a workload without the changes.
    fn is_own(&self, workload: &Key, with: &ObservedRun, release: Time, unusual: &Drains) -> bool {
        let (gauge, usual) = (with.measured.gauges.get(workload), self.measured.gauges.get(workload));
        let lacking = |it: Option<&Gauge>| it.map_or(0, |it| it.last().missing());
        if lacking(gauge).max(lacking(gauge.and_then(|it| it.until(release)).as_ref())) > lacking(usual) {
            return false;
        }
        let moves = with.watch.moves.get(workload).map_or(&[][..], Vec::as_slice);
        let usual_drains = |it: &Move| self.drains.get(&(group_of(&with.recorder().ledger, &it.node), it.why));
        let lowest = |it: Option<&Gauge>, from| it.map(|gauge| gauge.lowest_since(from).1);
        let is_no_worse = self.watch.moves.get(workload).is_some_and(|usual| moves.len() <= usual.len())
            && moves.iter().all(|it| usual_drains(it).is_some())
            && lowest(gauge, release) >= lowest(usual, self.measured.begin);
        if moves.is_empty() {
            let follows_nodes = workload.kind().has_pod_per_node() || with.touched[workload].preempted_for.is_some();
            return follows_nodes && unusual.is_empty();
        }
        // Pods that are placed a little differently make the autoscaler choose other nodes.
        let is_by_chance = |it: &Move| !unusual.contains_key(&(group_of(&with.recorder().ledger, &it.node), it.why));
        is_no_worse || (moves.iter().all(is_by_chance) && !is_exposed(workload, with))
    }

    /// The drains in the run with the changes that are unlike those of this one.
    fn unusual_drains(&self, with: &ObservedRun) -> Drains {
        let (mut drains, has_new_demand) = (with.watch.drains(&with.recorder().ledger), changes_demand(with, self));
        drains.retain(|kind, count| {
            self.drains.get(kind).is_none_or(|usual| has_new_demand && is_worse(*count, *usual))
                || has_new_rules(&Key::new(Kind::node_pool(), "", &kind.0), with)
                || with.written.iter().any(|key| Kind::of_karpenter().contains(&key.kind()))
        });
        drains
    }
}

/// Whether the changes have altered more of a NodePool than its limits.
fn has_new_rules(pool: &Key, with: &ObservedRun) -> bool {
    let [old, new] = [with.old(pool), with.get(pool)].map(|it| it.map(Object::to_json).unwrap_or_default());
    ["disruption", "template", "weight"].iter().any(|field| old["spec"][field] != new["spec"][field])
}

/// Whether the changes concern which nodes the pods need, or which of them may go.
pub(crate) fn changes_demand(with: &ObservedRun, alone: &Alone) -> bool {
    let has_nodes = |pool: &Key| with.rentals().iter().chain(&alone.rentals).any(|it| it.group == *pool.name());
    let demand = |object: Option<&Object>| {
        let mut spec = (**object?.pod_spec()?).clone();
        let requests = spec.requests();
        (spec.containers, spec.init_containers) = Default::default();
        Some((object?.pods(), requests, spec))
    };
    with.written.iter().any(|key| {
        [Kind::PodDisruptionBudget, Kind::Node].contains(&key.kind())
            || (key.kind() == Kind::node_pool() && has_nodes(key))
            || Kind::of_karpenter().contains(&key.kind())
            || demand(with.old(key)) != demand(with.get(key))
            || is_exposed(key, with)
    })
}

/// The last time at which a resting autoscaler may act again: the last expiry of a node within the
/// limit, or the end of [`WATCHED`] if the cluster has Jobs or other activity.
fn earliest_end(experiment: &Experiment, run: &ObservedRun) -> Time {
    let expiry = |(_, node): (&Key, &Object)| {
        let (config, meta) = (experiment.plan.cloud.as_ref()?.autoscalers.pools.as_ref()?, node.meta());
        let of_pool = || pool_of(run.observer(), &meta.name)?.template.expire_after;
        Some(meta.creation_timestamp? + config.expire_after.get(&meta.name).copied().or_else(of_pool)?)
    };
    let expiries = run.all(Kind::Node).filter_map(expiry);
    let watched = if is_idle(run) { Duration::ZERO } else { WATCHED };
    expiries.filter(|at| *at < run.now() + experiment.question.limit).fold(run.now() + watched, Time::max)
}

/// Whether the changes concern what protects a workload from an autoscaler.
fn is_exposed(workload: &Key, with: &ObservedRun) -> bool {
    let (old, new) = (with.old(workload), with.get(workload));
    let protection = |object: &Object| {
        let annotations = object.workload().map_or(&object.meta().annotations, |it| &it.template.meta.annotations);
        let is_read = |key: &Name| key.starts_with("karpenter.sh/") || key.starts_with("cluster-autoscaler.");
        annotations.iter().filter(|it| is_read(it.0)).map(|it| (it.0.clone(), it.1.clone())).collect::<Vec<_>>()
    };
    with.written.iter().any(|key| match old.zip(new) {
        Some((old, new)) if key == workload => new.pods() < old.pods() || protection(old) != protection(new),
        _ if key.kind() == Kind::PodDisruptionBudget => {
            with.old(key).zip(old).is_some_and(|(selecting, old)| selecting.covers(old))
        }
        _ => false,
    })
}

impl Experiment {
    /// What the autoscalers do without a change in the scenario's seed, and what that assumes.
    pub fn left_alone(&self) -> Result<(Vec<String>, Vec<String>), NoAnswer> {
        let Some(alone) = Alone::simulate(self, &self.plan)? else { return Ok(Default::default()) };
        let lines = alone.change.as_ref().map_or_else(|| vec!["no node comes or goes".to_owned()], |it| it.in_brief(3));
        Ok((lines, alone.assumptions.iter().map(Name::to_string).collect()))
    }
}
