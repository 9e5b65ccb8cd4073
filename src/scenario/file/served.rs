//! The field `served` of a scenario file.

use std::collections::BTreeMap;
use std::num::NonZeroU16;

use schemars::JsonSchema;
use serde::Deserialize;

/// A run whose Kubernetes API is open to outside clients. `sim serve` writes this field. The
/// cluster then serves all built-in kinds.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Served {
    /// The components that don't run: `scheduler`, or the name of a controller, such as
    /// `deployment-controller` or its short form `deployment`. Default: all run.
    #[serde(default)]
    pub without: Vec<String>,
    /// Whether the cluster has only an API server and etcd, as with envtest: no controllers, no
    /// scheduler and no nodes. Pods then need no ServiceAccount. Default false.
    #[serde(default)]
    pub api_only: bool,
    /// The Services whose webhooks run on this machine, each with its port on 127.0.0.1:
    /// `{ system/webhook-service: 9443 }`. A name without a namespace stands for any namespace.
    #[serde(default)]
    pub webhooks: BTreeMap<String, NonZeroU16>,
    /// `NAMESPACE/NAME` of the ServiceAccount as which the command of `sim serve` or `sim shake`
    /// acts. Default: it is the administrator.
    #[serde(default)]
    pub service_account: Option<String>,
    /// A folder below `/tmp` in which the controller of `sim shake` also finds the certificate for
    /// its webhooks. Only the controller sees the files there.
    #[serde(default)]
    pub certificate_folder: Option<String>,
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
    /// refuses. If false, the replay of a journal applies them. `sim serve` sets it.
    #[serde(default)]
    pub refuses_invalid: bool,
    /// The outcomes of the writes in the recorded run, as JSON text. `sim` sets it when it replays
    /// a journal of another version, so that the saved scenario needs no `record.bin.zst`.
    #[serde(default)]
    pub hindsight: Option<String>,
}
