//! The signals of Linux, by number and name.

use std::fmt;

/// A signal's number on x86-64 and ARM (`signal(7)`).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Signal(pub u8);

const NAMES: [(&str, u8); 31] = [
    ("HUP", 1),
    ("INT", 2),
    ("QUIT", 3),
    ("ILL", 4),
    ("TRAP", 5),
    ("ABRT", 6),
    ("BUS", 7),
    ("FPE", 8),
    ("KILL", 9),
    ("USR1", 10),
    ("SEGV", 11),
    ("USR2", 12),
    ("PIPE", 13),
    ("ALRM", 14),
    ("TERM", 15),
    ("STKFLT", 16),
    ("CHLD", 17),
    ("CONT", 18),
    ("STOP", 19),
    ("TSTP", 20),
    ("TTIN", 21),
    ("TTOU", 22),
    ("URG", 23),
    ("XCPU", 24),
    ("XFSZ", 25),
    ("VTALRM", 26),
    ("PROF", 27),
    ("WINCH", 28),
    ("IO", 29),
    ("PWR", 30),
    ("SYS", 31),
];

/// What a signal does to a process that has no handler for it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DefaultAction {
    Ends,
    Stops,
    Continues,
    Nothing,
}

impl Signal {
    pub const HUP: Signal = Signal(1);
    pub const INT: Signal = Signal(2);
    pub const QUIT: Signal = Signal(3);
    pub const KILL: Signal = Signal(9);
    pub const TERM: Signal = Signal(15);
    pub const STOP: Signal = Signal(19);

    /// Parses `9`, `KILL`, `kill` and `SIGKILL`, as `docker kill -s` does (moby
    /// `signal.ParseSignal`).
    pub fn parse(text: &str) -> Option<Signal> {
        if let Ok(number) = text.parse::<u8>() {
            return (1..=64).contains(&number).then_some(Signal(number));
        }
        let upper = text.to_ascii_uppercase();
        let name = upper.strip_prefix("SIG").unwrap_or(&upper);
        let name = match name {
            "CLD" => "CHLD",
            "IOT" => "ABRT",
            "POLL" => "IO",
            name => name,
        };
        let offset = |prefix, most| name.strip_prefix(prefix)?.parse::<u8>().ok().filter(|it| (1..=most).contains(it));
        let known = NAMES.iter().find(|(known, _)| *known == name).map(|(_, number)| *number);
        let real_time = || match name {
            "RTMIN" => Some(34),
            "RTMAX" => Some(64),
            _ => offset("RTMIN+", 15).map(|add| 34 + add).or(offset("RTMAX-", 14).map(|less| 64 - less)),
        };
        known.or_else(real_time).map(Signal)
    }

    pub fn default_action(self) -> DefaultAction {
        match self.0 {
            17 | 23 | 28 => DefaultAction::Nothing,
            18 => DefaultAction::Continues,
            19..=22 => DefaultAction::Stops,
            _ => DefaultAction::Ends,
        }
    }

    /// The exit code of a process that this signal ended, as Docker and shells report it.
    pub fn exit_code(self) -> i32 {
        128 + i32::from(self.0)
    }
}

/// Prints `TERM`, or the number if the signal has no name.
impl fmt::Display for Signal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match NAMES.iter().find(|(_, number)| *number == self.0) {
            Some((name, _)) => f.write_str(name),
            None => write!(f, "{}", self.0),
        }
    }
}
