//! The standard input of a command. A client may write
//! to it at any time, so a command that needs more input waits and is then repeated.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;

use super::expand::{LONGEST, Trouble};
use super::memory::{Meter, has_too_many_lines};

#[derive(Debug, Default)]
pub struct Streams {
    pub has_terminal: bool,
    /// The unread lines. An empty one ends the input for one reader, as Ctrl-D does.
    lines: RefCell<VecDeque<String>>,
    bytes: Cell<usize>,
    is_open: Cell<bool>,
    /// A client waits for the result, so a script ends at a command that is not simulated.
    pub is_awaited: Cell<bool>,
    /// The script has ended in that way.
    pub was_abandoned: Cell<bool>,
    /// A command has to wait for more input.
    pub(crate) starves: Cell<bool>,
}

impl Streams {
    pub fn new(has_terminal: bool, is_open: bool) -> Streams {
        Streams { has_terminal, is_open: Cell::new(is_open), ..Streams::default() }
    }

    /// An input that has all of its text.
    pub(super) fn of(text: &str, meter: &Meter) -> Result<std::rc::Rc<Streams>, Trouble> {
        meter.scan(text)?;
        if has_too_many_lines(text) {
            return Err(meter.refuse(0));
        }
        let streams = Streams::new(false, true);
        streams.write(text);
        streams.close();
        Ok(streams.into())
    }

    /// The unread bytes.
    pub(super) fn size(&self) -> u64 {
        self.bytes.get() as u64
    }

    /// Adds input. It is dropped while too much is unread.
    pub fn write(&self, text: &str) {
        if !self.is_open.get() || self.bytes.get() > LONGEST {
            return;
        }
        self.bytes.set(self.bytes.get() + text.len());
        let mut lines = self.lines.borrow_mut();
        for piece in text.split_inclusive('\n') {
            match lines.back_mut().filter(|last| !last.is_empty() && !last.ends_with('\n')) {
                Some(last) => last.push_str(piece),
                None => lines.push_back(piece.to_owned()),
            }
        }
    }

    /// Ends the input for the next reader.
    pub fn end_once(&self) {
        let mut lines = self.lines.borrow_mut();
        if lines.len() < LONGEST {
            lines.push_back(String::new());
        }
    }

    pub fn close(&self) {
        self.is_open.set(false);
    }

    fn pop(&self) -> String {
        let line = self.lines.borrow_mut().pop_front().unwrap_or_default();
        self.bytes.set(self.bytes.get() - line.len());
        line
    }

    /// Notes whether the reader has to wait.
    fn is_ready(&self, has_enough: bool) -> bool {
        self.starves.set(self.is_open.get() && !has_enough);
        !self.starves.get()
    }

    /// The next line, which is empty at the end. `None`: the reader has to wait.
    pub(super) fn line(&self) -> Option<String> {
        let is_whole = |line: &String| line.is_empty() || line.ends_with('\n');
        let has_line = self.lines.borrow().iter().any(is_whole);
        self.is_ready(has_line).then(|| self.pop())
    }

    /// Takes everything that has come so far.
    pub(super) fn available(&self) -> String {
        let count = self.lines.borrow().iter().take_while(|line| !line.is_empty()).count();
        (0..count).map(|_| self.pop()).collect()
    }

    /// Everything up to the end. `None`: the reader has to wait.
    pub(super) fn rest(&self) -> Option<String> {
        let has_end = self.lines.borrow().iter().any(String::is_empty);
        self.is_ready(has_end).then(|| self.available() + &self.pop())
    }
}
