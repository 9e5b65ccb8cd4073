//! Stable hashes and digests. The 64-bit hashes are for maps, stream names and payloads; the
//! 128-bit digests are for the record and the event trace.

use std::fmt;
use std::hash::{BuildHasher, Hash, Hasher};

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::Xxh3Default;

/// The hash of a key. For texts as long as keys, it is faster than [`stable_hash`]. It must be the
/// same in every process, because the hash of an etcd store includes it.
#[inline]
pub fn key_hash(key: &str) -> u64 {
    xxhash_rust::xxh3::xxh3_64(key.as_bytes())
}

/// A 128-bit digest, printed as 32 hex digits.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub struct Digest(pub u128);

impl fmt::Display for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}

impl fmt::Debug for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Computes a [`Digest`] incrementally. `digest()` can be called at any time and covers all bytes
/// added so far.
#[derive(Clone, Default)]
pub struct Digester(Xxh3Default);

impl Digester {
    pub fn bytes(&mut self, bytes: &[u8]) {
        self.0.update(bytes);
    }

    pub fn number(&mut self, number: u64) {
        self.0.update(&number.to_le_bytes());
    }

    pub fn digest(&self) -> Digest {
        Digest(self.0.digest128())
    }
}

/// A small hasher without a random state: the same input has the same hash in every process. It
/// multiplies and folds eight bytes at a time, as wyhash does, which is fast for the short keys of
/// our maps. It does not resist hostile input.
#[derive(Clone)]
pub struct StableHasher(u64);

const MULTIPLIER: u64 = 0x9e37_79b9_7f4a_7c15;

impl StableHasher {
    fn mix(&mut self, word: u64) {
        let product = u128::from(self.0 ^ word) * u128::from(MULTIPLIER);
        self.0 = (product as u64) ^ (product >> 64) as u64;
        // Without this, a state of zero would stay zero for any number of zero words.
        self.0 = self.0.wrapping_add(MULTIPLIER);
    }
}

impl Default for StableHasher {
    fn default() -> StableHasher {
        StableHasher(0x243f_6a88_85a3_08d3)
    }
}

impl Hasher for StableHasher {
    fn finish(&self) -> u64 {
        let product = u128::from(self.0) * u128::from(MULTIPLIER);
        (product as u64) ^ (product >> 64) as u64
    }

    fn write(&mut self, bytes: &[u8]) {
        let (words, rest) = bytes.as_chunks();
        for word in words {
            self.mix(u64::from_le_bytes(*word));
        }
        let last = match bytes.last_chunk() {
            Some(word) => u64::from_le_bytes(*word) >> 8 >> (56 - 8 * rest.len()),
            None => rest.iter().rfold(0, |word, byte| word << 8 | u64::from(*byte)),
        };
        // Mix in the length, so that "a" and "a\0" have different hashes.
        self.mix(last ^ ((bytes.len() as u64) << 56));
    }

    fn write_u8(&mut self, n: u8) {
        self.mix(u64::from(n));
    }

    fn write_u16(&mut self, n: u16) {
        self.mix(u64::from(n));
    }

    fn write_u32(&mut self, n: u32) {
        self.mix(u64::from(n));
    }

    fn write_u64(&mut self, n: u64) {
        self.mix(n);
    }

    fn write_usize(&mut self, n: usize) {
        self.mix(n as u64);
    }

    fn write_isize(&mut self, n: isize) {
        self.mix(n as u64);
    }
}

/// Creates the [`StableHasher`]s of `base::Map` and `base::Set`.
#[derive(Clone, Copy, Default)]
pub struct BuildStable;

impl BuildHasher for BuildStable {
    type Hasher = StableHasher;

    fn build_hasher(&self) -> StableHasher {
        StableHasher::default()
    }
}

/// Returns the stable hash of a value.
pub fn stable_hash<T: Hash + ?Sized>(value: &T) -> u64 {
    BuildStable.hash_one(value)
}

/// The 32-bit FNV-1a hash, which Kubernetes uses for `pod-template-hash` (kubernetes/kubernetes,
/// `pkg/controller/controller_utils.go`, `ComputeHash`).
pub fn fnv32a(bytes: &[u8]) -> u32 {
    bytes.iter().fold(0x811c_9dc5, |hash, byte| (hash ^ u32::from(*byte)).wrapping_mul(0x0100_0193))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hashes_are_pinned() {
        assert_eq!(fnv32a(b"hello"), 0x4f9f_2cab);
        assert_ne!(stable_hash("a"), stable_hash("b"));
        assert_ne!(stable_hash(&(0u64, 1u64)), stable_hash(&(1u64, 0u64)));
        let mut digester = Digester::default();
        digester.bytes(b"clustersim");
        assert_eq!(digester.digest().to_string().len(), 32);
    }
}
