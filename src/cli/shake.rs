//! `sim shake`: finds the bugs of the user's own controller.

use std::ffi::OsString;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Mutex;

use clap::Args;
use clustersim_base::Duration;
use clustersim_base::text::quoted;
use clustersim_report::folder::Reserved;
use clustersim_scenario::InputError;
use clustersim_scenario::secrets::plain_credentials;
use clustersim_scenario::units::format_duration;
use clustersim_serve::shake::{
    self, FaultPattern, Ignored, News, Pool, Report, Script, Setback, Settings, Stop, Verdict,
};
use clustersim_simulation::input::{Input, InputOptions};
use indicatif::ProgressBar;

use super::errors::print_errors;
use super::input::kinds::{CLUSTERS, explained};
use super::interrupt::{self, watched};
use super::operator::{Inputs, OperatorOptions};
use super::plain::PlainOptions;
use super::terminal::{print_json, print_out};
use super::{Outcome, lacking};

const PATIENCE: Duration = Duration::from_secs(150);

/// Find the bugs of your controller: kill it, drop its responses and stall its watches.
///
/// Runs COMMAND with KUBECONFIG set, against many simulated clusters. Learns from undisturbed runs,
/// tries each fault at each request, takes the steps while the controller is down, deletes and
/// edits its objects, and reports the runs that end in another state. The controller's webhooks are
/// called. A scenario that has faults of the kind `client` is run with only those. Each bug is
/// printed and saved when it is confirmed, so Ctrl-C loses none.
#[derive(Args)]
#[command(after_help = "\
Faults: downtime, kill, lostAnswer, staleRestart, conflict, lateEvents, expiredWatch, cutWatch, internalError, \
tooManyRequests, deletedObject, editedObject.

Exit status: 0 no bug found; 1 bugs; 2 the input or the command line is wrong; 3 the environment lacks something; \
4 unsure, as when the controller does not start or keeps failing, a webhook is left out, or the time limit ends a \
search without a bug.

Examples:
  sim shake manifests/ -- kopf run --all-namespaces operator.py
  sim shake config/default config/samples -- bin/manager
  sim shake test.yaml --patience 20s --junit shake.xml -- bin/manager
  sim shake test.yaml --time-limit 10m --only downtime,kill:secrets -- bin/manager
  sim shake output/test-shake/1.yaml -- bin/manager")]
pub struct Shake {
    /// A scenario: its workload is the set-up, and its steps are the test. Or Kubernetes manifests:
    /// their custom objects are applied, and then deleted. Manifests may be several files, folders,
    /// kustomizations or a Kubebuilder project. Beside a scenario, they are further set-up.
    #[arg(required = true)]
    scenario: Vec<String>,
    /// The controller. It must stay in the foreground.
    #[arg(last = true, required = true, value_name = "COMMAND")]
    command: Vec<OsString>,
    /// The wall time in which the controller must recover from a fault. Default 150s.
    #[arg(long, value_name = "T", value_parser = |text: &str| super::whatif::time(text, 4))]
    patience: Option<Duration>,
    /// End the search after this wall time. The most promising faults come first. Default: none.
    #[arg(long, value_name = "T", value_parser = |text: &str| super::whatif::time(text, 1))]
    time_limit: Option<Duration>,
    /// The number of combinations of faults to try, after all single ones.
    #[arg(long, value_name = "N", default_value_t = 20)]
    budget: u16,
    /// Don't compare these objects or fields: sites:status.retries. Can be repeated.
    #[arg(long, value_name = "PLURAL[/NAME][:PATH]", value_parser = |text: &str| Ignored::parse(text).map(|_| text.to_owned()))]
    ignore: Vec<String>,
    /// Try only these faults, or only at these resources: downtime,cutWatch:pods. Can be repeated.
    #[arg(long, value_name = "FAULT[:PLURAL]", value_delimiter = ',', value_parser = FaultPattern::parse)]
    only: Vec<FaultPattern>,
    /// Don't try these faults, or not at these resources: lostAnswer:sites. Can be repeated.
    #[arg(long, value_name = "FAULT[:PLURAL]", value_delimiter = ',', value_parser = FaultPattern::parse)]
    skip: Vec<FaultPattern>,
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
    /// Print only the result: no progress bar, no warnings, and no bugs before the end.
    #[arg(long, short)]
    quiet: bool,
    #[command(flatten)]
    operator: OperatorOptions,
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

/// The result of a search. It is printed even if it could not be saved.
struct Searched {
    report: Report,
    text: String,
    saved: Result<(), Outcome>,
}

impl Shake {
    pub fn run(self) -> Outcome {
        self.shake().unwrap_or_else(|outcome| outcome)
    }

    fn shake(&self) -> Result<Outcome, Outcome> {
        let inputs = Inputs::read(&self.scenario, false)?;
        let named = inputs.main.as_deref().unwrap_or_default();
        let script = self.load(named, &inputs).map_err(|errors| print_errors(&explained(named, CLUSTERS, errors)))?;
        let folder = self.out.clone().unwrap_or_else(|| Path::new("output").join(format!("{}-shake", script.name())));
        super::files::refuse_input("--junit", self.junit.as_deref())?;
        let reserved = Reserved::new(&folder, &shake::output_files(&folder)).map_err(lacking)?;
        let pool = Pool::new(self.settings()).map_err(lacking)?;
        let bar =
            if self.quiet { None } else { super::run_progress::bar(1, "{pos} of {len} runs so far · {elapsed}") };
        let (sender, receiver) = std::sync::mpsc::channel();
        let receiver = Mutex::new(receiver);
        // The signal ends the program after this, so it waits until the search has cleaned up.
        let stop = || {
            pool.stop(Stop::Signal);
            let text: Option<String> = receiver.lock().ok().and_then(|it| it.recv().ok());
            let (ended, planned) = pool.progress();
            format!("after {ended} of {planned} runs\n{}", text.unwrap_or_default())
        };
        let work = || {
            let sender = sender;
            let searched = self.search(&script, &pool, &folder, reserved, bar.as_ref());
            pool.remove_files();
            searched.inspect(|it| _ = sender.send(it.text.clone()))
        };
        let searched = watched(bar.as_ref(), &|bar| interrupt::set(bar, pool.progress()), &stop, work)?;
        if self.json {
            print_json(&searched.report.json());
        } else {
            print_out(&searched.text);
        }
        searched.saved?;
        Ok(match searched.report.verdict() {
            Verdict::Bugs => Outcome::Failed,
            Verdict::Unsure => Outcome::Unsure,
            Verdict::NoBugFound => Outcome::Held,
        })
    }

    fn search(
        &self,
        script: &Script,
        pool: &Pool,
        folder: &Path,
        reserved: Reserved,
        bar: Option<&ProgressBar>,
    ) -> Result<Searched, Outcome> {
        let result = shake::shake(script, pool, &|report, news| self.announce(report, news, folder, bar));
        if let Some(bar) = bar {
            bar.finish_and_clear();
        }
        let mut report = result.map_err(|setback| match setback {
            Setback::Environment(why) => lacking(why),
            Setback::Stopped => Outcome::Unsure,
            Setback::WrongInput(why) => {
                fail!("{why}");
                Outcome::BadInput
            }
        })?;
        let saved = self.save(&mut report, folder, reserved);
        Ok(Searched { text: report.text(folder, &|file| self.command_line(file)), report, saved })
    }

    /// Saves and prints a result while the search goes on.
    fn announce(&self, report: &mut Report, news: News, folder: &Path, bar: Option<&ProgressBar>) {
        let mut text = match news {
            News::UndisturbedRun => report.undisturbed_text(folder) + &report.doubts_text(),
            News::Bug(position) => {
                format!("found: {}", report.finding_text(position, folder, &|file| self.command_line(file)))
            }
        };
        if let Err(error) = report.save(folder) {
            text += &format!("warning: {error}\n");
        }
        if self.quiet {
            return;
        }
        let print = || _ = std::io::stderr().write_all(text.as_bytes());
        match bar {
            Some(bar) => bar.suspend(print),
            None => print(),
        }
    }

    fn save(&self, report: &mut Report, folder: &Path, reserved: Reserved) -> Result<(), Outcome> {
        report.save(folder).and_then(|()| reserved.complete()).map_err(super::unwritten)?;
        if let Some(file) = &self.junit {
            let xml = report.junit(folder, &|file| self.command_line(file));
            clustersim_report::files::write_to(file, |out| out.write_all(xml.as_bytes())).map_err(lacking)?;
        }
        Ok(())
    }

    fn load(&self, named: &str, inputs: &Inputs) -> Result<Script, Vec<InputError>> {
        // In a served scenario, steps and expectations may name what the controller creates.
        let mut sets = vec!["served.stepwise=true".to_owned()];
        sets.extend_from_slice(&self.set);
        sets.extend(self.seed.map(|seed| format!("seed={seed}")));
        let options = InputOptions { files: inputs.files.clone(), ..PlainOptions::default().with_controllers() };
        let loaded = self.operator.for_shaking(inputs).apply(Input::without_compose(named, options).load(&sets)?)?;
        if !self.quiet {
            for warning in loaded.warnings.iter().filter(|it| it.concern == clustersim_manifest::Concern::Mistake) {
                eprintln!("warning: {warning}");
            }
        }
        super::files::warn_of_credentials("the files of findings", plain_credentials(&loaded.resolved));
        let read = if inputs.has_scenario() { Script::of_scenario } else { Script::of_manifests };
        read(&loaded, &self.without)
    }

    fn settings(&self) -> Settings {
        Settings {
            command: self.command.clone(),
            patience: std::time::Duration::from_nanos(self.patience.unwrap_or(PATIENCE).nanos()),
            budget: self.budget.into(),
            ignored: self.ignore.iter().flat_map(|text| Ignored::parse(text)).collect(),
            only: self.only.clone(),
            time_limit: self.time_limit.map(|limit| std::time::Duration::from_nanos(limit.nanos())),
            skipped: self.skip.clone(),
            jobs: self.jobs.into(),
            cores: crate::memory::cores(),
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
    let program = std::env::current_exe()?;
    if !program.exists() {
        return Err(std::io::Error::other("the program sim was removed or replaced during the search"));
    }
    let mut command = Command::new(program);
    command.arg("trial");
    for variable in clustersim_gitops::OVERRIDES {
        command.env_remove(variable);
    }
    Ok(command)
}
