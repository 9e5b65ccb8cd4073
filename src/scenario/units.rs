//! The units of a scenario file, such as `"5m30s"`, `"500m"`, `"8Gi"`, `"1Gbit/s"` and `"40%"`, and
//! the exact integers that they stand for.

use std::borrow::Cow;

use clustersim_base::{Duration, Time};
use clustersim_manifest::amounts::{decimal, split_number};
pub use clustersim_manifest::amounts::{parse_duration, parse_quantity};
use clustersim_objects::Quantity;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Deserializer};

/// A duration, such as `"5m30s"`, `"250ms"` or `"0"`: whole or decimal numbers with the units d, h,
/// m, s, ms, us and ns.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Span(pub Duration);

/// A time in RFC 3339 format, such as `"2026-03-01T08:00:00Z"`, in 2020 or later.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Instant(pub Time);

/// A Kubernetes quantity, such as `"500m"`, `"8Gi"` or `4`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Amount(pub Quantity);

/// A number of bytes, written as a quantity, such as `"50Mi"` or `"1G"`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Bytes(pub u64);

/// A bandwidth in bytes per second, such as `"1Gbit/s"`, `"120MB/s"` or `"64MiB/s"`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Bandwidth(pub u64);

/// A rate in thousandths per second, such as `20`, `"0.1/s"`, `"90/min"` or `"5/h"`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Rate(pub u64);

/// A share in thousandths, such as `"40%"` or `"0.5%"`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Percent(pub u64);

/// A probability from 0 to 1, such as `"0.001%"` or `"50%"`.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Probability(pub f64);

/// A unit of the scenario file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Unit {
    Duration,
    Instant,
    Quantity,
    Bytes,
    Bandwidth,
    Rate,
    Percent,
    Probability,
}

impl Unit {
    const ALL: [Unit; 8] = [
        Unit::Duration,
        Unit::Instant,
        Unit::Quantity,
        Unit::Bytes,
        Unit::Bandwidth,
        Unit::Rate,
        Unit::Percent,
        Unit::Probability,
    ];

    /// The unit of a schema, by its `format`. Schemas of plain numbers and texts have none.
    pub fn from_schema(schema: &serde_json::Value) -> Option<Unit> {
        let format = schema.get("format")?.as_str()?;
        Unit::ALL.into_iter().find(|unit| unit.format() == format)
    }

    /// Its name in the schema.
    pub fn format(self) -> &'static str {
        match self {
            Unit::Duration => "duration",
            Unit::Instant => "instant",
            Unit::Quantity => "quantity",
            Unit::Bytes => "bytes",
            Unit::Bandwidth => "bandwidth",
            Unit::Rate => "rate",
            Unit::Percent => "percent",
            Unit::Probability => "probability",
        }
    }

    /// Its name in a message.
    fn noun(self) -> &'static str {
        match self {
            Unit::Duration => "a duration",
            Unit::Instant => "a time in RFC 3339 format, 2020 or later",
            Unit::Quantity => "a quantity",
            Unit::Bytes => "a number of bytes",
            Unit::Bandwidth => "a bandwidth",
            Unit::Rate => "a rate",
            Unit::Percent => "a percentage with at most one decimal place",
            Unit::Probability => "a probability",
        }
    }

    /// Valid values, for a message.
    pub fn examples(self) -> &'static str {
        match self {
            Unit::Duration => "a value such as \"90s\", \"5m30s\" or \"250ms\"",
            Unit::Instant => "a value such as \"2026-03-01T08:00:00Z\"",
            Unit::Quantity => "a value such as \"2\", \"500m\" or \"8Gi\"",
            Unit::Bytes => "a value such as \"50Mi\" or \"1G\"",
            Unit::Bandwidth => "a value such as \"1Gbit/s\", \"100Mbit/s\" or \"120MB/s\"",
            Unit::Rate => "a value such as 20, \"0.1/s\" or \"90/min\"",
            Unit::Percent => "a value such as \"40%\" or \"0.5%\"",
            Unit::Probability => "a value such as \"0.001%\" or \"50%\"",
        }
    }

    /// The size of a value, to compare it with others of the same unit; `None` if the text is not
    /// valid.
    pub fn size(self, text: &str) -> Option<f64> {
        match self {
            Unit::Duration => parse_duration(text).map(|span| span.nanos() as f64),
            Unit::Instant => Time::from_rfc3339(text).map(|time| time.nanos() as f64),
            Unit::Quantity => parse_quantity(text).map(|quantity| quantity.milli_value() as f64),
            Unit::Bytes => parse_bytes(text).map(|bytes| bytes as f64),
            Unit::Bandwidth => parse_bandwidth(text).map(|bytes| bytes as f64),
            Unit::Rate => parse_rate(text).map(|milli| milli as f64),
            Unit::Percent => parse_percent(text).map(|tenths| tenths as f64),
            Unit::Probability => parse_probability(text),
        }
    }

    /// The error message for a text that is not a value of this unit.
    pub fn check(self, text: &str) -> Result<(), String> {
        let shown: String = text.chars().take(60).collect();
        match self.size(text) {
            Some(_) => Ok(()),
            None => Err(format!("{} is not {}", serde_json::Value::from(shown), self.noun())),
        }
    }
}

/// The valid values of a field, as part of its schema: `minimum` and `maximum` of a number, and
/// `formatMinimum` and `formatMaximum` of a text with a unit. Use it in the field's attribute:
/// `#[schemars(transform = RANGE)]`.
#[derive(Clone, Copy, Debug)]
pub struct Range {
    pub least: &'static str,
    pub most: &'static str,
    /// The meaning of 0, if 0 is valid although it is outside the range.
    pub zero: Option<&'static str>,
}

impl Range {
    pub const fn new(least: &'static str, most: &'static str) -> Range {
        Range { least, most, zero: None }
    }

    /// The same range, and 0 with this meaning.
    pub const fn or_zero(self, meaning: &'static str) -> Range {
        Range { zero: Some(meaning), ..self }
    }

    /// The range of a schema as text: `1ms to 1h, or 0: off`.
    pub fn words(schema: &serde_json::Value) -> Option<String> {
        let bound = |name: &str, of_unit: &str| {
            let bound = schema.get(of_unit).or(schema.get(name))?;
            let text = bound.as_str().map_or_else(|| bound.to_string(), str::to_owned);
            Some(text.trim_end_matches(".0").to_owned())
        };
        let range = match (bound("minimum", MINIMUM), bound("maximum", MAXIMUM)) {
            (Some(least), Some(most)) => format!("{least} to {most}"),
            (Some(least), None) => format!("{least} or more"),
            (None, Some(most)) => format!("{most} or less"),
            (None, None) => return None,
        };
        let zero = schema.get(ZERO).and_then(serde_json::Value::as_str);
        Some(zero.map_or(range.clone(), |meaning| format!("{range}, or 0: {meaning}")))
    }
}

/// Keywords of [`Range`] in a schema. JSON Schema's own are for numbers only; the names of the
/// first two are those of its extension for formats (ajv-formats).
pub const MINIMUM: &str = "formatMinimum";
pub const MAXIMUM: &str = "formatMaximum";
pub const ZERO: &str = "zeroMeans";

impl schemars::transform::Transform for Range {
    fn transform(&mut self, schema: &mut Schema) {
        let number = |text: &str| serde_json::from_str::<serde_json::Number>(text);
        let bounds = match (number(self.least), number(self.most)) {
            (Ok(least), Ok(most)) => [("minimum", least.into()), ("maximum", most.into())],
            _ => [(MINIMUM, self.least.into()), (MAXIMUM, self.most.into())],
        };
        for (keyword, bound) in bounds {
            schema.insert(keyword.to_owned(), bound);
        }
        if let Some(meaning) = self.zero {
            schema.insert(ZERO.to_owned(), meaning.into());
        }
        let words = Range::words(schema.as_value()).expect("a range has bounds");
        if let Some(serde_json::Value::String(description)) = schema.get_mut("description") {
            *description += &format!(" Range: {words}.");
        }
    }
}

/// Formats a duration as [`parse_duration`] reads it: `6m40s`.
pub fn format_duration(span: Duration) -> String {
    let mut nanos = span.nanos();
    let mut text = String::new();
    for (size, unit) in [
        (86_400_000_000_000, "d"),
        (3_600_000_000_000, "h"),
        (60_000_000_000, "m"),
        (1_000_000_000, "s"),
        (1_000_000, "ms"),
        (1_000, "us"),
        (1, "ns"),
    ] {
        if nanos >= size {
            text += &format!("{}{unit}", nanos / size);
            nanos %= size;
        }
    }
    if text.is_empty() { "0s".to_owned() } else { text }
}

pub fn parse_bytes(text: &str) -> Option<u64> {
    parse_quantity(text).and_then(|quantity| u64::try_from(quantity.value()).ok())
}

pub fn parse_bandwidth(text: &str) -> Option<u64> {
    let (number, unit) = split_number(text.strip_suffix("/s")?);
    let thousandths = decimal(number, 3)?;
    let (multiplier, divisor) = match unit {
        "bit" => (1, 8),
        "kbit" => (1_000, 8),
        "Mbit" => (1_000_000, 8),
        "Gbit" => (1_000_000_000, 8),
        "Tbit" => (1_000_000_000_000, 8),
        "B" => (1, 1),
        "kB" => (1_000, 1),
        "MB" => (1_000_000, 1),
        "GB" => (1_000_000_000, 1),
        "KiB" => (1 << 10, 1),
        "MiB" => (1 << 20, 1),
        "GiB" => (1u128 << 30, 1),
        _ => return None,
    };
    u64::try_from(thousandths.checked_mul(multiplier)? / 1000 / divisor).ok().filter(|bytes| *bytes > 0)
}

pub fn parse_rate(text: &str) -> Option<u64> {
    let (number, unit) = split_number(text);
    let seconds = match unit {
        "" | "/s" => 1,
        "/m" | "/min" => 60,
        "/h" => 3600,
        _ => return None,
    };
    u64::try_from(decimal(number, 3)? / seconds).ok()
}

pub fn parse_percent(text: &str) -> Option<u64> {
    decimal(text.strip_suffix('%')?, 1).and_then(|tenths| u64::try_from(tenths).ok())
}

pub fn parse_probability(text: &str) -> Option<f64> {
    let millionths = decimal(text.strip_suffix('%')?, 9)?;
    (millionths <= 100_000_000_000).then(|| millionths as f64 / 1e11)
}

/// Implements reading from JSON, and the schema, for a unit.
macro_rules! unit {
    ($type:ident, $format:literal, $parse:expr, [$($json:literal),+], $pattern:literal, $description:literal, $example:literal) => {
        impl<'de> Deserialize<'de> for $type {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<$type, D::Error> {
                let text = match serde_json::Value::deserialize(deserializer)? {
                    serde_json::Value::String(text) => text,
                    other => other.to_string(),
                };
                let parse: fn(&str) -> Option<_> = $parse;
                parse(&text).map($type).ok_or_else(|| serde::de::Error::custom(format!("\"{text}\" is not a {}", $format)))
            }
        }
        impl JsonSchema for $type {
            fn inline_schema() -> bool { false }

            fn schema_name() -> Cow<'static, str> { stringify!($type).into() }

            fn json_schema(_: &mut SchemaGenerator) -> Schema {
                json_schema!({
                    "type": [$($json),+], "format": $format, "pattern": $pattern, "description": $description, "examples": [$example]
                })
            }
        }
    };
}
unit!(
    Span,
    "duration",
    parse_duration,
    ["string"],
    r"^(0|([0-9]+(\.[0-9]+)?(d|h|m|s|ms|us|ns))+)$",
    "A duration: numbers with the units d, h, m, s, ms, us and ns, from large to small.",
    "5m30s"
);
unit!(
    Instant,
    "instant",
    Time::from_rfc3339,
    ["string"],
    r"^[0-9]{4}-[0-9]{2}-[0-9]{2}[Tt ]",
    "A time in RFC 3339 format, in 2020 or later.",
    "2026-03-01T08:00:00Z"
);
unit!(
    Amount,
    "quantity",
    parse_quantity,
    ["string", "number"],
    r"^[0-9.]+([eE][0-9]+|[numkMGTPE]|[KMGTPE]i)?$",
    "A Kubernetes quantity.",
    "500m"
);
unit!(
    Bytes,
    "bytes",
    parse_bytes,
    ["string", "number"],
    r"^[0-9.]+([eE][0-9]+|[numkMGTPE]|[KMGTPE]i)?$",
    "A number of bytes, as a quantity.",
    "50Mi"
);
unit!(
    Bandwidth,
    "bandwidth",
    parse_bandwidth,
    ["string"],
    r"^[0-9]+(\.[0-9]+)?([kMGT]?bit|[kMG]?B|[KMG]iB)/s$",
    "A bandwidth in bits or bytes per second.",
    "1Gbit/s"
);
unit!(
    Rate,
    "rate",
    parse_rate,
    ["string", "number"],
    r"^[0-9]+(\.[0-9]+)?(/s|/m|/min|/h)?$",
    "A rate: a number per second, or with a unit.",
    "0.1/s"
);
unit!(
    Percent,
    "percent",
    parse_percent,
    ["string"],
    r"^[0-9]+(\.[0-9])?%$",
    "A percentage with at most one decimal place.",
    "40%"
);
unit!(
    Probability,
    "probability",
    parse_probability,
    ["string"],
    r"^[0-9]+(\.[0-9]+)?%$",
    "A probability as a percentage.",
    "0.001%"
);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_exact() {
        for (text, nanos) in [
            ("5m30s", 330_000_000_000),
            ("250ms", 250_000_000),
            ("0", 0),
            ("0s", 0),
            ("1.5s", 1_500_000_000),
            ("1d2h", 93_600_000_000_000),
            ("20us", 20_000),
            ("1ns", 1),
        ] {
            assert_eq!(parse_duration(text), Some(Duration::from_nanos(nanos)), "{text}");
        }
        for bad in
            ["", "5", "s", "5x", "-5s", "5s3m", "1s1s", "1.s", ".5s", "0.5ns", "5 m", "1e3s", "999999999999d", "5m30"]
        {
            assert_eq!(parse_duration(bad), None, "{bad}");
        }
        assert_eq!(format_duration(Duration::from_millis(400_250)), "6m40s250ms");
    }

    #[test]
    fn bandwidths_rates_and_shares() {
        assert_eq!(parse_bandwidth("1Gbit/s"), Some(125_000_000));
        assert_eq!(parse_bandwidth("1.5MB/s"), Some(1_500_000));
        assert_eq!(parse_bandwidth("64MiB/s"), Some(64 << 20));
        assert_eq!(
            (parse_bandwidth("1Gbit"), parse_bandwidth("0bit/s"), parse_bandwidth("1 Gbit/s")),
            (None, None, None)
        );
        assert_eq!(
            (parse_rate("20"), parse_rate("0.1/s"), parse_rate("90/min"), parse_rate("1/d")),
            (Some(20_000), Some(100), Some(1_500), None)
        );
        assert_eq!((parse_percent("40%"), parse_percent("0.5%"), parse_percent("40")), (Some(400), Some(5), None));
        assert_eq!((parse_probability("0.001%"), parse_probability("101%")), (Some(1e-5), None));
        assert_eq!((parse_bytes("50Mi"), parse_bytes("-1"), parse_bytes("1e99999999")), (Some(50 << 20), None, None));
    }
}
