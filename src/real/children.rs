//! Starts the child processes of a real run.

use std::path::Path;
use std::process::Command;

/// These processes need little memory. They would wait while the kernel clears huge pages.
pub const SMALL_PAGES: (&str, &str) = ("MIMALLOC_ALLOW_THP", "0");

/// Runs `sim` with one of its hidden verbs. A calibration must use the same command.
pub fn command(program: &Path, verb: &str) -> Command {
    let mut command = Command::new(program);
    command.arg(verb).envs([SMALL_PAGES]);
    command
}
