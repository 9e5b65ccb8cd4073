//! Clocks that drift.

use crate::base::{Duration, Time};

/// The clock of a machine. It converts between true time and the time that it shows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Clock {
    /// Nanoseconds by which it is ahead.
    pub offset: i64,
    /// Parts per billion by which it is too fast.
    pub drift_ppb: i64,
}

impl Clock {
    /// Changes the drift by `ppb` at the true time `truth`. The displayed time does not jump.
    pub fn drifting(self, truth: Time, ppb: i64) -> Clock {
        let drift_ppb = self.drift_ppb + ppb;
        let shown = i128::from(self.show(truth).nanos());
        let nanos = i128::from(truth.nanos());
        let offset = shown - nanos - nanos * i128::from(drift_ppb) / 1_000_000_000;
        Clock { offset: offset as i64, drift_ppb }
    }

    pub fn show(self, truth: Time) -> Time {
        if self == Clock::default() {
            return truth;
        }
        let nanos = i128::from(truth.nanos());
        let shown = nanos + nanos * i128::from(self.drift_ppb) / 1_000_000_000 + i128::from(self.offset);
        Time::from_nanos(shown.clamp(0, i128::from(u64::MAX - 1)) as u64)
    }

    /// The first true time at which the clock shows `shown` or later.
    pub fn truth(self, shown: Time) -> Time {
        if self == Clock::default() || shown == Time::NEVER {
            return shown;
        }
        let nanos = i128::from(shown.nanos()) - i128::from(self.offset);
        let billion = 1_000_000_000i128;
        let rate = billion + i128::from(self.drift_ppb);
        let truth = (nanos * billion).div_euclid(rate);
        let mut truth = Time::from_nanos(truth.clamp(0, i128::from(u64::MAX - 1)) as u64);
        while self.show(truth) < shown {
            truth += Duration::from_nanos(1);
        }
        truth
    }
}
