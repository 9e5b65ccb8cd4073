//! Random numbers: named streams, and samplers whose results are pinned by known-answer tests.
//!
//! A stream is keyed by a stable hash of (run seed, name). When an actor draws for itself, the name
//! contains the actor's incarnation, so that a restarted actor does not repeat its draws. Only the
//! core traits and ChaCha come from `rand`, because the samplers of libraries change between
//! versions.

use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::digest::{Digester, stable_hash};
use super::maths;
use super::time::{Duration, Time};

/// The seed of a run, from which every stream is derived.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Seed(pub u64);

impl Seed {
    /// Returns the stream with this name. Equal seeds and names give equal streams.
    pub fn stream(self, name: &str) -> Stream {
        let mut digester = Digester::default();
        digester.number(self.0);
        digester.bytes(name.as_bytes());
        let digest = digester.digest().0.to_le_bytes();
        let mut key = [0u8; 32];
        key[..16].copy_from_slice(&digest);
        key[16..].copy_from_slice(&digest);
        Stream(ChaCha8Rng::from_seed(key))
    }

    /// Like [`Stream::jitter`], but a function of the seed and the time. It needs no state, so that
    /// the waits of a loop can be computed without its owner.
    pub fn jitter_at(self, at: Time, base: Duration, factor_per_mille: u64) -> Duration {
        let width = base.nanos() / 1000 * factor_per_mille;
        let draw = stable_hash(&(self.0, at.nanos()));
        base + Duration::from_nanos(((u128::from(draw) * u128::from(width)) >> 64) as u64)
    }
}

/// A stream of random numbers.
#[derive(Clone, Debug)]
pub struct Stream(ChaCha8Rng);

impl Stream {
    #[inline]
    pub fn next_u64(&mut self) -> u64 {
        self.0.next_u64()
    }

    /// Uniform in `0..bound`, without bias (Lemire, "Fast random integer generation in an
    /// interval"). Panics if `bound` is 0.
    pub fn below(&mut self, bound: u64) -> u64 {
        assert!(bound > 0, "cannot draw a number below 0");
        loop {
            let product = u128::from(self.next_u64()) * u128::from(bound);
            if product as u64 >= bound || product as u64 >= bound.wrapping_neg() % bound {
                return (product >> 64) as u64;
            }
        }
    }

    /// A uniform index into a slice of this length. Panics if `length` is 0.
    pub fn index(&mut self, length: usize) -> usize {
        self.below(length as u64) as usize
    }

    /// Uniform in the open interval (0, 1), with a resolution of 53 bits.
    #[inline]
    pub fn unit(&mut self) -> f64 {
        ((self.next_u64() >> 11) as f64 + 0.5) * (1.0 / (1u64 << 53) as f64)
    }

    /// True with probability `p`.
    #[inline]
    pub fn chance(&mut self, p: f64) -> bool {
        p > 0.0 && (p >= 1.0 || self.unit() < p)
    }

    /// Uniform in `[low, high)`. Returns `low` if the interval is empty.
    pub fn duration_between(&mut self, low: Duration, high: Duration) -> Duration {
        match high.nanos().checked_sub(low.nanos()) {
            None | Some(0) => low,
            Some(width) => Duration::from_nanos(low.nanos() + self.below(width)),
        }
    }

    /// Returns `base * (1 + uniform[0, factor))`, like client-go's `wait.Jitter`. The factor is in
    /// per mille: 200 means 0.2.
    pub fn jitter(&mut self, base: Duration, factor_per_mille: u64) -> Duration {
        base + self.duration_between(Duration::ZERO, base.scale(factor_per_mille, 1000))
    }

    /// A uniform time in `[from, from + width)`.
    pub fn instant(&mut self, from: Time, width: Duration) -> Time {
        from + self.duration_between(Duration::ZERO, width)
    }

    /// A draw from the standard normal distribution, by inverse transform.
    pub fn normal(&mut self) -> f64 {
        maths::normal_quantile(self.unit())
    }

    /// A draw from the exponential distribution with mean 1, by inverse transform.
    pub fn exponential(&mut self) -> f64 {
        -maths::ln(self.unit())
    }

    /// A draw from the Poisson distribution. From a mean of 100 on, it is a normal draw with a
    /// correction for the skew (Cornish and Fisher).
    pub fn poisson(&mut self, mean: f64) -> u64 {
        if mean >= 100.0 {
            let normal = self.normal();
            return (mean + normal * maths::sqrt(mean) + (normal * normal - 1.0) / 6.0).round() as u64;
        }
        let mut count = 0;
        let mut left = mean - self.exponential();
        while left > 0.0 {
            count += 1;
            left -= self.exponential();
        }
        count
    }

    /// Shuffles the items with the Fisher-Yates algorithm, from the back.
    pub fn shuffle<T>(&mut self, items: &mut [T]) {
        for last in (1..items.len()).rev() {
            items.swap(last, self.index(last + 1));
        }
    }

    /// A random suffix of `length` characters for generated names. Kubernetes' alphabet has no
    /// vowels and no 0, 1 or 3 (apimachinery, `pkg/util/rand/rand.go`).
    pub fn name_suffix(&mut self, length: usize) -> String {
        const ALPHABET: &[u8] = b"bcdfghjklmnpqrstvwxz2456789";
        (0..length).map(|_| char::from(ALPHABET[self.index(ALPHABET.len())])).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn poisson_draws_have_their_mean_as_their_variance() {
        let mut stream = Seed(1).stream("poisson");
        for mean in [0.2, 7.0, 99.0, 100.0, 6e9] {
            let gaps = Vec::from_iter((0..20_000).map(|_| (stream.poisson(mean) as f64 - mean) / maths::sqrt(mean)));
            let bias = gaps.iter().sum::<f64>() / 20_000.0;
            let variance = gaps.iter().map(|gap| gap * gap).sum::<f64>() / 20_000.0;
            assert!(bias.abs() < 0.03 && (variance - 1.0).abs() < 0.08, "{mean}: {bias} and {variance}");
        }
        assert_eq!(stream.poisson(0.0), 0);
    }

    #[test]
    fn draws_match_known_values() {
        let mut stream = Seed(42).stream("known answer");
        let draws: Vec<u64> = (0..4).map(|_| stream.below(1000)).collect();
        assert_eq!(draws, [400, 470, 29, 261]);
        let mut items = [0, 1, 2, 3, 4, 5, 6, 7];
        let suffix = stream.name_suffix(5);
        stream.shuffle(&mut items);
        let pinned = format!(
            "{suffix} {items:?} {:.9} {:.9} {:?}",
            stream.normal(),
            stream.exponential(),
            stream.jitter(Duration::from_secs(2), 200)
        );
        assert_eq!(pinned, "f8stv [5, 0, 7, 4, 3, 6, 1, 2] 2.429001430 1.183579148 2.375680897s");
    }

    #[test]
    fn streams_with_different_names_or_seeds_differ() {
        let first = |seed, name: &str| Seed(seed).stream(name).next_u64();
        assert_eq!(first(1, "a"), first(1, "a"));
        assert_ne!(first(1, "a"), first(1, "b"));
        assert_ne!(first(1, "a"), first(2, "a"));
    }
}
