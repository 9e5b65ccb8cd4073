//! Turns the points of a load curve into steps of constant rates, in thousandths per second.

use clustersim_base::{Duration, Time};
use clustersim_protocol::wire::reasons::Ramp;

use crate::file::RatePoint;
use crate::units::Span;

/// The most steps between two points.
const STEPS: u64 = 30;
/// The most steps of a curve that repeats. A year with hourly points has 263,000.
pub const MOST_STEPS: usize = 2_000_000;

/// Each step has the mean rate of its time, so no request is lost. `points` are in ascending order.
pub fn once(points: &[RatePoint], start: Time) -> Vec<(Time, u64)> {
    let mut steps = Vec::from_iter(points.first().map(|first| (Time::ZERO, first.rate.0)));
    for pair in points.windows(2) {
        let span = pair[1].at.0.saturating_sub(pair[0].at.0);
        let [low, high] = [pair[0].rate.0, pair[1].rate.0];
        let count = span.as_secs().clamp(1, STEPS);
        for step in 0..count {
            let rate = low as f64 + (high as f64 - low as f64) * (step as f64 + 0.5) / count as f64;
            add(&mut steps, start + pair[0].at.0 + span.scale(step, count), rate as u64);
        }
        add(&mut steps, start + pair[1].at.0, high);
    }
    steps
}

/// Of two steps with the same time, the later one holds.
fn add(steps: &mut Vec<(Time, u64)>, at: Time, rate: u64) {
    steps.pop_if(|(last, _)| *last == at);
    if steps.last().is_none_or(|(_, last)| *last != rate) {
        steps.push((at, rate));
    }
}

/// The steps of a curve that begins again after each `period`, for a run of this `length`. `None`
/// if they are too many. `points` is not empty, and fits into the period.
pub fn repeated(points: &[RatePoint], period: Duration, start: Time, length: Duration) -> Option<Vec<(Time, u64)>> {
    // One round, from its first point to that of the next.
    let mut round = once(&closed(points, period), Time::ZERO);
    round[0].0 = Time::ZERO + points[0].at.0;
    let rounds = length.nanos() / period.nanos() + 2;
    if rounds.saturating_mul(round.len() as u64) > MOST_STEPS as u64 {
        return None;
    }
    // The round before the start gives the rates before the first point.
    let mut steps = Vec::new();
    for number in 0..rounds {
        for (at, rate) in &round {
            let elapsed = (at.since(Time::ZERO) + period * number).saturating_sub(period);
            add(&mut steps, if elapsed == Duration::ZERO { Time::ZERO } else { start + elapsed }, *rate);
        }
    }
    Some(steps)
}

/// The points of a curve that repeats, and the first point of its next round.
fn closed(points: &[RatePoint], period: Duration) -> Vec<RatePoint> {
    let mut closed = points.to_vec();
    let next = RatePoint { at: Span(points[0].at.0 + period), rate: points[0].rate };
    if next.at.0 > points[points.len() - 1].at.0 {
        closed.push(next);
    }
    closed
}

/// The rises and falls between the points of a valid curve, in a run of this `length`.
pub fn ramps(points: &[RatePoint], period: Option<Duration>, start: Time, length: Duration) -> Vec<Ramp> {
    let points = period.map_or_else(|| points.to_vec(), |period| closed(points, period));
    let rounds = period.map_or(1, |period| length.nanos() / period.nanos() + 1);
    let mut all = Vec::new();
    for round in 0..rounds {
        let begin = start + period.unwrap_or_default() * round;
        for pair in points.windows(2).filter(|pair| pair[0].rate.0 != pair[1].rate.0) {
            all.push(Ramp {
                from: begin + pair[0].at.0,
                until: begin + pair[1].at.0,
                before_milli: pair[0].rate.0,
                rate_milli: pair[1].rate.0,
            });
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::units::Rate;

    fn points(all: &[(u64, u64)]) -> Vec<RatePoint> {
        all.iter().map(|(at, rate)| RatePoint { at: Span(Duration::from_secs(*at)), rate: Rate(*rate) }).collect()
    }

    fn rates(all: &[(u64, u64)]) -> Vec<u64> {
        let steps = repeated(&points(all), Duration::from_secs(4), Time::ZERO, Duration::from_secs(8)).unwrap();
        let rate_at = |second| steps.iter().rfind(|(at, _)| *at <= Time::from_secs(second)).unwrap().1;
        (0..8).map(rate_at).collect()
    }

    #[test]
    fn a_round_leads_to_the_first_point_of_the_next() {
        assert_eq!(rates(&[(1, 0), (3, 400)]), [100, 100, 300, 300].repeat(2));
        assert_eq!(rates(&[(0, 0), (4, 800)]), [100, 300, 500, 700].repeat(2));
        assert_eq!(rates(&[(2, 50)]), [50; 8]);
    }

    #[test]
    fn too_many_rounds_are_refused() {
        let year = Duration::from_secs(31_536_000);
        assert_eq!(repeated(&points(&[(0, 1), (5, 9)]), Duration::from_secs(10), Time::ZERO, year), None);
    }
}
