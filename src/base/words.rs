//! Numbers, plurals and lists in English sentences.

use std::borrow::Borrow;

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
    match parts {
        [] => String::new(),
        [only] => only.borrow().to_owned(),
        [most @ .., last] => format!("{} and {}", most.join(", "), last.borrow()),
    }
}
