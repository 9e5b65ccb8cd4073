//! The queue of pending events: earliest first; first in, first out among equal times.
//!
//! The queue is monotone: no item may be pushed before the time that was last popped. The earliest
//! items are in a short sorted array. Later items are in buckets, which cover longer spans the
//! further away they are. This is a radix heap (Ahuja, Mehlhorn, Orlin and Tarjan 1990) with 64
//! buckets per level. It reads a bucket only when that bucket is the earliest, then spreads its
//! items over finer buckets, or sorts them into the array if they are few. A short queue is held by
//! the array alone. An item therefore moves once per level, two or three times in all, and always
//! through memory in order. Items of equal time keep their order without a sequence number.
//!
//! The design was chosen by measurements in the hold model (pop the earliest item, push it back
//! later by an exponentially distributed step; 48-byte payloads). The figures are multiples of the
//! rate of a `std::collections::BinaryHeap` of (time, sequence, payload):
//!
//! | pending | binary heap of packed keys | 4-ary heap of packed keys | sorted array | radix heap, 2 buckets per level | this queue |
//! | --- | --- | --- | --- | --- | --- |
//! | 10 | 1.6 | 1.5 | 2.9 | 1.2 | 2.0 |
//! | 1,000 | 1.7 | 1.7 | 0.2 | 1.7 | 2.0 |
//! | 100,000 | 1.8 | 2.1 | - | 1.8 to 4.2 | 4.2 |
//! | 1,000,000 | - | - | - | 8.9 | 10.8 |
//!
//! `sim bench` repeats the measurement.
//!
//! Invariant: items are popped in the order of (time, push). A property test compares this with a
//! plain heap.

use super::time::Time;
use crate::Order;

/// A queue of pending events with payloads `T`. Default values of `T` may be forgotten instead of
/// dropped.
#[derive(Clone)]
pub struct Queue<T> {
    near: Near<T>,
    far: Far<T>,
    length: usize,
    /// The time of the last popped item.
    last: Time,
}

impl<T: Default> Default for Queue<T> {
    fn default() -> Queue<T> {
        Queue::new()
    }
}

impl<T: Default> Queue<T> {
    pub fn new() -> Queue<T> {
        Queue { near: Near::new(), far: Far::new(), length: 0, last: Time::ZERO }
    }

    pub fn len(&self) -> usize {
        self.length
    }

    pub fn is_empty(&self) -> bool {
        self.length == 0
    }

    /// Adds `item` at time `at`. Panics if `at` is earlier than the last popped time.
    pub fn push(&mut self, at: Time, item: T) {
        assert!(at >= self.last, "cannot queue an event at {at}: the queue has already reached {}", self.last);
        self.length += 1;
        let key = at.nanos();
        if key > self.near.covered {
            self.far.push(key, item);
        } else {
            self.near.insert(key, item);
            if self.near.len() > NEAR_MAX {
                self.near.split(&mut self.far);
            }
        }
    }

    /// Returns the time of the earliest item.
    #[inline]
    pub fn next_time(&mut self) -> Option<Time> {
        self.refill();
        self.near.first().map(Time::from_nanos)
    }

    /// Removes and returns the earliest item.
    #[inline]
    pub fn pop(&mut self) -> Option<(Time, T)> {
        Some((self.next_time()?, self.pop_item()))
    }

    /// Removes the earliest item, whose time [`Queue::next_time`] has just returned. The item is
    /// copied less often than by [`Queue::pop`].
    #[inline]
    pub fn pop_item(&mut self) -> T {
        let (at, slot) = self.near.pop_key().expect("the queue has a next time");
        self.length -= 1;
        self.last = Time::from_nanos(at);
        self.near.take(slot)
    }

    /// Whether the earliest item has the time of the last popped one. [`Queue::pop_item`] may then
    /// remove it.
    #[inline]
    pub fn has_tie(&self) -> bool {
        self.near.first() == Some(self.last.nanos())
    }

    /// Moves the earliest items into the sorted array if it is empty.
    #[inline]
    fn refill(&mut self) {
        if self.near.len() == 0 && self.length > 0 {
            self.far.refill(&mut self.near, self.length);
        }
    }
}

/// Maximum length of the sorted array, unless all its items have the same time. Beyond about this
/// length it is slower than the buckets.
const NEAR_MAX: usize = 64;
/// A bucket with at most this many items is sorted into the array instead of being spread over
/// finer buckets.
const NEAR_START: usize = 32;

/// The sorted array. It holds every item whose time is at or before `covered`.
#[derive(Clone)]
struct Near<T> {
    /// (time, slot), earliest first; equal times in the order of their pushes. The entries before
    /// `head` have been popped.
    keys: Vec<(u64, u32)>,
    head: usize,
    /// A free slot holds the default. Unwrapping an `Option` would copy each item in odd pieces,
    /// which stalls the processor.
    slots: Vec<T>,
    free: Vec<u32>,
    covered: u64,
    /// The level of the bucket that the array covers.
    level: usize,
}

impl<T: Default> Near<T> {
    fn new() -> Near<T> {
        Near { keys: Vec::new(), head: 0, slots: Vec::new(), free: Vec::new(), covered: u64::MAX, level: LEVELS }
    }

    fn len(&self) -> usize {
        self.keys.len() - self.head
    }

    fn first(&self) -> Option<u64> {
        self.keys.get(self.head).map(|(key, _)| *key)
    }

    /// Inserts an item behind all items of the same time.
    fn insert(&mut self, key: u64, item: T) {
        let slot = match self.free.pop() {
            Some(slot) => {
                // The default owns nothing, so skip its drop.
                std::mem::forget(std::mem::replace(&mut self.slots[slot as usize], item));
                slot
            }
            None => {
                self.slots.push(item);
                u32::try_from(self.slots.len() - 1).expect("at most 2^32 events can be pending")
            }
        };
        // Most items are due before the timers that fill the array. Moving the few earlier entries
        // into the room that pops have left is then less work than moving the later ones.
        if self.head > 0 && self.keys.get(self.head + self.len() / 2).is_some_and(|(middle, _)| key < *middle) {
            self.head -= 1;
            let mut place = self.head;
            while self.keys[place + 1].0 <= key {
                self.keys[place] = self.keys[place + 1];
                place += 1;
            }
            self.keys[place] = (key, slot);
            return;
        }
        if self.head >= NEAR_MAX && self.head * 2 >= self.keys.len() {
            self.keys.drain(..self.head);
            self.head = 0;
        }
        self.keys.push((key, slot));
        let keys = &mut self.keys[self.head..];
        let mut place = keys.len() - 1;
        while place > 0 && keys[place - 1].0 > key {
            keys[place] = keys[place - 1];
            place -= 1;
        }
        keys[place] = (key, slot);
    }

    #[inline]
    fn pop_key(&mut self) -> Option<(u64, u32)> {
        let (key, slot) = *self.keys.get(self.head)?;
        self.head += 1;
        if self.head == self.keys.len() {
            self.keys.clear();
            self.head = 0;
        }
        Some((key, slot))
    }

    #[inline]
    fn take(&mut self, slot: u32) -> T {
        self.free.push(slot);
        std::mem::take(&mut self.slots[slot as usize])
    }

    /// Takes over all items of one bucket, or of all buckets. The array must be empty.
    fn fill(&mut self, base: u64, level: usize, items: impl Iterator<Item = (u64, T)>) {
        self.slots.clear();
        self.free.clear();
        for (key, item) in items {
            self.keys.push((key, self.slots.len() as u32));
            self.slots.push(item);
        }
        // Slots are numbered in the order of the pushes, so an unstable sort keeps the order of
        // equal times.
        self.keys.order();
        self.cover(base, level);
    }

    fn cover(&mut self, base: u64, level: usize) {
        self.level = level;
        self.covered = base | low_bits(level);
    }

    /// Shrinks the covered span and moves the items beyond it into finer buckets.
    #[cold]
    fn split(&mut self, far: &mut Far<T>) {
        let first = self.keys[self.head].0;
        // Items can be pushed before the span of the bucket that filled the array. The span and the
        // levels of all later items then have to be found anew.
        let mut later = Vec::new();
        if first < far.base {
            (self.level, later) = (LEVELS, far.take_all());
        }
        let mut kept = self.len();
        while kept > NEAR_START && self.level > 0 {
            self.cover(first & !low_bits(self.level - 1), self.level - 1);
            kept = self.keys[self.head..].partition_point(|(key, _)| *key <= self.covered);
        }
        far.base = first & !low_bits(self.level);
        far.floor = self.level;
        later.into_iter().for_each(|(key, item)| far.push(key, item));
        for (key, slot) in self.keys.drain(self.head + kept..) {
            self.free.push(slot);
            far.push(key, std::mem::take(&mut self.slots[slot as usize]));
        }
    }
}

/// Number of key bits that select the bucket within a level.
const DIGIT: usize = 6;
const FANOUT: usize = 1 << DIGIT;
const LEVELS: usize = 64_usize.div_ceil(DIGIT);

/// A mask of the key bits below the digit of this level.
fn low_bits(level: usize) -> u64 {
    if level >= LEVELS { u64::MAX } else { (1 << (level * DIGIT)) - 1 }
}

/// The buckets. They hold every item that is later than the sorted array's span.
///
/// An item's level is the highest digit in which its time differs from `base`, a time that the
/// sorted array covers. Its bucket is the value of that digit. Within a level, a bucket with a
/// higher digit is later; every bucket of a higher level is later than those of a lower level.
#[derive(Clone)]
struct Far<T> {
    buckets: Vec<Vec<(u64, T)>>,
    /// Per level: bit d is set if bucket d has items.
    filled: [u64; LEVELS],
    /// Bit l is set if level l has items.
    levels: u32,
    base: u64,
    /// The lowest level that may have items.
    floor: usize,
    /// Empty vectors whose allocations are reused.
    spare: Vec<Vec<(u64, T)>>,
}

impl<T: Default> Far<T> {
    fn new() -> Far<T> {
        let buckets = std::iter::repeat_with(Vec::new).take(LEVELS * FANOUT).collect();
        Far { buckets, filled: [0; LEVELS], levels: 0, base: 0, floor: 0, spare: Vec::new() }
    }

    #[inline]
    fn push(&mut self, key: u64, item: T) {
        let differs = (key ^ self.base) | (1 << (self.floor * DIGIT));
        let level = (63 - differs.leading_zeros() as usize) / DIGIT;
        let digit = (key >> (level * DIGIT)) as usize % FANOUT;
        let bucket = &mut self.buckets[level * FANOUT + digit];
        if bucket.capacity() == 0
            && let Some(spare) = self.spare.pop()
        {
            *bucket = spare;
        }
        bucket.push((key, item));
        self.filled[level] |= 1 << digit;
        self.levels |= 1 << level;
    }

    /// Moves the earliest items into the sorted array, or all items if they are few. There must be
    /// at least one item, and the sorted array must be empty.
    #[inline(never)]
    fn refill(&mut self, near: &mut Near<T>, length: usize) {
        if length <= NEAR_START {
            return near.fill(0, LEVELS, self.take_all().into_iter());
        }
        loop {
            let (base, level, mut items) = self.take_first();
            self.base = base;
            if items.len() <= NEAR_START || level == 0 {
                near.fill(base, level, items.drain(..));
                self.floor = level;
                return self.keep(items);
            }
            self.floor = level - 1;
            for (key, item) in items.drain(..) {
                self.push(key, item);
            }
            self.keep(items);
        }
    }

    /// The level and the digit of the earliest bucket.
    #[inline]
    fn first(&self) -> Option<(usize, usize)> {
        let level = self.levels.trailing_zeros() as usize;
        Some((level, self.filled.get(level)?.trailing_zeros() as usize))
    }

    /// Removes all items. Those of equal time stay in order.
    fn take_all(&mut self) -> Vec<(u64, T)> {
        let mut items = Vec::new();
        while self.levels != 0 {
            let (_, _, mut bucket) = self.take_first();
            items.append(&mut bucket);
            self.keep(bucket);
        }
        items
    }

    /// Removes the earliest bucket. Returns its lowest possible time, its level, and its items in
    /// the order of their pushes.
    fn take_first(&mut self) -> (u64, usize, Vec<(u64, T)>) {
        let (level, digit) = self.first().expect("a bucket has items");
        self.filled[level] &= !(1 << digit);
        if self.filled[level] == 0 {
            self.levels &= !(1 << level);
        }
        let items = std::mem::take(&mut self.buckets[level * FANOUT + digit]);
        (items[0].0 & !low_bits(level), level, items)
    }

    fn keep(&mut self, bucket: Vec<(u64, T)>) {
        if bucket.capacity() <= SPARE_MAX && self.spare.len() < FANOUT {
            self.spare.push(bucket);
        }
    }
}

/// Maximum capacity of a vector that is kept for reuse; larger ones are freed.
const SPARE_MAX: usize = 4_096;

#[cfg(test)]
mod tests {
    use std::cmp::Reverse;
    use std::collections::BinaryHeap;

    use super::*;
    use crate::random::Seed;

    /// A host in real time looks at the next time, and then receives many inputs before it.
    #[test]
    fn items_may_be_pushed_long_before_the_next_time() {
        let mut queue = Queue::new();
        let later = (0..200).map(|number| (1 << 30) + number * 5_000);
        (0..100).chain(later.clone()).for_each(|at| queue.push(Time::from_nanos(at), at));
        (0..100).for_each(|_| _ = queue.pop());
        assert_eq!(queue.next_time(), Some(Time::from_nanos(1 << 30)));
        (100..200).for_each(|at| queue.push(Time::from_nanos(at), at));
        let popped: Vec<u64> = std::iter::from_fn(|| Some(queue.pop()?.1)).collect();
        assert_eq!(popped, (100..200).chain(later).collect::<Vec<_>>());
    }

    #[test]
    fn items_may_be_pushed_before_many_of_equal_time() {
        let (mut queue, tie) = (Queue::new(), 1 << 30);
        let push = |queue: &mut Queue<u64>, at, count| (0..count).for_each(|_| queue.push(Time::from_nanos(at), at));
        [(tie, 65), (tie + 5000, 40), (100, 1)].into_iter().for_each(|(at, count)| push(&mut queue, at, count));
        assert_eq!(queue.pop(), Some((Time::from_nanos(100), 100)));
        [tie, tie + 6000].into_iter().for_each(|at| push(&mut queue, at, 1));
        let popped: Vec<u64> = std::iter::from_fn(|| Some(queue.pop()?.1)).collect();
        assert!(popped.len() == 107 && popped.is_sorted(), "{popped:?}");
    }

    /// A queue beside a plain heap, with which it must agree.
    struct Compared {
        queue: Queue<u64>,
        heap: BinaryHeap<Reverse<(u64, u64)>>,
        seed: u64,
        now: u64,
        pushed: u64,
    }

    impl Compared {
        fn new(seed: u64) -> Compared {
            Compared { queue: Queue::new(), heap: BinaryHeap::new(), seed, now: 0, pushed: 0 }
        }

        fn push(&mut self, at: u64) {
            self.queue.push(Time::from_nanos(at), self.pushed);
            self.heap.push(Reverse((at, self.pushed)));
            self.pushed += 1;
        }

        fn pop(&mut self) {
            if let Some(Reverse((at, number))) = self.heap.pop() {
                assert_eq!(self.queue.pop(), Some((Time::from_nanos(at), number)), "seed {}", self.seed);
                self.now = at;
                let has_tie = self.heap.peek().is_some_and(|Reverse((next, _))| *next == at);
                assert_eq!(self.queue.has_tie(), has_tie, "seed {}", self.seed);
            }
        }

        /// Looking at the next time before a push must not change the order of the pops.
        fn look(&mut self) {
            let next = self.heap.peek().map(|Reverse((at, _))| Time::from_nanos(*at));
            assert_eq!((self.queue.next_time(), self.queue.len()), (next, self.heap.len()), "seed {}", self.seed);
        }
    }

    /// Pushes and pops come in bursts, with times that are close to each other.
    #[test]
    fn bursts_are_popped_in_the_same_order_as_from_a_plain_heap() {
        for seed in 0..100 {
            let (mut stream, mut both) = (Seed(seed).stream("bursts"), Compared::new(seed));
            for _ in 0..200 {
                let (count, digits) = ([1, 2, 40, 70][stream.index(4)], stream.below(7));
                let from = both.now + stream.below(1 << (6 * digits));
                let width = 1 << (stream.below(4) * stream.below(8));
                if stream.chance(0.55) {
                    (0..count).for_each(|_| both.push(from + stream.below(width)));
                } else {
                    (0..count).for_each(|_| both.pop());
                }
                both.look();
            }
        }
    }

    /// Pops must come in the order of (time, push) while the queue repeatedly grows into the
    /// buckets and shrinks back into the sorted array.
    #[test]
    fn pops_in_the_same_order_as_a_plain_heap() {
        for seed in 0..20 {
            let (mut stream, mut both) = (Seed(seed).stream("queue"), Compared::new(seed));
            for phase in 0..60 {
                // Grow beyond the sorted array's limit in one phase, shrink below it in the next.
                let grows = phase % 2 == 0;
                for _ in 0..1_000 {
                    if stream.chance(if grows { 0.7 } else { 0.25 }) {
                        // Produce many equal times, near and far.
                        let ahead = match stream.below(4) {
                            0 => 0,
                            1 => stream.below(3),
                            2 => stream.below(1_000) * 1_000,
                            _ => stream.below(1 << 40),
                        };
                        both.push(both.now + ahead);
                    } else {
                        both.pop();
                    }
                    both.look();
                }
            }
        }
    }
}
