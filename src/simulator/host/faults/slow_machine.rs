use clustersim_base::Duration;
use clustersim_protocol::wire::MachineId;

use super::{Change, Effect};
use crate::engine::plan::SlowMachine;
use crate::host::sim::{SimHost, Slowdown};
use crate::models::distribution::Distribution;

/// The assumed size of each message on a slow network interface (our choice). Most messages are
/// objects of 1 to 3 kB or smaller heartbeats.
const MESSAGE_BYTES: u64 = 1_500;

impl Effect for SlowMachine {
    fn begin(&self, host: &mut SimHost, change: Change<'_>) {
        for machine in &self.on {
            let (cpu_milli, network_milli) = (self.cpu_milli, self.network_milli);
            let slowdown = Slowdown { fault: change.fault, cause: change.cause, cpu_milli, network_milli };
            host.machine(*machine).slowed.push(slowdown);
            host.update_speeds(change.now, *machine, change.queue);
        }
        if self.network_milli < 1000 {
            self.slow_messages(host, change.fault);
        }
    }

    fn end(&self, host: &mut SimHost, change: Change<'_>) {
        host.links.end(change.fault);
        for machine in &self.on {
            host.machine(*machine).slowed.retain(|slowdown| slowdown.fault != change.fault);
            host.update_speeds(change.now, *machine, change.queue);
        }
    }
}

impl SlowMachine {
    /// Delays each message to or from these machines by its transmission time on their slow network
    /// interfaces.
    fn slow_messages(&self, host: &mut SimHost, fault: u32) {
        let all: Vec<MachineId> = (0..host.machines.len() as u32).map(MachineId).collect();
        for machine in &self.on {
            let usual = u128::from(host.machines[machine.0 as usize].bandwidth);
            let rate = (usual * u128::from(self.network_milli) / 1000).max(1);
            let takes = u128::from(MESSAGE_BYTES) * 1_000_000_000 / rate;
            let takes = Distribution::Constant(Duration::from_nanos(u64::try_from(takes).unwrap_or(u64::MAX)));
            let others: Vec<MachineId> = all.iter().copied().filter(|other| other != machine).collect();
            host.links.add_slow(fault, &[*machine], &others, takes, 0.0);
        }
    }
}
