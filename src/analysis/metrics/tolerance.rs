//! The differences of a metric that are too small to matter, even if they are certain.

use super::{Metric, Millionths, ONE, Unit};

/// A difference matters if it exceeds both parts.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Tolerance {
    /// A share of the old value.
    pub share: Millionths,
    /// An amount in the unit of the metric.
    pub amount: Millionths,
}

impl Tolerance {
    /// Compares the values of two single runs. No tolerance covers a value that only one has.
    pub fn allows(self, was: Option<i64>, is: Option<i64>) -> bool {
        let (Some(was), Some(is)) = (was, is) else { return was == is };
        let distance = was.abs_diff(is);
        distance <= self.amount
            || u128::from(distance) * u128::from(ONE) <= u128::from(self.share) * u128::from(was.unsigned_abs())
    }
}

impl Metric {
    /// The tolerance in comparisons over seeds, unless a baseline states another one.
    pub fn tolerance(self) -> Tolerance {
        let percent = if self == Metric::PodStart {
            // The mere order of manifests decides which pod waits for which image.
            25
        } else if self.unit() == Unit::Milliseconds {
            // A latency depends on the zones in which the pods happen to run.
            10
        } else if self == Metric::ReadyWorkloads {
            0
        } else if matches!(self, Metric::Harm(_)) || Metric::NEWER.contains(&self) {
            5
        } else {
            2
        };
        let amount = match self.unit() {
            Unit::Seconds | Unit::Milliseconds | Unit::PerCent => ONE / 10,
            // Three seconds in a year.
            Unit::Uptime | Unit::Share => ONE / 100_000,
            Unit::PodSeconds => ONE / 2,
            Unit::Dollars | Unit::NodeHours | Unit::Cores | Unit::Factor | Unit::Count(_) => 0,
        };
        Tolerance { share: percent * ONE / 100, amount }
    }
}
