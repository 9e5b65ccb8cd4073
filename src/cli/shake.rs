//! `sim shake`: finds the bugs of the user's own controller.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;

use clap::Args;
use clustersim_base::Duration;
use clustersim_base::text::quoted;
use clustersim_report::folder::Reserved;
use clustersim_scenario::secrets::plain_credentials;
use clustersim_scenario::units::format_duration;
use clustersim_scenario::{InputError, plain};
use clustersim_serve::shake::{self, Ignored, Pool, Script, Setback, Settings, Verdict};

use super::errors::print_errors;
use super::input::kinds::{CLUSTERS, explained};
use super::interrupt::{self, watched};
use super::terminal::{print_json, print_out};
use super::{Outcome, lacking};

const PATIENCE: Duration = Duration::from_secs(150);

/// Find the bugs of your controller: kill it, lose its answers and stall its watches.
///
/// Runs COMMAND with KUBECONFIG set, against many simulated clusters. Learns from undisturbed runs,
/// tries each fault at each request, and reports the runs that end in another state. A scenario
/// that has faults of the kind `client` is run with only those.
#[derive(Args)]
#[command(after_help = "\
Exit status: 0 no bug found; 1 bugs; 2 the input or the command line is wrong; 3 the environment lacks something; \
4 unsure, as when the controller does not start or writes nothing.

Examples:
  sim shake manifests/ -- kopf run --all-namespaces operator.py
  sim shake test.yaml --patience 20s --junit shake.xml -- bin/manager
  sim shake output/test-shake/1.yaml -- bin/manager")]
pub struct Shake {
    /// A scenario: its workload is the set-up, and its steps are the test. Or Kubernetes manifests:
    /// their custom objects are applied, and then deleted.
    scenario: String,
    /// The controller. It must stay in the foreground.
    #[arg(last = true, required = true, value_name = "COMMAND")]
    command: Vec<OsString>,
    /// The wall time in which the controller must recover from a fault. Default 150s.
    #[arg(long, value_name = "T", value_parser = |text: &str| super::whatif::time(text, 4))]
    patience: Option<Duration>,
    /// The number of combinations of faults to try, after all single ones.
    #[arg(long, value_name = "N", default_value_t = 20)]
    budget: u16,
    /// Don't compare these objects or fields: sites:status.retries. Can be repeated.
    #[arg(long, value_name = "PLURAL[/NAME][:PATH]", value_parser = |text: &str| Ignored::parse(text).map(|_| text.to_owned()))]
    ignore: Vec<String>,
    /// Don't try this fault, or not at this resource: lostAnswer:sites. Can be repeated.
    #[arg(long, value_name = "FAULT[:PLURAL]", value_parser = shake::Skipped::parse)]
    skip: Vec<shake::Skipped>,
    /// Leave the job of a component to the controller, as for `sim serve`. Can be repeated.
    #[arg(long, value_name = "COMPONENT")]
    without: Vec<String>,
    /// The seed of the cluster and of the combinations. Default: that of the scenario, or else 1.
    #[arg(long, value_name = "N", allow_negative_numbers = true, value_parser = super::whole)]
    seed: Option<u64>,
    /// Change a field of the scenario, as for `sim run`. Can be repeated.
    #[arg(long, value_name = "PATH=VALUE")]
    set: Vec<String>,
    /// The most runs at once. Fewer start while the processors are busy, or memory is short.
    #[arg(long, short, value_name = "N", default_value_t = 100, value_parser = clap::value_parser!(u16).range(1..=400))]
    jobs: u16,
    /// The folder to write to. Default: output/NAME-shake.
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Also write the result as JUnit XML.
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,
    /// Print JSON instead of text.
    #[arg(long)]
    json: bool,
    /// Print no progress bar and no warnings.
    #[arg(long, short)]
    quiet: bool,
}

/// One run of `sim shake`.
#[derive(Args)]
pub struct Trial {
    /// The folder to write to.
    folder: PathBuf,
}

impl Trial {
    pub fn run(self) -> Outcome {
        shake::work(self.folder);
        Outcome::Held
    }
}

impl Shake {
    pub fn run(self) -> Outcome {
        self.shake().unwrap_or_else(|outcome| outcome)
    }

    fn shake(&self) -> Result<Outcome, Outcome> {
        let script = self.load().map_err(|errors| print_errors(&explained(&self.scenario, CLUSTERS, errors)))?;
        let folder = self.out.clone().unwrap_or_else(|| Path::new("output").join(format!("{}-shake", script.name())));
        super::files::refuse_input("--junit", self.junit.as_deref())?;
        let reserved = Reserved::new(&folder, &shake::output_files(&folder)).map_err(lacking)?;
        let pool = Pool::new(self.settings()).map_err(lacking)?;
        let bar =
            if self.quiet { None } else { super::run_progress::bar(1, "{pos} of {len} runs so far · {elapsed}") };
        let stop = || {
            let (ended, planned) = pool.progress();
            pool.stop();
            format!("after {ended} of {planned} runs\n")
        };
        let result =
            watched(bar.as_ref(), &|bar| interrupt::set(bar, pool.progress()), &stop, || shake::shake(&script, &pool));
        let report = result.map_err(|setback| match setback {
            Setback::Environment(why) => lacking(why),
            Setback::WrongInput(why) => {
                fail!("{why}");
                Outcome::BadInput
            }
        })?;
        let saved = report.save(&folder).and_then(|()| reserved.complete());
        let repeat = |file: &str| self.command_line(file);
        if self.json {
            print_json(&report.json());
        } else {
            print_out(&report.text(&folder, &repeat));
        }
        saved.map_err(super::unwritten)?;
        if let Some(file) = &self.junit {
            let xml = report.junit(&folder, &repeat);
            clustersim_report::files::write_to(file, |out| out.write_all(xml.as_bytes())).map_err(lacking)?;
        }
        Ok(match report.verdict() {
            Verdict::Bugs => Outcome::Failed,
            Verdict::Unsure => Outcome::Unsure,
            Verdict::NoBugFound => Outcome::Held,
        })
    }

    fn load(&self) -> Result<Script, Vec<InputError>> {
        // In a served scenario, steps and expectations may name what the controller creates.
        let mut sets = vec!["served.stepwise=false".to_owned()];
        sets.extend_from_slice(&self.set);
        sets.extend(self.seed.map(|seed| format!("seed={seed}")));
        let loaded = super::plain::PlainOptions::with_controllers().load(&self.scenario, &sets)?;
        if !self.quiet {
            for warning in loaded.warnings.iter().filter(|it| it.concern == clustersim_manifest::Concern::Mistake) {
                eprintln!("warning: {warning}");
            }
        }
        super::files::warn_of_credentials("the files of findings", plain_credentials(&loaded.resolved));
        let read = if plain::names_manifests(&self.scenario) { Script::of_manifests } else { Script::of_scenario };
        read(&loaded, &self.without)
    }

    fn settings(&self) -> Settings {
        Settings {
            command: self.command.clone(),
            patience: std::time::Duration::from_nanos(self.patience.unwrap_or(PATIENCE).nanos()),
            budget: self.budget.into(),
            ignored: self.ignore.iter().flat_map(|text| Ignored::parse(text)).collect(),
            skipped: self.skip.clone(),
            jobs: self.jobs.into(),
            cores: std::thread::available_parallelism().map_or(1, usize::from),
            worker,
            free_memory: super::memory::available,
        }
    }

    /// The command that shakes the same controller with another scenario.
    fn command_line(&self, file: &str) -> String {
        let mut words = vec![file.to_owned()];
        words.extend(self.patience.map(|patience| format!("--patience={}", format_duration(patience))));
        words.extend(self.ignore.iter().map(|ignored| format!("--ignore={ignored}")));
        if self.jobs == 1 {
            words.push("--jobs=1".to_owned());
        }
        words.push("--".to_owned());
        words.extend(self.command.iter().map(|word| word.display().to_string()));
        format!("sim shake {}", Vec::from_iter(words.iter().map(|word| quoted(word))).join(" "))
    }
}

/// A controller must not find a real cluster, such as the one in whose pod a CI job runs.
fn worker() -> std::io::Result<Command> {
    let mut command = Command::new(std::env::current_exe()?);
    command.arg("trial");
    for variable in clustersim_gitops::OVERRIDES {
        command.env_remove(variable);
    }
    Ok(command)
}
