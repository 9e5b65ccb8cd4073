use super::{Change, Effect};
use crate::engine::plan::Freeze;
use crate::engine::run::event::LifeChange;
use crate::host::sim::SimHost;
use crate::host::sim::nodes::holds::Hold;

impl Effect for Freeze {
    fn begin(&self, host: &mut SimHost, change: Change<'_>) {
        let Change { now, fault, cause, queue } = change;
        for id in &self.on {
            let machine = host.machine(*id);
            if !machine.powered || !machine.holds.begin(fault, Hold::Still, cause) {
                continue;
            }
            machine.frozen = Some(now);
            if let Some(runtime) = host.runtimes.get_mut(id) {
                runtime.freeze(now);
            }
            host.update_servers(now, *id, queue);
            for address in host.processes_on(*id) {
                SimHost::push_life(queue, now, address, LifeChange::Freeze, cause);
                host.fell_silent(now, address, cause, queue);
            }
        }
        host.update_api_reach(now);
    }

    fn end(&self, host: &mut SimHost, change: Change<'_>) {
        let Change { now, fault, cause, queue } = change;
        let mut thawed = self.on.clone();
        thawed.retain(|machine| host.machine(*machine).holds.end(now, fault, Hold::Still));
        if thawed.is_empty() {
            return;
        }
        for machine in &thawed {
            host.thaw(now, *machine, cause, queue);
        }
        host.update_api_reach(now);
        host.send_held_messages(now, |_, machine| thawed.contains(&machine), queue);
    }
}
