//! The message after a panic. No input should cause one, so the message says that the fault is
//! ours, and how to repeat it. The exit status stays Rust's 101.

use std::backtrace::{Backtrace, BacktraceStatus};
use std::ffi::OsString;
use std::path::Path;
use std::sync::{Once, OnceLock};

use clustersim_base::text::quoted;

/// The saved scenario of `sim serve`, whose own command line would not repeat its clients.
static REPLAY: OnceLock<String> = OnceLock::new();

/// Replaces Rust's message for all threads. `arguments` is the command line without the program.
pub fn explain_panics(arguments: &[OsString]) {
    let words: Vec<String> = arguments.iter().map(|word| quoted(&word.to_string_lossy())).collect();
    // Each run of a sweep may panic, and a panic of one thread causes another in its parent.
    let explained = Once::new();
    std::panic::set_hook(Box::new(move |panic| {
        let message = panic.payload_as_str().unwrap_or("no message");
        let place = panic.location().map(|place| format!(" ({place})")).unwrap_or_default();
        eprintln!("error: sim panicked: {message}{place}");
        let backtrace = Backtrace::capture();
        if backtrace.status() == BacktraceStatus::Captured {
            eprint!("{backtrace}");
        }
        explained.call_once(|| {
            eprintln!(
                "This is a bug in sim {}. The fault is ours, not that of your input or cluster.",
                env!("CARGO_PKG_VERSION")
            );
            eprintln!("To repeat it, run this in the same folder, with the same input:");
            eprintln!("  RUST_BACKTRACE=1 sim {}", words.join(" "));
            if let Some(scenario) = REPLAY.get() {
                eprintln!("To repeat the requests of the clients:\n  RUST_BACKTRACE=1 sim run {scenario}");
            }
            eprintln!("Please report it with this message and the input. Check both for secrets first.");
        });
    }));
}

/// Notes the folder in which `sim serve` records its clients.
pub fn note_journal(folder: &Path) {
    _ = REPLAY.set(quoted(&folder.join("scenario.json").to_string_lossy()));
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    /// The hook belongs to the whole process, so the test starts itself again.
    #[test]
    #[expect(clippy::disallowed_methods, reason = "a variable marks the second process")]
    fn a_panic_is_our_fault_and_names_the_command_once() {
        if std::env::var_os("SIM_TEST_PANICS").is_some() {
            super::explain_panics(&["run".into(), "my file.yaml".into()]);
            _ = std::thread::spawn(|| panic!("pod \x1b[8mhidden")).join();
            panic!("again");
        }
        let mut test = Command::new(std::env::current_exe().unwrap());
        let output = test.args(["crash::tests::", "--nocapture"]).env("SIM_TEST_PANICS", "1").output().unwrap();
        let text = String::from_utf8(output.stderr).unwrap();
        assert!(text.contains("error: sim panicked: pod \\u001b[8mhidden (src/cli/crash.rs:"), "{text}");
        assert!(text.contains("sim run 'my file.yaml'\n") && text.contains("panicked: again"), "{text}");
        assert_eq!(text.matches("The fault is ours").count(), 1, "{text}");
    }
}
