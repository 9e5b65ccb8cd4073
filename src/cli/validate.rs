//! `sim validate` and `sim calibrate`: compare a simulation with this machine.

use std::io::IsTerminal;
use std::path::{Path, PathBuf};

use clap::Args;
use clap::builder::RangedU64ValueParser;
use clustersim_base::Duration;
use clustersim_real::supervisor::Options;
use clustersim_real::{calibrate, interrupt};
use clustersim_scenario::Loaded;
use clustersim_tools::validate::{self, Failure, Profile, Progress, Wanted, table};
use indicatif::{ProgressBar, ProgressStyle};

use super::{Outcome, print_errors, print_out, real_options};

/// Compare a simulation with real processes on this machine.
///
/// Simulates the scenario with many seeds, using measured latencies of this machine. Then runs it
/// several times in real time, with a process for each component and a Docker container or process
/// for each container. Everything stays on this machine.
///
/// The command compares when each milestone was reached. A milestone is refuted if the 99 %
/// confidence interval of the difference between the medians lies outside the tolerance, and
/// inconclusive if the interval is too wide to decide.
#[derive(Args)]
#[command(after_help = "\
Exit status: 0 all milestones are confirmed; 1 some are not; 2 the scenario or the command line is wrong, or the \
scenario can only be simulated; 3 this machine can't run it.

Example: sim validate validate-node-crash --out validation")]
pub struct Validate {
    /// A scenario file, or the name of a shipped scenario (see `sim list`).
    #[arg(required_unless_present = "clean")]
    scenario: Option<String>,
    /// The number of real runs. Each takes as long as the scenario.
    #[arg(long, value_name = "N", default_value_t = 5, value_parser = from_one())]
    repeat: usize,
    /// The number of simulated runs.
    #[arg(long, value_name = "N", default_value_t = 100, value_parser = from_one())]
    seeds: usize,
    /// How to run the containers: with Docker (at DOCKER_HOST or its usual socket), or as one
    /// process group per container. `auto` uses Docker if it answers.
    #[arg(long, value_parser = real_options::NAMES, default_value = "auto")]
    runtime: String,
    /// How to cut and delay network links: in the kernel (network namespaces, veth and netem; needs
    /// root), or in sim's own transport. `auto` uses the kernel if it can.
    #[arg(long, value_parser = real_options::LINKS.map(|(name, _)| name), default_value = "auto")]
    links: String,
    /// A profile written by `sim calibrate`. Default: the profile in the scenario, or else this
    /// machine is measured first.
    #[arg(long, value_name = "FILE")]
    profile: Option<PathBuf>,
    /// The largest accepted difference between the medians, in percent of the simulated median. The
    /// larger one of this and --tolerance-ms applies.
    #[arg(long, value_name = "PERCENT", default_value_t = 10)]
    tolerance: u64,
    /// The largest accepted difference between the medians, in milliseconds.
    #[arg(long, value_name = "MS", default_value_t = 50)]
    tolerance_ms: u64,
    /// Change a field of the scenario: duration=2m. Can be repeated.
    #[arg(long, value_name = "PATH=VALUE")]
    set: Vec<String>,
    /// The folder to write validation.csv, validation.json, validation.png and the journals of the
    /// last run to. Default: write nothing.
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Only remove what interrupted runs have left behind.
    #[arg(long, conflicts_with = "scenario")]
    clean: bool,
}

impl Validate {
    pub fn run(self) -> Outcome {
        let Some(name) = &self.scenario else { return clean() };
        let source = match clustersim_scenario::find(name) {
            Ok(source) => source,
            Err(error) => return print_errors(&[error]),
        };
        interrupt::watch();
        let loaded = match clustersim_scenario::load(&source, &self.set) {
            Ok(loaded) => loaded,
            Err(errors) => return print_errors(&errors),
        };
        let options = match real_options::options(&loaded.plan, &self.runtime, &self.links, self.out.as_deref()) {
            Ok(options) => options,
            Err(outcome) => return outcome,
        };
        let profile = match &self.profile {
            Some(path) => read(path).map(Some),
            None if loaded.plan.runtime.sharing.is_some() => Ok(None),
            None => measure(&options, false).map(Some),
        };
        let profile = match profile {
            Ok(profile) => profile,
            Err(error) => {
                eprintln!("error: {error}");
                return if self.profile.is_some() { Outcome::BadInput } else { Outcome::Lacking };
            }
        };
        if let Some(profile) = profile.as_ref().filter(|profile| profile.runtime != options.runtime.name()) {
            eprintln!(
                "error: --profile: the profile was measured with the runtime {}, but this run uses {} (expected the same: see --runtime)",
                profile.runtime,
                options.runtime.name()
            );
            return Outcome::BadInput;
        }
        if let Some(out) = &self.out
            && let Err(error) = clustersim_report::files::make_folder(out)
        {
            eprintln!("error: {error}");
            return Outcome::Lacking;
        }
        let wanted = Wanted {
            repeat: self.repeat,
            seeds: self.seeds,
            tolerance_milli: self.tolerance.saturating_mul(10),
            tolerance: Duration::from_millis(self.tolerance_ms),
        };
        let bar = std::io::stderr().is_terminal().then(|| ProgressBar::new((self.seeds + self.repeat) as u64));
        if let Some(bar) = &bar {
            let style = ProgressStyle::with_template("{bar:40} {percent:>3}%  {msg}");
            bar.set_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()));
        }
        let validation = validate::validate(&source, &self.set, &wanted, profile.as_ref(), &options, &mut |progress| {
            let Some(bar) = &bar else { return };
            match progress {
                Progress::Predicted { seed } => {
                    bar.set_position(seed as u64);
                    bar.set_message(format!("seed {seed} of {}", self.seeds));
                }
                Progress::Measured { repeat, elapsed, left } => {
                    bar.set_position((self.seeds + repeat - 1) as u64);
                    let minutes = format!("{}:{:02}", left.as_secs() / 60, left.as_secs() % 60);
                    bar.set_message(format!(
                        "real run {repeat} of {}, {} s; some {minutes} left",
                        self.repeat,
                        elapsed.as_secs()
                    ));
                }
            }
        });
        if let Some(bar) = bar {
            bar.finish_and_clear();
        }
        let validation = match validation {
            Ok(validation) => validation,
            Err(Failure::Input(errors)) => return print_errors(&errors),
            Err(Failure::Unsupported(why)) => {
                why.iter().for_each(|why| eprintln!("error: {why}"));
                return Outcome::BadInput;
            }
            Err(Failure::Host(error)) => {
                eprintln!("error: {error}");
                return Outcome::Lacking;
            }
        };
        if let Some(out) = &self.out
            && let Err(error) = table::write(&validation, out)
        {
            eprintln!("error: {}: {error}", out.display());
            return Outcome::Lacking;
        }
        print_out(&table::text(&validation));
        if validation.confirmed() { Outcome::Held } else { Outcome::Failed }
    }
}

/// Parses a number of runs.
fn from_one() -> RangedU64ValueParser<usize> {
    RangedU64ValueParser::new().range(1..=1_000_000)
}

fn clean() -> Outcome {
    match real_options::clean() {
        Ok(count) => {
            print_out(&format!("removed what {count} runs had left\n"));
            Outcome::Held
        }
        Err(error) => {
            eprintln!("error: {error}");
            Outcome::Lacking
        }
    }
}

fn read(path: &Path) -> Result<Profile, String> {
    let shown = path.display().to_string();
    let bytes = std::fs::read(path).map_err(|error| format!("--profile: {shown} cannot be read: {error}"))?;
    let text = clustersim_manifest::text(&shown, &bytes).map_err(|error| error.to_string())?;
    Profile::parse(&text)
        .map_err(|why| format!("--profile: {shown} is not a profile: {why} (expected a file written by sim calibrate)"))
}

/// Measures this machine, with a progress bar if standard error is a terminal.
fn measure(options: &Options, quick: bool) -> Result<Profile, String> {
    let bar = std::io::stderr().is_terminal().then(|| ProgressBar::new(1));
    if let Some(bar) = &bar {
        let style = ProgressStyle::with_template("{bar:40} {percent:>3}%  {eta} left  {msg}");
        bar.set_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()));
    }
    // The measurements use the workload and the components of this scenario.
    let source = clustersim_scenario::find("validate-smoke").expect("it is shipped");
    let Loaded { plan, resolved, .. } = clustersim_scenario::load(&source, &[]).expect("what is shipped is valid");
    let measured =
        calibrate::measure(&options.program, &options.runtime, &resolved, &plan, quick, &mut |done, all, what| {
            if let Some(bar) = &bar {
                bar.set_length(all as u64);
                bar.set_position(done as u64);
                bar.set_message(what.to_owned());
            }
        });
    if let Some(bar) = bar {
        bar.finish_and_clear();
    }
    measured.map_err(|error| format!("cannot measure this machine: {error}"))
}

/// Measure the latencies of this machine, and write them to a profile.
///
/// `sim validate --profile` and the field "profile" of a scenario use this file. The command
/// creates, starts, probes, stops and removes containers, one at a time and then 2, 4, 8 and 16 at
/// once. It also measures disk syncs, the loopback network, process starts, timer delays and, with
/// Docker, the unpacking of an image. This takes about two minutes with Docker, and ten seconds
/// without.
#[derive(Args)]
#[command(after_help = "\
Exit status: 0 the profile is written; 2 the command line is wrong; 3 this machine can't be measured, or the file \
can't be written.

Examples:
  sim calibrate --runtime process
  sim run node-failure --set profile=output/profiles/this-host.json")]
pub struct Calibrate {
    /// How to run the containers: with Docker (at DOCKER_HOST or its usual socket), or as one
    /// process group per container. `auto` uses Docker if it answers.
    #[arg(long, value_parser = real_options::NAMES, default_value = "auto")]
    runtime: String,
    /// Take only a few samples, to test the command. The profile is not accurate.
    #[arg(long)]
    quick: bool,
    /// The file to write.
    #[arg(long, value_name = "FILE", default_value = "output/profiles/this-host.json")]
    out: PathBuf,
}

impl Calibrate {
    pub fn run(self) -> Outcome {
        interrupt::watch();
        let measured = real_options::fresh(&self.runtime)
            .and_then(|runtime| measure(&Options { runtime, ..Options::default() }, self.quick));
        let profile = match measured {
            Ok(profile) => profile,
            Err(error) => {
                eprintln!("error: {error}");
                return Outcome::Lacking;
            }
        };
        let text = serde_json::to_string(&profile).expect("a profile can be written");
        let folder = self.out.parent().filter(|folder| !folder.as_os_str().is_empty());
        let made = folder.map_or(Ok(()), std::fs::create_dir_all);
        if let Err(error) = made.and_then(|()| std::fs::write(&self.out, text + "\n")) {
            eprintln!("error: {}: {error}", self.out.display());
            return Outcome::Lacking;
        }
        print_out(&table::profile(&profile));
        print_out(&format!("written to {}\n", self.out.display()));
        Outcome::Held
    }
}
