use super::{Change, Effect};
use crate::engine::plan::RegistryUnauthorized;
use crate::host::sim::SimHost;
use crate::models::registry::Trouble;

impl Effect for RegistryUnauthorized {
    fn begin(&self, host: &mut SimHost, change: Change<'_>) {
        host.update_registry(change, &self.on, Some(Trouble::Unauthorized));
    }

    fn end(&self, host: &mut SimHost, change: Change<'_>) {
        host.update_registry(change, &self.on, None);
    }
}
