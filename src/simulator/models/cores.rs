//! The cores of a machine: how long [`Work`] takes, including the time in the queue.
//!
//! Each piece of work occupies one core. Work waits for a free core, first in, first out. The end
//! of a request is therefore known when it arrives, and [`Cores::request`] returns it. Containers
//! and the container runtime don't queue here, but the same speed applies to them
//! ([`Cores::stretch`]).

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use clustersim_base::{Duration, Time};
use clustersim_protocol::wire::Work;

/// How long each kind of work takes: a base, plus a time per node, object or byte.
#[derive(Clone, Debug, PartialEq)]
pub struct WorkTimes {
    pub cycle_base: Duration,
    pub cycle_node: Duration,
    pub list_base: Duration,
    pub list_object: Duration,
    pub apply_base: Duration,
    /// Nanoseconds per 1,000 bytes.
    pub apply_nanos_per_kilobyte: u64,
    pub monitor_base: Duration,
    pub monitor_node: Duration,
    /// Bytes per second.
    pub defragmentation: u64,
}

impl Default for WorkTimes {
    fn default() -> WorkTimes {
        WorkTimes {
            // 1.35 ms at 5,000 nodes. This is the middle of the 1.2 to 1.5 ms that correspond to
            // 680 to 810 pods/s (kubernetes/kubernetes,
            // `test/integration/scheduler_perf/misc/performance-config.yaml`).
            cycle_base: Duration::from_micros(100),
            cycle_node: Duration::from_nanos(250),
            // Encoding and copying an object of 1 to 3 kB (our choice). A list of 150,000 pods
            // takes 1.5 s.
            list_base: Duration::from_micros(200),
            list_object: Duration::from_micros(10),
            // One bbolt transaction with its pages (our choice). A pod of 2 kB takes 60 us.
            apply_base: Duration::from_micros(50),
            apply_nanos_per_kilobyte: 5_000,
            // Reading a Node and its Lease from the informer cache (our choice). 5,000 nodes take
            // 25 ms.
            monitor_base: Duration::from_micros(50),
            monitor_node: Duration::from_micros(5),
            // 2.1 GB in use took 17 to 21 s on a cloud disk (gardener/etcd-backup-restore#1061).
            defragmentation: 110_000_000,
        }
    }
}

impl WorkTimes {
    /// The times on a machine whose disk has this usual latency of an fsync.
    pub fn with_disk(fsync: Duration) -> WorkTimes {
        // With a local disk, etcd 3.7.4 was bound by its CPU, and rewrote 300 MB per second.
        let usual = WorkTimes::default();
        if fsync < Duration::from_micros(500) { WorkTimes { defragmentation: 300_000_000, ..usual } } else { usual }
    }

    pub fn of(&self, work: Work) -> Duration {
        match work {
            Work::SchedulingCycle { nodes } => self.cycle_base + self.cycle_node * u64::from(nodes),
            Work::List { objects } => self.list_base + self.list_object * u64::from(objects),
            Work::Apply { bytes } => {
                self.apply_base + Duration::from_nanos(u64::from(bytes) * self.apply_nanos_per_kilobyte / 1000)
            }
            Work::MonitorPass { nodes } => self.monitor_base + self.monitor_node * u64::from(nodes),
            Work::Shared { cpu } => cpu,
            Work::Defragment { kilobytes } => {
                Duration::from_secs(1_000).scale(u64::from(kilobytes), self.defragmentation)
            }
        }
    }
}

/// The cores of one machine and the work that they are doing.
#[derive(Clone, Debug)]
pub struct Cores {
    times: WorkTimes,
    /// When each core will be free.
    free_at: BinaryHeap<Reverse<Time>>,
    /// The speed in thousandths. 300 models a machine that has become slow (our choice; Gunawi et
    /// al., FAST 2018, report such hardware).
    speed_milli: u64,
}

impl Cores {
    pub fn new(cores: u32, times: WorkTimes) -> Cores {
        Cores { times, free_at: (0..cores.max(1)).map(|_| Reverse(Time::ZERO)).collect(), speed_milli: 1000 }
    }

    /// Queues work and returns when it will be done.
    pub fn request(&mut self, now: Time, work: Work) -> Time {
        let Reverse(free) = self.free_at.pop().expect("a machine has at least one core");
        let ends = free.max(now) + self.stretch(self.times.of(work));
        self.free_at.push(Reverse(ends));
        ends
    }

    /// Converts a duration at full speed to one at the current speed.
    pub fn stretch(&self, takes: Duration) -> Duration {
        takes.scale(1000, self.speed_milli.max(1))
    }

    /// Sets the speed of work that is requested from now on. 1000 is the normal speed.
    pub fn set_speed_milli(&mut self, speed_milli: u64) {
        self.speed_milli = speed_milli;
    }

    /// The machine was restarted: all work is gone.
    pub fn reset(&mut self) {
        let cores = self.free_at.len();
        self.free_at = (0..cores).map(|_| Reverse(Time::ZERO)).collect();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn work_waits_for_a_free_core() {
        let pass = Work::MonitorPass { nodes: 1990 };
        let mut cores = Cores::new(2, WorkTimes::default());
        let ends: Vec<u64> =
            [0, 0, 0, 0, 100].map(|at| cores.request(Time::from_millis(at), pass).nanos() / 1_000_000).into();
        assert_eq!(ends, [10, 10, 20, 20, 110]);
        cores.set_speed_milli(500);
        assert_eq!(cores.request(Time::from_secs(1), pass), Time::from_millis(1_020));
    }

    #[test]
    fn a_scheduling_cycle_over_5000_nodes_matches_the_published_throughput() {
        let takes = WorkTimes::default().of(Work::SchedulingCycle { nodes: 5_000 });
        assert!((Duration::from_micros(1_200)..=Duration::from_micros(1_500)).contains(&takes), "{takes}");
        for work in [Work::List { objects: 0 }, Work::Apply { bytes: 0 }, Work::MonitorPass { nodes: 0 }] {
            assert!(WorkTimes::default().of(work) > Duration::ZERO);
        }
    }
}
