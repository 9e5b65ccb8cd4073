use clustersim_base::random::Seed;
use clustersim_base::{Cause, Duration, Stream, Time};

use super::{Change, Effect};
use crate::engine::Queue;
use crate::engine::plan::{Flap, Link, Partition};
use crate::engine::run::event::HostEvent;
use crate::host::sim::SimHost;
use crate::host::sim::nodes::holds::Hold;

/// A partition that repeatedly begins and ends.
#[derive(Clone)]
pub struct Flapping {
    partition: Partition,
    flap: Flap,
    is_cut: bool,
    cause: Cause,
    stream: Stream,
}

/// The minimum time between two changes of a flapping partition.
const SHORTEST: Duration = Duration::from_millis(1);

impl Effect for Partition {
    fn begin(&self, host: &mut SimHost, change: Change<'_>) {
        let Change { now, fault, cause, queue } = change;
        cut(host, self, Change { now, fault, cause, queue });
        if let Some(flap) = &self.flap {
            let mut stream = Seed(host.plan.seed).stream(&format!("flapping partition {fault}"));
            let stays = flap.down.sample(&mut stream).max(SHORTEST);
            let (partition, flap) = (self.clone(), flap.clone());
            host.flaps.insert(fault, Flapping { partition, flap, is_cut: true, cause, stream });
            SimHost::push_host(queue, now + stays, HostEvent::Flap(fault), cause);
        }
    }

    /// If a flapping partition is currently healed, this only stops its further changes.
    fn end(&self, host: &mut SimHost, change: Change<'_>) {
        host.flaps.remove(&change.fault);
        connect(host, self, change.now, change.fault, change.queue);
    }
}

fn cut(host: &mut SimHost, partition: &Partition, change: Change<'_>) {
    let Change { now, fault, cause, queue } = change;
    let Link { from, to } = &partition.on;
    host.links.add_cut(fault, from, to, partition.one_way, cause);
    if partition.registries {
        host.cut_off_registries(Change { now, fault, cause, queue }, from);
    }
    for machine in from.iter().chain(to) {
        host.machine(*machine).holds.begin(fault, Hold::Cut, cause);
    }
    host.update_api_reach(now);
    host.check_isolation(now, queue);
    for conn in host.connections.all() {
        let Some(connection) = host.connections.get(conn) else { continue };
        let (a, b) = (connection.ends[0].machine, connection.ends[1].machine);
        if host.links.cut(a, b).or(host.links.cut(b, a)).is_some() {
            host.connections.get(conn).expect("the connection exists").fall_silent(cause);
            host.queue_keep_alives(now, conn, queue);
        }
    }
}

fn connect(host: &mut SimHost, partition: &Partition, now: Time, fault: u32, queue: &mut Queue) {
    let link = &partition.on;
    host.links.end(fault);
    if partition.registries {
        host.cut_off_registries(Change { now, fault, cause: Cause::NONE, queue }, &[]);
    }
    for machine in link.from.iter().chain(&link.to) {
        host.machine(*machine).holds.end(now, fault, Hold::Cut);
    }
    host.update_api_reach(now);
    host.check_isolation(now, queue);
    host.send_held_messages(now, |_, _| false, queue);
}

/// Begins or ends a flapping partition, unless its fault has ended.
pub fn flap(host: &mut SimHost, now: Time, fault: u32, queue: &mut Queue) {
    let Some(mut flapping) = host.flaps.remove(&fault) else { return };
    flapping.is_cut = !flapping.is_cut;
    let cause = flapping.cause;
    let stays = if flapping.is_cut {
        cut(host, &flapping.partition, Change { now, fault, cause, queue: &mut *queue });
        &flapping.flap.down
    } else {
        connect(host, &flapping.partition, now, fault, queue);
        &flapping.flap.up
    };
    let stays = stays.sample(&mut flapping.stream).max(SHORTEST);
    SimHost::push_host(queue, now + stays, HostEvent::Flap(fault), cause);
    host.flaps.insert(fault, flapping);
}
