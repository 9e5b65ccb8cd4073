//! `sim validate` and `sim calibrate`: compare a simulation with this machine.

use std::path::{Path, PathBuf};

use clustersim_base::Duration;
use clustersim_base::text::printable;
use clustersim_base::words::span_rounded_up;
use clustersim_real::calibrate::{self, Scope};
use clustersim_real::runtime::RuntimeKind;
use clustersim_real::supervisor::Options;
use clustersim_real::{capacity, interrupt};
use clustersim_scenario::Source;
use clustersim_scenario::{Loaded, secrets};
use clustersim_tools::validate::host::{Need, Prediction, Progress, Subject, ValidationProgress};
use clustersim_tools::validate::{self, Profile, ValidationError, ValidationOptions, rehearsal, table};

use super::options;
use crate::input::kinds::{InputKind, explained};
use crate::real::{Calibrate, DEFAULT_PROFILE, Validate};
use crate::{Outcome, print_errors, print_out};

impl Validate {
    pub fn run(mut self) -> Outcome {
        self.set.extend(self.exact.set());
        if let (Some(kubeconfig), Some(context)) = (&self.cluster.kubeconfig, &self.cluster.context) {
            return self.on_cluster(kubeconfig, context).unwrap_or_else(|outcome| outcome);
        }
        let Some(name) = &self.scenario else { return clean() };
        let (source, loaded) = match self.read(name) {
            Ok(read) => read,
            Err(outcome) => return outcome,
        };
        let out = (!self.no_output).then(|| self.folder(&loaded));
        if let Err(outcome) = super::output::check(out.as_deref(), table::files()) {
            return outcome;
        }
        interrupt::watch();
        let options = match options::for_plan(&loaded.plan, &self.runtime, self.links, self.out.as_deref()) {
            Ok(options) => options,
            Err(outcome) => return outcome,
        };
        if self.out.is_some() {
            crate::files::warn_of_credentials("the output folder", secrets::plain_credentials(&loaded.resolved));
        }
        let profile = match &self.profile {
            Some(path) => read(path),
            None => own_profile(&loaded).map_or_else(|| measure_for(&loaded, &options), Ok),
        };
        let profile = match profile {
            Ok(profile) => profile,
            Err(error) => {
                fail!("{error}");
                return if self.profile.is_some() { Outcome::BadInput } else { Outcome::Lacking };
            }
        };
        if self.profile.is_some() && profile.runtime != options.runtime.name() {
            fail!(
                "--profile: the profile was measured with the runtime {}, but this run uses {} (expected the same: see --runtime)",
                profile.runtime,
                options.runtime.name()
            );
            return Outcome::BadInput;
        }
        if let Some(out) = &out
            && let Err(error) = clustersim_report::files::make_folder(out)
        {
            fail!("{error}");
            return Outcome::Lacking;
        }
        let validation = self.on_host(Subject { source: &source, sets: &self.set }, &profile, &options);
        self.conclude(validation, out.as_deref())
    }

    pub(super) fn folder(&self, loaded: &Loaded) -> PathBuf {
        self.out.clone().unwrap_or_else(|| Path::new("output").join(format!("{}-validation", loaded.plan.name)))
    }

    fn on_host(
        &self,
        subject: Subject,
        profile: &Profile,
        options: &Options,
    ) -> Result<validate::Validation, ValidationError> {
        let wanted = self.wanted();
        let prediction =
            with_bar(wanted.seeds, |progress| Prediction::simulate(subject, &wanted, profile, options, progress))?;
        if let Some(Need { milestone, runs, takes }) = prediction.need() {
            let advice = if prediction.most_runs() < runs {
                format!("; allow them with --repeat {runs}")
            } else {
                String::new()
            };
            eprintln!(
                "note: \"{}\" depends on chance, and may need {runs} real runs, which take {}{advice}",
                printable(&milestone),
                span_rounded_up(takes)
            );
        }
        with_bar(wanted.repeat, |progress| prediction.check(subject, options, progress))
    }

    pub(super) fn read(&self, name: &str) -> Result<(Source, Loaded), Outcome> {
        let wrong = |errors| print_errors(&explained(name, &[InputKind::Scenario, InputKind::RunFolder], errors));
        let source = if InputKind::of_results(name) == Some(InputKind::RunFolder) {
            crate::input::scenario_of_run(name).map_err(wrong)?
        } else {
            clustersim_scenario::find(name).map_err(|error| wrong(vec![error]))?
        };
        let loaded = clustersim_scenario::load(&source, &self.set).map_err(wrong)?;
        Ok((source, loaded))
    }

    /// Writes and prints the result of a validation.
    pub(super) fn conclude(
        &self,
        validation: Result<validate::Validation, ValidationError>,
        out: Option<&Path>,
    ) -> Outcome {
        let validation = match validation {
            Ok(validation) => validation,
            Err(ValidationError::Input(errors)) => return print_errors(&errors),
            Err(ValidationError::Unsupported(why)) => {
                for why in why.iter() {
                    fail!("{why}");
                }
                return Outcome::BadInput;
            }
            Err(ValidationError::Host(error)) => {
                fail!("{error}");
                return Outcome::Lacking;
            }
        };
        if let Some(out) = out
            && let Err(error) = table::write(&validation, out)
        {
            return crate::unwritten(error);
        }
        print_out(&if self.json { table::json(&validation) } else { table::text(&validation, self.verbose) });
        if let Some(out) = out.filter(|_| !self.json && validation.cluster.is_none()) {
            let hint = if self.verbose { "" } else { "; --verbose prints all milestones" };
            print_out(&format!("results in {}{hint}\n", printable(&out.display().to_string())));
        }
        if validation.has_failed() { Outcome::Failed } else { Outcome::Held }
    }

    pub(super) fn wanted(&self) -> ValidationOptions {
        ValidationOptions {
            repeat: self.repeat.unwrap_or(ValidationOptions::default().repeat),
            may_add_runs: self.repeat.is_none(),
            seeds: self.seeds,
            tolerance_milli: self.tolerance.saturating_mul(10),
            tolerance: Duration::from_millis(self.tolerance_ms),
        }
    }
}

/// Makes this many runs. Standard error gets a progress bar if it is a terminal, and otherwise a
/// line for each group of real runs.
fn with_bar<T>(runs: usize, work: impl FnOnce(Progress) -> T) -> T {
    let bar = crate::run_progress::bar(runs, "{percent:>3}%  {msg}{prefix}");
    let result = work(&|progress| match (progress, &bar) {
        (ValidationProgress::Predicted { seed }, Some(bar)) => {
            bar.set_position(seed as u64);
            bar.set_message(format!("seed {seed} of {runs}"));
        }
        (ValidationProgress::Begun { runs, reason, .. }, Some(bar)) => {
            if let Some(reason) = reason {
                bar.println(printable(&reason));
            }
            bar.set_prefix(real_runs(runs));
        }
        (ValidationProgress::Begun { runs, left, reason }, None) => {
            let reason = reason.map(|reason| format!("; {}", printable(&reason))).unwrap_or_default();
            eprintln!("{}, about {} left{reason}", real_runs(runs), span_rounded_up(left));
        }
        (ValidationProgress::Measured { elapsed, left }, Some(bar)) => {
            bar.set_length((elapsed + left).as_secs());
            bar.set_position(elapsed.as_secs());
            bar.set_message(format!("{}:{:02} left  ", left.as_secs() / 60, left.as_secs() % 60));
        }
        (ValidationProgress::Predicted { .. } | ValidationProgress::Measured { .. }, None) => {}
    });
    if let Some(bar) = bar {
        bar.finish_and_clear();
    }
    result
}

fn real_runs(runs: std::ops::Range<usize>) -> String {
    if runs.len() == 1 {
        format!("real run {}", runs.start)
    } else {
        format!("real runs {} to {}", runs.start, runs.end - 1)
    }
}

fn clean() -> Outcome {
    super::cluster::warn_of_leftovers();
    match options::clean() {
        Ok(count) => {
            print_out(&format!("removed what {count} runs had left\n"));
            Outcome::Held
        }
        Err(error) => {
            fail!("{error}");
            Outcome::Lacking
        }
    }
}

/// The profile that a scenario names. Its resolved text has the contents.
fn own_profile(loaded: &Loaded) -> Option<Profile> {
    let scenario: serde_json::Value = loaded.resolved.parse().ok()?;
    Profile::parse(scenario["profile"].as_str()?).ok()
}

fn read(path: &Path) -> Result<Profile, String> {
    let shown = path.display().to_string();
    let bytes = std::fs::read(path).map_err(|error| format!("--profile: {shown} cannot be read: {error}"))?;
    let text = clustersim_manifest::text(&shown, &bytes).map_err(|error| error.to_string())?;
    Profile::parse(&text)
        .map_err(|why| format!("--profile: {shown} is not a profile: {why} (expected a file written by sim calibrate)"))
}

fn measure_for(loaded: &Loaded, options: &Options) -> Result<Profile, String> {
    eprintln!("measuring this machine with the runtime {}, before the real runs", options.runtime.name());
    measure(options, Scope::Pods(capacity::pods(&loaded.plan)))
}

/// Measures this machine, with a progress bar if standard error is a terminal.
fn measure(options: &Options, scope: Scope) -> Result<Profile, String> {
    let bar = crate::run_progress::bar(1, "{percent:>3}%  {eta} left  {msg}");
    let source = clustersim_scenario::find(rehearsal::SCENARIO).expect("it is shipped");
    let Loaded { plan, resolved, .. } = clustersim_scenario::load(&source, &[]).expect("what is shipped is valid");
    let measured =
        calibrate::measure(&options.program, &options.runtime, &resolved, &plan, scope, &mut |done, all, what| {
            if let Some(bar) = &bar {
                bar.set_length(all as u64);
                bar.set_position(done as u64);
                bar.set_message(what.to_owned());
            }
        });
    let mut show = |elapsed: Duration, length: Duration| {
        if let Some(bar) = &bar {
            if elapsed == Duration::ZERO {
                bar.reset();
            }
            bar.set_length(length.as_secs());
            bar.set_position(elapsed.as_secs());
            bar.set_message("a small cluster");
        }
    };
    let measured =
        measured.and_then(|mut profile| rehearsal::add_to(&mut profile, options, scope, &mut show).map(|()| profile));
    if let Some(bar) = bar {
        bar.finish_and_clear();
    }
    if measured.as_ref().is_ok_and(|profile| profile.provenance.was_busy) {
        eprintln!("warning: other programs use the cores, so a validation with this profile is inconclusive");
    }
    let can_avoid = options.runtime != RuntimeKind::Process && !interrupt::asked();
    let hint = if can_avoid { " (--runtime process runs without Docker)" } else { "" };
    measured.map_err(|error| format!("cannot measure this machine: {error}{hint}"))
}

impl Calibrate {
    pub fn run(self) -> Outcome {
        let out = self.out.as_deref().unwrap_or(Path::new(DEFAULT_PROFILE));
        if self.out.is_none() && out.symlink_metadata().is_ok() && read(out).is_err() {
            return crate::lacking(clustersim_report::folder::Clash::Foreign.error(out));
        }
        interrupt::watch();
        let scope = if self.quick { Scope::Quick } else { Scope::Everything };
        let measured = options::fresh(&self.runtime)
            .and_then(|runtime| measure(&Options { runtime, ..Options::default() }, scope));
        let profile = match measured {
            Ok(profile) => profile,
            Err(error) => {
                fail!("{error}");
                return Outcome::Lacking;
            }
        };
        let text = profile.json();
        let made = out.parent().map_or(Ok(()), clustersim_report::files::make_folder).map_err(crate::lacking);
        if let Err(outcome) = made.and_then(|()| crate::files::write_named(out, text.as_bytes())) {
            return outcome;
        }
        if self.json {
            print_out(&text);
            return Outcome::Held;
        }
        print_out(&table::profile(&profile));
        print_out(&format!("written to {}\n", out.display()));
        Outcome::Held
    }
}
