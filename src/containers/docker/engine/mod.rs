//! Docker Engine as a state machine without I/O: requests of its API come in, facts and answers go
//! out, and it says when it next has something to do.
//!
//! An operation on a container is a list of steps ([`steps`]). Steps that change the
//! container hold its lock, as in moby; other operations wait for it. So a `stop` during a start
//! takes effect when the start is complete.

pub(super) mod changing;
pub(super) mod checks;
pub mod container;
pub mod daemon;
pub(super) mod ending;
pub mod endpoints;
pub mod exec;
pub mod health;
pub(super) mod inspect;
pub(super) mod memory;
pub(super) mod network;
pub mod pace;
pub mod questions;
pub mod resources;
pub(super) mod served_commands;
mod servers;
pub(super) mod starting;
pub mod steps;
pub(super) mod subnets;
pub mod timing;

use std::collections::BTreeMap;
use std::collections::VecDeque;

use clustersim_base::random::Seed;
use clustersim_base::{Name, SortedMap, SortedSet, Time};

use clustersim_objects::images::is_bare;

use super::api::{Connection, Due, Served};
use super::client::Printed;
use super::host::{HostFact, HostPlan, Machine, What};
use super::images::HostImages;
use super::images::written::visible;
use super::launch::check_anywhere;
use super::program::{Conduct, Program};
use super::signal::Signal;
use super::spec::{ContainerSpec, DockerVersion, Grace, Image, RestartPolicy};
use super::state::{EngineEvent, EventKind};
use super::story::{FailedCommand, NoteId, Story};
use crate::docker::program::BehaviourRun;
use crate::shell::rehearsal::Rehearsal;
use crate::shell::sandbox::{FIRST, Notice};
use crate::shell::survey::Survey;
use container::Container;
use endpoints::Leases;
use exec::{Exec, Process};
use network::Directory;
use pace::Pace;
use resources::Resources;
use steps::Step;
use subnets::Network;
use timing::{Phase, Timing};

/// What the client says if no engine answers.
pub const NO_ENGINE: &str =
    "Cannot connect to the Docker daemon at unix:///var/run/docker.sock. Is the docker daemon running?";

/// The lines of each container that a record keeps.
const LINES: u32 = 10_000;

/// A request of the engine's API.
#[derive(Clone, Debug)]
pub enum Api {
    Create(Box<ContainerSpec>),
    Attach,
    Start,
    Stop { grace: Option<Grace>, signal: Option<Signal> },
    Restart { grace: Option<Grace>, signal: Option<Signal> },
    Kill(Signal),
    Pause,
    Unpause,
    Remove { force: bool },
    Rename(Name),
    Update { restart: Option<RestartPolicy>, resources: Box<Resources> },
    Network { network: Name, connects: bool },
    Wait,
    Exec { process: Process, detached: bool },
}

/// A successful answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    Done,
    Id(String),
    /// The exit code of a container.
    Code(i32),
    /// The exit code of a process that was started in a container, and what it printed.
    Exec {
        code: i32,
        output: String,
    },
}

/// An error of the API.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    pub text: String,
    pub kind: FailureKind,
    /// The status of the answer in HTTP.
    pub status: u16,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FailureKind {
    /// No engine answers.
    NoEngine,
    /// There is no container with this name.
    NoContainer,
    /// The container exists, but it could not be started. Has Docker's exit code.
    Start(i32),
    /// The path of its command leads through a file. The container has 127, and the client 125.
    NotAFolder,
    Other,
}

impl Failure {
    pub fn new(text: impl Into<String>) -> Failure {
        Failure { text: text.into(), kind: FailureKind::Other, status: 500 }
    }

    /// The request itself is wrong.
    pub fn invalid(text: impl Into<String>) -> Failure {
        Failure::new(text).with_status(400)
    }

    /// The state of a container does not allow the request.
    pub fn conflict(text: impl Into<String>) -> Failure {
        Failure::new(text).with_status(409)
    }

    pub fn with_status(self, status: u16) -> Failure {
        Failure { status, ..self }
    }

    pub fn start(code: i32, text: impl Into<String>) -> Failure {
        Failure { kind: FailureKind::Start(code), ..Failure::new(text) }
    }

    pub fn no_engine() -> Failure {
        Failure { kind: FailureKind::NoEngine, ..Failure::new(NO_ENGINE) }
    }

    /// The error as a client prints it.
    pub fn message(&self) -> String {
        let origin = if self.kind == FailureKind::NoEngine { "" } else { "Error response from daemon: " };
        format!("{origin}{}", self.text)
    }

    pub fn no_container(name: &Name) -> Failure {
        Failure { text: format!("No such container: {name}"), kind: FailureKind::NoContainer, status: 404 }
    }
}

/// An operation on a container.
#[derive(Debug)]
pub(super) struct Request {
    pub at: usize,
    pub steps: VecDeque<Step>,
    /// The client's number for it. `None`: the engine wanted it.
    token: Option<u64>,
    /// Counts how often the request went on, so that a late timer is ignored.
    pub turn: u32,
    pub cause: Option<NoteId>,
}

/// Something that is due at a time.
#[derive(Debug)]
pub(super) enum Timer {
    Created {
        token: u64,
        spec: Box<ContainerSpec>,
    },
    Advance {
        request: u64,
        turn: u32,
    },
    /// The engine learns that a container's process 1 has ended.
    Exit {
        at: usize,
        run: u32,
    },
    /// The engine learns that the kernel killed a process of the run after this many exits.
    OutOfMemory {
        at: usize,
        exits: u32,
    },
    Restart {
        at: usize,
        plan: u32,
    },
    Probe {
        at: usize,
        generation: u32,
    },
    ProbeTimeout {
        exec: u64,
    },
    ExecReady {
        exec: u64,
    },
    ExecEnded {
        exec: u64,
        code: i32,
    },
    /// A program that others need is ready.
    Presence {
        at: usize,
    },
    Restore,
    Ready,
    /// The answer to a client of the API goes on.
    Client(Connection, Due),
}

/// Whether the engine itself runs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Power {
    On,
    /// Stops the containers.
    Ending,
    Off,
    /// Reads what is there and starts containers, and does not answer yet.
    Starting,
}

pub struct Engine {
    pub(super) version: DockerVersion,
    pub(super) machine: Machine,
    pub(super) images: SortedMap<String, Image>,
    pub(super) shelf: HostImages,
    behaviours: BTreeMap<Name, Conduct>,
    pub(super) containers: Vec<Container>,
    pub(super) requests: SortedMap<u64, Request>,
    pub(super) execs: SortedMap<u64, Exec>,
    pub(super) timing: Timing,
    pub(super) power: Power,
    /// The engine ends in order to start again.
    pub(super) starts_again: bool,
    /// The networks that were created, or that a container has named.
    pub(super) networks: SortedMap<Name, Network>,
    /// The containers that are starting, and some that were.
    pub(super) starting: SortedSet<usize>,
    pub(super) directory: Directory,
    pub(super) leases: Leases,
    /// The number of ephemeral ports that it has given out.
    pub(super) ephemeral: usize,
    pub(super) pace: Pace,
    pub(super) story: Story,
    /// The cause of what the engine is doing.
    pub(super) cause: Option<NoteId>,
    /// The cause of each request whose answer the client has not read.
    pub(super) causes: SortedMap<u64, Option<NoteId>>,
    /// The cause of the engine's last start.
    pub(super) start_cause: Option<NoteId>,
    pub(super) served: Served,
    seed: Seed,
    timers: SortedMap<(Time, u64), Timer>,
    last_number: u64,
    /// What happened, in order of time.
    pub facts: Vec<HostFact>,
    /// Answers to requests, with the client's numbers.
    pub answers: Vec<(u64, Result<Answer, Failure>)>,
}

impl Engine {
    /// An engine without containers, on the machine and with the images of a plan.
    pub fn new(plan: &HostPlan) -> Engine {
        Engine {
            version: plan.version,
            machine: plan.machine,
            images: plan.images.clone(),
            shelf: HostImages::new(plan.managed.clone(), plan.name.clone()),
            behaviours: plan.behaviours.clone(),
            containers: Vec::new(),
            requests: SortedMap::new(),
            execs: SortedMap::new(),
            timing: Timing::new(plan),
            power: Power::On,
            starts_again: false,
            networks: subnets::built_in(),
            starting: SortedSet::new(),
            directory: Directory::default(),
            leases: Leases::default(),
            ephemeral: 0,
            pace: Pace::default(),
            story: Story::default(),
            cause: None,
            causes: SortedMap::new(),
            start_cause: None,
            served: Served::new(plan),
            seed: plan.seed,
            timers: SortedMap::new(),
            last_number: 0,
            facts: Vec::new(),
            answers: Vec::new(),
        }
    }

    /// Sends a request. The answer comes in [`Engine::answers`] with the same `token`.
    pub fn request(&mut self, now: Time, token: u64, container: &Name, api: Api) {
        self.causes.insert(token, self.cause);
        self.begin_sample(now);
        if self.power != Power::On {
            return self.answers.push((token, Err(Failure::no_engine())));
        }
        if let Api::Create(spec) = api {
            let Some(mut spec) = self.with_image(token, spec) else { return };
            if let Err(failure) = self.check(&mut spec) {
                return self.answers.push((token, Err(failure)));
            }
            let due = now + self.timing.draw(&spec.name, Phase::Create);
            return self.at(due, Timer::Created { token, spec });
        }
        let Some(at) = self.find(container) else {
            return self.answers.push((token, Err(Failure::no_container(container))));
        };
        self.begin(now, at, Some(token), Step::of_request(api));
    }

    /// When the engine or a process next has something to do.
    pub fn deadline(&self) -> Time {
        let timers = self.timers.first_key_value().map_or(Time::NEVER, |((at, _), _)| *at);
        self.next_process().min(timers).min(self.shelf.deadline())
    }

    /// Does everything that is due at `now`.
    pub fn wake(&mut self, now: Time) {
        self.timing.now = now;
        self.wake_processes(now);
        while let Some((_, timer)) = self.timers.pop_first_if(|(at, _), _| *at <= now) {
            self.fire(now, timer);
        }
        self.wake_image_jobs(now);
        self.end_if_idle(now);
    }

    fn fire(&mut self, now: Time, timer: Timer) {
        self.cause = None;
        match timer {
            Timer::Created { token, spec } => {
                self.cause = self.causes.get(&token).copied().flatten();
                let answer = self.create(now, *spec);
                self.answers.push((token, answer));
            }
            Timer::Advance { request, turn } => self.advance_turn(now, request, turn),
            Timer::Exit { at, run } => {
                if self.containers[at].runs == run && self.containers[at].ended.is_some() {
                    self.begin(now, at, None, [Step::HandleExit]);
                }
            }
            Timer::OutOfMemory { at, exits } => self.learn_out_of_memory(now, at, exits),
            Timer::Restart { at, plan } => {
                if self.containers[at].restart_plan == plan && self.containers[at].state.restarting {
                    self.cause = self.containers[at].trail.restart;
                    self.begin(now, at, None, [Step::Start { by_hand: false }]);
                }
            }
            Timer::Probe { at, generation } => self.probe(now, at, generation),
            Timer::ProbeTimeout { exec } => self.probe_timed_out(now, exec),
            Timer::ExecReady { exec } => self.exec_ready(now, exec),
            Timer::ExecEnded { exec, code } => self.exec_ended(now, exec, code),
            Timer::Presence { at } => self.update_needs(now, at),
            Timer::Restore => self.restore(now),
            Timer::Ready => self.become_ready(now),
            Timer::Client(connection, due) => self.continue_answer(now, connection, due),
        }
    }

    pub(super) fn at(&mut self, due: Time, timer: Timer) {
        let number = self.number();
        self.timers.insert((due, number), timer);
    }

    /// Drops everything that the engine had planned or was doing, when it ends.
    pub(super) fn forget_plans(&mut self) {
        self.timers.clear();
        self.execs.clear();
        for (_, request) in std::mem::take(&mut self.requests) {
            self.answers.extend(request.token.map(|token| (token, Err(Failure::no_engine()))));
        }
    }

    pub(super) fn number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }

    pub(super) fn find(&self, name: &str) -> Option<usize> {
        let name = name.strip_prefix('/').unwrap_or(name);
        let by_name = |at: &usize| !self.containers[*at].is_gone && self.containers[*at].spec.name == *name;
        let is_id = name.len() >= 12 && name.bytes().all(|digit| digit.is_ascii_hexdigit());
        self.named(name).find(by_name).or_else(|| self.with_id(name).next().filter(|_| is_id))
    }

    /// Whether the scenario describes what the container with this name does.
    pub(super) fn is_described(&self, name: &Name) -> bool {
        self.behaviours.contains_key(name)
    }

    /// 64 hexadecimal digits that depend on the seed and on this text.
    pub(super) fn new_id(&self, purpose: &str) -> String {
        let mut stream = self.seed.stream(&format!("docker/id/{purpose}"));
        (0..4).map(|_| format!("{:016x}", stream.next_u64())).collect()
    }

    /// Containers that exist, in the order of their creation.
    pub fn containers(&self) -> impl Iterator<Item = &Container> {
        self.containers.iter().filter(|container| !container.is_gone)
    }

    pub(super) fn begin(&mut self, now: Time, at: usize, token: Option<u64>, steps: impl Into<VecDeque<Step>>) {
        let request = self.number();
        self.requests.insert(request, Request { at, steps: steps.into(), token, turn: 0, cause: self.cause });
        self.advance(now, request);
    }

    /// A signal to a container's process 1 that does not come through the engine.
    pub fn signal_from_outside(&mut self, now: Time, container: &Name, signal: Signal) {
        if let Some(at) = self.find(container) {
            self.containers[at].trail.signal = self.cause;
            self.containers[at].sandbox.signal(now, FIRST, signal);
            self.read_notices(now, at);
        }
    }

    /// Ends process 1 of a container, as a crash does.
    pub fn crash(&mut self, now: Time, container: &Name, code: i32, out_of_memory: bool) {
        if let Some(at) = self.find(container) {
            self.containers[at].trail.signal = self.cause;
            self.containers[at].sandbox.crash(code, out_of_memory);
            self.read_notices(now, at);
        }
    }

    /// Gives the containers with this name or alias a behaviour, also later ones with the name.
    /// `None` takes it back. Unknown software follows at once, and a simulated command from its
    /// next start.
    pub fn behave(&mut self, now: Time, name: &Name, conduct: Option<Conduct>) {
        for at in Vec::from_iter(self.named(name).filter(|at| !self.containers[*at].is_gone)) {
            let container = &mut self.containers[at];
            let own = container.own_program.get_or_insert_with(|| container.spec.program.clone());
            container.spec.program =
                conduct.as_ref().map_or(own.clone(), |conduct| Program::Behaviour(conduct.behaviour(None)));
            if let Program::Behaviour(behaviour) = &container.spec.program {
                let run = BehaviourRun::new(now, behaviour, 0, container.spec.stop_signal);
                let ready = run.ready_at();
                container.sandbox.replace_behaviour(run);
                self.at(ready, Timer::Presence { at });
                self.schedule(at);
                self.update_needs(now, at);
            }
        }
        self.behaviours.remove(name);
        self.behaviours.extend(conduct.map(|conduct| (name.clone(), conduct)));
    }

    /// Ends a request and answers its client.
    pub(super) fn finish(&mut self, request: u64, answer: Result<Answer, Failure>) {
        if let Some(token) = self.requests.remove(&request).and_then(|request| request.token) {
            self.answers.push((token, answer));
        }
    }

    pub(super) fn fact(&mut self, at: Time, subject: &Name, what: What) {
        self.facts.push(HostFact { at, subject: subject.clone(), what });
    }

    /// Records that a command has returned.
    pub(super) fn answer(&mut self, now: Time, command: String, printed: Printed) {
        let Printed { code, stdout, stderr, error } = printed;
        if code != 0 {
            let reason = error.as_deref().and_then(|error| error.lines().next()).unwrap_or_default().to_owned();
            self.story.failures.push(FailedCommand {
                at: now,
                host: Name::default(),
                command: command.clone(),
                reason,
            });
        }
        let (stdout, stderr) = (stdout.join("\n"), stderr.join("\n"));
        self.fact(now, &Name::default(), What::Answer { command, code, stdout, stderr });
    }

    pub(super) fn add_event(
        &mut self,
        now: Time,
        at: usize,
        kind: EventKind,
        action: &str,
        attributes: &[(&str, String)],
    ) {
        let attributes = attributes.iter().map(|(name, value)| (Name::new(name), value.clone())).collect();
        let event = EngineEvent { kind, action: action.to_owned(), attributes };
        let name = self.containers[at].spec.name.clone();
        self.publish_of_container(now, at, &event);
        self.fact(now, &name, What::Event(event));
    }

    pub(super) fn event(&mut self, now: Time, at: usize, action: &str, attributes: &[(&str, String)]) {
        self.add_event(now, at, EventKind::Container, action, attributes);
    }

    /// Reports `connect` or `disconnect` for each network of a container.
    pub(super) fn network_events(&mut self, now: Time, at: usize, action: &str) {
        let networks = self.containers[at].networks.clone();
        for network in networks.iter().filter(|network| !network.starts_with("container:")) {
            self.add_event(now, at, EventKind::Network, action, &[("network", network.to_string())]);
        }
    }

    /// Reports what `docker inspect` shows now, if that is new.
    pub(super) fn show(&mut self, now: Time, at: usize) {
        let container = &mut self.containers[at];
        if container.locked {
            return;
        }
        container.state.status = container.status();
        if container.shown.as_ref() != Some(&container.state) {
            container.shown = Some(container.state.clone());
            let (name, state) = (container.spec.name.clone(), container.state.clone());
            self.fact(now, &name, What::State(Some(state)));
            self.update_needs(now, at);
        }
    }

    /// Acts on what the processes of a container did.
    pub(super) fn read_notices(&mut self, now: Time, at: usize) {
        self.schedule(at);
        self.share_files(at);
        let name = self.containers[at].spec.name.clone();
        let mut questions = Vec::new();
        for notice in std::mem::take(&mut self.containers[at].sandbox.notices) {
            match notice {
                Notice::Printed { process: FIRST, line } => {
                    self.serve_line(now, at, &line);
                    self.containers[at].printed = self.containers[at].printed.saturating_add(1);
                    match self.containers[at].printed {
                        ..LINES => self.fact(now, &name, What::Output(visible(line))),
                        LINES => self.fact(now, &name, What::Output("(more lines are not kept)".to_owned())),
                        _ => {}
                    }
                }
                Notice::Printed { process, line } => self.exec_printed(at, process, &visible(line)),
                Notice::Wrote { process, stream, text } => self.serve_output(now, at, process, stream, &visible(text)),
                // The client of an exec reads the explanation, and the record does not depend on
                // it.
                Notice::Gap { process, .. } if process != FIRST && self.served.is_on => {}
                Notice::Gap { why, .. } => self.shelf.assume(format!("in the container {name}, {why}")),
                Notice::Asks { asker, question } => questions.push((asker, question)),
                Notice::OutOfMemory { process } => self.out_of_memory(now, at, process),
                Notice::Ended { process: FIRST, code } => {
                    self.containers[at].ended = Some((code, now));
                    self.release_addresses(at);
                    self.note_exit(now, at, code);
                    let run = self.containers[at].runs;
                    if self.power != Power::Off {
                        let learnt = now + self.timing.draw(&name, Phase::Exit);
                        self.at(learnt, Timer::Exit { at, run });
                    }
                    self.update_needs(now, at);
                }
                Notice::Ended { process, code } => self.exec_process_ended(now, at, process, code),
            }
        }
        for (asker, question) in questions {
            let answer = self.answer_question(now, at, &question);
            self.containers[at].sandbox.answer(now, asker, answer);
            self.read_notices(now, at);
        }
    }

    /// Checks a new container and fills in what the image gives. The checks are in moby's order.
    fn check(&self, spec: &mut ContainerSpec) -> Result<(), Failure> {
        let known = self.images.get(&spec.image);
        if spec.name.is_empty() {
            spec.name = Name::new(&format!("container-{}", self.containers.len() + 1));
        }
        check_name(&spec.name, &spec.name)?;
        if let Program::Command(words) = &mut spec.program
            && !self.behaviours.contains_key(&spec.name)
            && spec.asked.is_none()
        {
            if words.is_empty() {
                let shell = || is_bare(&spec.image).then(|| vec!["sh".to_owned()]);
                words.extend(known.map(|image| image.command.clone()).or_else(shell).unwrap_or_default());
            }
            match known {
                Some(_) if words.is_empty() => return Err(Failure::new("No command specified")),
                Some(_) => {}
                // Its start will fail.
                None if check_anywhere(&spec.config.workdir, words).is_err() => {}
                None if spec.words.is_empty() => {
                    let words = words.clone();
                    self.choose_program(spec, &words, false);
                }
                None => {}
            }
        }
        if spec.words.is_empty() {
            spec.contents = self.contents_of(spec);
        }
        spec.config.resources.complete(spec.limits);
        spec.config.resources.check(self.machine.cpus, false).map_err(Failure::invalid)?;
        self.check_free(&spec.name)?;
        known.unwrap_or(&Image::default()).check_workdir(&spec.config.workdir).map_err(Failure::new)
    }

    /// Fails if a container has this name.
    pub(super) fn check_free(&self, name: &Name) -> Result<(), Failure> {
        let Some(other) = self.find(name) else { return Ok(()) };
        let id = &self.containers[other].id;
        Err(Failure::conflict(format!(
            "Conflict. The container name \"/{name}\" is already in use by container \"{id}\". You have to remove (or \
             rename) that container to be able to reuse that name."
        )))
    }

    fn create(&mut self, now: Time, mut spec: ContainerSpec) -> Result<Answer, Failure> {
        // Another request may have taken the name meanwhile.
        self.check(&mut spec)?;
        if let Some(conduct) = self.behaviours.get(&spec.name) {
            let context = spec.config.context();
            let end = match &spec.program {
                Program::Command(words) if Survey::within(words, &context).is_predictable() => {
                    Rehearsal::end_of(words, &context)
                }
                Program::Command(_) | Program::Behaviour(_) => None,
            };
            spec.program = Program::Behaviour(conduct.behaviour(end));
        }
        let id = self.new_id(&format!("{}/{}", self.containers.len(), spec.name));
        if spec.asked.is_none() {
            spec.networks.iter().for_each(|network| _ = self.add_network(now, network));
            self.served.label_for_compose(&mut spec, &self.story);
        }
        self.containers.push(Container::new(id.clone(), spec, self.machine.memory, now));
        let at = self.containers.len() - 1;
        self.enlist(at);
        self.event(now, at, "create", &[]);
        self.attach_image(now, at);
        self.serve_creation(now, at);
        self.note_state(now, at, "was created");
        self.show(now, at);
        Ok(Answer::Id(id))
    }
}

/// Checks the name of a container. `shown` is how the error spells it.
pub(super) fn check_name(name: &str, shown: &str) -> Result<(), Failure> {
    let valid = |letter: char| letter.is_ascii_alphanumeric() || matches!(letter, '_' | '.' | '-');
    if name.len() < 2 || !name.chars().all(valid) || name.starts_with(['_', '.', '-']) {
        let text = format!("Invalid container name ({shown}), only [a-zA-Z0-9][a-zA-Z0-9_.-] are allowed");
        return Err(Failure::invalid(text));
    }
    Ok(())
}
