use clustersim_protocol::wire::Address;

use super::{Change, Effect};
use crate::engine::plan::Kill;
use crate::engine::run::event::LifeChange;
use crate::host::sim::SimHost;
use crate::host::sim::nodes::holds::Hold;

impl Effect for Kill {
    fn begin(&self, host: &mut SimHost, change: Change<'_>) {
        kill(host, self.on.named(), change);
    }

    fn end(&self, host: &mut SimHost, change: Change<'_>) {
        start_again(host, self.on.named(), change);
    }
}

pub(super) fn kill(host: &mut SimHost, processes: &[Address], change: Change<'_>) {
    for address in processes {
        let machine = host.process(*address).machine;
        let is_frozen = host.machine(machine).frozen.is_some();
        let process = host.process(*address);
        process.holds.begin(change.fault, Hold::Down, change.cause);
        if is_frozen {
            process.condemned = true;
        } else {
            SimHost::push_life(change.queue, change.now, *address, LifeChange::Stop, change.cause);
        }
    }
}

pub(super) fn start_again(host: &mut SimHost, processes: &[Address], change: Change<'_>) {
    for address in processes {
        if host.process(*address).holds.end(change.now, change.fault, Hold::Down) {
            host.start(change.now, *address, change.cause, change.queue);
        }
    }
}
