//! `sim validate` and `sim calibrate`: compare a simulation with this machine.

use std::path::Path;

use clustersim_base::Duration;
use clustersim_real::supervisor::Options;
use clustersim_real::{calibrate, interrupt};
use clustersim_scenario::Source;
use clustersim_scenario::{Loaded, secrets};
use clustersim_tools::validate::{self, Profile, ValidationError, ValidationOptions, ValidationProgress, table};

use super::options;
use crate::input::kinds::{InputKind, explained};
use crate::real::{Calibrate, DEFAULT_PROFILE, Validate};
use crate::{Outcome, print_errors, print_out};

impl Validate {
    pub fn run(self) -> Outcome {
        if let (Some(kubeconfig), Some(context)) = (&self.cluster.kubeconfig, &self.cluster.context) {
            return self.on_cluster(kubeconfig, context).unwrap_or_else(|outcome| outcome);
        }
        let Some(name) = &self.scenario else { return clean() };
        let (source, loaded) = match self.read(name) {
            Ok(read) => read,
            Err(outcome) => return outcome,
        };
        if let Err(outcome) = super::output::check(self.out.as_deref(), table::files()) {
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
            Some(path) => read(path).map(Some),
            None if loaded.plan.runtime.sharing.is_some() => Ok(None),
            None => measure(&options, false).map(Some),
        };
        let profile = match profile {
            Ok(profile) => profile,
            Err(error) => {
                fail!("{error}");
                return if self.profile.is_some() { Outcome::BadInput } else { Outcome::Lacking };
            }
        };
        if let Some(profile) = profile.as_ref().filter(|profile| profile.runtime != options.runtime.name()) {
            fail!(
                "--profile: the profile was measured with the runtime {}, but this run uses {} (expected the same: see --runtime)",
                profile.runtime,
                options.runtime.name()
            );
            return Outcome::BadInput;
        }
        if let Some(out) = &self.out
            && let Err(error) = clustersim_report::files::make_folder(out)
        {
            fail!("{error}");
            return Outcome::Lacking;
        }
        let wanted = self.wanted();
        let bar = crate::run_progress::bar(self.seeds + self.repeat, "{percent:>3}%  {msg}");
        let validation = validate::validate(&source, &self.set, &wanted, profile.as_ref(), &options, &mut |progress| {
            let Some(bar) = &bar else { return };
            match progress {
                ValidationProgress::Predicted { seed } => {
                    bar.set_position(seed as u64);
                    bar.set_message(format!("seed {seed} of {}", self.seeds));
                }
                ValidationProgress::Measured { repeat, elapsed, left } => {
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
        conclude(validation, self.out.as_deref(), self.json)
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

    pub(super) fn wanted(&self) -> ValidationOptions {
        ValidationOptions {
            repeat: self.repeat,
            seeds: self.seeds,
            tolerance_milli: self.tolerance.saturating_mul(10),
            tolerance: Duration::from_millis(self.tolerance_ms),
        }
    }
}

/// Writes and prints the result of a validation.
pub(super) fn conclude(
    validation: Result<validate::Validation, ValidationError>,
    out: Option<&Path>,
    json: bool,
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
    print_out(&if json { table::json(&validation) } else { table::text(&validation) });
    if validation.confirmed() { Outcome::Held } else { Outcome::Failed }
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

fn read(path: &Path) -> Result<Profile, String> {
    let shown = path.display().to_string();
    let bytes = std::fs::read(path).map_err(|error| format!("--profile: {shown} cannot be read: {error}"))?;
    let text = clustersim_manifest::text(&shown, &bytes).map_err(|error| error.to_string())?;
    Profile::parse(&text)
        .map_err(|why| format!("--profile: {shown} is not a profile: {why} (expected a file written by sim calibrate)"))
}

/// Measures this machine, with a progress bar if standard error is a terminal.
fn measure(options: &Options, quick: bool) -> Result<Profile, String> {
    let bar = crate::run_progress::bar(1, "{percent:>3}%  {eta} left  {msg}");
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

impl Calibrate {
    pub fn run(self) -> Outcome {
        let out = self.out.as_deref().unwrap_or(Path::new(DEFAULT_PROFILE));
        if self.out.is_none() && out.symlink_metadata().is_ok() && read(out).is_err() {
            return crate::lacking(clustersim_report::folder::Clash::Foreign.error(out));
        }
        interrupt::watch();
        let measured = options::fresh(&self.runtime)
            .and_then(|runtime| measure(&Options { runtime, ..Options::default() }, self.quick));
        let profile = match measured {
            Ok(profile) => profile,
            Err(error) => {
                fail!("{error}");
                return Outcome::Lacking;
            }
        };
        let text = serde_json::to_string(&profile).expect("a profile can be written") + "\n";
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
