//! Compares runs with recorded baselines (`sim regress`), and two runs with each other (`sim
//! compare`).
//!
//! A [`baseline`] holds the accepted results of a scenario: the result of each expectation, the key
//! [`figures`], and the facts. A later run is [`Check::Same`] if the expectations and figures are
//! equal. Otherwise the report begins with the expectations, then has the figures that changed, and
//! then the first second in which the facts differ, with the facts of both sides and their causes
//! ([`difference`]).
//!
//! A baseline may also hold the digest of the outcome, at the end and at checkpoints. Then another
//! digest is a difference even if all figures are within their tolerances.
//!
//! [`compare`] uses the same figures and the same search on two records. There are no baselines of
//! sweeps.

pub mod baseline;
pub mod compare;
pub mod difference;
pub mod facts;
pub mod figures;
pub mod junit;
pub mod text;

use std::path::{Path, PathBuf};

pub use baseline::Baseline;
use baseline::{ChangedFigure, Checkpoints, RecordedExpectation, changed, content};
use clustersim_base::Order;
use clustersim_manifest::{InputError, Warning};
use clustersim_report::ReportError;
use clustersim_simulator::engine::plan::Plan;
use clustersim_simulator::engine::record::Record;
use difference::{DifferenceSearch, Side};
use facts::Facts;
use rayon::prelude::*;

use crate::sweep;

/// A scenario with its baseline, ready to run.
pub struct Case {
    /// The name or file that the user gave.
    pub scenario: String,
    pub name: String,
    pub seed: u64,
    plan: Plan,
    /// The digest of the scenario with all settings applied, and without the values of Secrets.
    content: String,
    /// The same with these values, as the baselines of versions up to 0.3.0 have it.
    old_content: String,
    pub baseline: Option<Baseline>,
    pub warnings: Vec<Warning>,
    /// The memory that the run needs, in bytes.
    pub memory: u64,
}

impl Case {
    /// Whether the case is simulated: its run is either recorded or compared with a baseline.
    pub fn needs_run(&self, bless: Option<Bless>) -> bool {
        bless.is_some() || self.baseline.is_some()
    }
}

/// The result of comparing a run with its baseline.
pub enum Check {
    Same,
    Differs(Box<BaselineChanges>),
    /// There is no baseline.
    Missing,
    /// The simulator panicked with this message, so there is no run.
    Panicked(String),
    /// The run was recorded as the baseline.
    Blessed {
        new: bool,
        changed: bool,
    },
}

impl Check {
    pub fn held(&self) -> bool {
        matches!(self, Check::Same | Check::Blessed { .. })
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
    pub figures: Vec<ChangedFigure>,
    pub expectations: Vec<ChangedExpectation>,
    /// Broken invariants that the baseline doesn't have.
    pub violations: Vec<String>,
    /// The digests of the baseline and of the run, if they differ and count.
    pub digest: Option<(String, String)>,
    pub divergence: Divergence,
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
        if files.is_empty() {
            return Err(fail("the folder has no scenarios (files ending in .json, .yaml or .yml)".to_owned()));
        }
        all.extend(files.into_iter().map(|file| file.to_string_lossy().into_owned()));
    }
    Ok(all)
}

fn case(target: &str, baselines: &Path, sets: &[String]) -> Result<Case, Vec<InputError>> {
    let source = clustersim_scenario::find(target).map_err(|error| vec![error])?;
    let mut loaded = clustersim_scenario::load(&source, sets)?;
    let baseline = Baseline::read(baselines, &loaded.plan.name).map_err(|error| vec![error])?;
    if let Some(baseline) = baseline.as_ref().filter(|baseline| baseline.seed != loaded.plan.seed) {
        let mut sets = sets.to_vec();
        sets.push(format!("seed={}", baseline.seed));
        loaded = clustersim_scenario::load(&source, &sets)?;
    }
    Ok(Case {
        scenario: target.to_owned(),
        name: loaded.plan.name.to_string(),
        seed: loaded.plan.seed,
        memory: clustersim_simulator::engine::plan::memory::estimate(&loaded.plan),
        content: content(&clustersim_scenario::secrets::without_values(&loaded.resolved)),
        old_content: content(&loaded.resolved),
        plan: loaded.plan,
        baseline,
        warnings: loaded.warnings,
    })
}

/// Runs the cases that need it on `jobs` threads. Results are in case order. With `bless`, the runs
/// become the baselines. `watch` is called after each run.
pub fn run(
    cases: &[Case],
    baselines: &Path,
    bless: Option<Bless>,
    jobs: usize,
    watch: &(dyn Fn(&Case, &Check) + Sync),
) -> Result<Vec<Check>, ReportError> {
    let pool = rayon::ThreadPoolBuilder::new().num_threads(jobs).stack_size(sweep::STACK).build();
    let pool = pool.expect("the system gives as many threads as it has cores");
    let check = |case: &Case| {
        if !case.needs_run(bless) {
            return Ok(Check::Missing);
        }
        let check = match sweep::simulate(case.plan.clone()) {
            Err(words) => Ok(Check::Panicked(words)),
            Ok(record) => match bless {
                Some(bless) => self::bless(case, &record, baselines, bless),
                None => Ok(check(case, &record, baselines)),
            },
        };
        check.inspect(|check| watch(case, check))
    };
    pool.install(|| cases.par_iter().map(check).collect::<Vec<_>>()).into_iter().collect()
}

fn bless(case: &Case, record: &Record, baselines: &Path, bless: Bless) -> Result<Check, ReportError> {
    let baseline = Baseline::from_record(record, case.content.clone(), case.baseline.as_ref(), bless.with_digest);
    baseline.write(baselines, &Facts::from_record(record))?;
    Ok(Check::Blessed { new: case.baseline.is_none(), changed: case.baseline.as_ref() != Some(&baseline) })
}

/// Compares a run with its baseline.
fn check(case: &Case, record: &Record, baselines: &Path) -> Check {
    let Some(baseline) = &case.baseline else { return Check::Missing };
    let now = Baseline::from_record(record, case.content.clone(), Some(baseline), false);
    let digest = (now.digest != baseline.digest).then(|| (baseline.digest.clone(), now.digest.clone()));
    let other_scenario = baseline.scenario != case.content && baseline.scenario != case.old_content;
    let mut changes = BaselineChanges {
        other_scenario,
        figures: changed(baseline, &figures::figures(record, baseline.coverage())),
        expectations: expectations(baseline, &now.expectations, other_scenario, record),
        violations: now
            .violations
            .iter()
            .filter(|violation| !baseline.violations.contains(violation))
            .cloned()
            .collect(),
        divergence: Divergence::None,
        digest,
    };
    let differs = changes.digest.is_some()
        || !changes.expectations.is_empty()
        || now.violations != baseline.violations
        || changes.figures.iter().any(|figure| !figure.tolerated);
    if !differs {
        return Check::Same;
    }
    changes.divergence = divergence(baseline, record, baselines);
    Check::Differs(Box::new(changes))
}

/// The expectations with another result. While the scenario is the same, they are compared in their
/// order, since another version of the program may describe them in other words.
fn expectations(
    baseline: &Baseline,
    now: &[RecordedExpectation],
    other_scenario: bool,
    record: &Record,
) -> Vec<ChangedExpectation> {
    let are_same =
        baseline.expectations.iter().zip(&record.expectations).all(|(was, is)| is.is_named(&was.description));
    let in_order = (!other_scenario || are_same) && baseline.expectations.len() == now.len();
    let mut changed = Vec::new();
    for (place, is) in now.iter().enumerate() {
        let is_same = |was: &&RecordedExpectation| record.expectations[place].is_named(&was.description);
        let was = match in_order {
            true => baseline.expectations.get(place),
            false => baseline.expectations.iter().find(is_same),
        };
        let was = was.map(|was| was.held);
        if was != Some(is.held) {
            let seen = record.expectations[place].seen.to_string();
            changed.push(ChangedExpectation { description: is.description.clone(), was, is: Some(is.held), seen });
        }
    }
    let is_gone =
        |was: &&RecordedExpectation| !in_order && !record.expectations.iter().any(|is| is.is_named(&was.description));
    changed.extend(baseline.expectations.iter().filter(is_gone).map(|was| ChangedExpectation {
        description: was.description.clone(),
        was: Some(was.held),
        is: None,
        seen: String::new(),
    }));
    changed
}

/// Finds the first difference in facts, or in checkpoints if the baseline doesn't have the facts.
fn divergence(baseline: &Baseline, record: &Record, baselines: &Path) -> Divergence {
    let facts = Facts::from_record(record);
    let why = match baseline.facts(baselines) {
        // Without the digest, there are no checkpoints either.
        Err(_) if baseline.ignores_digest() => return Divergence::None,
        Err(why) => why,
        Ok(kept) => match difference::first(&kept, &facts) {
            DifferenceSearch::Difference(difference) => return Divergence::At(difference),
            DifferenceSearch::Incomplete => format!("the baseline keeps {} facts", kept.len()),
            DifferenceSearch::Equal => "the facts that it keeps are the same".to_owned(),
        },
    };
    if baseline.ignores_digest() {
        return Divergence::None;
    }
    let now = Checkpoints::from_record(record, Some(baseline.checkpoints.every_seconds));
    match baseline.checkpoints.first_difference(&now) {
        None => Divergence::None,
        Some((from, to)) => {
            Divergence::Between { from, to, why, is: difference::facts_in(&facts, to.saturating_sub(1).max(from)) }
        }
    }
}
