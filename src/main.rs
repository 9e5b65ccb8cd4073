//! The program `sim`, the command line of clustersim. See [`clustersim::cli`].
#![deny(unsafe_code)]

mod allocator;

use std::process::ExitCode;

use allocator::Allocator;

#[global_allocator]
static ALLOCATOR: Allocator = Allocator;

fn main() -> ExitCode {
    Allocator::configure();
    clustersim::cli::main()
}
