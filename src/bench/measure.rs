//! Measures the CPU time and peak memory of this process, and the speed of the machine.
//!
//! CPU time doesn't depend on how busy the machine is, as wall time does. The best of several runs
//! counts, since disturbances only ever make a run slower.

use std::io::Write;
use std::process::{Command, Stdio};

use nix::sys::resource::{UsageWho, getrusage};
use nix::time::{ClockId, clock_gettime};

/// Runs `sim bench` with these arguments and standard input, and reads the JSON that it prints.
pub fn in_child<T: serde::de::DeserializeOwned>(arguments: &[String], input: &[u8]) -> Result<T, String> {
    let run = || {
        let mut command = Command::new(std::env::current_exe()?);
        let mut child = command.arg("bench").args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
        let written = child.stdin.take().expect("standard input is piped").write_all(input);
        written.and(child.wait_with_output())
    };
    let output = run().map_err(|error| format!("cannot start its process: {error}"))?;
    serde_json::from_slice(&output.stdout)
        .map_err(|error| format!("its process exited with {} and printed no figures ({error})", output.status))
}

/// The peak resident memory of this process, in bytes.
pub fn peak_memory() -> u64 {
    // On Linux, getrusage includes the peak of the parent process, and VmHWM doesn't.
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:")?.split_whitespace().next()?.parse().ok());
    peak.map_or_else(|| peak_by_getrusage(UsageWho::RUSAGE_SELF), |kibibytes: u64| kibibytes << 10)
}

/// The same for the largest child process that has ended and was waited for.
pub fn peak_memory_of_children() -> u64 {
    peak_by_getrusage(UsageWho::RUSAGE_CHILDREN)
}

fn peak_by_getrusage(who: UsageWho) -> u64 {
    let peak = getrusage(who).expect("a process can read its own usage").max_rss() as u64;
    // macOS counts bytes, and other systems count kibibytes (getrusage(2)).
    if cfg!(target_os = "macos") { peak } else { peak << 10 }
}

/// The CPU time that this process takes during `work`, in seconds.
pub fn time(work: impl FnOnce()) -> f64 {
    let now = || clock_gettime(ClockId::CLOCK_PROCESS_CPUTIME_ID).expect("POSIX has a clock for CPU time");
    let before = now();
    work();
    // Rates divide by this: it must not be zero.
    std::time::Duration::from(now() - before).as_secs_f64().max(1e-9)
}

/// The CPU time of all child processes that have ended and were waited for, in seconds.
pub fn time_of_children() -> f64 {
    let usage = getrusage(UsageWho::RUSAGE_CHILDREN).expect("a process can read the usage of its children");
    [usage.user_time(), usage.system_time()].iter().map(|time| time.tv_sec() as f64 + time.tv_usec() as f64 / 1e6).sum()
}

/// The speed of this machine, in millions per second of CPU time: dependent integer operations, and
/// reads of uncached memory. The simulator does mostly these. The best of five runs.
pub struct Calibration {
    pub steps: f64,
    pub reads: f64,
}

pub fn calibrate(quick: bool) -> Calibration {
    let rounds = if quick { 5_000_000u64 } else { 50_000_000 };
    // 64 MiB: more than the caches of most machines.
    let words = 1usize << 23;
    let memory: Vec<u64> = (0..words as u64).map(|word| word.wrapping_mul(0x9e37_79b9_7f4a_7c15)).collect();
    let mut best = Calibration { steps: 0.0, reads: 0.0 };
    for _ in 0..5 {
        let mut state = 1u64;
        let seconds = time(|| {
            for _ in 0..rounds {
                state ^= state << 13;
                state ^= state >> 7;
                state ^= state << 17;
            }
        });
        std::hint::black_box(state);
        best.steps = best.steps.max(rounds as f64 / seconds / 1e6);
        let mut at = state;
        let reads = rounds / 10;
        let seconds = time(|| {
            // Without the number of the read, the walk could enter a short cycle, which fits into
            // the caches.
            for read in 0..reads {
                at = memory[(at ^ read.wrapping_mul(0x9e37_79b9_7f4a_7c15)).rotate_left(20) as usize & (words - 1)];
            }
        });
        std::hint::black_box(at);
        best.reads = best.reads.max(reads as f64 / seconds / 1e6);
    }
    best
}
