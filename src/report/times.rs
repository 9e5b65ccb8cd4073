//! Instants and durations in sentences. A run of up to a day counts seconds, and a longer one days.

use clustersim_base::words::{count, span, tenths};
use clustersim_base::{Duration, Time};
use clustersim_simulator::engine::record::Record;

use crate::model::spans_days;

pub(crate) const DAY: u64 = 86_400;

/// `48.3 s`, or `day 56 08:05:27`.
pub(crate) fn instant(record: &Record, at: Time) -> String {
    let elapsed = at.since(record.scenario.start);
    if spans_days(record) { day_and_time(elapsed) } else { format!("{} s", tenths(elapsed)) }
}

/// `48 s`, or `day 56 08:05:27`.
pub(crate) fn second(record: &Record, at: Time) -> String {
    let elapsed = at.since(record.scenario.start);
    if spans_days(record) { day_and_time(elapsed) } else { format!("{} s", elapsed.as_secs()) }
}

/// Days count from 0, so that `day 56 08:05:27` is the instant `--at 56d8h5m27s`.
pub(crate) fn day_and_time(elapsed: Duration) -> String {
    let seconds = elapsed.as_secs();
    format!("day {} {:02}:{:02}:{:02}", seconds / DAY, seconds / 3600 % 24, seconds / 60 % 60, seconds % 60)
}

/// Like [`span`], with days above 24 hours: `365 days`, `1 day 6 h`.
pub(crate) fn length(duration: Duration) -> String {
    let seconds = duration.as_secs();
    if seconds <= DAY {
        return span(duration);
    }
    let days = count((seconds / DAY) as usize, "day");
    match seconds / 3600 % 24 {
        0 => days,
        hours => format!("{days} {hours} h"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_times_have_days() {
        assert_eq!(day_and_time(Duration::from_secs(4_867_527)), "day 56 08:05:27");
        for (seconds, expected) in [(90, "1 min 30 s"), (DAY, "24 h"), (108_000, "1 day 6 h"), (365 * DAY, "365 days")]
        {
            assert_eq!(length(Duration::from_secs(seconds)), expected);
        }
    }
}
