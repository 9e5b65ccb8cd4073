//! Builds a scenario around a Compose project: one Docker host that is large enough, and as much
//! time as the project needs to settle.

use std::path::Path;
use std::sync::Arc;

use clustersim_containers::compose::{self, Project, Request, find, run};
use clustersim_containers::docker::spec::DockerVersion;
use clustersim_manifest::{Concern, InputError, Warning};
use serde_json::json;

use super::plain::GENERATED;
use super::units::format_duration;
use super::{Loaded, Shipped, Source};

/// The shipped project.
pub const EXAMPLE: Shipped = Shipped {
    name: "compose-app",
    about: "a Compose file: the database of a shop crashes, and takes the API and a worker with it",
    text: include_str!("embedded/compose-app/compose.yaml"),
};

/// The files of a project, and what the command line adds to them.
#[derive(Default)]
pub struct ComposeFiles {
    /// [`ComposeFiles::load`] fills in the name of the folder.
    pub request: Request,
    /// The text of the first file, if it has been read already.
    pub input: Option<Vec<u8>>,
    /// The values of `--kill`.
    pub kills: Vec<String>,
    /// The value of `--until`, which replaces the duration.
    pub until: Option<String>,
}

impl ComposeFiles {
    /// The project of a file, with the override beside it. `None` if it is no Compose file.
    pub fn of_source(source: &Source) -> Option<ComposeFiles> {
        compose::is_project(&source.file, &source.text).then(|| {
            let files = find::with_override(&source.file, &|file| Path::new(file).is_file());
            let request = Request { files, ..Request::default() };
            ComposeFiles { request, input: Some(source.text.clone()), ..ComposeFiles::default() }
        })
    }

    /// Loads the scenario. `sets` change it as in [`super::load`], and `shell` gives the variables
    /// of the shell.
    pub fn load(&self, sets: &[String], shell: &dyn Fn(&str) -> Option<String>) -> Result<Loaded, Vec<InputError>> {
        let project = self.project(shell)?;
        let seed = sets.iter().rev().find_map(|set| set.strip_prefix("seed=")?.parse().ok());
        let seed = seed.or(project.settings.seed).unwrap_or(1);
        let host = run::plan(&project, seed);
        let release = DockerVersion::ALL.into_iter().find(|(_, version)| *version == host.version);
        let scenario = json!({
            "version": 1,
            "name": super::name_from(&project.name, "compose"),
            "seed": seed,
            "duration": format_duration(host.until.since(Default::default())),
            "docker": {
                "dockerVersion": release.map(|(name, _)| name),
                "cpus": host.machine.cpus,
                "memory": host.machine.memory,
                "skipProbes": true,
                "compose": project.resolved,
            },
        });
        // The run comes from the text that its folder gets, so that this text repeats it.
        let source = Source { file: GENERATED.to_owned(), text: scenario.to_string().into(), folder: None };
        let in_main_file = |error: InputError| match error.file == GENERATED {
            true => InputError { file: self.request.files[0].clone(), place: None, ..error },
            false => error,
        };
        let mut loaded =
            super::load(&source, sets).map_err(|errors| Vec::from_iter(errors.into_iter().map(in_main_file)))?;
        loaded.warnings.retain(|warning| warning.file != GENERATED);
        loaded.warnings.splice(0..0, warnings(&project));
        if let Some(planned) =
            loaded.plan.docker.as_mut().and_then(|docker| Arc::make_mut(docker).host.project.as_mut())
        {
            let planned = Arc::make_mut(planned);
            (planned.files, planned.from_shell) = (project.files, project.from_shell);
        }
        Ok(loaded)
    }

    fn project(&self, shell: &dyn Fn(&str) -> Option<String>) -> Result<Project, Vec<InputError>> {
        let main = &self.request.files[0];
        let folder = Path::new(main).parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
        let folder = folder.canonicalize().unwrap_or_default();
        let folder_name = folder.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let read = |file: &str| match &self.input {
            Some(input) if file == main => Ok(input.clone()),
            _ => compose::read_disk(file),
        };
        let mut project = compose::load(&Request { folder_name, ..self.request.clone() }, &read, shell)?;
        let wrong = |option: &str, message: String| InputError::new(option, None, "", message);
        if let Some(until) = &self.until {
            let expected = "a value such as \"90s\" or \"5m30s\"";
            let span = run::span(until).map_err(|message| vec![wrong("--until", message).expecting(expected)])?;
            project.settings.duration = Some(span);
        }
        for kill in &self.kills {
            run::add_kill(&mut project, kill).map_err(|message| vec![wrong("--kill", message)])?;
        }
        Ok(project)
    }
}

/// The warnings about a project, with one about the values that its run folder will hold.
pub(crate) fn warnings(project: &Project) -> Vec<Warning> {
    let kept = (!project.kept_variables.is_empty()).then(|| Warning {
        concern: Concern::Other,
        file: project.files.first().cloned().unwrap_or_default(),
        place: None,
        path: String::new(),
        message: format!(
            "the run needs the values of {}, so its folder and reports hold them",
            project.kept_variables.join(", ")
        ),
    });
    project.warnings.iter().cloned().chain(kept).collect()
}
