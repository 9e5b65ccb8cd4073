use super::{Change, Effect};
use crate::engine::plan::Pause;
use crate::engine::run::event::LifeChange;
use crate::host::sim::SimHost;
use crate::host::sim::nodes::holds::Hold;

impl Effect for Pause {
    fn begin(&self, host: &mut SimHost, change: Change<'_>) {
        for address in self.on.named() {
            let process = host.process(*address);
            // A process that is down can't be stopped.
            if process.up && process.holds.begin(change.fault, Hold::Still, change.cause) {
                SimHost::push_life(change.queue, change.now, *address, LifeChange::Freeze, change.cause);
                host.fell_silent(change.now, *address, change.cause, change.queue);
            }
        }
    }

    fn end(&self, host: &mut SimHost, change: Change<'_>) {
        let Change { now, fault, cause, queue } = change;
        let mut resumed = self.on.named().to_vec();
        resumed.retain(|address| host.process(*address).holds.end(now, fault, Hold::Still));
        if resumed.is_empty() {
            return;
        }
        for address in &resumed {
            let machine = host.process(*address).machine;
            if host.machine(machine).frozen.is_none() {
                SimHost::push_life(queue, now, *address, LifeChange::Thaw, cause);
            }
        }
        host.send_held_messages(now, |address, _| resumed.contains(&address), queue);
        for address in resumed {
            host.queue_health_check(now, address, queue);
        }
    }
}
