//! One way in which a figure may have changed, with the numbers that can show it.

use super::intervals::{self, mean, median};
use super::samples::{EXPECTATION, Pair};
use super::{FEWEST_SEEDS, Judgement, Role, Shift, Statistic};
use crate::metrics::{ALWAYS, Metric, ONE, Observation, Unit};

/// A difference in fewer seeds is within chance, whatever its size.
const FEWEST_DIFFERENCES: usize = 4;
/// A large worsening that would pass a single test at this level deserves more seeds.
const SUSPICION: f64 = 0.05;

pub(super) struct Question<'p> {
    pub pair: &'p Pair,
    pub statistic: Statistic,
    role: Role,
    /// The positions of the seeds that have a number on both sides.
    seeds: Vec<usize>,
    was: Vec<f64>,
    is: Vec<f64>,
    pub differences: Vec<f64>,
}

impl Statistic {
    /// The number with which a seed counts. `None` if it does not.
    pub(super) fn number(self, observation: Observation, unit: Unit) -> Option<f64> {
        let share = |counts: bool| if counts { ONE as f64 } else { 0.0 };
        match self {
            Statistic::Never => Some(share(observation == Observation::Never)),
            Statistic::Exists => Some(share(observation != Observation::Absent)),
            Statistic::Occurs => observation.value().map(|value| share(unit.magnitude(value) > 0)),
            Statistic::Mean | Statistic::Median => observation.value().map(|value| value as f64),
        }
    }
}

impl<'p> Question<'p> {
    /// The questions about a figure, the most telling first.
    pub fn about(pair: &'p Pair, role: Role) -> Vec<Question<'p>> {
        let all = [Statistic::Never, Statistic::Exists, Statistic::Occurs, Statistic::Mean, Statistic::Median];
        all.into_iter().map(|statistic| Question::new(pair, statistic, role)).filter(Question::applies).collect()
    }

    fn new(pair: &'p Pair, statistic: Statistic, role: Role) -> Question<'p> {
        let mut question = Question {
            pair,
            statistic,
            role,
            seeds: Vec::new(),
            was: Vec::new(),
            is: Vec::new(),
            differences: Vec::new(),
        };
        let unit = pair.is.metric.unit();
        for (seed, (was, is)) in pair.was.values.iter().zip(&pair.is.values).enumerate() {
            if let Some((was, is)) = statistic.number(*was, unit).zip(statistic.number(*is, unit)) {
                question.seeds.push(seed);
                question.was.push(was);
                question.is.push(is);
                question.differences.push(is - was);
            }
        }
        question
    }

    fn applies(&self) -> bool {
        let metric = self.pair.is.metric;
        let varies = |side: &[f64]| side.iter().any(|number| *number != side[0]);
        match self.statistic {
            _ if self.seeds.is_empty() => false,
            statistic if metric == EXPECTATION => statistic == Statistic::Occurs,
            Statistic::Never => self.differing() > 0,
            // These exist only after a loss of pods, which has figures of its own.
            Statistic::Exists => self.differing() > 0 && !metric.is_since_fault() && metric != Metric::PodStart,
            Statistic::Occurs => varies(&self.was) || varies(&self.is),
            Statistic::Mean => true,
            Statistic::Median => 2 * self.differing() > self.seeds.len() && varies(&self.differences),
        }
    }

    fn differing(&self) -> usize {
        self.differences.iter().filter(|difference| **difference != 0.0).count()
    }

    fn summary(&self, numbers: &[f64]) -> f64 {
        if self.statistic == Statistic::Median { median(numbers) } else { mean(numbers) }
    }

    /// Whether the figure would differ if all its differences had one sign. Only such questions can
    /// give a false alarm. This ignores the signs, so it does not favour an answer.
    pub fn can_give_alarm(&self) -> bool {
        let sizes = Vec::from_iter(self.differences.iter().map(|difference| difference.abs()));
        self.role.decides && self.differing() >= FEWEST_DIFFERENCES && self.exceeds_tolerance(self.summary(&sizes))
    }

    fn exceeds_tolerance(&self, distance: f64) -> bool {
        let size = match self.statistic {
            Statistic::Never | Statistic::Exists => return true,
            Statistic::Occurs if self.pair.is.metric == EXPECTATION => distance,
            Statistic::Occurs => self.size_of_occurrence(),
            Statistic::Mean | Statistic::Median => distance,
        };
        let share = self.role.tolerance.share as f64 / ONE as f64;
        size > self.role.tolerance.amount as f64 && distance > share * self.old_magnitude()
    }

    /// The amount against which a difference is small or large.
    fn old_magnitude(&self) -> f64 {
        let was = self.summary(&self.was);
        if self.pair.is.metric.unit() == Unit::Uptime && !self.statistic.is_share() { ALWAYS as f64 - was } else { was }
    }

    /// The mean value in the seeds in which only one side has more than 0.
    fn size_of_occurrence(&self) -> f64 {
        let mut sizes = Vec::new();
        for (seed, _) in self.seeds.iter().zip(&self.differences).filter(|(_, difference)| **difference != 0.0) {
            let [was, is] = [&self.pair.was, &self.pair.is]
                .map(|side| side.values[*seed].value().map(|it| side.metric.unit().magnitude(it)));
            sizes.extend(was.max(is).map(|size| size as f64));
        }
        mean(&sizes)
    }

    fn interval(&self, tail: f64) -> Option<(f64, f64)> {
        if self.seeds.len() < FEWEST_SEEDS {
            return None;
        }
        if self.statistic == Statistic::Median {
            return intervals::of_median(&self.differences, tail);
        }
        let (low, high) = intervals::of_mean(&self.differences, tail);
        let most = if self.statistic.is_share() { ONE as f64 } else { f64::MAX };
        Some((low.max(-most), high.min(most)))
    }

    /// The least size that the difference has for certain. `None` if its interval includes 0.
    fn certain_size(&self, tail: f64) -> Option<f64> {
        self.interval(tail).map(|(low, high)| low.max(-high)).filter(|size| *size > 0.0)
    }

    /// Whether an expectation that held in every seed now fails in some.
    fn breaks_an_expectation(&self) -> bool {
        self.pair.is.metric == EXPECTATION && self.was.iter().all(|failed| *failed == 0.0)
    }

    fn matters(&self, tail: f64) -> bool {
        self.certain_size(tail).is_some_and(|size| self.exceeds_tolerance(size))
    }

    fn judgement(&self, difference: f64, tail: f64) -> Judgement {
        let direction = self.statistic.direction(self.pair.is.metric, difference > 0.0);
        let is_much_worse = direction == Judgement::Worse && 2.0 * difference.abs() >= self.old_magnitude();
        if self.differing() == 0 {
            Judgement::Same
        } else if self.matters(tail) {
            direction
        } else if (self.breaks_an_expectation() && self.exceeds_tolerance(difference))
            || (is_much_worse && self.matters(SUSPICION))
        {
            Judgement::Suspect
        } else if self.certain_size(tail).is_some() {
            Judgement::Tolerated
        } else {
            Judgement::Chance
        }
    }

    /// The position of a seed with a typical difference in this direction.
    fn example(&self, difference: f64) -> usize {
        let mut alike =
            Vec::from_iter(self.seeds.iter().zip(&self.differences).filter(|(_, own)| *own * difference > 0.0));
        alike.sort_by(|one, other| one.1.total_cmp(other.1));
        let typical = alike.get(alike.len() / 2).map(|(_, own)| **own);
        alike.iter().find(|(_, own)| Some(**own) == typical).map_or(0, |(seed, _)| **seed)
    }

    pub fn answer(&self, tail: f64) -> Shift {
        let whole = |number: f64| number.round() as i64;
        let difference = self.summary(&self.differences);
        Shift {
            name: self.pair.is.name.clone(),
            words: self.pair.words.clone(),
            outcome: self.role.outcome,
            decides: self.role.decides,
            metric: self.pair.is.metric,
            statistic: self.statistic,
            seeds: self.seeds.len(),
            was: whole(self.summary(&self.was)),
            is: whole(self.summary(&self.is)),
            difference: whole(difference),
            interval: self.interval(tail).map(|(low, high)| (whole(low), whole(high))),
            judgement: self.judgement(difference, tail),
            is_likely: self.matters(SUSPICION),
            size_tendency: None,
            example: self.example(difference),
        }
    }
}
