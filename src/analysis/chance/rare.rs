//! Decides about a rare event with further seeds of the new scenario.
//!
//! A baseline can't get more seeds, since its scenario is gone. So the two counts are compared
//! without pairs, by Fisher's exact test.

use clustersim_base::maths::{exp, ln};

use super::{CONFIDENCE, EXPECTATION, Judgement, Samples, Shift, Statistic};

/// An alarm rests on few seeds if fewer than this many are worse.
const FEW: usize = 12;

/// Whether an alarm, or the doubt about an expectation, rests on a few of the seeds.
pub fn needs_more_seeds(shift: &Shift) -> bool {
    let is_doubt = shift.judgement == Judgement::Suspect && shift.metric == EXPECTATION;
    let [was, is] = shift.counts();
    (shift.judgement == Judgement::Worse || is_doubt)
        && matches!(shift.statistic, Statistic::Occurs | Statistic::Never)
        && 10 * was <= shift.seeds
        && is < shift.seeds.min(was + FEW)
}

/// Judges those shifts again. `all` has the old seeds of the new scenario, and the further ones.
pub fn confirm(shifts: &mut [Shift], all: &Samples) {
    let expectations = shifts.iter().filter(|shift| shift.metric == EXPECTATION && needs_more_seeds(shift)).count();
    // The other alarms have passed their own test already.
    let level = f64::from(100 - CONFIDENCE) / 200.0 / expectations.max(1) as f64;
    for shift in shifts.iter_mut().filter(|shift| needs_more_seeds(shift)) {
        let Some(series) = all.series.iter().find(|series| series.name == shift.name) else { continue };
        let unit = series.metric.unit();
        let numbers = Vec::from_iter(series.values.iter().filter_map(|it| shift.statistic.number(*it, unit)));
        let is = (numbers.iter().filter(|number| **number > 0.0).count(), numbers.len());
        let is_certain = chance_of_so_few((shift.counts()[0], shift.seeds), is) <= level;
        shift.judgement = if is_certain { Judgement::Worse } else { Judgement::Suspect };
    }
    super::order(shifts);
}

fn ln_choose(all: usize, chosen: usize) -> f64 {
    (0..chosen.min(all - chosen)).map(|number| ln((all - number) as f64 / (number + 1) as f64)).sum()
}

/// The probability that the old seeds get at most their events if all seeds are alike. Each side is
/// a number of events and of seeds.
pub(super) fn chance_of_so_few((old_events, old): (usize, usize), (new_events, new): (usize, usize)) -> f64 {
    let events = old_events + new_events;
    let of =
        |among_old| exp(ln_choose(old, among_old) + ln_choose(new, events - among_old) - ln_choose(old + new, events));
    (events.saturating_sub(new)..=old_events).map(of).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_probabilities_are_those_of_the_hypergeometric_distribution() {
        // C(60, 3) / C(120, 3), and 17 / 70 for at most one of four events among four of eight.
        for (old, new, expected) in [((0, 60), (3, 60), 0.121_849), ((1, 4), (3, 4), 0.242_857), ((0, 5), (0, 5), 1.0)]
        {
            assert!((chance_of_so_few(old, new) - expected).abs() < 1e-5, "{old:?} {new:?}");
        }
    }
}
