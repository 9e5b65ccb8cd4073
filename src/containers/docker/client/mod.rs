//! The `docker` command line: turns a command into requests, and answers into what it prints.

pub mod command;
#[cfg(test)]
mod command_tests;
pub mod flags;
pub mod listing;
pub mod logs;
pub(crate) mod numbers;
pub mod options;
pub mod publishing;
pub mod query;
pub mod template;
pub(super) mod values;

use std::collections::VecDeque;

use clustersim_base::{Name, SortedMap, SortedSet, Time};

use super::engine::{Answer, Api, Engine, Failure, FailureKind};
use super::host::What;
use super::spec::{ContainerSpec, DockerVersion};
use super::state::Status;
use command::{Command, Verb};
use query::Query;

/// What a command prints, and its exit code.
#[derive(Debug, Default)]
pub(super) struct Printed {
    pub code: i32,
    pub stdout: Vec<String>,
    /// Errors, and the progress of pulls and builds.
    pub stderr: Vec<String>,
    /// The first error.
    pub error: Option<String>,
}

impl Printed {
    /// Adds an error, and sets the exit code to 1.
    pub fn fail(&mut self, error: impl Into<String>) {
        self.code = 1;
        self.stderr.push(error.into());
        self.error = self.error.take().or(self.stderr.last().cloned());
    }
}

/// A command that waits for answers.
#[derive(Debug)]
struct Call {
    command: Command,
    /// Containers that are still to be asked for.
    left: VecDeque<Name>,
    /// Requests without an answer.
    open: usize,
    printed: Printed,
    /// Containers that could not be started.
    not_started: Vec<String>,
    /// The requests of `docker run` that follow.
    then: VecDeque<Api>,
    /// The number of facts when the command began.
    first_fact: usize,
}

/// All commands that are running.
#[derive(Debug, Default)]
pub struct Client {
    calls: SortedMap<u64, Call>,
    /// The call and the container of each open request.
    requests: SortedMap<u64, (u64, Name)>,
}

impl Client {
    pub fn begin(&mut self, engine: &mut Engine, now: Time, command: Command) {
        let number = engine.number();
        let mut call = Call {
            left: VecDeque::new(),
            open: 0,
            printed: Printed::default(),
            not_started: Vec::new(),
            then: VecDeque::new(),
            first_fact: engine.facts.len(),
            command,
        };
        match &call.command.verb {
            Verb::Create(spec) | Verb::Run { spec, .. } => return self.create(engine, now, number, spec.clone(), call),
            Verb::Image(command) => return engine.image_command(now, &call.command.line, command),
            Verb::Query(query) => {
                call.printed = engine.query(now, query);
                if let (Query::Logs { container, follows: true, .. }, 0) = (query, call.printed.code) {
                    call.left.push_back(container.clone());
                }
            }
            Verb::CreateNetwork(network) => {
                if let Err(failure) = engine.create_network(now, network) {
                    call.fail(engine.version, &Name::default(), failure, false);
                }
            }
            Verb::Attach(container) => match engine.check_attach(container) {
                Ok(()) => (call.left, call.then) = ([container.clone()].into(), [Api::Wait].into()),
                Err(text) => call.printed.fail(text),
            },
            Verb::Start { attached, .. } => {
                call.then = if *attached { [Api::Start, Api::Wait].into() } else { VecDeque::new() };
                call.left = call.command.containers().iter().cloned().collect();
            }
            Verb::Pause(_)
            | Verb::Unpause(_)
            | Verb::Wait(_)
            | Verb::Stop { .. }
            | Verb::Restart { .. }
            | Verb::Kill { .. }
            | Verb::Remove { .. }
            | Verb::Update { .. }
            | Verb::Network { .. }
            | Verb::Rename { .. }
            | Verb::Exec { .. } => call.left = call.command.containers().iter().cloned().collect(),
        }
        self.calls.insert(number, call);
        self.go_on(engine, now, number);
    }

    fn create(&mut self, engine: &mut Engine, now: Time, number: u64, spec: Box<ContainerSpec>, mut call: Call) {
        if let Verb::Run { detached, pull, .. } = &call.command.verb {
            if !pull && !engine.images.is_empty() && !engine.images.contains_key(&spec.image) {
                let failure = Failure::new(format!("No such image: {}", spec.image));
                call.fail(engine.version, &spec.name, failure, true);
                self.calls.insert(number, call);
                return self.go_on(engine, now, number);
            }
            call.then.push_back(Api::Start);
            if !detached {
                call.then.push_front(Api::Attach);
                call.then.push_back(Api::Wait);
            }
        }
        call.open = 1;
        self.calls.insert(number, call);
        let name = spec.name.clone();
        self.send(engine, now, number, name, Api::Create(spec));
    }

    fn send(&mut self, engine: &mut Engine, now: Time, call: u64, container: Name, api: Api) {
        let token = engine.number();
        self.requests.insert(token, (call, container.clone()));
        engine.request(now, token, &container, api);
    }

    /// Sends what can be sent now, or ends the command.
    fn go_on(&mut self, engine: &mut Engine, now: Time, number: u64) {
        while let Some(call) = self.calls.get_mut(&number) {
            // These commands ask for all containers at once; the others for one after the other.
            let at_once = matches!(
                call.command.verb,
                Verb::Stop { .. } | Verb::Kill { .. } | Verb::Pause(_) | Verb::Unpause(_) | Verb::Remove { .. }
            );
            if call.open > 0 && !at_once {
                return;
            }
            let Some(container) = call.left.pop_front() else { break };
            call.open += 1;
            let Some(api) = api(&call.command.verb) else { break };
            if matches!(call.command.verb, Verb::Remove { volumes: true, .. }) {
                engine.drop_volumes_with(&container);
            }
            self.send(engine, now, number, container, api);
        }
        let Some(call) = self.calls.remove(&number) else { return };
        if call.open > 0 {
            self.calls.insert(number, call);
        } else {
            let call = call.complete(engine);
            engine.answer(now, call.command.line, call.printed);
        }
    }

    /// Takes an answer. Returns false if the request was not one of these commands.
    pub fn answered(&mut self, engine: &mut Engine, now: Time, token: u64, answer: &Result<Answer, Failure>) -> bool {
        let Some((number, container)) = self.requests.remove(&token) else { return false };
        let Some(call) = self.calls.get_mut(&number) else { return true };
        call.printed.stderr.extend(engine.shelf.pulls_printed.remove(&token).unwrap_or_default());
        let mut next = None;
        match answer {
            Ok(answer) => {
                call.succeed(&container, answer);
                next = call.then.pop_front();
            }
            Err(failure) => {
                let before_start = call.then.iter().any(|api| matches!(api, Api::Start));
                call.fail(engine.version, &container, failure.clone(), before_start);
                call.then.clear();
            }
        }
        match next {
            Some(api) => {
                // A container without a name was given one; its id is known.
                let id = call.printed.stdout.first().map(|id| Name::new(id));
                let container = if container.is_empty() { id.unwrap_or(container) } else { container };
                self.send(engine, now, number, container, api);
            }
            None => {
                call.open -= 1;
                self.go_on(engine, now, number);
            }
        }
        true
    }
}

/// The request that a command sends for each of its containers.
fn api(verb: &Verb) -> Option<Api> {
    Some(match verb {
        Verb::Attach(_) | Verb::Start { attached: true, .. } => Api::Attach,
        Verb::Start { attached: false, .. } => Api::Start,
        Verb::Stop { grace, signal, .. } => Api::Stop { grace: *grace, signal: *signal },
        Verb::Restart { grace, signal, .. } => Api::Restart { grace: *grace, signal: *signal },
        Verb::Kill { signal, .. } => Api::Kill(*signal),
        Verb::Pause(_) => Api::Pause,
        Verb::Unpause(_) => Api::Unpause,
        Verb::Remove { force, .. } => Api::Remove { force: *force },
        Verb::Rename { to, .. } => Api::Rename(to.clone()),
        Verb::Update { restart, resources, .. } => Api::Update { restart: *restart, resources: resources.clone() },
        Verb::Network { network, connects, .. } => Api::Network { network: network.clone(), connects: *connects },
        Verb::Wait(_) | Verb::Query(Query::Logs { .. }) => Api::Wait,
        Verb::Exec { process, detached, .. } => Api::Exec { process: process.clone(), detached: *detached },
        Verb::Create(_) | Verb::Run { .. } | Verb::Query(_) | Verb::CreateNetwork(_) | Verb::Image(_) => {
            return None;
        }
    })
}

impl Call {
    fn succeed(&mut self, container: &Name, answer: &Answer) {
        match (&self.command.verb, answer) {
            (_, Answer::Id(id)) => self.printed.stdout.push(id.clone()),
            (Verb::Wait(_), Answer::Code(code)) => self.printed.stdout.push(code.to_string()),
            (Verb::Exec { detached: true, .. } | Verb::Rename { .. } | Verb::Network { .. } | Verb::Query(_), _) => {}
            (_, Answer::Exec { code, output }) => {
                self.printed.code = *code;
                self.printed.stdout.extend(output.lines().map(str::to_owned));
            }
            (_, Answer::Code(code)) => self.printed.code = *code,
            (Verb::Attach(_) | Verb::Run { .. } | Verb::Start { attached: true, .. }, Answer::Done) => {}
            (_, Answer::Done) => self.printed.stdout.push(container.to_string()),
        }
    }

    /// Notes an error in the client's words. `creating`: the container of `docker run` was not
    /// made.
    fn fail(&mut self, version: DockerVersion, container: &Name, mut failure: Failure, creating: bool) {
        let (verb, printed, kind) = (&self.command.verb, &mut self.printed, failure.kind);
        if let (Verb::Restart { .. }, FailureKind::Start(_) | FailureKind::NotAFolder) = (verb, kind) {
            failure.text = format!("Cannot restart container {container}: {}", failure.text);
        }
        let (answer, is_old) = (failure.message(), version == DockerVersion::V20_10);
        match (verb, kind) {
            (Verb::Run { .. }, FailureKind::Start(code)) => {
                printed.fail(format!("docker: {answer}."));
                printed.code = if code == 128 { 125 } else { code };
            }
            (Verb::Run { .. }, _) => {
                printed.fail(format!("docker: {answer}."));
                printed.code = 125;
                let help =
                    if is_old { "See 'docker run --help'." } else { "\nRun 'docker run --help' for more information" };
                printed.stderr.extend((creating && kind != FailureKind::NotAFolder).then(|| help.to_owned()));
            }
            (Verb::Remove { force, .. }, FailureKind::NoContainer) => {
                printed.fail(if is_old { format!("Error: No such container: {container}") } else { answer });
                printed.code = i32::from(!force);
            }
            // The client looks for the container before it asks for a process in it.
            (Verb::Exec { .. }, FailureKind::NoContainer) if is_old => {
                printed.fail(format!("Error: No such container: {container}"));
            }
            (Verb::Kill { .. }, FailureKind::NoContainer) => {
                printed.fail(Failure::new(format!("Cannot kill container: {container}: {}", failure.text)).message());
            }
            (Verb::Exec { detached: false, .. }, FailureKind::Start(code)) => {
                (printed.code, printed.error) = (code, Some(failure.text.clone()));
                printed.stdout.push(failure.text);
            }
            (Verb::Rename { .. }, _) => {
                printed.fail(answer);
                printed.fail(format!("Error: failed to rename container named {container}"));
            }
            (Verb::Start { attached: false, .. }, _) => {
                self.not_started.push(container.to_string());
                printed.fail(answer);
            }
            _ => printed.fail(answer),
        }
    }

    /// Adds what the client says at the end.
    fn complete(mut self, engine: &Engine) -> Call {
        if !self.not_started.is_empty() {
            let names = std::mem::take(&mut self.not_started).join(", ");
            self.printed.stderr.push(format!("Error: failed to start containers: {names}"));
        }
        if let Verb::Stop { containers, .. } | Verb::Kill { containers, .. } | Verb::Remove { containers, .. } =
            &self.command.verb
        {
            // The client prints the results in the order of its arguments.
            let done: SortedSet<String> = std::mem::take(&mut self.printed.stdout).into_iter().collect();
            self.printed.stdout = containers.iter().map(Name::to_string).filter(|name| done.contains(name)).collect();
        }
        // A detached run prints only the id; one in the foreground prints what the container does.
        let attached = match &self.command.verb {
            Verb::Run { detached: false, spec, .. } if spec.name.is_empty() => {
                let created =
                    engine.containers.iter().rfind(|container| Some(&container.id) == self.printed.stdout.first());
                Some(created.map_or(&spec.name, |container| &container.spec.name))
            }
            Verb::Run { detached: false, spec, .. } => Some(&spec.name),
            Verb::Start { attached: true, containers } => containers.first(),
            Verb::Attach(container) | Verb::Query(Query::Logs { container, follows: true, .. }) => Some(container),
            _ => None,
        };
        if let Some(name) = attached {
            let facts = engine.facts.get(self.first_fact..).unwrap_or_default();
            let printed = facts.iter().filter(|fact| fact.subject == *name).filter_map(|fact| match &fact.what {
                What::Output(line) => Some(match &self.command.verb {
                    Verb::Query(Query::Logs { view, .. }) => view.line(fact.at, line),
                    _ => line.clone(),
                }),
                _ => None,
            });
            if !matches!(self.command.verb, Verb::Query(_)) {
                self.printed.stdout.clear();
            }
            self.printed.stdout.extend(printed);
        }
        self
    }
}

/// A status as `docker inspect` prints it.
pub fn status_word(status: Status) -> &'static str {
    match status {
        Status::Created => "created",
        Status::Running => "running",
        Status::Paused => "paused",
        Status::Restarting => "restarting",
        Status::Removing => "removing",
        Status::Exited => "exited",
        Status::Dead => "dead",
    }
}
