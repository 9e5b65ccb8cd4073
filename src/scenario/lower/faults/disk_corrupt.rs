use clustersim_base::Duration;
use clustersim_simulator::engine::plan;
use schemars::JsonSchema;
use serde::Deserialize;

use super::{Draft, Written};
use crate::file::Places;
use crate::lower::{Lowering, at};

/// Logs of etcd members in which bits flip.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct DiskCorrupt {
    /// The machines of the members.
    pub on: Places,
    /// Which record of the log is corrupted. If there are records with writes of clients, it is one
    /// of those. Default random.
    #[serde(default)]
    pub record: WhichRecord,
}

/// A record of a log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum WhichRecord {
    /// Chosen by the seed.
    #[default]
    Random,
    /// The first record that the log still has.
    Oldest,
    /// The last record that is synced to disk.
    Newest,
}

impl Written for plan::DiskCorrupt {
    type Form = DiskCorrupt;

    const ABOUT: &'static str = "\
        Flips bits in the logs of the etcd members on these machines, at one instant. A member \
        detects this by a checksum at its next start, and refuses to start. It must then be \
        removed and replaced by a new member.";

    const EXAMPLES: &'static [&'static str] = &["{ at: 4m, diskCorrupt: { on: { components: [etcd-1] } } }"];

    fn lower(form: &DiskCorrupt, path: &str, _lasts: Option<Duration>, scenario: &mut Lowering<'_>) -> Vec<Draft> {
        let path = at(path, "on");
        let mut hit = scenario.hit(&form.on, &path);
        hit.machines.retain(|machine| scenario.topology.etcd.contains(machine));
        if hit.machines.is_empty() && hit.lookup.is_none() {
            let message = format!("{} runs no etcd member", scenario.shown(&form.on, &[]));
            scenario.error(&path, message, |error| error.expecting("for example { \"components\": [\"etcd-1\"] }"));
        }
        let record = match form.record {
            WhichRecord::Random => plan::WhichRecord::Random,
            WhichRecord::Oldest => plan::WhichRecord::Oldest,
            WhichRecord::Newest => plan::WhichRecord::Newest,
        };
        vec![scenario.draft("corrupted disk of", hit, |on| plan::DiskCorrupt { on, record })]
    }
}
