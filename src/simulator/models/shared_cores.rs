//! The cores of a test host that runs all components of a cluster. A step of an actor takes no
//! time, so the CPU time for a message passes before the message arrives.
//!
//! A component handles one message at a time, and all of them together get no more than the cores.
//! They compete for those like one thread for each core, and each operation of the container
//! runtime like one more.

use clustersim_base::{Duration, Map, Time};
use clustersim_protocol::wire::Address;
use serde::{Deserialize, Serialize};

/// The mean CPU time that a component spends for each message that it gets, in nanoseconds.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MessageTimes {
    pub etcd: u64,
    pub api_server: u64,
    /// The controller manager, the scheduler, the kubelets and all other clients.
    pub others: u64,
}

impl MessageTimes {
    pub fn of(&mut self, component: Address) -> &mut u64 {
        if matches!(component, Address::Etcd(_)) {
            &mut self.etcd
        } else if matches!(component, Address::Api(_)) {
            &mut self.api_server
        } else {
            &mut self.others
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub struct HostCpu {
    /// At least 1.
    pub cores: u64,
    pub per_message: MessageTimes,
}

#[derive(Clone)]
pub struct SharedCores {
    cpu: HostCpu,
    /// When the cores, and each component, will have handled all messages so far.
    free_at: Time,
    components: Map<Address, Time>,
}

impl SharedCores {
    pub fn new(cpu: HostCpu) -> SharedCores {
        SharedCores { cpu, free_at: Time::ZERO, components: Map::default() }
    }

    /// Queues a message while `operations` of the container runtime are under way. Returns when it
    /// has been handled, and for how long it takes the cores away from those operations.
    pub fn handle(&mut self, now: Time, to: Address, operations: u64) -> (Time, Duration) {
        let (cores, length) = (self.cpu.cores, Duration::from_nanos(*self.cpu.per_message.of(to)));
        let of_all_cores = length.scale(1, cores);
        self.free_at = self.free_at.max(now) + of_all_cores.scale(cores.saturating_add(operations), cores);
        let own = self.components.entry(to).or_default();
        *own = self.free_at.max(now.max(*own) + length.scale((operations + 1).max(cores), cores));
        (*own, of_all_cores.scale(operations.min(cores), cores))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_waits_for_its_component_and_for_the_cores() {
        let ends = |receivers: &[u32], operations| {
            let per_message = MessageTimes { others: 10, ..MessageTimes::default() };
            let mut cores = SharedCores::new(HostCpu { cores: 2, per_message });
            let handled = receivers.iter().map(|to| cores.handle(Time::ZERO, Address::Traffic(*to), operations));
            Vec::from_iter(handled.map(|(at, taken)| (at.nanos(), taken.nanos())))
        };
        assert_eq!(ends(&[1, 1], 0), [(10, 0), (20, 0)]);
        assert_eq!(ends(&[1, 2, 3, 4], 0), [(10, 0), (10, 0), (15, 0), (20, 0)]);
        assert_eq!(ends(&[1, 2], 1), [(10, 2), (14, 2)]);
        assert_eq!(ends(&[1], 3), [(20, 5)]);
    }
}
