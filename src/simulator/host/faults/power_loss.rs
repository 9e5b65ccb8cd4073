use super::{Change, Effect};
use crate::engine::plan::PowerLoss;
use crate::host::sim::SimHost;

impl Effect for PowerLoss {
    fn begin(&self, host: &mut SimHost, change: Change<'_>) {
        for machine in &self.on {
            host.power_off(change.now, change.fault, *machine, false, change.cause, change.queue);
        }
    }

    fn end(&self, host: &mut SimHost, change: Change<'_>) {
        for machine in &self.on {
            host.power_on(change.now, change.fault, *machine, change.cause, change.queue);
        }
    }
}
