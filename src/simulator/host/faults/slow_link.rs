use super::{Change, Effect};
use crate::engine::plan::SlowLink;
use crate::host::sim::SimHost;

impl Effect for SlowLink {
    fn begin(&self, host: &mut SimHost, change: Change<'_>) {
        host.links.add_slow(change.fault, &self.on.from, &self.on.to, self.latency.clone(), self.loss);
    }

    fn end(&self, host: &mut SimHost, change: Change<'_>) {
        host.links.end(change.fault);
    }
}
