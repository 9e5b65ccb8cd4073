use super::{Change, Effect};
use crate::engine::plan::RegistryDown;
use crate::host::sim::SimHost;
use crate::models::registry::Trouble;

impl Effect for RegistryDown {
    fn begin(&self, host: &mut SimHost, change: Change<'_>) {
        host.update_registry(change, &self.on, Some(Trouble::Down));
    }

    fn end(&self, host: &mut SimHost, change: Change<'_>) {
        host.update_registry(change, &self.on, None);
    }
}
