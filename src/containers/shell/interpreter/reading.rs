//! A shell that reads its commands from its input.

use super::steps::Done;
use super::{After, Frame, Shell, Turn, Waits};
use crate::docker::signal::Signal;
use crate::shell::code::compile;
use crate::shell::disk::absolute;
use crate::shell::expand::Trouble;
use crate::shell::syntax::{is_unfinished, parse_as};

/// The longest command of several lines, in bytes.
const LONGEST_COMMAND: usize = 16 << 10;

/// The state of a shell that reads its commands from its input.
#[derive(Debug, Default)]
pub(super) struct Prompt {
    /// The lines of a command that is not complete.
    command: String,
    is_shown: bool,
    has_terminal: bool,
}

/// Whether a command line is a shell without a script.
pub fn is_plain_shell(words: &[String]) -> bool {
    words.split_first().is_some_and(|(path, options)| {
        matches!(path.rsplit('/').next(), Some("ash" | "bash" | "sh"))
            && options.iter().all(|option| matches!(option.as_str(), "-" | "-i" | "-l" | "-s" | "--login"))
    })
}

impl Shell {
    pub(in crate::shell) fn is_interactive(&self) -> bool {
        self.prompt.as_ref().is_some_and(|prompt| prompt.has_terminal)
    }

    /// Whether errors wait for the client. They must be sent before any later output.
    pub(super) fn has_errors_to_send(&self) -> bool {
        self.variables.inside.streams.is_some() && !self.variables.inside.errors.borrow().is_empty()
    }

    /// Reads a line of commands.
    pub(super) fn next_command(&mut self) -> Done {
        let Some(prompt) = &mut self.prompt else { return Ok(None) };
        self.changes += 1;
        prompt.has_terminal = self.descriptors.input.has_terminal;
        if prompt.has_terminal && !std::mem::replace(&mut prompt.is_shown, true) {
            let sign = if self.variables.inside.interior.user.unwrap_or(0) == 0 { '#' } else { '$' };
            let first = format!("{} {sign} ", absolute(self.variables.workdir(), "."));
            self.printed.push_str(if prompt.command.is_empty() { &first } else { "> " });
            // The user sees what each command does, so its gap is explained again.
            self.variables.inside.gap.take();
        }
        let Some(line) = self.descriptors.input.line() else {
            self.steps = 0;
            return Ok(Some(Turn::Reads));
        };
        prompt.is_shown = false;
        prompt.command.push_str(&line);
        if prompt.command.is_empty() {
            self.prompt = None;
        } else if line.is_empty() || prompt.command.len() >= LONGEST_COMMAND || !is_unfinished(&prompt.command) {
            let node = parse_as(self.variables.shell, &std::mem::take(&mut prompt.command));
            self.prompt.take_if(|prompt| node.is_err() && !prompt.has_terminal);
            self.frames.push(Frame::new(compile(&node.map_err(Trouble::NotSimulated)?), After::Nothing));
        }
        Ok(None)
    }

    /// A shell at a terminal ignores TERM and QUIT, and INT only ends its current command.
    pub(super) fn survives(&mut self, signal: Signal) -> bool {
        if self.is_interactive() && signal == Signal::INT {
            self.frames.clear();
            self.descriptors = super::Descriptors::new(self.variables.inside.streams.clone().unwrap_or_default());
            self.prompt = Some(Prompt { has_terminal: true, ..Prompt::default() });
            self.variables.status = signal.exit_code();
            self.waits = if self.waits == Waits::Foreground { Waits::Foreground } else { Waits::No };
        }
        self.is_interactive() && matches!(signal, Signal::INT | Signal::TERM | Signal::QUIT)
    }
}
