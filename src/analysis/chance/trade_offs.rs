//! Finds the losses that have become rarer but larger, or more frequent but smaller.
//!
//! With fewer replicas, for example, a lost node hits a Service less often, and harder.

use clustersim_base::Map;

use super::intervals::{mean, median, sorted};
use super::rare::chance_of_so_few;
use super::samples::{Pair, Series};
use super::{Judgement, Shift, Statistic};
use crate::metrics::{Better, Metric, Unit};

/// Rarer losses are larger if they exceed the worst ones of the other side by this factor (our
/// choice).
const LARGER: f64 = 1.1;
/// The level of the test for their size, once their frequency is known to differ.
const SINGLE_TEST: f64 = 0.05;

/// The losses of one side, in the seeds that have one. Sorted, and not empty.
struct Losses(Vec<f64>);

impl Losses {
    fn new(series: &Series) -> Option<Losses> {
        let all = series.values.iter().filter_map(|it| it.value()).map(|value| series.metric.unit().magnitude(value));
        let sizes = sorted(&Vec::from_iter(all.filter(|loss| *loss > 0).map(|loss| loss as f64)));
        (!sizes.is_empty()).then_some(Losses(sizes))
    }

    /// As many of its worst losses as the other side has in all. An edit that only removes the
    /// small losses leaves these as they are.
    fn worst_for(&self, rarer: &Losses) -> Losses {
        Losses(self.0[self.0.len().saturating_sub(rarer.0.len())..].to_vec())
    }

    fn factor_over(&self, commoner: &Losses) -> f64 {
        mean(&self.0) / mean(&commoner.worst_for(self).0)
    }

    /// Whether a typical loss is larger than any of the other side. One or two can show that.
    fn are_beyond(&self, other: &Losses) -> bool {
        other.0.last().is_some_and(|worst| median(&self.0) > LARGER * worst)
    }

    /// The probability that chance makes these losses so much larger. It counts the losses above
    /// the middle between both medians, much as Mood's median test does.
    fn chance_against(&self, other: &Losses) -> f64 {
        let middle = (median(&self.0) + median(&other.0)) / 2.0;
        let [own, others] = [self, other].map(|it| (it.0.iter().filter(|size| **size > middle).count(), it.0.len()));
        chance_of_so_few(others, own)
    }
}

/// The answer about how often a loss occurs, and the losses of the side with fewer and with more.
fn by_frequency<'a>(pair: &Pair, answers: &'a [Shift]) -> Option<(&'a Shift, Losses, Losses)> {
    let is_loss = pair.is.metric.row().better == Better::Less || pair.is.metric.unit() == Unit::Uptime;
    let frequency = answers.iter().find(|it| is_loss && it.statistic == Statistic::Occurs && it.difference != 0)?;
    let (was, is) = Losses::new(&pair.was).zip(Losses::new(&pair.is))?;
    Some(if frequency.difference < 0 { (frequency, is, was) } else { (frequency, was, is) })
}

/// The answer about how often a loss occurs, if its size has moved the other way.
pub(super) fn among(pair: &Pair, answers: &[Shift], tail: f64) -> Option<Shift> {
    let (frequency, rarer, commoner) = by_frequency(pair, answers)?;
    if answers.iter().any(|answer| answer.statistic == Statistic::Never && answer.judgement.differs()) {
        return None;
    }
    let mut sizes = answers.iter().filter(|answer| !answer.statistic.is_share() && answer.judgement.differs());
    let sizes_disagree = sizes.any(|answer| answer.judgement != frequency.direction());
    let factor = rarer.factor_over(&commoner);
    let is_trade_off = if frequency.judgement.differs() {
        let is_larger = factor > LARGER && rarer.chance_against(&commoner.worst_for(&rarer)) <= SINGLE_TEST;
        sizes_disagree || is_larger || rarer.are_beyond(&commoner)
    } else {
        !sizes_disagree && factor > LARGER && rarer.chance_against(&commoner) <= tail
    };
    is_trade_off.then(|| Shift { judgement: Judgement::TradeOff, ..frequency.clone() })
}

/// The direction in which the size of incidents seems to have moved against their frequency,
/// whatever the seeds can prove.
pub(super) fn tendency(pair: &Pair, answers: &[Shift]) -> Option<Judgement> {
    let (frequency, rarer, commoner) = by_frequency(pair, answers)?;
    let is_seen = pair.is.metric == Metric::WorstMinute && rarer.factor_over(&commoner) > LARGER;
    is_seen.then_some(if frequency.difference < 0 { Judgement::Worse } else { Judgement::Better })
}

/// The availability of a Service counts the time of an incident, whatever its size. So it only
/// follows the frequency of incidents, and is a part of the same trade-off.
pub(super) fn spread(shifts: &mut [Shift]) {
    let is_of_requests = |shift: &Shift| shift.decides && shift.metric.follows_failed_requests();
    let mut frequencies: Map<Option<String>, Judgement> = Map::default();
    for shift in shifts.iter().filter(|shift| is_of_requests(shift) && shift.judgement == Judgement::TradeOff) {
        frequencies.insert(shift.words.subject.clone(), shift.direction());
    }
    for shift in shifts.iter_mut().filter(|shift| is_of_requests(shift)) {
        if frequencies.get(&shift.words.subject) == Some(&shift.judgement) {
            shift.judgement = Judgement::TradeOff;
        }
    }
}
