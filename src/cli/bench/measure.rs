//! Measures the CPU time and peak memory of this process, and the speed of the machine.
//!
//! CPU time doesn't depend on how busy the machine is, as wall time does. The best of several runs
//! counts, since disturbances only ever make a run slower.

use std::io::Write;
use std::process::{Command, Stdio};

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

/// The CPU time of this process so far, in seconds, from the kernel's scheduler statistics. They
/// have the resolution of nanoseconds, but count the main thread only, which is the only one here.
/// `None` if the kernel has no such statistics.
fn scheduled() -> Option<f64> {
    let text = std::fs::read_to_string("/proc/self/schedstat").ok()?;
    let nanos: u64 = text.split_whitespace().next()?.parse().ok()?;
    (nanos > 0).then_some(nanos as f64 / 1e9)
}

/// The CPU time of this process so far, in seconds, with the resolution of clock ticks.
fn ticked() -> Option<f64> {
    let text = std::fs::read_to_string("/proc/self/stat").ok()?;
    // The second field is a name in parentheses, which may hold spaces; utime and stime are the
    // 14th and 15th.
    let mut fields = text.rsplit_once(')')?.1.split_whitespace().skip(11);
    let (user, system): (u64, u64) = (fields.next()?.parse().ok()?, fields.next()?.parse().ok()?);
    // USER_HZ is 100 on every Linux.
    Some((user + system) as f64 / 100.0)
}

/// The peak resident memory of this process, in bytes.
pub fn peak_memory() -> Option<u64> {
    let text = std::fs::read_to_string("/proc/self/status").ok()?;
    let line = text.lines().find_map(|line| line.strip_prefix("VmHWM:"))?;
    let kibibytes: u64 = line.split_whitespace().next()?.parse().ok()?;
    Some(kibibytes * 1024)
}

/// Below this many seconds, clock ticks of 10 ms are too coarse. Here their error is 3 %.
const COARSE: f64 = 0.3;

/// The CPU time that `work` takes, in seconds.
///
/// If the work is too short for clock ticks, and the kernel has no nanoseconds, this is the wall
/// time, which includes delays by other processes.
#[expect(clippy::disallowed_types, clippy::disallowed_methods, reason = "a benchmark measures this machine, not a run")]
pub fn time(work: impl FnOnce()) -> f64 {
    let wall = std::time::Instant::now();
    let before = (scheduled(), ticked());
    work();
    let elapsed = wall.elapsed().as_secs_f64();
    choose((before.0, scheduled()), (before.1, ticked()), elapsed)
}

/// The most exact difference between the counters before and after: nanoseconds, ticks, wall time.
fn choose(scheduled: (Option<f64>, Option<f64>), ticked: (Option<f64>, Option<f64>), elapsed: f64) -> f64 {
    let between = |(before, after): (Option<f64>, Option<f64>)| Some(after? - before?);
    // A counter that doesn't change is not supported.
    let fine = between(scheduled).filter(|seconds| *seconds > 0.0);
    let coarse = between(ticked).filter(|seconds| *seconds >= COARSE);
    // Rates divide by this: it must not be zero.
    fine.or(coarse).unwrap_or(elapsed).max(1e-9)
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_work_is_not_measured_in_clock_ticks() {
        let ticks = |after| (Some(1.0), Some(after));
        assert_eq!(choose((None, None), ticks(1.0), 0.004), 0.004, "less than a tick");
        assert_eq!(choose((None, None), ticks(1.01), 0.004), 0.004, "a tick ended within");
        assert_eq!(
            choose((None, None), ticks(3.0), 5.0),
            2.0,
            "long work: ticks are exact enough, and a busy machine doesn't count"
        );
        assert_eq!(choose((Some(0.5), Some(0.503)), ticks(1.01), 0.004), 0.503 - 0.5, "nanoseconds are best");
        assert_eq!(choose((Some(0.5), Some(0.5)), ticks(1.0), 0.004), 0.004, "a counter that doesn't change");
    }
}
