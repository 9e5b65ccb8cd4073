//! Tells which metrics differ between two scenarios beyond chance. `sim regress`, `sim sweep
//! --vary` and `sim compare --seeds` all ask here.
//!
//! Both scenarios run with the same seeds, and the differences are taken seed by seed. That removes
//! the chance that both share, such as the times of random faults. A figure has up to five
//! [`Statistic`]s, each with a confidence interval for its difference. As in Criterion, it differs
//! if a whole interval lies beyond the figure's [`Tolerance`].
//!
//! The intervals are widened by Bonferroni's rule, so that [`CONFIDENCE`] holds for all together.
//! As in Tarone's variant, the questions that could never give an alarm are not counted.

mod intervals;
mod question;
mod samples;
mod side_effects;

use std::cmp::Reverse;

use clustersim_base::{Order, Set};
pub use intervals::median_rank;
use question::Question;
pub use samples::{EXPECTATION, Samples, Series};
use serde::Serialize;

use crate::metrics::{Better, Metric, Tolerance};

/// In per cent. Chance alone makes a comparison differ at most once in 50 times.
pub const CONFIDENCE: u8 = 98;
/// Fewer seeds give no interval, since they can all agree by chance.
pub const FEWEST_SEEDS: usize = 5;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Statistic {
    /// The share of the seeds in which the figure was due, and did not happen.
    Never,
    /// The share of the seeds that have the figure.
    Exists,
    /// The share of the seeds in which it is above 0. This finds rare outcomes of any size.
    Occurs,
    Mean,
    /// This finds a steady difference that a few extreme seeds would hide from the mean.
    Median,
}

impl Statistic {
    pub fn is_share(self) -> bool {
        !matches!(self, Statistic::Mean | Statistic::Median)
    }

    fn direction(self, metric: Metric, has_grown: bool) -> Judgement {
        let is_less_better = self == Statistic::Never || metric.row().better == Better::Less;
        if self == Statistic::Exists {
            if has_grown { Judgement::New } else { Judgement::Gone }
        } else if has_grown == is_less_better {
            Judgement::Worse
        } else {
            Judgement::Better
        }
    }
}

/// In the order of reports.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Judgement {
    Worse,
    /// Only the old scenario has the figure, so it is unknown whether the new one does as well.
    Gone,
    New,
    Better,
    /// It has moved only because another figure has, so it decides nothing.
    SideEffect,
    /// Worse by half or more, but the seeds are too few to rule out chance.
    Suspect,
    /// Beyond chance, but not certainly beyond the tolerance.
    Tolerated,
    Chance,
    /// Equal in each seed.
    Same,
}

impl Judgement {
    pub fn differs(self) -> bool {
        self <= Judgement::Better
    }
}

/// How one figure has moved. The numbers are millionths of its unit, or of all seeds for a share.
#[derive(Clone, PartialEq, Debug)]
pub struct Shift {
    pub name: String,
    /// The description of its fault, step or expectation.
    pub source: Option<String>,
    pub metric: Metric,
    pub statistic: Statistic,
    /// The number of seeds that count.
    pub seeds: usize,
    pub was: i64,
    pub is: i64,
    pub difference: i64,
    /// `None` with too few seeds.
    pub interval: Option<(i64, i64)>,
    pub judgement: Judgement,
    /// The position of a seed that shows the difference.
    pub example: usize,
}

impl Shift {
    /// The judgement that the difference gets if it is beyond chance and beyond its tolerance.
    pub fn direction(&self) -> Judgement {
        self.statistic.direction(self.metric, self.difference > 0)
    }

    /// The difference in tenths of the larger side.
    fn size(&self) -> u64 {
        self.difference.unsigned_abs().saturating_mul(10) / self.was.max(self.is).max(1).unsigned_abs()
    }
}

/// Compares all figures but the internal counts. Those that differ come first, the largest at the
/// top. `comparisons` is the number of such calls that one report makes.
pub fn shifts(was: &Samples, is: &Samples, comparisons: usize, tolerance: &dyn Fn(&Series) -> Tolerance) -> Vec<Shift> {
    let mut pairs = is.paired_with(was);
    pairs.retain(|pair| pair.is.metric.row().better != Better::Neither);
    let questions = Vec::from_iter(pairs.iter().map(|pair| Question::about(pair, tolerance(&pair.was))));
    let tail = f64::from(100 - CONFIDENCE) / 200.0 / (distinct(&questions).max(1) * comparisons) as f64;
    let mut all = Vec::from_iter(questions.iter().filter_map(|of_figure| most_telling(of_figure, tail)));
    side_effects::mark(&mut all);
    all.order_by_key(|shift| {
        let size = if shift.judgement.differs() { shift.size() } else { 0 };
        (shift.judgement, shift.metric != EXPECTATION, shift.metric.is_total(), Reverse(size))
    });
    all
}

/// The number of questions that can give an alarm. Those with equal numbers count once.
fn distinct(questions: &[Vec<Question>]) -> usize {
    let mut seen = Set::default();
    for question in questions.iter().flatten().filter(|question| question.can_differ()) {
        let numbers = Vec::from_iter(question.differences.iter().map(|difference| difference.to_bits()));
        seen.insert((question.statistic == Statistic::Median, numbers));
    }
    seen.len()
}

/// The gravest answer about a figure. Among equal ones that is the mean, unless an outcome has come
/// or gone altogether.
fn most_telling(questions: &[Question], tail: f64) -> Option<Shift> {
    questions.iter().map(|question| question.answer(tail)).min_by_key(|shift| {
        let gravity = if shift.judgement == Judgement::Tolerated { Judgement::Chance } else { shift.judgement };
        let is_striking = gravity <= Judgement::Suspect && shift.statistic.is_share() && shift.was.min(shift.is) == 0;
        (gravity, !is_striking, shift.statistic != Statistic::Mean)
    })
}

#[cfg(test)]
mod tests {
    use clustersim_base::random::Seed;

    use super::*;
    use crate::metrics::{ONE, Observation};

    const SEEDS: usize = 60;

    /// Maps a number from 0 to 999 to an observation.
    type Shape = fn(u64) -> Observation;

    fn seconds(value: u64) -> Observation {
        Observation::Value(value * ONE)
    }

    const NOISE: [Shape; 5] = [
        |draw| seconds(100 + draw),
        |draw| seconds(100_000 / (draw + 1)),
        |draw| seconds(if draw < 200 { 300 } else { 0 }),
        |draw| seconds(draw % 3),
        |draw| if draw < 100 { Observation::Never } else { seconds(draw) },
    ];

    /// The figure `0` has this shape, and 20 others are noise.
    fn samples(seed: u64, first: Shape) -> Samples {
        let mut stream = Seed(seed).stream("samples");
        let mut samples = Samples { seeds: SEEDS, ..Samples::default() };
        for (number, shape) in [first].into_iter().chain(NOISE.repeat(4)).enumerate() {
            let values = (0..SEEDS).map(|_| shape(stream.index(1000) as u64)).collect();
            samples.series.push(Series { name: number.to_string(), metric: Metric::Down, values });
        }
        samples
    }

    fn compared(seed: u64, was: Shape, is: Shape) -> Vec<Shift> {
        shifts(&samples(2 * seed, was), &samples(2 * seed + 1, is), 1, &|series| series.metric.tolerance())
    }

    fn first_figure(seed: u64, was: Shape, is: Shape) -> Shift {
        compared(seed, was, is).into_iter().find(|shift| shift.name == "0").unwrap()
    }

    #[test]
    #[ignore = "slow: makes 2,000 comparisons"]
    fn chance_alone_differs_at_most_once_in_fifty_comparisons() {
        let alarms = (0..2000).filter(|seed| compared(*seed, NOISE[0], NOISE[0])[0].judgement.differs()).count();
        assert!(alarms <= 40, "{alarms}");
    }

    #[test]
    #[ignore = "slow: makes 2,000 comparisons"]
    fn each_kind_of_regression_is_found_in_49_of_50_comparisons() {
        let regressions: [(&str, Shape, Shape); 4] = [
            ("worse by half", |draw| seconds(200 + draw), |draw| seconds(550 + draw)),
            ("an outage in a third", |_| seconds(0), |draw| seconds(if draw < 333 { 1 + draw * draw } else { 0 })),
            ("stuck in a third", |_| seconds(9), |draw| if draw < 333 { Observation::Never } else { seconds(9) }),
            (
                "behind outliers",
                |draw| seconds(if draw < 50 { 9000 } else { 10 }),
                |draw| seconds(if draw < 50 { 9000 } else { 15 }),
            ),
        ];
        for (name, was, is) in regressions {
            let found = (0..500).filter(|seed| first_figure(*seed, was, is).judgement == Judgement::Worse).count();
            assert!(found >= 490, "{name}: {found}");
        }
    }

    #[test]
    fn an_expectation_that_always_held_is_worse_if_it_fails_in_a_few_seeds() {
        for (before, after, is_worse) in [(0, 5, true), (0, 1, false), (2, 7, false), (5, 0, false)] {
            let [was, is] = [(1, before), (2, after)].map(|(seed, failures)| {
                let mut side = samples(seed, NOISE[0]);
                side.add_expectation(0, "ready", &Vec::from_iter((0..SEEDS).map(|seed| Some(seed >= failures))));
                side
            });
            let all = shifts(&was, &is, 1, &|series| series.metric.tolerance());
            let shift = all.iter().find(|shift| shift.source.is_some()).unwrap();
            assert_eq!(shift.judgement == Judgement::Worse, is_worse, "{before} {after}");
        }
    }

    #[test]
    fn a_certain_difference_is_judged_by_its_direction_and_its_tolerance() {
        let cases: [(Shape, Judgement); 6] = [
            (|_| seconds(100), Judgement::Same),
            (|_| seconds(102), Judgement::Tolerated),
            (|_| seconds(103), Judgement::Worse),
            (|_| seconds(50), Judgement::Better),
            (|_| Observation::Absent, Judgement::Gone),
            (|draw| if draw < 500 { Observation::Never } else { seconds(1) }, Judgement::Worse),
        ];
        for (is, expected) in cases {
            assert_eq!(first_figure(1, |_| seconds(100), is).judgement, expected);
        }
    }
}
