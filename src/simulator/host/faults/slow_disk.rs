use super::{Change, Effect};
use crate::engine::plan::SlowDisk;
use crate::host::sim::SimHost;

impl Effect for SlowDisk {
    fn begin(&self, host: &mut SimHost, change: Change<'_>) {
        for machine in &self.on {
            host.machine(*machine).disk.add_extra(change.fault, self.latency.clone());
        }
    }

    fn end(&self, host: &mut SimHost, change: Change<'_>) {
        for machine in &self.on {
            host.machine(*machine).disk.end_extra(change.fault);
        }
    }
}
