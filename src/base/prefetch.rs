//! Hints to the processor's cache.
//!
//! In a large cluster, the state of a node has left the cache before its next event. A step that
//! reads it field by field waits for memory dozens of times in turn. After a hint, these waits
//! overlap. A hint has no effect on results.

const CACHE_LINE: usize = 64;
/// The locality for which `branches` loads into the first-level cache.
const FIRST_LEVEL: i32 = 0;

/// Begins to load a value into the cache, without anything that it points to.
#[inline]
pub fn prefetch<T: ?Sized>(value: &T) {
    let start = std::ptr::from_ref(value).cast::<u8>();
    let skew = start.addr() % CACHE_LINE;
    for line in 0..(skew + size_of_val(value)).div_ceil(CACHE_LINE) {
        branches::prefetch_read_data::<u8, FIRST_LEVEL>(start.wrapping_sub(skew).wrapping_add(line * CACHE_LINE));
    }
}
