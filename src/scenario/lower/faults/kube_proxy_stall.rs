use clustersim_base::Duration;
use clustersim_simulator::engine::plan::KubeProxyStall;

use super::{Draft, Written};
use crate::file::Places;
use crate::lower::Lowering;

impl Written for KubeProxyStall {
    type Form = Places;

    const ABOUT: &'static str = "\
        The kube-proxy of worker nodes stops updating its rules. Pods there, and load balancers that \
        send there, keep using the old endpoints of all Services.";

    const EXAMPLES: &'static [&'static str] = &["{ at: 4m, for: 4m, kubeProxyStall: { nodes: [worker-2] } }"];

    fn lower(form: &Places, path: &str, _lasts: Option<Duration>, scenario: &mut Lowering<'_>) -> Vec<Draft> {
        let hit = scenario.hit_nodes(form, path, "kube-proxy");
        vec![scenario.draft("stalled kube-proxy on", hit, |on| KubeProxyStall { on })]
    }
}
