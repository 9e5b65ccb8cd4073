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

    /// The parts of a time in which the rate is constant, each with its expected number of
    /// requests. An answer `takes` this long on average.
    pub fn expected(&self, from: Time, until: Time, takes: Duration) -> Vec<(Time, Time, f64)> {
        let mut rates = Vec::new();
        match &self.pace {
            Pace::Open { rate_milli } => rates.push((from, *rate_milli as f64 / 1000.0)),
            Pace::Closed { users, think } => rates.push((from, f64::from(*users) / (*think + takes).as_secs_f64())),
            Pace::Curve(steps) => {
                let first = steps.partition_point(|(at, _)| *at <= from).saturating_sub(1);
                let steps = steps[first..].iter().take_while(|(at, _)| *at < until);
                rates.extend(steps.map(|(at, rate_milli)| (from.max(*at), *rate_milli as f64 / 1000.0)));
            }
        }
        let mut parts = Vec::new();
        for (index, (begin, rate)) in rates.iter().enumerate() {
            let end = rates.get(index + 1).map_or(until, |(next, _)| *next).min(self.end);
            if *begin < end && *rate > 0.0 {
                parts.push((*begin, end, rate * end.since(*begin).as_secs_f64()));
            }
        }
        parts
    }

    /// Draws the number of requests in a time in which this many are expected.
    pub fn draw_count(&mut self, expected: f64) -> u64 {
        self.stream.poisson(expected)
    }

    /// Plans the requests from `at` on anew. The waits have no memory, so no earlier one matters.
    pub fn skip_to(&mut self, at: Time) {
        self.next.clear();
        self.begin(at);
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
