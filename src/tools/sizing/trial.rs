//! Simulates one number of nodes with several seeds.

use std::sync::atomic::Ordering::Relaxed;

use clustersim_base::{Duration, Order, SortedMap, SortedSet, Time};

use clustersim_analysis::Analysis;
use clustersim_analysis::mechanisms::{Mechanism, means};
use clustersim_analysis::model::Model;
use clustersim_analysis::origin::Origin;
use clustersim_objects::{Key, Kind};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_scenario::Source;
use clustersim_scheduler::Unschedulable;
use clustersim_simulator::engine::plan::{Plan, memory};
use clustersim_simulator::engine::record::Record;
use rayon::prelude::*;
use serde_json::Value;

use super::loss::{self, Loss};
use super::waiting;
use super::{Candidate, Loads, Search};

/// Identifies a fault or step with any number of nodes: its planned time, and how many of the
/// faults or steps from it on have that time.
type Planned = (Time, usize);

/// The results of a number of nodes. If the pods don't fit with the first seed, it may be the only
/// one.
#[derive(Default)]
pub struct Trial {
    /// The number of additional nodes, and that of all nodes in the groups that may grow.
    pub more: u64,
    pub nodes: u64,
    /// The additional nodes of each group.
    pub added: Vec<u64>,
    /// The other changes to the scenario.
    pub fixes: Vec<Candidate>,
    pub runs: usize,
    /// The most pods that had no node at the end of a run.
    pub waiting: usize,
    /// The scheduler's message about one of them.
    pub why: Option<String>,
    /// The workloads, and pods without one, that lack a node at the end of a run or after a loss.
    pub short: SortedSet<Key>,
    /// The ones among these that need a volume which only the lost nodes can reach.
    pub tied: SortedSet<Key>,
    /// The other workloads that have not created all their pods.
    pub uncreated: SortedSet<Key>,
    /// The longest time that a pod waited for room in a run before it got a node.
    pub waited: Duration,
    /// The number of the workloads' pods with a node, in all runs. Static pods and those of
    /// DaemonSets don't count, since each node brings its own.
    pub placed: usize,
    /// The losses of nodes after which pods have no node.
    pub losses: Vec<Loss>,
    /// The nodes that were lost in turn, for example `worker-3`.
    pub lost: SortedSet<String>,
    /// Expectations, steps and invariants that failed, each with the number of runs.
    pub failed: Vec<(String, usize)>,
    /// The faults and steps that ended pods, or made them unready, in some run.
    pub hurt: SortedSet<Planned>,
    /// The runs in which faults or steps hit pods, and nothing failed.
    pub unharmed: usize,
    /// The mechanisms of the harms in the runs in which something has failed.
    pub mechanisms: Vec<Mechanism>,
}

impl Trial {
    /// Whether each pod has a node at the end, and finds one after a loss.
    pub fn everything_fits(&self) -> bool {
        self.waiting == 0 && self.losses.is_empty()
    }

    /// Whether everything but these workloads fits, and but the tied ones, which no node helps.
    pub fn fits_without(&self, excused: &SortedSet<Key>) -> bool {
        self.everything_fits()
            || (!self.short.is_empty() && self.short.difference(&self.tied).all(|it| excused.contains(it)))
    }

    pub fn holds(&self) -> bool {
        self.everything_fits() && self.failed.is_empty()
    }

    /// How many pods have no node at the end of a run, or after a loss.
    pub fn lacking(&self) -> usize {
        self.waiting + self.losses.iter().map(|loss| loss.waiting).sum::<usize>()
    }

    /// How much is wrong, to compare trials.
    pub fn failures(&self) -> usize {
        self.lacking() + self.failed.iter().map(|(_, runs)| runs).sum::<usize>()
    }

    /// Adds the results of another seed.
    fn add(&mut self, run: Trial) {
        if run.waiting > self.waiting {
            (self.waiting, self.why) = (run.waiting, run.why);
        }
        self.unharmed += usize::from(run.waiting == 0 && run.failed.is_empty() && !run.hurt.is_empty());
        self.runs += 1;
        self.short.extend(run.short);
        self.tied.extend(run.tied);
        self.uncreated.extend(run.uncreated);
        self.waited = self.waited.max(run.waited);
        self.placed += run.placed;
        self.lost.extend(run.losses.iter().map(|loss| loss.nodes.clone()));
        self.losses.extend(run.losses.into_iter().filter(|loss| loss.waiting > 0));
        let mut places: SortedMap<String, usize> = self.failed.iter().map(|(what, _)| what.clone()).zip(0..).collect();
        for (what, runs) in run.failed {
            let place = *places.entry(what.clone()).or_insert(self.failed.len());
            self.failed.extend((place == self.failed.len()).then_some((what, 0)));
            self.failed[place].1 += runs;
        }
        self.hurt.extend(run.hurt);
        self.mechanisms.extend(run.mechanisms);
    }
}

impl Search<'_> {
    /// A trial with these additional nodes and these changes, before its first run.
    pub(super) fn trial(&self, added: &[u64], fixes: &[Candidate]) -> Trial {
        let (more, nodes) = (added.iter().sum(), self.groups.all.iter().map(|group| group.nodes).sum::<u64>());
        Trial { more, nodes: nodes + more, added: added.to_vec(), fixes: fixes.to_vec(), ..Trial::default() }
    }

    /// Simulates the seeds that a trial lacks. With `excused`, the only question is whether the
    /// other workloads fit, so no seed follows a first one in which they don't.
    pub(super) fn simulate(&self, trial: &mut Trial, excused: Option<&SortedSet<Key>>) -> Loads<()> {
        let seeds: Vec<u64> = self.seeds.iter().collect();
        let is_open = |trial: &Trial| {
            trial.runs == 0 || (trial.runs < seeds.len() && excused.is_none_or(|excused| trial.fits_without(excused)))
        };
        if !is_open(trial) {
            return Ok(());
        }
        let mut sets = self.sets.clone();
        sets.extend(self.groups.settings(&trial.added));
        sets.extend(trial.fixes.iter().flat_map(|fix| fix.sets.iter().cloned()));
        let loaded = clustersim_scenario::load(self.source, &sets)?;
        let scenario: Value = serde_json::from_str(&loaded.resolved).expect("a resolved scenario is JSON");
        // Only faults and traces draw from the seed while they are loaded.
        let draws = scenario["faults"].get(0).is_some() || !scenario["trace"].is_null();
        let (file, folder) = (self.source.file.clone(), self.source.folder.clone());
        let source = Source { file, text: loaded.resolved.into_bytes(), folder };
        let run = |seed: &u64| -> Loads<Trial> {
            let mut plan = match draws {
                true => clustersim_scenario::load(&source, &[format!("seed={seed}")])?.plan,
                false => Plan { seed: *seed, ..loaded.plan.clone() },
            };
            // Readiness gates without a behaviour are set at once: they need no node.
            plan.timings.kubelet.gates.otherwise = Some(Duration::ZERO);
            Ok(self.run_once(plan))
        };
        let (cores, each) =
            (std::thread::available_parallelism().map_or(1, usize::from), memory::estimate(&loaded.plan));
        let fitting = self.memory.map_or(usize::MAX, |all| usize::try_from(all / each.max(1)).unwrap_or(usize::MAX));
        let threads = clustersim_simulation::threads(cores.min(fitting).max(1));
        self.progress.ended.store(0, Relaxed);
        self.progress.seeds.store(seeds.len() - trial.runs, Relaxed);
        while is_open(trial) {
            let next = if trial.runs == 0 && excused.is_some() { &seeds[..1] } else { &seeds[trial.runs..] };
            let runs: Vec<Loads<Trial>> = threads.install(|| next.par_iter().map(run).collect());
            runs.into_iter().try_for_each(|run| run.map(|run| trial.add(run)))?;
        }
        // The worst loss comes first.
        trial.losses.order_by(|a, b| b.waiting.cmp(&a.waiting).then_with(|| a.nodes.cmp(&b.nodes)));
        Ok(())
    }

    fn run_once(&self, plan: Plan) -> Trial {
        let (record, waiting) = match waiting::simulate(plan.clone()) {
            Ok(simulated) => simulated,
            Err(panic) => {
                return Trial { failed: vec![(format!("the simulator panicked: {panic}"), 1)], ..Trial::default() };
            }
        };
        self.progress.ended.fetch_add(1, Relaxed);
        let analysis = Analysis::new(&record);
        let model = &analysis.model;
        let is_replica = |kind: Kind| kind.is_workload() && kind != Kind::DaemonSet;
        let placed = model.pods.iter().filter(|pod| pod.bound.is_some()).filter_map(|pod| pod.workload);
        let failed = record.expectations.iter().filter(|verdict| verdict.failed()).map(|it| it.description.to_string());
        let failed =
            failed.chain(record.broken_steps().map(|(step, happened)| format!("{} {happened}", step.description)));
        let mechanisms =
            if record.held() { Vec::new() } else { means::Search::new(&analysis, analysis.answer()).mechanisms() };
        let hurt = hurt(model, &plan);
        let losses = self.lose.map(|lose| loss::simulate(lose, &plan, &record, &waiting, &self.progress));
        let losses = losses.unwrap_or_default();
        Trial {
            waiting: waiting.pods(),
            why: waiting.why(),
            short: waiting.workloads().chain(losses.iter().flat_map(|loss| &loss.short)).cloned().collect(),
            tied: losses.iter().flat_map(|loss| &loss.tied).cloned().collect(),
            uncreated: waiting.uncreated,
            waited: waited(&record),
            placed: placed.filter(|workload| is_replica(model.workloads[*workload].key.kind())).count(),
            losses,
            failed: failed.chain(record.violations.iter().map(ToString::to_string)).map(|what| (what, 1)).collect(),
            hurt,
            mechanisms,
            ..Trial::default()
        }
    }
}

/// The longest time that a pod waited because no node had enough resources, until it got one.
fn waited(record: &Record) -> Duration {
    let mut since: SortedMap<&Key, Time> = SortedMap::new();
    let mut longest = Duration::ZERO;
    for entry in &record.facts {
        let Subject::Object(key) = &entry.fact.subject else { continue };
        match &entry.fact.what {
            What::Unschedulable { message } if Unschedulable::parse(message).lacks_resources() => {
                since.entry(key).or_insert(entry.at);
            }
            What::PodBound { .. } => {
                longest = longest.max(since.remove(key).map_or(Duration::ZERO, |since| entry.at.since(since)));
            }
            _ => {}
        }
    }
    longest
}

/// The faults and steps that ended pods, or made them unready.
fn hurt(model: &Model, plan: &Plan) -> SortedSet<Planned> {
    let is_pod = |fact: &&usize| matches!(&model.record.facts[**fact].fact.subject, Subject::Object(key) if key.kind() == Kind::Pod);
    let ends = model.pods.iter().flat_map(|pod| pod.deleted.iter().map(|deleted| &deleted.fact).chain(&pod.exits));
    let origins: SortedSet<Origin> =
        ends.chain(model.reactions.iter().filter(is_pod)).map(|fact| model.origin(*fact)).collect();
    let planned = |origin: Origin| {
        let times: Vec<Time> = match origin {
            Origin::Fault(number) => model.faults().iter().skip(number).map(|fault| fault.at).collect(),
            Origin::Step(number) => plan.steps.iter().skip(number as usize).map(|step| step.at).collect(),
            Origin::Start | Origin::Autoscaler | Origin::Unknown => Vec::new(),
            Origin::Client(_) | Origin::Load(_) | Origin::Behaviour => Vec::new(),
        };
        Some((*times.first()?, times.iter().filter(|at| **at == times[0]).count()))
    };
    origins.into_iter().filter_map(planned).collect()
}
