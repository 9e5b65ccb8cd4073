//! The program `sim`, the command line of clustersim.

use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// How long unused pages stay with the process, in milliseconds. With mimalloc's default of one
/// second, a run gives pages back that the kernel soon has to clear for it again.
const PURGE_DELAY: std::ffi::c_long = 60_000;

fn main() -> ExitCode {
    mimalloc::option_set(mimalloc::sys::mi_option_purge_delay, PURGE_DELAY);
    clustersim_cli::main()
}
