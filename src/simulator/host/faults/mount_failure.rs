use super::{Change, Effect};
use crate::engine::plan::MountFailure;
use crate::host::sim::SimHost;
use crate::models::container_engine::mounts::BrokenMounts;

impl Effect for MountFailure {
    fn begin(&self, host: &mut SimHost, Change { fault, cause, .. }: Change<'_>) {
        for id in &self.on {
            if let Some(runtime) = host.runtimes.get_mut(id) {
                runtime.break_mounts(BrokenMounts { fault, cause, hangs: self.hangs, only_claims: self.only_claims });
            }
        }
    }

    fn end(&self, host: &mut SimHost, Change { now, fault, cause, queue }: Change<'_>) {
        for id in &self.on {
            if let Some(runtime) = host.runtimes.get_mut(id) {
                runtime.repair_mounts(now, fault, cause);
                host.arm_runtime(*id, queue);
            }
        }
    }
}
