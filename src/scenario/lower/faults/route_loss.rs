use clustersim_base::Duration;
use clustersim_simulator::engine::plan::RouteLoss;

use super::{Draft, Written};
use crate::file::Places;
use crate::lower::Lowering;

impl Written for RouteLoss {
    type Form = Places;

    const ABOUT: &'static str = "\
        The running pods of worker nodes lose their routes: no request or call reaches or leaves \
        them. The nodes stay Ready, probes still arrive, and new pods get routes.";

    const EXAMPLES: &'static [&'static str] = &["{ at: 4m, for: 4m, routeLoss: { nodes: [worker-2] } }"];

    fn lower(form: &Places, path: &str, _lasts: Option<Duration>, scenario: &mut Lowering<'_>) -> Vec<Draft> {
        let hit = scenario.hit_nodes(form, path, "pods");
        vec![scenario.draft("lost pod routes on", hit, |on| RouteLoss { on })]
    }
}
