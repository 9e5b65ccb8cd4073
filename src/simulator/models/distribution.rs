//! Distributions of latencies. They are sampled by inverse transform, so that the draws from a
//! stream stay the same between versions (see `base/random.rs`).

use std::sync::Arc;

use clustersim_base::{Duration, Stream, maths};
use serde::{Deserialize, Serialize};

/// A distribution of durations.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Distribution {
    Constant(Duration),
    Uniform {
        low: Duration,
        high: Duration,
    },
    /// Negative draws become zero.
    Normal {
        mean: Duration,
        deviation: Duration,
    },
    /// `median * exp(sigma * normal)`.
    LogNormal {
        median: Duration,
        sigma: f64,
    },
    Exponential {
        mean: Duration,
    },
    /// Measured samples, sorted. Draws are interpolated between neighbours.
    Empirical(Arc<[Duration]>),
    /// Draws from `first` with probability `weight`, otherwise from `second`. Used for long tails
    /// that no single distribution describes.
    Mixture {
        weight: f64,
        first: Box<Distribution>,
        second: Box<Distribution>,
    },
}

fn scaled(base: Duration, factor: f64) -> Duration {
    Duration::from_secs_f64(base.as_secs_f64() * factor)
}

impl Distribution {
    /// The mean of the draws. For a normal distribution, negative draws are left out of account.
    pub fn mean(&self) -> Duration {
        let seconds = match self {
            Distribution::Constant(value) => return *value,
            Distribution::Uniform { low, high } => (low.as_secs_f64() + high.as_secs_f64()) / 2.0,
            Distribution::Normal { mean, .. } | Distribution::Exponential { mean } => return *mean,
            Distribution::LogNormal { median, sigma } => median.as_secs_f64() * maths::exp(sigma * sigma / 2.0),
            Distribution::Empirical(samples) => match &**samples {
                [] => 0.0,
                [only] => return *only,
                [first, .., last] => {
                    // Each gap between two neighbours has the same probability.
                    let sum: f64 = samples.iter().map(|sample| sample.as_secs_f64()).sum();
                    let ends = first.as_secs_f64() + last.as_secs_f64();
                    (sum - ends / 2.0) / (samples.len() - 1) as f64
                }
            },
            Distribution::Mixture { weight, first, second } => {
                first.mean().as_secs_f64() * weight + second.mean().as_secs_f64() * (1.0 - weight)
            }
        };
        Duration::from_secs_f64(seconds)
    }

    /// The mean of the squares of the draws, in seconds squared.
    pub fn mean_square(&self) -> f64 {
        let between = |low: Duration, high: Duration| {
            let (low, high) = (low.as_secs_f64(), high.as_secs_f64());
            (low * low + low * high + high * high) / 3.0
        };
        let mean = self.mean().as_secs_f64();
        match self {
            Distribution::Constant(_) => mean * mean,
            Distribution::Uniform { low, high } => between(*low, *high),
            Distribution::Normal { deviation, .. } => mean * mean + between(*deviation, *deviation),
            Distribution::LogNormal { sigma, .. } => mean * mean * maths::exp(sigma * sigma),
            Distribution::Exponential { .. } => 2.0 * mean * mean,
            Distribution::Empirical(samples) if samples.len() < 2 => mean * mean,
            Distribution::Empirical(all) => {
                all.windows(2).map(|pair| between(pair[0], pair[1])).sum::<f64>() / (all.len() - 1) as f64
            }
            Distribution::Mixture { weight, first, second } => {
                first.mean_square() * weight + second.mean_square() * (1.0 - weight)
            }
        }
    }

    /// A duration that at most about one draw in ten million exceeds.
    pub fn rare_high(&self) -> Duration {
        const DEVIATIONS: f64 = 5.2;
        match self {
            Distribution::Constant(high) | Distribution::Uniform { high, .. } => *high,
            Distribution::Normal { mean, deviation } => *mean + scaled(*deviation, DEVIATIONS),
            Distribution::LogNormal { median, sigma } => scaled(*median, maths::exp(sigma * DEVIATIONS)),
            Distribution::Exponential { mean } => *mean * 16,
            Distribution::Empirical(samples) => samples.last().copied().unwrap_or_default(),
            Distribution::Mixture { first, second, .. } => first.rare_high().max(second.rare_high()),
        }
    }

    /// The chance that a draw exceeds this many seconds.
    pub fn exceeds(&self, limit: f64) -> f64 {
        let between = |low: Duration, high: Duration| {
            let (low, high) = (low.as_secs_f64(), high.as_secs_f64());
            if high > low { ((high - limit) / (high - low)).clamp(0.0, 1.0) } else { f64::from(u8::from(high > limit)) }
        };
        match self {
            _ if limit <= 0.0 => 1.0,
            Distribution::Constant(value) => between(*value, *value),
            Distribution::Uniform { low, high } => between(*low, *high),
            Distribution::Normal { mean, deviation } if *deviation == Duration::ZERO => between(*mean, *mean),
            Distribution::Normal { mean, deviation } => {
                maths::normal_tail((limit - mean.as_secs_f64()) / deviation.as_secs_f64())
            }
            Distribution::LogNormal { median, sigma } if *sigma == 0.0 => between(*median, *median),
            Distribution::LogNormal { median, sigma } => {
                maths::normal_tail(maths::ln(limit / median.as_secs_f64()) / sigma)
            }
            Distribution::Exponential { mean } => maths::exp(-limit / mean.as_secs_f64()),
            Distribution::Empirical(samples) => match &**samples {
                [] => 0.0,
                [only] => between(*only, *only),
                all => all.windows(2).map(|pair| between(pair[0], pair[1])).sum::<f64>() / (all.len() - 1) as f64,
            },
            Distribution::Mixture { weight, first, second } => {
                weight * first.exceeds(limit) + (1.0 - weight) * second.exceeds(limit)
            }
        }
    }

    /// Draws a duration.
    pub fn sample(&self, stream: &mut Stream) -> Duration {
        match self {
            Distribution::Constant(value) => *value,
            Distribution::Uniform { low, high } => stream.duration_between(*low, *high),
            Distribution::Normal { mean, deviation } => {
                Duration::from_secs_f64(mean.as_secs_f64() + deviation.as_secs_f64() * stream.normal())
            }
            Distribution::Exponential { mean } => scaled(*mean, stream.exponential()),
            Distribution::Empirical(samples) => match samples.len() {
                0 => Duration::ZERO,
                1 => samples[0],
                count => {
                    let place = stream.unit() * (count - 1) as f64;
                    let below = (place as usize).min(count - 2);
                    let (low, high) = (samples[below].as_secs_f64(), samples[below + 1].as_secs_f64());
                    Duration::from_secs_f64(low + (high - low) * (place - below as f64))
                }
            },
            Distribution::LogNormal { median, sigma } => scaled(*median, maths::exp(sigma * stream.normal())),
            Distribution::Mixture { weight, first, second } => {
                if stream.chance(*weight) { first } else { second }.sample(stream)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use clustersim_base::random::Seed;

    use super::*;

    #[test]
    fn the_chance_to_exceed_a_limit_and_the_mean_square_are_those_of_the_draws() {
        let millis = Duration::from_millis;
        let exponential = Distribution::Exponential { mean: millis(40) };
        let uniform = Distribution::Uniform { low: millis(20), high: millis(70) };
        for distribution in [
            Distribution::Constant(millis(70)),
            Distribution::Normal { mean: millis(50), deviation: millis(10) },
            Distribution::LogNormal { median: millis(30), sigma: 0.8 },
            Distribution::Empirical([10, 20, 50, 100].map(millis).into()),
            Distribution::Mixture { weight: 0.3, first: Box::new(exponential), second: Box::new(uniform) },
        ] {
            let mut stream = Seed(1).stream("tails");
            let longer = (0..20_000).filter(|_| distribution.sample(&mut stream) > millis(60)).count();
            assert!((longer as f64 / 20_000.0 - distribution.exceeds(0.06)).abs() < 0.01, "{distribution:?}");
            let draws = (0..100_000).map(|_| distribution.sample(&mut stream).as_secs_f64());
            let mean_square = draws.map(|draw| draw * draw).sum::<f64>() / 100_000.0;
            assert!((mean_square / distribution.mean_square() - 1.0).abs() < 0.05, "{distribution:?}");
        }
    }
}
