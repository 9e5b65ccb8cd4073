//! The condition `metric` of an expectation.

use std::borrow::Cow;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::Deserialize;

/// Bounds for a metric, as `summary.json` has it.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct MetricBounds {
    /// A figure such as `all.default/web.rollout_seconds`. With `*`, or with only the metric as in
    /// `rollout_seconds`, each matching figure must be within the bounds.
    pub name: String,
    /// The smallest value: a number in the metric's unit, a time such as "90s", or a share such as
    /// "70%".
    #[serde(default)]
    pub at_least: Option<MetricValue>,
    /// The largest value, in the same form as `atLeast`.
    #[serde(default)]
    pub at_most: Option<MetricValue>,
}

#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(untagged)]
pub enum MetricValue {
    Number(f64),
    WithUnit(String),
}

impl JsonSchema for MetricValue {
    fn schema_name() -> Cow<'static, str> {
        "MetricValue".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({ "type": ["number", "string"], "description": "A number in the unit of a metric, a time or a share." })
    }
}
