//! Values that instructions contain: durations and JSON lists.

use clustersim_base::Duration;

/// A list in JSON form, `["a", "b"]`. `Ok(None)`: the text is not a list, and is used as it is.
pub fn json_list(text: &str) -> Result<Option<Vec<String>>, String> {
    if !text.trim_start().starts_with('[') {
        return Ok(None);
    }
    // Like Go's decoder, ignore what follows the list.
    let mut values = serde_json::Deserializer::from_str(text).into_iter::<Vec<serde_json::Value>>();
    let Some(Ok(values)) = values.next() else { return Ok(None) };
    let strings: Option<Vec<String>> = values.iter().map(|value| value.as_str().map(str::to_owned)).collect();
    strings.map(Some).ok_or_else(|| "when using JSON array syntax, arrays must be comprised of strings only".to_owned())
}

/// A duration as Go writes it: `1m30s`, `500ms`, `0`.
pub fn duration(text: &str) -> Result<Duration, String> {
    let invalid = || format!("time: invalid duration {text:?}");
    if text == "0" {
        return Ok(Duration::ZERO);
    }
    let mut nanos = 0f64;
    let mut rest = text;
    if rest.is_empty() {
        return Err(invalid());
    }
    while !rest.is_empty() {
        let end = rest.find(|letter: char| !letter.is_ascii_digit() && letter != '.').ok_or_else(invalid)?;
        let number: f64 = rest[..end].parse().map_err(|_| invalid())?;
        let units = [("ns", 1.0), ("us", 1e3), ("µs", 1e3), ("ms", 1e6), ("s", 1e9), ("m", 60e9), ("h", 3600e9)];
        let unit_end = rest[end..].find(|letter: char| letter.is_ascii_digit()).map_or(rest.len(), |at| end + at);
        let (_, factor) = units.iter().find(|(unit, _)| *unit == &rest[end..unit_end]).ok_or_else(invalid)?;
        nanos += number * factor;
        rest = &rest[unit_end..];
    }
    if nanos < 9e18 { Ok(Duration::from_nanos(nanos as u64)) } else { Err(invalid()) }
}
