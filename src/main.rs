//! The program `sim`, the command line of clustersim.

use std::process::ExitCode;

fn main() -> ExitCode {
    clustersim_allocator::configure();
    clustersim_cli::main()
}
