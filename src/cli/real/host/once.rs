//! `sim real`: runs a scenario once in real time. The help doesn't show it, since users need
//! `sim validate`.

use clustersim_real::control::Lag;
use clustersim_real::interrupt;
use clustersim_real::supervisor;
use clustersim_scenario::secrets;

use super::options;
use crate::real::Real;
use crate::{Outcome, print_errors, print_out};

impl Real {
    pub fn run(self) -> Outcome {
        let loaded = match clustersim_scenario::find(&self.scenario).map_err(|error| vec![error]).and_then(|source| {
            secrets::reloaded_without_values(&source, clustersim_scenario::load(&source, &self.set)?)
        }) {
            Ok(loaded) => loaded,
            Err(errors) => return print_errors(&errors),
        };
        let files = clustersim_report::Selection { plots: false, large_tables: true, parquet: false }.files();
        if let Err(outcome) = super::output::check(self.out.as_deref(), files) {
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
        let outcome = match supervisor::run(&loaded.resolved, loaded.plan, &options, &mut |_| {}) {
            Ok(outcome) => outcome,
            Err(error) => {
                fail!("{error}");
                return Outcome::Lacking;
            }
        };
        if let Some(out) = &self.out
            && let Err(error) = clustersim_report::files::make_folder(out)
                .and_then(|()| clustersim_report::write_all(&outcome.record, &loaded.resolved, out, false))
        {
            fail!("{error}");
            return Outcome::Lacking;
        }
        print_out(&clustersim_report::text::summary(&clustersim_report::Report::new(&outcome.record), false));
        print_out(&outcome.links.line());
        for shortcoming in &outcome.shortcomings {
            print_out(&format!("on this host, {}\n", clustersim_base::text::printable(shortcoming)));
        }
        let late: u64 = outcome.lags.values().map(|lag| lag.late).sum();
        let wakes: u64 = outcome.lags.values().map(|lag| lag.wakes).sum();
        let worst = outcome.lags.values().map(|lag| lag.worst_nanos).max().unwrap_or_default();
        print_out(&format!(
            "woken {wakes} times, {late} more than {} ms late, the worst {} ms\n",
            Lag::LATE_NANOS / 1_000_000,
            worst / 1_000_000
        ));
        for trouble in &outcome.troubles {
            fail!("{trouble}");
        }
        if outcome.troubles.is_empty() { Outcome::Held } else { Outcome::Lacking }
    }
}
