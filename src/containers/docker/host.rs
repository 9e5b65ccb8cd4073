//! A whole Docker host: containers that `docker compose up` creates and starts, and commands at
//! given times.
//!
//! ```ignore
//! let program = Program::Behaviour(Behaviour::default());
//! let mut web = ContainerSpec::new("shop-web-1", "nginx", program);
//! web.restart = RestartPolicy::Always;
//! let plan = HostPlan {
//!     services: vec![
//!         Service { name: Name::new("db"), containers: vec![db], ..Service::default() },
//!         Service {
//!             name: Name::new("web"),
//!             containers: vec![web],
//!             depends_on: vec![Dependency::new("db", Condition::Healthy)],
//!             ..Service::default()
//!         },
//!     ],
//!     acts: vec![(Time::from_secs(30), Act::parse("docker kill shop-db-1", version)?)],
//!     until: Time::from_secs(120),
//!     ..HostPlan::default()
//! };
//! let played = play(&plan);
//! ```
//!
//! Time starts at `Time::ZERO`, when `up` begins. [`HostRecord::facts`] has everything that
//! happened in order of time; [`HostRecord::containers`] has the state of each container at the
//! end. Equal plans give equal records.

use std::collections::BTreeMap;

use clustersim_base::random::Seed;
use clustersim_base::{Duration, Name, SortedMap, Time};
use serde::{Deserialize, Serialize};

use super::client::Client;
use super::command::{Command, Refusal};
use super::engine::Engine;
use super::program::Behaviour;
use super::signal::Signal;
use super::spec::{DockerVersion, Image};
use super::state::{ContainerState, EngineEvent};
use super::story::{NoteId, Story};
use super::timing::{Calibration, Measured, Phase};
use super::up::{ComposeCommand, Up};
pub use super::up::{Dependency, Service};

/// What to play.
#[derive(Clone, Debug, PartialEq)]
pub struct HostPlan {
    pub version: DockerVersion,
    pub seed: Seed,
    pub machine: Machine,
    /// The services that `up` creates and starts, in the order of the file.
    pub services: Vec<Service>,
    /// Commands and acts from outside the engine, in order of time.
    pub acts: Vec<(Time, Act)>,
    /// What is known about images. Others exist, and their software is unknown: it runs on.
    pub images: SortedMap<String, Image>,
    /// The behaviour of containers that commands create, by name.
    pub behaviours: BTreeMap<Name, Behaviour>,
    /// Measured times, for repeating a real run. Usually empty.
    pub measured: Measured,
    /// The latencies of a user's host, instead of the recorded ones.
    pub calibration: Option<Calibration>,
    /// The end of the run.
    pub until: Time,
}

impl Default for HostPlan {
    fn default() -> HostPlan {
        HostPlan {
            version: DockerVersion::default(),
            seed: Seed(1),
            machine: Machine::default(),
            services: Vec::new(),
            acts: Vec::new(),
            images: SortedMap::new(),
            behaviours: BTreeMap::new(),
            measured: Measured::new(),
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
    /// The engine gets a signal: TERM ends it in order, KILL at once.
    EndEngine(Signal),
    /// `systemctl restart docker`.
    RestartEngine,
    /// Also the boot of the machine after [`Act::LosePower`].
    StartEngine,
    /// The machine loses power: the engine and all processes are gone.
    LosePower,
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
        Act::EndEngine(signal) => format!("the engine gets the signal {signal}"),
        Act::RestartEngine => "the engine is restarted".to_owned(),
        Act::StartEngine => "the engine is started".to_owned(),
        Act::LosePower => "the host loses power".to_owned(),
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

/// Simulates a host from `Time::ZERO` to the end of the plan.
pub fn play(plan: &HostPlan) -> HostRecord {
    let mut engine = Engine::new(plan);
    let (mut client, mut up) = (Client::default(), Up::new(&plan.services, &mut engine));
    let mut next: SortedMap<(Time, usize), Next> = SortedMap::new();
    for (at, act) in &plan.acts {
        next.insert((*at, next.len()), Next::Act(act.clone()));
    }
    let mut count = next.len();
    up.go_on(&mut engine, Time::ZERO);
    let mut now = Time::ZERO;
    loop {
        // Answers can lead to requests that are answered at once.
        while !engine.answers.is_empty() {
            for (token, answer) in std::mem::take(&mut engine.answers) {
                engine.cause = engine.causes.remove(&token).flatten();
                if !client.answered(&mut engine, now, token, &answer) {
                    up.answered(&mut engine, now, token, &answer);
                }
            }
        }
        let planned = next.first_key_value().map_or(Time::NEVER, |((at, _), _)| *at);
        now = engine.deadline().min(up.deadline()).min(planned).max(now);
        if now > plan.until || now == Time::NEVER || engine.is_overrun(now, plan.until) {
            break;
        }
        engine.wake(now);
        if up.deadline() <= now {
            up.look(&mut engine, now);
        }
        while let Some((_, due)) = next.pop_first_if(|(at, _), _| *at <= now) {
            match &due {
                Next::Arrival(_, cause) => engine.cause = *cause,
                Next::Act(act) => {
                    let kind = match act {
                        Act::Command(_) | Act::Compose(_) => "a command",
                        Act::Signal { .. } | Act::Crash { .. } | Act::LosePower => "a fault",
                        Act::EndEngine(_) | Act::RestartEngine | Act::StartEngine => "a change on the host",
                    };
                    engine.note_act(now, format!("{kind}: {}", describe(act)));
                    if matches!(act, Act::RestartEngine | Act::StartEngine) {
                        engine.start_cause = engine.cause;
                    }
                }
            }
            match due {
                Next::Arrival(command, _) => client.begin(&mut engine, now, *command),
                Next::Act(Act::Command(command)) => {
                    let delay = engine.timing.draw(&command.subject(), Phase::Client);
                    next.insert((now + delay, count), Next::Arrival(command, engine.cause));
                    count += 1;
                }
                Next::Act(Act::Compose(command)) => up.begin(&mut engine, now, *command),
                Next::Act(Act::Signal { container, signal }) => engine.signal_from_outside(now, &container, signal),
                Next::Act(Act::Crash { container, code, out_of_memory }) => {
                    engine.crash(now, &container, code, out_of_memory);
                }
                Next::Act(Act::EndEngine(signal)) => engine.end(now, signal),
                Next::Act(Act::RestartEngine) => engine.restart(now),
                Next::Act(Act::LosePower) => engine.lose_power(now),
                Next::Act(Act::StartEngine) => engine.start_engine(now),
            }
        }
    }
    let containers = engine.containers().map(|container| {
        let state = container.shown.clone().unwrap_or_else(|| container.state.clone());
        (container.spec.name.clone(), state)
    });
    HostRecord { containers: containers.collect(), up: up.finish(), facts: engine.facts, story: engine.story }
}
