use clustersim_base::Duration;
use clustersim_simulator::engine::plan;
use schemars::JsonSchema;
use serde::Deserialize;

use super::{Draft, Written};
use crate::file::{Distribution, Places};
use crate::lower::{Lowering, at};

/// Machines with slow disks.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct SlowDisk {
    /// The machines.
    pub on: Places,
    /// Added to each fsync.
    pub latency: Distribution,
}

impl Written for plan::SlowDisk {
    type Form = SlowDisk;

    const ABOUT: &'static str = "Each fsync takes longer.";

    const EXAMPLES: &'static [&'static str] =
        &["{ at: 4m, slowDisk: { on: { components: [etcd-1] }, latency: { constant: 2s } } }"];

    fn lower(form: &SlowDisk, path: &str, _lasts: Option<Duration>, scenario: &mut Lowering<'_>) -> Vec<Draft> {
        let hit = scenario.hit(&form.on, &at(path, "on"));
        let latency = scenario.distribution(&form.latency, &at(path, "latency"));
        vec![scenario.draft("slow disk of", hit, |on| plan::SlowDisk { on, latency })]
    }
}
