use clustersim_base::Duration;
use clustersim_simulator::engine::plan::DiskFull;

use super::{Draft, Written};
use crate::file::Places;
use crate::lower::Lowering;

impl Written for DiskFull {
    type Form = Places;

    const ABOUT: &'static str = "\
        Nothing more can be written to the disks. An etcd member exits, and starts again when the \
        fault ends. Worker nodes can neither pull images nor create containers. They report \
        DiskPressure, and evict all pods that are not critical, one by one.";

    const EXAMPLES: &'static [&'static str] = &["{ at: 4m, for: 1m, diskFull: { nodes: [worker-2] } }"];

    fn lower(form: &Places, path: &str, _lasts: Option<Duration>, scenario: &mut Lowering<'_>) -> Vec<Draft> {
        let hit = scenario.hit(form, path);
        vec![scenario.draft("full disk of", hit, |on| DiskFull { on })]
    }
}
