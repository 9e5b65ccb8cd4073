//! A program that responds to each line of its input with one line of output.
//!
//! Reads and writes block. A second thread kills the program's group when the program has exited or
//! hangs, which ends both. So an exchange takes only one write and one read.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::process::{Child, ChildStdin, ChildStdout, Command, ExitStatus, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::time::Duration;

use crate::{Group, threads};

/// How often the watchdog looks at the program.
const PERIOD: Duration = Duration::from_millis(20);
const LONGEST_LINE: u64 = 64 << 20;

pub struct LineProgram {
    input: Option<ChildStdin>,
    output: BufReader<ChildStdout>,
    timeout: Duration,
    /// Rises before and after each exchange, so it is odd while the program must respond.
    progress: Arc<AtomicU64>,
    /// Dropping the sender stops the watchdog. Its result is `None` if it has killed the program.
    watchdog: Option<(Sender<()>, Receiver<Option<ExitStatus>>)>,
}

impl LineProgram {
    /// `timeout` is the limit for each response. The program shares our standard error.
    pub fn start(command: &mut Command, timeout: Duration) -> io::Result<LineProgram> {
        let group = Group::new()?;
        let mut child = group.add(command).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
        let input = child.stdin.take();
        let output = BufReader::new(child.stdout.take().expect("the output is a pipe"));
        let progress = Arc::new(AtomicU64::new(0));
        let watched = Arc::clone(&progress);
        let (is_needed, needed) = channel();
        let (result, watchdog) = channel();
        threads::spawn(move || {
            let status = watch(&mut child, &watched, timeout, &needed);
            drop(group);
            // The program may have left its group.
            _ = child.kill();
            _ = child.wait();
            _ = result.send(status);
        });
        Ok(LineProgram { input, output, timeout, progress, watchdog: Some((is_needed, watchdog)) })
    }

    /// Writes a whole line, and appends the response. After an error, the program is of no use.
    pub fn exchange(&mut self, line: &str, response: &mut String) -> Result<(), String> {
        self.progress.fetch_add(1, Relaxed);
        // If the program has closed its input, its output and its status say more than that error.
        _ = self.input.as_mut().map(|input| input.write_all(line.as_bytes()));
        let length = (&mut self.output).take(LONGEST_LINE).read_line(response);
        if length.map_err(|error| format!("its response can't be read: {error}"))? as u64 == LONGEST_LINE {
            return Err(format!("its response is longer than {} MiB", LONGEST_LINE >> 20));
        }
        if response.ends_with('\n') {
            self.progress.fetch_add(1, Relaxed);
            return Ok(());
        }
        Err(match self.wait() {
            Some(status) => format!("it has ended without a response, with {status}"),
            None => format!("it has not responded within {:?} (expected one whole line, and a flush)", self.timeout),
        })
    }

    /// Closes the input, and gives the program the time of one response to exit.
    pub fn finish(mut self) -> Result<(), String> {
        self.progress.fetch_add(1, Relaxed);
        self.input = None;
        let mut rest = Vec::new();
        _ = (&mut self.output).take(200).read_to_end(&mut rest);
        let rest = String::from_utf8_lossy(&rest);
        if let Some(line) = rest.trim().lines().next() {
            return Err(format!("it has written more lines than it has read: {line} (expected one response to each)"));
        }
        match self.wait() {
            Some(status) if status.success() => Ok(()),
            Some(status) => Err(format!("after the end of its input, it has failed with {status}")),
            None => Err(format!("it has not exited within {:?} after the end of its input", self.timeout)),
        }
    }

    fn wait(&mut self) -> Option<ExitStatus> {
        let (_is_needed, watchdog) = self.watchdog.take()?;
        watchdog.recv().ok()?
    }
}

impl Drop for LineProgram {
    fn drop(&mut self) {
        if let Some((is_needed, watchdog)) = self.watchdog.take() {
            drop(is_needed);
            _ = watchdog.recv();
        }
    }
}

/// Returns when the program has exited, hangs, or is no longer needed.
fn watch(child: &mut Child, progress: &AtomicU64, timeout: Duration, needed: &Receiver<()>) -> Option<ExitStatus> {
    let mut seen = 0;
    let mut waited = Duration::ZERO;
    while waited < timeout && needed.recv_timeout(PERIOD) == Err(RecvTimeoutError::Timeout) {
        if let Some(status) = child.try_wait().ok()? {
            return Some(status);
        }
        let now = progress.load(Relaxed);
        waited = if now == seen && now % 2 == 1 { waited + PERIOD } else { Duration::ZERO };
        seen = now;
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    fn converse(script: &str, timeout: Duration) -> Result<String, String> {
        let mut program = LineProgram::start(Command::new("/bin/sh").args(["-c", script]), timeout).unwrap();
        let mut response = String::new();
        // The line is longer than the buffer of a pipe.
        program.exchange(&format!("{}\n", " ".repeat(100_000)), &mut response)?;
        program.finish().map(|()| response)
    }

    #[test]
    fn each_way_to_fail_has_its_message() {
        let long = Duration::from_secs(600);
        assert_eq!(converse("read -r line; echo yes", long).unwrap(), "yes\n");
        for (script, timeout, expected) in [
            ("exit 3", long, "ended without a response, with exit status: 3"),
            ("sleep 900 & exit 3", long, "exit status: 3"),
            ("sleep 900", PERIOD, "not responded within 20ms"),
            ("read -r line; printf half; sleep 900", PERIOD, "not responded"),
            ("read -r line; echo one; echo two", long, "more lines than it has read: two"),
            ("read -r line; echo yes; exit 1", long, "has failed with exit status: 1"),
        ] {
            let error = converse(script, timeout).unwrap_err();
            assert!(error.contains(expected), "{script}: {error}");
        }
    }
}
