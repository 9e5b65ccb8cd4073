//! Reads the Compose file of a Docker host.

use std::io;
use std::path::{Path as FilePath, PathBuf};

use clustersim_base::Name;
use clustersim_containers::compose::{self, Project, Request, find, run};
use clustersim_containers::docker::host::{Act, HostPlan, describe};
use clustersim_containers::docker::up::{ComposeCommand, Stack};
use clustersim_manifest::Node;
use clustersim_simulator::docker::Command;

use crate::file::{DockerHost, Scenario};
use crate::lower::Lowering;

const PATH: &str = "docker.compose";

impl Lowering<'_> {
    /// Reads the project that a Docker host starts. `None` if there is none, or if it has errors.
    /// Variables come from `.env` alone, so that the run doesn't depend on a shell.
    pub fn compose(&mut self, scenario: &Scenario, written: &DockerHost) -> Option<Project> {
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
        let mut project = match compose::load(&request, &read, &|_| None) {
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
        self.warnings.extend(crate::compose::warnings(&project));
        // Results have no paths of this machine.
        project.files.clear();
        let steps = clustersim_manifest::parse_path(PATH).expect("a path");
        clustersim_manifest::set(&mut self.resolved, &steps, Node::from_json(&project.resolved))
            .expect("the path is in the tree");
        Some(project)
    }

    /// Checks the commands of Docker Compose among the steps against the project.
    pub fn compose_commands(&mut self, scenario: &Scenario, project: Option<&Project>, host: &HostPlan) {
        let stack = Stack::new(&host.services);
        for (index, step) in scenario.steps.iter().enumerate() {
            let Some(Ok(command)) = step.run.as_deref().and_then(ComposeCommand::parse) else { continue };
            let path = format!("steps[{index}].run");
            match project.map(|project| run::check_command(project, &stack, &command)) {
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
                may_wait: true,
                answers: true,
            }
        },
    )
}
