use clustersim_base::Duration;
use clustersim_simulator::engine::plan::PowerLoss;

use super::{Draft, Written};
use crate::file::Places;
use crate::lower::Lowering;

impl Written for PowerLoss {
    type Form = Places;

    const ABOUT: &'static str = "\
        Machines lose power, and with it all data that was not synced to disk. They boot when the \
        fault ends.";

    const EXAMPLES: &'static [&'static str] = &[
        "{ at: 4m, powerLoss: { nodes: [worker-2, worker-3] } }",
        "{ at: 4m, powerLoss: { zones: [b], randomNodes: 1 } }",
    ];

    fn lower(form: &Places, path: &str, _lasts: Option<Duration>, scenario: &mut Lowering<'_>) -> Vec<Draft> {
        let hit = scenario.hit_servers(form, path);
        vec![scenario.draft("power loss of", hit, |on| PowerLoss { on })]
    }
}
