//! Divides a server's seats among its levels by their recent demand (KEP-1040, "Dispatching").

use clustersim_base::{Duration, Time, maths};

pub(super) const PERIOD: Duration = Duration::from_secs(10);
/// The share of the smoothed demand that outlasts a period.
const SMOOTHING: f64 = 0.977;

/// The seats that the running and waiting requests of a level ask for.
#[derive(Clone, Default)]
pub(super) struct Demand {
    current: u32,
    since: Time,
    /// In this period: the highest value, and the integrals of the value and its square.
    peak: u32,
    sum: f64,
    squares: f64,
    smoothed: f64,
}

impl Demand {
    pub fn set(&mut self, now: Time, seats: u32) {
        let (value, seconds) = (f64::from(self.current), now.since(self.since).as_secs_f64());
        self.sum += value * seconds;
        self.squares += value * value * seconds;
        (self.current, self.since, self.peak) = (seats, now.max(self.since), self.peak.max(seats));
    }

    /// Returns the peak of the period and the smoothed demand.
    pub fn end_period(&mut self, at: Time) -> (u32, f64) {
        self.set(at, self.current);
        let seconds = PERIOD.as_secs_f64();
        let mean = self.sum / seconds;
        let envelope = mean + maths::sqrt((self.squares / seconds - mean * mean).max(0.0));
        self.smoothed = envelope.max(SMOOTHING * self.smoothed + (1.0 - SMOOTHING) * envelope);
        (self.sum, self.squares) = (0.0, 0.0);
        (std::mem::replace(&mut self.peak, self.current), self.smoothed)
    }
}

/// What a limited level may get.
pub(super) struct Claim {
    /// The seats that it never lends, and those that its peak demand guarantees.
    pub kept: u32,
    pub guaranteed: u32,
    pub most: u32,
    pub smoothed: f64,
}

/// The seats of each claim, out of `total`. `exempt` is the peak demand of the exempt levels.
pub(super) fn divide(total: u32, exempt: u32, claims: &[Claim]) -> Vec<u32> {
    let sum = |of: fn(&Claim) -> u32| claims.iter().map(|claim| f64::from(of(claim))).sum::<f64>();
    let (kept, guaranteed) = (sum(|claim| claim.kept), sum(|claim| claim.guaranteed));
    let left = f64::from(total) - f64::from(exempt);
    if left <= kept {
        return claims.iter().map(|claim| claim.kept).collect();
    }
    if left <= guaranteed {
        let share = (left - kept) / (guaranteed - kept);
        return claims.iter().map(|it| it.kept + (f64::from(it.guaranteed - it.kept) * share).round() as u32).collect();
    }
    // Each gets the same multiple of its demand, within its bounds.
    let seats = |claim: &Claim, factor: f64| {
        let least = f64::from(claim.guaranteed);
        (claim.smoothed.max(least).max(0.001) * factor).min(f64::from(claim.most)).max(least)
    };
    let (mut low, mut high) = (0.0, f64::from(total) * 1000.0);
    for _ in 0..60 {
        let middle = f64::midpoint(low, high);
        if claims.iter().map(|claim| seats(claim, middle)).sum::<f64>() < f64::from(total) {
            low = middle;
        } else {
            high = middle;
        }
    }
    claims.iter().map(|claim| seats(claim, high).round() as u32).collect()
}
