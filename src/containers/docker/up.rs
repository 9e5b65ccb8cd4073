//! Docker Compose on a host: the `up -d` with which a run begins, and the commands of later steps
//! (docker/compose v2.40, `pkg/compose`).
//!
//! `up` creates the containers of all services, then starts them in the order of their
//! dependencies. Services that don't depend on each other start at the same time.

mod command;
mod conditions;
mod operation;
mod stack;

use clustersim_base::{Name, Time};

pub use self::command::{ComposeCommand, ComposeVerb};
use self::operation::{End, Operation, Project};
pub use self::stack::{Dependency, Moment, Service, Stack, Towards};
use super::client::Printed;
use super::engine::timing::Phase;
use super::engine::{Answer, Engine, Failure};
use super::host::{HostPlan, UpResult};

/// The commands of Docker Compose that run.
pub struct Up {
    project: Project,
    /// The `up` with which the run begins.
    first: Operation,
    /// The commands of steps that have not ended, or still get answers.
    later: Vec<Step>,
}

struct Step {
    operation: Operation,
    /// When it reaches the engine. `None` once it has begun.
    arrives: Option<Time>,
    is_reported: bool,
}

impl Up {
    pub fn new(plan: &HostPlan, engine: &mut Engine) -> Up {
        let services = &plan.services;
        for service in services {
            let containers = service.containers.iter().map(|spec| (spec.name.clone(), service.name.clone()));
            engine.story.services.extend(containers);
        }
        let command = ComposeCommand::first();
        if !services.is_empty() {
            engine.note_act(Time::ZERO, format!("a command: {}", command.line));
        }
        let project = Project { stack: Stack::new(services), containers: vec![Vec::new(); services.len()] };
        let mut first = Operation::new(command, &project, engine.cause);
        if plan.project.is_some() && services.is_empty() {
            first.fail(Time::ZERO, "no service selected".to_owned());
        }
        Up { first, project, later: Vec::new() }
    }

    /// Begins the first `up`.
    pub fn go_on(&mut self, engine: &mut Engine, now: Time) {
        if self.first.end.is_none() {
            self.first.begin(&self.project, engine, now);
        }
    }

    /// A person types a command.
    pub fn begin(&mut self, engine: &mut Engine, now: Time, command: ComposeCommand) {
        let arrives = Some(now + engine.timing.draw(&Name::new("docker compose"), Phase::Client));
        let operation = Operation::new(command, &self.project, engine.cause);
        self.later.push(Step { operation, arrives, is_reported: false });
    }

    /// While one command creates containers, others are held back: they would race for the names.
    fn is_creating(&self) -> bool {
        self.first.is_creating() || self.later.iter().any(|step| step.arrives.is_none() && step.operation.is_creating())
    }

    /// When a command next arrives or looks at conditions.
    pub fn deadline(&self) -> Time {
        let is_held = self.is_creating();
        let next = |step: &Step| step.arrives.filter(|_| !is_held).unwrap_or(step.operation.next_look);
        self.later.iter().map(next).fold(self.first.next_look, Time::min)
    }

    /// Does what is due at `now`.
    pub fn look(&mut self, engine: &mut Engine, now: Time) {
        if self.first.next_look <= now {
            self.first.look(&self.project, engine, now);
        }
        for at in 0..self.later.len() {
            let has_arrived = self.later[at].arrives.is_some_and(|arrives| arrives <= now) && !self.is_creating();
            let Step { operation, arrives, .. } = &mut self.later[at];
            if has_arrived {
                *arrives = None;
                match operation.command.check(&self.project.stack) {
                    Ok(()) => operation.begin(&self.project, engine, now),
                    Err(message) => operation.fail(now, message),
                }
            } else if operation.next_look <= now {
                operation.look(&self.project, engine, now);
            }
        }
        self.report(engine, now);
    }

    /// Takes an answer. Returns false if the request was not one of these commands.
    pub fn answered(&mut self, engine: &mut Engine, now: Time, token: u64, answer: &Result<Answer, Failure>) -> bool {
        let mut operations =
            std::iter::once(&mut self.first).chain(self.later.iter_mut().map(|step| &mut step.operation));
        let is_known = operations.any(|operation| operation.answered(&mut self.project, engine, (now, token), answer));
        self.report(engine, now);
        is_known
    }

    /// Records the steps that have ended.
    fn report(&mut self, engine: &mut Engine, now: Time) {
        for Step { operation, is_reported, .. } in &mut self.later {
            if let Some(End { code, stderr, .. }) = &operation.end
                && !std::mem::replace(is_reported, true)
            {
                let (stdout, stderr, error) = (operation.stdout.clone(), vec![stderr.clone()], Some(stderr.clone()));
                engine.answer(now, operation.command.line.clone(), Printed { code: *code, stdout, stderr, error });
            }
        }
        self.later.retain(|step| !step.is_reported || step.operation.is_asking());
    }

    /// How the first `up` stands.
    pub fn result(&self) -> UpResult {
        match self.first.end {
            Some(End { at, code: 0, .. }) => UpResult::Started(at),
            Some(End { at, ref stderr, .. }) => UpResult::Failed { at, message: stderr.clone() },
            None => {
                let (service, dependency) = self.first.waits(&self.project).unwrap_or_default();
                UpResult::Waiting { service, dependency }
            }
        }
    }
}
