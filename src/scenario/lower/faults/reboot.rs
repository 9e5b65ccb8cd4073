use clustersim_base::Duration;
use clustersim_simulator::engine::plan::Reboot;

use super::{Draft, Written};
use crate::file::Places;
use crate::lower::Lowering;

/// One minute (our choice): what firmware and kernel of a common virtual machine need.
pub const USUAL: Duration = Duration::from_secs(60);

impl Written for Reboot {
    type Form = Places;

    const ABOUT: &'static str = "\
        An operator restarts machines. Files are synced and connections are reset before processes \
        and containers end. By default, the control plane is not notified. With \
        `shutdownGracePeriod` in `cluster.timings.kubelet`, the kubelet first ends its pods. `for` \
        sets how long the restart takes after that. Default 1m.";

    const EXAMPLES: &'static [&'static str] = &["{ at: 4m, for: 1m, reboot: { nodes: [worker-2] } }"];

    fn lower(form: &Places, path: &str, lasts: Option<Duration>, scenario: &mut Lowering<'_>) -> Vec<Draft> {
        let hit = scenario.hit_servers(form, path);
        vec![scenario.draft("reboot of", hit, |on| Reboot { on, takes: lasts.unwrap_or(USUAL) })]
    }
}
