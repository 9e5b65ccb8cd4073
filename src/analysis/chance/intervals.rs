//! Confidence intervals for a mean and for a median. `tail` is the probability that the true value
//! lies beyond one end.

use clustersim_base::maths::{exp, ln, sqrt};
use distrs::StudentsT;

pub(crate) fn mean(values: &[f64]) -> f64 {
    values.iter().sum::<f64>() / values.len().max(1) as f64
}

pub(super) fn sorted(values: &[f64]) -> Vec<f64> {
    let mut sorted = values.to_vec();
    sorted.sort_by(f64::total_cmp);
    sorted
}

/// There must be a value.
pub(super) fn median(values: &[f64]) -> f64 {
    let sorted = sorted(values);
    (sorted[(sorted.len() - 1) / 2] + sorted[sorted.len() / 2]) / 2.0
}

/// Student's interval. There must be two values.
pub(crate) fn of_mean(values: &[f64], tail: f64) -> (f64, f64) {
    let count = values.len() as f64;
    let mean = mean(values);
    let variance = values.iter().map(|value| (value - mean) * (value - mean)).sum::<f64>() / (count - 1.0);
    let half = StudentsT::ppf(1.0 - tail, count - 1.0) * sqrt(variance / count);
    (mean - half, mean + half)
}

/// The interval of the sign test, which assumes no distribution. `None` with too few values.
pub(super) fn of_median(values: &[f64], tail: f64) -> Option<(f64, f64)> {
    let rank = median_rank(values.len(), tail)?;
    let sorted = sorted(values);
    Some((sorted[rank - 1], sorted[sorted.len() - rank]))
}

/// The largest l with P(Binomial(n, 1/2) < l) <= `tail`.
pub fn median_rank(n: usize, tail: f64) -> Option<usize> {
    // The logarithm of C(n, k) / 2^n, because the number itself underflows beyond n = 1074.
    let mut logarithm = -(n as f64) * ln(2.0);
    let (mut sum, mut rank) = (0.0, 0);
    while rank < n {
        sum += exp(logarithm);
        if sum > tail {
            break;
        }
        logarithm += ln((n - rank) as f64 / (rank + 1) as f64);
        rank += 1;
    }
    (rank > 0).then_some(rank)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_ranks_of_the_medians_interval_are_those_of_the_tables() {
        // Conover, "Practical Nonparametric Statistics", table A3: 5 % two-sided sign test.
        let wanted = [
            (5, None),
            (6, Some(1)),
            (8, Some(1)),
            (9, Some(2)),
            (15, Some(4)),
            (20, Some(6)),
            (25, Some(8)),
            (100, Some(40)),
        ];
        for (n, rank) in wanted {
            assert_eq!(median_rank(n, 0.025), rank, "{n}");
        }
        // By the normal approximation 5000 - 0.98 * 100.
        assert_eq!(median_rank(10_000, 0.025), Some(4902));
    }

    #[test]
    fn the_interval_of_a_mean_by_hand() {
        // The standard error is sqrt(2.5 / 5), and the quantile for four degrees of freedom 2.7764.
        let (low, high) = of_mean(&[1.0, 2.0, 3.0, 4.0, 5.0], 0.025);
        assert!((low - 1.0368).abs() < 1e-3 && (high - 4.9632).abs() < 1e-3, "{low} {high}");
    }
}
