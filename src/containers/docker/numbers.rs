//! Numbers, sizes and durations in options, with the ranges and the errors of Go's parsers.

use std::num::IntErrorKind;

use clustersim_base::go_duration;

/// Parses the value of an option that takes a number. `None` if the option takes none. Sizes are
/// in bytes, durations in nanoseconds and CPUs in billionths.
pub(super) fn of_option(name: &str, text: &str) -> Option<Result<i64, String>> {
    Some(match name {
        "blkio-weight" | "cpu-period" | "cpu-quota" | "cpu-rt-period" | "cpu-rt-runtime" | "cpu-shares"
        | "health-retries" | "last" | "memory-swappiness" | "oom-score-adj" | "pids-limit" | "stop-timeout"
        | "time" | "timeout" => integer(text),
        "memory-swap" if text == "-1" => Ok(-1),
        "kernel-memory" | "memory" | "memory-reservation" | "memory-swap" | "shm-size" => size(text),
        "health-interval" | "health-start-interval" | "health-start-period" | "health-timeout" => duration(text),
        "cpus" => cpus(text),
        _ => return None,
    })
}

/// `strconv.ParseBool`.
pub(super) fn boolean(text: &str) -> Result<bool, String> {
    match text {
        "1" | "t" | "T" | "true" | "TRUE" | "True" => Ok(true),
        "0" | "f" | "F" | "false" | "FALSE" | "False" => Ok(false),
        _ => Err(format!("strconv.ParseBool: parsing \"{text}\": invalid syntax")),
    }
}

/// `strconv.ParseInt` with base 0: `10`, `0x10` and `010`.
fn integer(text: &str) -> Result<i64, String> {
    let parsed = match (text.strip_prefix("0x"), text.strip_prefix('0')) {
        (Some(digits), _) => i64::from_str_radix(digits, 16),
        (None, Some(_)) => i64::from_str_radix(text, 8),
        (None, None) => text.parse(),
    };
    parsed.map_err(|error| {
        let is_large = matches!(error.kind(), IntErrorKind::PosOverflow | IntErrorKind::NegOverflow);
        let why = if is_large { "value out of range" } else { "invalid syntax" };
        format!("strconv.ParseInt: parsing \"{text}\": {why}")
    })
}

/// `16m`, `1.5g`, `16MiB` (docker/go-units, `RAMInBytes`).
fn size(text: &str) -> Result<i64, String> {
    let (number, unit) = text.split_at(text.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(text.len()));
    let unit = unit.trim_start().to_ascii_lowercase();
    let unit = unit.strip_suffix('b').unwrap_or(&unit);
    let power = ["", "k", "m", "g", "t", "p"].iter().position(|it| *it == unit.strip_suffix('i').unwrap_or(unit));
    let bytes = power.zip(number.parse::<f64>().ok()).map(|(power, number)| number * (1_u64 << (10 * power)) as f64);
    bytes.filter(|bytes| *bytes < i64::MAX as f64).map(|bytes| bytes as i64).ok_or(format!("invalid size: '{text}'"))
}

/// `time.ParseDuration`.
fn duration(text: &str) -> Result<i64, String> {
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
