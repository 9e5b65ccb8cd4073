use super::{Change, Effect};
use crate::engine::plan::UnreliableLink;
use crate::host::sim::SimHost;

impl Effect for UnreliableLink {
    fn begin(&self, host: &mut SimHost, change: Change<'_>) {
        host.links.add_unreliable(change.fault, &self.on.from, &self.on.to, self.how.clone());
    }

    fn end(&self, host: &mut SimHost, change: Change<'_>) {
        host.links.end(change.fault);
    }
}
