//! The part of a scenario file about draining a node.

use std::borrow::Cow;

use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::de::Error;
use serde::{Deserialize, Deserializer};
use serde_json::{Value, json};

use crate::units::Span;

/// The node to drain.
#[derive(Clone, Debug, PartialEq)]
pub enum Drain {
    /// Only its name.
    Node(String),
    Flags(DrainFlags),
}

/// A node with the flags of `kubectl drain`. The defaults are those of kubectl, which refuses to
/// delete some pods.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct DrainFlags {
    /// The node's name.
    pub node: String,
    /// Also deletes pods without a controller, which nothing creates again. Default false: the
    /// drain fails if there are any.
    #[serde(default)]
    pub force: bool,
    /// Leaves the pods of DaemonSets alone. Default false: the drain fails if there are any.
    #[serde(default)]
    pub ignore_daemonsets: bool,
    /// Also deletes pods with `emptyDir` volumes, whose data is lost. Default false: the drain
    /// fails if there are any.
    #[serde(default)]
    pub delete_emptydir_data: bool,
    /// Seconds between SIGTERM and SIGKILL. Default: the pods' own settings.
    #[serde(default)]
    pub grace_period_seconds: Option<u64>,
    /// How long to try before giving up. Default: no limit.
    #[serde(default)]
    pub timeout: Option<Span>,
    /// Deletes the pods instead of evicting them, without regard to disruption budgets. Default
    /// false.
    #[serde(default)]
    pub disable_eviction: bool,
}

impl<'de> Deserialize<'de> for Drain {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Drain, D::Error> {
        match Value::deserialize(deserializer)? {
            Value::String(node) => Ok(Drain::Node(node)),
            flags => serde_json::from_value(flags).map(Drain::Flags).map_err(D::Error::custom),
        }
    }
}

impl JsonSchema for Drain {
    fn schema_name() -> Cow<'static, str> {
        "Drain".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let mut schema = DrainFlags::json_schema(generator);
        schema.insert("type".to_owned(), json!(["string", "object"]));
        schema
    }
}
