//! The commands that change the shell itself.

use clustersim_objects::images::Files;

use super::commands::Command;
use super::steps::Done;
use super::{After, Shell, Trap, Turn, Waits};
use crate::docker::signal::Signal;
use crate::shell::code::compile;
use crate::shell::expand::Trouble;
use crate::shell::syntax::parse_as;

impl Shell {
    /// `None` if the command is another one.
    pub(super) fn builtin(&mut self, command: &Command, files: &mut Files) -> Option<Done> {
        let (name, arguments) = command.words.split_first()?;
        let before = std::mem::take(&mut self.variables.status);
        let result = match name.as_str() {
            ":" | "true" | "break" | "continue" => Ok(()),
            "exit" | "return" => return Some(self.exit(name == "return", arguments.first(), before)),
            "read" => return Some(self.read(command)),
            "cd" => {
                self.change_folder(command, files);
                Ok(())
            }
            "set" => self.set_options(arguments),
            "trap" => self.trap(arguments).map_err(Trouble::NotSimulated),
            "wait" => {
                self.wait(arguments);
                Ok(())
            }
            "eval" => {
                self.variables.status = before;
                self.include(&arguments.join(" "), command)
            }
            "." | "source" => self.source(command, files),
            "export" | "local" | "readonly" | "unset" => {
                for word in arguments.iter() {
                    self.declare(name, word);
                }
                Ok(())
            }
            "shift" => {
                self.shift(arguments.first().map_or(Some(1), |count| count.parse().ok())?);
                Ok(())
            }
            "exec" if arguments.is_empty() => {
                self.descriptors = command.descriptors.clone();
                Ok(())
            }
            "umask" => {
                self.variables.inside.leave_gap("umask is not simulated");
                Ok(())
            }
            "alias" | "declare" | "getopts" | "hash" | "jobs" | "let" | "type" | "ulimit" => {
                Err(Trouble::NotSimulated(format!("{name} is not simulated")))
            }
            _ => return None,
        };
        Some(result.map(|()| None))
    }

    fn exit(&mut self, returns: bool, code: Option<&String>, before: i32) -> Done {
        if let Some(code) = code {
            self.variables.inside.rely_on(code);
        }
        let status = code
            .map_or(Ok(self.status_before_trap().filter(|_| !returns).unwrap_or(before)), |code| code.parse::<i32>());
        self.variables.status = status.map_err(|_| Trouble::Fatal("exit: that is no number".to_owned()))? & 0xff;
        let has_returned = returns && self.unwind(|after| matches!(after, After::Returns(_) | After::Rejoins(_)));
        Ok(if has_returned { None } else { self.end(self.variables.status) })
    }

    /// A folder that the image may have is taken to exist.
    fn change_folder(&mut self, command: &Command, files: &mut Files) {
        let path = match command.words.get(1) {
            Some(path) if path == "-" => self.variables.named.get("OLDPWD"),
            path => path.or(self.variables.named.get("HOME")),
        };
        let path = path.map_or("/", String::as_str);
        let disk = self.variables.disk(files);
        let old = disk.resolve(".");
        let new = disk.resolve(path);
        let why = if disk.is_folder(&new) {
            ""
        } else if disk.file(&new).is_some() {
            "Not a directory"
        } else {
            disk.rely_on_absence(&new)
        };
        if !why.is_empty() && (disk.is_complete(&new) || disk.file(&new).is_some()) {
            self.write(&command.descriptors.errors, &format!("sh: cd: can't cd to {path}: {why}\n"), files);
            self.variables.status = 2;
        } else {
            self.set("OLDPWD", old);
            self.variables.named.insert("PWD".to_owned(), new);
        }
    }

    /// Reads the options of `set`, or of a new shell. `-x` prints no trace.
    pub(super) fn set_options(&mut self, words: &[String]) -> Result<(), Trouble> {
        let mut words = words.iter().peekable();
        while let Some(word) = words.next_if(|word| word.starts_with(['-', '+']) && *word != "--") {
            if word.starts_with("--") {
                continue;
            }
            for letter in word.chars().skip(1) {
                let name = if letter == 'o' { words.next().cloned().unwrap_or_default() } else { letter.to_string() };
                let option = match name.as_str() {
                    "e" | "errexit" => &mut self.variables.is_strict,
                    "u" | "nounset" => &mut self.variables.refuses_unset,
                    "a" | "allexport" => &mut self.variables.exports_all,
                    "pipefail" => &mut self.variables.has_pipefail,
                    "c" | "E" | "i" | "l" | "m" | "v" | "x" | "xtrace" => continue,
                    _ => return Err(Trouble::NotSimulated(format!("the option {name} is not simulated"))),
                };
                *option = word.starts_with('-');
            }
        }
        if words.next_if(|word| *word == "--").is_some() || words.peek().is_some() {
            self.changes += 1;
            self.variables.arguments.splice(1.., words.cloned());
        }
        Ok(())
    }

    fn source(&mut self, command: &Command, files: &mut Files) -> Result<(), Trouble> {
        let path = command.words.get(1).map_or("", String::as_str);
        let disk = self.variables.disk(files);
        let script = disk
            .read(&disk.resolve(path))
            .map_err(|why| Trouble::Fatal(format!("can't open '{path}': {why}")))?
            .to_owned();
        self.include(&script, command)
    }

    fn include(&mut self, script: &str, command: &Command) -> Result<(), Trouble> {
        /// The steps of a script take up to this many bytes for each byte of its text.
        const GROWTH: u64 = 128;
        self.included = script.len() as u64 * GROWTH;
        self.variables.inside.meter.copy(self.included)?;
        self.variables.inside.rely_on(script);
        self.enter(&compile(&parse_as(self.variables.shell, script).map_err(Trouble::NotSimulated)?), self.caller())?;
        self.descriptors = command.descriptors.clone();
        Ok(())
    }

    fn declare(&mut self, command: &str, word: &str) {
        let (name, value) = word.split_once('=').map_or((word, None), |(name, value)| (name, Some(value.to_owned())));
        match command {
            "local" => self.hide(name, value),
            "unset" => self.changes += u64::from(self.variables.named.remove(name).is_some()),
            _ if let Some(value) = value => self.set(name, value),
            _ => {}
        }
        if command == "export" {
            self.variables
                .named
                .entry(name.to_owned())
                .or_insert_with(|| self.variables.inside.unset(name).unwrap_or_default());
            self.variables.unexported.remove(name);
        }
    }

    /// Gives a variable a value until the current function returns.
    pub(super) fn hide(&mut self, name: &str, value: Option<String>) {
        let old = self.variables.named.remove(name);
        if let After::Returns(caller) = &mut self.frame().after
            && caller.hidden.iter().all(|(other, _)| other != name)
        {
            caller.hidden.push((name.to_owned(), old));
        }
        self.changes += 1;
        self.variables.named.extend(value.map(|value| (name.to_owned(), value)));
    }

    fn shift(&mut self, count: usize) {
        if count < self.variables.arguments.len() {
            self.changes += 1;
            self.variables.arguments.drain(1..=count);
        } else {
            self.variables.status = 1;
        }
    }

    /// `read NAME...`: the last variable gets the rest of the line.
    fn read(&mut self, command: &Command) -> Done {
        let names = Vec::from_iter(command.words[1..].iter().filter(|name| *name != "-r"));
        if names.iter().any(|name| name.starts_with('-')) {
            return Err(Trouble::NotSimulated("read: these arguments are not simulated".to_owned()));
        }
        let Some(line) = command.descriptors.input.line() else { return Ok(Some(Turn::Reads)) };
        self.variables.inside.rely_on(&line);
        self.changes += u64::from(!line.is_empty());
        let own = command.assignments.iter().find(|(name, _)| name == "IFS");
        let separators = own.map_or(self.variables.separators(), |(_, value)| value).to_owned();
        let is_blank = |letter: char| letter == '\n' || letter.is_whitespace() && separators.contains(letter);
        let mut rest = line.trim_matches(is_blank);
        for (place, name) in names.iter().enumerate() {
            let field =
                if place + 1 < names.len() { rest.split_once(|letter| separators.contains(letter)) } else { None };
            let (value, after) = field.unwrap_or((rest, ""));
            self.set(name, value.to_owned());
            rest = after.trim_start_matches(is_blank);
        }
        self.variables.status = i32::from(!line.ends_with('\n'));
        Ok(None)
    }

    /// `exit` without a number in a trap uses the status from before the trap.
    fn status_before_trap(&self) -> Option<i32> {
        self.frames.iter().rev().find_map(|frame| match frame.after {
            After::Restores(status) | After::Ends(status) => Some(status),
            After::Nothing | After::Rejoins(_) | After::Returns(_) => None,
        })
    }

    fn trap(&mut self, arguments: &[String]) -> Result<(), String> {
        let Some((action, signals)) = arguments.split_first() else { return Ok(()) };
        for name in signals {
            let number = match name.as_str() {
                "EXIT" | "0" => 0,
                name => Signal::parse(name).ok_or_else(|| format!("trap: {name}: invalid signal"))?.0,
            };
            if matches!(self.traps.get(&number), Some(Trap::Run { script, .. }) if **script == **action) {
                continue;
            }
            self.changes += 1;
            match action.as_str() {
                "-" => _ = self.traps.remove(&number),
                "" => _ = self.traps.insert(number, Trap::Ignore),
                script => {
                    let steps = compile(&parse_as(self.variables.shell, script)?);
                    self.traps.insert(number, Trap::Run { script: script.into(), steps });
                }
            }
        }
        Ok(())
    }

    fn wait(&mut self, arguments: &[String]) {
        match arguments.first().and_then(|process| process.parse::<u32>().ok()) {
            Some(process) => match self.ended.remove(&process) {
                Some(code) => {
                    self.variables.status = code;
                    if code == Signal::KILL.exit_code() {
                        self.printed.push_str("Killed\n");
                    }
                }
                None if self.children.contains(&process) => self.waits = Waits::Child(process),
                None => self.variables.status = 127,
            },
            None if self.children.is_empty() => {}
            None => self.waits = Waits::Children,
        }
    }
}
