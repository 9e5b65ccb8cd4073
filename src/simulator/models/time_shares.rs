//! The cores of a machine, shared by all running work of its API server and its member of etcd.
//!
//! No piece of work gets more than one core. A larger piece gets a larger share, since Go lets it
//! run for 10 ms at a time. But all long pieces together weigh at most [`LONG_PER_CORE`] for each
//! core, plus a part of what the short ones weigh. So a short request is slower in a flood of
//! lists, but does not wait for them all: on 1.4 cores, the renewal of a Lease took 11 to 13 ms
//! beside 9 and beside 100 running lists, and 3 ms beside one.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::ops::Range;

use clustersim_base::{Duration, Map, Order, Time};
use clustersim_protocol::wire::WorkId;

/// The CPU times at which the next class of work begins, and the weight of a piece of each class.
const BOUNDS: [Duration; 3] = [Duration::from_millis(4), Duration::from_millis(10), Duration::from_millis(100)];
const WEIGHTS: [f64; 4] = [1.0, 2.5, 10.0, 30.0];
/// The classes from this one on are long.
const FIRST_LONG: usize = 2;
const LONG_PER_CORE: f64 = 4.0;
const LONG_PER_SHORT: f64 = 0.25;
/// The share of the cores that a steady load always leaves.
const LEAST_SHARE: f64 = 0.002;

/// `T` says whose work it is.
#[derive(Clone)]
pub struct TimeShares<T> {
    cores: f64,
    /// 1 is the normal speed.
    speed: f64,
    /// The cores of normal speed that are taken by load without requests.
    steady: f64,
    at: Time,
    classes: [Class; 4],
    owners: Map<WorkId, T>,
}

/// Pieces of work that all advance at the same rate.
#[derive(Clone, Default)]
struct Class {
    /// The nanoseconds of CPU time that a piece has got if it has been there since the class was
    /// last empty.
    served: f64,
    /// The value of `served` at which each piece ends.
    ends: BinaryHeap<Reverse<(u64, WorkId)>>,
}

impl<T> TimeShares<T> {
    pub fn new(cores: u32) -> TimeShares<T> {
        let (classes, owners) = Default::default();
        TimeShares { cores: f64::from(cores), speed: 1.0, steady: 0.0, at: Time::ZERO, classes, owners }
    }

    pub fn request(&mut self, now: Time, work: WorkId, cpu: Duration, owner: T) {
        self.advance(now);
        let class = &mut self.classes[BOUNDS.partition_point(|bound| *bound < cpu)];
        class.ends.push(Reverse(((class.served as u64).saturating_add(cpu.nanos()), work)));
        self.owners.insert(work, owner);
    }

    pub fn set_speed_milli(&mut self, now: Time, speed_milli: u64) {
        self.advance(now);
        self.speed = speed_milli.max(1) as f64 / 1000.0;
    }

    pub fn set_steady_cores(&mut self, now: Time, cores: f64) {
        self.advance(now);
        self.steady = cores;
    }

    /// Drops the work of a process that has ended.
    pub fn cancel(&mut self, now: Time, has_ended: impl Fn(&T) -> bool) {
        self.advance(now);
        self.owners.retain(|_, owner| !has_ended(owner));
        for class in &mut self.classes {
            class.ends.retain(|Reverse((_, work))| self.owners.contains_key(work));
        }
    }

    pub fn deadline(&self) -> Time {
        let mut first = Time::NEVER;
        for (class, rate) in self.classes.iter().zip(self.rates()) {
            if let Some(Reverse((end, _))) = class.ends.peek() {
                first = first.min(self.at + Duration::from_nanos(((*end as f64 - class.served) / rate).ceil() as u64));
            }
        }
        first
    }

    /// Removes a piece of work that is done.
    pub fn take_done(&mut self, now: Time) -> Option<(WorkId, T)> {
        self.advance(now);
        let is_done = |class: &&mut Class| class.ends.peek().is_some_and(|it| it.0.0 as f64 <= class.served + 0.5);
        let Reverse((_, work)) = self.classes.iter_mut().find(is_done)?.ends.pop()?;
        Some((work, self.owners.remove(&work)?))
    }

    /// The weight of a piece of each class, if there are this many.
    fn weights(&self, counts: [f64; 4]) -> [f64; 4] {
        let weigh = |classes: Range<usize>| classes.map(|class| counts[class] * WEIGHTS[class]).sum::<f64>();
        let most = LONG_PER_CORE * self.cores + LONG_PER_SHORT * weigh(0..FIRST_LONG);
        let scale = most / weigh(FIRST_LONG..4).max(most);
        std::array::from_fn(|class| if class < FIRST_LONG { WEIGHTS[class] } else { WEIGHTS[class] * scale })
    }

    /// The share of a normal core that a piece of each class gets. What the heavier pieces can't
    /// use goes to the others.
    fn rates(&self) -> [f64; 4] {
        let counts = self.classes.each_ref().map(|class| class.ends.len() as f64);
        let (weights, all) = (self.weights(counts), self.cores * self.speed);
        let mut free = (all - self.steady).max(all * LEAST_SHARE);
        let mut heaviest_first = [0, 1, 2, 3];
        heaviest_first.order_by(|one, other| weights[*other].total_cmp(&weights[*one]));
        let mut rates = [0.0; 4];
        for (nth, &class) in heaviest_first.iter().enumerate().filter(|(_, class)| counts[**class] > 0.0) {
            let left: f64 = heaviest_first[nth..].iter().map(|class| counts[*class] * weights[*class]).sum();
            rates[class] = self.speed.min(free * weights[class] / left);
            free -= rates[class] * counts[class];
        }
        rates
    }

    fn advance(&mut self, now: Time) {
        let (nanos, rates) = (now.since(self.at).nanos() as f64, self.rates());
        self.at = self.at.max(now);
        for (class, rate) in self.classes.iter_mut().zip(rates) {
            class.served = if class.ends.is_empty() { 0.0 } else { class.served + nanos * rate };
        }
    }
}

#[cfg(test)]
mod tests {
    use clustersim_base::random::Seed;

    use super::*;

    /// When each piece ends, in the order of the ends.
    fn ends(cores: &mut TimeShares<()>) -> Vec<(u64, Time)> {
        let mut all = Vec::new();
        while let now = cores.deadline()
            && now != Time::NEVER
        {
            all.extend(std::iter::from_fn(|| cores.take_done(now)).map(|(work, ())| (work.0, now)));
        }
        all
    }

    #[test]
    fn a_flood_of_lists_slows_a_get_but_does_not_block_it() {
        let mut cores = TimeShares::new(2);
        (1..=100).for_each(|list| cores.request(Time::ZERO, WorkId(list), Duration::from_millis(20), ()));
        cores.request(Time::ZERO, WorkId(0), Duration::from_millis(2), ());
        let (first, at) = ends(&mut cores)[0];
        assert_eq!((first, at.since(Time::ZERO).as_millis()), (0, 9));
    }

    #[test]
    fn a_slow_machine_and_a_steady_load_stretch_the_work() {
        let mut cores = TimeShares::new(2);
        cores.set_speed_milli(Time::ZERO, 500);
        cores.set_steady_cores(Time::ZERO, 0.75);
        cores.request(Time::ZERO, WorkId(0), Duration::from_secs(1), ());
        assert_eq!(ends(&mut cores), [(0, Time::from_secs(4))]);
    }

    #[test]
    fn one_core_is_never_idle_and_does_no_more_than_its_time_allows() {
        for seed in 0..50 {
            let (mut stream, mut cores, mut total) = (Seed(seed).stream("work"), TimeShares::new(1), Duration::ZERO);
            for work in 0..40 {
                let cpu = Duration::from_micros(stream.below(1 << (10 + work % 9)));
                cores.request(Time::ZERO, WorkId(work), cpu, ());
                total += cpu;
            }
            let all = ends(&mut cores);
            assert!(all.len() == 40 && all[39].1.nanos().abs_diff(total.nanos()) < 1_000, "seed {seed}");
        }
    }
}
