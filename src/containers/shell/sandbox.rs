//! The processes of one container: who is whose parent, which signals end whom, and what happens
//! when memory runs out.
//!
//! The engine calls [`Sandbox::wake`] at [`Sandbox::deadline`] and reads what happened from
//! [`Sandbox::notices`]. Process 1 has no default actions for signals, as in a PID namespace
//! (`pid_namespaces(7)`): only KILL and STOP from outside reach it if it has no handler.

mod clients;
mod limits;
mod listing;

use std::collections::VecDeque;
use std::rc::Rc;

use clustersim_base::{Duration, SortedMap, Time};

pub use self::clients::{Listed, NOT_SIMULATED, Stream};
pub use self::listing::MainProcess;
use super::disk::Program;
use super::expand::Variables;
use super::interior::Inside;
use super::interpreter::{Shell, Turn};
use super::memory::MOST_LINES;
use super::network::{Answer, Question};
use super::streams::Streams;
use super::survey::Survey;
use super::syntax::{Node, Part, Simple};
use super::tools::Effect;
use crate::docker::launch::{Context, StartError};
use crate::docker::program::{BehaviourRun, is_simulated};
use crate::docker::signal::{DefaultAction, Signal};
use crate::docker::spec::{FileKind, Image, Probe};
use clustersim_objects::images::Files;

/// The number of the first process of a container.
pub const FIRST: u32 = 1;
/// How long a shell that used up its steps has run (see `interpreter`).
const BUSY: Duration = Duration::from_millis(10);
/// The part of a printed line that is kept, in bytes.
const LONGEST_LINE: usize = 4096;
/// The most processes of a container.
const MOST: usize = 1000;
/// How long it takes to start a subshell, or to send a signal.
const FORK: Duration = Duration::from_millis(1);
/// How long a described program takes to answer a command that runs beside it.
const ANSWER: Duration = Duration::from_millis(5);

/// How long a tool runs before it has used up the memory.
const OUT_OF_MEMORY: Duration = Duration::from_millis(20);

/// What the engine learns from the processes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Notice {
    /// A process that the engine started has ended.
    Ended { process: u32, code: i32 },
    /// A process printed a line. `process` is the one that the engine started.
    Printed { process: u32, line: String },
    /// A process that a client started has written this. Its lines are also reported as printed.
    Wrote { process: u32, stream: Stream, text: String },
    /// The kernel killed a process because memory ran out.
    OutOfMemory { process: u32 },
    /// A process that the engine started has met its first [gap](super::interior).
    Gap { process: u32, why: String },
    /// A process waits for [`Sandbox::answer`].
    Asks { asker: u32, question: Question },
}

#[derive(Debug)]
enum Job {
    Shell(Box<Shell>),
    Tool {
        effect: Effect,
        out_of_memory: bool,
    },
    /// Forwards signals to its only child and ends with it, like tini.
    Init {
        child: u32,
    },
    Behaviour(Box<BehaviourRun>),
    /// Stands for a process 1 that is simulated elsewhere.
    Absent,
    /// A command beside a described program. A health check succeeds if the program is ready.
    Answer {
        is_probe: bool,
    },
}

#[derive(Debug)]
struct Process {
    parent: Option<u32>,
    /// The process that the engine started and that this one descends from.
    root: u32,
    job: Job,
    due: Time,
    stopped: bool,
    /// It waits for the input of a client.
    reads: bool,
    /// Its command line, if a client started it.
    command: String,
}

/// The cost of simulating scripts, in commands.
#[derive(Debug, Default)]
pub struct Work {
    pub commands: u64,
    /// Further commands, in long stretches without a wait.
    pub computed: u64,
}

#[derive(Debug)]
pub struct Sandbox {
    /// The work since the engine last took it.
    pub work: Work,
    probe: Probe,
    pub notices: Vec<Notice>,
    processes: SortedMap<u32, Process>,
    /// Processes that have something to do now.
    ready: VecDeque<u32>,
    pub files: Files,
    next: u32,
    frozen: bool,
    /// Signals that came while the container was paused.
    held: Vec<(u32, Signal)>,
    /// The limit in bytes.
    pub memory: u64,
    /// The bytes that the simulator kept for the processes and their files, when last measured.
    pub footprint: u64,
    pub context: Context,
    pub main: MainProcess,
    /// The beginning of a line, by the process that the engine started.
    unfinished: SortedMap<u32, String>,
    /// By the processes that the engine started.
    insides: SortedMap<u32, Rc<Inside>>,
    /// The health checks among them.
    probes: clustersim_base::SortedSet<u32>,
    /// The signals that [`Sandbox::start_absent`] has received.
    pub passed_on: Vec<Signal>,
}

impl Sandbox {
    /// An empty sandbox with this limit on memory, in bytes.
    pub fn new(memory: u64) -> Sandbox {
        Sandbox {
            work: Work::default(),
            probe: Probe::Guessed,
            notices: Vec::new(),
            processes: SortedMap::new(),
            ready: VecDeque::new(),
            files: Files::new(),
            next: FIRST,
            frozen: false,
            held: Vec::new(),
            memory,
            footprint: 0,
            context: Context::default(),
            main: MainProcess::default(),
            unfinished: SortedMap::new(),
            insides: SortedMap::new(),
            probes: Default::default(),
            passed_on: Vec::new(),
        }
    }

    /// Sets where the results of health checks come from.
    pub fn probing(self, probe: Probe) -> Sandbox {
        Sandbox { probe, ..self }
    }

    /// Starts process 1 with a command. The files of earlier runs are still there.
    pub fn start(&mut self, now: Time, words: &[String], image: &Image, init: bool) -> Result<(), StartError> {
        let job = match self.job(FIRST, words, image) {
            Err(error) if init => self.tool(error.below_init()),
            job => job?,
        };
        self.begin(now, job, init);
        Ok(())
    }

    /// Starts process 1 with a described behaviour.
    pub fn start_behaviour(&mut self, now: Time, run: BehaviourRun, init: bool) {
        self.begin(now, Job::Behaviour(Box::new(run)), init);
    }

    /// Starts a process 1 that does nothing, so that other processes can run beside it.
    pub fn start_absent(&mut self, now: Time) {
        self.begin(now, Job::Absent, false);
    }

    fn begin(&mut self, now: Time, job: Job, init: bool) {
        assert!(self.processes.is_empty(), "a container has at most one process 1");
        self.next = FIRST;
        self.frozen = false;
        self.held.clear();
        if init {
            self.add(now, None, Job::Init { child: FIRST + 1 });
            self.add(now, Some(FIRST), job);
        } else {
            self.add(now, None, job);
        }
        self.settle(now);
    }

    /// Starts another process in the container: `docker exec` or a health check.
    /// Without an image nothing is known about its tools, and unknown ones succeed.
    pub fn exec(
        &mut self,
        now: Time,
        words: &[String],
        image: Option<&Image>,
        is_probe: bool,
    ) -> Result<u32, StartError> {
        let probe = match (is_probe, self.probe, self.behaviour()) {
            (false, _, None) | (_, Probe::Guessed, None) if image.is_some() || is_simulated(words) => Probe::Simulated,
            (false, _, _) if is_simulated(words) => Probe::Simulated,
            (false, _, _) | (_, Probe::Guessed, _) => match Survey::within(words, &self.context) {
                survey if survey.is_predictable() => Probe::OnceReady,
                survey if survey.may_succeed => Probe::Assumed,
                _ => Probe::Fails,
            },
            (true, probe, _) => probe,
        };
        let fails =
            || Job::Tool { effect: Effect { after: ANSWER, code: 1, ..Effect::default() }, out_of_memory: false };
        let job = match probe {
            Probe::Guessed | Probe::Assumed => {
                let why =
                    format!("{} is not simulated, and is assumed to succeed", words.first().map_or("", String::as_str));
                self.notices.extend((!is_probe).then_some(Notice::Gap { process: self.next, why }));
                Job::Answer { is_probe }
            }
            Probe::Fails => fails(),
            Probe::OnceReady if is_probe && self.behaviour().is_some_and(|run| !run.is_ready(now)) => fails(),
            Probe::OnceReady | Probe::Simulated | Probe::WithFiles => {
                self.probes.extend(is_probe.then_some(self.next));
                self.job(self.next, words, image.unwrap_or(&Image::default()))?
            }
        };
        let process = self.add(now, None, job);
        self.settle(now);
        Ok(process)
    }

    /// The job for a command line. Fails as runc does if there is no such program.
    fn job(&mut self, root: u32, words: &[String], image: &Image) -> Result<Job, StartError> {
        let path = words.first().map(String::as_str).unwrap_or_default();
        match self.context.program(path, &mut self.files) {
            Program::Lacking(lack) => return Err(StartError { path: path.to_owned(), lack }),
            Program::Unknown if image.program(&self.context.workdir, path)? == FileKind::UnknownFormat => {
                let output = format!("exec {path}: exec format error\n");
                return Ok(self.tool(Effect { code: 1, output, ..Effect::default() }));
            }
            Program::Unknown
            | Program::Shell
            | Program::Tool
            | Program::Script { .. }
            | Program::WithoutInterpreter => {}
        }
        Ok(self.command(root, words, None))
    }

    /// The job of the process `root`. A shell finds its program, and reports errors.
    fn command(&mut self, root: u32, words: &[String], streams: Option<Rc<Streams>>) -> Job {
        let inside = Rc::new(Inside { streams, ..self.context.inside() });
        self.insides.insert(root, Rc::clone(&inside));
        let words = ["exec".to_owned()].iter().chain(words).map(|word| vec![Part::Text(word.clone())]).collect();
        let variables = Variables { named: self.context.environment.clone(), inside, ..Variables::default() };
        Job::Shell(Box::new(Shell::new(&Node::Simple(Simple { words, ..Simple::default() }), variables)))
    }

    /// The state of process 1 and its children, also after its end.
    pub fn first(&self) -> Option<&Inside> {
        self.insides.get(&FIRST).map(|inside| &**inside)
    }

    /// Lets a process go on after [`Notice::Asks`].
    pub fn answer(&mut self, now: Time, asker: u32, answer: Answer) {
        if let Some(Process { job: Job::Shell(shell), .. }) = self.processes.get_mut(&asker) {
            shell.answer = Some(answer);
            self.ready.push_back(asker);
            self.settle(now);
        }
    }

    /// Lets loops without a wait look again at files that were changed from outside.
    pub fn disturb(&mut self, now: Time) {
        for process in self.processes.values_mut() {
            if let Job::Shell(shell) = &mut process.job {
                shell.disturb();
                process.due = process.due.min(now + BUSY);
            }
        }
    }

    /// A signal to process 1 from another process of the container.
    pub fn signal_from_inside(&mut self, now: Time, signal: Signal) {
        self.kill(now, &[(FIRST, signal)]);
        self.settle(now);
    }

    /// Sends the signals of `kill`. Returns whether all of their processes exist.
    fn kill(&mut self, now: Time, signals: &[(u32, Signal)]) -> bool {
        let exist = signals.iter().all(|(target, _)| self.processes.contains_key(target));
        for (target, signal) in signals.iter().filter(|(_, signal)| signal.0 != 0) {
            self.deliver(now, *target, *signal, false);
        }
        exist
    }

    /// A tool, which is killed if it needs more memory than there is left.
    fn tool(&self, mut effect: Effect) -> Job {
        let out_of_memory = effect.memory > self.memory;
        if out_of_memory {
            effect.after = OUT_OF_MEMORY.min(effect.after);
            effect.code = Signal::KILL.exit_code();
            effect.output.clear();
        }
        Job::Tool { effect, out_of_memory }
    }

    fn add(&mut self, now: Time, parent: Option<u32>, mut job: Job) -> u32 {
        let process = self.next;
        self.next += 1;
        // `$$` in a subshell is the process of the first shell.
        if let Job::Shell(shell) = &mut job
            && shell.variables.process == 0
        {
            shell.variables.process = process;
        }
        let due = match &job {
            // A fork takes time, so that a loop of them does not stop the clock.
            Job::Shell(_) => now + if parent.is_some() { FORK } else { Duration::ZERO },
            Job::Tool { effect, .. } => now + effect.after,
            Job::Init { .. } | Job::Absent => Time::NEVER,
            Job::Behaviour(run) => run.deadline(),
            Job::Answer { .. } => now + ANSWER,
        };
        let root = parent.and_then(|parent| self.processes.get(&parent)).map_or(process, |parent| parent.root);
        let command = parent.and_then(|it| self.processes.get(&it)).map(|it| it.command.clone()).unwrap_or_default();
        self.processes.insert(process, Process { parent, root, job, due, stopped: false, reads: false, command });
        if due <= now {
            self.ready.push_back(process);
        }
        process
    }

    /// The described behaviour that runs here, if there is one.
    pub fn behaviour(&self) -> Option<&BehaviourRun> {
        self.processes.values().find_map(|process| match &process.job {
            Job::Behaviour(run) => Some(&**run),
            _ => None,
        })
    }

    pub fn replace_behaviour(&mut self, run: BehaviourRun) {
        if let Some(process) = self.processes.values_mut().find(|process| matches!(process.job, Job::Behaviour(_))) {
            process.due = run.deadline();
            process.job = Job::Behaviour(Box::new(run));
        }
    }

    /// Tells a described program whether the containers that it needs are there.
    pub fn set_needs(&mut self, now: Time, missing: &[clustersim_base::Name]) {
        for process in self.processes.values_mut() {
            if let Job::Behaviour(run) = &mut process.job {
                run.set_missing(now, missing);
                process.due = run.deadline();
            }
        }
    }

    pub fn is_running(&self) -> bool {
        self.processes.contains_key(&FIRST)
    }

    /// When the next process has something to do.
    pub fn deadline(&self) -> Time {
        if self.frozen {
            return Time::NEVER;
        }
        let running = self.processes.values().filter(|process| !process.stopped);
        running.map(|process| process.due).min().unwrap_or(Time::NEVER)
    }

    /// Lets the processes run that are due.
    pub fn wake(&mut self, now: Time) {
        if self.frozen {
            return;
        }
        self.work.commands += self.processes.len() as u64;
        let due = self.processes.iter().filter(|(_, process)| !process.stopped && process.due <= now);
        self.ready.extend(due.map(|(number, _)| *number));
        self.settle(now);
    }

    /// Process 1 exits by itself.
    pub fn crash(&mut self, code: i32, out_of_memory: bool) {
        if self.is_running() {
            self.notices.extend(out_of_memory.then_some(Notice::OutOfMemory { process: FIRST }));
            self.end(FIRST, code);
        }
    }

    /// The machine has no power: all processes are gone without a trace.
    pub fn lose_power(&mut self) {
        self.processes.clear();
        self.insides.clear();
        self.probes.clear();
        self.ready.clear();
        self.frozen = false;
    }

    /// `docker pause`: nothing runs. Time-outs that pass meanwhile are due at once afterwards.
    pub fn freeze(&mut self) {
        self.frozen = true;
    }

    pub fn thaw(&mut self, now: Time) {
        self.frozen = false;
        for (process, signal) in std::mem::take(&mut self.held) {
            self.deliver(now, process, signal, true);
        }
        self.wake(now);
    }

    /// A signal from outside the container.
    pub fn signal(&mut self, now: Time, process: u32, signal: Signal) {
        if self.frozen && signal != Signal::KILL {
            self.held.push((process, signal));
            return;
        }
        self.deliver(now, process, signal, true);
        self.settle(now);
    }

    fn deliver(&mut self, now: Time, number: u32, signal: Signal, outside: bool) {
        let protected = number == FIRST;
        let Some(process) = self.processes.get_mut(&number) else { return };
        let action = signal.default_action();
        if protected && !outside && (signal == Signal::KILL || action == DefaultAction::Stops) {
            return;
        }
        if signal == Signal::KILL {
            return self.end(number, signal.exit_code());
        }
        let handled = match &mut process.job {
            Job::Shell(shell) => shell.signal(signal),
            Job::Init { child } => {
                let child = *child;
                return self.deliver(now, child, signal, true);
            }
            Job::Behaviour(run) => {
                let handled = run.signal(now, signal);
                process.due = run.deadline();
                handled
            }
            Job::Absent => return self.passed_on.push(signal),
            Job::Tool { .. } | Job::Answer { .. } => false,
        };
        if handled {
            self.ready.push_back(number);
            return;
        }
        match action {
            DefaultAction::Ends if !protected => self.end(number, signal.exit_code()),
            // Only SIGSTOP itself stops process 1.
            DefaultAction::Stops => process.stopped = !protected || signal == Signal::STOP,
            DefaultAction::Continues => {
                process.stopped = false;
                // Signals and the ends of children may have come meanwhile.
                self.ready.push_back(number);
            }
            DefaultAction::Ends | DefaultAction::Nothing => {}
        }
    }

    fn settle(&mut self, now: Time) {
        while let Some(number) = self.ready.pop_front() {
            self.run(now, number);
        }
    }

    fn run(&mut self, now: Time, number: u32) {
        let Some(process) = self.processes.get_mut(&number) else { return };
        if process.stopped {
            return;
        }
        match &mut process.job {
            // A shell that is busy looks at signals and ended children when it goes on.
            Job::Shell(_) if process.due > now && process.due < Time::NEVER => {}
            Job::Shell(_) => self.run_shell(now, number),
            Job::Tool { effect, out_of_memory } if process.due <= now => {
                let (code, out_of_memory) = (effect.code, *out_of_memory);
                let (output, signals) = (std::mem::take(&mut effect.output), std::mem::take(&mut effect.signals));
                if let Some(inside) = self.insides.get(&process.root) {
                    inside.complain(&effect.errors);
                }
                self.print(number, &output);
                let code = if self.kill(now, &signals) { code } else { 1 };
                if out_of_memory {
                    self.notices.push(Notice::OutOfMemory { process: number });
                }
                self.end(number, code);
            }
            Job::Behaviour(run) => match run.ended(now, self.memory) {
                Some(end) => {
                    if end.out_of_memory {
                        self.notices.push(Notice::OutOfMemory { process: number });
                    }
                    self.end(number, end.code);
                }
                None => process.due = run.deadline(),
            },
            Job::Answer { is_probe } if process.due <= now => {
                let is_probe = *is_probe;
                let ready = self.behaviour().is_none_or(|run| run.is_ready(now));
                self.end(number, i32::from(is_probe && !ready));
            }
            Job::Absent | Job::Init { .. } | Job::Tool { .. } | Job::Answer { .. } => {}
        }
    }

    fn run_shell(&mut self, now: Time, number: u32) {
        let Some(process) = self.processes.get_mut(&number) else { return };
        let Job::Shell(shell) = &mut process.job else { return };
        let inside = Rc::clone(&shell.variables.inside);
        inside.now.set(now);
        let had_gap = inside.has_gap();
        let turn = shell.turn(&mut self.files);
        let gap = if !had_gap { inside.gap.borrow().clone() } else { None };
        let has_refused = std::mem::take(&mut shell.has_refused);
        let root = process.root;
        let called = std::mem::take(&mut shell.called);
        process.reads = matches!(turn, Turn::Reads);
        let done = shell.variables.work.take();
        *if matches!(turn, Turn::Busy | Turn::Spins) { &mut self.work.computed } else { &mut self.work.commands } +=
            done;
        let mut printed = std::mem::take(&mut shell.printed);
        let memory = shell.memory();
        process.due = Time::NEVER;
        if let Some(why) = gap {
            // The owner may give the script up at its gap, so the earlier lines come first.
            let certain = if inside.streams.is_none() { shell.certain } else { 0 };
            let rest = printed.split_off(certain.min(printed.len()));
            self.print_lines(root, &std::mem::replace(&mut printed, rest));
            self.notices.push(Notice::Gap { process: root, why });
        }
        if let Some(excess) = self.excess(now, memory, &inside) {
            self.print(number, &printed);
            return self.end_for(excess, number, &inside);
        } else if has_refused && self.is_awaited_script(root) {
            self.print(number, &printed);
            return self.abandon(root);
        }
        let Some(process) = self.processes.get_mut(&number) else { return };
        let (child, background) = match turn {
            Turn::Tool(effect) => (self.tool(effect), false),
            Turn::Shell { shell, background } => (Job::Shell(shell), background),
            Turn::Becomes(effect) => {
                process.due =
                    now + if effect.memory > self.memory { effect.after.min(OUT_OF_MEMORY) } else { effect.after };
                let job = self.tool(effect);
                self.processes.entry(number).and_modify(|process| process.job = job);
                self.name(number, called);
                self.ready.push_back(number);
                return self.print(number, &printed);
            }
            Turn::Signals(signals) => {
                process.due = now + FORK;
                self.print(number, &printed);
                if !self.kill(now, &signals)
                    && let Some(Process { job: Job::Shell(shell), .. }) = self.processes.get_mut(&number)
                {
                    shell.variables.status = 1;
                }
                return;
            }
            Turn::Asks(question) => {
                self.print(number, &printed);
                return self.notices.push(Notice::Asks { asker: number, question });
            }
            Turn::Lists => {
                self.print(number, &printed);
                return self.show_processes(number);
            }
            Turn::Busy => {
                process.due = now + BUSY;
                return self.print(number, &printed);
            }
            Turn::Waits | Turn::Reads | Turn::Spins => return self.print(number, &printed),
            Turn::Ends(code) => {
                self.print(number, &printed);
                return self.end(number, code);
            }
        };
        self.print(number, &printed);
        if self.processes.len() >= MOST {
            self.print(number, "sh: can't fork: Resource temporarily unavailable\n");
            return self.end(number, 2);
        }
        let child = self.add(now, Some(number), child);
        self.name(child, called);
        if let Some(Process { job: Job::Shell(shell), due, .. }) = self.processes.get_mut(&number) {
            shell.has_child(child, background);
            *due = if background { now + FORK } else { Time::NEVER };
        }
    }

    /// Ends a process. With process 1, all others end before it.
    fn end(&mut self, number: u32, code: i32) {
        if number == FIRST {
            let others: Vec<u32> = self.processes.keys().copied().filter(|other| *other != FIRST).collect();
            for other in others {
                let process = self.processes.remove(&other);
                if process.is_some_and(|process| process.parent.is_none()) {
                    self.report_end(other, Signal::KILL.exit_code());
                }
            }
            self.ready.clear();
        }
        let Some(process) = self.processes.remove(&number) else { return };
        let Some(parent) = process.parent else { return self.report_end(number, code) };
        match self.processes.get_mut(&parent).map(|parent| &mut parent.job) {
            Some(Job::Shell(shell)) => {
                shell.child_ended(number, code);
                self.ready.push_back(parent);
            }
            Some(Job::Init { child }) if *child == number => self.end(parent, code),
            _ => {}
        }
    }

    /// Reports the end of a process that the engine started. Its last line needs no line feed.
    fn report_end(&mut self, process: u32, code: i32) {
        let line = self.unfinished.remove(&process).filter(|line| !line.is_empty());
        self.notices.extend(line.map(|line| Notice::Printed { process, line }));
        let inside = if process == FIRST { None } else { self.insides.remove(&process) };
        // A health check that can't be simulated is assumed to succeed.
        let is_assumed = self.probes.remove(&process)
            && code < 128
            && inside.is_some_and(|inside| inside.software.borrow().is_some());
        let code = if is_assumed { 0 } else { code };
        self.notices.push(Notice::Ended { process, code });
    }

    fn print(&mut self, number: u32, text: &str) {
        let root = self.processes.get(&number).map_or(number, |process| process.root);
        let inside = self.insides.get(&root);
        let errors = inside.map(|inside| inside.errors.take()).unwrap_or_default();
        if inside.is_some_and(|inside| inside.streams.is_some()) {
            self.write(root, text, &errors);
        } else if !(text.is_empty() && errors.is_empty()) {
            self.print_lines(root, &(text.to_owned() + &errors));
        }
    }

    /// Reports complete lines.
    fn print_lines(&mut self, process: u32, text: &str) {
        let line = self.unfinished.entry(process).or_default();
        let mut pieces = text.split('\n').take(MOST_LINES).peekable();
        while let Some(piece) = pieces.next() {
            line.push_str(&piece[..piece.floor_char_boundary(LONGEST_LINE.saturating_sub(line.len()))]);
            if pieces.peek().is_some() {
                self.notices.push(Notice::Printed { process, line: std::mem::take(line) });
            }
        }
    }
}
