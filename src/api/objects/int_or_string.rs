//! Values that are either an integer or a string.

use std::fmt;

use clustersim_base::Name;
use serde::{Deserialize, Serialize};

use crate::validation::{NOT_NEGATIVE, Violation, Violations};

/// An integer, or a string such as a percentage or the name of a port (`intstr.IntOrString`).
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum IntOrString {
    Int(i64),
    String(Name),
}

impl fmt::Display for IntOrString {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            IntOrString::Int(number) => number.fmt(f),
            IntOrString::String(text) => text.fmt(f),
        }
    }
}

impl Serialize for IntOrString {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            IntOrString::Int(number) => serializer.serialize_i64(*number),
            IntOrString::String(text) => serializer.serialize_str(text),
        }
    }
}

impl<'de> Deserialize<'de> for IntOrString {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<IntOrString, D::Error> {
        match serde_json::Value::deserialize(deserializer)? {
            serde_json::Value::String(text) => Ok(IntOrString::String(text.into())),
            value => value
                .as_i64()
                .map(IntOrString::Int)
                .ok_or_else(|| serde::de::Error::custom(format!("expected an integer or a string, found {value}"))),
        }
    }
}

/// A number of pods, or a percentage of the desired replicas.
pub type IntOrPercent = IntOrString;

impl IntOrPercent {
    /// Returns the number. A percentage is converted to a part of `total` and rounded up or down.
    /// `None` if the string is not a percentage.
    pub fn of(&self, total: u64, round_up: bool) -> Option<u64> {
        match self {
            IntOrString::Int(count) => u64::try_from(*count).ok(),
            IntOrString::String(text) => {
                let percent: u64 = text.strip_suffix('%')?.parse().ok()?;
                let product = percent.checked_mul(total)?;
                Some(if round_up { product.div_ceil(100) } else { product / 100 })
            }
        }
    }

    /// The count or the percentage, if it is valid. Otherwise adds a violation at `path`.
    /// `may_exceed` allows more than 100%.
    pub(crate) fn validate(&self, path: &str, may_exceed: bool, found: &mut Vec<Violation>) -> Option<u64> {
        let why = match (self, self.of(100, false)) {
            (IntOrString::Int(_), None) => NOT_NEGATIVE,
            (IntOrString::String(_), None) => NOT_A_PERCENTAGE,
            (IntOrString::String(_), Some(101..)) if !may_exceed => "must not be greater than 100%",
            (_, amount) => return amount,
        };
        found.invalid(path, serde_json::json!(self), why);
        None
    }
}

const NOT_A_PERCENTAGE: &str = "a valid percent string must be a numeric string followed by an ending '%' (e.g. '1%',  or '93%', \
                                regex used for validation is '[0-9]+%')";
