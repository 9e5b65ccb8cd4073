//! Values that instructions contain: durations and JSON lists.

use clustersim_base::{Duration, go_duration};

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
    let nanos = go_duration::nanos(text, &[]).ok().filter(|nanos| *nanos < 9e18);
    nanos.map(|nanos| Duration::from_nanos(nanos as u64)).ok_or_else(|| format!("time: invalid duration {text:?}"))
}
