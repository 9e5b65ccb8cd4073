//! `sim run`: simulates a scenario and writes its reports.

use std::cell::LazyCell;
use std::io::IsTerminal;
use std::path::{Path, PathBuf};

use clap::Args;
use clustersim_base::text::quoted;
use clustersim_report::folder::Reserved;
use clustersim_report::{Report, ReportError, SCENARIO_FILE, summary};
use clustersim_scenario::compose::ComposeFiles;
use clustersim_scenario::{InputError, Loaded, secrets};
use clustersim_simulation::input::Input;
use clustersim_simulation::{Error, Finished, Runner};
use clustersim_simulator::engine::plan::Plan;
use clustersim_simulator::engine::record::Record;
use clustersim_simulator::engine::record::audit::Audit;
use clustersim_simulator::engine::{self, Options};
use clustersim_tools::sweep;
use clustersim_tools::sweep::slide::{self, WantedFigure};

use super::advise::AdviseOptions;
use super::compose::{ComposeOptions, shell_variable};
use super::files::{FileOptions, refuse_input, warn_of_credentials};
use super::plain::PlainOptions;
use super::run_progress::RunProgress;
use super::{Outcome, lacking, print_coloured, print_errors, print_out, saved, unwritten};

/// Simulate a scenario, and write its reports to a folder.
///
/// Prints a summary of what happened. Its last line is the digest of the run: runs with the same
/// digest are the same, event by event. The folder gets tables (CSV, times in seconds since the
/// start), pictures (PNG and SVG), report.html, summary.json, the scenario with all changes, and
/// the record that `sim report`, `sim explain` and `sim compare` read. It contains a file
/// INCOMPLETE until everything is written.
#[derive(Args)]
#[command(after_help = super::RUN_HELP)]
pub struct Run {
    /// A scenario (see `sim list`), a dump, manifests, a Compose file, a trace (.csv, .swf), or the
    /// folder of a run. '-' reads manifests or a Compose file from standard input.
    #[arg(required_unless_present = "files")]
    scenario: Option<String>,
    /// The seed of the run, a whole number. Default: the seed in the scenario, or else 1.
    #[arg(long, value_name = "N", allow_negative_numbers = true, value_parser = super::whole)]
    seed: Option<u64>,
    /// The folder to write to. Default: output/NAME-seedN.
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Change a field of the scenario, or of a manifest that it uses: 'faults[0].at=3m',
    /// 'workload[deployment/web].spec.replicas=8', 'faults=[]'. Can be repeated.
    #[arg(long, value_name = "PATH=VALUE")]
    set: Vec<String>,
    /// Stop after this much virtual time: 90s, 5m30s. Expectations about a later time are not
    /// checked. Default: the duration of the scenario. A later time gives a warning, and does not
    /// make the run longer. For a Compose file, it sets the duration.
    #[arg(long, value_name = "T", allow_hyphen_values = true)]
    until: Option<String>,
    /// Print the contents of summary.json instead of the summary.
    #[arg(long)]
    json: bool,
    /// Print only the digest, and no progress bar.
    #[arg(long, short)]
    quiet: bool,
    /// Print every warning about the scenario. By default, similar ones share a line. For a
    /// Docker host, show every container and event.
    #[arg(long, short, conflicts_with = "quiet")]
    verbose: bool,
    #[command(flatten)]
    output: FileOptions,
    /// Which invariants to check during the run. `full` takes longer: it also checks etcd after
    /// every step of a member, and compares the caches of all components with etcd.
    #[arg(long, value_name = "LEVEL", value_parser = ["full", "cheap"], default_value = "cheap")]
    check: String,
    #[command(flatten)]
    exact: super::exact::Exactness,
    /// For tests of sim: encode and decode every message, as between processes. This must not
    /// change the results.
    #[arg(long, hide = true)]
    codec: bool,
    /// For tests of sim: deliver simultaneous events from different sources in a random order with
    /// this seed. Finds accidental dependence on their order.
    #[arg(long, hide = true, value_name = "SEED", allow_negative_numbers = true, value_parser = super::whole)]
    shuffle_ties: Option<u64>,
    /// Run even if the scenario needs more memory than the machine has.
    #[arg(long)]
    force: bool,
    #[arg(long, help = slide::help(), value_name = "NAME", conflicts_with = "no_output")]
    figure: Option<String>,
    /// Write nothing to disk.
    #[arg(long, conflicts_with = "out")]
    no_output: bool,
    /// Also write the audit log of the API servers: all writes, as JSON lines of audit.k8s.io/v1.
    #[arg(long, value_name = "FILE")]
    audit_log: Option<PathBuf>,
    #[command(flatten)]
    advice: AdviseOptions,
    #[command(flatten)]
    plain: PlainOptions,
    #[command(flatten)]
    compose: ComposeOptions,
    #[command(flatten)]
    policy: super::policy::PolicyOptions,
}

/// An input that is ready to be simulated.
struct Prepared {
    plan: Plan,
    resolved: String,
    /// With `--advise`: the input as it was loaded, and the way to load it with changes.
    advised: Option<(Loaded, Input)>,
}

/// The reserved folder of a run.
struct Output<'a> {
    folder: &'a Path,
    reserved: Reserved,
    /// The text of `scenario.json`.
    scenario: String,
}

impl Output<'_> {
    fn save(&self, record: &Record) -> Result<(), Outcome> {
        clustersim_report::save_run(record, &self.scenario, self.folder).map_err(unwritten)
    }
}

impl Run {
    pub fn run(mut self) -> Outcome {
        self.set.splice(..0, self.policy.install());
        self.set.extend(self.exact.set());
        self.try_run().unwrap_or_else(|outcome| outcome)
    }

    /// Each step prints its own errors.
    fn try_run(&self) -> Result<Outcome, Outcome> {
        self.output.check()?;
        let figure = self.figure.as_deref().map(WantedFigure::parse).transpose();
        let figure = figure.map_err(|error| print_errors(&[error]))?;
        let Prepared { plan, resolved, advised } = self.load()?;
        let folder = self.folder(&plan.name, plan.seed);
        refuse_input("--audit-log", self.audit_log.as_deref())?;
        let output = folder.as_deref().map(|folder| self.reserve(folder, &resolved)).transpose()?;
        if let Some(folder) = self.audit_log.as_deref().and_then(Path::parent) {
            clustersim_report::files::make_folder(folder).map_err(lacking)?;
            warn_of_credentials("the audit log", secrets::plain_credentials(&resolved));
        }

        let stop_after = plan.stop_after;
        let is_read = output.is_some() || self.json || !self.quiet;
        let (mut record, logged) = self.simulate(plan, is_read)?;
        let save = |record: &Record| output.as_ref().map_or(Ok(()), |output| output.save(record));
        save(&record)?;
        // A run that has broken an invariant is no measure for others.
        if let Some((loaded, input)) = advised
            && record.violations.is_empty()
        {
            let load = |more: &[String]| {
                let mut loaded = input.load(&[&self.set[..], more].concat()).ok()?;
                loaded.plan.stop_after = stop_after;
                Some(loaded)
            };
            record.advice = Some(self.advice.search(&loaded, &record, &load, !self.quiet));
            save(&record)?;
        }

        // The process ends next. Freeing the record of a million pods would take seconds.
        let record = std::mem::ManuallyDrop::new(record);
        let report = LazyCell::new(|| Report::new(&record));
        let written = output.map_or(Ok(()), |output| saved(self.write(&report, figure, output)));
        if written != Err(Outcome::Bug) {
            written?;
        }
        logged.map_err(lacking)?;
        if self.quiet && !self.json {
            print_out(&summary::digest_line(&record));
        } else {
            self.print(&report, folder.as_deref());
        }
        written.map(|()| self.verdict(&record))
    }

    /// Reads the input, checks it against the options, and prints its warnings.
    fn load(&self) -> Result<Prepared, Outcome> {
        let project = self.compose.find(self.scenario.as_deref());
        let is_compose = project.is_some();
        let (loaded, input) = self.read(project)?;
        self.policy.check_use(loaded.plan.external_policy.is_some())?;
        if self.audit_log.is_some() {
            loaded.needs_cluster("audit").map_err(|error| print_errors(&[error]))?;
        }
        let mut advised = None;
        if self.advice.advise {
            loaded.needs_cluster("try with --advise").map_err(|error| print_errors(&[error]))?;
            advised = input.map(|input| (loaded.clone(), input));
        }
        if !self.quiet {
            for warning in clustersim_scenario::warnings::lines(&loaded, self.verbose) {
                eprintln!("warning: {warning}");
            }
        }
        let Loaded { mut plan, resolved, .. } = loaded;
        if let Some(until) = &self.until
            && !is_compose
        {
            let Some(span) = clustersim_scenario::units::parse_duration(until) else {
                fail!("--until: \"{until}\" is not a duration (expected a value such as \"90s\" or \"5m30s\")");
                return Err(Outcome::BadInput);
            };
            if span > plan.duration && !self.quiet {
                let until = quoted(until);
                eprintln!("warning: the scenario ends before --until {until}; --set duration={until} makes it longer");
            }
            plan.stop_after = Some(span);
        }
        check_memory(&plan, self.force)?;
        Ok(Prepared { plan, resolved, advised })
    }

    /// Loads the Compose project, or else the scenario or the manifests, which can be loaded again.
    /// Errors have been printed.
    fn read(&self, project: Option<ComposeFiles>) -> Result<(Loaded, Option<Input>), Outcome> {
        let mut sets = self.set.clone();
        sets.extend(self.seed.map(|seed| format!("seed={seed}")));
        let refuse = |message: String| {
            fail!("{message}");
            Outcome::BadInput
        };
        let Some(project) = project else {
            let input = Input::without_compose(self.scenario.as_deref().unwrap_or_default(), self.plain.lowered());
            return input
                .load(&sets)
                .map(|loaded| (loaded, Some(input)))
                .map_err(|errors| print_errors(&errors))
                .and_then(|it| self.compose.unused().map(|()| it).map_err(refuse));
        };
        if let Some(option) = self.plain.given().next() {
            return Err(refuse(format!("{option} is for manifests, and this is a Compose file")));
        }
        ComposeFiles { until: self.until.clone(), ..project }
            .load(&sets, &shell_variable)
            .map(|loaded| (loaded, None))
            .map_err(|errors| print_errors(&errors))
    }

    /// The output folder; `None` if nothing is to be written.
    fn folder(&self, name: &str, seed: u64) -> Option<PathBuf> {
        if self.no_output {
            return None;
        }
        Some(self.out.clone().unwrap_or_else(|| Path::new("output").join(format!("{name}-seed{seed}"))))
    }

    /// Takes the folder before the run, and warns of what it will lose and hold.
    fn reserve<'a>(&self, folder: &'a Path, resolved: &str) -> Result<Output<'a>, Outcome> {
        let mut files = self.output.files();
        files.extend(slide::files(self.figure.is_some()));
        let repeated = repeated_scenario(folder, resolved);
        if repeated.is_some() {
            files.retain(|file| file != SCENARIO_FILE);
        }
        let reserved = Reserved::new(folder, &files).map_err(lacking)?;
        if !self.quiet
            && let Some(warning) = clustersim_report::folder::replaces_another(folder, resolved)
        {
            eprintln!("warning: {warning}");
        }
        warn_of_credentials("the run folder", secrets::plain_credentials(resolved));
        let scenario = repeated.unwrap_or_else(|| secrets::without_values(resolved).into_owned());
        Ok(Output { folder, reserved, scenario })
    }

    /// Also returns whether the audit log was written. The run is saved even if it was not.
    fn simulate(&self, plan: Plan, shows_causes: bool) -> Result<(Record, Result<(), ReportError>), Outcome> {
        let options = Options {
            codec: self.codec,
            shuffle_ties: self.shuffle_ties,
            check_full: self.check == "full",
            ..Options::default()
        };
        let length = plan.expected_length.map_or(plan.length(), |it| it.min(plan.length()));
        let display = RunProgress::new(length, !self.quiet && !self.json);
        let jobs_for_causes = shows_causes.then(|| super::memory::parallel_runs(&plan, 1));
        let runner = Runner { options, jobs_for_causes, is_audited: self.audit_log.is_some() };
        let finished = runner.run(plan, &mut |progress| display.show(progress));
        display.finish();
        let Finished { record, audit } = finished.map_err(print_failure)?;
        let log = self.audit_log.as_deref().zip(audit);
        let logged = log.map_or(Ok(()), |(path, audit)| write_audit(path, &audit, &record));
        Ok((record, logged))
    }

    /// Fills the run folder. `Ok` has an error if the run lacks the figure.
    fn write(
        &self,
        report: &Report,
        figure: Option<WantedFigure>,
        Output { folder, reserved, .. }: Output,
    ) -> Result<Option<InputError>, ReportError> {
        let reports = clustersim_report::write_selected(report, folder, self.output.select(report));
        let record = report.model.record;
        let drawn = figure.map(|figure| {
            let outcomes = [sweep::Outcome::from_record(record)];
            let run = slide::LaneGroup { label: String::new(), outcomes: &outcomes };
            slide::draw(&figure, &format!("{}, seed {}", record.scenario.name, record.scenario.seed), &[run])
        });
        let wrong_figure = reports.and(slide::write(drawn, folder))?;
        reserved.complete()?;
        if self.quiet || self.json {
            eprint!("{}", self.output.note(report));
        }
        Ok(wrong_figure)
    }

    fn print(&self, report: &Report, folder: Option<&Path>) {
        if self.json {
            return print_out(&summary::json::json(report));
        }
        let mut text = summary::body(report, colour(), self.verbose);
        if let Some(folder) = folder {
            text += &self.output.places(report, folder);
        }
        text += &summary::digest_line(report.model.record);
        print_coloured(&text, colour());
    }

    fn verdict(&self, record: &Record) -> Outcome {
        for violation in &record.violations {
            fail!("a broken invariant: {violation}");
        }
        // Manifests are expected to become available, which is unknown for these workloads.
        let is_unsure = !record.inventory.unsimulated.is_empty()
            && self.scenario.as_deref().is_some_and(clustersim_scenario::plain::names_manifests);
        if !record.held() {
            Outcome::Failed
        } else if is_unsure {
            eprintln!("unsure: some workloads of the manifests are not simulated");
            Outcome::Unsure
        } else {
            Outcome::Held
        }
    }
}

/// The text of the folder's `scenario.json`, if this run repeats that file without a change. The
/// file is then an input, and stays as it is.
fn repeated_scenario(folder: &Path, resolved: &str) -> Option<String> {
    let is_input = clustersim_manifest::inputs::contains(&folder.join(SCENARIO_FILE));
    if !is_input || !clustersim_report::folder::written(folder).iter().any(|file| file == SCENARIO_FILE) {
        return None;
    }
    let source = super::input::scenario_of_run(&folder.to_string_lossy()).ok()?;
    let is_unchanged = clustersim_scenario::load(&source, &[]).ok()?.resolved == resolved;
    if is_unchanged { String::from_utf8(source.text).ok() } else { None }
}

/// Prints why a run has no results.
pub(super) fn print_failure(error: Error) -> Outcome {
    if let Error::Input(errors) = error {
        return print_errors(&errors);
    }
    fail!("{error}");
    Outcome::BadInput
}

/// Prints an error if the plan needs more memory than the machine has, unless `is_forced`.
pub(super) fn check_memory(plan: &Plan, is_forced: bool) -> Result<(), Outcome> {
    let needed = engine::plan::memory::estimate(plan);
    match super::memory::available().filter(|available| needed > *available && !is_forced) {
        Some(available) => Err(lacking(format!(
            "this run needs about {} of memory, but only {} are available (sim run --force runs it anyway)",
            mebibytes(needed),
            mebibytes(available)
        ))),
        None => Ok(()),
    }
}

fn write_audit(path: &Path, audit: &Audit, record: &Record) -> Result<(), ReportError> {
    clustersim_report::files::write_to(path, |file| clustersim_report::audit::write(audit, record, file))
}

/// Whether to print colours: only to a terminal, and only if `NO_COLOR` is unset or empty
/// (no-color.org).
#[expect(
    clippy::disallowed_methods,
    reason = "the environment decides about colours on the terminal; the run does not depend on it"
)]
fn colour() -> bool {
    std::io::stdout().is_terminal() && std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty())
}

pub(super) fn mebibytes(bytes: u64) -> String {
    format!("{} MiB", bytes.div_ceil(1 << 20))
}
