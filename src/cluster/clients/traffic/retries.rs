//! Repeated requests: when a client tries again, and when it gives up.

use std::collections::VecDeque;

use clustersim_base::{Duration, Stream, Time};

/// How a client repeats failed requests.
#[derive(Clone, Debug, PartialEq)]
pub struct Retries {
    /// The most attempts for a request, the first one included.
    pub attempts: u32,
    /// The longest wait before the second attempt. It doubles with each further one.
    pub backoff: Duration,
    /// The longest wait before any attempt.
    pub max_backoff: Duration,
    /// The most retries for each thousand requests. `None`: no limit.
    pub budget: Option<u64>,
}

/// The time in which retries are compared with requests: the default of Linkerd's
/// `retryBudget.ttl`.
const WINDOW: Duration = Duration::from_secs(10);

/// Decides whether and when requests are repeated.
#[derive(Clone)]
pub struct Retrier {
    config: Option<Retries>,
    stream: Stream,
    /// The requests and retries of each of the last seconds.
    recent: VecDeque<(Time, u64, u64)>,
}

impl Retrier {
    pub fn new(config: Option<Retries>, stream: Stream) -> Retrier {
        Retrier { config, stream, recent: VecDeque::new() }
    }

    /// Counts new requests.
    pub fn requested(&mut self, now: Time, requests: u64) {
        if self.config.as_ref().is_some_and(|config| config.budget.is_some()) {
            self.second(now).1 += requests;
        }
    }

    /// How long to wait before the next attempt. `None`: the request has failed.
    ///
    /// The wait is drawn between zero and a limit that doubles each time, so that clients don't try
    /// again all at once (Envoy's fully jittered exponential back-off).
    pub fn wait(&mut self, now: Time, attempts: u32) -> Option<Duration> {
        let config = self.config.as_ref().filter(|config| attempts < config.attempts)?;
        let longest = (config.backoff * (1 << (attempts - 1).min(32))).min(config.max_backoff);
        if let Some(budget) = config.budget {
            self.second(now);
            let (requests, retries) = self
                .recent
                .iter()
                .fold((0u64, 0u64), |(requests, retries), (_, more, again)| (requests + more, retries + again));
            if (retries + 1) * 1000 > requests * budget {
                return None;
            }
            self.second(now).2 += 1;
        }
        Some(self.stream.duration_between(Duration::ZERO, longest))
    }

    /// The counts of the current second. Forgets those that are too old.
    fn second(&mut self, now: Time) -> &mut (Time, u64, u64) {
        let second = Time::from_secs(now.nanos() / 1_000_000_000);
        while self.recent.front().is_some_and(|(old, ..)| *old + WINDOW <= second) {
            self.recent.pop_front();
        }
        if self.recent.back().is_none_or(|(last, ..)| *last < second) {
            self.recent.push_back((second, 0, 0));
        }
        self.recent.back_mut().expect("there is an entry for this second")
    }
}

#[cfg(test)]
mod tests {
    use clustersim_base::random::Seed;

    use super::*;

    fn retrier(budget: Option<u64>) -> Retrier {
        let (backoff, max_backoff) = (Duration::from_millis(100), Duration::from_millis(300));
        Retrier::new(Some(Retries { attempts: 5, backoff, max_backoff, budget }), Seed(1).stream("retries"))
    }

    #[test]
    fn waits_grow_up_to_a_limit() {
        let mut retrier = retrier(None);
        let mut longest = |attempts: u32| {
            let waits = (0..1000).map(|_| retrier.wait(Time::ZERO, attempts));
            waits.max().flatten().map(|wait| (wait.as_millis() + 5) / 10 * 10)
        };
        assert_eq!([1, 2, 3, 4, 5].map(&mut longest), [Some(100), Some(200), Some(300), Some(300), None]);
    }

    #[test]
    fn a_budget_allows_a_share_of_the_last_requests() {
        let mut retrier = retrier(Some(200));
        let mut retries = |second: u64, requests: u64| {
            let now = Time::from_secs(second);
            retrier.requested(now, requests);
            (0..100).filter(|_| retrier.wait(now, 1).is_some()).count()
        };
        assert_eq!(retries(0, 50), 10);
        assert_eq!(retries(5, 100), 20);
        assert_eq!(retries(9, 0), 0, "the budget is used up");
        assert_eq!(retries(10, 20), 4, "the first requests and retries no longer count");
    }
}
