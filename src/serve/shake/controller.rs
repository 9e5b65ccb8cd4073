//! The processes of the controller in one trial.

use std::fs::File;
use std::io::{self, Write};
use std::os::unix::fs::FileExt;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use clustersim_base::SortedSet;
use nix::sys::signal::{Signal, kill};
use nix::sys::wait::waitpid;
use nix::unistd::Pid;

use super::log::OWN_LINE;
use crate::clock::{WallTime, wall_now};
use crate::command::{Command, Remote};

pub const LOG: &str = "controller.log";
const LONGEST_READ: u64 = 1 << 20;
/// The wait before the first restart. It doubles each time.
const BACK_OFF: Duration = Duration::from_millis(200);

/// Dropping it ends all its processes.
pub struct Controller {
    command: Command,
    remote: Remote,
    log: File,
    pub restarts: usize,
    restart_at: Option<WallTime>,
    /// Whether it has sent a request since its last start.
    pub is_up: bool,
    /// Whether a downtime keeps it from starting again.
    pub is_held: bool,
}

impl Controller {
    pub fn start(mut prepared: std::process::Command, remote: &Remote, folder: &Path) -> io::Result<Controller> {
        // A process whose parent ends then becomes a child of this one, and can be found.
        #[cfg(target_os = "linux")]
        nix::sys::prctl::set_child_subreaper(true)?;
        let log = File::options().create(true).read(true).append(true).open(folder.join(LOG))?;
        prepared.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log.try_clone()?).process_group(0);
        // A kill would lose the lines that Python buffers.
        prepared.env("PYTHONUNBUFFERED", "1");
        let command = Command::start(prepared, remote)?;
        Ok(Controller {
            command,
            remote: remote.clone(),
            log,
            restarts: 0,
            restart_at: None,
            is_up: false,
            is_held: false,
        })
    }

    /// Adds a line to the log.
    pub fn note(&self, line: &str) {
        _ = (&self.log).write_all(format!("{OWN_LINE}{line}\n").as_bytes());
    }

    pub fn log_length(&self) -> u64 {
        self.log.metadata().map_or(0, |file| file.len())
    }

    /// The log after this many bytes. Of a long one, it is only the end.
    pub fn log_since(&self, offset: u64) -> String {
        let start = offset.max(self.log_length().saturating_sub(LONGEST_READ));
        let mut bytes = vec![0; self.log_length().saturating_sub(start) as usize];
        _ = self.log.read_exact_at(&mut bytes, start);
        String::from_utf8_lossy(&bytes).into_owned()
    }

    /// Kills it, and keeps it down while `is_held` is set.
    pub fn hold(&mut self) {
        self.remote.kill();
        self.is_held = true;
    }

    /// Restarts it after each end, as a kubelet would. Returns its status if it has just ended.
    pub fn keep_running(&mut self) -> io::Result<Option<u8>> {
        if !self.is_held && self.restart_at.take_if(|at| *at <= wall_now()).is_some() {
            self.is_up = false;
            self.command.start_again()?;
        } else if self.restart_at.is_none()
            && let Some(status) = self.command.status()?
        {
            end_descendants();
            self.note(&format!("the controller has ended with status {status}"));
            self.restart_at = Some(wall_now() + BACK_OFF * (1 << self.restarts.min(10)));
            self.restarts += 1;
            return Ok(Some(status));
        }
        Ok(None)
    }

    pub fn is_working(&self) -> bool {
        self.is_up && self.restart_at.is_none()
    }

    pub fn ports(&self) -> SortedSet<u16> {
        self.remote.process().map(super::network::ports_of).unwrap_or_default()
    }
}

impl Drop for Controller {
    fn drop(&mut self) {
        self.remote.kill();
        while matches!(self.command.status(), Ok(None)) {
            std::thread::yield_now();
        }
        end_descendants();
    }
}

/// Kills all descendants of this process, and waits for their ends.
fn end_descendants() {
    while let [_, descendants @ ..] = &crate::busy::family(Pid::this())[..]
        && let Some(child) = descendants.first()
    {
        for process in descendants {
            _ = kill(*process, Signal::SIGKILL);
        }
        if waitpid(*child, None).is_err() {
            return;
        }
    }
}
