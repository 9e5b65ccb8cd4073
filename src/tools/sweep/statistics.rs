//! Statistics of microseconds and of shares. Methods:
//!
//! - Quantiles use the nearest rank: the smallest value that is not exceeded by at least the given
//!   part of the values. So each is an observed value, except the median of an even number of
//!   values, which is the mean of the two in the middle.
//! - The 95 % confidence interval of the median uses order statistics, without assumptions about
//!   the distribution: the l-th value from each end, with the largest l for which P(Binomial(n,
//!   1/2) < l) is at most 2.5 %. There is none for fewer than six values.
//! - The 95 % interval of a share is Wilson's (1927). It stays within 0 and 1, and is useful even
//!   if all runs held.

use clustersim_analysis::chance::median_rank;
use clustersim_base::Order;
use clustersim_base::maths::sqrt;
use clustersim_base::ranks;
use serde::Serialize;

/// The 97.5 % quantile of the standard normal distribution.
const Z: f64 = 1.959_963_984_540_054;

/// At least one value, in microseconds.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ValueDistribution {
    /// Sorted.
    pub values: Vec<u64>,
}

impl ValueDistribution {
    /// Returns `None` if there are no values.
    pub fn new(values: impl IntoIterator<Item = u64>) -> Option<ValueDistribution> {
        let mut values: Vec<u64> = values.into_iter().collect();
        values.order();
        (!values.is_empty()).then_some(ValueDistribution { values })
    }

    pub fn min(&self) -> u64 {
        self.values[0]
    }

    pub fn max(&self) -> u64 {
        self.values[self.values.len() - 1]
    }

    /// Rounded down to microseconds.
    pub fn mean(&self) -> u64 {
        let sum: u128 = self.values.iter().map(|value| u128::from(*value)).sum();
        (sum / self.values.len() as u128) as u64
    }

    pub fn median(&self) -> u64 {
        ranks::median(&self.values)
    }

    /// The quantile for a percentage from 1 to 100.
    pub fn percentile(&self, hundredths: usize) -> u64 {
        ranks::percentile(&self.values, hundredths)
    }

    /// The 95 % confidence interval of the median.
    pub fn median_interval(&self) -> Option<(u64, u64)> {
        let rank = median_rank(self.values.len(), 0.025)?;
        Some((self.values[rank - 1], self.values[self.values.len() - rank]))
    }
}

/// How many runs held, with Wilson's 95 % interval.
#[derive(Clone, Copy, PartialEq, Debug, Serialize)]
pub struct Share {
    pub held: usize,
    pub runs: usize,
    pub share: f64,
    pub low: f64,
    pub high: f64,
}

impl Share {
    pub fn new(held: usize, runs: usize) -> Share {
        if runs == 0 {
            return Share { held, runs, share: 0.0, low: 0.0, high: 1.0 };
        }
        let n = runs as f64;
        let share = held as f64 / n;
        let centre = (share + Z * Z / (2.0 * n)) / (1.0 + Z * Z / n);
        let half = Z / (1.0 + Z * Z / n) * sqrt(share * (1.0 - share) / n + Z * Z / (4.0 * n * n));
        // The formula is exact at the ends; rounding must not exceed them.
        let low = if held == 0 { 0.0 } else { centre - half };
        let high = if held == runs { 1.0 } else { centre + half };
        Share { held, runs, share: millionths(share), low: millionths(low), high: millionths(high) }
    }
}

/// Rounds a share to six decimal places.
fn millionths(share: f64) -> f64 {
    (share * 1e6).round() / 1e6
}

#[cfg(test)]
mod tests {
    use super::*;

    fn from_values(values: &[u64]) -> ValueDistribution {
        ValueDistribution::new(values.iter().copied()).unwrap()
    }

    #[test]
    fn figures_of_ten_values_by_hand() {
        let ten = from_values(&[7, 1, 10, 2, 3, 9, 4, 5, 8, 6]);
        assert_eq!((ten.min(), ten.max(), ten.mean(), ten.median()), (1, 10, 5, 5));
        // Ranks ceil(0.95 * 10) = 10, ceil(0.99 * 10) = 10, ceil(0.5 * 10) = 5.
        assert_eq!((ten.percentile(95), ten.percentile(99), ten.percentile(50)), (10, 10, 5));
        // P(B < 2) = 11/1024 = 1.1 %, P(B < 3) = 56/1024 = 5.5 %: the second, and the second from
        // the end.
        assert_eq!(ten.median_interval(), Some((2, 9)));
    }

    #[test]
    fn quantiles_of_a_hundred_values_are_their_ranks() {
        let hundred = ValueDistribution::new(1..=100).unwrap();
        assert_eq!((hundred.percentile(95), hundred.percentile(99), hundred.median()), (95, 99, 50));
        assert_eq!(from_values(&[4, 8]).median(), 6);
        assert_eq!(from_values(&[3]).percentile(99), 3);
        assert_eq!(ValueDistribution::new([]), None);
    }

    #[test]
    fn wilsons_interval_by_hand() {
        // 8 of 10: centre (0.8 + 0.19207) / 1.38415 = 0.71674, half 1.41600 * sqrt(0.016 +
        // 0.0096036) = 0.22657.
        let share = Share::new(8, 10);
        assert!((share.low - 0.490_162).abs() < 2e-6 && (share.high - 0.943_318).abs() < 2e-6, "{share:?}");
        // All of 20: from 20 / (20 + z^2).
        let all = Share::new(20, 20);
        assert!((all.low - 0.838_875).abs() < 2e-6, "{all:?}");
        assert_eq!(all.high, 1.0);
        assert_eq!(Share::new(0, 20).low, 0.0);
    }
}
