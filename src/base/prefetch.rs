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
    let load = |offset| branches::prefetch_read_data::<u8, FIRST_LEVEL>(start.wrapping_add(offset));
    // The offsets don't depend on the address, so the compiler can unroll the loop.
    if let Some(last) = size_of_val(value).checked_sub(1) {
        (0..last.div_ceil(CACHE_LINE)).for_each(|line| load(line * CACHE_LINE));
        load(last);
    }
}
