//! Runs the commands of a user in a container whose interior is known, one after the other. Each
//! finds the variables and the files that the one before has left.

use std::rc::Rc;
use std::sync::Arc;

use clustersim_base::{Duration, Time};

use super::network::Network;
use super::rehearsal::Rehearsal;
use super::tools::Files;
use crate::docker::launch::Context;

/// The work after which a command without any wait is given up, in commands.
const MOST_WORK: u64 = 300_000;
/// Shorter waits are not worth a pause.
const MOMENT: Duration = Duration::from_millis(50);

/// A session in a container.
pub struct Console {
    pub context: Context,
    pub files: Files,
    /// The exit code of the last command.
    pub status: i32,
    /// Whether the last command has ended its shell.
    pub has_exited: bool,
    /// Without it, `wget` and the like are not simulated.
    pub network: Option<Rc<dyn Network>>,
    running: Option<Rehearsal>,
}

/// What a command has done since it last waited.
#[derive(Default)]
pub struct Progress {
    pub output: String,
    pub errors: String,
    /// How long it waits now. `None` if it has ended.
    pub waits: Option<Duration>,
}

impl Console {
    pub fn new(context: Context, files: Files) -> Console {
        Console { context, files, status: 0, has_exited: false, network: None, running: None }
    }

    fn rehearsal(&self, words: &[String], input: Option<String>) -> Rehearsal {
        let mut sandbox = Rehearsal::sandbox(&self.context, self.files.clone());
        (sandbox.transcript, sandbox.status) = (Some(String::new()), self.status);
        sandbox.inside.iter().for_each(|inside| inside.input.set(input.clone()));
        if let Some((inside, network)) = sandbox.inside.as_ref().zip(self.network.as_ref()) {
            inside.network.get_or_init(|| Rc::clone(network));
        }
        Rehearsal::within(sandbox, words, false)
    }

    /// The prompt of busybox: the working directory, and whether the user is root.
    pub fn prompt(&self) -> String {
        let interior = self.context.interior.as_deref();
        let folder = self.context.environment.get("PWD").or(interior.map(|interior| &interior.workdir));
        let sign = if interior.and_then(|interior| interior.user).unwrap_or(0) == 0 { '#' } else { '$' };
        format!("{} {sign} ", folder.map_or("/", String::as_str))
    }

    /// Whether a command would read its input.
    pub fn reads_input(&self, words: &[String]) -> bool {
        let mut trial = self.rehearsal(words, None);
        trial.run(Duration::MAX);
        trial.sandbox.inside.is_some_and(|inside| inside.lacked_input.get())
    }

    /// Starts a command. One that still runs is dropped.
    pub fn start(&mut self, now: Time, words: &[String], input: Option<String>) {
        if let Some(interior) = self.context.interior.as_mut().map(Arc::make_mut) {
            (interior.started, interior.explains, interior.is_session) = (Some(now), true, true);
        }
        self.running = Some(self.rehearsal(words, input));
    }

    /// Lets the command run until it ends or waits. The next call ends that wait.
    pub fn proceed(&mut self) -> Progress {
        let Some(running) = &mut self.running else { return Progress::default() };
        running.budget = running.sandbox.work.commands + running.sandbox.work.computed + MOST_WORK;
        while running.step(running.age + MOMENT) {}
        let (next, is_exhausted) = (running.sandbox.deadline(), running.is_exhausted());
        let mut progress = Progress {
            output: running.sandbox.transcript.replace(String::new()).unwrap_or_default(),
            errors: running.sandbox.inside.as_ref().map(|inside| inside.errors.take()).unwrap_or_default(),
            waits: None,
        };
        self.files.clone_from(running.files());
        match running.end {
            None if is_exhausted => {
                progress.errors.push_str("[simulated] the command is too long to simulate\n");
                self.status = 1;
            }
            None if next == Time::NEVER => progress.waits = Some(Duration::MAX),
            None => {
                let due = next.since(Time::ZERO);
                progress.waits = Some(due.saturating_sub(std::mem::replace(&mut running.age, due)));
            }
            Some(end) => {
                let shell = running.sandbox.ended.take();
                (self.status, self.has_exited) = (end.code, shell.as_ref().is_none_or(|shell| shell.has_exited()));
                shell.into_iter().for_each(|shell| self.context.environment = shell.variables.named);
            }
        }
        progress
    }
}
