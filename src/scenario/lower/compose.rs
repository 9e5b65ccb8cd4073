//! Reads the Compose file of a Docker host.

use std::io;
use std::path::{Path as FilePath, PathBuf};

use clustersim_base::{Name, Time};
use clustersim_containers::compose::play::{self, Implied};
use clustersim_containers::compose::{self, Project, Request, find};
use clustersim_containers::docker::host::{Act, HostPlan, describe};
use clustersim_containers::docker::results::{Claim, Condition};
use clustersim_containers::docker::state::{Health, Status};
use clustersim_containers::docker::up::{ComposeCommand, Stack};
use clustersim_manifest::{Concern, Node, Warning};
use clustersim_simulator::docker::Command;
use clustersim_simulator::engine::plan::{Expectation, Predicate, When};

use super::Lowering;
use crate::file::{DockerHost, Scenario};

const PATH: &str = "docker.compose";

impl Lowering<'_> {
    /// Reads the project that a Docker host starts. `None` if there is none, or if it has errors.
    /// Variables come from `.env` alone, so that the run doesn't depend on a shell.
    pub fn compose(&mut self, scenario: &Scenario, written: &DockerHost, manages_images: bool) -> Option<Project> {
        let written = &written.compose.as_ref()?.0;
        let inline = match written {
            serde_json::Value::String(_) => None,
            object => Some(object.to_string().into_bytes()),
        };
        let folder = match (&inline, &self.source.folder) {
            (Some(_), _) => PathBuf::new(),
            (None, Some(folder)) => folder.strip_prefix(".").unwrap_or(folder).to_owned(),
            (None, None) => {
                self.error(PATH, "a shipped scenario can't refer to files".to_owned(), |error| error);
                return None;
            }
        };
        let main =
            written.as_str().map_or_else(|| self.source.file.clone(), |name| folder.join(name).display().to_string());
        let exists = |file: &str| FilePath::new(file).is_file();
        let request = Request {
            files: if inline.is_some() { vec![main] } else { find::with_override(&main, &exists) },
            // The name of the folder may differ from machine to machine.
            folder_name: scenario.name.clone(),
            ..Request::default()
        };
        let read = |file: &str| match &inline {
            Some(text) if file == request.files[0] => Ok(text.clone()),
            Some(_) => Err(io::Error::from(io::ErrorKind::NotFound)),
            None => compose::read_disk(file),
        };
        let project = match compose::load(&request, &read, &|_| None) {
            Ok(project) => project,
            Err(errors) => {
                for error in errors {
                    // An object has no lines of its own.
                    let path = clustersim_manifest::Path::new(PATH).join(&error.path);
                    match inline.is_some() {
                        true => self.error(path.as_str(), error.message, |error| error),
                        false => self.errors.push(error),
                    }
                }
                return None;
            }
        };
        self.warnings.extend(project.warnings.iter().cloned());
        let (file, place) = self.place(PATH);
        if !project.kept_variables.is_empty() {
            let names = project.kept_variables.join(", ");
            let message = format!("the run needs the values of {names}, so its folder and reports hold them");
            let (file, path) = (file.clone(), PATH.to_owned());
            self.warnings.push(Warning { concern: Concern::Other, file, place, path, message });
        }
        for message in
            play::assumptions(&project).into_iter().filter(|it| !manages_images || it != play::HAS_ALL_IMAGES)
        {
            self.assumptions.push(Warning {
                concern: Concern::Other,
                file: file.clone(),
                place,
                path: PATH.to_owned(),
                message,
            });
        }
        let steps = clustersim_manifest::parse_path(PATH).expect("a path");
        clustersim_manifest::set(&mut self.resolved, &steps, Node::from_json(&project.resolved))
            .expect("the path is in the tree");
        Some(project)
    }
}

impl Lowering<'_> {
    /// Checks the commands of Docker Compose among the steps against the project.
    pub fn compose_commands(&mut self, scenario: &Scenario, project: Option<&Project>, host: &HostPlan) {
        let stack = Stack::new(&host.services);
        for (index, step) in scenario.steps.iter().enumerate() {
            let Some(Ok(command)) = step.run.as_deref().and_then(ComposeCommand::parse) else { continue };
            let path = format!("steps[{index}].run");
            match project.map(|project| play::check_command(project, &stack, &command)) {
                Some(Err(message)) => self.error(&path, message, |error| error),
                None if scenario.docker.as_ref().is_some_and(|docker| docker.compose.is_none()) => {
                    let message = "no configuration file provided: not found".to_owned();
                    self.error(&path, message, |error| error.expecting("a Compose file in docker.compose"));
                }
                Some(Ok(())) | None => {}
            }
        }
    }
}

/// What a Compose file implies: each service runs and is not unhealthy, or has completed if it is a
/// job. This holds at the end, or before the command of Docker Compose that ends the service.
pub fn implied(project: &Project, host: &HostPlan, start: Time) -> Vec<Expectation> {
    let mut expectations = Vec::new();
    for Implied { container, completes, has_check, tolerated_restarts, halted } in
        play::implied(project, &host.acts, host.until)
    {
        let at = start + halted.as_ref().map_or(host.until, |(at, _)| *at).since(Time::ZERO);
        let (when, words) = match &halted {
            Some((_, line)) => (When::By(at), format!("before {line}")),
            None => (When::AtEnd, "at the end".to_owned()),
        };
        let mut expect = |state: &str, when, condition, most: Option<u32>| {
            let claim = Claim::Container {
                container: container.clone(),
                condition: Some(condition),
                exit_code: completes.then_some(0),
                restarts: (None, most.map(u64::from)),
            };
            expectations.push(Expectation {
                description: format!("{words}: {container} {state}").into(),
                formerly: Name::default(),
                when,
                predicate: Predicate::Docker(claim),
            });
        };
        match (completes, tolerated_restarts) {
            (true, _) => expect("completed", when, Condition::Is(Status::Exited), None),
            (false, None) => expect("runs", when, Condition::Is(Status::Running), None),
            (false, most @ Some(_)) => {
                expect("runs, and is in no restart loop", when, Condition::Is(Status::Running), most)
            }
        }
        if has_check {
            expect("is not unhealthy", When::Never { from: at, until: at }, Condition::Has(Health::Unhealthy), None);
        }
    }
    expectations
}

/// The commands in `x-sim` of a Compose file. The run fails if one of them does.
pub fn commands(project: &Project, host: &Name) -> impl Iterator<Item = Command> {
    project.settings.steps.iter().filter(|(_, act)| matches!(act, Act::Command(_) | Act::Compose(_))).map(
        |(at, act)| {
            let line = describe(act);
            Command {
                at: *at,
                host: host.clone(),
                may_fail: project.settings.may_fail.contains(&line),
                line,
                answers: true,
            }
        },
    )
}

/// The steps of a Compose file in `x-sim`, in words.
pub fn steps(project: &Project) -> Vec<(Time, String)> {
    project.settings.steps.iter().map(|(at, act)| (*at, describe(act))).collect()
}
