//! The field `served` of a scenario file.

use schemars::JsonSchema;
use serde::Deserialize;

/// A run whose Kubernetes API is open to outside clients. `sim serve` writes this field. The
/// cluster then serves all built-in kinds.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Served {
    /// The components that don't run: `scheduler`, or the name of a controller such as
    /// `deployment-controller`. Default: all run.
    #[serde(default)]
    pub without: Vec<String>,
    /// The file in which `sim serve` recorded all requests and faults, relative to the scenario.
    /// The run repeats them, and ends when the recorded run ended.
    #[serde(default)]
    pub journal: Option<String>,
    /// The lines of a journal, instead of its file.
    #[serde(default)]
    pub lines: Vec<String>,
    /// Written by `sim shake`: the journal says when each step begins. Default false.
    #[serde(default)]
    pub stepwise: bool,
    /// Whether the recorded run has left out the manifests and patches that a real API server
    /// refuses. Without it, the replay of a journal applies them. `sim serve` sets it.
    #[serde(default)]
    pub refuses_invalid: bool,
    /// Written by the replay of a journal of another version: what the record of that run says
    /// about the outcomes of the writes.
    #[serde(default)]
    pub hindsight: Option<String>,
}
