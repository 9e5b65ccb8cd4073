//! When a client sends its requests.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::sync::Arc;

use clustersim_base::{Duration, Stream, Time};

/// How often a client sends requests.
#[derive(Clone, Debug, PartialEq)]
pub enum Pace {
    /// At random times, whether or not earlier requests were answered (a Poisson process).
    /// Thousandths of a request per second.
    Open { rate_milli: u64 },
    /// The same at a rate that changes. Each rate holds from its time until that of the next one.
    Curve(Arc<[(Time, u64)]>),
    /// So many users, of whom each waits for the end of a request, then for a random time with this
    /// mean, and then sends the next one.
    Closed { users: u32, think: Duration },
}

/// The planned requests of a client.
#[derive(Clone)]
pub struct RequestSchedule {
    pace: Pace,
    /// No request begins at this time or later.
    end: Time,
    stream: Stream,
    /// The beginnings of the next requests: one in total, or one for each user who thinks.
    next: BinaryHeap<Reverse<Time>>,
}

impl RequestSchedule {
    pub fn new(pace: Pace, end: Time, stream: Stream) -> RequestSchedule {
        RequestSchedule { pace, end, stream, next: BinaryHeap::new() }
    }

    /// Plans the first requests.
    pub fn begin(&mut self, begin: Time) {
        let users = match self.pace {
            Pace::Open { .. } | Pace::Curve(_) => 1,
            Pace::Closed { users, .. } => users,
        };
        (0..users).for_each(|_| self.plan_after(begin));
    }

    /// Plans a request, a random time after this one.
    fn plan_after(&mut self, last: Time) {
        let draw = self.stream.exponential();
        let after = |mean: Duration| last + Duration::from_secs_f64(mean.as_secs_f64() * draw);
        let next = match &self.pace {
            Pace::Open { rate_milli } => after(Duration::from_nanos(1_000_000_000_000 / (*rate_milli).max(1))),
            Pace::Curve(steps) => reached(steps, last, draw),
            Pace::Closed { think, .. } => after(*think),
        };
        if next < self.end {
            self.next.push(Reverse(next));
        }
    }

    /// When the next request begins. `NEVER` if none is planned.
    pub fn next(&self) -> Time {
        self.next.peek().map_or(Time::NEVER, |Reverse(next)| *next)
    }

    /// Whether a request is to be sent now. The caller sends one each time.
    pub fn take(&mut self, now: Time) -> bool {
        if self.next() > now {
            return false;
        }
        self.next.pop();
        if let Pace::Open { .. } | Pace::Curve(_) = self.pace {
            self.plan_after(now);
        }
        true
    }

    /// A request has ended.
    pub fn ended(&mut self, now: Time) {
        if let Pace::Closed { .. } = self.pace {
            self.plan_after(now);
        }
    }
}

/// When the expected number of requests since `from` reaches `requests`.
fn reached(steps: &[(Time, u64)], from: Time, mut requests: f64) -> Time {
    let first = steps.partition_point(|(at, _)| *at <= from).saturating_sub(1);
    for (index, (at, rate_milli)) in steps.iter().enumerate().skip(first) {
        let (begin, end) = (from.max(*at), steps.get(index + 1).map_or(Time::NEVER, |(at, _)| *at));
        let rate = *rate_milli as f64 / 1000.0;
        let expected = rate * end.since(begin).as_secs_f64();
        if expected > requests {
            return begin + Duration::from_secs_f64(requests / rate);
        }
        requests -= expected;
    }
    Time::NEVER
}
