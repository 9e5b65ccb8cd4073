//! One shell process: it runs the steps of a script until it needs something that takes time.

mod reading;

use std::collections::VecDeque;
use std::rc::Rc;

use clustersim_base::{SortedMap, SortedSet};

use self::reading::Prompt;
pub use self::reading::is_plain_shell;
use super::code::{Step, compile};
use super::expand::{LONGEST, Variables};
use super::syntax::{Call, Node, Simple, call, strictness};
use super::tools::{self, Effect, Files};
use super::utilities;
use crate::docker::signal::Signal;
use crate::docker::spec::Image;

/// Steps that run before the shell lets time pass. A step takes about 2 µs, so this is 10 ms.
const STEPS_PER_TURN: u32 = 5000;

/// The steps after which a loop without any wait is taken to have no end: 2 s.
const ENDLESS: u64 = 1_000_000;
/// A shell that has printed this many bytes, or set a variable to as many, lets time pass.
pub const MUCH: usize = 4096;
/// A record keeps no more lines, so a loop that only prints has no further effect.
const PRINTS: u32 = 10_000;

/// Why a shell stopped running.
#[derive(Debug)]
pub enum Turn {
    /// Waits for a tool that has just been called.
    Tool(Effect),
    /// Starts another shell, and waits for it unless it is in the background.
    Shell {
        shell: Box<Shell>,
        background: bool,
    },
    /// `exec`: a tool takes the place of the shell.
    Becomes(Effect),
    Signals(Vec<(u32, Signal)>),
    /// Waits for children.
    Waits,
    /// Waits for the input of a client.
    Reads,
    /// Used up its steps and goes on after a moment.
    Busy,
    /// Repeats a loop in which nothing can change until a signal comes.
    Spins,
    Ends(i32),
}

#[derive(Clone, Debug)]
enum Trap {
    Ignore,
    Run { script: Rc<str>, steps: Rc<Vec<Step>> },
}

#[derive(Debug)]
struct Frame {
    steps: Rc<Vec<Step>>,
    at: usize,
    /// The words that each `for` has left.
    items: Vec<VecDeque<String>>,
    after: After,
}

/// What follows the last step of a frame.
#[derive(Clone, Copy, Debug)]
enum After {
    /// The shell ends, or goes on with the frame below.
    Nothing,
    /// A trap leaves `$?` as it was.
    Restores(i32),
    Ends(i32),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Waits {
    No,
    /// For a command. Traps run when it has ended.
    Foreground,
    /// In `wait`, for one child or all. A trap ends the wait.
    Child(u32),
    Children,
}

#[derive(Debug)]
pub struct Shell {
    pub variables: Variables,
    /// Complete lines and the beginning of the next one.
    pub printed: String,
    /// The command line that it last called for a client, for `docker top`.
    pub called: String,
    /// Set if it reads its commands from its input.
    prompt: Option<Prompt>,
    frames: Vec<Frame>,
    traps: SortedMap<u8, Trap>,
    pending: VecDeque<Signal>,
    waits: Waits,
    children: SortedSet<u32>,
    ended: SortedMap<u32, i32>,
    /// Steps since the last wait.
    steps: u64,
    /// A variable has a long value, so the sandbox should look at the memory.
    is_large: bool,
    /// Counts what could change the course of a loop.
    changes: u64,
    prints: u32,
    /// The exit code of the command before the pipe that is being read.
    piped: i32,
    /// The jump back that was last taken, and the changes until then.
    last_jump: (usize, u64),
}

impl Shell {
    pub fn new(script: &Node, variables: Variables) -> Shell {
        Shell::with_steps(compile(script), variables)
    }

    fn with_steps(steps: Rc<Vec<Step>>, variables: Variables) -> Shell {
        Shell {
            variables,
            printed: String::new(),
            called: String::new(),
            prompt: None,
            frames: vec![Frame { steps, at: 0, items: Vec::new(), after: After::Nothing }],
            traps: SortedMap::new(),
            pending: VecDeque::new(),
            waits: Waits::No,
            children: SortedSet::new(),
            ended: SortedMap::new(),
            steps: 0,
            is_large: false,
            changes: 0,
            prints: 0,
            piped: 0,
            last_jump: (usize::MAX, 0),
        }
    }

    /// The shell for `sh -c SCRIPT NAME ARGUMENTS`, or `None` if the words don't call a shell.
    /// It inherits the variables and the files of `outer`.
    pub fn of_command(words: &[String], outer: &Variables) -> Option<Result<Shell, String>> {
        let reads = outer.inside.as_ref().is_some_and(|inside| inside.streams.is_some()) && is_plain_shell(words);
        let empty = reads.then_some(Call { script: "", arguments: &[], is_strict: false });
        let Call { script, arguments, is_strict } = call(words).or(empty)?;
        let mut arguments = arguments.to_vec();
        if arguments.is_empty() {
            arguments.push(if outer.inside.is_some() { words[0].clone() } else { "sh".to_owned() });
        }
        let (named, mounts, inside) = (outer.named.clone(), outer.mounts.clone(), outer.inside.clone());
        let variables = Variables { arguments, is_strict, named, mounts, inside, ..Variables::default() };
        Some(
            outer
                .parse(script)
                .map(|node| Shell { prompt: reads.then(Prompt::default), ..Shell::new(&node, variables) }),
        )
    }

    /// Whether the shell has ended before the end of its script, as with `exit`.
    pub fn has_exited(&self) -> bool {
        !self.frames.is_empty()
    }

    /// Reports an error of the shell itself. `is_gap`: a real shell might have gone on.
    fn complain(&mut self, error: &str, is_gap: bool) {
        let Some(inside) = &self.variables.inside else { return self.printed.push_str(&format!("sh: {error}\n")) };
        inside.complain(&format!("{}: {error}", self.variables.arguments.first().map_or("sh", String::as_str)));
        inside.has_gap.set(inside.has_gap.get() || is_gap);
    }

    /// True if the shell has a trap for this signal; `None` if it has none. An ignored signal has.
    pub fn signal(&mut self, signal: Signal) -> bool {
        self.changes += 1;
        match self.traps.get(&signal.0) {
            None => return self.survives(signal),
            Some(Trap::Ignore) => return true,
            Some(Trap::Run { .. }) => self.pending.push_back(signal),
        }
        if matches!(self.waits, Waits::Child(_) | Waits::Children) {
            self.waits = Waits::No;
            self.variables.status = signal.exit_code();
        }
        true
    }

    /// Tells the shell that it has a child, which it waits for unless it is in the background.
    pub fn has_child(&mut self, process: u32, background: bool) {
        if background {
            self.variables.background = Some(process);
            self.variables.status = 0;
            self.children.insert(process);
        } else {
            self.waits = Waits::Foreground;
        }
    }

    /// Tells the shell that a child ended.
    pub fn child_ended(&mut self, process: u32, code: i32) {
        self.changes += 1;
        let in_background = self.children.remove(&process);
        let waited = match self.waits {
            Waits::Foreground => !in_background,
            Waits::Child(wanted) => wanted == process,
            Waits::Children => self.children.is_empty(),
            Waits::No => false,
        };
        if waited {
            let is_one = self.waits != Waits::Children;
            self.variables.status = if is_one { code } else { 0 };
            self.waits = Waits::No;
            if is_one && code == Signal::KILL.exit_code() {
                self.printed.push_str("Killed\n");
            }
        } else {
            self.ended.insert(process, code);
        }
    }

    /// The size of all variables, in bytes.
    pub fn memory(&self) -> u64 {
        self.variables.named.values().map(|value| value.len() as u64).sum()
    }

    /// Runs until the shell needs something from outside.
    pub fn turn(&mut self, files: &mut Files) -> Turn {
        let mut left = STEPS_PER_TURN;
        while left > 0 {
            if self.waits != Waits::No {
                self.steps = 0;
                return Turn::Waits;
            }
            if self.printed.len() > MUCH || std::mem::take(&mut self.is_large) {
                break;
            }
            if self.has_errors_to_send() {
                return Turn::Signals(Vec::new());
            }
            self.begin_trap();
            if self.frames.is_empty() && self.prompt.is_some() {
                left -= 1;
                match self.next_command() {
                    Some(turn) => return turn,
                    None => continue,
                }
            }
            let Some(frame) = self.frames.last_mut() else { return self.end(self.variables.status) };
            let steps = Rc::clone(&frame.steps);
            let Some(step) = steps.get(frame.at) else {
                match self.frames.pop().map(|frame| frame.after) {
                    Some(After::Restores(status)) => self.variables.status = status,
                    Some(After::Ends(status)) => return Turn::Ends(status),
                    Some(After::Nothing) | None => {}
                }
                continue;
            };
            let place = frame.at;
            frame.at += 1;
            if !matches!(step, Step::Check) {
                left -= 1;
                self.variables.work.set(self.variables.work.get() + 1);
            }
            match step {
                Step::Check if self.variables.is_strict && self.variables.status != 0 => {
                    return self.end(self.variables.status);
                }
                Step::Check => {}
                Step::Simple(simple) => match self.simple(simple, files) {
                    _ if self.starves() => return self.repeat(place),
                    Ok(None) => {}
                    Ok(Some(turn)) => return turn,
                    Err(error) => {
                        self.complain(&error, true);
                        self.variables.status = 2;
                    }
                },
                Step::Jump(to) => {
                    let mark = (place, self.changes);
                    if *to <= place && self.last_jump == mark {
                        return Turn::Spins;
                    }
                    self.last_jump = mark;
                    frame.at = *to;
                }
                Step::JumpIf { success, to } => {
                    if (self.variables.status == 0) == *success {
                        frame.at = *to;
                    }
                }
                Step::Not => self.variables.status = i32::from(self.variables.status == 0),
                Step::Succeed => self.variables.status = 0,
                Step::Background(steps) => return self.fork(steps, true),
                Step::Subshell(steps) => return self.fork(steps, false),
                Step::Feed(from) => {
                    let output = from.as_ref().map(|from| output_of(from, self.variables.clone(), files)).transpose();
                    if self.starves() {
                        return self.repeat(place);
                    }
                    let output = output.inspect_err(|error| self.complain(error, true)).unwrap_or_default();
                    let Some(inside) = &self.variables.inside else { continue };
                    inside.input.set(output);
                    let (before, own) =
                        (std::mem::replace(&mut self.piped, inside.inner_status.get()), self.variables.status);
                    if from.is_none() && inside.has_pipefail.get() && own == 0 && before != 0 {
                        self.variables.status = before;
                    }
                }
                Step::Items(words) => match self.variables.fields(words, files) {
                    Ok(items) => frame.items.push(match &self.variables.inside {
                        Some(inside) => inside.with_matches(&items, true, &self.variables, files).into(),
                        None => items.into(),
                    }),
                    Err(_) if self.starves() => return self.repeat(place),
                    // Without its words, the end of the loop is unknown.
                    Err(error) => {
                        self.repeat(place);
                        self.complain(&error, true);
                        return Turn::Spins;
                    }
                },
                Step::Next { variable, end } => match frame.items.last_mut().and_then(VecDeque::pop_front) {
                    Some(item) => {
                        // Equal words are progress, too.
                        self.changes += 1;
                        self.set(variable, item);
                    }
                    None => frame.at = *end,
                },
                Step::Forget => {
                    frame.items.pop();
                    self.variables.status = 0;
                }
            }
        }
        self.steps += u64::from(STEPS_PER_TURN - left);
        if self.steps > ENDLESS { Turn::Spins } else { Turn::Busy }
    }

    fn begin_trap(&mut self) {
        while let Some(signal) = self.pending.pop_front() {
            if let Some(Trap::Run { steps, .. }) = self.traps.get(&signal.0) {
                let after = After::Restores(self.variables.status);
                self.frames.push(Frame { steps: Rc::clone(steps), at: 0, items: Vec::new(), after });
                return;
            }
        }
    }

    /// Ends the shell, after the trap for `EXIT` if there is one.
    fn end(&mut self, status: i32) -> Turn {
        match self.traps.remove(&0) {
            Some(Trap::Run { steps, .. }) => {
                self.frames = vec![Frame { steps, at: 0, items: Vec::new(), after: After::Ends(status) }];
                Turn::Busy
            }
            Some(Trap::Ignore) | None => Turn::Ends(status),
        }
    }

    /// A copy of the shell that runs these steps. It has no traps, except for ignored signals.
    fn fork(&mut self, steps: &Rc<Vec<Step>>, background: bool) -> Turn {
        self.changes += 1;
        let mut shell = Shell::with_steps(Rc::clone(steps), self.variables.clone());
        let ignored = self.traps.iter().filter(|(_, trap)| matches!(trap, Trap::Ignore));
        shell.traps = ignored.map(|(signal, trap)| (*signal, trap.clone())).collect();
        Turn::Shell { shell: Box::new(shell), background }
    }

    fn set(&mut self, name: &str, value: String) {
        if self.variables.named.get(name) != Some(&value) {
            self.changes += 1;
            self.is_large |= value.len() > MUCH;
            self.variables.named.insert(name.to_owned(), value);
        }
    }

    fn simple(&mut self, simple: &Simple, files: &mut Files) -> Result<Option<Turn>, String> {
        self.variables.inside.iter().for_each(|inside| inside.inner_status.set(0));
        let words = self.variables.fields(&simple.words, files)?;
        for (name, word) in &simple.assignments {
            let value = self.variables.text(word, files)?;
            self.set(name, value);
        }
        let before = std::mem::take(&mut self.variables.status);
        let Some((name, arguments)) = words.split_first() else {
            self.variables.status = self.variables.inside.as_ref().map_or(0, |inside| inside.inner_status.get());
            return Ok(None);
        };
        match name.as_str() {
            "cd" if let Some(inside) = self.variables.inside.clone() => {
                let path = arguments.first().or(self.variables.named.get("HOME")).map_or("/", String::as_str);
                match inside.folder(&inside.resolve(path, &self.variables), files) {
                    Some(folder) => self.set("PWD", folder),
                    None => {
                        self.complain(&format!("cd: can't cd to {path}: No such file or directory"), false);
                        self.variables.status = 2;
                    }
                }
                return Ok(None);
            }
            ":" | "true" | "cd" | "umask" => return Ok(None),
            "set" => {
                let has_pipefail = arguments.last().is_some_and(|option| option == "pipefail");
                self.variables.inside.iter().filter(|_| has_pipefail).for_each(|inside| inside.has_pipefail.set(true));
                self.variables.is_strict = strictness(arguments).unwrap_or(self.variables.is_strict);
                return Ok(None);
            }
            "exit" => {
                let status = arguments
                    .first()
                    .map_or(Ok(self.status_before_trap().unwrap_or(before)), |code| code.parse::<i32>());
                let status = status.map_err(|_| "exit: that is no number")? & 0xff;
                return Ok(Some(self.end(status)));
            }
            "trap" => {
                self.trap(arguments)?;
                return Ok(None);
            }
            "wait" => {
                self.wait(arguments);
                return Ok(None);
            }
            "eval" => {
                let steps = compile(&self.variables.parse(&arguments.join(" "))?);
                self.frames.push(Frame { steps, at: 0, items: Vec::new(), after: After::Nothing });
                return Ok(None);
            }
            "export" | "local" | "readonly" => {
                for (name, value) in arguments.iter().filter_map(|word| word.split_once('=')) {
                    self.set(name, value.to_owned());
                }
                return Ok(None);
            }
            "unset" => {
                self.changes += 1;
                arguments.iter().for_each(|name| _ = self.variables.named.remove(name));
                return Ok(None);
            }
            "exec" if arguments.is_empty() => return Ok(None),
            "read" if self.streams().is_some() && arguments.iter().all(|it| it == "-r" || !it.starts_with('-')) => {
                self.read(arguments);
                return Ok(None);
            }
            _ => {}
        }
        let (command, replaces) = if name == "exec" { (arguments, true) } else { (words.as_slice(), false) };
        if self.streams().is_some() {
            self.called = command.join(" ");
            if simple.output.is_none() && matches!(self.called.as_str(), "cat" | "cat -" | "/bin/cat") {
                self.pass_input_on();
            }
        }
        let inside = self.variables.inside.clone();
        let script = inside.as_ref().and_then(|inside| inside.script(command, &self.variables, files));
        if let Some(shell) = Shell::of_command(script.as_deref().unwrap_or(command), &self.variables) {
            if inside.is_some() && simple.output.is_some() {
                return Err("the redirection of a whole shell is not simulated".to_owned());
            }
            return Ok(Some(Turn::Shell { shell: Box::new(shell?), background: false }));
        }
        let before = files.len();
        let effect = match &inside {
            Some(inside) => Some(utilities::run(command, simple, inside, &self.variables, files)),
            None => tools::run(command, files, &self.variables.mounts),
        };
        if self.starves() {
            return Ok(None);
        }
        let Some(mut effect) = effect else {
            let is_there = Image::default().kind_of(&command[0]).is_some();
            let (status, why) = if is_there { (126, "Permission denied") } else { (127, "not found") };
            self.variables.status = status;
            self.printed.push_str(&format!("sh: {}: {why}\n", command[0]));
            return Ok(None);
        };
        let path = simple.output.as_ref().map(|it| self.variables.text(&it.file, files)).transpose()?;
        let is_error_log = matches!(path.as_deref(), Some("/dev/stderr" | "/proc/1/fd/2"));
        if let Some(inside) = inside.as_ref().filter(|inside| is_error_log && inside.streams.is_some()) {
            inside.errors.borrow_mut().push_str(&std::mem::take(&mut effect.output));
        }
        if let Some((redirection, path)) = simple.output.as_ref().zip(path)
            && !is_error_log
            && !matches!(path.as_str(), "/dev/stdout" | "/proc/1/fd/1")
        {
            let path = inside.as_ref().map(|inside| inside.resolve(&path, &self.variables)).unwrap_or(path);
            if self.variables.mounts.is_read_only(&path) {
                self.variables.status = 1;
                self.complain(&format!("can't create {path}: Read-only file system"), false);
                return Ok(None);
            }
            let content = if redirection.append { files.remove(&path).unwrap_or_default() } else { String::new() };
            // A kubelet mounts a regular file for the termination message.
            let is_dropped = path.starts_with("/dev/") && path != "/dev/termination-log";
            if content.len() + effect.output.len() > LONGEST {
                return Err(format!("{path}: No space left on device"));
            }
            let content = content + &std::mem::take(&mut effect.output);
            if !is_dropped {
                self.changes += u64::from(files.get(&path) != Some(&content));
                files.insert(path, content);
            }
        }
        self.changes += u64::from(files.len() != before);
        if replaces {
            return Ok(Some(Turn::Becomes(effect)));
        }
        if !matches!(name.as_str(), "echo" | "printf" | "test" | "[" | "false" | "kill") {
            self.changes += 1;
            return Ok(Some(Turn::Tool(effect)));
        }
        self.printed.push_str(&effect.output);
        let prints = !effect.output.is_empty() || self.has_errors_to_send();
        self.prints += u32::from(prints && self.prints <= PRINTS);
        self.changes += u64::from(prints && self.prints <= PRINTS);
        self.variables.status = effect.code;
        Ok((!effect.signals.is_empty()).then_some(Turn::Signals(effect.signals)))
    }

    /// `exit` without a number in a trap uses the status from before the trap.
    fn status_before_trap(&self) -> Option<i32> {
        self.frames.iter().rev().find_map(|frame| match frame.after {
            After::Restores(status) | After::Ends(status) => Some(status),
            After::Nothing => None,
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
                    let steps = compile(&self.variables.parse(script)?);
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

/// The most commands in `$(...)`. Our choice.
const MOST_TURNS: u32 = 10_000;
/// The deepest nesting of `$(...)`, which `eval` can repeat without an end.
const DEEPEST: u32 = 10;

/// What a script prints in `$(...)`. Only commands that take no time can be used there.
pub fn output_of(script: &Node, variables: Variables, files: &mut Files) -> Result<String, String> {
    if variables.depth == DEEPEST {
        return Err(format!("more than {DEEPEST} levels of $(...) are not simulated"));
    }
    let mut shell = Shell::new(script, Variables { depth: variables.depth + 1, ..variables });
    let mut output = String::new();
    // A loop may wait for something that never changes here.
    for _ in 0..MOST_TURNS {
        match shell.turn(files) {
            Turn::Ends(code) => {
                shell.variables.inside.iter().for_each(|inside| inside.inner_status.set(code));
                return Ok(output + &shell.printed);
            }
            Turn::Tool(effect) if effect.after.as_millis() < 100 => {
                shell.printed.push_str(&effect.output);
                shell.variables.status = effect.code;
                // A known file may be long.
                if shell.variables.inside.is_some() && output.len() < LONGEST {
                    output.push_str(&std::mem::take(&mut shell.printed));
                }
            }
            _ => break,
        }
    }
    Err("$(...) with a command that waits or prints much is not simulated".to_owned())
}
