//! One shell process: it runs the steps of a script until it needs something that takes time.

mod builtins;
mod commands;
mod conditions;
mod reading;
mod redirections;
mod steps;

use std::collections::VecDeque;
use std::rc::Rc;

use clustersim_base::{Duration, SortedMap, SortedSet};

use self::reading::Prompt;
pub use self::reading::is_plain_shell;
use self::redirections::Descriptors;
use super::code::{Purpose, Step, compile};
use super::expand::Variables;
use super::network::{Answer, Question};
use super::syntax::Node;
use super::tools::Effect;
use super::tools::processes::ProcessTable;
use crate::docker::signal::Signal;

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
    /// Waits for the network.
    Asks(Question),
    /// Waits for the process table.
    Lists,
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
    /// The words that each open loop has left, and the exit code of its last round.
    loops: Vec<(VecDeque<String>, i32)>,
    /// What each open redirection has replaced.
    replaced: Vec<Descriptors>,
    /// Its exit code is tested, so that `set -e` does not apply.
    is_tested: bool,
    after: After,
}

impl Frame {
    fn new(steps: Rc<Vec<Step>>, after: After) -> Frame {
        Frame { steps, at: 0, loops: Vec::new(), replaced: Vec::new(), is_tested: false, after }
    }
}

/// What a shell had before it began steps that run apart.
#[derive(Debug)]
struct Outer {
    purpose: Purpose,
    variables: Variables,
    descriptors: Descriptors,
    traps: SortedMap<u8, Trap>,
    /// What the steps have printed, unless they are a consumer.
    output: Rc<std::cell::RefCell<String>>,
    /// The exit code of the producer of a consumer.
    piped: i32,
    /// The time that its tools have taken.
    took: Duration,
}

/// What a shell had before it called a function, or read a file with `.`.
#[derive(Debug)]
struct Caller {
    arguments: Vec<String>,
    descriptors: Descriptors,
    /// The values that local variables hide.
    hidden: Vec<(String, Option<String>)>,
}

/// What follows the last step of a frame.
#[derive(Debug)]
enum After {
    /// The shell ends, or goes on with the frame below.
    Nothing,
    /// A trap leaves `$?` as it was.
    Restores(i32),
    Rejoins(Box<Outer>),
    Returns(Box<Caller>),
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
    /// The length of the part that it has printed before any gap.
    pub(super) certain: usize,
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
    descriptors: Descriptors,
    functions: SortedMap<String, Rc<Vec<Step>>>,
    /// The estimated bytes of the steps that `eval` or `.` has last read, and of all such steps
    /// that have defined new functions.
    included: u64,
    defined: u64,
    /// The output and the exit code of the producer that has just ended.
    piped: (String, i32),
    /// The exit code of the last `$(...)` of the current command.
    substituted: i32,
    /// What the network has said to the current command.
    pub(super) answer: Option<Answer>,
    /// The response to [`Turn::Lists`].
    pub(super) processes: Option<ProcessTable>,
    /// Whether it has met a command that is not simulated, since the sandbox last looked.
    pub(super) has_refused: bool,
    /// The jump back that was last taken, and the changes until then.
    last_jump: (usize, u64),
}

impl Shell {
    pub fn new(script: &Node, variables: Variables) -> Shell {
        Shell::with_steps(compile(script), variables)
    }

    fn with_steps(steps: Rc<Vec<Step>>, variables: Variables) -> Shell {
        Shell {
            descriptors: Descriptors::new(variables.inside.streams.clone().unwrap_or_default()),
            variables,
            printed: String::new(),
            certain: 0,
            called: String::new(),
            prompt: None,
            frames: vec![Frame::new(steps, After::Nothing)],
            traps: SortedMap::new(),
            pending: VecDeque::new(),
            waits: Waits::No,
            children: SortedSet::new(),
            ended: SortedMap::new(),
            steps: 0,
            is_large: false,
            changes: 0,
            prints: 0,
            functions: SortedMap::new(),
            included: 0,
            defined: 0,
            piped: Default::default(),
            substituted: 0,
            answer: None,
            processes: None,
            has_refused: false,
            last_jump: (usize::MAX, 0),
        }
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
        self.variables.size()
    }

    /// The bytes that the simulator keeps for this shell.
    pub(super) fn held(&self) -> u64 {
        let mut bytes = self.variables.held() + self.defined + self.piped.0.len() as u64;
        for frame in &self.frames {
            let mut texts = Vec::from_iter(frame.loops.iter().flat_map(|(items, _)| items));
            match &frame.after {
                After::Rejoins(outer) => {
                    bytes += outer.variables.held() + outer.output.borrow().len() as u64;
                    bytes += outer.descriptors.input.size();
                }
                After::Returns(caller) => {
                    texts.extend(&caller.arguments);
                    texts.extend(caller.hidden.iter().flat_map(|(_, value)| value));
                }
                After::Nothing | After::Restores(_) | After::Ends(_) => {}
            }
            bytes += texts.iter().map(|text| (size_of::<String>() + text.len()) as u64).sum::<u64>();
        }
        bytes
    }

    /// Notes that another process may have changed what a loop waits for.
    pub(super) fn disturb(&mut self) {
        self.changes += 1;
    }

    fn set(&mut self, name: &str, value: String) {
        if self.variables.named.get(name) != Some(&value) {
            self.changes += 1;
            self.is_large |= value.len() > MUCH;
            self.variables.set(name, value);
        }
    }

    /// The runs of steps apart that have not ended, the innermost first.
    fn outers(&mut self) -> impl Iterator<Item = &mut Outer> {
        self.frames
            .iter_mut()
            .rev()
            .filter_map(|frame| if let After::Rejoins(outer) = &mut frame.after { Some(&mut **outer) } else { None })
    }

    fn begin_trap(&mut self) {
        if self.pending.is_empty() || self.outers().next().is_some() {
            return;
        }
        while let Some(signal) = self.pending.pop_front() {
            if let Some(Trap::Run { steps, .. }) = self.traps.get(&signal.0) {
                let after = After::Restores(self.variables.status);
                self.frames.push(Frame::new(Rc::clone(steps), after));
                return;
            }
        }
    }
}
