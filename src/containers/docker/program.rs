//! What the first process of a container does.

use clustersim_base::{Duration, Name, Time};
use clustersim_objects::images::only_asks;

use super::launch::{Context, only_reads_input};
use super::signal::Signal;
use crate::shell::disk::is_shell;
use crate::shell::interior::INVENTED;
use crate::shell::survey::Survey;

/// From the start of an unknown server until it is ready, and of an unknown job until it ends.
pub const READY: Duration = Duration::from_secs(2);

/// What the first process of a container does.
#[derive(Clone, Debug, PartialEq)]
pub enum Program {
    /// A command line that a small interpreter simulates: `sh -c "..."` and the usual tools.
    Command(Vec<String>),
    /// A described behaviour, for software whose commands mean nothing to a simulator.
    Behaviour(Behaviour),
}

impl Program {
    /// The program for a command line in an image of which nothing is known: the interpreter
    /// simulates the command if it knows every part. Otherwise the program is assumed to run on.
    pub fn of_unknown_image(words: &[String], context: &Context) -> Program {
        if !Survey::within(words, context).has_unknown || only_reads_input(words) {
            Program::Command(words.to_vec())
        } else {
            Program::Behaviour(Behaviour::default())
        }
    }
}

/// Whether the interpreter knows every command of a command line.
pub fn is_simulated(words: &[String]) -> bool {
    !Survey::of(words).has_unknown
}

/// Whether a command line only lets a server print or check something, such as its settings.
pub fn is_query(words: &[String]) -> bool {
    let first_argument = words.get(1).map_or("", String::as_str);
    only_asks(words) || ["-M", "-S", "-T", "help", "validate", "version"].contains(&first_argument)
}

/// Names a command that is not simulated, for a message. Its arguments may be secret.
pub fn software_name(words: &[String]) -> String {
    match words.first() {
        Some(program) if is_shell(program) => "a part of the script".to_owned(),
        Some(program) if !program.starts_with('-') && !program.contains(INVENTED) => {
            format!("this call of {program:?}")
        }
        Some(_) | None => "the command of the container".to_owned(),
    }
}

/// What a user says about a container: in `x-sim` of a Compose service, or in `docker.containers`
/// of a scenario. The container's command decides the rest.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Conduct {
    /// From the start until health checks succeed. Default 2 s.
    pub ready_after: Option<Duration>,
    /// Health checks never succeed.
    pub never_ready: bool,
    /// How long a container runs before it exits by itself. Default: it never does.
    pub exits_after: Option<Duration>,
    pub exit_code: Option<i32>,
    /// The number of runs of a container that exit by themselves. Later ones complete or run on.
    pub failing_runs: Option<u32>,
    /// It is a job, and exits with code 0 once it has had what it needs for this long.
    pub completes_after: Option<Duration>,
    /// From the stop signal to the exit. Default 0 s.
    pub stops_after: Duration,
    /// Only KILL ends it.
    pub ignores_stop: bool,
    /// In bytes.
    pub memory: u64,
    /// Whether the image has a health check of its own.
    pub image_health_check: Option<bool>,
    /// The containers without which it does not work.
    pub needs: Vec<Need>,
}

impl Conduct {
    /// Whether it says anything about the process.
    pub fn describes_anything(&self) -> bool {
        *self != Conduct { image_health_check: self.image_health_check, ..Conduct::default() }
    }

    /// Whether it says how the process ends, so that the command doesn't decide that.
    pub fn describes_end(&self) -> bool {
        self.exits_after.or(self.completes_after).is_some() || self.exit_code.is_some() || self.failing_runs.is_some()
    }

    /// Whether it says when health checks succeed.
    pub fn describes_readiness(&self) -> bool {
        self.ready_after.is_some() || self.never_ready || !self.needs.is_empty()
    }

    /// The described behaviour. `end` is how the command would end without the description.
    pub fn behaviour(&self, end: Option<Exit>) -> Behaviour {
        let success = end.filter(|end| end.code == 0).map(|end| end.after.max(self.ready_after.unwrap_or_default()));
        let completes_after = self.completes_after.or(success);
        let exit = if self.exits_after.is_some() || self.exit_code.is_some() || self.failing_runs.is_some() {
            let fails = self.failing_runs.is_some() && (completes_after.is_some() || self.exits_after.is_none());
            let after = self.exits_after.or(end.map(|end| end.after)).unwrap_or(READY);
            Some(Exit { after, code: self.exit_code.unwrap_or(i32::from(fails)) })
        } else {
            end.filter(|end| end.code != 0 && self.completes_after.is_none())
        };
        // A process takes its memory when it is ready, which must be before its end.
        let ready = if self.memory > 0 && completes_after.is_some() { Duration::ZERO } else { READY };
        Behaviour {
            ready_after: (!self.never_ready).then(|| self.ready_after.unwrap_or(ready)),
            completes_after: completes_after.filter(|_| exit.is_none() || self.failing_runs.is_some()),
            exit,
            failing_runs: self.failing_runs,
            on_stop: match self.ignores_stop {
                true => OnStop::Ignores,
                false => OnStop::Exits(Exit { after: self.stops_after, code: 0 }),
            },
            memory: self.memory,
            needs: self.needs.clone(),
        }
    }
}

/// A described behaviour. The default is a server that is ready after 2 s, runs until it is
/// stopped, and ends at once with code 0 when it gets the stop signal.
#[derive(Clone, Debug, PartialEq)]
pub struct Behaviour {
    /// From the start of the process until health checks succeed. `None`: they never do.
    pub ready_after: Option<Duration>,
    /// How the process ends by itself. `None`: it runs on.
    pub exit: Option<Exit>,
    /// Only the first so many runs end by themselves; later ones run on. `None`: all runs.
    pub failing_runs: Option<u32>,
    /// The runs that don't end by `exit` complete with code 0, once they have had everything that
    /// they need for this long. `None`: they run on.
    pub completes_after: Option<Duration>,
    /// The answer to TERM, INT, QUIT and the stop signal of the container.
    pub on_stop: OnStop,
    /// The memory that the process uses once it is ready, in bytes.
    pub memory: u64,
    /// Other containers without which it cannot work, by name.
    pub needs: Vec<Need>,
}

impl Default for Behaviour {
    fn default() -> Behaviour {
        Behaviour {
            ready_after: Some(READY),
            exit: None,
            failing_runs: None,
            completes_after: None,
            on_stop: OnStop::Exits(Exit { after: Duration::ZERO, code: 0 }),
            memory: 0,
            needs: Vec::new(),
        }
    }
}

/// The end of a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Exit {
    pub after: Duration,
    pub code: i32,
}

/// What a process does when it is asked to stop.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OnStop {
    Exits(Exit),
    /// It goes on until KILL.
    Ignores,
}

/// A container that another one needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Need {
    /// A name or an alias. One of the containers that have it is enough.
    pub container: Name,
    pub without: Without,
}

impl Need {
    /// Without `exits_after`, the process runs on. The default of `exit_code` is 1.
    pub fn new(container: &str, exits_after: Option<Duration>, exit_code: Option<i32>) -> Need {
        let exits = |after| Without::Exits(Exit { after, code: exit_code.unwrap_or(1) });
        Need { container: Name::new(container), without: exits_after.map_or(Without::Unready, exits) }
    }
}

/// What a process does while a container that it needs is not running and ready.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Without {
    /// It runs on, and its health checks fail.
    Unready,
    /// It ends if this lasts for `after`.
    Exits(Exit),
}

impl Without {
    /// When and with which code the process ends, if it has lacked the container from `since` on.
    pub fn end(self, since: Time) -> Option<(Time, i32)> {
        match self {
            Without::Unready => None,
            Without::Exits(exit) => Some((since + exit.after, exit.code)),
        }
    }
}

/// One run of a described behaviour.
#[derive(Debug)]
pub struct BehaviourRun {
    behaviour: Behaviour,
    started: Time,
    stop_signal: Option<Signal>,
    /// The end that is already certain.
    end: Option<(Time, i32)>,
    /// Since when it has had everything that it needs, if it is to complete.
    works_since: Option<Time>,
    /// Since when each needed container is missing.
    missing: Vec<(Name, Time)>,
}

/// How a run ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RunEnd {
    pub code: i32,
    pub out_of_memory: bool,
}

impl BehaviourRun {
    /// `run` counts the starts of the container from 0.
    pub fn new(now: Time, behaviour: &Behaviour, run: u32, stop_signal: Option<Signal>) -> BehaviourRun {
        let ends = behaviour.failing_runs.is_none_or(|runs| run < runs);
        let end = behaviour.exit.filter(|_| ends).map(|exit| (now + exit.after, exit.code));
        let works_since = end.is_none().then_some(now);
        BehaviourRun { behaviour: behaviour.clone(), started: now, stop_signal, end, works_since, missing: Vec::new() }
    }

    /// When health checks begin to succeed.
    pub fn ready_at(&self) -> Time {
        self.behaviour.ready_after.map_or(Time::NEVER, |after| self.started + after)
    }

    /// True if health checks succeed now.
    pub fn is_ready(&self, now: Time) -> bool {
        now >= self.ready_at() && self.missing.is_empty()
    }

    pub fn lacks_something(&self) -> bool {
        !self.missing.is_empty()
    }

    /// The time and code of the first end that is planned now.
    fn planned(&self) -> Option<(Time, i32)> {
        let lacking = self.missing.iter().filter_map(|(name, since)| {
            self.behaviour.needs.iter().find(|need| need.container == *name)?.without.end(*since)
        });
        let work = self.works_since.zip(self.behaviour.completes_after).filter(|_| self.missing.is_empty());
        lacking.chain(self.end).chain(work.map(|(since, after)| (since + after, 0))).min()
    }

    pub fn deadline(&self) -> Time {
        let planned = self.planned().map_or(Time::NEVER, |(at, _)| at);
        if self.behaviour.memory > 0 { planned.min(self.ready_at().max(self.started)) } else { planned }
    }

    /// Tells which of the needed containers are missing now.
    pub fn set_missing(&mut self, now: Time, missing: &[Name]) {
        if self.lacks_something() {
            self.works_since = self.works_since.map(|_| now);
        }
        let needed = self.behaviour.needs.iter().map(|need| &need.container).filter(|name| missing.contains(name));
        let since = |name: &Name| self.missing.iter().find(|(known, _)| known == name).map_or(now, |(_, since)| *since);
        self.missing = needed.map(|name| (name.clone(), since(name))).collect();
    }

    /// Returns whether the program has a handler for this signal. It has one for the signals that
    /// ask it to end: TERM, INT, QUIT and the stop signal of the container.
    pub fn signal(&mut self, now: Time, signal: Signal) -> bool {
        if !matches!(signal, Signal::TERM | Signal::INT | Signal::QUIT) && self.stop_signal != Some(signal) {
            return false;
        }
        match self.behaviour.on_stop {
            OnStop::Ignores => {}
            OnStop::Exits(exit) => {
                let asked = (now + exit.after, exit.code);
                self.end = Some(self.end.map_or(asked, |end| end.min(asked)));
            }
        }
        true
    }

    /// How the run has ended by now, if it has. `memory` is the limit in bytes.
    pub fn ended(&mut self, now: Time, memory: u64) -> Option<RunEnd> {
        if let Some((_, code)) = self.planned().filter(|(at, _)| *at <= now) {
            return Some(RunEnd { code, out_of_memory: false });
        }
        if now < self.ready_at() {
            return None;
        }
        let used = std::mem::take(&mut self.behaviour.memory);
        (used > memory).then_some(RunEnd { code: Signal::KILL.exit_code(), out_of_memory: true })
    }
}
