//! Numbers, plurals, lists and durations in English sentences.

use std::borrow::Borrow;

use crate::Duration;

/// A number with its noun: `1 pod`, `10 pods`, `150,000 pods`.
pub fn count(number: usize, noun: &str) -> String {
    format!("{} {noun}{}", grouped(number as u64), ending(number))
}

/// The same without separators: `150000 pods`.
pub fn plain_count(number: usize, noun: &str) -> String {
    format!("{number} {noun}{}", ending(number))
}

fn ending(number: usize) -> &'static str {
    if number == 1 { "" } else { "s" }
}

/// A number with separators: `150,000`.
pub fn grouped(number: u64) -> String {
    let digits = number.to_string();
    let mut text = String::new();
    for (at, digit) in digits.chars().enumerate() {
        if at > 0 && (digits.len() - at).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// `a`, `a and b`, or `a, b and c`.
pub fn listed<T: Borrow<str>>(parts: &[T]) -> String {
    at_most(parts, usize::MAX, "and")
}

/// `a, b and c`, or `a, b, c and 5 more`.
pub fn some_of(names: impl Iterator<Item = String>) -> String {
    at_most(&names.collect::<Vec<_>>(), 3, "and")
}

/// `a, b or c` with the conjunction `or`. With more than `most` parts, `a, b or 3 more`.
pub fn at_most<T: Borrow<str>>(parts: &[T], most: usize, conjunction: &str) -> String {
    match parts {
        _ if parts.len() > most => {
            format!("{} {conjunction} {} more", parts[..most].join(", "), grouped((parts.len() - most) as u64))
        }
        [first @ .., last] if !first.is_empty() => format!("{} {conjunction} {}", first.join(", "), last.borrow()),
        _ => parts.concat(),
    }
}

/// `a, b, c`, or `a, b, c, d, e and 3 more` if the names don't fit a line and `all` is false.
pub fn line_of(names: impl IntoIterator<Item = impl ToString>, all: bool) -> String {
    const LINE_BYTES: usize = 140;
    let names: Vec<String> = names.into_iter().map(|name| name.to_string()).collect();
    let fits = |count: &usize| names[..*count].iter().map(String::len).sum::<usize>() < LINE_BYTES;
    let named = (0..names.len()).take_while(fits).count();
    if all || named == names.len() { names.join(", ") } else { at_most(&names, named, "and") }
}

/// Seconds without the unit, truncated to tenths: `48.3`.
pub fn tenths(duration: Duration) -> String {
    tenths_of(u128::from(duration.nanos()))
}

/// Like [`tenths`], for a sum of nanoseconds that may not fit a [`Duration`].
pub fn tenths_of(nanos: u128) -> String {
    let tenths = nanos / 100_000_000;
    format!("{}.{}", tenths / 10, tenths % 10)
}

/// Seconds without the unit, truncated to thousandths: `48.312`.
pub fn thousandths(duration: Duration) -> String {
    format!("{}.{:03}", duration.as_millis() / 1000, duration.as_millis() % 1000)
}

/// A duration in its two largest units, truncated: `4.5 s`, `1 min 30 s`, `15 min`, `1 h 5 min`.
pub fn span(duration: Duration) -> String {
    let seconds = duration.as_secs();
    match (seconds / 3600, seconds / 60 % 60, seconds % 60) {
        (0, 0, _) => format!("{} s", tenths(duration).trim_end_matches(".0")),
        (0, minutes, 0) => format!("{minutes} min"),
        (0, minutes, seconds) => format!("{minutes} min {seconds} s"),
        (hours, 0, _) => format!("{hours} h"),
        (hours, minutes, _) => format!("{hours} h {minutes} min"),
    }
}

/// A duration that must not be understated, rounded up to seconds: `90 s`, `6 min 10 s`, `75 min`.
pub fn span_rounded_up(duration: Duration) -> String {
    match duration.as_millis().div_ceil(1000) {
        seconds @ 0..120 => format!("{seconds} s"),
        seconds if seconds.is_multiple_of(60) => format!("{} min", seconds / 60),
        seconds => format!("{} min {} s", seconds / 60, seconds % 60),
    }
}
