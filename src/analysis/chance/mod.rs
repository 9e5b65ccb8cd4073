//! Tells which metrics differ between two scenarios beyond chance. `sim regress`, `sim sweep
//! --vary` and `sim compare --seeds` all ask here.
//!
//! Both scenarios run with the same seeds, and the differences are taken seed by seed. That removes
//! the chance that both share, such as the times of random faults. A figure has up to five
//! [`Statistic`]s, each with a confidence interval for its difference. As in Criterion, it differs
//! if a whole interval lies beyond the figure's [`Tolerance`].
//!
//! Only outcomes for users are better or worse, and the figures that the caller names. If the
//! statistics of a figure disagree, it is a trade-off.
//!
//! The intervals are widened by Bonferroni's rule, so that [`CONFIDENCE`] holds for all together.
//! As in Tarone's variant, the questions that could never give an alarm are not counted.

mod intervals;
mod question;
mod rare;
mod samples;
mod trade_offs;

use std::cmp::Reverse;

use clustersim_base::{Order, Set};
pub use intervals::median_rank;
pub(crate) use intervals::{mean, of_mean};
use question::Question;
pub use rare::{confirm, needs_more_seeds};
use samples::Pair;
pub use samples::{EXPECTATION, FigureName, Samples, Series};
use serde::Serialize;

use crate::metrics::{Better, Metric, ONE, OutcomeKind, Tolerance, Unit};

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
    /// The share of the seeds in which it is above 0, or an availability below 100 %. This finds
    /// rare outcomes of any size.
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
        let is_less_better = self == Statistic::Never
            || (self == Statistic::Occurs && metric.unit() == Unit::Uptime)
            || metric.row().better == Better::Less;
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
    /// Its losses are rarer but larger, or more frequent but smaller.
    TradeOff,
    /// Only the old scenario has the figure, so it is unknown whether the new one does as well.
    Gone,
    New,
    Better,
    /// Worse by half or more, but the seeds are too few to rule out chance.
    Suspect,
    /// It has moved, but it is no outcome, so it decides nothing.
    SideEffect,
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

/// What a caller has stated about a figure.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Stated {
    Nothing,
    /// It decides with this tolerance, even if it is no outcome.
    Tolerance(Tolerance),
    /// It decides nothing, even if it is an outcome.
    Excluded,
}

/// How one figure has moved. The numbers are millionths of its unit, or of all seeds for a share.
#[derive(Clone, PartialEq, Debug)]
pub struct Shift {
    pub name: String,
    pub words: FigureName,
    pub metric: Metric,
    /// `None` if it is no outcome. It then decides only if it has a stated tolerance.
    pub outcome: Option<OutcomeKind>,
    pub decides: bool,
    pub statistic: Statistic,
    /// The number of seeds that count.
    pub seeds: usize,
    pub was: i64,
    pub is: i64,
    pub difference: i64,
    /// `None` with too few seeds.
    pub interval: Option<(i64, i64)>,
    pub judgement: Judgement,
    /// Whether it would differ if it were the only question.
    pub is_likely: bool,
    /// Worse if incidents look rarer but larger, and better if they look smaller but more frequent.
    pub size_tendency: Option<Judgement>,
    /// The position of a seed that shows the difference.
    pub example: usize,
}

impl Shift {
    /// The judgement that the difference gets if it is beyond chance and beyond its tolerance.
    pub fn direction(&self) -> Judgement {
        self.statistic.direction(self.metric, self.difference > 0)
    }

    /// The unit of its numbers. A share of the seeds counts as per cent.
    pub fn unit(&self) -> Unit {
        if self.statistic.is_share() { Unit::PerCent } else { self.metric.unit() }
    }

    /// For a share, the numbers of seeds on the old and the new side.
    pub fn counts(&self) -> [usize; 2] {
        [self.was, self.is].map(|share| ((share.unsigned_abs() * self.seeds as u64 + ONE / 2) / ONE) as usize)
    }

    /// The old and the new value, or for an availability their distances from 100 %.
    pub fn losses(&self) -> [u64; 2] {
        [self.was, self.is].map(|value| self.unit().magnitude(value.unsigned_abs()))
    }

    /// Whether the losses differ by a quarter or more, whatever the seeds can prove.
    pub fn is_large(&self) -> bool {
        let [was, is] = self.losses();
        let size = self.difference.unsigned_abs();
        size > self.metric.tolerance().amount && size >= was.min(is) / 4
    }

    /// The difference in tenths of the larger side.
    fn size(&self) -> u64 {
        self.difference.unsigned_abs().saturating_mul(10) / self.was.max(self.is).max(1).unsigned_abs()
    }
}

/// Compares all figures but the internal counts. Those that differ come first, the largest at the
/// top. `comparisons` is the number of such calls that one report makes.
pub fn shifts(was: &Samples, is: &Samples, comparisons: usize, stated: &dyn Fn(&Series) -> Stated) -> Vec<Shift> {
    let mut pairs = is.paired_with(was);
    pairs.retain(|pair| pair.is.metric.row().better != Better::Neither);
    let roles = Vec::from_iter(pairs.iter().map(|pair| Role::new(pair, stated(&pair.was))));
    let questions = Vec::from_iter(pairs.iter().zip(roles).map(|(pair, role)| Question::about(pair, role)));
    let tail = f64::from(100 - CONFIDENCE) / 200.0 / (distinct(&questions).max(1) * comparisons) as f64;
    let mut all = Vec::from_iter(questions.iter().filter_map(|of_figure| most_telling(of_figure, tail)));
    trade_offs::spread(&mut all);
    order(&mut all);
    all
}

fn order(shifts: &mut [Shift]) {
    shifts.order_by_key(|shift| {
        let size = if shift.judgement <= Judgement::SideEffect { shift.size() } else { 0 };
        (shift.judgement, shift.outcome.is_none(), shift.outcome, shift.metric.is_total(), Reverse(size))
    });
}

/// How a figure counts in a comparison.
#[derive(Clone, Copy)]
struct Role {
    outcome: Option<OutcomeKind>,
    decides: bool,
    tolerance: Tolerance,
}

impl Role {
    fn new(pair: &Pair, stated: Stated) -> Role {
        let usual =
            Role { outcome: pair.outcome, decides: pair.outcome.is_some(), tolerance: pair.is.metric.tolerance() };
        match stated {
            Stated::Nothing => usual,
            Stated::Tolerance(tolerance) => Role { decides: true, tolerance, ..usual },
            Stated::Excluded => Role { decides: false, ..usual },
        }
    }
}

/// The number of questions that can give an alarm. Those with equal numbers count once.
fn distinct(questions: &[Vec<Question>]) -> usize {
    let mut seen = Set::default();
    for question in questions.iter().flatten().filter(|question| question.can_give_alarm()) {
        let numbers = Vec::from_iter(question.differences.iter().map(|difference| difference.to_bits()));
        seen.insert((question.statistic == Statistic::Median, numbers));
    }
    seen.len()
}

/// The gravest answer about a figure. Among equal ones that is the mean, unless an outcome has come
/// or gone altogether.
fn most_telling(questions: &[Question], tail: f64) -> Option<Shift> {
    let answers = Vec::from_iter(questions.iter().map(|question| question.answer(tail)));
    let pair = questions.first()?.pair;
    let size_tendency = trade_offs::tendency(pair, &answers);
    let mut shift = trade_offs::among(pair, &answers, tail).or_else(|| {
        answers.into_iter().min_by_key(|shift| {
            let gravity = if shift.judgement == Judgement::Tolerated { Judgement::Chance } else { shift.judgement };
            let is_striking =
                gravity <= Judgement::Suspect && shift.statistic.is_share() && shift.was.min(shift.is) == 0;
            // More seeds may clear a few runs without an end, but not the times of all the others.
            let may_be_cleared = shift.statistic == Statistic::Never && needs_more_seeds(shift);
            (gravity, may_be_cleared, !is_striking, shift.statistic != Statistic::Mean)
        })
    })?;
    shift.size_tendency = size_tendency;
    if !shift.decides && shift.judgement <= Judgement::Suspect {
        shift.judgement = if shift.judgement.differs() { Judgement::SideEffect } else { Judgement::Chance };
    }
    Some(shift)
}

#[cfg(test)]
mod tests {
    use clustersim_base::random::Seed;

    use super::*;
    use crate::metrics::Observation;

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
            samples.series.push(Series {
                name: format!("all.{number}.drain_seconds"),
                metric: Metric::DrainSeconds,
                values,
            });
        }
        samples
    }

    fn compared(seed: u64, was: Shape, is: Shape) -> Vec<Shift> {
        shifts(&samples(2 * seed, was), &samples(2 * seed + 1, is), 1, &|_| Stated::Nothing)
    }

    fn first_figure(seed: u64, was: Shape, is: Shape) -> Shift {
        compared(seed, was, is).into_iter().find(|shift| shift.name == "all.0.drain_seconds").unwrap()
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
    fn an_expectation_that_fails_in_a_few_seeds_is_decided_by_more_seeds() {
        let side = |seeds: usize, one_in: usize| {
            let mut side = Samples { seeds, ..Samples::default() };
            side.add_expectation(0, "ready", &Vec::from_iter((1..=seeds).map(|seed| Some(seed % one_in > 0))));
            side
        };
        for (one_in, expected) in [(30, Judgement::Suspect), (8, Judgement::Worse)] {
            let was = side(SEEDS, 1000);
            let mut all = shifts(&was, &side(SEEDS, one_in), 1, &|_| Stated::Nothing);
            assert!(all.iter().any(needs_more_seeds));
            confirm(&mut all, &side(5 * SEEDS, one_in));
            assert_eq!(all[0].judgement, expected, "{one_in}");
        }
    }

    #[test]
    fn an_expectation_is_not_worse_if_it_fails_once_or_has_failed_before() {
        for (before, after) in [(0, 1), (2, 7), (5, 0)] {
            let [was, is] = [(1, before), (2, after)].map(|(seed, failures)| {
                let mut side = samples(seed, NOISE[0]);
                side.add_expectation(0, "ready", &Vec::from_iter((0..SEEDS).map(|seed| Some(seed >= failures))));
                side
            });
            let all = shifts(&was, &is, 1, &|_| Stated::Nothing);
            let shift = all.iter().find(|shift| shift.metric == EXPECTATION).unwrap();
            assert_ne!(shift.judgement, Judgement::Worse, "{before} {after}");
        }
    }

    #[test]
    fn more_seeds_do_not_clear_a_figure_that_is_worse_in_all_seeds() {
        let side = |seeds: usize, time: u64, stuck: usize| {
            let values = (0..seeds).map(|seed| if seed < stuck { Observation::Never } else { seconds(time) }).collect();
            let series = Series { name: "all.0.drain_seconds".into(), metric: Metric::DrainSeconds, values };
            Samples { seeds, series: vec![series], ..Samples::default() }
        };
        for (time, expected) in [(10, Judgement::Suspect), (20, Judgement::Worse)] {
            let mut all = shifts(&side(SEEDS, 10, 0), &side(SEEDS, time, 10), 1, &|_| Stated::Nothing);
            confirm(&mut all, &side(5 * SEEDS, time, 10));
            assert_eq!(all[0].judgement, expected, "{time}");
        }
    }

    #[test]
    fn rarer_but_larger_losses_are_a_trade_off_and_fewer_small_ones_are_not() {
        let often: Shape = |draw| seconds(90 + draw % 20);
        let rarely: Shape = |draw| seconds(if draw < 400 { 250 } else { 0 });
        let both: Shape = |draw| seconds(if draw < 400 { 250 } else { 20 });
        let judged =
            [(often, rarely), (rarely, often), (both, rarely)].map(|(was, is)| first_figure(1, was, is).judgement);
        assert_eq!(judged, [Judgement::TradeOff, Judgement::TradeOff, Judgement::Better]);
    }

    #[test]
    fn a_metric_that_is_no_outcome_decides_only_if_a_tolerance_names_it() {
        let side = |value| {
            let series = Series {
                name: "all.cpu_utilisation".into(),
                metric: Metric::CpuUtilisation,
                values: vec![seconds(value); 5],
            };
            Samples { seeds: 5, series: vec![series], ..Samples::default() }
        };
        for (stated, expected) in
            [(Stated::Nothing, Judgement::SideEffect), (Stated::Tolerance(Tolerance::default()), Judgement::Better)]
        {
            assert_eq!(shifts(&side(20), &side(40), 1, &|_| stated)[0].judgement, expected);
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
