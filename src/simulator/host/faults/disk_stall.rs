use super::{Change, Effect};
use crate::engine::plan::DiskStall;
use crate::engine::run::event::HostEvent;
use crate::host::sim::SimHost;

impl Effect for DiskStall {
    fn begin(&self, host: &mut SimHost, change: Change<'_>) {
        for id in &self.on {
            host.machine(*id).disk.stall(change.fault);
            if let Some(runtime) = host.runtimes.get_mut(id) {
                runtime.stall(change.now);
            }
        }
    }

    fn end(&self, host: &mut SimHost, change: Change<'_>) {
        let Change { now, fault, queue, .. } = change;
        for id in &self.on {
            let machine = host.machine(*id);
            machine.disk.end_stall(fault);
            if machine.disk.is_stalled() {
                continue;
            }
            for (sync, cause) in std::mem::take(&mut machine.waiting) {
                let done = host.machine(*id).disk.sync(now);
                SimHost::push_host(queue, done, HostEvent::Synced(sync), cause);
            }
            if let Some(runtime) = host.runtimes.get_mut(id) {
                runtime.end_stall(now);
            }
            host.arm_runtime(*id, queue);
        }
    }
}
