//! Durations, booleans and sizes in Compose files.

use clustersim_base::{Duration, go_duration};

/// Reads a duration such as `1m30s`, `1.5s` or `500ms`. Compose adds days and weeks to Go's units.
pub fn duration(text: &str) -> Result<Duration, String> {
    go_duration::parse(text, &[("d", 86_400e9), ("w", 604_800e9)])
}

/// Reads a boolean, which may be one of the words of YAML 1.1.
pub fn flag(text: &str) -> Result<bool, String> {
    match text.to_lowercase().as_str() {
        "true" | "yes" | "on" | "y" => Ok(true),
        "false" | "no" | "off" | "n" => Ok(false),
        _ => Err(format!("invalid boolean: {text}")),
    }
}

/// Reads a size such as `512m`, `1.5gb` or `1073741824`. Units are powers of 1024. The error has
/// the words of go-units' `RAMInBytes`.
pub fn bytes(text: &str) -> Result<u64, String> {
    // A negative number means no limit.
    if text.parse::<i64>().is_ok_and(|number| number < 0) {
        return Ok(0);
    }
    let invalid = || format!("invalid size: '{text}'");
    let end = text.rfind(|letter: char| letter.is_ascii_digit() || matches!(letter, '.' | ' ')).ok_or_else(invalid)?;
    let (digits, unit) = (&text[..=end], text[end + 1..].to_lowercase());
    let number = digits.strip_suffix(' ').unwrap_or(digits).parse::<f64>();
    let number = number.ok().filter(|number| *number >= 0.0).ok_or_else(invalid)?;
    let prefix = unit.strip_suffix("ib").filter(|prefix| !prefix.is_empty()).or(unit.strip_suffix('b'));
    let power = match prefix.unwrap_or(&unit) {
        "" => 0,
        "k" => 1,
        "m" => 2,
        "g" => 3,
        "t" => 4,
        "p" => 5,
        _ => return Err(format!("invalid suffix: '{unit}'")),
    };
    Ok((number * (1u64 << (10 * power)) as f64) as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_and_sizes_are_read_as_docker_compose_reads_them() {
        let millis = |text| duration(text).map(Duration::as_millis);
        assert_eq!(millis("1m30s"), Ok(90_000));
        assert_eq!(millis("1.5s"), Ok(1_500));
        assert_eq!(millis("0"), Ok(0));
        assert_eq!(millis("1w1d"), Ok(8 * 86_400_000));
        assert_eq!(millis("10x"), Err("time: unknown unit \"x\" in duration \"10x\"".to_owned()));
        assert_eq!(millis("10"), Err("time: missing unit in duration \"10\"".to_owned()));
        assert!(millis("").is_err() && millis("s").is_err() && millis("-1s").is_err());
        assert_eq!(bytes("50M"), Ok(50 << 20));
        assert_eq!(bytes("1.5gb"), Ok(1536 << 20));
        assert_eq!(bytes("1GiB"), Ok(1 << 30));
        assert_eq!(bytes("1073741824"), Ok(1 << 30));
        assert_eq!(bytes("10x"), Err("invalid suffix: 'x'".to_owned()));
        assert!(bytes("").is_err());
    }
}
