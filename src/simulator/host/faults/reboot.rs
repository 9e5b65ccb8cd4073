use super::{Change, Effect};
use crate::engine::plan::Reboot;
use crate::host::sim::SimHost;

impl Effect for Reboot {
    fn begin(&self, host: &mut SimHost, change: Change<'_>) {
        let Change { now, fault, cause, queue } = change;
        for machine in &self.on {
            // A machine without power does not restart.
            if host.machine(*machine).powered {
                host.reboot(now, fault, *machine, self.takes, cause, queue);
            }
        }
    }

    fn end(&self, _host: &mut SimHost, _change: Change<'_>) {}
}
