//! A machine's disk: a queue of fsyncs, and the data that survives a power loss.
//!
//! Syncs are processed one at a time, first in, first out. The end of a request is therefore known
//! when it arrives: [`Disk::sync`] returns it, and no wake is needed. Writes go to the page cache
//! and take no time. A sync covers every write before it. Disks may also stall now and then for
//! seconds ([`StallPattern`]), and faults may make them slower.
//!
//! Invariant: syncs end in the order in which they were requested.

use std::collections::VecDeque;
use std::ops::Range;

use clustersim_base::{Duration, Stream, Time};

use super::distribution::Distribution;

/// The disk of one machine: the latency of its syncs, its stalls, and the faults that affect it.
#[derive(Clone)]
pub struct Disk {
    fsync: Distribution,
    stream: Stream,
    /// When the last queued sync will be done.
    free_at: Time,
    /// Latency that faults add to each fsync, by the fault's number in the plan.
    extra: Vec<(u32, Distribution)>,
    stalls: Option<Stalls>,
    /// The faults that stop all syncs, and those that fill the disk, by their numbers in the plan.
    stalled: Vec<u32>,
    full: Vec<u32>,
}

/// How often and for how long disks stall.
#[derive(Clone, Debug, PartialEq)]
pub struct StallPattern {
    /// The mean time from the end of a stall to the beginning of the next.
    pub mean_interval: Duration,
    pub lasts: Distribution,
}

/// Stalls as a Poisson process. Each stall is drawn when the disk reaches it.
#[derive(Clone)]
pub struct Stalls {
    pattern: StallPattern,
    stream: Stream,
    next: Time,
}

impl Disk {
    pub fn new(fsync: Distribution, stream: Stream) -> Disk {
        Disk {
            fsync,
            stream,
            free_at: Time::ZERO,
            extra: Vec::new(),
            stalls: None,
            stalled: Vec::new(),
            full: Vec::new(),
        }
    }

    pub fn with_stalls(self, stalls: Option<Stalls>) -> Disk {
        Disk { stalls, ..self }
    }

    /// Queues a sync and returns when it will be done.
    pub fn sync(&mut self, now: Time) -> Time {
        let mut takes = self.fsync.sample(&mut self.stream);
        for (_, extra) in &self.extra {
            takes += extra.sample(&mut self.stream);
        }
        let begins = now.max(self.free_at);
        self.free_at = match &mut self.stalls {
            None => begins + takes,
            Some(stalls) => stalls.stretch(begins, takes),
        };
        self.free_at
    }

    /// Adds latency to each fsync from now on. The latencies of several faults add up.
    pub fn add_extra(&mut self, fault: u32, extra: Distribution) {
        self.extra.push((fault, extra));
    }

    pub fn end_extra(&mut self, fault: u32) {
        self.extra.retain(|(number, _)| *number != fault);
    }

    /// Stops all syncs until the last fault of this kind ends. The caller must hold back syncs that
    /// are requested or in progress meanwhile.
    pub fn stall(&mut self, fault: u32) {
        self.stalled.push(fault);
    }

    pub fn end_stall(&mut self, fault: u32) {
        self.stalled.retain(|number| *number != fault);
    }

    pub fn is_stalled(&self) -> bool {
        !self.stalled.is_empty()
    }

    /// Makes all writes fail until the last fault of this kind ends.
    pub fn fill(&mut self, fault: u32) {
        self.full.push(fault);
    }

    pub fn end_fill(&mut self, fault: u32) {
        self.full.retain(|number| *number != fault);
    }

    pub fn filled_by(&self) -> &[u32] {
        &self.full
    }

    /// The machine lost power or was restarted, so all queued syncs are gone.
    pub fn reset(&mut self, now: Time) {
        self.free_at = now;
    }
}

impl Stalls {
    /// The stalls from `start` on. They have their own `stream`, so that they don't change other
    /// draws.
    pub fn new(pattern: StallPattern, start: Time, mut stream: Stream) -> Stalls {
        let next = start + exponential(pattern.mean_interval, &mut stream);
        Stalls { pattern, stream, next }
    }

    pub fn next_begins(&self) -> Time {
        self.next
    }

    /// Draws the next stall.
    pub fn take_next(&mut self) -> Range<Time> {
        let stall = self.next..self.next + self.pattern.lasts.sample(&mut self.stream);
        self.next = stall.end + exponential(self.pattern.mean_interval, &mut self.stream);
        stall
    }

    /// Returns when work that begins at `begins` and takes `takes` is done, including the stalls
    /// during that time.
    fn stretch(&mut self, begins: Time, takes: Duration) -> Time {
        let mut ends = begins + takes;
        while self.next < ends {
            let stall = self.take_next();
            // The stall may have begun while the disk was idle, so part of it may already be over.
            ends += stall.end.since(begins.max(stall.start));
        }
        ends
    }
}

fn exponential(mean: Duration, stream: &mut Stream) -> Duration {
    Duration::from_secs_f64(mean.as_secs_f64() * stream.exponential())
}

/// Records that have been written but are not durable yet. They survive if the process is killed,
/// because the page cache keeps them. A power loss leaves only a prefix.
#[derive(Clone, Debug)]
pub struct Unsynced<T> {
    records: VecDeque<T>,
    /// The number of records that have already become durable.
    durable: u64,
}

impl<T> Default for Unsynced<T> {
    fn default() -> Unsynced<T> {
        Unsynced { records: VecDeque::new(), durable: 0 }
    }
}

impl<T> Unsynced<T> {
    pub fn write(&mut self, record: T) {
        self.records.push_back(record);
    }

    /// A mark that covers everything written so far. Pass it to [`Unsynced::synced`] when the sync
    /// is done.
    pub fn mark(&self) -> u64 {
        self.durable + self.records.len() as u64
    }

    /// The sync with this mark is done. Removes and returns the records that are now durable, in
    /// order.
    pub fn synced(&mut self, mark: u64) -> impl Iterator<Item = T> + '_ {
        let count = mark.saturating_sub(self.durable).min(self.records.len() as u64);
        self.durable += count;
        self.records.drain(..count as usize)
    }

    /// The process was killed. Returns all records, because the page cache keeps them.
    pub fn process_killed(&mut self) -> impl Iterator<Item = T> + '_ {
        self.synced(u64::MAX)
    }

    /// Power is lost. Returns the records that had reached the disk, which are a prefix of random
    /// length, all lengths being equally likely. Also returns the record that was being written, if
    /// any; part of it may be on the disk.
    pub fn power_lost(&mut self, stream: &mut Stream) -> (Vec<T>, Option<T>) {
        let kept = stream.index(self.records.len() + 1);
        let survivors = self.records.drain(..kept).collect();
        self.durable += kept as u64;
        let torn = self.records.pop_front();
        self.records.clear();
        (survivors, torn)
    }
}

#[cfg(test)]
mod tests {
    use clustersim_base::random::Seed;

    use super::*;
    use crate::models::presets;

    fn constant(millis: u64) -> Disk {
        Disk::new(Distribution::Constant(Duration::from_millis(millis)), Seed(1).stream("disk"))
    }

    #[test]
    fn syncs_queue_and_end_in_their_order() {
        let mut disk = constant(10);
        let ends: Vec<Time> = [0, 0, 5, 40].map(|at| disk.sync(Time::from_millis(at))).into();
        assert_eq!(ends, [10, 20, 30, 50].map(Time::from_millis));
        disk.add_extra(0, Distribution::Constant(Duration::from_millis(3)));
        assert_eq!(disk.sync(Time::from_secs(1)), Time::from_millis(1_013));
        disk.add_extra(1, Distribution::Constant(Duration::from_millis(4)));
        assert_eq!(disk.sync(Time::from_millis(1_500)), Time::from_millis(1_517), "the latencies of two faults add up");
        disk.end_extra(0);
        disk.end_extra(1);
        assert_eq!(disk.sync(Time::from_secs(2)), Time::from_millis(2_010));
    }

    #[test]
    fn stalls_occur_about_once_a_day_and_delay_syncs() {
        let pattern = StallPattern { mean_interval: presets::DISK_STALL_INTERVAL, lasts: presets::disk_stall() };
        let mut disk = constant(1).with_stalls(Some(Stalls::new(pattern, Time::ZERO, Seed(3).stream("stalls"))));
        // One sync every 100 ms for 20 days.
        let late = (0..20 * 864_000u64).filter(|n| {
            let now = Time::from_millis(n * 100);
            disk.sync(now).since(now) > Duration::from_millis(900)
        });
        // A stall takes 3 s on average. The 20 syncs in its first 2 s are then delayed by more than
        // 900 ms.
        let stalls = late.count() / 20;
        assert!((10..=40).contains(&stalls), "{stalls}");
    }

    #[test]
    fn a_power_loss_leaves_a_prefix_of_the_unsynced_records() {
        let mut kept = clustersim_base::SortedSet::new();
        let mut stream = Seed(1).stream("power");
        for _ in 0..100 {
            let mut log = Unsynced::default();
            log.write(1);
            let mark = log.mark();
            log.write(2);
            log.write(3);
            assert_eq!(log.synced(mark).collect::<Vec<_>>(), [1]);
            let (survivors, torn) = log.power_lost(&mut stream);
            assert!([2, 3].starts_with(&survivors), "{survivors:?}");
            assert_eq!(torn.as_ref(), [2, 3].get(survivors.len()), "the next record was being written");
            kept.insert(survivors.len());
            assert_eq!(log.process_killed().count(), 0);
        }
        assert_eq!(kept.into_iter().collect::<Vec<_>>(), [0, 1, 2]);
        let mut log = Unsynced::default();
        log.write(1);
        assert_eq!(log.process_killed().collect::<Vec<_>>(), [1], "a killed process loses nothing");
    }
}
