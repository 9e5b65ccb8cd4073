//! `sim minimize`: finds the smallest scenario that still fails.

use std::io::IsTerminal;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use clap::Args;
use clustersim_base::text::printable;
use clustersim_report::files::write_scenario;
use clustersim_scenario::secrets::plain_credentials;
use clustersim_tools::minimize::{self, NotReduced, SearchProgress};
use indicatif::ProgressBar;

use super::input::kinds::{CLUSTERS, explained};
use super::{Outcome, print_errors, print_out};

/// Reduce a failing scenario to the smallest one that still fails.
///
/// Removes faults, steps, traffic, objects, nodes, replicas, settings and time, as long as the same
/// expectations or the same invariant still fail. Keeps what an expectation needs to hold without
/// the faults, so that it doesn't fail for another reason.
#[derive(Args)]
#[command(after_help = "\
Exit status: 0 the file is written; 2 the scenario or the command line is wrong, or nothing fails with this seed; 3 \
the file can't be written.

Examples:
  sim minimize my.yaml --seed 17 -o small.json
  sim minimize node-failure --seed 3 --set 'faults[0].at=1m' -o small.json")]
pub struct Minimize {
    /// A scenario (see `sim list`), a dump, manifests, or the folder of a run.
    scenario: String,
    /// A seed with which the scenario fails; `sim sweep` finds some. Default: the seed in the
    /// scenario.
    #[arg(long, value_name = "N")]
    seed: Option<u64>,
    /// The scenario file to write (.json). It must not exist.
    #[arg(long = "out", short, value_name = "FILE")]
    output: PathBuf,
    /// Change a field of the scenario first: faults[0].at=3m. Can be repeated.
    #[arg(long, value_name = "PATH=VALUE")]
    set: Vec<String>,
    #[command(flatten)]
    exact: super::exact::Exactness,
    /// How many runs to do at the same time. Doesn't change the result. Default: the number of
    /// cores.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=1024))]
    jobs: Option<u16>,
    /// Which invariants to check during the runs. Use `full` for a failure that only `sim sweep
    /// --check full` finds.
    #[arg(long, value_name = "LEVEL", value_parser = ["full", "cheap"], default_value = "cheap")]
    check: String,
    /// Print JSON instead of text.
    #[arg(long)]
    json: bool,
    /// Print only the command that reproduces the failure, and no progress.
    #[arg(long, short)]
    quiet: bool,
}

impl Minimize {
    pub fn run(self) -> Outcome {
        let mut sets = self.set.clone();
        sets.extend(self.exact.set());
        sets.extend(self.seed.map(|seed| format!("seed={seed}")));
        let source = match super::input::source(&self.scenario) {
            Ok(source) => source,
            Err(errors) => return print_errors(&errors),
        };
        if self.output.extension().is_none_or(|kind| kind != "json") {
            fail!(
                "--out: {}: the scenario is written as JSON (expected a name that ends in .json)",
                self.output.display()
            );
            return Outcome::BadInput;
        }
        if self.output.exists() {
            fail!("--out: {} already exists (expected the name of a new file)", self.output.display());
            return Outcome::BadInput;
        }
        let jobs = self.jobs.map_or_else(crate::memory::cores, usize::from);
        let check_full = self.check == "full";
        let bar = (!self.quiet && std::io::stderr().is_terminal()).then(ProgressBar::new_spinner);
        let folder = self.output.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
        let name = self.output.file_name().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default();
        let write = |text: &str| {
            super::files::warn_of_credentials(&name, plain_credentials(text));
            write_scenario(folder, &name, text)
        };
        let smallest = Mutex::new(None);
        let watch = |SearchProgress { part, runs, smaller }: SearchProgress| {
            bar.iter()
                .for_each(|bar| bar.set_message(format!("{part}  ({runs} runs in {} s)", bar.elapsed().as_secs())));
            if smaller.is_some() {
                *smallest.lock().unwrap_or_else(PoisonError::into_inner) = smaller;
            }
        };
        let known = || match smallest.lock().unwrap_or_else(PoisonError::into_inner).as_deref().map(write) {
            None => "before a smaller scenario was found\n".to_owned(),
            Some(Ok(())) => {
                format!("during the search: {} still fails, but may not be minimal\n", self.output.display())
            }
            Some(Err(error)) => format!("during the search\nerror: {error}\n"),
        };
        let work = || minimize::minimize(&source, &sets, check_full, jobs, &watch);
        let found = super::interrupt::watched(bar.as_ref(), &|_| {}, &known, work);
        let small = match found {
            Ok(small) => small,
            Err(NotReduced::Input(errors)) => return print_errors(&explained(&self.scenario, CLUSTERS, errors)),
            Err(NotReduced::Holds { seed }) => {
                let more = if check_full { "" } else { ", or --check full to check all invariants" };
                fail!(
                    "{}: nothing fails with seed {seed} (expected a failing seed, which sim sweep finds{more})",
                    self.scenario
                );
                return Outcome::BadInput;
            }
        };
        if let Err(error) = write(&small.text) {
            fail!("{error}");
            return Outcome::Lacking;
        }
        let check = if check_full { " --check full" } else { "" };
        let line = format!("sim run {} --seed {}{check}\n", self.output.display(), small.seed);
        if self.json {
            super::print_json(&serde_json::json!({
                "format": 1, "file": self.output.to_string_lossy(), "seed": small.seed, "removed": small.removed,
                "left": small.left, "fails": small.fails, "command": line.trim_end(),
            }));
            return Outcome::Held;
        } else if self.quiet {
            print_out(&line);
            return Outcome::Held;
        }
        let listed = |title: &str, lines: &[String]| -> String {
            let lines: String = lines.iter().map(|line| format!("  {}\n", printable(line))).collect();
            if lines.is_empty() { String::new() } else { format!("{title}\n{lines}") }
        };
        let text = format!("{}  seed {}\n", small.name, small.seed)
            + &listed("removed:", &small.removed)
            + &listed("left:", &small.left)
            + &listed("still fails:", &small.fails);
        print_out(&format!("{text}written to {}\n{line}", self.output.display()));
        Outcome::Held
    }
}
