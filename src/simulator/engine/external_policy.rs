//! Connects the schedulers of a run to an external policy: a program, or its saved decisions.
//!
//! The decisions are lines of JSON. The first is a [`Timing::header`], and each further one has the
//! time and the response of one turn. They lack the events, so that those can get new fields.

use std::fmt;
use std::sync::Arc;

use clustersim_base::SortedMap;
use clustersim_protocol::wire::Replica;
use clustersim_scheduler::external::{Peer, Turn};
use serde::{Deserialize, Serialize};

use super::record::Record;

/// The name of the saved decisions in the folder of a run.
pub const DECISIONS_FILE: &str = "decisions.jsonl";
/// The violation of a run that its policy has stopped. [`Record::policy_failure`] has the details.
pub const STOPPED: &str = "the external policy has failed";

/// How the run of some decisions has passed its quiet time. They match their turns by the
/// nanosecond, so a replay must do the same.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Timing {
    /// As version 0.6.0 did, in which no routine slept.
    Awake,
    Quiet,
}

impl Timing {
    pub fn header(self) -> &'static str {
        match self {
            Timing::Awake => r#"{"format":1}"#,
            Timing::Quiet => r#"{"format":1,"quiet":true}"#,
        }
    }

    /// Reads the header of [`DECISIONS_FILE`]. Also returns the rest of the text.
    pub fn read(text: &str) -> Option<(Timing, &str)> {
        [Timing::Awake, Timing::Quiet].into_iter().find_map(|it| Some((it, text.strip_prefix(it.header())?)))
    }
}

/// Starts processes of the program. The simulator has no I/O, so the caller provides this.
pub trait Launcher: Send + Sync {
    fn launch(&self) -> Result<Box<dyn Program>, String>;

    /// The command as a shell reads it.
    fn command(&self) -> String;
}

/// A running process. Dropping it ends the process.
pub trait Program: Send {
    /// Writes a line, and appends the next line of the output to `response`.
    fn exchange(&mut self, line: &str, response: &mut String) -> Result<(), String>;

    /// Closes the input. Fails if the program has written more lines than it has read.
    fn finish(self: Box<Self>) -> Result<(), String>;
}

#[derive(Clone)]
pub enum ExternalPolicy {
    Program(Arc<dyn Launcher>),
    /// The lines of [`DECISIONS_FILE`] after its header.
    Saved(Timing, Arc<str>),
}

impl ExternalPolicy {
    pub fn timing(&self) -> Timing {
        match self {
            ExternalPolicy::Program(_) => Timing::Quiet,
            ExternalPolicy::Saved(timing, _) => *timing,
        }
    }
}

impl fmt::Debug for ExternalPolicy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ExternalPolicy")
    }
}

/// Why a policy has stopped its run, with the last exchange.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct PolicyFailure {
    pub why: String,
    /// Seconds since the start of the run.
    pub time: String,
    pub sent: String,
    pub received: String,
}

/// The connection during one run. Each replica of the scheduler has a process of its own.
pub(crate) struct PolicyLink {
    policy: ExternalPolicy,
    programs: SortedMap<Replica, Box<dyn Program>>,
    replica: Replica,
    /// The number of bytes of the saved decisions that were used.
    used: usize,
    decisions: String,
    /// The last exchange. `why` is empty until it fails.
    last: PolicyFailure,
}

impl PolicyLink {
    pub fn new(policy: ExternalPolicy) -> PolicyLink {
        PolicyLink {
            decisions: format!("{}\n", policy.timing().header()),
            policy,
            programs: SortedMap::new(),
            replica: Replica(1),
            used: 0,
            last: PolicyFailure::default(),
        }
    }

    pub fn has_failed(&self) -> bool {
        !self.last.why.is_empty()
    }

    /// Lets a scheduler consult the policy, unless that has failed before.
    pub fn lend(&mut self, replica: Replica, consult: impl FnOnce(&mut dyn Peer) -> Result<(), String>) {
        self.replica = replica;
        if !self.has_failed()
            && let Err(why) = consult(self)
        {
            self.last.why = why;
        }
    }

    /// Ends the processes, and adds the decisions and any failure to the record.
    pub fn finish(&mut self, record: &mut Record) {
        for program in std::mem::take(&mut self.programs).into_values() {
            if !self.has_failed() {
                self.last.why = program.finish().err().unwrap_or_default();
            }
        }
        record.decisions = std::mem::take(&mut self.decisions);
        if self.has_failed() {
            record.violations = vec![format!("{STOPPED}: {}", self.last.why).into()];
            record.failed_checks = vec![STOPPED.into()];
            record.policy_failure = Some(self.last.clone());
        }
    }
}

impl Peer for PolicyLink {
    fn exchange(&mut self, turn: Turn) -> Result<&str, String> {
        let PolicyFailure { time, sent, received, .. } = &mut self.last;
        *time = turn.time;
        *sent = turn.line;
        received.clear();
        let beginning = ["{\"time\":", time, ",\"decisions\":"].concat();
        match &self.policy {
            ExternalPolicy::Program(launcher) => {
                if turn.is_first {
                    self.programs.remove(&self.replica).map_or(Ok(()), Program::finish)?;
                    self.programs.insert(self.replica, launcher.launch()?);
                }
                self.programs.get_mut(&self.replica).expect("the first turn starts it").exchange(sent, received)?;
            }
            ExternalPolicy::Saved(_, lines) => {
                let line = lines[self.used..].split_inclusive('\n').next().unwrap_or_default();
                self.used += line.len();
                let saved = line.trim_end().strip_prefix(&beginning).and_then(|rest| rest.strip_suffix('}'));
                received.push_str(saved.ok_or_else(|| {
                    format!("{DECISIONS_FILE} has no turn at this time (expected the same run, or a program after --)")
                })?);
            }
        }
        self.decisions.extend([&beginning, received.trim(), "}\n"]);
        Ok(received)
    }
}
