use clustersim_base::Duration;
use clustersim_simulator::engine::plan::DiskStall;

use super::{Draft, Written};
use crate::file::Places;
use crate::lower::Lowering;

impl Written for DiskStall {
    type Form = Places;

    const ABOUT: &'static str = "\
        No fsync returns before the fault ends. On worker nodes, operations of the container \
        runtime that write to the disk wait, too. Containers keep running.";

    const EXAMPLES: &'static [&'static str] = &["{ at: 4m, for: 20s, diskStall: { components: [etcd-leader] } }"];

    fn lower(form: &Places, path: &str, _lasts: Option<Duration>, scenario: &mut Lowering<'_>) -> Vec<Draft> {
        let hit = scenario.hit(form, path);
        vec![scenario.draft("disk stall of", hit, |on| DiskStall { on })]
    }
}
