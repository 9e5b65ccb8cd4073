use super::{Change, Effect};
use crate::engine::plan::RegistrySlow;
use crate::host::sim::SimHost;
use crate::models::registry::Trouble;

impl Effect for RegistrySlow {
    fn begin(&self, host: &mut SimHost, change: Change<'_>) {
        host.update_registry(change, &self.on, Some(Trouble::Slow(self.bandwidth)));
    }

    fn end(&self, host: &mut SimHost, change: Change<'_>) {
        host.update_registry(change, &self.on, None);
    }
}
