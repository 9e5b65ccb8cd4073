//! The command that starts a process of a real run. A calibration must use the same one.

use std::path::Path;
use std::process::Command;

/// Runs `sim` with one of its hidden verbs.
pub fn command(program: &Path, verb: &str) -> Command {
    let mut command = Command::new(program);
    // These processes need little memory. They would wait while the kernel clears huge pages.
    command.arg(verb).env("MIMALLOC_ALLOW_THP", "0");
    command
}
