use clustersim_base::Duration;
use clustersim_simulator::engine::plan::{KubeletDown, Processes};

use super::{Draft, Written};
use crate::file::Places;
use crate::lower::Lowering;

impl Written for KubeletDown {
    type Form = Places;

    const ABOUT: &'static str = "\
        Kills the kubelets of worker nodes. Their containers keep running. The kubelets start \
        again when the fault ends.";

    const EXAMPLES: &'static [&'static str] = &["{ at: 4m, for: 1m, kubeletDown: { nodesOf: [web], randomNodes: 1 } }"];

    fn lower(form: &Places, path: &str, _lasts: Option<Duration>, scenario: &mut Lowering<'_>) -> Vec<Draft> {
        let hit = scenario.hit_nodes(form, path, "kubelet");
        vec![scenario.draft("kubelet down on", hit, |machines| KubeletDown { on: Processes::KubeletsOn(machines) })]
    }
}
