use clustersim_base::Duration;
use clustersim_simulator::engine::plan::Freeze;

use super::{Draft, Written};
use crate::file::Places;
use crate::lower::Lowering;

impl Written for Freeze {
    type Form = Places;

    const ABOUT: &'static str = "\
        Machines stop executing, including their containers, and continue when the fault ends.";

    const EXAMPLES: &'static [&'static str] = &["{ at: 4m, for: 1m, freeze: { racks: [a-rack-1] } }"];

    fn lower(form: &Places, path: &str, _lasts: Option<Duration>, scenario: &mut Lowering<'_>) -> Vec<Draft> {
        let hit = scenario.hit_servers(form, path);
        vec![scenario.draft("freeze of", hit, |on| Freeze { on })]
    }
}
