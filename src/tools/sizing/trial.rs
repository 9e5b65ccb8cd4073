//! Simulates one number of nodes with several seeds.

use clustersim_base::{Duration, Order, SortedMap, SortedSet, Time};
use clustersim_manifest::InputError;
use clustersim_objects::{Key, Kind};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_report::model::Model;
use clustersim_scenario::Source;
use clustersim_simulator::engine::memory;
use clustersim_simulator::engine::record::Record;
use rayon::prelude::*;

use super::loss::{self, Loss};
use super::{Remedy, Search};
use crate::sweep;

/// The results of a number of nodes, with all seeds.
#[derive(Default)]
pub struct Trial {
    /// The number of additional nodes, and that of all nodes in the group.
    pub more: u64,
    pub nodes: u64,
    /// The other changes to the scenario.
    pub remedies: Vec<Remedy>,
    pub runs: usize,
    /// The most pods that had no node at the end of a run.
    pub waiting: usize,
    /// The scheduler's message about one of them.
    pub why: Option<String>,
    /// The longest time that a pod waited for room in a run before it got a node.
    pub waited: Duration,
    /// The number of pods with a node, in all runs. Pods of DaemonSets don't count, since each node
    /// brings its own.
    pub placed: usize,
    /// The losses of nodes after which pods have no node.
    pub losses: Vec<Loss>,
    /// The nodes that were lost in turn, for example `worker-3`.
    pub lost: SortedSet<String>,
    /// Expectations, steps and invariants that failed, each with the number of runs.
    pub failed: Vec<(String, usize)>,
    /// The faults and steps that ended pods, or made them unready, in some run.
    pub hurt: SortedSet<String>,
    /// The runs in which faults or steps hit pods, and nothing failed.
    pub unharmed: usize,
    /// The Services with failed requests.
    pub troubled: SortedSet<Key>,
    /// Whether a step had not finished or failed in some run.
    pub is_blocked: bool,
}

impl Trial {
    /// Whether each pod has a node at the end, and finds one after a loss.
    pub fn everything_fits(&self) -> bool {
        self.waiting == 0 && self.losses.is_empty()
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
}

/// What one run says about the nodes.
#[derive(Default)]
struct Run {
    waiting: usize,
    why: Option<String>,
    waited: Duration,
    placed: usize,
    losses: Vec<Loss>,
    failed: Vec<String>,
    hurt: SortedSet<String>,
    troubled: SortedSet<Key>,
    is_blocked: bool,
}

impl Search<'_> {
    /// Simulates all seeds with `more` nodes and these changes.
    pub(super) fn play(&self, more: u64, remedies: &[Remedy]) -> Result<Trial, Vec<InputError>> {
        let (group, count) = self.group;
        let mut sets = self.sets.clone();
        sets.push(format!("cluster.nodes[{group}].count={}", count + more));
        sets.extend(remedies.iter().flat_map(|remedy| remedy.sets.iter().cloned()));
        let loaded = clustersim_scenario::load(self.source, &sets)?;
        let each = memory::estimate(&loaded.plan).max(1);
        let (file, folder) = (self.source.file.clone(), self.source.folder.clone());
        let source = Source { file, text: loaded.resolved.into_bytes(), folder };
        let seeds: Vec<u64> = self.seeds.iter().collect();
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let fitting = self.memory.map_or(usize::MAX, |memory| usize::try_from(memory / each).unwrap_or(usize::MAX));
        let jobs = cores.min(seeds.len()).min(fitting).max(1);
        let pool = rayon::ThreadPoolBuilder::new().num_threads(jobs).stack_size(sweep::STACK).build();
        let pool = pool.expect("the system gives as many threads as it has cores");
        let runs: Vec<Result<Run, Vec<InputError>>> =
            pool.install(|| seeds.par_iter().map(|seed| self.run_once(&source, *seed)).collect());
        let runs: Vec<Run> = runs.into_iter().collect::<Result<_, _>>()?;
        Ok(summed(more, count + more, remedies, runs))
    }

    fn run_once(&self, source: &Source, seed: u64) -> Result<Run, Vec<InputError>> {
        let plan = clustersim_scenario::load(source, &[format!("seed={seed}")])?.plan;
        let record = match sweep::play(plan) {
            Ok(record) => record,
            Err(words) => {
                let failed = vec![format!("the simulator panicked: {words}")];
                return Ok(Run { failed, ..Run::default() });
            }
        };
        let mut run = Run::of(&record);
        if let Some(lose) = self.lose.filter(|_| run.waiting == 0) {
            run.losses = loss::play(lose, source, &record)?;
        }
        Ok(run)
    }
}

/// The pods that have no node at the end of a run, and the scheduler's message about one of them.
pub(super) fn waiting(model: &Model) -> (usize, Option<String>) {
    let is_waiting =
        |pod: &&clustersim_report::model::Pod| pod.bound.is_none() && pod.deleted.is_none() && pod.removed.is_none();
    let waiting: Vec<_> = model.pods.iter().filter(is_waiting).collect();
    let why = waiting.first().and_then(|pod| {
        model.record.facts.iter().rev().find_map(|entry| match (&entry.fact.subject, &entry.fact.what) {
            (Subject::Object(key), What::Unschedulable { message }) if key == pod.key => Some(message.to_string()),
            _ => None,
        })
    });
    (waiting.len(), why)
}

impl Run {
    fn of(record: &Record) -> Run {
        let model = Model::new(record);
        let (waiting, why) = waiting(&model);
        let is_of_nodes = |workload: usize| model.workloads[workload].key.kind() == Kind::DaemonSet;
        let placed = model.pods.iter().filter(|pod| pod.bound.is_some() && !pod.workload.is_some_and(is_of_nodes));
        let failed_expectations = record.expectations.iter().filter(|verdict| verdict.failed());
        let mut failed: Vec<String> = failed_expectations.map(|verdict| verdict.description.to_string()).collect();
        failed.extend(record.broken_steps().map(|(step, happened)| format!("{} {happened}", step.description)));
        failed.extend(record.violations.iter().map(ToString::to_string));
        let is_troubled =
            |traffic: &&clustersim_report::model::Traffic| traffic.buckets.iter().any(|bucket| bucket.failed() > 0);
        Run {
            waiting,
            why,
            waited: waited(record),
            placed: placed.count(),
            losses: Vec::new(),
            failed,
            hurt: hurt(&model),
            troubled: model.traffic.iter().filter(is_troubled).map(|traffic| traffic.service.clone()).collect(),
            is_blocked: record.broken_steps().next().is_some(),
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
            // `NodeResourcesFit` of the scheduler.
            What::Unschedulable { message } if message.contains("Insufficient ") => {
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
fn hurt(model: &Model) -> SortedSet<String> {
    let of_pod = |fact: &&usize| match &model.record.facts[**fact].fact.subject {
        Subject::Object(key) => key.kind() == Kind::Pod,
        _ => false,
    };
    let ends = model.pods.iter().flat_map(|pod| pod.deleted.iter().map(|deleted| &deleted.fact).chain(&pod.exits));
    let facts = ends.chain(model.reactions.iter().filter(of_pod));
    let cause = |fact: &usize| match model.root(*fact) {
        What::FaultInjected { description, .. } | What::StepBegan { description, .. } => Some(description.to_string()),
        _ => None,
    };
    facts.filter_map(cause).collect()
}

fn summed(more: u64, nodes: u64, remedies: &[Remedy], runs: Vec<Run>) -> Trial {
    let mut trial = Trial { more, nodes, remedies: remedies.to_vec(), runs: runs.len(), ..Trial::default() };
    let mut places: SortedMap<String, usize> = SortedMap::new();
    for run in runs {
        if run.waiting > trial.waiting {
            (trial.waiting, trial.why) = (run.waiting, run.why);
        }
        trial.waited = trial.waited.max(run.waited);
        trial.placed += run.placed;
        trial.unharmed += usize::from(run.waiting == 0 && run.failed.is_empty() && !run.hurt.is_empty());
        trial.lost.extend(run.losses.iter().map(|loss| loss.nodes.clone()));
        trial.losses.extend(run.losses.into_iter().filter(|loss| loss.waiting > 0));
        for what in run.failed {
            let place = *places.entry(what).or_insert_with_key(|what| {
                trial.failed.push((what.clone(), 0));
                trial.failed.len() - 1
            });
            trial.failed[place].1 += 1;
        }
        trial.hurt.extend(run.hurt);
        trial.troubled.extend(run.troubled);
        trial.is_blocked |= run.is_blocked;
    }
    // The worst loss comes first.
    trial.losses.order_by(|a, b| b.waiting.cmp(&a.waiting).then_with(|| a.nodes.cmp(&b.nodes)));
    trial
}
