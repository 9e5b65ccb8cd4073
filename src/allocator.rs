//! The program's allocator: mimalloc, behind a short stack of freed blocks for each small size.
//!
//! A run allocates some 300 blocks per pod, and frees most of them a few events later. mimalloc
//! uses up the free list of a page before it returns to a block that was just freed. In a large
//! cluster, that list has left the processor's cache, so most allocations wait for memory. A stack
//! returns the block that was freed last, which is still in the cache. `docs/measurements.md` has
//! its share of the time.
//!
//! This is the only module with unsafe code, which an allocator can't avoid.
#![expect(unsafe_code, reason = "GlobalAlloc is an unsafe trait")]

use std::alloc::{GlobalAlloc, Layout};
use std::cell::Cell;
use std::ptr::{self, NonNull};

use mimalloc::MiMalloc;

/// The alignment of small blocks, and the difference between their sizes.
const STEP: usize = 16;
/// The number of small sizes. The largest is 1 KiB.
const SIZES: usize = 64;
/// The most blocks on a stack. A thread keeps at most 2.1 MB on all of them.
const DEPTH: usize = 64;
/// How long unused pages stay with the process, in milliseconds. With mimalloc's default of one
/// second, a run gives pages back that the kernel soon has to clear for it again.
const PURGE_DELAY: std::ffi::c_long = 60_000;

pub struct Allocator;

impl Allocator {
    /// Sets the options of mimalloc.
    pub fn configure() {
        mimalloc::option_set(mimalloc::sys::mi_option_purge_delay, PURGE_DELAY);
    }
}

/// One of the small sizes.
#[derive(Clone, Copy, PartialEq)]
struct Small(usize);

impl Small {
    #[inline]
    fn of(layout: Layout) -> Option<Small> {
        let number = layout.size().wrapping_sub(1) / STEP;
        (number < SIZES && layout.align() <= STEP).then_some(Small(number))
    }

    /// The layout with which mimalloc allocates and frees each block of this size.
    #[inline]
    fn layout(self) -> Layout {
        // SAFETY: `STEP` is a power of two, and the size is at most `SIZES * STEP`.
        unsafe { Layout::from_size_align_unchecked((self.0 + 1) * STEP, STEP) }
    }
}

/// Free blocks of one size, which the stack owns. Each begins with a pointer to the next.
struct Stack {
    top: Cell<*mut u8>,
    depth: Cell<usize>,
}

impl Stack {
    #[inline]
    fn pop(&self) -> Option<NonNull<u8>> {
        let block = NonNull::new(self.top.get())?;
        // SAFETY: the stack has owned the block since `push` wrote this pointer.
        self.top.set(unsafe { block.cast::<*mut u8>().read() });
        self.depth.set(self.depth.get() - 1);
        Some(block)
    }

    /// Takes a block, unless the stack is full.
    ///
    /// # Safety
    ///
    /// The block has the layout of this stack's size, and the caller gives it up.
    #[inline]
    unsafe fn push(&self, block: *mut u8) -> bool {
        let has_room = self.depth.get() < DEPTH;
        if has_room {
            // SAFETY: a block has at least `STEP` bytes and that alignment.
            unsafe { block.cast::<*mut u8>().write(self.top.replace(block)) };
            self.depth.set(self.depth.get() + 1);
        }
        has_room
    }
}

struct Stacks([Stack; SIZES]);

impl Drop for Stacks {
    fn drop(&mut self) {
        for (number, stack) in self.0.iter().enumerate() {
            while let Some(block) = stack.pop() {
                // SAFETY: the stack owned the block, which mimalloc allocated with this layout.
                unsafe { MiMalloc.dealloc(block.as_ptr(), Small(number).layout()) };
            }
        }
    }
}

thread_local! {
    /// The standard library promises that `thread_local!` doesn't call the global allocator.
    static STACKS: Stacks =
        const { Stacks([const { Stack { top: Cell::new(ptr::null_mut()), depth: Cell::new(0) } }; SIZES]) };
}

// SAFETY: all blocks come from mimalloc, which lets any thread free them. A small one is allocated
// and freed with the layout of its size, which covers every layout that has this size. It belongs
// either to the caller or to one stack.
unsafe impl GlobalAlloc for Allocator {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        let Some(small) = Small::of(layout) else { return unsafe { MiMalloc.alloc(layout) } };
        match STACKS.try_with(|stacks| stacks.0[small.0].pop()) {
            Ok(Some(block)) => block.as_ptr(),
            Ok(None) | Err(_) => unsafe { MiMalloc.alloc(small.layout()) },
        }
    }

    #[inline]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        unsafe { MiMalloc.alloc_zeroed(Small::of(layout).map_or(layout, Small::layout)) }
    }

    #[inline]
    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        let Some(small) = Small::of(layout) else { return unsafe { MiMalloc.dealloc(block, layout) } };
        if STACKS.try_with(|stacks| unsafe { stacks.0[small.0].push(block) }) != Ok(true) {
            unsafe { MiMalloc.dealloc(block, small.layout()) };
        }
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        // SAFETY: the caller promises that the new size is valid for this alignment.
        let wanted = unsafe { Layout::from_size_align_unchecked(size, layout.align()) };
        match (Small::of(layout), Small::of(wanted)) {
            (None, None) => unsafe { MiMalloc.realloc(block, layout, size) },
            (old, new) if old == new => block,
            (_, _) => unsafe {
                let moved = self.alloc(wanted);
                if !moved.is_null() {
                    ptr::copy_nonoverlapping(block, moved, layout.size().min(size));
                    self.dealloc(block, layout);
                }
                moved
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use clustersim::base::random::Seed;

    use super::*;

    #[test]
    fn the_block_that_was_freed_last_is_used_first() {
        let (first, second) = (Box::new([1u8; 40]), Box::new([2u8; 40]));
        let places = [first.as_ptr(), second.as_ptr()];
        drop((first, second));
        let again = std::hint::black_box((Box::new([3u8; 48]), Box::new([4u8; 33])));
        assert_eq!([again.1.as_ptr(), again.0.as_ptr()], places);
    }

    #[test]
    fn blocks_are_aligned() {
        for (size, align) in (1..1100).flat_map(|size| [1, 8, 16, 32, 64].map(|align| (size, align))) {
            let layout = Layout::from_size_align(size, align).expect("a valid layout");
            // SAFETY: the size is not 0, and the block is freed with its layout.
            unsafe {
                let block = Allocator.alloc(layout);
                assert_eq!(block.addr() % align, 0, "{layout:?}");
                Allocator.dealloc(block, layout);
            }
        }
    }

    /// Each thread changes the lists of the one before it, which has ended.
    #[test]
    fn blocks_keep_their_contents_when_they_grow_shrink_and_change_threads() {
        let change = |mut lists: Vec<Vec<u8>>, seed| {
            let mut stream = Seed(seed).stream("allocator");
            for _ in 0..20_000 {
                let (number, size) = (stream.index(lists.len()), stream.index(1300));
                let list = &mut lists[number];
                assert!(list.iter().all(|byte| *byte == number as u8), "list {number} was overwritten");
                if stream.chance(0.3) {
                    *list = vec![0; size];
                    assert!(list.iter().all(|byte| *byte == 0));
                    list.fill(number as u8);
                } else {
                    list.resize(size, number as u8);
                    list.shrink_to_fit();
                }
            }
            lists
        };
        let in_thread = |lists, seed| {
            let pool = rayon::ThreadPoolBuilder::new().num_threads(1);
            pool.build_scoped(|thread| thread.run(), |pool| pool.install(|| change(lists, seed))).expect("a thread")
        };
        (0..4).fold(vec![Vec::new(); 5000], in_thread);
    }
}
