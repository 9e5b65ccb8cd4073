//! Records a scenario as a baseline, and compares it with one. Both begin with the run of the first
//! seed, whose record is dropped before the other seeds need the memory.

use std::path::Path;

use clustersim_analysis::metrics::Metric;
use clustersim_simulator::engine::record::Record;
use clustersim_whatif::advice::search::cost;

use super::baseline::{Checkpoints, RecordedExpectation, changed};
use super::difference::{self, DifferenceSearch};
use super::facts::Facts;
use super::recorded::RecordedSamples;
use super::trial::Trial;
use super::{
    Baseline, BaselineChanges, Bless, Case, ChangedExpectation, Check, Divergence, figures, length, start_order,
};
use crate::differences::text::distinct;
use crate::sweep::plan::run_command;
use crate::sweep::{self, Outcome, SweepError};

/// This many seeds find an outage in a third of the runs 49 times of 50, among noisy figures.
const SEEDS: u64 = 60;
/// A scenario whose runs would exceed the budget gets fewer seeds, but at least this many.
const SEEDS_OF_LARGE_RUN: u64 = 10;
/// About two minutes of one core, in the unit of [`cost`].
const BUDGET: u64 = 120_000_000;

pub(super) fn bless(case: &Case, record: Record, baselines: &Path, bless: Bless) -> Result<Check, SweepError> {
    let before = case.baseline.as_ref();
    let with_digest = bless.with_digest || (case.seeds.is_none() && before.is_some_and(|it| !it.ignores_digest()));
    let mut baseline = Baseline::from_record(&record, case.content.clone(), with_digest);
    let facts = Facts::from_record(&record).pack();
    let mut seeds = 1;
    if !with_digest {
        let affordable = (BUDGET / cost(&record, case.source.text.len())).clamp(SEEDS_OF_LARGE_RUN, SEEDS);
        seeds = case.seeds.unwrap_or(affordable as usize);
        let first = Outcome::from_record(&record);
        let order = start_order_of(case, &record)?;
        drop(record);
        let outcomes = with_other_seeds(case, first, seeds)?;
        if let Some(panic) = first_panic(case, &case.sets, &outcomes) {
            return Ok(panic);
        }
        baseline.violations = violations(case, &outcomes);
        baseline.samples = Some(RecordedSamples::new(&outcomes, order, case.plan.duration));
    }
    baseline.keep_tolerances(before);
    baseline.write(baselines, &facts).map_err(SweepError::Write)?;
    Ok(Check::Blessed { new: before.is_none(), changed: before != Some(&baseline), seeds })
}

pub(super) fn check(case: &Case, record: Record, baselines: &Path) -> Result<Check, SweepError> {
    let Some(baseline) = &case.baseline else { return Ok(Check::Missing) };
    let Some(recorded) = &baseline.samples else { return Ok(check_one_seed(case, baseline, &record, baselines)) };
    let mut was = recorded.read().expect("the samples were checked when the baseline was read");
    let unknown: &[Metric] = if recorded.is_old() { &Metric::NEWER } else { &[] };
    was.series.retain(|series| !unknown.contains(&series.metric));
    let mut first = Outcome::from_record(&record);
    first.readings.forget(unknown);
    let mut changes = of_first_seed(case, baseline, &record);
    // The same program gives the same results for the same scenario, so the other seeds are known.
    // A user's policy may have changed, though.
    if !changes.other_scenario && !case.has_external_policy() && !changes.has_any() && recorded.began_with(&first) {
        return Ok(Check::Same);
    }
    let divergence = divergence(baseline, &record, baselines);
    let is_reordered = start_order::differs(&recorded.start_order, &start_order_of(case, &record)?);
    drop(record);

    let outcomes = with_other_seeds(case, first, was.seeds)?;
    if let Some(panic) = first_panic(case, &case.sets, &outcomes) {
        return Ok(panic);
    }
    let mut broken = violations(case, &outcomes);
    let mut trial = Trial::new(case, baseline, &was, unknown, outcomes);
    if let Some(length) = recorded.length().filter(|length| trial.may_follow_length(*length)) {
        trial.repeat_with(length::setting(length))?;
        changes.old_length = Some(length);
    }
    if is_reordered && trial.differs() {
        trial.repeat_in_order(&recorded.start_order)?;
        changes.in_old_order = true;
    }
    changes.more_seeds = trial.confirm_rare_events()?;
    // The trial may have repeated the runs, or added some.
    if let Some(panic) = first_panic(case, &trial.sets, &trial.outcomes) {
        return Ok(panic);
    }
    broken.extend(violations(case, &trial.outcomes));
    changes.violations = distinct(broken.into_iter().filter(|violation| !baseline.violations.contains(violation)));
    // The seeds together decide about an expectation that both sides have judged.
    changes
        .expectations
        .retain(|it| it.was.flatten().is_none() || it.is.flatten().is_none() || trial.has_changed(&it.description));
    changes.example = trial.example();
    let (table, differences) = trial.results();
    changes.table = Some(table);
    changes.differences = Some(differences);
    if !changes.has_any() {
        return Ok(Check::Alike(Box::new(changes)));
    }
    Ok(Check::Differs(Box::new(BaselineChanges { divergence, ..changes })))
}

fn check_one_seed(case: &Case, baseline: &Baseline, record: &Record, baselines: &Path) -> Check {
    let mut changes = of_first_seed(case, baseline, record);
    changes.figures = changed(baseline, &figures::figures(record, baseline.coverage()));
    if !changes.has_any() && record.violations.len() == baseline.violations.len() {
        return Check::Same;
    }
    changes.divergence = divergence(baseline, record, baselines);
    Check::Differs(Box::new(changes))
}

/// The changes of the expectations, the invariants and the digest.
fn of_first_seed(case: &Case, baseline: &Baseline, record: &Record) -> BaselineChanges {
    let other_scenario = case.has_changed_since(baseline);
    let digest = record.digest.to_string();
    let violations = record.violations.iter().map(|violation| violation.to_string());
    BaselineChanges {
        other_scenario,
        figures: Vec::new(),
        differences: None,
        table: None,
        old_length: None,
        more_seeds: None,
        in_old_order: false,
        example: None,
        expectations: expectations(baseline, other_scenario, record),
        violations: violations.filter(|violation| !baseline.violations.contains(violation)).collect(),
        digest: (!baseline.ignores_digest() && digest != baseline.digest).then(|| (baseline.digest.clone(), digest)),
        divergence: Divergence::None,
    }
}

impl BaselineChanges {
    fn has_any(&self) -> bool {
        self.digest.is_some()
            || !self.expectations.is_empty()
            || !self.violations.is_empty()
            || self.figures.iter().any(|figure| !figure.tolerated)
            || self.differences.as_ref().is_some_and(|differences| differences.differing().next().is_some())
    }
}

fn start_order_of(case: &Case, record: &Record) -> Result<Vec<String>, SweepError> {
    let loaded = clustersim_scenario::load(&case.source, &case.sets).map_err(SweepError::Input)?;
    Ok(start_order::of(&loaded.plan, record))
}

pub(super) fn seed_at(case: &Case, position: usize) -> u64 {
    case.seed.wrapping_add(position as u64)
}

fn with_other_seeds(case: &Case, first: Outcome, seeds: usize) -> Result<Vec<Outcome>, SweepError> {
    let others = Vec::from_iter((1..seeds).map(|position| seed_at(case, position)));
    let mut outcomes =
        sweep::with_seeds(&case.source, &case.sets, &others, &|_| {}, &|| {}).map_err(SweepError::Input)?;
    outcomes.insert(0, first);
    Ok(outcomes)
}

fn first_panic(case: &Case, sets: &[String], outcomes: &[Outcome]) -> Option<Check> {
    let position = outcomes.iter().position(|outcome| outcome.digest.is_empty())?;
    Some(Check::Panicked(format!("see {}", run_command(&case.scenario, seed_at(case, position), sets))))
}

/// The broken invariants of all runs. Those of the first seed don't name it.
fn violations(case: &Case, outcomes: &[Outcome]) -> Vec<String> {
    let mut all = Vec::new();
    for (position, outcome) in outcomes.iter().enumerate() {
        let seed = if position == 0 { String::new() } else { format!("seed {}: ", seed_at(case, position)) };
        all.extend(outcome.violations.iter().map(|violation| format!("{seed}{violation}")));
    }
    all
}

/// The expectations with another result. While the scenario is the same, they are compared in their
/// order, since another version of the program may describe them in other words.
fn expectations(baseline: &Baseline, other_scenario: bool, record: &Record) -> Vec<ChangedExpectation> {
    let are_same =
        baseline.expectations.iter().zip(&record.expectations).all(|(was, is)| is.is_named(&was.description));
    let in_order = (!other_scenario || are_same) && baseline.expectations.len() == record.expectations.len();
    let mut changed = Vec::new();
    for (place, verdict) in record.expectations.iter().enumerate() {
        let former = match in_order {
            true => Some(place),
            false => baseline.expectations.iter().position(|was| verdict.is_named(&was.description)),
        };
        let was = former.map(|former| baseline.expectations[former].held);
        let is = Some(verdict.reached.then_some(verdict.held));
        if was != is {
            changed.push(ChangedExpectation {
                description: verdict.description.to_string(),
                was,
                is,
                seen: verdict.seen.to_string(),
            });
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
            DifferenceSearch::Incomplete => format!("the baseline keeps {} events", kept.len()),
            DifferenceSearch::Equal => "the events that it keeps are the same".to_owned(),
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
