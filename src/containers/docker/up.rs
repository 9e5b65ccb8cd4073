//! `docker compose up -d`: creates the containers of all services, then starts them in the order of
//! their dependencies (docker/compose v2.40 `pkg/compose/convergence.go`, `dependencies.go`).
//!
//! Services that don't depend on each other start at the same time. A condition other than
//! "started" is looked at every 500 ms. The first error ends the command; what runs goes on.

use clustersim_base::{Duration, Name, SortedMap, Time};

use super::engine::{Answer, Api, Engine, Failure};
use super::host::{Condition, Dependency, Service, UpResult, What};
use super::state::{Health, Status};
use super::story::NoteId;

/// How often a condition is looked at (`waitDependencies`).
const LOOK: Duration = Duration::from_millis(500);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Stage {
    /// Waits until its dependencies have containers.
    New,
    Creating,
    /// Waits until its dependencies have started.
    Created,
    /// Looks at the conditions of its dependencies.
    Looking,
    Starting,
    Started,
}

struct Progress {
    service: Service,
    stage: Stage,
    /// The next container to create or start.
    next: usize,
    /// Dependencies whose condition is met, or that are given up.
    settled: Vec<Name>,
}

/// The command while it runs.
pub struct Up {
    services: Vec<Progress>,
    requests: SortedMap<u64, usize>,
    next_look: Time,
    cause: Option<NoteId>,
    pub result: Option<UpResult>,
}

impl Up {
    pub fn new(services: &[Service], engine: &mut Engine) -> Up {
        for service in services {
            engine
                .story
                .services
                .extend(service.containers.iter().map(|spec| (spec.name.clone(), service.name.clone())));
        }
        if !services.is_empty() {
            engine.note_act(Time::ZERO, "a command: docker compose up".to_owned());
        }
        let begin =
            |service: &Service| Progress { service: service.clone(), stage: Stage::New, next: 0, settled: Vec::new() };
        Up {
            services: services.iter().map(begin).collect(),
            requests: SortedMap::new(),
            next_look: Time::NEVER,
            cause: engine.cause,
            result: None,
        }
    }

    /// When the conditions are looked at next.
    pub fn deadline(&self) -> Time {
        if self.result.is_some() { Time::NEVER } else { self.next_look }
    }

    /// True if all dependencies of a service have reached a stage. Missing services don't count.
    fn all(&self, at: usize, stages: &[Stage]) -> bool {
        self.services[at].service.depends_on.iter().all(|dependency| {
            let found = self.services.iter().find(|other| other.service.name == dependency.service);
            found.is_none_or(|other| stages.contains(&other.stage))
        })
    }

    /// Does everything that can be done now.
    pub fn go_on(&mut self, engine: &mut Engine, now: Time) {
        if self.result.is_some() {
            return;
        }
        for at in 0..self.services.len() {
            let has_containers = [Stage::Created, Stage::Looking, Stage::Starting, Stage::Started];
            if self.services[at].stage == Stage::New && self.all(at, &has_containers) {
                self.services[at].stage = Stage::Creating;
                self.send(engine, now, at);
            }
        }
        if self.services.iter().any(|service| matches!(service.stage, Stage::New | Stage::Creating)) {
            return;
        }
        for at in 0..self.services.len() {
            if self.services[at].stage == Stage::Created && self.all(at, &[Stage::Started]) {
                self.begin_looking(engine, now, at);
            }
        }
        if self.result.is_none() && self.services.iter().all(|service| service.stage == Stage::Started) {
            self.result = Some(UpResult::Started(now));
        }
    }

    fn begin_looking(&mut self, engine: &mut Engine, now: Time, at: usize) {
        let service = &self.services[at].service;
        let mut waits = false;
        for Dependency { service: name, condition, .. } in &service.depends_on {
            if *condition != Condition::Started {
                waits = true;
                let what = What::Waits { dependency: name.clone(), condition: *condition };
                engine.fact(now, &service.name, what);
            }
        }
        if waits {
            self.services[at].stage = Stage::Looking;
            self.next_look = self.next_look.min(now + LOOK);
        } else {
            self.services[at].stage = Stage::Starting;
            self.services[at].next = 0;
            self.send(engine, now, at);
        }
    }

    /// Asks for the next container of a service, or notes that all are there.
    fn send(&mut self, engine: &mut Engine, now: Time, at: usize) {
        let progress = &mut self.services[at];
        let Some(spec) = progress.service.containers.get(progress.next).cloned() else {
            progress.stage = if progress.stage == Stage::Creating { Stage::Created } else { Stage::Started };
            progress.next = 0;
            return self.go_on(engine, now);
        };
        progress.next += 1;
        let (name, token) = (spec.name.clone(), engine.number());
        let api = if progress.stage == Stage::Creating { Api::Create(Box::new(spec)) } else { Api::Start };
        let waited: Vec<String> = progress.service.depends_on.iter().map(awaited).collect();
        engine.cause = self.cause;
        if progress.stage == Stage::Starting && !waited.is_empty() {
            engine.cause = engine.story.add(
                now,
                name.clone(),
                format!("had waited for {}", waited.join(", and for ")),
                self.cause,
            );
        }
        self.requests.insert(token, at);
        engine.request(now, token, &name, api);
    }

    /// Takes an answer. Returns false if the request was not one of this command.
    pub fn answered(&mut self, engine: &mut Engine, now: Time, token: u64, answer: &Result<Answer, Failure>) -> bool {
        let Some(at) = self.requests.remove(&token) else { return false };
        match answer {
            Err(failure) => self.fail(now, format!("Error response from daemon: {}", failure.text)),
            Ok(_) if self.result.is_none() => self.send(engine, now, at),
            Ok(_) => {}
        }
        true
    }

    fn fail(&mut self, now: Time, message: String) {
        self.result.get_or_insert(UpResult::Failed { at: now, message });
    }

    /// Looks at the conditions that services wait for.
    pub fn look(&mut self, engine: &mut Engine, now: Time) {
        self.next_look = Time::NEVER;
        for at in 0..self.services.len() {
            if self.services[at].stage != Stage::Looking || self.result.is_some() {
                continue;
            }
            let service = self.services[at].service.clone();
            for dependency in &service.depends_on {
                if self.services[at].settled.contains(&dependency.service) {
                    continue;
                }
                match self.condition(engine, dependency) {
                    Ok(true) => self.services[at].settled.push(dependency.service.clone()),
                    Ok(false) => {}
                    Err(message) if dependency.required => self.fail(now, message),
                    Err(reason) => {
                        self.services[at].settled.push(dependency.service.clone());
                        let what = What::Skips { dependency: dependency.service.clone(), reason };
                        engine.fact(now, &service.name, what);
                    }
                }
            }
            if self.result.is_none() && self.services[at].settled.len() == service.depends_on.len() {
                self.services[at].stage = Stage::Starting;
                self.services[at].next = 0;
                self.send(engine, now, at);
            }
        }
        if self.services.iter().any(|service| service.stage == Stage::Looking) {
            self.next_look = self.next_look.min(now + LOOK);
        }
    }

    /// Whether a dependency meets its condition. The error is the message of Docker Compose.
    fn condition(&self, engine: &Engine, dependency: &Dependency) -> Result<bool, String> {
        let found = self.services.iter().find(|other| other.service.name == dependency.service);
        let containers = found.map(|other| other.service.containers.as_slice()).unwrap_or_default();
        for spec in containers {
            let Some(container) = engine.containers().find(|container| container.spec.name == spec.name) else {
                return Err(format!("dependency failed to start: container {} is missing", spec.name));
            };
            let (name, state) = (&spec.name, &container.state);
            let status = container.status();
            match dependency.condition {
                Condition::Started => {}
                Condition::CompletedSuccessfully => {
                    if status == Status::Exited && state.exit_code != 0 {
                        let (service, code) = (&dependency.service, state.exit_code);
                        return Err(format!("service \"{service}\" didn't complete successfully: exit {code}"));
                    }
                    if status != Status::Exited {
                        return Ok(false);
                    }
                }
                Condition::Healthy => {
                    let failed = |why: String| Err(format!("dependency failed to start: container {name} {why}"));
                    match (status, state.health) {
                        (Status::Exited, _) => return failed(format!("exited ({})", state.exit_code)),
                        (_, None) => return failed("has no healthcheck configured".to_owned()),
                        (_, Some(Health::Unhealthy)) => return failed("is unhealthy".to_owned()),
                        (_, Some(Health::Starting)) => return Ok(false),
                        (_, Some(Health::Healthy)) => {}
                    }
                }
            }
        }
        Ok(true)
    }

    /// How the command stands at the end of the run.
    pub fn finish(self) -> UpResult {
        let waits = || {
            let waiting = self.services.iter().find(|service| service.stage != Stage::Started)?;
            let open = |dependency: &&Dependency| !waiting.settled.contains(&dependency.service);
            let dependency = waiting.service.depends_on.iter().find(open).map(|dependency| dependency.service.clone());
            Some(UpResult::Waiting {
                service: waiting.service.name.clone(),
                dependency: dependency.unwrap_or_default(),
            })
        };
        self.result.clone().or_else(waits).unwrap_or(UpResult::Started(Time::ZERO))
    }
}

/// `db to be healthy`
fn awaited(dependency: &Dependency) -> String {
    let condition = match dependency.condition {
        Condition::Started => "start",
        Condition::Healthy => "be healthy",
        Condition::CompletedSuccessfully => "complete",
    };
    format!("{} to {condition}", dependency.service)
}
