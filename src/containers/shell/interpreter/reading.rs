//! How a shell uses the [`Streams`] of a client: it reads its commands from them, and has `read`.

use super::{After, Frame, Shell, Turn, Waits};
use crate::docker::signal::Signal;
use crate::shell::code::compile;
use crate::shell::streams::Streams;
use crate::shell::syntax::is_unfinished;

/// The longest command of several lines, in bytes.
const LONGEST_COMMAND: usize = 16 << 10;

/// The state of a shell that reads its commands from its input.
#[derive(Debug, Default)]
pub(super) struct Prompt {
    /// The lines of a command that is not complete.
    command: String,
    is_shown: bool,
}

/// Whether a command line is a shell without a script.
pub fn is_plain_shell(words: &[String]) -> bool {
    words.split_first().is_some_and(|(path, options)| {
        matches!(path.rsplit('/').next(), Some("ash" | "bash" | "sh"))
            && options.iter().all(|option| matches!(option.as_str(), "-" | "-i" | "-l" | "-s" | "--login"))
    })
}

impl Shell {
    pub(super) fn streams(&self) -> Option<&Streams> {
        self.variables.inside.as_ref()?.streams.as_deref()
    }

    /// Whether the last step could not run, since it needs more input.
    pub(super) fn starves(&self) -> bool {
        self.streams().is_some_and(|streams| streams.starves.get())
    }

    /// Repeats the step at this place when more input has come.
    pub(super) fn repeat(&mut self, place: usize) -> Turn {
        if let Some(frame) = self.frames.last_mut() {
            frame.at = place;
        }
        self.steps = 0;
        Turn::Reads
    }

    /// Whether errors wait for the client. They must be sent before any later output.
    pub(super) fn has_errors_to_send(&self) -> bool {
        let inside = self.variables.inside.as_ref().filter(|inside| inside.streams.is_some());
        self.variables.depth == 0 && inside.is_some_and(|inside| !inside.errors.borrow().is_empty())
    }

    /// The next line of a pipe, or else of the client. `None`: the shell has to wait.
    fn line(&mut self) -> Option<String> {
        self.changes += 1;
        let inside = self.variables.inside.as_ref()?;
        let Some(mut piped) = inside.input.take() else { return self.streams()?.line() };
        let line = piped.drain(..piped.find('\n').map_or(piped.len(), |end| end + 1)).collect();
        inside.input.set(Some(piped));
        Some(line)
    }

    /// Reads a line of commands. `None`: the shell goes on.
    pub(super) fn next_command(&mut self) -> Option<Turn> {
        let (has_terminal, line) = (self.streams()?.has_terminal, self.line());
        let prompt = self.prompt.as_mut()?;
        if has_terminal && !std::mem::replace(&mut prompt.is_shown, true) {
            let inside = self.variables.inside.as_ref()?;
            let sign = if inside.interior.user.unwrap_or(0) == 0 { '#' } else { '$' };
            let first = format!("{} {sign} ", inside.resolve(".", &self.variables));
            self.printed.push_str(if prompt.command.is_empty() { &first } else { "> " });
        }
        let Some(line) = line else {
            self.steps = 0;
            return Some(Turn::Reads);
        };
        prompt.is_shown = false;
        prompt.command.push_str(&line);
        if prompt.command.is_empty() {
            self.prompt = None;
            return None;
        } else if !line.is_empty() && prompt.command.len() < LONGEST_COMMAND && is_unfinished(&prompt.command) {
            return None;
        }
        match self.variables.parse(&std::mem::take(&mut prompt.command)) {
            Ok(node) => {
                self.frames.push(Frame { steps: compile(&node), at: 0, items: Vec::new(), after: After::Nothing });
            }
            Err(error) => {
                self.complain(&error, true);
                self.variables.status = 2;
                self.prompt.take_if(|_| !has_terminal);
            }
        }
        None
    }

    /// A shell at a terminal ignores TERM and QUIT, and INT only ends its current command.
    pub(super) fn survives(&mut self, signal: Signal) -> bool {
        let is_interactive = self.prompt.is_some() && self.streams().is_some_and(|streams| streams.has_terminal);
        if is_interactive && signal == Signal::INT {
            self.frames.clear();
            self.prompt = Some(Prompt::default());
            self.variables.status = signal.exit_code();
            self.waits = if self.waits == Waits::Foreground { Waits::Foreground } else { Waits::No };
        }
        is_interactive && matches!(signal, Signal::INT | Signal::TERM | Signal::QUIT)
    }

    /// `read NAME...`: the last variable gets the rest of the line.
    pub(super) fn read(&mut self, names: &[String]) {
        let Some(line) = self.line() else { return };
        let names: Vec<&str> = names.iter().map(String::as_str).filter(|name| *name != "-r").collect();
        let mut rest = line.trim();
        for (place, name) in names.iter().enumerate() {
            let field = rest.split_once(char::is_whitespace).filter(|_| place + 1 < names.len());
            let (value, after) = field.unwrap_or((rest, ""));
            self.set(name, value.to_owned());
            rest = after.trim_start();
        }
        self.variables.status = i32::from(!line.ends_with('\n'));
    }

    /// Lets `cat` print the input that has come, before it waits for the rest.
    pub(super) fn pass_input_on(&mut self) {
        let Some(inside) = self.variables.inside.as_ref().filter(|_| self.variables.depth == 0) else { return };
        let piped = inside.input.take();
        self.printed.extend(inside.streams.as_ref().filter(|_| piped.is_none()).map(|streams| streams.available()));
        inside.input.set(piped);
    }
}
