//! The command of a session. It has a sandbox and a clock of its own, beside the run, so it also
//! works while that is paused. What it does to its container is an input of the run.
//!
//! `ps` takes `aux`, `-ef` and `-o`, and `-p` in images without busybox. It is not simulated in a
//! pod's command or probe, nor with `shareProcessNamespace`, `hostPID` or `kubectl debug --target`.

use std::rc::Rc;
use std::sync::Arc;

use clustersim_base::Time;
use clustersim_containers::docker::images::written::visible;
use clustersim_containers::shell::interior::{INVENTED, Interior};
use clustersim_containers::shell::sandbox::{MainProcess, Notice, Sandbox, Stream};
use clustersim_containers::shell::streams::Streams;
use clustersim_objects::images::{Files, Role};
use clustersim_objects::namespace::ROOT_CA_STAND_IN;
use clustersim_objects::pod::environment::Instance;
use clustersim_scenario::journal::Entry;
use clustersim_simulator::engine::plan::Touch;
use clustersim_simulator::models::script::Context;

use super::terminal::{Line, Terminal};
use super::{Target, words_of};
use crate::http::channels::Channel;

pub(super) struct Command {
    sandbox: Sandbox,
    process: u32,
    input: Rc<Streams>,
    /// The files of the container, as the run has them.
    saved: Files,
    pub clock: Time,
    pub code: Option<i32>,
}

impl Command {
    /// `None` if the container does not run.
    pub fn start(target: &Target, words: &[String], has_terminal: bool, is_attached: bool) -> Option<Command> {
        let mut sandbox = Sandbox::new(u64::MAX - 1);
        (sandbox.context, sandbox.files) = target.inside()?;
        let interior = Arc::make_mut(&mut sandbox.context.interior);
        interior.started = Some(target.link.now());
        interior.explains = true;
        interior.has_other_variables = false;
        sandbox.main = MainProcess { is_attached, ..target.main_process(interior)? };
        sandbox.start_absent(Time::ZERO);
        let saved = sandbox.files.clone();
        let input = Rc::new(Streams::new(has_terminal, true));
        input.is_awaited.set(true);
        let process = sandbox.exec_command(Time::ZERO, words, Some(input.clone()));
        Some(Command { sandbox, process, input, saved, clock: Time::ZERO, code: None })
    }

    pub fn deadline(&self) -> Time {
        self.sandbox.deadline()
    }

    /// Whether its script has ended at a command that is not simulated.
    pub fn was_abandoned(&self) -> bool {
        self.input.was_abandoned.get()
    }

    pub fn reads(&self) -> bool {
        self.sandbox.has_readers()
    }

    pub fn wake(&mut self, at: Time) {
        self.clock = self.clock.max(at);
        self.sandbox.wake(self.clock);
    }

    pub fn give(&mut self, line: Line) {
        match line {
            Line::Text(text) => self.input.write(&text),
            Line::Interrupt => self.sandbox.interrupt(self.clock, self.process),
            Line::End if self.input.has_terminal => self.input.end_once(),
            Line::End => self.input.close(),
        }
        self.sandbox.wake_readers(self.clock);
    }

    /// Prints its output, and answers its questions. `None` if the container has ended.
    pub fn report(&mut self, target: &Target, terminal: &mut Terminal) -> Option<()> {
        while !self.sandbox.notices.is_empty() {
            for notice in std::mem::take(&mut self.sandbox.notices) {
                match notice {
                    Notice::Wrote { stream, text, .. } => terminal.print(
                        if stream == Stream::Output { Channel::Output } else { Channel::Errors },
                        &visible(text),
                    ),
                    Notice::Ended { code, .. } => self.code = Some(code),
                    Notice::Asks { asker, question } => {
                        self.save(target);
                        let pod = target.pod()?;
                        let answer = target.link.change(|session| {
                            let (answer, hits) = session.run.ask(&pod, &question, session.doors.next_request());
                            for pod in hits {
                                session.feed(Entry::Hit(pod));
                            }
                            answer
                        });
                        self.sandbox.answer(self.clock, asker, answer);
                    }
                    Notice::Printed { .. } | Notice::OutOfMemory { .. } | Notice::Gap { .. } => {}
                }
            }
        }
        Some(())
    }

    /// Passes its changes of files, and its signals, to the run.
    pub fn save(&mut self, target: &Target) {
        let signals = Vec::from_iter(self.sandbox.passed_on.drain(..).map(|signal| signal.0));
        if target.touch(&self.saved, &self.sandbox.files, signals) {
            self.saved = self.sandbox.files.clone();
        }
    }

    /// Takes the present files of the container.
    pub fn load(&mut self, target: &Target) -> Option<()> {
        self.saved = target.inside()?.1;
        self.sandbox.files = self.saved.clone();
        Some(())
    }
}

impl Target {
    /// Passes changes of files, and signals, to the run. Returns whether there were any.
    pub(super) fn touch(&self, old: &Files, new: &Files, signals: Vec<u8>) -> bool {
        let changed = new
            .keys()
            .filter(|path| old.get(*path) != new.get(*path))
            .chain(old.keys().filter(|path| !new.contains_key(*path)));
        let files = Vec::from_iter(changed.map(|path| (path.clone(), new.get(path).cloned())));
        if files.is_empty() && signals.is_empty() {
            return false;
        }
        self.link.change(|session| session.feed(Entry::Touch(Touch { container: self.id.clone(), files, signals })));
        true
    }

    pub(super) fn main_process(&self, interior: &Interior) -> Option<MainProcess> {
        let pod = self.pod()?;
        let commands = pod.spec.commands_in(&self.container, Instance::Pod(&pod), interior.image.clone());
        let command = words_of(&self.container, "command");
        let arguments = words_of(&self.container, "args");
        let mut words = if command.is_empty() {
            interior.image.command_line(&arguments).unwrap_or(arguments)
        } else {
            [command, arguments].concat()
        };
        if words.is_empty() && interior.image.role == Role::Shell {
            words.push("sh".to_owned());
        }
        let shares_namespace = commands.has_init || self.container.rest.get("targetContainerName").is_some();
        Some(MainProcess { words, user: interior.user, shares_namespace, is_attached: false })
    }

    pub(super) fn inside(&self) -> Option<(Context, Files)> {
        let (context, mut files) = self.pod().and_then(|_| self.link.inspect(|run| run.inside(&self.id)))?;
        for file in files.values_mut() {
            file.text = if file.text == ROOT_CA_STAND_IN {
                self.link.0.authority.borrow().clone()
            } else {
                file.text.replace(INVENTED, "")
            };
        }
        Some((context, files))
    }
}
