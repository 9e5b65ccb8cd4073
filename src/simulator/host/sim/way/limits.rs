//! The tables in which the kernel keeps a connection for a while after its end: the connection
//! tracking of a node, and the local ports of a pod. An entry counts from the connection's start.

use std::collections::VecDeque;

use clustersim_base::{Cause, Duration, Map, Name, Time};
use clustersim_objects::pod::PodIp;
use clustersim_protocol::wire::MachineId;
use clustersim_protocol::wire::blockage::Blockage;
use clustersim_protocol::wire::reasons::Setback;

use super::{Sender, Stop, Walk};

/// The default of `nf_conntrack_tcp_timeout_time_wait`.
const TRACKED_FOR: Duration = Duration::from_secs(120);
/// `TCP_TIMEWAIT_LEN` of Linux.
const TIME_WAIT: Duration = Duration::from_secs(60);

#[derive(Clone, Default)]
pub(super) struct Tracked {
    of_nodes: Map<MachineId, Table>,
    /// A pod can use each port once for each destination.
    of_pods: Map<(PodIp, Name), Table>,
}

#[derive(Clone, Default)]
struct Table {
    /// The second in which entries end, and their number. The earliest comes first.
    ends: VecDeque<(Time, u64)>,
    entries: u64,
}

impl Table {
    fn is_full(&mut self, now: Time, most: u64) -> bool {
        while let Some((_, count)) = self.ends.pop_front_if(|(end, _)| *end <= now) {
            self.entries -= count;
        }
        self.entries >= most
    }

    fn add(&mut self, end: Time) {
        self.entries += 1;
        match self.ends.back_mut().filter(|(last, _)| *last == end.truncate_to_second()) {
            Some((_, count)) => *count += 1,
            None => self.ends.push_back((end.truncate_to_second(), 1)),
        }
    }
}

impl Walk<'_> {
    pub(super) fn has_limits(&self) -> bool {
        let networking = &self.host.plan.networking;
        networking.connections_per_node.or(networking.connections_per_pod).is_some()
    }

    /// Enters a new connection to `host` in the tables, unless one is full. `there` is the machine
    /// of the pod that gets it.
    pub(super) fn track(&mut self, from: Sender, host: &Name, there: Option<MachineId>) -> Result<(), Stop> {
        let (networking, now, tracked) = (&self.host.plan.networking, self.now, &mut self.memory.tracked);
        let mut ports = None;
        if let Some((pod, most)) = from.pod.zip(networking.connections_per_pod)
            && ports.insert(tracked.of_pods.entry((pod, host.clone())).or_default()).is_full(now, most)
        {
            return Err(Stop::refused(Cause::NONE, Setback::Blocked(Box::new(Blockage::NoLocalPort { ports: most }))));
        }
        if let Some(most) = networking.connections_per_node {
            let machines = [Some(from.machine), there.filter(|there| *there != from.machine)].into_iter().flatten();
            let nodes = machines.filter_map(|machine| Some((machine, &self.host.way.nodes.get(&machine)?.0)));
            if let Some((_, node)) =
                nodes.clone().find(|it| tracked.of_nodes.entry(it.0).or_default().is_full(now, most))
            {
                return Err(Stop::dropped(Cause::NONE, Blockage::TableFull { node: node.clone(), entries: most }));
            }
            nodes.for_each(|(machine, _)| tracked.of_nodes.entry(machine).or_default().add(now + TRACKED_FOR));
        }
        ports.into_iter().for_each(|ports| ports.add(now + TIME_WAIT));
        Ok(())
    }
}
