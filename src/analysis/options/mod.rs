//! Tells which of several scenarios is better. Each is an *option*, and only outcomes count.
//!
//! One option *beats* another if an outcome is better beyond chance, and none is or looks worse.

mod columns;

pub use columns::{Cell, Column, columns};

use crate::chance::{Judgement, Shift};
use crate::metrics::OutcomeKind;

/// What the outcomes of a new option say against those of an old one.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Balance {
    /// No outcome differs beyond chance.
    Alike,
    Better,
    Worse,
    /// Some are better, and some are worse.
    TradeOff,
    /// Some differ, and others may make up for that. More seeds would tell.
    Open,
    /// Only one option has an outcome, such as the time of a rollout.
    Incomparable,
}

impl Balance {
    pub fn of(shifts: &[Shift]) -> Balance {
        let has = |judgement: Judgement| shifts.iter().any(|shift| shift.judgement == judgement);
        // An option can't win by lacking an outcome of the other, such as its failed requests.
        let lacks_some = if has(Judgement::Better) {
            has(Judgement::Gone)
        } else {
            has(Judgement::New) || (has(Judgement::Gone) && !has(Judgement::Worse))
        };
        if has(Judgement::TradeOff) || (has(Judgement::Better) && has(Judgement::Worse)) {
            Balance::TradeOff
        } else if lacks_some {
            Balance::Incomparable
        } else if !counterweights(shifts).is_empty() {
            Balance::Open
        } else if has(Judgement::Worse) {
            Balance::Worse
        } else if has(Judgement::Better) {
            Balance::Better
        } else {
            Balance::Alike
        }
    }
}

/// The unproven differences that speak against the proven ones. A price is certain with few seeds,
/// and a rare outage is not. So against a mere price, even a large difference that may well be
/// chance counts.
pub fn counterweights(shifts: &[Shift]) -> Vec<&Shift> {
    let is_proven = |shift: &&Shift| matches!(shift.judgement, Judgement::Better | Judgement::Worse);
    let Some(proven) = shifts.iter().find(is_proven) else { return Vec::new() };
    let is_only_price = shifts.iter().filter(is_proven).all(|shift| shift.outcome == Some(OutcomeKind::Cost));
    let mut found = Vec::new();
    for shift in shifts.iter().filter(|shift| shift.decides && !shift.judgement.differs()) {
        let counts = shift.judgement == Judgement::Suspect || (shift.is_large() && (is_only_price || shift.is_likely));
        let has_other_size = shift.size_tendency.is_some_and(|tendency| tendency != proven.judgement);
        if has_other_size || (counts && shift.direction() != proven.judgement) {
            found.push(shift);
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chance::{Samples, Series, Stated, shifts};
    use crate::metrics::{Metric, ONE, Observation};

    fn option(cost: u64, outages: &[u64]) -> Samples {
        let series = |metric: Metric, values: Vec<u64>| Series {
            name: format!("all.{}", metric.name()),
            metric,
            values: values.into_iter().map(|value| Observation::Value(value * ONE)).collect(),
        };
        let mut all = vec![series(Metric::RequestedCores, vec![cost; 10])];
        if !outages.is_empty() {
            all.push(series(Metric::WorkloadLongestIncident, outages.repeat(10 / outages.len())));
        }
        Samples { seeds: 10, series: all, ..Samples::default() }
    }

    #[test]
    fn a_cheaper_option_wins_only_if_nothing_speaks_against_it() {
        for (cheaper, expected) in [
            (option(1, &[0]), Balance::Better),
            (option(1, &[300]), Balance::TradeOff),
            (option(1, &[0, 0, 0, 0, 300]), Balance::Open),
            (option(1, &[]), Balance::Incomparable),
        ] {
            assert_eq!(Balance::of(&shifts(&option(2, &[0]), &cheaper, 1, &|_| Stated::Nothing)), expected);
        }
    }
}
