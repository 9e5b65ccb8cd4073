//! Numbers, sizes and durations in options, with the ranges and the errors of Go's parsers.

use std::num::{IntErrorKind, ParseIntError};

use clustersim_base::go_duration;

/// Parses the value of an option that takes a number. `None` if the option takes none. Sizes are
/// in bytes, durations in nanoseconds and CPUs in billionths.
pub(in crate::docker) fn of_option(name: &str, text: &str) -> Option<Result<i64, String>> {
    Some(match name {
        "cpu-period" | "cpu-quota" | "cpu-rt-period" | "cpu-rt-runtime" | "cpu-shares" | "health-retries" | "last"
        | "memory-swappiness" | "oom-score-adj" | "pids-limit" | "stop-timeout" | "time" | "timeout" => integer(text),
        "memory-swap" if text == "-1" => Ok(-1),
        "kernel-memory" | "memory" | "memory-reservation" | "memory-swap" | "shm-size" => size(text),
        "health-interval" | "health-start-interval" | "health-start-period" | "health-timeout" => duration(text),
        "cpus" => cpus(text),
        _ => return None,
    })
}

/// `strconv.ParseBool`.
pub(in crate::docker) fn boolean(text: &str) -> Result<bool, String> {
    match text {
        "1" | "t" | "T" | "true" | "TRUE" | "True" => Ok(true),
        "0" | "f" | "F" | "false" | "FALSE" | "False" => Ok(false),
        _ => Err(format!("strconv.ParseBool: parsing \"{text}\": invalid syntax")),
    }
}

/// `strconv.ParseInt` with base 0: `10`, `-0x10`, `010`, `0b11` and `1_000`.
fn integer(text: &str) -> Result<i64, String> {
    let unsigned = text.strip_prefix(['-', '+']).unwrap_or(text);
    let (radix, digits) = match unsigned.as_bytes() {
        [b'0', b'x' | b'X', ..] => (16, &unsigned[2..]),
        [b'0', b'o' | b'O', ..] => (8, &unsigned[2..]),
        [b'0', b'b' | b'B', ..] => (2, &unsigned[2..]),
        [b'0', ..] => (8, unsigned),
        _ => (10, unsigned),
    };
    let is_spaced_well = !unsigned.split('_').any(str::is_empty);
    let digits = if is_spaced_well { digits.replace('_', "") } else { digits.to_owned() };
    // A second sign is an error.
    let sign = if text.starts_with('-') { '-' } else { '+' };
    i64::from_str_radix(&format!("{sign}{digits}"), radix).map_err(|error| go_error("ParseInt", text, &error))
}

/// `strconv.ParseInt` with base 10.
pub(in crate::docker) fn decimal(text: &str) -> Result<i64, String> {
    text.parse().map_err(|error| go_error("ParseInt", text, &error))
}

/// `strconv.ParseUint` with 16 bits.
pub(in crate::docker) fn short(text: &str) -> Result<u16, String> {
    text.parse().map_err(|error| go_error("ParseUint", text, &error))
}

fn go_error(function: &str, text: &str, error: &ParseIntError) -> String {
    let is_large = matches!(error.kind(), IntErrorKind::PosOverflow | IntErrorKind::NegOverflow);
    format!(
        "strconv.{function}: parsing \"{text}\": {}",
        if is_large { "value out of range" } else { "invalid syntax" }
    )
}

/// A size such as `16m`, `1.5gb` or `16MiB`, in powers of 1024 (docker/go-units, `RAMInBytes`).
pub(crate) fn bytes(text: &str) -> Result<f64, String> {
    let invalid = || format!("invalid size: '{text}'");
    let end = text.rfind(|letter: char| letter.is_ascii_digit() || matches!(letter, '.' | ' ')).ok_or_else(invalid)?;
    let (digits, unit) = (&text[..=end], text[end + 1..].to_lowercase());
    let number = digits.strip_suffix(' ').unwrap_or(digits).parse::<f64>();
    let number = number.ok().filter(|number| *number >= 0.0).ok_or_else(invalid)?;
    let prefix = unit.strip_suffix("ib").filter(|prefix| !prefix.is_empty()).or(unit.strip_suffix('b'));
    let power = ["", "k", "m", "g", "t", "p"].iter().position(|known| *known == prefix.unwrap_or(&unit));
    Ok(number * (1_u64 << (10 * power.ok_or_else(|| format!("invalid suffix: '{unit}'"))?)) as f64)
}

/// The size in an option. The recorded client takes neither `.5g` nor `1e9`.
pub(in crate::docker) fn size(text: &str) -> Result<i64, String> {
    let is_plain = text.starts_with(|first: char| first.is_ascii_digit()) && !text.contains(['e', 'E']);
    let size = bytes(text).ok().filter(|size| is_plain && *size < i64::MAX as f64);
    size.map(|size| size as i64).ok_or_else(|| format!("invalid size: '{text}'"))
}

/// `time.ParseDuration`.
pub(in crate::docker) fn duration(text: &str) -> Result<i64, String> {
    let nanos = go_duration::nanos(text.strip_prefix(['-', '+']).unwrap_or(text), &[("μs", 1e3)])?;
    if nanos >= i64::MAX as f64 {
        return Err(format!("time: invalid duration \"{text}\""));
    }
    Ok((nanos + 0.5) as i64 * if text.starts_with('-') { -1 } else { 1 })
}

/// `0.5` or `1/2` (docker/cli `opts.ParseCPUs`). Too large a value saturates, so that the engine
/// refuses it.
fn cpus(text: &str) -> Result<i64, String> {
    let (above, below) = text.split_once('/').unwrap_or((text, "1"));
    let cpus = above.parse::<f64>().ok().zip(below.parse::<f64>().ok()).map(|(above, below)| above / below);
    let nanos =
        cpus.filter(|cpus| cpus.is_finite()).ok_or(format!("failed to parse {text} as a rational number"))? * 1e9;
    if (nanos - nanos.round()).abs() > 1e-3 { Err("value is too precise".to_owned()) } else { Ok(nanos.round() as i64) }
}
