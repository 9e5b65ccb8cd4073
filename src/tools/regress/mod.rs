//! Compares runs with recorded baselines (`sim regress`), and two runs with each other (`sim
//! compare`).
//!
//! A [`baseline`] holds the accepted results of a scenario: each expectation and each figure in
//! several seeds, and the facts of the first seed. `check` compares new runs with it. Its report
//! begins with the expectations, then has the figures that differ, and then the first second in
//! which the facts differ, with the facts of both sides and their causes ([`difference`]).
//!
//! A baseline may instead hold the digest of one run, at the end and at checkpoints. Then another
//! digest is a difference even if all [`figures`] are within their tolerances.
//!
//! [`compare`] makes the same comparisons between two records, or two scenarios.

pub mod baseline;
mod check;
pub mod compare;
pub mod difference;
pub mod facts;
pub mod figures;
pub mod junit;
mod length;
pub mod markdown;
mod recorded;
mod start_order;
pub mod text;
mod trial;

use std::path::{Path, PathBuf};
use std::sync::OnceLock;

pub use baseline::Baseline;
use baseline::{ChangedFigure, content};
use clustersim_analysis::chance::Judgement;
use clustersim_base::{Duration, Order};
use clustersim_manifest::{InputError, Warning};
use clustersim_scenario::Source;
use clustersim_simulation::input::kinds::InputKind;
use clustersim_simulation::input::{self, InputOptions};
use clustersim_simulator::engine::plan::Plan;
use difference::Side;
use rayon::prelude::*;

use crate::differences::Differences;
use crate::options::OptionTable;
use crate::sweep::SweepError;
use crate::sweep::plan::Seeds;

/// A scenario with its baseline, ready to run.
pub struct Case {
    /// The name or file that the user gave.
    pub scenario: String,
    pub name: String,
    /// The first seed.
    pub seed: u64,
    /// The number of seeds, if the baseline or the user states it.
    seeds: Option<usize>,
    source: Source,
    sets: Vec<String>,
    /// The plan of the first seed.
    plan: Plan,
    /// The digest of the scenario with all settings applied, and without the values of Secrets.
    content: String,
    /// The same with these values, as the baselines of versions up to 0.3.0 have it.
    old_content: String,
    pub baseline: Option<Baseline>,
    pub warnings: Vec<Warning>,
    /// Set by the run of the first seed.
    doubts: OnceLock<Vec<String>>,
    /// The memory that the run needs, in bytes.
    pub memory: u64,
}

impl Case {
    fn load(target: &str, source: Source, sets: &[String], seed: Option<u64>) -> Result<Case, Vec<InputError>> {
        let with_seed = Vec::from_iter(sets.iter().cloned().chain(seed.map(|seed| format!("seed={seed}"))));
        let loaded = clustersim_scenario::load(&source, &with_seed)?;
        Ok(Case {
            scenario: target.to_owned(),
            name: loaded.plan.name.to_string(),
            seed: loaded.plan.seed,
            seeds: None,
            source,
            sets: sets.to_vec(),
            memory: clustersim_simulator::engine::plan::memory::estimate(&loaded.plan),
            content: content(&clustersim_scenario::secrets::without_values(&loaded.resolved)),
            old_content: content(&loaded.resolved),
            plan: loaded.plan,
            baseline: None,
            warnings: loaded.warnings,
            doubts: OnceLock::new(),
        })
    }

    fn starting_at(self, seed: u64) -> Result<Case, Vec<InputError>> {
        if seed == self.seed {
            return Ok(self);
        }
        Ok(Case {
            seeds: self.seeds,
            baseline: self.baseline,
            ..Case::load(&self.scenario, self.source, &self.sets, Some(seed))?
        })
    }

    /// The same case, to be recorded with these seeds instead of a digest.
    pub fn with_seeds(self, seeds: Seeds) -> Result<Case, Vec<InputError>> {
        Case { seeds: Some(seeds.count as usize), ..self }.starting_at(seeds.first)
    }

    /// The doubts about the input. Empty until the case has run.
    pub fn doubts(&self) -> &[String] {
        self.doubts.get().map_or(&[], Vec::as_slice)
    }

    pub fn has_external_policy(&self) -> bool {
        self.plan.external_policy.is_some()
    }

    fn has_changed_since(&self, baseline: &Baseline) -> bool {
        baseline.scenario != self.content && baseline.scenario != self.old_content
    }

    /// Whether an edited scenario is judged by a baseline that has one seed, and no digest.
    pub fn has_weak_baseline(&self) -> bool {
        self.baseline
            .as_ref()
            .is_some_and(|it| it.samples.is_none() && it.ignores_digest() && self.has_changed_since(it))
    }

    /// Whether an edited scenario is judged by a baseline whose seeds lack the shares.
    pub fn has_old_outcomes(&self) -> bool {
        self.baseline
            .as_ref()
            .is_some_and(|it| it.samples.as_ref().is_some_and(|it| it.is_old()) && self.has_changed_since(it))
    }

    /// Whether the case is simulated: its run is either recorded or compared with a baseline.
    pub fn needs_run(&self, bless: Option<Bless>) -> bool {
        bless.is_some() || self.baseline.is_some()
    }
}

/// The result of comparing a run with its baseline.
pub enum Check {
    /// One run has decided.
    Same,
    /// All seeds were compared, and no difference counts.
    Alike(Box<BaselineChanges>),
    Differs(Box<BaselineChanges>),
    /// All differences are improvements, and the user lets those pass.
    Better(Box<BaselineChanges>),
    /// There is no baseline.
    Missing,
    /// The simulator panicked with this message, so there is no run.
    Panicked(String),
    /// The run was recorded as the baseline.
    Blessed {
        new: bool,
        changed: bool,
        seeds: usize,
    },
}

impl Check {
    pub fn held(&self) -> bool {
        matches!(self, Check::Same | Check::Alike(_) | Check::Better(_) | Check::Blessed { .. })
    }

    pub fn changes(&self) -> Option<&BaselineChanges> {
        match self {
            Check::Alike(changes) | Check::Differs(changes) | Check::Better(changes) => Some(changes),
            Check::Same | Check::Missing | Check::Panicked(_) | Check::Blessed { .. } => None,
        }
    }

    /// The comparison over several seeds, if there was one.
    pub fn differences(&self) -> Option<&Differences> {
        self.changes()?.differences.as_ref()
    }

    /// The number of seeds that were simulated.
    pub fn seeds(&self) -> usize {
        if let Check::Blessed { seeds, .. } = self {
            return *seeds;
        }
        self.differences().map_or(usize::from(!matches!(self, Check::Missing)), |differences| differences.seeds)
    }

    /// The result for a user who lets improvements pass.
    pub fn allowing_better(self) -> Check {
        match self {
            Check::Differs(changes) if changes.are_improvements() => Check::Better(changes),
            other => other,
        }
    }
}

/// How runs are recorded as baselines.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Bless {
    /// Whether later runs must have the same digest. Otherwise a baseline that exists keeps its
    /// setting, and a new one ignores the digest.
    pub with_digest: bool,
}

/// The differences between a run and its baseline.
pub struct BaselineChanges {
    /// The scenario has changed, so the program need not be wrong.
    pub other_scenario: bool,
    /// The figures of a baseline with one seed.
    pub figures: Vec<ChangedFigure>,
    /// The figures of a baseline with several seeds.
    pub differences: Option<Differences>,
    /// The outcomes of both sides, if there are `differences`.
    pub table: Option<OptionTable>,
    /// They come from runs that last this long, as those of the baseline do.
    pub old_length: Option<Duration>,
    /// The number of seeds that have decided about a rare event, if it needed more.
    pub more_seeds: Option<usize>,
    /// They come from runs in which the workloads start in the order of the baseline.
    pub in_old_order: bool,
    /// The command that repeats a run with the gravest of these differences.
    pub example: Option<String>,
    pub expectations: Vec<ChangedExpectation>,
    /// Broken invariants that the baseline doesn't have.
    pub violations: Vec<String>,
    /// The digests of the baseline and of the run, if they differ and count.
    pub digest: Option<(String, String)>,
    pub divergence: Divergence,
}

impl BaselineChanges {
    /// One seed can't show that nothing else got worse.
    fn are_improvements(&self) -> bool {
        let Some(differences) = &self.differences else { return false };
        // Only the first seed judges an expectation that the baseline lacks.
        let holds_now = |it: &ChangedExpectation| it.was.is_some() && it.is == Some(Some(true));
        self.violations.is_empty()
            && self.digest.is_none()
            && self.expectations.iter().all(holds_now)
            && differences.differing().all(|shift| shift.judgement == Judgement::Better)
    }
}

/// An expectation with another result. The outer `None`: the expectation is missing on that side.
/// The inner `None`: that run ended too early to judge it.
pub struct ChangedExpectation {
    pub description: String,
    pub was: Option<Option<bool>>,
    pub is: Option<Option<bool>>,
    pub seen: String,
}

/// Where the facts differ first.
pub enum Divergence {
    /// Nowhere, or the baseline ignores the digest.
    None,
    At(Box<difference::FirstDifference>),
    /// Between two checkpoints, in seconds. The baseline doesn't have the facts of that time, so
    /// only those of the run are given.
    Between {
        from: u64,
        to: u64,
        why: String,
        is: Side,
    },
}

/// Loads scenarios and their baselines. `targets` are names, files, and folders, in which files
/// that are no scenarios are skipped. The seed is the baseline's. Returns all errors before
/// anything runs.
pub fn cases(targets: &[String], baselines: &Path, sets: &[String]) -> Result<Vec<Case>, Vec<InputError>> {
    let mut errors = Vec::new();
    let mut cases: Vec<Case> = Vec::new();
    for target in named(targets)? {
        match case(&target, baselines, sets) {
            Ok(case) => match cases.iter().find(|other| other.name == case.name) {
                Some(other) => {
                    let message = format!(
                        "its name \"{}\" is also that of {}, so both would have the same baseline",
                        case.name, other.scenario
                    );
                    errors.push(InputError::new(&target, None, "name", message));
                }
                None => cases.push(case),
            },
            Err(found) => errors.extend(found),
        }
    }
    if errors.is_empty() { Ok(cases) } else { Err(errors) }
}

/// The scenarios that `targets` stand for; all shipped ones if it is empty.
fn named(targets: &[String]) -> Result<Vec<String>, Vec<InputError>> {
    if targets.is_empty() {
        return Ok(clustersim_scenario::shipped().iter().map(|shipped| shipped.name.to_owned()).collect());
    }
    let mut all = Vec::new();
    for target in targets {
        let path = Path::new(target);
        if !path.is_dir() {
            all.push(target.clone());
            continue;
        }
        let fail = |message: String| vec![InputError::new(target, None, "", message)];
        let entries = std::fs::read_dir(path).and_then(Iterator::collect::<Result<Vec<_>, _>>);
        let entries = entries.map_err(|error| fail(format!("cannot be read: {error}")))?;
        let is_scenario = |path: &PathBuf| {
            path.is_file() && path.extension().is_some_and(|kind| kind == "json" || kind == "yaml" || kind == "yml")
        };
        let mut files: Vec<PathBuf> = entries.into_iter().map(|entry| entry.path()).filter(is_scenario).collect();
        files.order();
        // Scenarios often lie beside the manifests that they name.
        files.retain(|file| clustersim_scenario::may_be_scenario(file));
        if files.is_empty() && InputKind::of(target) == Some(InputKind::Manifests) {
            all.push(target.clone());
        } else if files.is_empty() {
            return Err(fail("the folder has no scenarios (files ending in .json, .yaml or .yml)".to_owned()));
        }
        all.extend(files.into_iter().map(|file| file.to_string_lossy().into_owned()));
    }
    Ok(all)
}

fn case(target: &str, baselines: &Path, sets: &[String]) -> Result<Case, Vec<InputError>> {
    let source = input::source(target, InputOptions::default())?;
    let mut case = Case::load(target, source, sets, None)?;
    case.baseline = Baseline::read(baselines, &case.name).map_err(|error| vec![error])?;
    let Some(baseline) = &case.baseline else { return Ok(case) };
    case.seeds = baseline.samples.as_ref().map(|samples| samples.seeds);
    let seed = baseline.seed;
    case.starting_at(seed)
}

/// Runs the cases that need it on `jobs` threads. Results are in case order. With `bless`, the runs
/// become the baselines. `watch` is called after each case.
pub fn run(
    cases: &[Case],
    baselines: &Path,
    bless: Option<Bless>,
    jobs: usize,
    watch: &(dyn Fn(&Case, &Check) + Sync),
) -> Result<Vec<Check>, SweepError> {
    let check = |case: &Case| {
        if !case.needs_run(bless) {
            return Ok(Check::Missing);
        }
        let simulated = clustersim_simulation::simulate(case.plan.clone());
        simulated.iter().try_for_each(clustersim_simulation::policy::check_policy).map_err(SweepError::Input)?;
        if let Ok(record) = &simulated {
            case.doubts.get_or_init(|| clustersim_report::answer::doubts_about_input(record));
        }
        let check = match (simulated, bless) {
            (Err(words), _) => Ok(Check::Panicked(words)),
            (Ok(record), Some(bless)) => check::bless(case, record, baselines, bless),
            (Ok(record), None) => check::check(case, record, baselines),
        };
        check.inspect(|check| watch(case, check))
    };
    clustersim_simulation::threads(jobs)
        .install(|| cases.par_iter().map(check).collect::<Vec<_>>())
        .into_iter()
        .collect()
}
