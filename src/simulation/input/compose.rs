//! The search for the files of a Compose project.

use std::path::Path;

use clustersim_containers::compose::{self, Request, find};
use clustersim_scenario::compose::{ComposeFiles, EXAMPLE};

/// The files and services of a Compose project that the options of `docker compose` select.
#[derive(Clone, Default)]
pub struct Project {
    pub files: Vec<String>,
    pub profiles: Vec<String>,
    pub env_files: Vec<String>,
    pub no_build: bool,
    /// The containers to kill, as `SERVICE@TIME`.
    pub kills: Vec<String>,
}

impl Project {
    /// Finds the files of the project. `None` if the input is something else, such as a scenario.
    pub fn find(&self, named: Option<&str>) -> Option<ComposeFiles> {
        let exists = |file: &str| Path::new(file).is_file();
        let mut input = None;
        let mut files = match named {
            None => Vec::new(),
            Some("-") => {
                // If this fails, the reader of manifests reports the error.
                let bytes = clustersim_scenario::manifest_files::standard_input().ok()?;
                input = compose::is_project("-", bytes).then(|| bytes.to_vec());
                input.as_ref()?;
                vec!["-".to_owned()]
            }
            Some(folder) if Path::new(folder).is_dir() => {
                let env = self.env_files.last().cloned().unwrap_or_else(|| format!("{folder}/.env"));
                // A pipe can only be read once.
                let env = if exists(&env) { compose::read_disk(&env).unwrap_or_default() } else { Vec::new() };
                find::listed(folder, &env).unwrap_or_else(|| find::in_folder(folder, &exists))
            }
            Some(name) if !exists(name) && name == EXAMPLE.name => {
                input = Some(EXAMPLE.text.into());
                vec![format!("{name}.yaml")]
            }
            Some(file) if !exists(file) || clustersim_scenario::names_trace(file) => return None,
            Some(file) if !compose::read_disk(file).is_ok_and(|bytes| compose::is_project(file, &bytes)) => {
                return None;
            }
            Some(file) if self.files.is_empty() => find::with_override(file, &exists),
            Some(file) => vec![file.to_owned()],
        };
        files.extend(self.files.iter().cloned());
        let Project { profiles, env_files, no_build, kills, .. } = self.clone();
        let request = Request { files, env_files, profiles, no_build: Some(no_build), ..Request::default() };
        (!request.files.is_empty()).then_some(ComposeFiles { request, input, kills, until: None })
    }
}
