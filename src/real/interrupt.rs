//! Handles Ctrl-C, SIGTERM and SIGHUP for programs that start other processes. The first signal
//! asks the run to end in an orderly way. The second one ends the program at once. The processes
//! and payloads that it has started then exit by themselves, because their pipes close.
//!
//! A child process inherits the set of blocked signals. It must call [`allow`] to receive these
//! signals again.

use std::process::exit;
use std::sync::atomic::{AtomicBool, Ordering};

use nix::sys::signal::{SigSet, Signal};

use super::threads;

static ASKED: AtomicBool = AtomicBool::new(false);

/// Exit status after an interruption: 128 + SIGINT, as in a shell.
const INTERRUPTED: i32 = 130;

fn signals() -> SigSet {
    [Signal::SIGINT, Signal::SIGTERM, Signal::SIGHUP].into_iter().collect()
}

/// Makes the first signal set a flag instead of ending the process. Call this before starting any
/// threads, because each thread inherits the blocked signals.
pub fn watch() {
    let signals = signals();
    if signals.thread_block().is_err() {
        return;
    }
    threads::spawn(move || {
        while signals.wait().is_ok() {
            if ASKED.swap(true, Ordering::SeqCst) {
                exit(INTERRUPTED);
            }
        }
    });
}

/// Whether a signal has asked the run to end.
pub fn asked() -> bool {
    ASKED.load(Ordering::SeqCst)
}

/// Lets the signals end this process again.
pub fn allow() {
    // If this fails, the process still exits when its standard input closes.
    let _ = signals().thread_unblock();
}
