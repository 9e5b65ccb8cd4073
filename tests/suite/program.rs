//! Starts the program `sim`, and reads its output.

use std::path::Path;
use std::process::{Command, Output};

pub const SIM: &str = env!("CARGO_BIN_EXE_sim");

/// Runs `sim` in a folder, without access to the developer's cluster or served Docker host.
pub fn sim(folder: impl AsRef<Path>, arguments: &[&str]) -> Output {
    Command::new(SIM)
        .args(arguments)
        .current_dir(folder)
        .env_remove("KUBECONFIG")
        .env_remove("DOCKER_HOST")
        .output()
        .unwrap()
}

/// The program in a folder, without variables that would change its output or let it keep a cache.
pub fn isolated(folder: &str, arguments: &[&str]) -> Command {
    let mut command = Command::new(SIM);
    command.args(arguments).current_dir(folder).env_clear();
    command
}

pub fn text(bytes: &[u8]) -> &str {
    std::str::from_utf8(bytes).unwrap()
}

/// The standard output.
pub fn printed(output: &Output) -> &str {
    text(&output.stdout)
}

/// The standard error.
pub fn complaints(output: &Output) -> &str {
    text(&output.stderr)
}

pub fn status(output: &Output) -> i32 {
    output.status.code().expect("sim exits by itself")
}
