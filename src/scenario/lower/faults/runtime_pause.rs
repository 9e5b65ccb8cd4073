use clustersim_base::Duration;
use clustersim_simulator::engine::plan::RuntimePause;

use super::{Draft, Written};
use crate::file::Places;
use crate::lower::Lowering;

impl Written for RuntimePause {
    type Form = Places;

    const ABOUT: &'static str = "\
        Stops the daemon of the container runtime on worker nodes (SIGSTOP) until the fault ends. \
        It does not answer the kubelet, runs no exec probes and reports no exits. Containers keep \
        running, and probes over HTTP and TCP still work.";

    const EXAMPLES: &'static [&'static str] = &["{ at: 4m, for: 4m, runtimePause: { nodes: [worker-2] } }"];

    fn lower(form: &Places, path: &str, _lasts: Option<Duration>, scenario: &mut Lowering<'_>) -> Vec<Draft> {
        let hit = scenario.hit_nodes(form, path, "container runtime");
        vec![scenario.draft("paused container runtime on", hit, |on| RuntimePause { on })]
    }
}
