//! The latencies of a container runtime.

use std::sync::Arc;

use clustersim_base::Duration;

use crate::models::distribution::Distribution;
use crate::models::presets;
use crate::models::shared_daemon::Sharing;

/// How long a container runtime takes for each operation. The defaults are in `presets`.
#[derive(Clone, Debug, PartialEq)]
pub struct RuntimeTimes {
    pub sandbox: Distribution,
    pub create: Distribution,
    pub start: Distribution,
    pub stop: Distribution,
    pub remove: Distribution,
    pub probe: Distribution,
    /// From the end of a process until the daemon reports it.
    pub exit: Distribution,
    /// Set if all machines share one daemon, which slows down when it works on several operations
    /// at once.
    pub sharing: Option<Arc<Sharing>>,
}

impl Default for RuntimeTimes {
    fn default() -> RuntimeTimes {
        RuntimeTimes {
            sandbox: presets::sandbox(),
            create: presets::create(),
            start: presets::start(),
            stop: presets::engine_stop(),
            remove: presets::engine_remove(),
            probe: presets::probe(),
            exit: Distribution::Constant(Duration::ZERO),
            sharing: None,
        }
    }
}
