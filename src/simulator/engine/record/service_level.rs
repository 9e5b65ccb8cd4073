//! Service levels: how many requests got an answer, and how soon.

use clustersim_base::{Duration, Histogram, Time};
use clustersim_protocol::wire::Address;
use clustersim_protocol::wire::fact::{Subject, What};

use super::Entry;
use crate::engine::plan::ServiceLevel;

/// What the clients of a service saw.
#[derive(Default)]
struct Seen {
    sent: u64,
    retries: u64,
    times: Histogram,
}

/// Returns whether the requests that were sent in an interval met the limits, and a text with what
/// was seen. Whole seconds count. A request without an answer is slower than any limit.
pub fn judge(
    level: &ServiceLevel,
    facts: &[Entry],
    is_client: impl Fn(u32) -> bool,
    (from, until): (Time, Time),
) -> (bool, String) {
    let mut seen = Seen::default();
    for entry in facts {
        let Subject::Actor(Address::Traffic(client)) = entry.fact.subject else { continue };
        if let What::ResponseTimes { until: end, sent, retries, times } = &entry.fact.what
            && is_client(client)
            && from < *end
            && *end <= until
        {
            seen.sent += u64::from(*sent);
            seen.retries += u64::from(*retries);
            seen.times.join(times);
        } else if let What::TrafficSpan(span) = &entry.fact.what
            && is_client(client)
            && from < span.until
            && span.until <= until
        {
            // No span reaches across the limits of an expectation.
            seen.sent += span.ok;
            seen.times.join(&span.times);
        }
    }
    if seen.sent == 0 {
        return (false, "no requests".to_owned());
    }
    let ok = seen.times.count();
    let mut held = level.availability.is_none_or(|least| ok * 1_000_000 >= seen.sent * least);
    // In thousandths of a per cent, rounded down: 100 % means that no request failed.
    let share = ok * 100_000 / seen.sent;
    let mut text = format!("{}.{:03} % of {} requests answered", share / 1000, share % 1000, seen.sent);
    for (per_mille, limit) in &level.quantiles {
        // The slowest of the fastest `per_mille` requests.
        let place = (seen.sent * per_mille).div_ceil(1000).saturating_sub(1);
        let time = seen.times.nth(place);
        held &= time.is_some_and(|time| time <= *limit);
        let name = quantile_name(*per_mille);
        text.push_str(&match time {
            Some(time) => format!(", {name} {}", millis(time)),
            None => format!(", {name} without an answer"),
        });
    }
    if seen.retries > 0 {
        text.push_str(&format!(", {} retries", seen.retries));
    }
    (held, text)
}

/// `p50`, `p99.9`.
pub fn quantile_name(per_mille: u64) -> String {
    match per_mille % 10 {
        0 => format!("p{}", per_mille / 10),
        tenth => format!("p{}.{tenth}", per_mille / 10),
    }
}

fn millis(time: Duration) -> String {
    let tenths = time.nanos() / 100_000;
    format!("{}.{} ms", tenths / 10, tenths % 10)
}

#[cfg(test)]
mod tests {
    use clustersim_base::FactId;
    use clustersim_protocol::wire::Fact;

    use super::*;

    /// In each second, a client sends ten requests. `times` are those of the answers in
    /// milliseconds.
    fn seconds(times: &[&[u64]]) -> Vec<Entry> {
        let second = |(number, times): (usize, &&[u64])| {
            let mut histogram = Histogram::default();
            times.iter().for_each(|millis| histogram.add(Duration::from_millis(*millis)));
            let until = Time::from_secs(number as u64 + 1);
            let what = What::ResponseTimes { until, sent: 10, retries: 0, times: histogram };
            let fact = Fact::new(Subject::Actor(Address::Traffic(0)), what);
            Entry { id: FactId(number as u64 + 1), at: until, cause: None, fact }
        };
        times.iter().enumerate().map(second).collect()
    }

    #[test]
    fn a_request_without_an_answer_is_slower_than_any_limit() {
        let facts = seconds(&[&[1; 10], &[1, 1, 1, 1, 1, 1, 1, 1, 90]]);
        let judge = |availability: u64, per_mille: u64, limit: u64, from: u64| {
            let quantiles = vec![(per_mille, Duration::from_millis(limit))];
            let level = ServiceLevel { availability: Some(availability), quantiles };
            let interval = (Time::from_secs(from), Time::from_secs(2));
            super::judge(&level, &facts, |client| client == 0, interval)
        };
        assert_eq!(judge(950_000, 900, 2, 0), (true, "95.000 % of 20 requests answered, p90 1.0 ms".to_owned()));
        assert!(!judge(950_001, 900, 2, 0).0);
        assert!(!judge(950_000, 950, 2, 0).0, "the slowest answer took 90 ms");
        assert!(judge(950_000, 950, 91, 0).0);
        assert_eq!(judge(0, 500, 1000, 2), (false, "no requests".to_owned()));
        let (held, text) = judge(900_000, 990, 1000, 1);
        assert_eq!((held, &*text), (false, "90.000 % of 10 requests answered, p99 without an answer"));
    }
}
