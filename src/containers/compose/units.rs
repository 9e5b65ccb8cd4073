//! Durations and sizes in Compose files.

use clustersim_base::{Duration, go_duration};

/// Reads a duration such as `1m30s`, `1.5s` or `500ms`. Compose adds days and weeks to Go's units.
pub fn duration(text: &str) -> Result<Duration, String> {
    go_duration::parse(text, &[("d", 86_400e9), ("w", 604_800e9)])
}

/// Reads a size such as `512m`, `1.5gb` or `1073741824`. Units are powers of 1024. The error has
/// the words of go-units' `RAMInBytes`.
pub fn bytes(text: &str) -> Result<u64, String> {
    let digits = text.find(|letter: char| !letter.is_ascii_digit() && letter != '.').unwrap_or(text.len());
    let number: f64 = text[..digits].parse().map_err(|_| format!("invalid size: '{text}'"))?;
    let unit = text[digits..].trim().to_lowercase();
    let power = match unit.trim_end_matches('b').trim_end_matches('i') {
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
