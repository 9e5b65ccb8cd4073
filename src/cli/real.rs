//! `sim real`: runs a scenario once in real time. The help doesn't show it, since users need
//! `sim validate`.

use std::path::PathBuf;

use clap::Args;
use clustersim_real::control::Lag;
use clustersim_real::interrupt;
use clustersim_real::supervisor;

use super::{Outcome, print_errors, print_out, real_options};

/// Run a scenario in real time on this machine, with a process for each component, and a process or
/// Docker container for each container.
#[derive(Args)]
pub struct Real {
    /// A scenario file, or the name of a shipped scenario.
    scenario: String,
    /// How to run the containers.
    #[arg(long, value_parser = real_options::NAMES, default_value = "process")]
    runtime: String,
    /// How to cut and delay network links: in the kernel (network namespaces, veth and netem; needs
    /// root), or in sim's own transport. `auto` uses the kernel if it can.
    #[arg(long, value_parser = real_options::LINKS.map(|(name, _)| name), default_value = "auto")]
    links: String,
    /// Change a field of the scenario: duration=2m. Can be repeated.
    #[arg(long, value_name = "PATH=VALUE")]
    set: Vec<String>,
    /// The folder to write reports and the journals of all processes to. Default: write nothing.
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
}

impl Real {
    pub fn run(self) -> Outcome {
        let loaded = match clustersim_scenario::find(&self.scenario)
            .map_err(|error| vec![error])
            .and_then(|source| clustersim_scenario::load(&source, &self.set))
        {
            Ok(loaded) => loaded,
            Err(errors) => return print_errors(&errors),
        };
        interrupt::watch();
        let options = match real_options::options(&loaded.plan, &self.runtime, &self.links, self.out.as_deref()) {
            Ok(options) => options,
            Err(outcome) => return outcome,
        };
        let outcome = match supervisor::run(&loaded.resolved, loaded.plan, &options, &mut |_| {}) {
            Ok(outcome) => outcome,
            Err(error) => {
                eprintln!("error: {error}");
                return Outcome::Lacking;
            }
        };
        if let Some(out) = &self.out
            && let Err(error) = clustersim_report::files::make_folder(out)
                .and_then(|()| clustersim_report::write_all(&outcome.record, &loaded.resolved, out, false))
        {
            eprintln!("error: {error}");
            return Outcome::Lacking;
        }
        print_out(&clustersim_report::text::summary(&clustersim_report::Report::new(&outcome.record), false));
        print_out(&outcome.links.line());
        let late: u64 = outcome.lags.values().map(|lag| lag.late).sum();
        let wakes: u64 = outcome.lags.values().map(|lag| lag.wakes).sum();
        let worst = outcome.lags.values().map(|lag| lag.worst_nanos).max().unwrap_or_default();
        print_out(&format!(
            "woken {wakes} times, {late} more than {} ms late, the worst {} ms\n",
            Lag::LATE_NANOS / 1_000_000,
            worst / 1_000_000
        ));
        for trouble in &outcome.troubles {
            eprintln!("error: {trouble}");
        }
        if outcome.troubles.is_empty() { Outcome::Held } else { Outcome::Lacking }
    }
}
