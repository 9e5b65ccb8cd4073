//! Parses durations in the syntax of Go's `time.ParseDuration`, without a sign: `1m30s`, `1.5h`,
//! `0`. Errors have Go's words. Scenario files have a stricter syntax of their own.

use crate::Duration;

/// A unit with its length in nanoseconds.
pub type Unit = (&'static str, f64);

const UNITS: [Unit; 7] = [("ns", 1.0), ("us", 1e3), ("µs", 1e3), ("ms", 1e6), ("s", 1e9), ("m", 60e9), ("h", 3600e9)];

/// The duration, rounded to the nearest nanosecond. `more_units` are accepted besides ns to h.
pub fn parse(text: &str, more_units: &[Unit]) -> Result<Duration, String> {
    nanos(text, more_units).map(|nanos| Duration::from_nanos((nanos + 0.5) as u64))
}

/// The duration in nanoseconds, neither rounded nor limited.
pub fn nanos(text: &str, more_units: &[Unit]) -> Result<f64, String> {
    if text == "0" {
        return Ok(0.0);
    }
    let in_number = |letter: char| letter.is_ascii_digit() || letter == '.';
    let (mut rest, mut nanos) = (text, 0.0);
    loop {
        let (number, after) = rest.split_at(rest.find(|letter| !in_number(letter)).unwrap_or(rest.len()));
        let (unit, after) = after.split_at(after.find(in_number).unwrap_or(after.len()));
        let number: f64 = number.parse().map_err(|_| format!("time: invalid duration \"{text}\""))?;
        match UNITS.iter().chain(more_units).find(|(name, _)| *name == unit) {
            Some((_, size)) => nanos += number * size,
            None if unit.is_empty() => return Err(format!("time: missing unit in duration \"{text}\"")),
            None => return Err(format!("time: unknown unit \"{unit}\" in duration \"{text}\"")),
        }
        if after.is_empty() {
            return Ok(nanos);
        }
        rest = after;
    }
}
