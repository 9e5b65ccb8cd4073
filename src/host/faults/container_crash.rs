use super::{Change, Effect, RealEffect};
use crate::base::Cause;
use crate::engine::plan::ContainerCrash;
use crate::host::real::payload;
use crate::host::real::runtime::Specs;
use crate::host::real::supervisor::Supervisor;
use crate::host::sim::SimHost;

impl Effect for ContainerCrash {
    fn begin(&self, host: &mut SimHost, change: Change<'_>) {
        let mut victims = Vec::new();
        for (machine, runtime) in host.runtimes.iter() {
            for (identity, container) in runtime.running(&self.on.namespace, &self.on.workload) {
                victims.push((identity.pod.clone(), machine, container.clone()));
            }
        }
        victims.sort();
        for (_, machine, container) in victims.into_iter().take(self.on.count.unwrap_or(u64::MAX) as usize) {
            if let Some(runtime) = host.runtimes.get_mut(&machine) {
                runtime.crash(change.now, change.cause, &container, self.exit_code, self.oom_killed);
            }
            host.arm_runtime(machine, change.queue);
        }
    }

    fn end(&self, _host: &mut SimHost, _change: Change<'_>) {}

    fn real(&self) -> Option<&dyn RealEffect> {
        Some(self)
    }
}

impl RealEffect for ContainerCrash {
    fn begin(&self, cluster: &mut Supervisor, _fault: usize, cause: Cause) {
        let order = if self.oom_killed { payload::EXHAUST.to_owned() } else { payload::exit_order(self.exit_code) };
        cluster.runtime.crash(&self.on.namespace, &self.on.workload, self.on.count, &order, cause);
    }

    fn refused(&self, containers: &Specs) -> Option<&'static str> {
        let has_limits = containers.all_limit_memory(&self.on.namespace, &self.on.workload);
        (self.oom_killed && !has_limits).then_some("its containers need memory limits to run out of memory")
    }
}
