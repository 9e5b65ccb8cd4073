use super::{Change, Effect};
use crate::engine::plan::RouteLoss;
use crate::host::sim::SimHost;

impl Effect for RouteLoss {
    fn begin(&self, host: &mut SimHost, change: Change<'_>) {
        for id in &self.on {
            host.remove_routes(*id, change.fault, change.cause);
        }
    }

    fn end(&self, host: &mut SimHost, change: Change<'_>) {
        host.restore_routes(change.fault);
        host.send_held_messages(change.now, |_, _| false, change.queue);
    }
}
