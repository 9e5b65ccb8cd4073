//! Compares predicted and measured values: a bootstrap interval for the difference of medians, and
//! a two-sample Kolmogorov-Smirnov test.

use clustersim_base::maths::{exp, sqrt};
use clustersim_base::random::Seed;
use clustersim_base::ranks::median;

/// The verdict on a milestone with tolerance d. It is *refuted* if the 99 % interval of the
/// difference of medians lies completely outside [-d, d], *inconclusive* if the interval is wider
/// than 4 d or the medians differ by more than d, and otherwise *confirmed*.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Ruling {
    Confirmed,
    /// More runs are needed.
    Inconclusive,
    Refuted,
    /// The phase, or its difference in the start of containers, is below the noise of the host.
    NotMeasurable,
    /// Chance alone explains the difference, and exceeds the tolerance in so few runs.
    WithinChance,
}

impl Ruling {
    pub const fn name(self) -> &'static str {
        match self {
            Ruling::Confirmed => "confirmed",
            Ruling::Inconclusive => "inconclusive",
            Ruling::Refuted => "refuted",
            Ruling::NotMeasurable => "not measurable",
            Ruling::WithinChance => "within chance",
        }
    }

    /// The verdict on a difference with this interval.
    pub fn of(difference: i64, (low, high): (i64, i64), tolerance: u64) -> Ruling {
        let d = i64::try_from(tolerance).unwrap_or(i64::MAX);
        if low > d || high < -d {
            Ruling::Refuted
        } else if high - low > d.saturating_mul(4) || difference.abs() > d {
            Ruling::Inconclusive
        } else {
            Ruling::Confirmed
        }
    }
}

#[derive(Clone, Debug)]
pub struct SampleComparison {
    /// The 99 % interval of the measured median minus the predicted one.
    pub interval: (i64, i64),
    pub tolerance: u64,
    /// The Kolmogorov-Smirnov distance of the distributions, and the probability of one at least as
    /// large by chance, with Holm's correction ([`correct`]).
    pub distance: f64,
    pub p: f64,
    pub verdict: Ruling,
}

/// If fewer than four of five runs reach a milestone, their times don't represent all runs.
pub fn mostly(reached: usize, runs: usize) -> bool {
    reached * 5 >= runs * 4
}

/// Bootstrap resamples: 20 of them lie beyond each end of a 99 % interval.
const RESAMPLES: usize = 4000;

/// Compares two sorted samples. `runs` are the numbers of predicted and measured runs: a milestone
/// that all runs of one kind reach and none of the other is refuted. `least` is the smallest
/// tolerance.
pub fn compare(
    name: &str,
    predicted: &[u64],
    measured: &[u64],
    runs: (usize, usize),
    part_milli: u64,
    least: u64,
) -> SampleComparison {
    let part = u128::from(median(predicted)) * u128::from(part_milli) / 1000;
    let tolerance = u64::try_from(part).unwrap_or(u64::MAX).max(least);
    let interval = interval(name, predicted, measured);
    let distance = distance(predicted, measured);
    let p = significance(distance, predicted.len(), measured.len());
    let of_values = Ruling::of(median(measured).cast_signed() - median(predicted).cast_signed(), interval, tolerance);
    let verdict = match (predicted.len(), measured.len()) {
        (all, 0) if all == runs.0 => Ruling::Refuted,
        (0, all) if all == runs.1 => Ruling::Refuted,
        (0, _) | (_, 0) => Ruling::Inconclusive,
        _ if of_values == Ruling::Refuted => of_values,
        (some, others) if mostly(some, runs.0) && mostly(others, runs.1) => of_values,
        _ => Ruling::Inconclusive,
    };
    SampleComparison { interval, tolerance, distance, p, verdict }
}

/// How far a single value may be from the median of sorted predictions, on its side of it: up to
/// `margin` beyond their range, and at least `least`.
pub fn reach(predicted: &[u64], measured: u64, margin: u64, least: u64) -> u64 {
    let middle = median(predicted);
    let end = if measured < middle { predicted.first() } else { predicted.last() };
    end.map_or(0, |end| end.abs_diff(middle)).saturating_add(margin).max(least)
}

/// Judges a single run by the sorted values of those `seeds` that reached the milestone.
pub fn judge_one(predicted: &[u64], seeds: usize, measured: Option<u64>, tolerance: u64) -> Ruling {
    let alike = if measured.is_some() { predicted.len() } else { seeds - predicted.len() };
    let is_near = |value: u64| value.abs_diff(median(predicted)) <= tolerance;
    if alike == 0 {
        Ruling::Refuted
    } else if alike * 5 < seeds {
        Ruling::Inconclusive
    } else if measured.is_none_or(is_near) {
        Ruling::Confirmed
    } else {
        Ruling::Refuted
    }
}

/// The 99 % interval of the measured median minus the predicted one.
pub fn interval(name: &str, predicted: &[u64], measured: &[u64]) -> (i64, i64) {
    let mut stream = Seed(1).stream(&format!("bootstrap {name}"));
    if predicted.is_empty() || measured.is_empty() {
        return (0, 0);
    }
    let mut again = |from: &[u64]| {
        let mut drawn: Vec<u64> = (0..from.len()).map(|_| from[stream.index(from.len())]).collect();
        drawn.sort_unstable();
        median(&drawn).cast_signed()
    };
    let mut differences: Vec<i64> = (0..RESAMPLES).map(|_| again(measured) - again(predicted)).collect();
    differences.sort_unstable();
    let tail = RESAMPLES / 200;
    (differences[tail], differences[RESAMPLES - 1 - tail])
}

/// The two-sample Kolmogorov-Smirnov statistic.
fn distance(one: &[u64], other: &[u64]) -> f64 {
    if one.is_empty() || other.is_empty() {
        return 1.0;
    }
    let (mut i, mut j, mut greatest) = (0, 0, 0.0f64);
    while i < one.len() && j < other.len() {
        let at = one[i].min(other[j]);
        while i < one.len() && one[i] == at {
            i += 1;
        }
        while j < other.len() && other[j] == at {
            j += 1;
        }
        greatest = greatest.max((i as f64 / one.len() as f64 - j as f64 / other.len() as f64).abs());
    }
    greatest
}

/// Kolmogorov's distribution with Stephens' correction for small samples (1970).
fn significance(distance: f64, one: usize, other: usize) -> f64 {
    if one == 0 || other == 0 {
        return 1.0;
    }
    let effective = sqrt(one as f64 * other as f64 / (one + other) as f64);
    let lambda = (effective + 0.12 + 0.11 / effective) * distance;
    // The series converges slowly here, and its result is 1 to many digits.
    if lambda < 0.3 {
        return 1.0;
    }
    let term = |k: f64| exp(-2.0 * k * k * lambda * lambda);
    let sum: f64 = (1..=100u32).map(|k| if k % 2 == 1 { term(f64::from(k)) } else { -term(f64::from(k)) }).sum();
    (2.0 * sum).clamp(0.0, 1.0)
}

/// Applies Holm's correction in place.
pub fn correct(p: &mut [&mut f64]) {
    let mut order: Vec<usize> = (0..p.len()).collect();
    order.sort_by(|one, other| p[*one].total_cmp(p[*other]));
    let (count, mut least) = (p.len(), 0.0f64);
    for (rank, index) in order.into_iter().enumerate() {
        least = least.max((*p[index] * (count - rank) as f64).min(1.0));
        *p[index] = least;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn verdict(predicted: &[u64], measured: &[u64]) -> Ruling {
        compare("x", predicted, measured, (predicted.len(), measured.len()), 100, 50_000).verdict
    }

    #[test]
    fn a_single_run_is_judged_by_the_range_of_the_seeds() {
        use Ruling::*;
        for (seeds, measured, expected) in [
            (3, Some(54), Confirmed),
            (3, Some(55), Refuted),
            (3, Some(40), Refuted),
            (3, None, Refuted),
            (6, None, Confirmed),
            (20, Some(46), Inconclusive),
        ] {
            let tolerance = reach(&[43, 46, 52], measured.unwrap_or(0), 2, 4);
            assert_eq!(judge_one(&[43, 46, 52], seeds, measured, tolerance), expected, "{measured:?} in {seeds} seeds");
        }
        assert_eq!(judge_one(&[], 3, Some(1), 4), Refuted);
    }

    #[test]
    fn a_prediction_is_refuted_only_when_the_interval_is_wholly_outside() {
        let around =
            |centre: u64, spread: u64| -> Vec<u64> { (0..30).map(|n| centre + n * spread / 29 - spread / 2).collect() };
        assert_eq!(verdict(&around(6_000_000, 100_000), &around(6_050_000, 100_000)), Ruling::Confirmed);
        assert_eq!(verdict(&around(6_000_000, 100_000), &around(9_000_000, 100_000)), Ruling::Refuted);
        assert_eq!(verdict(&around(6_000_000, 100_000), &around(6_000_000, 11_000_000)), Ruling::Inconclusive);
        assert_eq!(compare("x", &[45; 9], &[49; 9], (9, 9), 100, 1).tolerance, 4, "a tenth of a small count");
        assert_eq!(compare("x", &[], &[1], (9, 1), 100, 1).verdict, Ruling::Refuted, "it was never predicted");
        assert_eq!(
            compare("x", &[5], &[5; 9], (9, 9), 100, 1).verdict,
            Ruling::Inconclusive,
            "one run of nine got that far"
        );
    }

    #[test]
    fn one_run_near_the_prediction_does_not_confirm_a_distant_median() {
        let measured = [71_000, 140_000, 157_000, 160_000, 224_000];
        assert_eq!(verdict(&[52_000; 20], &measured), Ruling::Inconclusive);
        assert_eq!(verdict(&[130_000; 20], &measured), Ruling::Confirmed);
    }

    #[test]
    fn the_distance_of_distributions_and_its_significance_match_published_values() {
        assert_eq!(distance(&[1, 2, 3, 4], &[1, 2, 3, 4]), 0.0);
        assert_eq!(distance(&[1, 2], &[3, 4]), 1.0);
        assert_eq!(distance(&[1, 3], &[2, 4]), 0.5);
        // The critical value at 5 % for large samples is 1.358 / sqrt(nm / (n + m)).
        let p = significance(1.358 / sqrt(5000.0), 10_000, 10_000);
        assert!((0.048..0.052).contains(&p), "{p}");
        let (mut a, mut b, mut c) = (0.01, 0.04, 0.03);
        correct(&mut [&mut a, &mut b, &mut c]);
        assert_eq!((a, b, c), (0.03, 0.06, 0.06));
    }
}
