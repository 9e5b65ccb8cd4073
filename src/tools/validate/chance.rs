//! Judges a milestone of few real runs with what the simulated runs say about its chance.
//!
//! A real run draws the same timers as the simulated run of its seed. Where those decide a phase,
//! as in an election, the differences of such pairs are far sharper than that of the medians.

use clustersim_base::Duration;
use clustersim_base::maths::sqrt;
use clustersim_base::ranks::median;
use clustersim_simulator::engine::plan::profile::noise_of;

use super::MilestoneResults;
use super::milestones::{MilestoneRank, MilestoneUnit};
use crate::two_samples::{Ruling, mostly};

/// 99 % of a normal distribution are within this many standard deviations of its mean.
const DEVIATIONS: f64 = 2.576;
/// Fewer pairs could agree by accident.
const LEAST_PAIRS: usize = 4;
/// A larger noise is that of the container runtime, and does not excuse an election, for example.
const MOST_NOISE_WITHOUT_STARTS: Duration = Duration::from_millis(200);

/// The values between which the median of `runs` draws lies in about 99 of 100 cases. Wilson's
/// interval gives their ranks.
fn range_of_median<T: Copy>(sorted: &[T], runs: usize) -> (T, T) {
    let reach = DEVIATIONS / (2.0 * sqrt(runs as f64 + DEVIATIONS * DEVIATIONS));
    let outside = ((0.5 - reach) * sorted.len() as f64) as usize;
    (sorted[outside], sorted[sorted.len() - 1 - outside])
}

/// The number of real runs that confirm a right prediction in about nine of ten tries.
pub fn runs_needed(row: &MilestoneResults) -> usize {
    const MOST: usize = 1000;
    let suffice = |runs: &usize| {
        let (low, high) = range_of_median(&row.predicted, *runs);
        high - low <= row.comparison.tolerance.saturating_mul(3)
    };
    (1..MOST).find(suffice).unwrap_or(MOST)
}

/// Revises the verdict of two plain samples. `counts` are the numbers of simulated and real runs.
pub fn revise(row: &mut MilestoneResults, counts: (usize, usize), noise: Duration) {
    if mostly(row.predicted.len(), counts.0) && mostly(row.measured.len(), counts.1) {
        revise_values(row);
        let longer = median(&row.predicted).max(median(&row.measured));
        let noise = if row.milestone.has_starts { noise } else { noise.min(MOST_NOISE_WITHOUT_STARTS) };
        if row.milestone.unit == MilestoneUnit::Time && Duration::from_micros(longer) < noise {
            row.comparison.verdict = Ruling::NotMeasurable;
        }
        // A real run that lacks the event speaks against a prediction that always has it.
        let is_missed = row.predicted.len() == counts.0 && row.measured.len() < counts.1;
        if is_missed && row.milestone.rank == MilestoneRank::Question && row.comparison.verdict != Ruling::Refuted {
            row.comparison.verdict = Ruling::Inconclusive;
        }
    } else if row.comparison.verdict == Ruling::Inconclusive && is_reached_by_chance(row, counts) {
        row.comparison.verdict = Ruling::WithinChance;
    }
}

/// Whether the medians differ by less than the start of containers varies on this host, in the
/// profile or in the real runs. The profile has only a few starts, so the prediction itself may be
/// that far off, in all seeds alike. No noise explains a difference of half the prediction.
pub fn differs_by_noise(row: &MilestoneResults, counts: (usize, usize), noise: Duration) -> bool {
    let is_reached = mostly(row.predicted.len(), counts.0) && row.measured.len() == counts.1;
    let difference = Duration::from_micros(median(&row.predicted).abs_diff(median(&row.measured)));
    let of_runs = noise_of(&Vec::from_iter(row.measured.iter().map(|micros| micros.saturating_mul(1000))));
    let most = Duration::from_micros(median(&row.predicted) / 2);
    row.milestone.has_starts && is_reached && difference < noise.max(of_runs.unwrap_or_default()).min(most)
}

fn revise_values(row: &mut MilestoneResults) {
    let tolerance = row.comparison.tolerance;
    let (predicted, measured) = (median(&row.predicted), median(&row.measured));
    let (low, high) = range_of_median(&row.predicted, row.measured.len());
    let is_random = (predicted - low).max(high - predicted) > tolerance;
    if is_random && let Some((difference, interval)) = difference_of_pairs(row) {
        (row.is_paired, row.comparison.interval) = (true, interval);
        row.comparison.verdict = Ruling::of(difference, interval, tolerance);
        return;
    }
    // A few real runs may lie close together by accident.
    let above = |value: u64| measured.cast_signed() - value.cast_signed();
    let interval = (row.comparison.interval.0.min(above(high)), row.comparison.interval.1.max(above(low)));
    row.comparison.interval = interval;
    row.comparison.verdict = Ruling::of(above(predicted), interval, tolerance);
    let is_explained = is_random && (low..=high).contains(&measured) && row.milestone.rank == MilestoneRank::Detail;
    if row.comparison.verdict == Ruling::Inconclusive && is_explained {
        row.comparison.verdict = Ruling::WithinChance;
    }
}

/// The median difference of the runs with the same seed, and its interval. `None` unless that is
/// narrower than two tolerances.
fn difference_of_pairs(row: &MilestoneResults) -> Option<(i64, (i64, i64))> {
    let mut differences = Vec::new();
    for (seed, real) in &row.runs.1 {
        let simulated = row.runs.0.iter().find(|(own, _)| own == seed);
        differences.extend(simulated.map(|(_, it)| real.phase.cast_signed() - it.phase.cast_signed()));
    }
    if differences.len() < LEAST_PAIRS {
        return None;
    }
    differences.sort_unstable();
    let (low, high) = range_of_median(&differences, differences.len());
    (low.abs_diff(high) / 2 < row.comparison.tolerance).then_some((differences[differences.len() / 2], (low, high)))
}

/// Whether only some seeds reach a milestone, and about as many of the real runs do. The answer to
/// the scenario's question is excused only if it is a rare one.
fn is_reached_by_chance(row: &MilestoneResults, (seeds, runs): (usize, usize)) -> bool {
    let share = row.predicted.len() as f64 / seeds as f64;
    let (expected, deviation) = (share * runs as f64, sqrt(runs as f64 * share * (1.0 - share)));
    let is_rare = mostly(seeds - row.predicted.len(), seeds);
    (is_rare || row.milestone.rank == MilestoneRank::Detail)
        && (row.measured.len() as f64 - expected).abs() <= DEVIATIONS * deviation + 0.5
}

#[cfg(test)]
mod tests {
    use clustersim_base::random::Seed;

    use super::super::milestones::{Milestone, Reached};
    use super::super::{Validation, ValidationOptions};
    use super::*;

    /// Times are milliseconds, in the order of the seeds. The noise is 40 ms.
    fn judged(rank: MilestoneRank, predicted: &[u64], measured: &[u64]) -> MilestoneResults {
        let side = |times: &[u64]| {
            Vec::from_iter(times.iter().map(|time| Reached { value: 0, phase: time * 1000 }).enumerate())
        };
        let milestone =
            Milestone { rank, order: (0, 0), name: String::new(), unit: MilestoneUnit::Time, has_starts: false };
        let counts = (predicted.len(), measured.len().max(5));
        let mut row =
            MilestoneResults::new(milestone, (side(predicted), side(measured)), counts, &ValidationOptions::default());
        revise(&mut row, counts, Duration::from_millis(40));
        row
    }

    fn verdict(predicted: &[u64], measured: &[u64]) -> Ruling {
        judged(MilestoneRank::Question, predicted, measured).comparison.verdict
    }

    fn timeouts(seed: u64, runs: usize) -> Vec<u64> {
        let mut stream = Seed(seed).stream("timeouts");
        Vec::from_iter((0..runs).map(|_| 1000 + stream.below(1000)))
    }

    #[test]
    fn only_a_phase_that_is_short_on_both_sides_is_not_measurable() {
        assert_eq!(verdict(&[2; 9], &[30; 5]), Ruling::NotMeasurable);
        assert_eq!(verdict(&[2; 9], &[300; 5]), Ruling::Refuted);
        assert_eq!(verdict(&[300; 9], &[2; 5]), Ruling::Refuted);
        assert_eq!(verdict(&[2; 9], &[]), Ruling::Refuted);
    }

    #[test]
    fn noise_explains_only_a_small_difference_in_the_start_of_containers() {
        for (has_starts, measured, noise, expected) in
            [(true, 1200, 300, true), (true, 1400, 300, false), (false, 1200, 300, false), (true, 1600, 900, false)]
        {
            let mut row = judged(MilestoneRank::Detail, &[1000; 9], &[measured; 5]);
            row.milestone.has_starts = has_starts;
            assert_eq!(differs_by_noise(&row, (9, 5), Duration::from_millis(noise)), expected, "{measured}");
        }
    }

    #[test]
    fn a_question_without_an_end_in_one_real_run_is_not_confirmed() {
        assert_eq!(verdict(&[900; 9], &[900; 5]), Ruling::Confirmed);
        assert_eq!(verdict(&[900; 9], &[900; 4]), Ruling::Inconclusive);
    }

    #[test]
    fn equal_counts_alone_confirm_no_scenario() {
        for (unit, expected) in [(MilestoneUnit::Time, true), (MilestoneUnit::Count, false)] {
            let mut row = judged(MilestoneRank::Detail, &[900; 9], &[900; 5]);
            row.milestone.unit = unit;
            assert_eq!(Validation { rows: vec![row], ..Validation::default() }.confirmed(), expected);
        }
    }

    #[test]
    fn a_question_that_is_not_measurable_is_neither_confirmed_nor_a_failure() {
        let with_question = |millis| {
            let question = judged(MilestoneRank::Question, &[millis; 9], &[millis; 5]);
            let rows = vec![question, judged(MilestoneRank::Detail, &[900; 9], &[900; 5])];
            let validation = Validation { rows, ..Validation::default() };
            (validation.confirmed(), validation.has_failed())
        };
        assert_eq!(with_question(2), (false, false));
        assert_eq!(with_question(200), (true, false));
    }

    #[test]
    fn five_pairs_confirm_a_random_timer_and_never_one_that_is_wrong_by_a_quarter() {
        for seed in 0..5 {
            let predicted = timeouts(seed, 30);
            let real = |percent: u64| Vec::from_iter(predicted[..5].iter().map(|time| time * percent / 100 + 9));
            assert_eq!(verdict(&predicted, &real(100)), Ruling::Confirmed, "seed {seed}");
            for percent in [75, 125] {
                assert_eq!(verdict(&predicted, &real(percent)), Ruling::Refuted, "seed {seed}, {percent} %");
            }
        }
    }

    #[test]
    fn chance_excuses_a_detail_but_not_the_question() {
        let (predicted, measured) =
            (Vec::from_iter((0..30).map(|seed| 100 + seed * 700 % 3000)), [1990, 2000, 2000, 2000, 2010]);
        let detail = |measured: &[u64]| judged(MilestoneRank::Detail, &predicted, measured);
        assert_eq!(verdict(&predicted, &measured), Ruling::Inconclusive);
        assert_eq!(detail(&measured).comparison.verdict, Ruling::WithinChance);
        assert_eq!(detail(&[4000; 5]).comparison.verdict, Ruling::Refuted);
        assert!(runs_needed(&detail(&measured)) > 100);
        assert_eq!(runs_needed(&judged(MilestoneRank::Detail, &[900, 910], &[])), 1);
    }
}
