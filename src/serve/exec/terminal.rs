//! Lines from and to the client of a session. With a terminal, this is its line discipline: the
//! echo, a few keys for editing, and carriage returns.

use crate::http::channels::{Channel, Channels};

const CTRL_C: u8 = 3;
const CTRL_D: u8 = 4;
const CTRL_U: u8 = 21;
const ESCAPE: u8 = 27;

pub(super) enum Line {
    /// With its line feed, unless the input has ended without one.
    Text(String),
    Interrupt,
    End,
}

pub(super) struct Terminal {
    pub channels: Channels,
    wanted: Vec<Channel>,
    typed: Vec<u8>,
    /// The last byte was a carriage return, or began the sequence of a key such as an arrow.
    last: u8,
}

impl Terminal {
    pub fn new(channels: Channels, wanted: Vec<Channel>) -> Terminal {
        Terminal { channels, wanted, typed: Vec::new(), last: 0 }
    }

    pub fn has_input(&self) -> bool {
        self.wanted.contains(&Channel::Input)
    }

    pub fn is_tty(&self) -> bool {
        self.wanted.contains(&Channel::Size)
    }

    pub fn print(&mut self, channel: Channel, text: &str) {
        if self.is_tty() {
            self.channels.send(Channel::Output, &text.replace('\n', "\r\n"));
        } else if self.wanted.contains(&channel) {
            self.channels.send(channel, text);
        }
    }

    /// Prints something that only a terminal shows.
    pub fn prompt(&mut self, text: &str) {
        if self.is_tty() {
            self.print(Channel::Output, text);
        }
    }

    /// Whether the user has pressed Ctrl-C. That drops what was typed before.
    pub fn take_interrupt(&mut self) -> bool {
        let found = self.channels.input.iter().position(|byte| *byte == CTRL_C).filter(|_| self.is_tty());
        found.inspect(|at| drop(self.channels.input.drain(..=*at))).inspect(|_| self.prompt("^C\n")).is_some()
    }

    /// `None` if the next line is not complete yet.
    pub fn line(&mut self) -> Option<Line> {
        while let Some(byte) = self.channels.input.pop_front() {
            if !self.is_tty() {
                self.typed.push(byte);
            } else if let Some(line) = self.key(byte) {
                return Some(line);
            }
            if self.typed.last() == Some(&b'\n') {
                return Some(self.take());
            }
        }
        (self.channels.has_input_ended || !self.has_input()).then(|| self.take())
    }

    fn take(&mut self) -> Line {
        let typed = std::mem::take(&mut self.typed);
        if typed.is_empty() { Line::End } else { Line::Text(String::from_utf8_lossy(&typed).into_owned()) }
    }

    fn key(&mut self, byte: u8) -> Option<Line> {
        let is_inner = |byte: &u8| byte & 0xc0 == 0x80;
        match (std::mem::replace(&mut self.last, byte), byte) {
            (ESCAPE, b'[' | b'O' | b'0'..=b'9' | b';') => self.last = ESCAPE,
            (ESCAPE, _) | (b'\r', b'\n') => {}
            (_, CTRL_C) => {
                self.typed.clear();
                self.prompt("^C\n");
                return Some(Line::Interrupt);
            }
            (_, CTRL_D) if self.typed.is_empty() => {
                self.prompt("\n");
                return Some(Line::End);
            }
            (_, 8 | 127 | CTRL_U) => {
                while let Some(start) = self.typed.iter().rposition(|byte| !is_inner(byte)) {
                    self.typed.truncate(start);
                    self.prompt("\x08 \x08");
                    if byte != CTRL_U {
                        break;
                    }
                }
            }
            (_, b'\r' | b'\n' | b' '..) => {
                self.typed.push(if byte == b'\r' { b'\n' } else { byte });
                // A letter of several bytes is shown when it is complete.
                let start = self.typed.iter().rposition(|byte| !is_inner(byte)).unwrap_or(0);
                self.prompt(&String::from_utf8(self.typed[start..].to_vec()).unwrap_or_default());
            }
            _ => {}
        }
        None
    }
}
