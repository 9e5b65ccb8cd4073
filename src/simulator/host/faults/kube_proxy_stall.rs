use super::{Change, Effect};
use crate::engine::plan::KubeProxyStall;
use crate::host::sim::SimHost;

impl Effect for KubeProxyStall {
    fn begin(&self, host: &mut SimHost, change: Change<'_>) {
        for id in &self.on {
            host.stall_proxy(change.now, *id, change.fault, change.cause);
        }
    }

    fn end(&self, host: &mut SimHost, change: Change<'_>) {
        host.resume_proxies(change.fault);
    }
}
