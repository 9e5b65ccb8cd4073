use clustersim_protocol::wire::Address;

use super::{Change, Effect};
use crate::engine::plan::DiskCorrupt;
use crate::host::sim::SimHost;

impl Effect for DiskCorrupt {
    fn begin(&self, host: &mut SimHost, _change: Change<'_>) {
        for machine in &self.on {
            for address in host.processes_on(*machine) {
                if matches!(address, Address::Etcd(_)) {
                    host.storage.corrupt(address, self.record);
                }
            }
        }
    }

    fn end(&self, _host: &mut SimHost, _change: Change<'_>) {}
}
