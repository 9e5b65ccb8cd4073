//! The options for Compose files.

use clap::Args;
pub use clustersim_base::environment::shell_variable;
use clustersim_scenario::compose::ComposeFiles;
use clustersim_simulation::input::compose::Project;

/// The options that select the files and services of a Compose project.
#[derive(Args, Clone, Default)]
#[command(next_help_heading = "Compose files")]
pub struct Selection {
    /// Merge this Compose file over those before it. Can be repeated. Without it, sim reads
    /// compose.override.yaml beside the file, as docker compose does.
    #[arg(long = "file", short, value_name = "FILE")]
    files: Vec<String>,
    /// Also start the services of this profile. Can be repeated; '*' means all.
    #[arg(long, value_name = "NAME")]
    profile: Vec<String>,
    /// Read the variables of this file instead of .env. Can be repeated.
    #[arg(long, value_name = "FILE")]
    env_file: Vec<String>,
    /// Assume that the images of all services exist, and read no Dockerfile or build context.
    #[arg(long)]
    no_build: bool,
}

/// The options of `sim run` and `sim explain` for Compose files.
#[derive(Args, Clone, Default)]
#[command(next_help_heading = "Compose files")]
pub struct ComposeOptions {
    #[command(flatten)]
    selection: Selection,
    /// Kill the containers of a service at a time: 'db@30s'. Can be repeated.
    #[arg(long, value_name = "SERVICE@TIME")]
    kill: Vec<String>,
}

impl From<Selection> for ComposeOptions {
    fn from(selection: Selection) -> ComposeOptions {
        ComposeOptions { selection, kill: Vec::new() }
    }
}

impl ComposeOptions {
    /// Finds the files of a Compose project. `None` if the argument is something else, such as a
    /// scenario.
    pub fn find(&self, named: Option<&str>) -> Option<ComposeFiles> {
        let Selection { files, profile: profiles, env_file: env_files, no_build } = self.selection.clone();
        Project { files, profiles, env_files, no_build, kills: self.kill.clone() }.find(named)
    }

    /// An error if an option is given that a scenario doesn't have. Call it once the scenario has
    /// been found, so that a missing Compose file is reported as missing.
    pub fn unused(&self) -> Result<(), String> {
        let given = [
            ("--file", !self.selection.files.is_empty()),
            ("--profile", !self.selection.profile.is_empty()),
            ("--env-file", !self.selection.env_file.is_empty()),
            ("--no-build", self.selection.no_build),
            ("--kill", !self.kill.is_empty()),
        ];
        match given.iter().find(|(_, is_given)| *is_given) {
            Some((option, _)) => Err(format!("{option} is for Compose files, and this is a scenario")),
            None => Ok(()),
        }
    }
}
