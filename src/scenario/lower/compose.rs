//! Reads the Compose file of a Docker host.

use std::io;
use std::path::{Path as FilePath, PathBuf};

use clustersim_base::{Name, Time};
use clustersim_containers::compose::{self, Project, Request, find, play};
use clustersim_containers::docker::host::describe;
use clustersim_containers::docker::results::{Claim, Condition};
use clustersim_containers::docker::state::Status;
use clustersim_manifest::{Concern, Node, Warning};
use clustersim_simulator::engine::plan::{Expectation, Predicate, When};

use super::Lowering;
use crate::file::{DockerHost, Scenario};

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
        for message in play::assumptions(&project) {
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

/// What a Compose file implies: each service runs at the end, or completed if another one waits for
/// that.
pub fn implied(project: &Project) -> Vec<Expectation> {
    let mut expectations = Vec::new();
    for service in &project.services {
        let completes = play::completes(project, service);
        for container in project.containers(service) {
            let claim = Claim::Container {
                container: Name::new(&container),
                condition: Some(Condition::Is(if completes { Status::Exited } else { Status::Running })),
                exit_code: completes.then_some(0),
                restarts: (None, None),
            };
            let state = if completes { "completed" } else { "runs" };
            expectations.push(Expectation {
                description: format!("at the end: {container} {state}").into(),
                formerly: Name::default(),
                when: When::AtEnd,
                predicate: Predicate::Docker(claim),
            });
        }
    }
    expectations
}

/// The steps of a Compose file in `x-sim`, in words.
pub fn steps(project: &Project) -> Vec<(Time, String)> {
    project.settings.steps.iter().map(|(at, act)| (*at, describe(act))).collect()
}
