//! The program after `--`, which takes the scheduler's decisions.

use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use clustersim_base::digest::Digester;
use clustersim_base::text::quoted;
use clustersim_processes::LineProgram;
use clustersim_scenario::units::parse_duration;
use clustersim_simulator::engine::external_policy::{Launcher, Program};

use crate::Outcome;

const TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Args, Clone, Default)]
#[command(next_help_heading = "Your own scheduling policy")]
pub struct PolicyOptions {
    /// The real time that the program may take for one response. Default 30s.
    #[arg(long, value_name = "T", requires = "program", value_parser = timeout)]
    policy_timeout: Option<Duration>,
    /// A program that takes the scheduler's decisions, as the policy `external`. It reads and
    /// writes lines of JSON: see docs/reference/policy-protocol.md.
    #[arg(last = true, value_name = "PROGRAM")]
    program: Vec<String>,
}

fn timeout(text: &str) -> Result<Duration, String> {
    let span = parse_duration(text).filter(|span| span.nanos() > 0).ok_or("expected a value such as 90s or 5m")?;
    Ok(Duration::from_nanos(span.nanos()))
}

impl PolicyOptions {
    pub fn is_given(&self) -> bool {
        !self.program.is_empty()
    }

    /// Lets all scenarios use the program. Returns the setting that makes one do so.
    pub fn install(&self) -> Option<String> {
        self.is_given().then(|| {
            clustersim_scenario::use_program(Arc::new(self.clone()));
            "policy=external".to_owned()
        })
    }

    /// Lets scenarios with an external policy load, for a subcommand that runs no cluster.
    pub fn install_placeholder() {
        clustersim_scenario::use_program(Arc::new(PolicyOptions::default()));
    }

    /// Prints an error if there is a program that no run would start.
    pub fn check_use(&self, is_used: bool) -> Result<(), Outcome> {
        if self.is_given() && !is_used {
            fail!("no run would use the program after -- (expected a run with policy=external)");
            return Err(Outcome::BadInput);
        }
        Ok(())
    }

    /// Adds the command and the files that it names, so that an edited policy is another one.
    pub fn digest(&self, digest: &mut Digester) {
        for word in &self.program {
            digest.bytes(word.as_bytes());
            if std::path::Path::new(word).is_file() {
                digest.bytes(&std::fs::read(word).unwrap_or_default());
            }
        }
    }

    /// The end of a command line with this program.
    pub fn suffix(&self) -> String {
        if self.is_given() { format!(" -- {}", self.command()) } else { String::new() }
    }
}

impl Launcher for PolicyOptions {
    fn launch(&self) -> Result<Box<dyn Program>, String> {
        let (program, arguments) = self.program.split_first().ok_or("there is no program after --")?;
        let mut command = Command::new(program);
        // Python would iterate over a set of names in another order in each process.
        command.args(arguments).env("PYTHONHASHSEED", "0");
        let started = LineProgram::start(&mut command, self.policy_timeout.unwrap_or(TIMEOUT));
        Ok(Box::new(Process(started.map_err(|error| format!("{} cannot be started: {error}", quoted(program)))?)))
    }

    fn command(&self) -> String {
        Vec::from_iter(self.program.iter().map(|word| quoted(word))).join(" ")
    }
}

struct Process(LineProgram);

impl Program for Process {
    fn exchange(&mut self, line: &str, response: &mut String) -> Result<(), String> {
        self.0.exchange(line, response)
    }

    fn finish(self: Box<Self>) -> Result<(), String> {
        self.0.finish()
    }
}
