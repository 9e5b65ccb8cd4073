use clustersim_base::Order;

use super::{Change, Effect};
use crate::engine::plan::ContainerCrash;
use crate::host::sim::SimHost;

impl Effect for ContainerCrash {
    fn begin(&self, host: &mut SimHost, change: Change<'_>) {
        let mut victims = Vec::new();
        for (machine, runtime) in host.runtimes.iter() {
            for (identity, container) in runtime.running(&self.on.namespace, &self.on.workload) {
                victims.push((identity.pod.clone(), machine, container.clone()));
            }
        }
        victims.order();
        for (_, machine, container) in victims.into_iter().take(self.on.count.unwrap_or(u64::MAX) as usize) {
            if let Some(runtime) = host.runtimes.get_mut(&machine) {
                runtime.crash(change.now, change.cause, &container, self.exit_code, self.oom_killed);
            }
            host.arm_runtime(machine, change.queue);
        }
    }

    fn end(&self, _host: &mut SimHost, _change: Change<'_>) {}
}
