//! A container daemon that all machines of a cluster share, as on a test host that runs the whole
//! cluster. It works on all operations at once, and each takes longer the more there are. How much
//! longer is measured ([`Sharing`]).
//!
//! An operation's length is the time that it takes alone. While n operations are in progress, each
//! advances at the speed that was measured for its verb and n. The speeds change whenever an
//! operation begins or ends. Not modelled: operations with different verbs may slow each other down
//! differently.
//!
//! Invariant: an operation that runs alone takes exactly its length.

use clustersim_base::{Duration, Time};
use clustersim_protocol::wire::MachineId;

/// The operations of a daemon that take time.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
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
}

/// The slowdown of each verb by the number of operations in progress: (number, thousandths of the
/// time alone), sorted by number, starting with (1, 1000).
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Sharing(pub [Vec<(u64, u64)>; 5]);

impl Sharing {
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

    pub fn deadline(&self) -> Time {
        let count = self.pieces.len() as u64;
        let takes = |piece: &Piece| Duration::from_nanos(piece.left).scale(self.sharing.milli(piece.verb, count), 1000);
        // Add a nanosecond for the fraction that was rounded down.
        self.pieces
            .iter()
            .map(|piece| self.since + takes(piece) + Duration::from_nanos(u64::from(piece.left > 0)))
            .min()
            .unwrap_or(Time::NEVER)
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
        let (count, passed) = (self.pieces.len() as u64, now.since(self.since));
        for piece in &mut self.pieces {
            piece.left = piece.left.saturating_sub(passed.scale(1000, self.sharing.milli(piece.verb, count)).nanos());
        }
        self.since = now;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ends(requests: &[(u64, u64)]) -> Vec<(u64, u64)> {
        // Two operations at once take 1.5 times as long, four take 3 times as long.
        let mut sharing = Sharing::default();
        sharing.0[Verb::Start as usize] = vec![(1, 1000), (2, 1500), (4, 3000)];
        let mut daemon = SharedDaemon::new(sharing);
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
        let mut sharing = Sharing::default();
        sharing.0[Verb::Start as usize] = vec![(1, 3500)];
        let mut daemon = SharedDaemon::new(sharing);
        daemon.request(Time::ZERO, MachineId(0), 1, Verb::Start, Duration::from_nanos(100));
        let woken =
            (0..1000).map(|nanos| Time::ZERO + Duration::from_nanos(nanos)).find(|now| !daemon.wake(*now).is_empty());
        assert_eq!(woken, Some(Time::ZERO + Duration::from_nanos(351)), "3.5 times 100 ns, plus 1 ns for the rounding");
    }

    #[test]
    fn slowdowns_are_interpolated_and_extrapolated() {
        let mut sharing = Sharing::default();
        sharing.0[Verb::Start as usize] = vec![(1, 1000), (2, 1500), (4, 3000)];
        let milli = |count| sharing.milli(Verb::Start, count);
        assert_eq!([1, 2, 3, 4, 8].map(milli), [1000, 1500, 2250, 3000, 6000]);
        assert_eq!(sharing.milli(Verb::Create, 7), 1000, "this verb has no measurements");
    }
}
