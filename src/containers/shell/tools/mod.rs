//! The programs that scripts call: what they print, change and use, and how long they take. A tool
//! does what busybox does, or says that it is not simulated.

mod arguments;
mod clients;
mod conditions;
mod files;
mod filters;
mod listing;
mod printing;
pub(super) mod processes;
mod system;

use clustersim_base::Duration;

pub(super) use self::conditions::test_file;
pub(super) use self::files::make_folder;
pub(super) use self::printing::sequence;
use super::disk::FOLDER;
use super::disk::{Disk, Outcome};
use super::expand::{LONGEST, Variables};
use super::network::{Answer, Question};
use super::streams::Streams;
use crate::docker::signal::Signal;

/// The time from `fork` to the end of a small tool.
pub(super) const TOOL: Duration = Duration::from_millis(1);

/// Returns `None` if the arguments are not simulated, or if the tool has to wait.
type Tool = fn(&mut Call<'_>) -> Option<()>;

/// In the order of their names.
const TOOLS: &[(&str, Tool)] = &[
    ("[", conditions::test),
    ("base64", filters::base64),
    ("basename", printing::basename),
    ("cat", filters::cat),
    ("chgrp", files::chown),
    ("chmod", files::chmod),
    ("chown", files::chown),
    ("clear", printing::clear),
    ("cp", files::copy),
    ("curl", clients::curl),
    ("cut", filters::cut),
    ("date", system::date),
    ("dd", files::dd),
    ("dig", clients::dig),
    ("dirname", printing::dirname),
    ("echo", printing::echo),
    ("env", system::env),
    ("expr", conditions::expr),
    ("false", conditions::fail),
    ("grep", filters::grep),
    ("groups", system::id),
    ("head", filters::head),
    ("hostname", system::hostname),
    ("id", system::id),
    ("kill", system::kill),
    ("ls", listing::ls),
    ("mkdir", files::mkdir),
    ("mv", files::copy),
    ("nc", clients::nc),
    ("nslookup", clients::nslookup),
    ("ping", clients::ping),
    ("printenv", system::printenv),
    ("printf", printing::printf),
    ("pwd", system::pwd),
    ("rm", files::rm),
    ("rmdir", files::rmdir),
    ("sed", filters::sed),
    ("seq", printing::seq),
    ("sleep", system::sleep),
    ("sort", filters::sort),
    ("stat", listing::stat),
    ("sync", conditions::succeed),
    ("tail", filters::tail),
    ("tee", filters::tee),
    ("test", conditions::test),
    ("touch", files::touch),
    ("tr", filters::tr),
    ("true", conditions::succeed),
    ("uname", system::uname),
    ("uniq", filters::uniq),
    ("usleep", system::usleep),
    ("wc", filters::wc),
    ("wget", clients::wget),
    ("which", system::which),
    ("whoami", system::id),
];
/// Programs that only start another one.
pub(super) const WRAPPERS: [&str; 3] = ["busybox", "nohup", "timeout"];
/// Tools that only report something about the container.
pub(super) const REPORTERS: [&str; 9] = ["date", "env", "hostname", "id", "ls", "printenv", "pwd", "uname", "whoami"];
/// Programs that are known to end soon, but are not simulated.
const BRIEF: [&str; 5] = ["df", "free", "ln", "mount", "uptime"];
/// This tool needs the process table, so only the commands of clients have it.
pub const PS: &str = "ps";

/// What a command does.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Effect {
    pub after: Duration,
    pub code: i32,
    pub output: String,
    pub errors: String,
    /// The memory that it needs, in bytes.
    pub memory: u64,
    /// The signals that it sends, with the numbers of the processes.
    pub signals: Vec<(u32, Signal)>,
}

/// One call of a tool.
pub(super) struct Call<'a> {
    pub name: &'a str,
    pub words: &'a [String],
    pub variables: &'a Variables,
    pub disk: Disk<'a>,
    pub input: &'a Streams,
    /// A tool that has no answer sets the question, and is called again with the answer.
    pub question: Option<Question>,
    pub answer: Option<Answer>,
    pub effect: Effect,
}

fn find(name: &str) -> Option<Tool> {
    Some(TOOLS[TOOLS.binary_search_by_key(&name, |(name, _)| name).ok()?].1)
}

pub fn is_tool(name: &str) -> bool {
    find(name).is_some() || WRAPPERS.contains(&name) || name == PS
}

/// Whether a name is that of a shell or a small program of the system, and so of no other software.
pub fn exists(name: &str) -> bool {
    is_tool(name) || BRIEF.contains(&name) || matches!(name, "ash" | "sh")
}

impl Call<'_> {
    pub fn run(&mut self) -> Option<()> {
        find(self.name)?(self)
    }

    fn line(&mut self, text: &str) {
        self.effect.output.extend([text, "\n"]);
    }

    /// Tells a person what the output lacks. No script depends on that.
    fn explain(&mut self, omission: &str) {
        if self.disk.inside.interior.explains {
            self.effect.errors += &format!("[simulated] {omission}\n");
        }
    }

    /// Reports the error of an operation on a path.
    fn check<T>(&mut self, path: &str, outcome: Outcome<T>) -> Option<T> {
        outcome.inspect_err(|why| self.fail(1, &format!("{path}: {why}"))).ok()
    }

    fn fail(&mut self, code: i32, message: &str) {
        self.effect.errors += &format!("{}: {message}\n", self.name);
        self.effect.code = code;
    }

    /// The content of these files, or else the input. `None` if more input has to come.
    fn text(&mut self, paths: &[&str]) -> Option<String> {
        let mut text = String::new();
        for path in if paths.is_empty() { &["-"] } else { paths } {
            if text.len() > LONGEST {
                return None;
            } else if matches!(*path, "-" | "/dev/stdin") {
                text += &self.input.rest()?;
                continue;
            }
            // Most tools of busybox take a folder for an empty file. Those of other systems fail.
            if self.name != "cat" && self.disk.read(&self.disk.resolve(path)) == Err(FOLDER) {
                return None;
            }
            let content = self.disk.read(&self.disk.resolve(path)).map(str::to_owned);
            let content = self.check(path, content).unwrap_or_default();
            if content.contains('\0') && self.name != "wc" {
                self.disk.inside.leave_gap(&format!("only the size of {path} is known"));
            }
            text += &content;
        }
        let meter = &self.variables.inside.meter;
        if meter.scan(&text).is_err() || super::memory::has_too_many_lines(&text) {
            meter.refuse(0);
            text.clear();
        }
        Some(text)
    }

    fn save(&mut self, path: &str, text: &str, appends: bool) {
        if matches!(path, "-" | "/dev/stdout") {
            return self.effect.output.push_str(text);
        }
        let outcome =
            if path.ends_with('/') { Err(FOLDER) } else { self.disk.write(&self.disk.resolve(path), text, appends) };
        self.check(path, outcome);
    }
}

/// `0.5`, `2`, `3m`.
pub fn seconds(text: &str) -> Option<f64> {
    let (number, unit) = match text.char_indices().last()? {
        (at, 's') => (&text[..at], 1.0),
        (at, 'm') => (&text[..at], 60.0),
        (at, 'h') => (&text[..at], 3600.0),
        (at, 'd') => (&text[..at], 86_400.0),
        _ => (text, 1.0),
    };
    number.parse::<f64>().ok().filter(|number| number.is_finite() && *number >= 0.0).map(|number| number * unit)
}

/// `64M`, `16m`, `512`, `1g`: sizes of `dd` and of `docker run -m`.
pub fn bytes(text: &str) -> Option<u64> {
    let text = text.trim_end_matches(['B', 'b']).trim_end_matches('i');
    let (number, shift) = match text.char_indices().last()? {
        (at, 'k' | 'K') => (&text[..at], 10),
        (at, 'm' | 'M') => (&text[..at], 20),
        (at, 'g' | 'G') => (&text[..at], 30),
        (at, 't' | 'T') => (&text[..at], 40),
        _ => (text, 0),
    };
    number.parse::<u64>().ok()?.checked_mul(1 << shift)
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_tools_are_in_order() {
        assert!(super::TOOLS.is_sorted_by_key(|(name, _)| name));
    }
}
