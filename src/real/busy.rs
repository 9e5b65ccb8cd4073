//! Finds out whether other programs take the cores that a real run needs.
//!
//! The load average can't tell: it lags by a minute, counts our own runs, and knows neither
//! priorities nor the quota of a container. So this module tries to use the cores.

use std::time::Duration as Span;

use super::clock::{cpu_time, monotonic};
use super::threads;

/// A small cluster keeps no more cores than these at work.
const MOST_CORES: usize = 4;
/// An idle host gives nearly all that is asked. One busy program on two cores leaves at most 75 %.
const LEAST_PERCENT: u64 = 85;
const TRY_NANOS: u64 = 100_000_000;
/// Brief work of others, such as the end of our own containers, is over before the last try.
const TRIES: usize = 5;
const BETWEEN_TRIES: Span = Span::from_millis(300);

pub fn is_busy() -> bool {
    for _ in 0..TRIES {
        if free_percent() >= LEAST_PERCENT {
            return false;
        }
        threads::pause(BETWEEN_TRIES);
    }
    true
}

fn free_percent() -> u64 {
    let cores = std::thread::available_parallelism().map_or(1, |cores| cores.get().min(MOST_CORES));
    let (cpu_before, end) = (cpu_time(), monotonic() + TRY_NANOS);
    threads::for_all(&vec![end; cores], |end| while monotonic() < *end {});
    (cpu_time() - cpu_before) * 100 / (TRY_NANOS * cores as u64)
}
