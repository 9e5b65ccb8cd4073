//! Durations and quantities, as scenarios and traces write them.

use clustersim_base::Duration;
use clustersim_objects::Quantity;

/// Parses a decimal number exactly, in units of 10^-`digits`. `None` if it is not valid or too
/// large.
pub fn decimal(text: &str, digits: u32) -> Option<u128> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let plain = |part: &str| part.bytes().all(|byte| byte.is_ascii_digit());
    if whole.is_empty()
        || !plain(whole)
        || !plain(fraction)
        || text.ends_with('.')
        || whole.len() > 24
        || fraction.len() > digits as usize
    {
        return None;
    }
    let scale = 10u128.pow(digits);
    let fraction_value = if fraction.is_empty() {
        0
    } else {
        fraction.parse::<u128>().ok()? * 10u128.pow(digits - fraction.len() as u32)
    };
    whole.parse::<u128>().ok()?.checked_mul(scale)?.checked_add(fraction_value)
}

pub fn split_number(text: &str) -> (&str, &str) {
    text.split_at(text.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(text.len()))
}

pub fn parse_duration(text: &str) -> Option<Duration> {
    if text == "0" {
        return Some(Duration::ZERO);
    }
    let compact = from_words(text);
    let mut rest = compact.as_deref().unwrap_or(text);
    let mut nanos: u128 = 0;
    let mut last = u128::MAX;
    while !rest.is_empty() {
        let (number, after) = split_number(rest);
        let unit = &after[..after.find(|c: char| c.is_ascii_digit()).unwrap_or(after.len())];
        let size: u128 = match unit {
            "d" => 86_400_000_000_000,
            "h" => 3_600_000_000_000,
            "m" => 60_000_000_000,
            "s" => 1_000_000_000,
            "ms" => 1_000_000,
            "us" => 1_000,
            "ns" => 1,
            _ => return None,
        };
        // Units must go from large to small: "5s3m" is probably a mistake.
        if size >= last {
            return None;
        }
        last = size;
        let value = decimal(number, 9)?.checked_mul(size)?;
        if value % 1_000_000_000 != 0 {
            return None;
        }
        nanos = nanos.checked_add(value / 1_000_000_000)?;
        rest = &after[unit.len()..];
    }
    if text.is_empty() { None } else { u64::try_from(nanos).ok().map(Duration::from_nanos) }
}

/// `5m6s` for `5 min 6 s`, as reports print it.
fn from_words(text: &str) -> Option<String> {
    let mut compact = String::new();
    for pair in Vec::from_iter(text.split(' ')).chunks(2) {
        let [number, unit @ ("d" | "h" | "min" | "s" | "ms")] = pair else { return None };
        number.parse::<f64>().ok()?;
        compact.extend([*number, unit.trim_end_matches("in")]);
    }
    Some(compact)
}

pub fn parse_quantity(text: &str) -> Option<Quantity> {
    // Parsing a huge exponent would take long.
    let exponent = text.find(['e', 'E']).map_or(0, |at| text.len() - at);
    if exponent > 4 || text.len() > 40 {
        return None;
    }
    Quantity::parse(text).filter(|quantity| !quantity.is_negative())
}
