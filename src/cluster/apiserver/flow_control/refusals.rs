//! The `Retry-After` of a level. It doubles while the level refuses three requests per second, and
//! shrinks by a second at a time when it refuses fewer than one.

use std::collections::VecDeque;

use clustersim_base::{Duration, Time};

const LONGEST: u64 = 32;

#[derive(Clone, Default)]
pub(super) struct Refusals {
    /// Whole seconds, each with its number of refusals.
    recent: VecDeque<(u64, u64)>,
    /// In seconds. 0 stands for 1.
    retry_after: u64,
    doubled_at: u64,
}

impl Refusals {
    /// Counts a refusal, and returns its `Retry-After`.
    pub fn add(&mut self, now: Time) -> Duration {
        let second = now.since(Time::ZERO).as_secs();
        match self.recent.back_mut() {
            Some((last, count)) if *last == second => *count += 1,
            _ => {
                self.adapt(second);
                self.recent.push_back((second, 1));
            }
        }
        Duration::from_secs(self.retry_after)
    }

    fn adapt(&mut self, second: u64) {
        while self.recent.pop_front_if(|(at, _)| *at + LONGEST < second).is_some() {}
        let wait = self.retry_after.max(1);
        let refused: u64 = self.recent.iter().filter(|(at, _)| *at + wait >= second).map(|(_, count)| count).sum();
        self.retry_after = if second >= self.doubled_at + wait && refused >= 3 * wait {
            self.doubled_at = second;
            LONGEST.min(2 * wait)
        } else if refused < wait {
            (wait - 1).max(1)
        } else {
            wait
        };
    }
}
