use super::kill::{kill, start_again};
use super::{Change, Effect};
use crate::engine::plan::KubeletDown;
use crate::host::sim::SimHost;

impl Effect for KubeletDown {
    fn begin(&self, host: &mut SimHost, change: Change<'_>) {
        kill(host, self.on.named(), change);
    }

    fn end(&self, host: &mut SimHost, change: Change<'_>) {
        start_again(host, self.on.named(), change);
    }
}
