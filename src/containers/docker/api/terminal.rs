//! The input of clients on its way to processes. A terminal echoes it, passes on whole lines, and
//! knows Backspace, Ctrl-C, Ctrl-D and Ctrl-U (`termios(3)`).
//!
//! `cat` passes input on at once, and the other tools wait for its end. A container that the
//! scenario created takes no input, and prints everything to standard output.

use clustersim_base::Time;

use super::reply::ApiError;
use super::streams::Attachable;
use super::wire::{Connection, Input};
use crate::docker::engine::Engine;
use crate::shell::sandbox::{FIRST, Stream};
use crate::shell::streams::Streams;

/// The longest line of a terminal, in bytes.
const LONGEST_LINE: usize = 4095;

/// A client that writes to a process.
#[derive(Debug)]
pub(super) struct Typist {
    process: Attachable,
    /// The keys that detach it from a terminal.
    escape: Vec<u8>,
    /// Bytes that are held back: the beginning of these keys, or of a character.
    held: Vec<u8>,
    /// Whether the end of its input ends that of the process. Otherwise it ends the answer.
    closes: bool,
}

/// The line that is being typed at a terminal.
#[derive(Debug, Default)]
pub(super) struct Keyboard(String);

impl Typist {
    /// `keys` is a list such as `ctrl-p,q`, or empty for Docker's default.
    pub fn new(process: Attachable, keys: &str, closes: bool) -> Result<Typist, ApiError> {
        let key = |name: &str| match (name.as_bytes(), name.strip_prefix("ctrl-").map(str::as_bytes)) {
            ([key], _) => Some(*key),
            (_, Some([key @ (b'a'..=b'z' | b'@' | b'['..=b'_')])) => Some(key & 0x1f),
            _ => None,
        };
        let escape = if keys.is_empty() { "ctrl-p,ctrl-q" } else { keys }.split(',').map(key).collect::<Option<_>>();
        let escape = escape.ok_or_else(|| ApiError::invalid(format!("Invalid detach keys ({keys}) provided")))?;
        Ok(Typist { process, escape, held: Vec::new(), closes })
    }

    /// The text in these bytes, and whether the client detaches after it.
    fn read(&mut self, bytes: &[u8], has_terminal: bool) -> (String, bool) {
        self.held.extend_from_slice(bytes);
        let escape = self.held.windows(self.escape.len()).position(|keys| has_terminal && keys == self.escape);
        let begun = (1..self.escape.len()).rfind(|count| has_terminal && self.held.ends_with(&self.escape[..*count]));
        let broken = self.held.utf8_chunks().last().map_or(0, |chunk| chunk.invalid().len());
        let rest = self.held.split_off(escape.unwrap_or(self.held.len() - begun.unwrap_or(broken)));
        let bytes = std::mem::replace(&mut self.held, rest);
        // The shell takes NUL for the mark of a file's unknown content.
        (String::from_utf8_lossy(&bytes).replace('\0', "\u{fffd}"), escape.is_some())
    }
}

impl Keyboard {
    /// Types a text. Returns its echo, and whether it interrupts the process.
    fn type_in(&mut self, text: &str, input: &Streams) -> (String, bool) {
        let (line, mut echo, mut interrupts) = (&mut self.0, String::new(), false);
        for key in text.chars() {
            match key {
                '\r' | '\n' => {
                    input.write(&(std::mem::take(line) + "\n"));
                    echo.push('\n');
                }
                '\x03' => {
                    line.clear();
                    echo.push_str("^C\n");
                    interrupts = true;
                }
                '\x04' if line.is_empty() => input.end_once(),
                '\x04' => input.write(&std::mem::take(line)),
                '\x08' | '\x7f' => echo.extend(line.pop().map(|_| "\x08 \x08")),
                '\x15' => echo.extend(line.drain(..).map(|_| "\x08 \x08")),
                _ if line.len() >= LONGEST_LINE || key.is_control() && key != '\t' => {}
                _ => {
                    line.push(key);
                    echo.push(key);
                }
            }
        }
        (echo, interrupts)
    }
}

impl Engine {
    /// Takes what a client sends after its request.
    pub(super) fn take_input(&mut self, now: Time, connection: Connection, input: &Input) {
        let Some(mut typist) = self.served.typists.remove(&connection) else { return };
        let process = typist.process;
        let (at, number) = match process {
            Attachable::Container(at) => (at, Some(FIRST)),
            Attachable::Exec(exec) => match self.served.execs.all.get(&exec) {
                Some(exec) => (exec.at, exec.process),
                None => return,
            },
        };
        let Some((pipes, outbox)) = self.served.pipes(process) else { return };
        let has_terminal = pipes.input.has_terminal;
        let (mut echo, mut interrupts, mut detaches) = (String::new(), false, false);
        match input {
            Input::Bytes(bytes) => {
                let text;
                (text, detaches) = typist.read(bytes, has_terminal);
                if has_terminal {
                    (echo, interrupts) = pipes.keyboard.type_in(&text, &pipes.input);
                } else {
                    pipes.input.write(&text);
                }
                self.served.typists.extend((!detaches).then_some((connection, typist)));
            }
            Input::EndOfInput | Input::HangUp if typist.closes => pipes.input.close(),
            Input::EndOfInput | Input::HangUp | Input::Open(_) => outbox.end(connection),
        }
        self.served.write(now, process, Stream::Output, &echo);
        if detaches {
            self.served.outbox.end(connection);
            self.event(now, at, if process == Attachable::Container(at) { "detach" } else { "exec_detach" }, &[]);
        }
        if let Some(root) = number.filter(|_| interrupts) {
            self.containers[at].sandbox.interrupt(now, root);
        }
        self.containers[at].sandbox.wake_readers(now);
        self.read_notices(now, at);
    }
}
