//! Durations, booleans and sizes in Compose files.

use clustersim_base::{Duration, go_duration};

use crate::docker::client::numbers;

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

/// Reads a size such as `512m`. A negative number means no limit.
pub fn bytes(text: &str) -> Result<u64, String> {
    if text.parse::<i64>().is_ok_and(|number| number < 0) { Ok(0) } else { Ok(numbers::bytes(text)? as u64) }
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
