//! `sim run` with a Compose file: finds the files of the project, simulates it on one Docker host,
//! and prints what happened.

use std::path::Path;

use clap::Args;
use clustersim_base::text::printable;
use clustersim_containers::compose::play::{self, Options};
use clustersim_containers::compose::{self, Project, Request, Summary, find};
use clustersim_containers::docker::results::HostResults;
use clustersim_simulator::engine::record::{Record, ScenarioInfo};

use super::{Outcome, print_errors, print_out};

/// The shipped project: its name, what it shows, and its file.
pub const EXAMPLE: (&str, &str, &str) = (
    "compose-app",
    "a Compose file: the database of a shop crashes, and takes the API and a worker with it",
    include_str!("compose.yaml"),
);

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

/// A Compose project that the command line names.
pub struct Found {
    files: Vec<String>,
    /// The text of the first file if it is not on the disk.
    input: Option<Vec<u8>>,
    options: ComposeOptions,
}

/// What of the other options of `sim run` applies to a Compose file.
pub struct Common {
    pub seed: Option<u64>,
    pub until: Option<String>,
    pub json: bool,
    pub quiet: bool,
    pub verbose: bool,
    pub colours: bool,
}

impl From<Selection> for ComposeOptions {
    fn from(selection: Selection) -> ComposeOptions {
        ComposeOptions { selection, kill: Vec::new() }
    }
}

impl ComposeOptions {
    /// Finds the files of a Compose project. `None` if the argument is something else, such as a
    /// scenario.
    pub fn find(&self, named: Option<&str>) -> Option<Found> {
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
                let env = self.selection.env_file.last().cloned().unwrap_or_else(|| format!("{folder}/.env"));
                // A pipe can only be read once.
                let env = if exists(&env) { compose::read_disk(&env).unwrap_or_default() } else { Vec::new() };
                find::listed(folder, &env).unwrap_or_else(|| find::in_folder(folder, &exists))
            }
            Some(name) if !exists(name) && name == EXAMPLE.0 => {
                input = Some(EXAMPLE.2.as_bytes().to_vec());
                vec![format!("{name}.yaml")]
            }
            Some(file) if !exists(file) => return None,
            Some(file) if !compose::read_disk(file).is_ok_and(|bytes| compose::is_project(file, &bytes)) => {
                return None;
            }
            Some(file) if self.selection.files.is_empty() => find::with_override(file, &exists),
            Some(file) => vec![file.to_owned()],
        };
        files.extend(self.selection.files.iter().cloned());
        (!files.is_empty()).then(|| Found { files, input, options: self.clone() })
    }

    /// An error if an option is given that a scenario doesn't have. Call it once the scenario has
    /// been found, so that a missing Compose file is reported as missing.
    pub fn unused(&self) -> Result<(), String> {
        let given = [
            ("--file", !self.selection.files.is_empty()),
            ("--profile", !self.selection.profile.is_empty()),
            ("--env-file", !self.selection.env_file.is_empty()),
            ("--kill", !self.kill.is_empty()),
        ];
        match given.iter().find(|(_, is_given)| *is_given) {
            Some((option, _)) => Err(format!("{option} is for Compose files, and this is a scenario")),
            None => Ok(()),
        }
    }
}

impl Found {
    pub fn main_file(&self) -> &str {
        &self.files[0]
    }

    fn load(&self) -> Result<Project, Vec<clustersim_manifest::InputError>> {
        let main = Path::new(&self.files[0]);
        let folder = main.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
        let folder_name = folder
            .canonicalize()
            .ok()
            .and_then(|folder| folder.file_name().map(|name| name.to_string_lossy().into_owned()));
        let request = Request {
            files: self.files.clone(),
            folder_name: folder_name.unwrap_or_default(),
            env_files: self.options.selection.env_file.clone(),
            profiles: self.options.selection.profile.clone(),
        };
        let read = |file: &str| match &self.input {
            Some(input) if file == self.files[0] => Ok(input.clone()),
            _ => compose::read_disk(file),
        };
        compose::load(&request, &read, &shell_variable)
    }

    /// Reads the project, and prints what `up` would start, or why the file itself makes it fail.
    pub fn check(&self, name: &str) -> Outcome {
        let project = match self.load() {
            Ok(project) => project,
            Err(errors) => return print_errors(&errors),
        };
        let warnings: String = project.warnings.iter().map(|warning| format!("warning: {warning}\n")).collect();
        let undisturbed = play::undisturbed(&project);
        let played = play::play(&undisturbed, Options::default());
        if let Err(outcome) = within_limits(&played) {
            return outcome;
        }
        let failures = Summary::new(&played).failures();
        if !failures.is_empty() {
            let lines: String = failures.iter().map(|failure| format!("  ✗ {}\n", printable(failure))).collect();
            print_out(&format!("{warnings}{name}: a valid Compose project, but it fails:\n{lines}"));
            return Outcome::Failed;
        }
        let steps: Vec<String> = project.start_order().iter().map(|step| step.join(", ")).collect();
        print_out(&format!("{warnings}{name}: a Compose project that starts {}: ok\n", steps.join(", then ")));
        Outcome::Held
    }

    /// Errors have been printed.
    fn play_options(&self, project: &Project, seed: Option<u64>, until: Option<&str>) -> Result<Options, Outcome> {
        let acts: Result<Vec<_>, String> = self.options.kill.iter().map(|kill| play::kill_at(project, kill)).collect();
        match (until.map(play::span).transpose(), acts) {
            (Ok(until), Ok(acts)) => return Ok(Options { seed, until, acts: acts.concat() }),
            (Err(message), _) => eprintln!("error: --until: {message} (expected a value such as \"90s\" or \"5m30s\")"),
            (_, Err(message)) => eprintln!("error: --kill: {message}"),
        }
        Err(Outcome::BadInput)
    }

    /// Simulates the project for `sim explain`. Errors have been printed.
    pub fn record(&self, seed: Option<u64>) -> Result<Record, Outcome> {
        let project = self.load().map_err(|errors| print_errors(&errors))?;
        let played = play::play(&project, self.play_options(&project, seed, None)?);
        within_limits(&played)?;
        let name = project.name.as_str().into();
        Ok(Record {
            scenario: ScenarioInfo { name, seed: played.seed, end: played.until, ..ScenarioInfo::default() },
            docker: Some(HostResults {
                record: played.record,
                requests: Vec::new(),
                acts: played.commands,
                hosts: Vec::new(),
            }),
            ..Record::default()
        })
    }

    pub fn run(&self, common: &Common) -> Outcome {
        let project = match self.load() {
            Ok(project) => project,
            Err(errors) => return print_errors(&errors),
        };
        let options = match self.play_options(&project, common.seed, common.until.as_deref()) {
            Ok(options) => options,
            Err(outcome) => return outcome,
        };
        if !common.quiet {
            for warning in &project.warnings {
                eprintln!("warning: {warning}");
            }
        }
        let played = play::play(&project, options);
        if let Err(outcome) = within_limits(&played) {
            return outcome;
        }
        let summary = Summary::new(&played);
        let text = match (common.json, common.quiet) {
            (true, _) => summary.json(),
            (false, true) => format!("digest {}\n", summary.digest()),
            (false, false) if common.verbose => summary.whole_text(common.colours),
            (false, false) => summary.text(common.colours),
        };
        super::print_coloured(&text, common.colours);
        if summary.held() { Outcome::Held } else { Outcome::Failed }
    }
}

/// Prints an error if a run was given up.
fn within_limits(played: &play::Played) -> Result<(), Outcome> {
    let Some(reason) = played.record.overrun() else { return Ok(()) };
    eprintln!("error: {reason}");
    Err(Outcome::BadInput)
}

#[expect(
    clippy::disallowed_methods,
    reason = "docker compose fills in the variables of the shell; the summary names those that it used"
)]
fn shell_variable(name: &str) -> Option<String> {
    std::env::var(name).ok()
}
