//! The random numbers of Go's `math/rand` (Go 1). With them, a seed gives the same order of pods as
//! in the study's own program.
//!
//! The generator is an additive lagged Fibonacci generator with lags 607 and 273, modulo 2^64. Its
//! initial state has two parts, which are combined with XOR:
//! - 607 words from the seed, made with the multiplicative congruential generator 48271 x mod
//!   2^31-1.
//! - The state of the same Fibonacci generator after 7.8 * 10^12 steps from seed 1, whose words are
//!   made with other shifts.
//!
//! Go contains the second part as a table. Here it is computed: 7.8 * 10^12 steps correspond to a
//! power of x modulo the recurrence, which repeated squaring finds quickly. The functions based on
//! it (`Intn`, `Shuffle`, `Perm`, `Float64`) are Go's.
//!
//! `tests/suite/openb.rs` compares the orders for the study's ten seeds with those that Go
//! generated.

use std::sync::LazyLock;

const LENGTH: usize = 607;
const TAP: usize = 273;
/// Number of steps after which the state equals Go's table.
const STEPS: u64 = 7_800_000_000_000;
/// Replaces a seed that is 0 modulo 2^31-1.
const ZERO_SEED: u64 = 89_482_311;
const MODULUS: u64 = (1 << 31) - 1;

/// A source of Go's random numbers.
pub struct GoRandom {
    /// The last 607 values. The oldest one is at index `feed`.
    values: Vec<u64>,
    tap: usize,
    feed: usize,
}

static TABLE: LazyLock<Vec<u64>> = LazyLock::new(table);

impl GoRandom {
    pub fn new(seed: u64) -> GoRandom {
        let values = words(seed, 40, 20).iter().zip(TABLE.iter()).map(|(word, table)| word ^ table).collect();
        GoRandom { values, tap: 0, feed: LENGTH - TAP }
    }

    fn next(&mut self) -> u64 {
        self.tap = self.tap.checked_sub(1).unwrap_or(LENGTH - 1);
        self.feed = self.feed.checked_sub(1).unwrap_or(LENGTH - 1);
        let sum = self.values[self.feed].wrapping_add(self.values[self.tap]);
        self.values[self.feed] = sum;
        sum
    }

    /// `rand.Int63`. On 64-bit machines `rand.Int` is the same. `rand.Float64` also uses one of
    /// these numbers.
    pub fn int63(&mut self) -> u64 {
        self.next() & (u64::MAX >> 1)
    }

    fn int31(&mut self) -> u32 {
        (self.int63() >> 32) as u32
    }

    /// `rand.Intn` for a bound below 2^31.
    pub fn index(&mut self, bound: usize) -> usize {
        let bound = u32::try_from(bound)
            .ok()
            .filter(|bound| (1..1 << 31).contains(bound))
            .expect("the bound is between 1 and 2^31 - 1");
        if bound.is_power_of_two() {
            return (self.int31() & (bound - 1)) as usize;
        }
        let most = (1u32 << 31) - 1 - (1u32 << 31) % bound;
        loop {
            let value = self.int31();
            if value <= most {
                return (value % bound) as usize;
            }
        }
    }

    /// `rand.Shuffle`.
    pub fn shuffle<T>(&mut self, items: &mut [T]) {
        for last in (1..items.len()).rev() {
            items.swap(last, self.below(last as u32 + 1) as usize);
        }
    }

    /// Go's unexported `int31n`, which uses Lemire's method on 32 bits.
    fn below(&mut self, bound: u32) -> u32 {
        loop {
            let product = (self.int63() >> 31) * u64::from(bound);
            if product as u32 >= bound.wrapping_neg() % bound {
                return (product >> 32) as u32;
            }
        }
    }

    /// `rand.Perm`.
    pub fn permutation(&mut self, length: usize) -> Vec<usize> {
        let mut items = vec![0; length];
        for at in 0..length {
            let other = self.index(at + 1);
            items[at] = items[other];
            items[other] = at;
        }
        items
    }
}

/// The words that a seed generates. Each combines three numbers of the congruential generator, the
/// first two shifted.
fn words(seed: u64, first: u32, second: u32) -> Vec<u64> {
    let mut x = match seed % MODULUS {
        0 => ZERO_SEED,
        seed => seed,
    };
    let mut next = || {
        x = 48_271 * x % MODULUS;
        x
    };
    // Go discards the first twenty numbers.
    (0..20).for_each(|_| {
        next();
    });
    (0..LENGTH).map(|_| next() << first ^ next() << second ^ next()).collect()
}

/// The state after [`STEPS`] steps.
fn table() -> Vec<u64> {
    // Let y[n] be the n-th value drawn. Then y[n] = y[n - 607] + y[n - 273]. The values before the
    // first draw are the initial state. The oldest one is where the first step adds.
    let start = words(1, 20, 10);
    let oldest_first: Vec<u64> = (1..=LENGTH).map(|back| start[(2 * LENGTH - TAP - back) % LENGTH]).collect();
    let last_values = advanced(&oldest_first, STEPS);
    // The cursors have moved by STEPS modulo the length. Each value is where its step wrote it.
    let mut table = vec![0; LENGTH];
    for (at, value) in last_values.into_iter().enumerate() {
        let step = (STEPS as usize + at) % LENGTH;
        table[(2 * LENGTH - TAP - 1 - step) % LENGTH] = value;
    }
    table
}

/// Given the first 607 values of a sequence with this recurrence, returns the 607 values after
/// `steps` steps.
fn advanced(start: &[u64], steps: u64) -> Vec<u64> {
    // x^steps = sum of c[i] x^i, therefore y[steps + n] = sum of c[i] y[i + n].
    let coefficients = power_of_x(steps);
    let mut sequence = start.to_vec();
    for at in LENGTH..2 * LENGTH {
        sequence.push(sequence[at - LENGTH].wrapping_add(sequence[at - TAP]));
    }
    let value = |n: usize| {
        coefficients.iter().zip(&sequence[n..]).fold(0u64, |sum, (c, y)| sum.wrapping_add(c.wrapping_mul(*y)))
    };
    (0..LENGTH).map(value).collect()
}

/// x^exponent modulo x^607 = x^334 + 1, with coefficients modulo 2^64.
fn power_of_x(exponent: u64) -> Vec<u64> {
    let mut power = vec![0u64; LENGTH];
    power[0] = 1;
    for bit in (0..64 - exponent.leading_zeros()).rev() {
        let mut square = vec![0u64; 2 * LENGTH];
        for (i, a) in power.iter().enumerate().filter(|(_, a)| **a != 0) {
            for (j, b) in power.iter().enumerate() {
                square[i + j] = square[i + j].wrapping_add(a.wrapping_mul(*b));
            }
        }
        if exponent >> bit & 1 == 1 {
            square.rotate_right(1);
        }
        for high in (LENGTH..2 * LENGTH).rev() {
            let carried = square[high];
            square[high - LENGTH] = square[high - LENGTH].wrapping_add(carried);
            square[high - TAP] = square[high - TAP].wrapping_add(carried);
        }
        square.truncate(LENGTH);
        power = square;
    }
    power
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn advancing_by_many_steps_equals_single_steps() {
        let start = words(5, 20, 10);
        let mut sequence = start.clone();
        for at in LENGTH..5 * LENGTH {
            sequence.push(sequence[at - LENGTH].wrapping_add(sequence[at - TAP]));
        }
        for steps in [0, 1, 606, 607, 1_000, 2_000] {
            assert_eq!(advanced(&start, steps as u64), sequence[steps..steps + LENGTH], "{steps}");
        }
    }

    #[test]
    fn the_numbers_equal_those_of_go() {
        // The first numbers of `rand.New(rand.NewSource(1))` with `rand.Intn(100)`, as in every Go
        // tutorial: 81, 87, 47, 59, 81, 18, 25, 40, 56, 0.
        let mut random = GoRandom::new(1);
        assert_eq!((0..10).map(|_| random.index(100)).collect::<Vec<_>>(), [81, 87, 47, 59, 81, 18, 25, 40, 56, 0]);
    }
}
