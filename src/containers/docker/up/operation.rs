//! One command of Docker Compose while it runs.
//!
//! A command is a list of passes over the services, such as "create" and then "start". In a pass, a
//! service has its turn when those before it are done. The first error ends the command; requests
//! that were sent go on.

use std::collections::VecDeque;

use clustersim_base::{Duration, Name, SortedMap, SortedSet, Time};

use super::command::{Column, ComposeCommand, ComposeVerb, Recreates};
use super::conditions::{are_healthy, awaited, is_met};
use super::stack::{Dependency, Moment, Stack, Towards};
use crate::docker::engine::container::Container;
use crate::docker::engine::exec::Process;
use crate::docker::engine::{Answer, Api, Engine, Failure, NO_ENGINE, Power};
use crate::docker::host::{Condition, What};
use crate::docker::results::describe;
use crate::docker::spec::Grace;
use crate::docker::story::NoteId;

/// How often a condition is looked at (`waitDependencies`).
const LOOK: Duration = Duration::from_millis(500);

/// The services, and the containers that Docker Compose has created for each.
pub struct Project {
    pub stack: Stack,
    /// Indices of the engine's containers, including removed ones.
    pub containers: Vec<Vec<usize>>,
}

impl Project {
    fn existing<'e>(&self, engine: &'e Engine, service: usize) -> Vec<&'e Container> {
        self.containers[service].iter().map(|at| &engine.containers[*at]).filter(|it| !it.is_gone).collect()
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Pass {
    Create(Recreates),
    Start,
    /// `--wait`.
    Wait,
    Restart,
    Stop,
    Down,
    /// The verb's own request, for all containers at once.
    Each,
}

impl Pass {
    fn order(self) -> Towards {
        match self {
            Pass::Create(_) | Pass::Start => Towards::Dependents,
            Pass::Restart => Towards::Restarted,
            Pass::Stop | Pass::Down => Towards::Dependencies,
            Pass::Wait | Pass::Each => Towards::Nothing,
        }
    }
}

/// Things to do one after the other.
type Lane = VecDeque<Task>;

enum Task {
    Request(Name, Api),
    Fail(String),
}

/// A service in the current pass.
#[derive(Default)]
struct Progress {
    /// The number of services before it that are not done.
    before: usize,
    followers: Vec<usize>,
    /// The dependencies whose condition it still waits for.
    awaited: Vec<Dependency>,
    lanes: usize,
    is_done: bool,
}

/// How a command ended.
pub struct End {
    pub at: Time,
    pub code: i32,
    pub stderr: String,
}

pub struct Operation {
    pub command: ComposeCommand,
    pub stdout: Vec<String>,
    pub end: Option<End>,
    pub next_look: Time,
    pub cause: Option<NoteId>,
    selected: Vec<bool>,
    /// The current pass and those after it.
    passes: VecDeque<Pass>,
    services: Vec<Progress>,
    /// The number of services that are not done.
    open: usize,
    /// The services whose turn has come, and those that wait for conditions.
    ready: SortedSet<usize>,
    looking: SortedSet<usize>,
    /// The service of each open request, and the rest of its lane.
    requests: SortedMap<u64, (usize, Lane)>,
    began_pass: Time,
    /// The count of changes on the host at the last look. `None` if a new service waits.
    looked: Option<u64>,
    code: i32,
}

impl Operation {
    pub fn new(command: ComposeCommand, project: &Project, cause: Option<NoteId>) -> Operation {
        let mut passes = match command.verb {
            ComposeVerb::Up { starts: true, recreates } => vec![Pass::Create(recreates), Pass::Start],
            ComposeVerb::Up { starts: false, recreates } => vec![Pass::Create(recreates)],
            ComposeVerb::Start => vec![Pass::Start],
            ComposeVerb::Restart => vec![Pass::Restart],
            ComposeVerb::Stop => vec![Pass::Stop],
            ComposeVerb::Down => vec![Pass::Down],
            ComposeVerb::Remove { stops: true } => vec![Pass::Stop, Pass::Each],
            ComposeVerb::Remove { stops: false }
            | ComposeVerb::Kill(_)
            | ComposeVerb::Pause
            | ComposeVerb::Unpause
            | ComposeVerb::List { .. }
            | ComposeVerb::Exec { .. } => vec![Pass::Each],
        };
        if command.wait.is_some() && passes.last() == Some(&Pass::Start) {
            passes.push(Pass::Wait);
        }
        Operation {
            selected: command.selection(&project.stack),
            command,
            stdout: Vec::new(),
            end: None,
            next_look: Time::NEVER,
            cause,
            passes: passes.into(),
            services: Vec::new(),
            open: 0,
            ready: SortedSet::new(),
            looking: SortedSet::new(),
            requests: SortedMap::new(),
            began_pass: Time::ZERO,
            looked: None,
            code: 0,
        }
    }

    pub fn begin(&mut self, project: &Project, engine: &mut Engine, now: Time) {
        if engine.power != Power::On {
            return self.fail(now, NO_ENGINE.to_owned());
        }
        let mut services = project.stack.services.iter().zip(&self.selected).filter(|(_, selected)| **selected);
        if self.is_creating()
            && let Some(message) = services.find_map(|(service, _)| service.failure(Moment::Prepare))
        {
            return self.fail(now, message);
        }
        if matches!(self.command.verb, ComposeVerb::List { only: None, .. }) {
            self.stdout.push("NAME\tIMAGE\tSERVICE\tSTATUS".to_owned());
        }
        self.begin_pass(project, now);
        self.go_on(project, engine, now);
    }

    pub fn is_creating(&self) -> bool {
        self.end.is_none() && matches!(self.passes.front(), Some(Pass::Create(_)))
    }

    /// Whether the engine owes the command an answer.
    pub fn is_asking(&self) -> bool {
        !self.requests.is_empty()
    }

    /// The first service that is not done, and the dependency that it waits for, if there is one.
    pub fn waits(&self, project: &Project) -> Option<(Name, Name)> {
        let at = self.services.iter().position(|service| !service.is_done)?;
        let service = &project.stack.services[at];
        let dependency = self.services[at].awaited.first().or(service.depends_on.first());
        Some((service.name.clone(), dependency.map(|dependency| dependency.service.clone()).unwrap_or_default()))
    }

    pub fn fail(&mut self, now: Time, stderr: String) {
        self.end.get_or_insert(End { at: now, code: 1, stderr });
        self.next_look = Time::NEVER;
    }

    fn begin_pass(&mut self, project: &Project, now: Time) {
        let Some(pass) = self.passes.front() else {
            self.end = Some(End { at: now, code: self.code, stderr: String::new() });
            return;
        };
        let followers = project.stack.followers(pass.order());
        let mut before = vec![0; followers.len()];
        followers.iter().flatten().for_each(|at| before[*at] += 1);
        self.ready = (0..before.len()).filter(|at| before[*at] == 0).collect();
        let progress = |(followers, before)| Progress { before, followers, ..Progress::default() };
        self.services = followers.into_iter().zip(before).map(progress).collect();
        (self.open, self.began_pass) = (self.services.len(), now);
    }

    /// Does everything that can be done now.
    fn go_on(&mut self, project: &Project, engine: &mut Engine, now: Time) {
        while self.end.is_none() {
            if let Some(at) = self.ready.pop_first() {
                self.take_turn(project, engine, now, at);
            } else if self.open == 0 {
                self.passes.pop_front();
                self.begin_pass(project, now);
            } else {
                break;
            }
        }
    }

    fn take_turn(&mut self, project: &Project, engine: &mut Engine, now: Time, at: usize) {
        if !self.selected[at] {
            return self.done(at);
        }
        let (service, pass) = (&project.stack.services[at], self.passes[0]);
        let dependencies = self.dependencies(project, at).filter(|it| it.condition != Condition::Started);
        self.services[at].awaited = dependencies.cloned().collect();
        for Dependency { service: name, condition, .. } in &self.services[at].awaited {
            engine.fact(now, &service.name, What::Waits { dependency: name.clone(), condition: *condition });
        }
        if pass == Pass::Wait || !self.services[at].awaited.is_empty() {
            self.looking.insert(at);
            self.looked = None;
            self.next_look = self.next_look.min(now + LOOK);
        } else {
            self.work(project, engine, now, at);
        }
    }

    /// The dependencies of a service that count in the current pass.
    fn dependencies<'a>(&'a self, project: &'a Project, at: usize) -> impl Iterator<Item = &'a Dependency> {
        let pass = self.passes[0];
        project.stack.services[at].depends_on.iter().filter(move |dependency| {
            (pass == Pass::Start || pass == Pass::Restart && dependency.restart)
                && project.stack.find(&dependency.service).is_none_or(|other| self.selected[other])
        })
    }

    fn done(&mut self, at: usize) {
        self.services[at].is_done = true;
        self.open -= 1;
        for follower in std::mem::take(&mut self.services[at].followers) {
            self.services[follower].before -= 1;
            if self.services[follower].before == 0 {
                self.ready.insert(follower);
            }
        }
    }

    /// Sends the first requests for a service.
    fn work(&mut self, project: &Project, engine: &mut Engine, now: Time, at: usize) {
        let mut lanes = self.lanes(project, engine, at);
        if lanes.is_empty() {
            lanes.push(Lane::new());
        }
        self.services[at].lanes = lanes.len();
        for lane in lanes {
            self.send(project, engine, now, at, lane);
        }
    }

    /// What the current pass does with the containers of a service.
    fn lanes(&mut self, project: &Project, engine: &Engine, at: usize) -> Vec<Lane> {
        let (service, containers) = (&project.stack.services[at], project.existing(engine, at));
        let grace = self.command.grace;
        let ask = |container: &Container, api: Api| Task::Request(container.spec.name.clone(), api);
        let hook = |moment| service.failure(moment).map(Task::Fail);
        let stop = |container: &Container| {
            let hook = hook(Moment::BeforeStop).filter(|_| container.state.running);
            hook.into_iter().chain([ask(container, Api::Stop { grace, signal: None })])
        };
        let remove = |container: &Container| stop(container).chain([ask(container, Api::Remove { force: true })]);
        match self.passes[0] {
            Pass::Create(recreates) => {
                let scaled = self.command.replicas(&service.name).map(|replicas| service.scaled(replicas));
                let wanted = scaled.as_ref().unwrap_or(&service.containers);
                let is_named = self.command.services.is_empty() || self.command.services.contains(&service.name);
                let is_replaced = |container: &Container| match recreates {
                    Recreates::Never => false,
                    Recreates::Outdated => engine.has_lost_its_network(container),
                    Recreates::Named => is_named || engine.has_lost_its_network(container),
                    Recreates::All => true,
                };
                let names: SortedSet<&Name> = wanted.iter().map(|spec| &spec.name).collect();
                let (kept, old): (Vec<&Container>, Vec<&Container>) =
                    containers.iter().partition(|it| names.contains(&it.spec.name) && !is_replaced(it));
                let kept: SortedSet<&Name> = kept.iter().map(|container| &container.spec.name).collect();
                let mut lane: Lane = old.into_iter().flat_map(remove).collect();
                for spec in wanted.iter().filter(|spec| !kept.contains(&spec.name)) {
                    let create = || Task::Request(spec.name.clone(), Api::Create(Box::new(spec.clone())));
                    lane.push_back(hook(Moment::Create).unwrap_or_else(create));
                }
                vec![lane]
            }
            Pass::Start if containers.is_empty() && self.has_replicas(project, at) => {
                vec![[Task::Fail(format!("service \"{}\" has no container to start", service.name))].into()]
            }
            Pass::Start => {
                let start = |container: &&Container| {
                    hook(Moment::BeforeStart)
                        .into_iter()
                        .chain([ask(container, Api::Start)])
                        .chain(hook(Moment::AfterStart))
                };
                let stopped = containers.iter().filter(|container| !container.state.running || container.state.paused);
                vec![stopped.flat_map(start).collect()]
            }
            Pass::Restart => {
                let restart = |container: &&Container| {
                    let request = ask(container, Api::Restart { grace, signal: None });
                    hook(Moment::BeforeStop).into_iter().chain([request]).chain(hook(Moment::AfterStart)).collect()
                };
                containers.iter().map(restart).collect()
            }
            Pass::Stop => containers.iter().map(|container| stop(container).collect()).collect(),
            Pass::Down => containers.iter().map(|container| remove(container).collect()).collect(),
            Pass::Wait => Vec::new(),
            Pass::Each => self.each(&service.name, &containers).into_iter().map(|task| [task].into()).collect(),
        }
    }

    fn has_replicas(&self, project: &Project, at: usize) -> bool {
        let service = &project.stack.services[at];
        self.command.replicas(&service.name).map_or(!service.containers.is_empty(), |replicas| replicas > 0)
    }

    /// The requests of the verbs that don't follow the dependencies.
    fn each(&mut self, service: &Name, containers: &[&Container]) -> Vec<Task> {
        let to_all = |running: bool, api: Api| {
            let chosen = containers.iter().filter(|container| container.state.running == running);
            chosen.map(|container| Task::Request(container.spec.name.clone(), api.clone())).collect()
        };
        match &self.command.verb {
            ComposeVerb::Kill(signal) => to_all(true, Api::Kill(*signal)),
            ComposeVerb::Pause => to_all(true, Api::Pause),
            ComposeVerb::Unpause => to_all(true, Api::Unpause),
            ComposeVerb::Remove { .. } => to_all(false, Api::Remove { force: false }),
            ComposeVerb::Exec { words, index, detached } => {
                let process = Process { words: words.clone(), ..Process::default() };
                let exec = Api::Exec { process, detached: *detached };
                vec![match containers.iter().filter(|container| container.state.running).nth(*index) {
                    Some(container) => Task::Request(container.spec.name.clone(), exec),
                    None => Task::Fail(format!("service \"{service}\" is not running")),
                }]
            }
            ComposeVerb::List { all, only } => {
                let shown = containers.iter().filter(|container| *all || container.state.running);
                self.stdout.extend(shown.map(|Container { id, spec, state, .. }| match only {
                    Some(Column::Id) => id.clone(),
                    Some(Column::Service) => service.to_string(),
                    None => format!("{}\t{}\t{service}\t{}", spec.name, spec.image, describe(state)),
                }));
                self.stdout.dedup();
                Vec::new()
            }
            ComposeVerb::Up { .. }
            | ComposeVerb::Start
            | ComposeVerb::Restart
            | ComposeVerb::Stop
            | ComposeVerb::Down => {
                unreachable!("{} has passes of its own", self.command.line)
            }
        }
    }

    /// Sends the next request of a lane, or notes that it has ended.
    fn send(&mut self, project: &Project, engine: &mut Engine, now: Time, at: usize, mut lane: Lane) {
        if self.end.is_some() {
            return;
        }
        match lane.pop_front() {
            Some(Task::Fail(message)) => self.fail(now, message),
            Some(Task::Request(name, api)) => {
                let token = engine.number();
                let waited = self.dependencies(project, at).map(|it| awaited(&it.service, it.condition));
                let waited: Vec<String> = waited.collect();
                engine.cause = self.cause;
                if !waited.is_empty() {
                    let text = format!("had waited for {}", waited.join(", and for "));
                    engine.cause = engine.story.add(now, name.clone(), text, self.cause);
                }
                self.requests.insert(token, (at, lane));
                engine.request(now, token, &name, api);
            }
            None => {
                self.services[at].lanes -= 1;
                if self.services[at].lanes == 0 {
                    self.done(at);
                }
            }
        }
    }

    /// Takes an answer. Returns false if the request was not one of this command.
    pub fn answered(
        &mut self,
        project: &mut Project,
        engine: &mut Engine,
        (now, token): (Time, u64),
        answer: &Result<Answer, Failure>,
    ) -> bool {
        let Some((at, lane)) = self.requests.remove(&token) else { return false };
        match answer {
            Err(failure) => self.fail(now, failure.message()),
            Ok(Answer::Id(id)) => {
                let Some(container) = engine.containers.iter().rposition(|it| it.id == *id) else { return true };
                project.containers[at].push(container);
                let name = engine.containers[container].spec.name.clone();
                engine.story.services.insert(name, project.stack.services[at].name.clone());
            }
            Ok(Answer::Exec { code, output }) => {
                self.code = *code;
                self.stdout.extend(output.lines().map(str::to_owned));
            }
            Ok(Answer::Done | Answer::Code(_)) => {}
        }
        self.send(project, engine, now, at, lane);
        self.go_on(project, engine, now);
        true
    }

    /// Looks at the conditions that services wait for.
    pub fn look(&mut self, project: &Project, engine: &mut Engine, now: Time) {
        self.next_look = Time::NEVER;
        let is_late = matches!(self.command.wait, Some(Grace::For(limit)) if now.since(self.began_pass) >= limit);
        let has_changed = self.looked.replace(engine.directory.changes) != self.looked;
        let looking = if has_changed || is_late { self.looking.clone() } else { SortedSet::new() };
        engine.pace.steps += looking.len() as u64 / 4;
        for at in looking {
            let is_over = match self.passes[0] {
                Pass::Wait => self.is_up(project, engine, now, at),
                Pass::Create(_) | Pass::Start | Pass::Restart | Pass::Stop | Pass::Down | Pass::Each => {
                    self.has_dependencies(project, engine, now, at)
                }
            };
            match is_over {
                Ok(false) => {}
                Ok(true) => {
                    self.looking.remove(&at);
                    self.work(project, engine, now, at);
                }
                Err(message) => return self.fail(now, message),
            }
        }
        self.go_on(project, engine, now);
        if self.end.is_none() && !self.looking.is_empty() {
            self.next_look = self.next_look.min(now + LOOK);
        }
    }

    /// Whether all dependencies of a service have met their conditions, or are given up.
    fn has_dependencies(
        &mut self,
        project: &Project,
        engine: &mut Engine,
        now: Time,
        at: usize,
    ) -> Result<bool, String> {
        let name = &project.stack.services[at].name;
        let mut next = 0;
        while let Some(dependency) = self.services[at].awaited.get(next) {
            let other = project.stack.find(&dependency.service).filter(|other| self.has_replicas(project, *other));
            let is_over = other.map_or(Ok(true), |other| match project.existing(engine, other).as_slice() {
                [] => Err(format!("{name} is missing dependency {}", dependency.service)),
                containers => is_met(&dependency.service, containers, dependency.condition),
            });
            match is_over {
                Ok(false) => {
                    next += 1;
                    continue;
                }
                Ok(true) => {}
                Err(message) if dependency.required => return Err(message),
                Err(reason) => engine.fact(now, name, What::Skips { dependency: dependency.service.clone(), reason }),
            }
            self.services[at].awaited.remove(next);
        }
        Ok(self.services[at].awaited.is_empty())
    }

    /// `--wait`: whether a service runs or is healthy, or has completed if another waits for that.
    fn is_up(&self, project: &Project, engine: &Engine, now: Time, at: usize) -> Result<bool, String> {
        let (name, containers) = (&project.stack.services[at].name, project.existing(engine, at));
        let is_up = match project.stack.is_awaited_job(at) {
            true => is_met(name, &containers, Condition::CompletedSuccessfully)?,
            false => are_healthy(&containers, true)?,
        };
        match self.command.wait {
            Some(Grace::For(limit)) if !is_up && now.since(self.began_pass) >= limit => {
                Err(format!("application not healthy after {}s", limit.as_secs()))
            }
            Some(Grace::For(_) | Grace::Forever) | None => Ok(is_up),
        }
    }
}
