use clustersim_base::{Cause, Time};
use clustersim_protocol::wire::Address;

use super::{Change, Effect};
use crate::engine::Queue;
use crate::engine::plan::DiskFull;
use crate::engine::run::event::LifeChange;
use crate::host::sim::SimHost;
use crate::host::sim::nodes::holds::Hold;

impl Effect for DiskFull {
    fn begin(&self, host: &mut SimHost, change: Change<'_>) {
        let Change { now, fault, cause, queue } = change;
        host.full_disks.insert(fault, cause);
        for machine in &self.on {
            host.machine(*machine).disk.fill(fault);
            let is_powered = host.machine(*machine).powered;
            if let Some(runtime) = host.runtimes.get_mut(machine) {
                runtime.set_full(Some(cause));
                if is_powered {
                    runtime.report_full_disk(now);
                }
            }
            host.arm_runtime(*machine, queue);
        }
    }

    fn end(&self, host: &mut SimHost, change: Change<'_>) {
        let Change { now, fault, cause, queue } = change;
        host.full_disks.remove(&fault);
        for machine in &self.on {
            let disk = &mut host.machine(*machine).disk;
            disk.end_fill(fault);
            let other = disk.filled_by().first().copied();
            let still_full = other.map(|other| host.full_disks.get(&other).copied().unwrap_or_default());
            if let Some(runtime) = host.runtimes.get_mut(machine) {
                runtime.set_full(still_full);
            }
            for address in host.processes_on(*machine) {
                if host.process(address).holds.end(now, fault, Hold::Down) {
                    host.start(now, address, cause, queue);
                }
            }
        }
    }
}

impl SimHost {
    /// Ends a process that writes to a full disk. etcd exits if it cannot write its log
    /// (`server/storage/wal`: every caller calls `lg.Fatal`). The process is not restarted until
    /// there is free space, because each start would fail.
    pub(in crate::host) fn end_for_lack_of_space(&mut self, now: Time, address: Address, queue: &mut Queue) {
        let machine = self.process(address).machine;
        let faults: Vec<u32> = self.machine(machine).disk.filled_by().to_vec();
        let mut first = Cause::NONE;
        for fault in faults {
            let cause = self.full_disks.get(&fault).copied().unwrap_or_default();
            first = first.or(cause);
            let holds = &mut self.process(address).holds;
            if !holds.is_held_by(fault, Hold::Down) {
                holds.begin(fault, Hold::Down, cause);
            }
        }
        SimHost::push_life(queue, now, address, LifeChange::Stop, first);
    }
}
