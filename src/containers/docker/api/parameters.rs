//! The parameters of a request: flags, times, filters and the JSON body.

use clustersim_base::time::{EPOCH_UNIX_SECONDS, rfc3339, unix_nanos};
use clustersim_base::{Duration, SortedMap, Time};
use serde_json::Value;

use super::reply::{ApiError, JSON};
use super::wire::Request;
use crate::docker::client::numbers;

/// Labels, or other options with names.
pub type Labels = SortedMap<String, String>;

impl Request {
    /// All values of a parameter.
    pub fn values<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        self.query.iter().filter(move |(known, _)| known == name).map(|(_, value)| value.as_str())
    }

    /// The first value of a parameter, or an empty text.
    pub fn value(&self, name: &str) -> &str {
        self.query.iter().find(|(known, _)| known == name).map_or("", |(_, value)| value)
    }

    pub fn flag(&self, name: &str) -> bool {
        !matches!(self.value(name).trim().to_ascii_lowercase().as_str(), "" | "0" | "no" | "false" | "none")
    }

    /// A flag that has this default if the request lacks it.
    pub fn flag_or(&self, name: &str, default: bool) -> bool {
        if self.values(name).next().is_some() { self.flag(name) } else { default }
    }

    /// Whether the client uses an API older than 1.`minor`.
    pub fn is_before(&self, minor: u32) -> bool {
        self.version().is_some_and(|version| super::numbered(version) < (1, minor))
    }

    /// The body as JSON. An empty body is null.
    pub fn json(&self) -> Result<Value, ApiError> {
        if self.body.trim().is_empty() {
            return Ok(Value::Null);
        }
        let kind = self.content_type.split(';').next().unwrap_or_default().trim();
        if kind.is_empty() {
            return Err(ApiError::invalid("malformed Content-Type header (): mime: no media type"));
        }
        if !kind.eq_ignore_ascii_case(JSON) {
            let given = &self.content_type;
            return Err(ApiError::invalid(format!("unsupported Content-Type header ({given}): must be '{JSON}'")));
        }
        serde_json::from_str(&self.body).map_err(|error| match error.is_eof() {
            true => ApiError::invalid("invalid JSON: unexpected EOF"),
            false => ApiError::invalid(format!("invalid JSON: {error}")),
        })
    }

    /// The parameter `filters`, whose names must be among `known`.
    pub fn filters(&self, known: &[&str]) -> Result<Filters, ApiError> {
        let text = self.value("filters");
        let wrong = || ApiError::invalid("invalid filter");
        let given: Option<SortedMap<String, Value>> =
            if text.is_empty() { None } else { serde_json::from_str(text).map_err(|_| wrong())? };
        let mut filters = SortedMap::new();
        for (name, values) in given.unwrap_or_default() {
            if !known.contains(&name.as_str()) {
                return Err(ApiError::invalid(format!("invalid filter '{name}'")));
            }
            let values: Option<Vec<String>> = match values {
                Value::Object(values) => Some(values.into_iter().map(|(value, _)| value).collect()),
                Value::Array(values) => values.iter().map(|value| value.as_str().map(str::to_owned)).collect(),
                Value::Null => Some(Vec::new()),
                Value::Bool(_) | Value::Number(_) | Value::String(_) => None,
            };
            filters.insert(name, values.ok_or_else(wrong)?);
        }
        Ok(Filters(filters))
    }
}

/// The filters of a list. The values of one filter are alternatives, but labels must all match.
#[derive(Clone, Debug, Default)]
pub struct Filters(SortedMap<String, Vec<String>>);

impl Filters {
    pub fn values(&self, name: &str) -> &[String] {
        self.0.get(name).map_or(&[], Vec::as_slice)
    }

    /// Whether the filter is absent, or one of its values passes the test.
    pub fn allows(&self, name: &str, test: impl Fn(&str) -> bool) -> bool {
        self.values(name).is_empty() || self.values(name).iter().any(|value| test(value))
    }

    /// Whether labels pass the filters `label` and `label!`.
    pub fn allows_labels<'a>(&self, label: impl Fn(&str) -> Option<&'a str>) -> bool {
        let has = |wanted: &String| match wanted.split_once('=') {
            Some((name, value)) => label(name) == Some(value),
            None => label(wanted).is_some(),
        };
        let unwanted = self.values("label!");
        self.values("label").iter().all(has) && (unwanted.is_empty() || !unwanted.iter().all(has))
    }

    /// A test for a filter whose values are regular expressions.
    pub fn pattern(&self, name: &str) -> impl Fn(&str) -> bool + use<> {
        let values = self.values(name).to_vec();
        let patterns: Vec<_> = values.iter().filter_map(|value| regex_lite::Regex::new(value).ok()).collect();
        move |text| {
            values.is_empty() || values.iter().any(|it| it == text) || patterns.iter().any(|it| it.is_match(text))
        }
    }

    /// The value of a filter that is true or false.
    pub fn flag(&self, name: &str) -> Result<Option<bool>, ApiError> {
        match self.values(name).iter().map(String::as_str).collect::<Vec<_>>()[..] {
            [] => Ok(None),
            ["1" | "true"] => Ok(Some(true)),
            ["0" | "false"] => Ok(Some(false)),
            ref values => Err(ApiError::invalid(format!("invalid filter '{name}=[{}]'", values.join(" ")))),
        }
    }

    /// The filter `until` of a prune, in nanoseconds since 1970. `now` has the same unit.
    pub fn until(&self, now: i128) -> Result<Option<i128>, ApiError> {
        match self.values("until") {
            [] => Ok(None),
            [text] => moment(text, now),
            _ => Err(ApiError::invalid("more than one until filter specified")),
        }
    }
}

/// Reads `1700000000.5`, a date, or a duration before `now`, as nanoseconds since 1970. An empty
/// text and `0` name no time.
pub fn moment(text: &str, now: i128) -> Result<Option<i128>, ApiError> {
    if matches!(text, "" | "0") {
        return Ok(None);
    }
    let (seconds, fraction) = text.split_once('.').unwrap_or((text, ""));
    let unix = || {
        let nanos: u32 = format!("{fraction:0<9}").get(..9)?.parse().ok()?;
        Some(i128::from(seconds.parse::<i64>().ok()?) * 1_000_000_000 + i128::from(nanos))
    };
    let date = || ["", "Z", ":00Z", "T00:00:00Z"].iter().find_map(|rest| unix_nanos(&format!("{text}{rest}")));
    let ago = || numbers::duration(text).ok().map(|nanos| now - i128::from(nanos));
    let wrong = || ApiError::invalid(format!("failed to parse value as time or duration: \"{text}\""));
    unix().or_else(date).or_else(ago).map(Some).ok_or_else(wrong)
}

/// Turns the times of a run into the dates that clients see.
#[derive(Clone, Copy, Debug, Default)]
pub struct Calendar {
    /// The date of [`Time::ZERO`], in nanoseconds since 1970.
    pub zero: u64,
}

impl Calendar {
    /// Nanoseconds since 1970.
    pub fn nanos(self, at: Time) -> i128 {
        i128::from(self.zero) + i128::from(at.nanos())
    }

    /// The time of the run at a date in nanoseconds since 1970.
    pub fn time(self, nanos: i128) -> Time {
        Time::from_nanos((nanos - i128::from(self.zero)).clamp(0, u64::MAX.into()) as u64)
    }

    /// How much later its dates are than those of a run that is not served.
    pub fn shift(self) -> Duration {
        Duration::from_nanos(self.zero.saturating_sub(EPOCH_UNIX_SECONDS as u64 * 1_000_000_000))
    }

    /// Seconds since 1970.
    pub fn seconds(self, at: Time) -> i64 {
        (self.nanos(at) / 1_000_000_000) as i64
    }

    /// `2026-01-02T15:04:05.000000000Z`.
    pub fn date(self, at: Time) -> String {
        rfc3339(self.nanos(at), 9)
    }
}
