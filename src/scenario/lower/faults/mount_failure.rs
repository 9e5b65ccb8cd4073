use clustersim_base::Duration;
use clustersim_simulator::engine::plan;
use schemars::JsonSchema;
use serde::Deserialize;

use super::{Draft, Written};
use crate::file::Places;
use crate::lower::{Lowering, at};

/// Nodes that can't mount volumes.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct MountFailure {
    /// The worker nodes.
    pub on: Places,
    /// Mounts hang until the fault ends, and so do unmounts: deleted pods stay Terminating. Default
    /// false: a mount fails at once, and is retried with a back-off of up to 2m2s.
    #[serde(default)]
    pub hangs: bool,
    /// Only PersistentVolumeClaims are affected, as by a broken CSI driver. Default false: all
    /// volumes are, also the token of a ServiceAccount.
    #[serde(default)]
    pub only_claims: bool,
}

impl Written for plan::MountFailure {
    type Form = MountFailure;

    const ABOUT: &'static str = "New pods can't mount their volumes. The nodes stay Ready, and running pods go on.";

    const EXAMPLES: &'static [&'static str] = &["{ at: 4m, mountFailure: { on: { nodes: [worker-2] }, hangs: true } }"];

    fn lower(form: &MountFailure, path: &str, _lasts: Option<Duration>, scenario: &mut Lowering<'_>) -> Vec<Draft> {
        let hit = scenario.hit_nodes(&form.on, &at(path, "on"), "kubelet");
        let what = if form.hangs { "hanging mounts on" } else { "failing mounts on" };
        vec![scenario.draft(what, hit, |on| plan::MountFailure {
            on,
            hangs: form.hangs,
            only_claims: form.only_claims,
        })]
    }
}
