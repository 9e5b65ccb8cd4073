//! Simulates one number of nodes with several seeds.

use clustersim_base::{Duration, Order, SortedMap, SortedSet, Time};
use clustersim_manifest::InputError;
use clustersim_objects::{Key, Kind};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_report::model::Model;
use clustersim_scenario::Source;
use clustersim_scheduler::Unschedulable;
use clustersim_simulator::engine::plan::memory;
use clustersim_simulator::engine::record::Record;
use rayon::prelude::*;

use super::loss::{self, Loss};
use super::waiting::{self, Waiting};
use super::{Remedy, Search};

/// The results of a number of nodes, with all seeds.
#[derive(Default)]
pub struct Trial {
    /// The number of additional nodes, and that of all nodes in the groups that may grow.
    pub more: u64,
    pub nodes: u64,
    /// The additional nodes of each group.
    pub added: Vec<u64>,
    /// The other changes to the scenario.
    pub remedies: Vec<Remedy>,
    pub runs: usize,
    /// The most pods that had no node at the end of a run.
    pub waiting: usize,
    /// The scheduler's message about one of them.
    pub why: Option<String>,
    /// The workloads, and pods without one, that lack a node at the end of a run or after a loss.
    pub short: SortedSet<Key>,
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

    /// The same for all but these workloads.
    pub fn fits_without(&self, excused: &SortedSet<Key>) -> bool {
        self.everything_fits() || (!self.short.is_empty() && self.short.is_subset(excused))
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
    waiting: Waiting,
    waited: Duration,
    placed: usize,
    losses: Vec<Loss>,
    failed: Vec<String>,
    hurt: SortedSet<String>,
    troubled: SortedSet<Key>,
    is_blocked: bool,
}

impl Search<'_> {
    /// Simulates all seeds with these additional nodes and these changes.
    pub(super) fn play(&self, added: &[u64], remedies: &[Remedy]) -> Result<Trial, Vec<InputError>> {
        let mut sets = self.sets.clone();
        sets.extend(self.groups.settings(added));
        sets.extend(remedies.iter().flat_map(|remedy| remedy.sets.iter().cloned()));
        let loaded = clustersim_scenario::load(self.source, &sets)?;
        let each = memory::estimate(&loaded.plan).max(1);
        let (file, folder) = (self.source.file.clone(), self.source.folder.clone());
        let source = Source { file, text: loaded.resolved.into_bytes(), folder };
        let seeds: Vec<u64> = self.seeds.iter().collect();
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let fitting = self.memory.map_or(usize::MAX, |memory| usize::try_from(memory / each).unwrap_or(usize::MAX));
        let jobs = cores.min(seeds.len()).min(fitting).max(1);
        let runs: Vec<Result<Run, Vec<InputError>>> = clustersim_whatif::threads(jobs)
            .install(|| seeds.par_iter().map(|seed| self.run_once(&source, *seed)).collect());
        let runs: Vec<Run> = runs.into_iter().collect::<Result<_, _>>()?;
        Ok(summed(added, self.groups.all.iter().map(|group| group.nodes).sum(), remedies, runs))
    }

    fn run_once(&self, source: &Source, seed: u64) -> Result<Run, Vec<InputError>> {
        let plan = waiting::load(source, &[format!("seed={seed}")])?;
        let (record, waiting) = match waiting::simulate(plan.clone()) {
            Ok(played) => played,
            Err(words) => {
                let failed = vec![format!("the simulator panicked: {words}")];
                return Ok(Run { failed, ..Run::default() });
            }
        };
        let mut run = Run::of(&record, waiting);
        if let Some(lose) = self.lose {
            run.losses = loss::play(lose, source, plan, &record, &run.waiting)?;
        }
        Ok(run)
    }
}

impl Run {
    fn of(record: &Record, waiting: Waiting) -> Run {
        let model = Model::new(record);
        let kind = |workload: usize| model.workloads[workload].key.kind();
        let is_replica = |kind: Kind| kind.is_workload() && kind != Kind::DaemonSet;
        let placed =
            model.pods.iter().filter(|pod| pod.bound.is_some() && pod.workload.map(kind).is_some_and(is_replica));
        let failed_expectations = record.expectations.iter().filter(|verdict| verdict.failed());
        let mut failed: Vec<String> = failed_expectations.map(|verdict| verdict.description.to_string()).collect();
        failed.extend(record.broken_steps().map(|(step, happened)| format!("{} {happened}", step.description)));
        failed.extend(record.violations.iter().map(ToString::to_string));
        let is_troubled =
            |traffic: &&clustersim_report::model::Traffic| traffic.buckets.iter().any(|bucket| bucket.failed() > 0);
        Run {
            waiting,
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

/// `nodes` is their number without the `added` ones.
fn summed(added: &[u64], nodes: u64, remedies: &[Remedy], runs: Vec<Run>) -> Trial {
    let more = added.iter().sum();
    let mut trial = Trial {
        more,
        nodes: nodes + more,
        added: added.to_vec(),
        remedies: remedies.to_vec(),
        runs: runs.len(),
        ..Trial::default()
    };
    let mut places: SortedMap<String, usize> = SortedMap::new();
    for run in runs {
        let waiting = run.waiting.pods();
        if waiting > trial.waiting {
            (trial.waiting, trial.why) = (waiting, run.waiting.why());
        }
        trial.short.extend(run.waiting.workloads().chain(run.losses.iter().flat_map(|loss| &loss.short)).cloned());
        trial.uncreated.extend(run.waiting.uncreated);
        trial.waited = trial.waited.max(run.waited);
        trial.placed += run.placed;
        trial.unharmed += usize::from(waiting == 0 && run.failed.is_empty() && !run.hurt.is_empty());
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
