//! A container daemon that all machines of a cluster share, as on a test host that runs the whole
//! cluster. It works on all operations at once, and each takes longer the more there are. How much
//! longer is measured ([`Sharing`]).
//!
//! An operation's length is the time that it takes alone. While n operations are in progress, each
//! advances at the speed that was measured for its verb and n. The speeds change whenever an
//! operation begins or ends. The oldest operation of a verb may be faster than the others, so that
//! simultaneous ones end as far apart as they did in the measurement.
//!
//! The start of a pod has three operations. If whole starts were measured, only the pod that is
//! furthest ahead is faster. The best times of three separate measurements would add up to a start
//! that no real pod achieves.
//!
//! Not modelled: operations with different verbs may slow each other down differently.
//!
//! Invariant: an operation that runs alone takes exactly its length.

use clustersim_base::{Duration, Time};
use clustersim_protocol::wire::MachineId;

use super::shared_cores::HostCpu;

/// The operations of a daemon that take time.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Verb {
    Sandbox,
    Create,
    Start,
    /// Stops a sandbox.
    Stop,
    Remove,
}

impl Verb {
    pub const ALL: [Verb; 5] = [Verb::Sandbox, Verb::Create, Verb::Start, Verb::Stop, Verb::Remove];

    pub fn starts_a_pod(self) -> bool {
        matches!(self, Verb::Sandbox | Verb::Create | Verb::Start)
    }
}

/// The slowdown of each verb by the number of operations in progress: (number, thousandths of the
/// time alone), sorted by number, starting with (1, 1000).
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Slowdowns(pub [Vec<(u64, u64)>; 5]);

/// How the operations and components of all machines share one host.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Sharing {
    /// The slowdowns of the first and of the last to end, among operations that begin together.
    pub first: Slowdowns,
    pub last: Slowdowns,
    /// Whether the verbs that start a pod have the slowdowns of whole starts.
    pub has_whole_starts: bool,
    /// `None` if the profile has no CPU times.
    pub cpu: Option<HostCpu>,
}

impl Sharing {
    /// The slowdown of all but the oldest operation. While that one runs, they get just so far
    /// that the last of them ends at its measured time.
    fn milli_behind(&self, verb: Verb, under_way: u64) -> u64 {
        let (first, last) = (self.first.milli(verb, under_way), self.last.milli(verb, under_way));
        let of_the_rest = self.last.milli(verb, under_way - 1);
        let done_meanwhile = of_the_rest.saturating_sub(last.saturating_sub(first));
        first.saturating_mul(of_the_rest) / done_meanwhile.max(1)
    }
}

impl Slowdowns {
    /// The slowdown in thousandths. Interpolates between measurements. Beyond the last one it grows
    /// in proportion to the number of operations.
    fn milli(&self, verb: Verb, under_way: u64) -> u64 {
        let steps = &self.0[verb as usize];
        let above = steps.partition_point(|(count, _)| *count < under_way);
        match (above.checked_sub(1).map(|below| steps[below]), steps.get(above)) {
            (Some((low, from)), Some(&(high, to))) => {
                let part = |value: u64| value * (under_way - low) / (high - low);
                if to >= from { from + part(to - from) } else { from - part(from - to) }
            }
            (Some((last, milli)), None) => milli * under_way / last,
            (None, Some((_, milli))) => *milli,
            (None, None) => 1000,
        }
        .max(1)
    }
}

#[derive(Clone)]
struct Piece {
    machine: MachineId,
    number: u64,
    verb: Verb,
    /// The remaining length in nanoseconds.
    left: u64,
}

/// The shared daemon and the operations that it is working on.
#[derive(Clone, Default)]
pub struct SharedDaemon {
    sharing: Sharing,
    pieces: Vec<Piece>,
    /// The time for which the operations' `left` is valid.
    since: Time,
}

impl SharedDaemon {
    pub fn new(sharing: Sharing) -> SharedDaemon {
        SharedDaemon { sharing, ..SharedDaemon::default() }
    }

    /// Begins an operation of a machine. `number` is the machine's own number for it.
    pub fn request(&mut self, now: Time, machine: MachineId, number: u64, verb: Verb, length: Duration) {
        self.advance(now);
        self.pieces.push(Piece { machine, number, verb, left: length.nanos() });
    }

    pub fn under_way(&self) -> u64 {
        self.pieces.len() as u64
    }

    /// Stops all operations for a time, in which the cores do other work.
    pub fn pause(&mut self, now: Time, length: Duration) {
        self.advance(now);
        self.since += length;
    }

    /// The present slowdown of each operation, in thousandths.
    fn slowdowns(&self) -> Vec<u64> {
        let mut has_older = [false; Verb::ALL.len()];
        let furthest = self.pieces.iter().map(|piece| piece.verb).filter(|verb| verb.starts_a_pod()).max();
        let mut all = Vec::new();
        for Piece { verb, .. } in &self.pieces {
            let is_behind = self.sharing.has_whole_starts && verb.starts_a_pod() && Some(*verb) != furthest;
            if std::mem::replace(&mut has_older[*verb as usize], true) || is_behind {
                all.push(self.sharing.milli_behind(*verb, self.under_way()));
            } else {
                all.push(self.sharing.first.milli(*verb, self.under_way()));
            }
        }
        all
    }

    pub fn deadline(&self) -> Time {
        // Add a nanosecond for the fraction that was rounded down.
        let end = |(piece, milli): (&Piece, u64)| {
            self.since
                + Duration::from_nanos(piece.left).scale(milli, 1000)
                + Duration::from_nanos(u64::from(piece.left > 0))
        };
        self.pieces.iter().zip(self.slowdowns()).map(end).min().unwrap_or(Time::NEVER)
    }

    /// Returns the operations that are done, in the order in which they began.
    pub fn wake(&mut self, now: Time) -> Vec<(MachineId, u64)> {
        // Progress is rounded down. Waking every nanosecond would therefore never complete an
        // operation, so only advance when one is due.
        if now < self.deadline() {
            return Vec::new();
        }
        self.advance(now);
        let done = self.pieces.extract_if(.., |piece| piece.left == 0);
        done.map(|piece| (piece.machine, piece.number)).collect()
    }

    fn advance(&mut self, now: Time) {
        let (slowdowns, passed) = (self.slowdowns(), now.since(self.since));
        for (piece, milli) in self.pieces.iter_mut().zip(slowdowns) {
            piece.left = piece.left.saturating_sub(passed.scale(1000, milli).nanos());
        }
        self.since = self.since.max(now);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Two operations at once take 1.5 times as long, four take 3 times as long.
    const LAST: [(u64, u64); 3] = [(1, 1000), (2, 1500), (4, 3000)];

    fn of_starts(steps: &[(u64, u64)]) -> Slowdowns {
        let mut slowdowns = Slowdowns::default();
        slowdowns.0[Verb::Start as usize] = steps.to_vec();
        slowdowns
    }

    fn ends(requests: &[(u64, u64)]) -> Vec<(u64, u64)> {
        ends_with(&LAST, requests)
    }

    #[test]
    fn simultaneous_operations_end_as_far_apart_as_the_measured_ones() {
        let ends = ends_with(&[(1, 1000), (2, 1200), (4, 1600)], &[(0, 100); 4]);
        assert!(ends[0] == (0, 160) && ends[3].1.abs_diff(300) <= 1, "{ends:?}");
    }

    #[test]
    fn the_first_and_the_last_pod_start_when_the_measured_ones_did() {
        let of_all_verbs = |steps: &[(u64, u64)]| Slowdowns(Verb::ALL.map(|_| steps.to_vec()));
        let first = of_all_verbs(&[(1, 1000), (2, 1200), (4, 1600)]);
        let mut daemon =
            SharedDaemon::new(Sharing { first, last: of_all_verbs(&LAST), has_whole_starts: true, cpu: None });
        let operations = [(Verb::Sandbox, 60), (Verb::Create, 10), (Verb::Start, 30)];
        let mut done = Vec::from_iter((0..4).map(|pod| (MachineId(pod), 0)));
        let (mut now, mut started) = (Time::ZERO, Vec::new());
        while now < Time::NEVER {
            for (pod, finished) in done {
                match operations.get(finished as usize) {
                    Some((verb, millis)) => {
                        daemon.request(now, pod, finished + 1, *verb, Duration::from_millis(*millis))
                    }
                    None => started.push(now.nanos() / 1_000_000),
                }
            }
            now = daemon.deadline();
            done = if now < Time::NEVER { daemon.wake(now) } else { Vec::new() };
        }
        assert!(started[0] == 160 && started[3].abs_diff(300) <= 1, "{started:?}");
    }

    fn ends_with(first: &[(u64, u64)], requests: &[(u64, u64)]) -> Vec<(u64, u64)> {
        let mut daemon =
            SharedDaemon::new(Sharing { first: of_starts(first), last: of_starts(&LAST), ..Sharing::default() });
        let (mut ended, mut due) = (Vec::new(), requests.iter().enumerate().peekable());
        while let Some(next) =
            due.peek().map(|(_, (at, _))| Time::from_millis(*at)).into_iter().chain([daemon.deadline()]).min()
            && next < Time::NEVER
        {
            for (_, number) in daemon.wake(next) {
                ended.push((number, next.nanos() / 1_000_000));
            }
            while let Some((number, (_, length))) = due.next_if(|(_, (at, _))| Time::from_millis(*at) <= next) {
                daemon.request(next, MachineId(0), number as u64, Verb::Start, Duration::from_millis(*length));
            }
        }
        ended
    }

    #[test]
    fn operations_slow_each_other_down() {
        assert_eq!(ends(&[(0, 100)]), [(0, 100)]);
        assert_eq!(ends(&[(0, 100), (0, 100)]), [(0, 150), (1, 150)]);
        // The second operation begins when the first is half done. The first takes 75 ms more, in
        // which the second completes 50 ms of its work. Then the second runs alone.
        assert_eq!(ends(&[(0, 100), (50, 100)]), [(0, 125), (1, 175)]);
        assert_eq!(ends(&[(0, 100); 4]).last(), Some(&(3, 300)));
    }

    #[test]
    fn frequent_wakes_do_not_delay_an_operation() {
        let sharing = Sharing { first: of_starts(&[(1, 3500)]), ..Sharing::default() };
        let mut daemon = SharedDaemon::new(sharing);
        daemon.request(Time::ZERO, MachineId(0), 1, Verb::Start, Duration::from_nanos(100));
        let woken =
            (0..1000).map(|nanos| Time::ZERO + Duration::from_nanos(nanos)).find(|now| !daemon.wake(*now).is_empty());
        assert_eq!(woken, Some(Time::ZERO + Duration::from_nanos(351)), "3.5 times 100 ns, plus 1 ns for the rounding");
    }

    #[test]
    fn slowdowns_are_interpolated_and_extrapolated() {
        let sharing = of_starts(&LAST);
        let milli = |count| sharing.milli(Verb::Start, count);
        assert_eq!([1, 2, 3, 4, 8].map(milli), [1000, 1500, 2250, 3000, 6000]);
        assert_eq!(sharing.milli(Verb::Create, 7), 1000, "this verb has no measurements");
    }
}
