//! A whole Docker host: containers that `docker compose up` creates and starts, and commands at
//! given times.
//!
//! Time starts at `Time::ZERO`, when `up` begins. [`HostRecord::facts`] has everything that
//! happened in order of time; [`HostRecord::containers`] has the state of each container at the
//! end. Equal plans give equal records.

use std::collections::BTreeMap;
use std::sync::Arc;

use clustersim_base::random::Seed;
use clustersim_base::{Duration, Name, SortedMap, Time};
use serde::{Deserialize, Serialize};

use super::api::{Connection, Input, Listener, Output};
use super::client::Client;
use super::client::command::{Command, Refusal};
use super::engine::questions::Published;
use super::engine::timing::{Calibration, Phase};
use super::engine::{Engine, Power};
use super::images::transfers::{Message, Shipped, TransferError, Transferred};
use super::images::{Archive, ImagePlan, TagChange};
use super::program::Conduct;
use super::signal::Signal;
use super::spec::{DockerVersion, Image};
use super::state::{ContainerState, EngineEvent};
use super::story::{NoteId, Story};
use super::up::{ComposeCommand, Up};
pub use super::up::{Dependency, Service};
use crate::compose::Project;
use crate::shell::network::{Reply, Request};

/// What to simulate.
#[derive(Clone, Debug, PartialEq)]
pub struct HostPlan {
    /// Empty if it is the only host.
    pub name: Name,
    pub version: DockerVersion,
    pub seed: Seed,
    pub machine: Machine,
    /// The Compose project with whose `up` the run begins.
    pub project: Option<Arc<Project>>,
    /// The services that `up` creates and starts, in the order of the file.
    pub services: Vec<Service>,
    /// Commands and acts from outside the engine, in order of time.
    pub acts: Vec<(Time, Act)>,
    /// What is known about images. Others exist, and their software is unknown: it runs on.
    pub images: SortedMap<String, Image>,
    /// Set if the host has only the images that it has pulled, built or loaded.
    pub managed: Option<Arc<ImagePlan>>,
    /// The behaviour of containers that commands create, by name.
    pub behaviours: BTreeMap<Name, Conduct>,
    /// Measured times, for repeating a real run.
    #[cfg(test)]
    pub measured: super::engine::timing::Measured,
    /// The latencies of a user's host, instead of the recorded ones.
    pub calibration: Option<Calibration>,
    /// The end of the run.
    pub until: Time,
}

impl Default for HostPlan {
    fn default() -> HostPlan {
        HostPlan {
            name: Name::default(),
            managed: None,
            version: DockerVersion::default(),
            seed: Seed(1),
            machine: Machine::default(),
            project: None,
            services: Vec::new(),
            acts: Vec::new(),
            images: SortedMap::new(),
            behaviours: BTreeMap::new(),
            #[cfg(test)]
            measured: SortedMap::new(),
            calibration: None,
            until: Time::from_secs(60),
        }
    }
}

/// The machine below the engine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Machine {
    pub cpus: u32,
    /// In bytes.
    pub memory: u64,
    /// The engine's option `live-restore`: containers run on while the engine is away.
    pub live_restore: bool,
}

impl Default for Machine {
    fn default() -> Machine {
        Machine { cpus: 4, memory: 16 << 30, live_restore: false }
    }
}

/// What `up` waits for before it starts the dependent service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Condition {
    Started,
    Healthy,
    CompletedSuccessfully,
}

/// Something that happens to the host at a given time.
#[derive(Clone, Debug, PartialEq)]
pub enum Act {
    /// A command that a person types.
    Command(Box<Command>),
    /// A command of Docker Compose that a person types.
    Compose(Box<ComposeCommand>),
    /// A signal to the first process of a container from outside the engine.
    Signal { container: Name, signal: Signal },
    /// Process 1 of a container exits with this code. The kernel did it if memory ran out.
    Crash { container: Name, code: i32, out_of_memory: bool },
    /// A container gets another behaviour, or with `None` its own again.
    Behave { container: Name, conduct: Option<Box<Conduct>> },
    /// The engine gets a signal: TERM ends it in order, KILL at once.
    EndEngine(Signal),
    /// `systemctl restart docker`.
    RestartEngine,
    /// Also the boot of the machine after [`Act::LosePower`].
    StartEngine,
    /// The machine loses power: the engine and all processes are gone.
    LosePower,
    /// A person edits these files, and all files in these folders.
    Edit(Vec<String>),
}

impl Act {
    /// Parses a command line that begins with `docker`, or one of systemd for the engine itself:
    /// `systemctl stop docker`, `start`, `restart` and `kill -s KILL`.
    pub fn parse(line: &str, version: DockerVersion) -> Result<Act, Refusal> {
        let words: Vec<&str> = line.split_whitespace().collect();
        let wrong = |text: String| Refusal { code: 1, text };
        match words.as_slice() {
            ["systemctl", "stop", "docker"] => return Ok(Act::EndEngine(Signal::TERM)),
            ["systemctl", "start", "docker"] => return Ok(Act::StartEngine),
            ["systemctl", "restart", "docker"] => return Ok(Act::RestartEngine),
            ["systemctl", "kill", "-s", signal, "docker"] => {
                let signal = Signal::parse(signal).ok_or_else(|| wrong(format!("{signal} is no signal")))?;
                return Ok(Act::EndEngine(signal));
            }
            ["systemctl", ..] => {
                return Err(wrong("expected systemctl stop, start, restart or kill -s SIGNAL, and docker".to_owned()));
            }
            _ => {}
        }
        if let Some(command) = ComposeCommand::parse(line) {
            return command.map(|command| Act::Compose(Box::new(command))).map_err(wrong);
        }
        Command::parse(line, version).map(|command| Act::Command(Box::new(command)))
    }
}

/// A command or another act in words.
pub fn describe(act: &Act) -> String {
    match act {
        Act::Command(command) => command.line.clone(),
        Act::Compose(command) => command.line.clone(),
        Act::Signal { container, signal } => format!("{container} gets the signal {signal}"),
        Act::Crash { container, code, .. } => format!("{container} crashes with exit code {code}"),
        Act::Behave { container, .. } => format!("{container} gets another behaviour"),
        Act::EndEngine(signal) => format!("the engine gets the signal {signal}"),
        Act::RestartEngine => "the engine is restarted".to_owned(),
        Act::StartEngine => "the engine is started".to_owned(),
        Act::LosePower => "the host loses power".to_owned(),
        Act::Edit(paths) => format!("{} changed", paths.join(", ")),
    }
}

/// What happened.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct HostRecord {
    /// In order of time.
    pub facts: Vec<HostFact>,
    /// The last state of each container that still exists, in the order of their creation.
    pub containers: Vec<(Name, ContainerState)>,
    /// How `up` ended.
    pub up: UpResult,
    /// Empty in the records of earlier versions. Digests are computed without it.
    #[serde(default, skip_serializing_if = "Story::is_empty")]
    pub story: Story,
    /// In order of time. Empty unless the host manages its images.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tags: Vec<TagChange>,
}

/// How `docker compose up` ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum UpResult {
    /// All services were started by this time.
    Started(Time),
    /// The command failed with this message, and the services after it were not started.
    Failed { at: Time, message: String },
    /// It still waited for a dependency when the run ended.
    Waiting { service: Name, dependency: Name },
}

/// Something that happened at one time.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct HostFact {
    pub at: Time,
    /// The container, or the service for what `up` does. Empty for the engine itself.
    pub subject: Name,
    pub what: What,
}

/// What happened to a container, a service or the engine.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum What {
    /// An event, as `docker events` prints it.
    Event(EngineEvent),
    /// `docker inspect` shows something new. `None`: the container is gone.
    State(Option<ContainerState>),
    /// A line that the container printed.
    Output(String),
    /// The container begins to serve requests, or no longer does. It serves them while it runs and
    /// is ready, and everything that it needs is there.
    Serves(bool),
    /// The engine will start the container again after this time.
    RestartPlanned {
        after: Duration,
    },
    /// `up` waits until a dependency meets its condition.
    Waits {
        dependency: Name,
        condition: Condition,
    },
    /// A dependency that is not required failed.
    Skips {
        dependency: Name,
        reason: String,
    },
    /// A command returned.
    Answer {
        command: String,
        code: i32,
        stdout: String,
        stderr: String,
    },
    EngineEnded,
    EngineReady,
    /// The run was given up for this reason, since it would have taken too many steps.
    Overrun(String),
}

/// Something that the run does next, besides what the engine does by itself.
enum Next {
    Act(Act),
    /// A command reaches the engine.
    Arrival(Box<Command>, Option<NoteId>),
}

/// Simulates a host from `Time::ZERO` to the end of the plan. It has no registry.
pub fn simulate(plan: &HostPlan) -> HostRecord {
    let mut host = Host::new(plan, &[]);
    while host.deadline() <= plan.until && host.deadline() < Time::NEVER {
        host.wake(host.deadline());
    }
    host.finish()
}

/// A host that runs. Call [`Host::wake`] at each [`Host::deadline`], and pass its
/// [`Host::messages`] on.
pub struct Host {
    engine: Engine,
    client: Client,
    up: Up,
    next: SortedMap<(Time, usize), Next>,
    /// The number of entries that `next` has had.
    count: usize,
    now: Time,
    until: Time,
    is_overrun: bool,
}

impl Host {
    /// `preloaded` has the images that are on the host at the start, with their names.
    pub fn new(plan: &HostPlan, preloaded: &[(Name, Shipped)]) -> Host {
        let mut engine = Engine::new(plan);
        preloaded.iter().for_each(|(name, image)| engine.shelf.add_pulled(name, image));
        engine.shelf.record_tags(Time::ZERO);
        let (up, client, next) = (Up::new(plan, &mut engine), Client::default(), SortedMap::new());
        let mut host =
            Host { engine, client, up, next, count: 0, now: Time::ZERO, until: plan.until, is_overrun: false };
        plan.acts.iter().for_each(|(at, act)| host.add(*at, act.clone()));
        host.up.go_on(&mut host.engine, Time::ZERO);
        host.read_answers();
        host
    }

    /// Plans an act.
    pub fn add(&mut self, at: Time, act: Act) {
        self.plan(at, Next::Act(act));
    }

    fn plan(&mut self, at: Time, next: Next) {
        self.next.insert((at, self.count), next);
        self.count += 1;
    }

    pub fn deadline(&self) -> Time {
        let planned = self.next.first_key_value().map_or(Time::NEVER, |((at, _), _)| *at);
        let due = self.engine.deadline().min(self.up.deadline()).min(planned).max(self.now);
        if self.is_overrun { Time::NEVER } else { due }
    }

    /// Whether the run was given up, since it would take too many steps.
    pub fn is_overrun(&self) -> bool {
        self.is_overrun
    }

    /// Does what is due at `now`.
    pub fn wake(&mut self, now: Time) {
        self.now = now;
        self.is_overrun = self.engine.is_overrun(now, self.until);
        if self.is_overrun {
            return;
        }
        self.engine.wake(now);
        if self.up.deadline() <= now {
            self.up.look(&mut self.engine, now);
        }
        while let Some((_, due)) = self.next.pop_first_if(|(at, _), _| *at <= now) {
            match due {
                Next::Act(act) => self.act(now, act),
                Next::Arrival(command, cause) => {
                    self.engine.cause = cause;
                    self.client.begin(&mut self.engine, now, *command);
                }
            }
        }
        self.read_answers();
    }

    fn act(&mut self, now: Time, act: Act) {
        let engine = &mut self.engine;
        let kind = match act {
            Act::Command(_) | Act::Compose(_) => "a command",
            Act::Signal { .. } | Act::Crash { .. } | Act::Behave { .. } | Act::LosePower => "a fault",
            Act::EndEngine(_) | Act::RestartEngine | Act::StartEngine | Act::Edit(_) => "a change on the host",
        };
        engine.note_act(now, format!("{kind}: {}", describe(&act)));
        if matches!(act, Act::RestartEngine | Act::StartEngine) {
            engine.start_cause = engine.cause;
        }
        match act {
            Act::Command(command) => {
                let (delay, cause) = (engine.timing.draw(&command.subject(), Phase::Client), engine.cause);
                self.plan(now + delay, Next::Arrival(command, cause));
            }
            Act::Compose(command) => self.up.begin(engine, now, *command),
            Act::Signal { container, signal } => engine.signal_from_outside(now, &container, signal),
            Act::Crash { container, code, out_of_memory } => engine.crash(now, &container, code, out_of_memory),
            Act::EndEngine(signal) => engine.end(now, signal),
            Act::RestartEngine => engine.restart(now),
            Act::Behave { container, conduct } => engine.behave(now, &container, conduct.map(|conduct| *conduct)),
            Act::LosePower => engine.lose_power(now),
            Act::StartEngine => engine.start_engine(now),
            Act::Edit(paths) => engine.shelf.change_files(&paths),
        }
    }

    /// Answers can lead to requests that are answered at once.
    fn read_answers(&mut self) {
        let engine = &mut self.engine;
        while !engine.answers.is_empty() {
            for (token, answer) in std::mem::take(&mut engine.answers) {
                engine.cause = engine.causes.remove(&token).flatten();
                if !engine.answer_client(self.now, token, &answer)
                    && !self.client.answered(engine, self.now, token, &answer)
                {
                    self.up.answered(engine, self.now, token, &answer);
                }
            }
        }
    }

    /// Prepares the host for clients of its API. Call it before the first wake. Clients see
    /// [`Time::ZERO`] as the date `zero`, in nanoseconds since 1970.
    pub fn serve(&mut self, zero: u64) {
        self.engine.serve(zero);
    }

    /// Takes what a client of the API does. Everything that is due before `now` must have been
    /// woken.
    pub fn input(&mut self, now: Time, connection: Connection, input: Input) {
        (self.now, self.engine.timing.now) = (now, now);
        self.engine.input(now, connection, input);
        self.read_answers();
    }

    /// Takes what the engine has sent to the clients of its API.
    pub fn outputs(&mut self) -> Vec<(Connection, Output)> {
        self.engine.outputs()
    }

    /// Whether the engine accepts new clients.
    pub fn listener(&self) -> Listener {
        self.engine.listener()
    }

    /// Takes the messages to the registry and to other hosts.
    pub fn messages(&mut self) -> Vec<Message> {
        std::mem::take(&mut self.engine.shelf.messages)
    }

    /// Ends the transfer that a [`Message::Transfer`] with this number asked for.
    pub fn transferred(&mut self, now: Time, number: u64, result: Result<Transferred, TransferError>) {
        (self.now, self.engine.timing.now) = (now, now);
        self.engine.transferred(now, number, result);
        self.read_answers();
    }

    /// Answers the [`Message::Login`] with this number.
    pub fn logged_in(&mut self, number: u64, result: Result<(), TransferError>) {
        self.engine.logged_in(number, result);
    }

    /// Adds a file that a command wrote on another host.
    pub fn add_archive(&mut self, path: &str, archive: Archive) {
        self.engine.shelf.add_archive(path, archive);
    }

    /// Whether the engine starts or ends, works on images, or runs a command of Docker Compose.
    pub fn is_working(&self) -> bool {
        matches!(self.engine.power, Power::Starting | Power::Ending)
            || self.engine.shelf.deadline().min(self.up.deadline()) < Time::NEVER
    }

    /// The containers that exist, with their states.
    pub fn states(&self) -> impl Iterator<Item = (&Name, &ContainerState)> {
        self.engine.containers().map(|container| (&container.spec.name, &container.state))
    }

    /// What has happened so far.
    pub fn facts(&self) -> &[HostFact] {
        &self.engine.facts
    }

    /// A copy of the record so far.
    pub fn snapshot(&self) -> HostRecord {
        self.record(self.engine.facts.clone(), self.engine.story.clone())
    }

    /// The published TCP ports of the running containers.
    pub fn published(&self) -> Vec<Published> {
        self.engine.published()
    }

    /// The reply to a request at a published port.
    pub fn visit(&self, now: Time, port: u16, request: &Request) -> Reply {
        self.engine.visit(now, port, request)
    }

    pub fn finish(mut self) -> HostRecord {
        let (facts, story) = (std::mem::take(&mut self.engine.facts), std::mem::take(&mut self.engine.story));
        self.record(facts, story)
    }

    fn record(&self, facts: Vec<HostFact>, story: Story) -> HostRecord {
        let containers = self.engine.containers().map(|container| {
            let state = container.shown.clone().unwrap_or_else(|| container.state.clone());
            (container.spec.name.clone(), state)
        });
        let tags = self.engine.shelf.changes.clone();
        HostRecord { containers: containers.collect(), up: self.up.result(), facts, story, tags }
    }
}
