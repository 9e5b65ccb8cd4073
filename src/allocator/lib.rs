//! The allocator of the program `sim`. Any program that uses this crate gets it.
//!
//! Every allocation passes through the crate that declares the allocator. That can't be the root
//! package, which is not optimised because it has the integration tests.

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// How long unused pages stay with the process, in milliseconds. With mimalloc's default of one
/// second, a run gives pages back that the kernel soon has to clear for it again.
const PURGE_DELAY: std::ffi::c_long = 60_000;

/// Sets the options of the allocator. Call this first.
pub fn configure() {
    mimalloc::option_set(mimalloc::sys::mi_option_purge_delay, PURGE_DELAY);
}
